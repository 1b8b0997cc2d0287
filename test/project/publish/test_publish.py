"""The rules of `./dev publish`, with the channels that need only folders and git, and the names of a release."""
import json
import subprocess
import tarfile
import zipfile

import pytest
from debian_root import run
from dohle import ROOT
from small_release import REPOSITORY, VERSION, build, names, publish, snapshot, uploads, write_checksums


@pytest.fixture
def out(tmp_path):
    run("git", "init", "-q", "--bare", tmp_path / "out/go")
    return tmp_path / "out"


def to(out):
    return "--files", out / "files", "--go", out / "go"


def test_a_dry_run_changes_nothing(tmp_path, out):
    before = snapshot(out)
    output = publish(build(tmp_path, "go"), "--dry-run", *to(out))
    assert f"go: would publish github.com/Example-Owner/dohle-go@v{VERSION}" in output and "files: would publish SHA256SUMS" in output
    assert snapshot(out) == before and not (out / "files").exists()


def test_a_second_run_uploads_nothing(tmp_path, out):
    release = build(tmp_path, "go")
    (release / "dohle-0.1.0.tgz").write_text("left by an earlier build")
    assert len(uploads(publish(release.name, "--files", "out/files", "--go", "out/go", cwd=tmp_path))) == 4
    assert run("sha256sum", "-c", "SHA256SUMS", cwd=out / f"files/v{VERSION}").count("OK") == 2
    before = snapshot(out)
    assert not uploads(publish(release, *to(out))) and snapshot(out) == before


def test_a_failed_channel_holds_back_no_other_and_is_completed_later(tmp_path, out):
    release = build(tmp_path, "go")
    (out / "go").rename(out / "away")
    output = publish(release, *to(out), code=1)
    assert "not complete: go." in output and {channel for channel, _ in uploads(output)} == {"files"}
    (out / "away").rename(out / "go")
    (out / f"files/v{VERSION}/SHA256SUMS").unlink()
    assert [channel for channel, _ in uploads(publish(release, *to(out)))] == ["go", "files"]


def test_another_build_of_a_published_version_is_refused_everywhere(tmp_path, out):
    first, second = build(tmp_path, "go"), build(tmp_path, "go", text="second")
    publish(first, "--go", out / "go")
    before = snapshot(out)
    for options in ([], ["--dry-run"]):
        assert "or leave out --go" in publish(second, *to(out), *options, code=1)
    assert snapshot(out) == before
    assert uploads(publish(second, "--files", out / "other"))
    assert "or leave out --files" in publish(first, "--files", out / "other", code=1)
    assert uploads(publish(first, *to(out)))


def test_main_of_the_go_module_stays_at_the_highest_version(tmp_path, out):
    for version in ("0.9.0", "0.10.0", "0.9.1"):
        publish(build(tmp_path, "go", version), "--go", out / "go")
    assert run("git", "-C", out / "go", "log", "--format=%s", "main").split("\n") == ["Dohle 0.10.0", "Dohle 0.9.0", ""]
    assert run("git", "-C", out / "go", "show", "v0.9.1:go.mod").startswith("module github.com/Example-Owner/dohle-go\n")


def test_the_go_module_is_pushed_with_the_deploy_key(tmp_path, out):
    (ssh := tmp_path / "bin/ssh").parent.mkdir()
    ssh.write_text('#!/bin/sh\n[ "$(cat "$2") $(stat -c %a "$2")" = "secret 600" ] || exit 255\nfor last; do :; done\nexec sh -c "$last"\n')
    ssh.chmod(0o755)
    release, env = build(tmp_path, "go"), {"PATH": f"{ssh.parent}:{run('printenv', 'PATH').strip()}"}
    publish(release, "--go", f"git@localhost:{out}/go", env=env | {"GO_SSH_KEY": "wrong"}, code=1)
    assert uploads(publish(release, "--go", f"git@localhost:{out}/go", env=env | {"GO_SSH_KEY": "secret"}))


@pytest.mark.parametrize("name, content, message", [
    ("SHA256SUMS", None, "has no SHA256SUMS"), ("SHA256SUMS", "", "have local names"), ("SHA256SUMS", f"{'0' * 64}  ../dohle\n", "SHA256SUMS:1: "),
    (f"dohle-go-{VERSION}.tar.gz", "cut", "differs from SHA256SUMS"), (f"dohle-go-{VERSION}.tar.gz", None, "is missing")],
    ids=["no-checksums", "empty-checksums", "path", "damaged", "missing"])
def test_a_damaged_release_is_refused(tmp_path, out, name, content, message):
    release = build(tmp_path, "go")
    (release / name).unlink()
    if content is not None:
        (release / name).write_text(content)
    assert message in publish(release, *to(out), code=1) and not (out / "files").exists()


def test_a_release_with_local_names_is_refused(tmp_path, out):
    release = build(tmp_path, "go")
    (release / f"dohle-{VERSION}-release.json").unlink()
    write_checksums(release)
    assert "./dev package release --repository" in publish(release, *to(out), code=1)


def test_empty_destinations_are_skipped_with_a_notice(tmp_path, out):
    release = build(tmp_path, "go")
    assert "at least one destination" in publish(release, "--pypi", "", code=2)
    output = publish(release, "--pypi", "", "--npm", " ", *to(out), env={"GITHUB_ACTIONS": "true"})
    assert "::notice::skipped, because they have no destination: image, chart, pypi, npm, maven, maven-central\n" in output


@pytest.mark.parametrize("option, value, message", [
    ("image", "localhost:1", "build it with --registry"), ("chart", "oci://localhost/x", "HOST or HOST:PORT"), ("pypi", "true", "or default"),
    ("npm", "yes", "or default"), ("maven-central", "true", "URL of the Central Portal"),
    ("maven-central", "http://127.0.0.1:1", "set MAVEN_USERNAME and"), ("files", "ftp://user:secret@localhost/", "takes a folder")])
def test_a_wrong_destination_is_explained(tmp_path, option, value, message):
    output = publish(build(tmp_path, "go"), f"--{option}", value, code=1)
    assert message in output and "secret" not in output


def test_the_names_follow_from_the_repository(tmp_path):
    derived = names.derive(VERSION, f"{REPOSITORY}.git", "", "")
    assert (derived.image, derived.npm, derived.maven_group) == ("example-owner/dohle", "@example-owner/dohle", "io.github.example-owner")
    assert derived.maintainer == "Example-Owner <Example-Owner@users.noreply.github.com>"
    assert f"]({REPOSITORY}/blob/v{VERSION}/docs/" in derived.notes and "\n## " not in derived.notes
    assert names.derive(VERSION, "https://git.example.test/team/kafka/", "", "").maven_group == "test.example.git.team"
    release = build(tmp_path, "wheel,npm,helm", registry="localhost:5000")
    with tarfile.open(release / f"dohle-{VERSION}.tgz") as npm, tarfile.open(release / f"dohle-chart-{VERSION}.tgz") as chart:
        assert json.load(npm.extractfile("package/package.json"))["repository"]["url"] == f"git+{REPOSITORY}.git"
        assert chart.extractfile("dohle/values.yaml").readline().decode() == f'image: "localhost:5000/example-owner/dohle:{VERSION}"\n'
    with zipfile.ZipFile(next(release.glob("*.whl"))) as wheel:
        assert f"Project-URL: Source, {REPOSITORY}\n" in wheel.read(f"dohle-{VERSION}.dist-info/METADATA").decode().partition("\n\n")[0]


@pytest.mark.parametrize("arguments, message", [
    (["wheel", "--repository", REPOSITORY], "only for release"), (["release", "--registry", "localhost"], "need --repository"),
    (["release", "--repository", "owner/dohle"], "https://HOST/OWNER/NAME"), (["release", "--system", "musl"], "needs glibc"),
    (["release", "--repository", REPOSITORY, "--registry", "https://localhost"], "HOST or HOST:PORT"),
    (["release", "--repository", REPOSITORY, "--maintainer", "somebody"], "NAME <ADDRESS>")],
    ids=["not-a-release", "no-repository", "repository", "system", "registry", "maintainer"])
def test_wrong_names_are_refused_before_the_build(tmp_path, arguments, message):
    done = subprocess.run([ROOT / "packaging/package", *arguments, "--out", tmp_path], capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 1 and message in done.stderr, done.stderr
