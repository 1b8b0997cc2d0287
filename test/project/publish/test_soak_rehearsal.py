"""Builds a release with the workflow's steps, publishes it on loopback, and installs it with the lines of its notes. Needs root on x86-64.

The cases after the first use the files that it leaves in build/package/rehearsal.
"""
import hashlib
import json
import os
import re
import shutil
import sys
import tarfile
import tempfile
import zipfile
from pathlib import Path

import debian_root
import on_docker
import pytest
import registries
import workflow
from clean_root import Root
from debian_root import run
from dohle import ROOT, free_port
from small_release import CLEAN, VERSION, publish, uploads

WORK = ROOT / "build/package/rehearsal"
RELEASE = WORK / "build/package/release"
BINFMT = workflow.script("package", "Let the kernel run arm64 programs")


def with_qemu(script, **options):
    """The kernel forgets QEMU when this mount namespace ends."""
    return run("unshare", "--mount", "sh", "-ec", f"{BINFMT}\n{script}", seconds=4 * 3600, **options)


def build_release(work, **variables):
    shutil.rmtree(work, ignore_errors=True)
    work.mkdir(parents=True)
    workflow.write_dev(work, f"--out {work}/build/package/release")
    env = CLEAN | workflow.VARIABLES | {"PATH": f"{CLEAN['PATH']}:/usr/sbin"} | variables
    return with_qemu(workflow.script("package", "Build the release"), cwd=work, env=env)


def push_base_image(host):
    """Stands in for Debian's own image."""
    debian_root.create_bare()
    foreign = ROOT / "build-roots/bare-arm64"
    if not (foreign / "complete").exists():
        shutil.rmtree(foreign, ignore_errors=True)
        with_qemu(f"debootstrap --variant=minbase --arch=arm64 bookworm {foreign} && touch {foreign}/complete")
    with tempfile.TemporaryDirectory() as storage:
        buildah = ["buildah", "--root", f"{storage}/root", "--runroot", f"{storage}/run", "--storage-driver", "vfs"]
        for arch, tree in (("amd64", debian_root.BARE), ("arm64", foreign)):
            run(*buildah, "from", "--name", arch, "--arch", arch, "scratch")
            run("cp", "-a", f"{tree}/.", run(*buildah, "mount", arch).strip())
            run("sh", "-c", 'rm "$0"/var/cache/apt/archives/*.deb', run(*buildah, "mount", arch).strip())
            run(*buildah, "config", "--arch", arch, "--env", "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", arch)
            run(*buildah, "commit", "--manifest", "base", arch)
        run(*buildah, "manifest", "push", "--all", "--tls-verify=false", "base", f"docker://{host}/debian:bookworm-slim")


def test_the_workflow_builds_a_release(tmp_path):
    registries.install()
    registries.need("buildah", "cross", "java")
    host = f"localhost:{(port := free_port())}"
    (tmp_path / "registries.conf").write_text(f'[[registry]]\nprefix = "{base_name()}"\nlocation = "{host}/debian"\ninsecure = true\n')
    with registries.docker_registry(tmp_path, port, login=False):
        push_base_image(host)
        output = build_release(WORK, MACOS="success", REGISTRY=f"localhost:{on_docker.PORT}", CONTAINERS_REGISTRIES_CONF=str(tmp_path / "registries.conf"))
    assert "Not checked, because they are not from Debian 12: uplot" in output, output
    run("sh", "-ec", workflow.script("package", "List what gets provenance"), cwd=WORK, env=CLEAN | workflow.VARIABLES)
    assert len(list(RELEASE.glob("*macos*"))) == 4
    components = json.loads((RELEASE / f"dohle-{VERSION}-libraries.cdx.json").read_text())["components"]
    programs = {entry["value"] for component in components if component["name"] == "openssl" for entry in component["properties"]}
    assert len(programs) == 6 and {"curl", "librdkafka", "krb5", "protobuf"} < {component["name"] for component in components}


def base_name():
    """Where Debian's configuration of Buildah looks for the image "debian"."""
    return re.findall(r'"debian" = "(.*)"', Path("/etc/containers/registries.conf.d/shortnames.conf").read_text())[0]


def test_a_failed_macos_job_holds_back_only_the_macos_packages(tmp_path):
    assert "::warning::The release has no macOS packages" in build_release(tmp_path, MACOS="failure")
    release = tmp_path / "build/package/release"
    assert {path.name for path in release.iterdir()} == {path.name for path in RELEASE.iterdir() if not re.search("macos|image", path.name)}
    with (tarfile.open(release / f"dohle-{VERSION}.tgz") as npm, tarfile.open(release / f"dohle-go-{VERSION}.tar.gz") as go,
          zipfile.ZipFile(release / f"dohle-junit-{VERSION}.jar") as jar):
        for members in map(" ".join, (npm.getnames(), go.getnames(), jar.namelist())):
            assert "musl" in members and "macos" not in members


@pytest.fixture(scope="module")
def out():
    registries.install()
    with tempfile.TemporaryDirectory(prefix="publish-") as work, registries.Registries(Path(work, "out")) as running:
        assert not uploads(publish(RELEASE, "--dry-run", *running.options(), env=running.env))
        running.stop("npm")
        assert "not complete: npm." in publish(RELEASE, *running.options(), env=running.env, code=1)
        running.start("npm")
        assert [channel for channel, _ in uploads(publish(RELEASE, *running.options(), env=running.env))] == ["npm"]
        assert not uploads(publish(RELEASE, *running.options(), env=running.env))
        yield running


def line(out, start):
    [found] = re.findall(rf"^{start} .*", out.github.releases[0]["body"], re.M)
    return found


@pytest.fixture(scope="module")
def root(out):
    registries.need("go")
    with Root("user") as clean:
        clean.shell("useradd --create-home --shell /bin/bash user\napt-get update -q\napt-get install -y -q --no-install-recommends git libatomic1")
        debian_root.share_python(clean.tree)
        clean.add("node", "java", "mvn", "go")
        shutil.copytree(ROOT / "examples", clean.tree / "home/user/examples", ignore=shutil.ignore_patterns("target", "node_modules"))
        for folder in ("maven", "go"):
            shutil.copytree(out.work / folder, clean.tree / "home/user" / folder)
        assert clean.shell("chown -R user /home/user\nfor name in cc gcc g++ clang make dohle; do command -v $name || true; done") == ""
        yield clean


def test_pytest(out, root):
    script = f"python3 -m venv ~/venv\n. ~/venv/bin/activate\n{line(out, 'pip install')}\npip install -r requirements.txt\npytest"
    assert "2 passed" in root.shell(script, "user", "examples/pytest")


def test_node(out, root):
    assert " pass 1\n" in root.shell(f"{line(out, 'npm install')}\nnpm test", "user", "examples/node")


def test_junit(out, root):
    group = line(out, "# For Maven").split()[5].partition(":")[0]
    pom = root.tree / "home/user/examples/junit/pom.xml"
    repository = "<repositories><repository><id>dohle</id><url>file:///home/user/maven</url></repository></repositories>"
    pom.write_text(pom.read_text().replace("<groupId>dohle<", f"<groupId>{group}<").replace("</project>", f"{repository}</project>"))
    assert "Tests run: 1, Failures: 0, Errors: 0" in root.shell("mvn -B --no-transfer-progress test", "user", "examples/junit")


def test_go(out, root):
    module = line(out, "go get").split()[2].partition("@")[0]
    script = f"""git config --global url.file:///home/user/go.insteadOf https://{module}
                 export GOPRIVATE={module} GOPATH=~/gopath
                 go mod edit -droprequire dohle -dropreplace dohle
                 sed -i 's,"dohle","{module}",' words_test.go
                 {line(out, 'go get')}
                 go test -v"""
    assert "--- PASS" in root.shell(script, "user", "examples/go")


def test_the_files(out, root):
    (folder := root.tree / "tmp/files").mkdir()
    for name, content in out.github.contents.items():
        (folder / name).write_bytes(content)
    output = root.shell(f"sha256sum -c SHA256SUMS\napt-get install -y -q --no-install-recommends ./dohle_{VERSION}_amd64.deb\ndohle --version\n"
                        "dpkg --status dohle\napt-get purge -y -q dohle", folder="/tmp/files")
    assert output.count(": OK\n") == len(out.github.contents) - 1 and f"\nMaintainer: {workflow.OWNER} <" in output, output


def test_the_chart_names_the_image(out):
    run(registries.PREFIX / "bin/helm", "registry", "login", "--plain-http", "-u", registries.USER, "-p", registries.PASSWORD, out.host,
        env=(env := CLEAN | {"HELM_REGISTRY_CONFIG": str(out.work / "helm.json")}))
    rendered = run(registries.PREFIX / "bin/helm", "template", *line(out, "helm install").split()[2:], "--plain-http", env=env)
    assert set(re.findall(r'image: "(.*)"', rendered)) == {f"localhost:{on_docker.PORT}/example-owner/dohle:{VERSION}"}


def test_provenance_names_the_published_image(out):
    index = run("skopeo", "inspect", "--raw", "--tls-verify=false", f"--creds={registries.USER}:{registries.PASSWORD}", f"docker://{line(out, 'docker run').split()[-1]}")
    assert (WORK / "subjects").read_text().endswith(f"{hashlib.sha256(index.encode()).hexdigest()}  image-index\n")


def test_docker_run_compose_testcontainers_and_arm64(out):
    on_docker.engine.install()
    with tempfile.TemporaryDirectory(prefix="publish-docker-") as work:
        command = [sys.executable, on_docker.__file__, work, str(out.work), line(out, "docker run").replace(out.host, f"localhost:{on_docker.PORT}")]
        assert on_docker.isolation.run_isolated(command, on_docker.engine.variables(Path(work)) | {"PYTHONPATH": os.environ["PYTHONPATH"]}) == 0
