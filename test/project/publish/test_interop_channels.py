"""Each channel with its real tool, against registries on loopback."""
import hashlib
import json
import re
import subprocess
import urllib.request

import pytest
import registries
import workflow
from debian_root import run
from dohle import ROOT
from small_release import CLEAN, VERSION, build, publish, uploads

ALL = "wheel,npm,maven,go,helm"


@pytest.fixture
def out(tmp_path_factory):
    registries.install()
    with registries.Registries(tmp_path_factory.mktemp("r") / "out") as running:
        yield running


def test_every_channel_through_a_dry_run_an_outage_and_another_build(tmp_path, out):
    release = build(tmp_path, ALL, registry=out.host)
    planned = publish(release, "--dry-run", *out.options(), env=out.env)
    assert "already" not in planned and out.get("_catalog")["repositories"] == out.github.releases == []

    out.stop("pypi")
    out.github.breaks_upload_of = f"dohle-{VERSION}.tgz"
    first = publish(release, *out.options(), env=out.env, code=1)
    assert "not complete: pypi, files." in first and out.github.releases[0]["draft"], first
    out.start("pypi")
    out.github.breaks_upload_of = None
    second = publish(release, *out.options(), env=out.env)
    assert sorted(uploads(first + second)) == sorted(uploads(planned.replace("would publish", "published")))
    [published] = out.github.releases
    assert not published["draft"] and out.github.contents == {path.name: path.read_bytes() for path in release.iterdir()}
    assert all(line in published["body"] for line in ("docker run ", "helm install ", "pip install ", "npm install ", "go get ")), published["body"]
    for asset in published["assets"]:
        asset["digest"] = None  # As on older sites.
    [jar] = out.work.glob(f"maven/**/dohle-junit-{VERSION}.jar")
    jar.write_bytes(jar.read_bytes()[:1000])  # As after Ctrl-C.
    assert uploads(publish(release, *out.options(), env=out.env)) == [("maven", jar.name)] and jar.read_bytes() == (release / jar.name).read_bytes()

    refusal = publish(build(tmp_path, ALL, text="second", registry=out.host), *out.options(), env=out.env, code=1)
    assert refusal.endswith("or leave out --image --chart --pypi --npm --maven --go --files\n") and not uploads(refusal), refusal


def test_an_older_version_takes_no_tag_from_a_newer_one(tmp_path, out):
    for version in ("0.9.0", "0.10.0", "0.9.1"):
        publish(build(tmp_path, "npm", version, registry=out.host), *out.options("image", "npm", "files"), env=out.env)
    index = {tag: out.get(f"example-owner/dohle/manifests/{tag}") for tag in out.get("example-owner/dohle/tags/list")["tags"]}
    assert {tag for tag in index if index[tag] == index["0.10.0"]} == {"0.10.0", "8.10.0", "latest", "8.0", "8.0.0"}
    assert index["8.9.1"] == index["0.9.1"] and len(index["latest"]["manifests"]) == 2
    with urllib.request.urlopen(f"{out.destinations['npm']}@example-owner/dohle", timeout=60) as response:
        assert json.load(response)["dist-tags"] == {"latest": "0.10.0", "release-0.9": "0.9.1"}
    assert [release["make_latest"] for release in out.github.releases] == ["true", "true", "false"]


def test_the_latest_npm(tmp_path, out):
    env = out.env | {"PATH": f"{registries.PREFIX}/node/node_modules/.bin:{out.env['PATH']}"}
    for version in ("0.9.0", "0.10.0"):
        release = build(tmp_path, "npm", version)
        assert uploads(publish(release, *out.options("npm"), env=env)) and not uploads(publish(release, *out.options("npm"), env=env))


def test_a_refused_login_is_not_taken_for_an_absent_version(tmp_path, out):
    wrong = out.env | dict.fromkeys(("TWINE_PASSWORD", "NPM_TOKEN", "GH_TOKEN"), "wrong") | {"REGISTRY_PASSWORD": ""}
    output = publish(build(tmp_path, "wheel,npm,helm", registry=out.host), *out.options("image", "chart", "pypi", "npm", "files"), env=wrong, code=1)
    assert "not complete: image, chart, pypi, npm, files." in output and "image: could not publish" not in output, output
    assert all(f"To log in, set {name}" in output for name in ("REGISTRY_USERNAME", "TWINE_USERNAME", "NPM_TOKEN", "GH_TOKEN")), output


def test_the_workflow_publishes_with_the_sites_token_alone_and_then_with_each_setting(tmp_path, out):
    release = build(tmp_path, ALL, registry=out.host)
    release.rename(tmp_path / "release")
    workflow.write_dev(tmp_path)
    env = CLEAN | out.env | workflow.VARIABLES | {"REGISTRY": out.host}

    def channels(**settings):
        return {channel for channel, _ in uploads(run("bash", "-ec", workflow.script("publish", "Publish"), cwd=tmp_path, env=env | settings))}

    assert channels() == {"image", "chart", "files"}
    assert channels(PYPI=out.destinations["pypi"], NPM="default", npm_config_registry=out.destinations["npm"]) == {"pypi", "npm"}


def test_the_manuals_command(tmp_path, out):
    [command] = re.findall(r"\./dev publish (build/.*)", (ROOT / "docs/reference/publishing.md").read_text())
    release = build(tmp_path, "helm", registry=out.host)
    arguments = command.replace("build/package/release", str(release)).replace("REGISTRY", out.host).replace("/srv", str(tmp_path)).split()
    assert "this was a dry run" in publish(*arguments, env=out.env)
    arguments.remove("--dry-run")
    assert {channel for channel, _ in uploads(publish(*arguments, env=out.env))} == {"image", "chart", "files"}


def test_the_workflow_asks_the_site_for_its_registry(tmp_path, out):
    def find(**settings):
        env = CLEAN | out.env | {"GITHUB_API_URL": out.github.url.replace("://", "://api.").rsplit("/", 2)[0], "GITHUB_OUTPUT": "/dev/stdout"} | settings
        return subprocess.run(["bash", "-ec", workflow.script("registry", "find")], env=env, capture_output=True, text=True, timeout=60, check=False).stdout

    assert find() == "host=containers.example.test\n"
    assert find(GH_TOKEN="wrong").startswith("::error::Set the variable REGISTRY")
    assert find(GH_TOKEN="wrong", REGISTRY="localhost:5000") == "host=localhost:5000\n"


def test_maven_central_gets_a_signed_bundle(tmp_path, out):
    (tmp_path / "keys").mkdir(0o700)
    gpg = ["gpg", "--homedir", tmp_path / "keys", "--batch", "--quiet", "--pinentry-mode", "loopback", "--passphrase", "phrase"]
    try:
        run(*gpg, "--quick-generate-key", "owner@example.test", "rsa2048", "sign")
        env = out.env | {"MAVEN_GPG_KEY": run(*gpg, "--armor", "--export-secret-keys"), "MAVEN_GPG_PASSPHRASE": "phrase"}
    finally:
        run("gpgconf", "--homedir", tmp_path / "keys", "--kill", "all")
    release = build(tmp_path, "maven")
    out.central.refusal = "Namespace is not allowed"
    assert out.central.refusal in publish(release, "--maven-central", out.central.url, env=env, code=1)
    out.central.refusal = None
    assert uploads(publish(release, "--maven-central", out.central.url, env=env))
    assert not uploads(publish(release, "--maven-central", out.central.url, env=env))
    folder = f"io/github/example-owner/dohle-junit/{VERSION}"
    assert all(name.startswith(folder) for name in out.central.files) and len(artifacts := list(release.glob("dohle-junit-*"))) == 4
    for path in artifacts:
        assert out.central.files[f"{folder}/{path.name}"] == path.read_bytes()
        for algorithm in ("md5", "sha1"):
            assert out.central.files[f"{folder}/{path.name}.{algorithm}"].decode() == hashlib.new(algorithm, path.read_bytes()).hexdigest()
        subprocess.run([*gpg, "--no-autostart", "--verify", "-", path], input=out.central.files[f"{folder}/{path.name}.asc"], capture_output=True, check=True)


def test_the_workflows_pass_actionlint():
    registries.install()
    run(registries.PREFIX / "bin/actionlint", *ROOT.glob(".github/workflows/*.yml"), cwd=ROOT)
