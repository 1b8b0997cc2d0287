"""The rules of `./dev publish`, with the channels that need only folders and git, and the names of a release."""
import json
import shutil
import subprocess
import sys
import tarfile
import zipfile

import pytest
from debian_root import run
from dohle import ROOT
from small_release import CLEAN, REPOSITORY, VERSION, build, names, publish, snapshot, uploads, write_checksums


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
    release, env = build(tmp_path, "go"), {"PATH": f"{ssh.parent}:{CLEAN['PATH']}"}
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


@pytest.mark.parametrize("option, value", [
    ("image", "https://localhost:1"), ("chart", "localhost/charts"), ("pypi", "true"), ("npm", "localhost:1"), ("maven", "127.0.0.1:1/repository"),
    ("maven-central", "true"), ("files", "ftp://user:secret@localhost/"), ("files", "git.example.test/owner/dohle")])
def test_a_malformed_destination_stops_all_uploads(tmp_path, out, option, value):
    before = snapshot(out)
    output = publish(build(tmp_path, "go"), "--go", out / "go", f"--{option}", value, code=2, cwd=out)
    assert f"--{option} takes " in output and "secret" not in output and snapshot(out) == before


def test_a_dry_run_names_what_a_channel_lacks(tmp_path):
    for tool in ("bash", "dirname", "uname", "python3"):
        (tmp_path / tool).symlink_to(sys.executable if tool == "python3" else shutil.which(tool))
    release = build(tmp_path, "go")
    output = publish(release, "--dry-run", "--image", "localhost:1/", "--chart", "localhost:1", env={"PATH": str(tmp_path)}, code=1)
    assert "build it with --registry" in output and "helm is not installed" in output
    (tmp_path / "mvn").symlink_to(shutil.which("true"))
    assert "set MAVEN_USERNAME and" in publish(release, "--dry-run", "--maven-central", "http://127.0.0.1:1", env={"PATH": str(tmp_path)}, code=1)


@pytest.mark.parametrize("branch", ["main", "master"])
def test_the_go_module_replaces_no_other_code(tmp_path, out, branch):
    def commit(*names):
        run("git", "init", "-q", "-b", branch, clone := tmp_path / "clone")
        run("sh", "-ec", 'git rm -qrf --ignore-unmatch .; touch "$@"; git add .; git -c user.name=a -c user.email=a@example.test commit -qm a', "-", *names, cwd=clone)
        run("git", "push", "-q", out / "go", branch, cwd=clone)

    commit("README.md", "Makefile")
    release, before = build(tmp_path, "go"), snapshot(out)
    assert "holds other code" in publish(release, "--go", out / "go", code=1) and snapshot(out) == before
    commit("README.md", "LICENSE")
    assert uploads(publish(release, "--go", out / "go"))


def test_a_channel_is_added_later_from_the_published_files(tmp_path, out):
    publish(build(tmp_path, "go"), "--files", out / "files")
    assert f"name {out}/files/v{VERSION}\n" in publish(out / "files", "--go", out / "go", code=1)
    assert f"| go get github.com/Example-Owner/dohle-go@v{VERSION}\n" in publish(out / f"files/v{VERSION}", "--go", out / "go")


def test_a_stopped_run_leaves_no_key(tmp_path):
    for folder in ("bin", "tmp"):
        (tmp_path / folder).mkdir()
    (git := tmp_path / "bin/git").write_text("#!/bin/sh\nkill $PPID\nexec sleep 60\n")
    git.chmod(0o755)
    env = {"PATH": f"{git.parent}:{CLEAN['PATH']}", "TMPDIR": str(tmp_path / "tmp"), "GO_SSH_KEY": "secret"}
    assert "run the same command again" in publish(build(tmp_path, "go"), "--go", tmp_path, env=env, code=1) and not list((tmp_path / "tmp").iterdir())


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
