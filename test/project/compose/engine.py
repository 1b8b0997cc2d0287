"""Debian's Docker Engine and Docker Compose, unpacked under build/, and the image that they build from the Containerfile."""
import json
import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

import debian_root
from debian_root import run
from dohle import DOHLE, ROOT, build_lock
from nodes import wait_for

PREFIX = ROOT / "build/docker"
DEBIAN = ("docker.io", "containerd", "runc", "tini", "iptables", "libip4tc2", "libip6tc2", "libxtables12", "libnetfilter-conntrack3", "libnfnetlink0")
COMPOSE, TESTCONTAINERS = "docker-compose=2.29", "testcontainers==4.16.0"
BASE = "debian:bookworm-slim"


def install() -> None:
    """Nothing is installed on the machine, so no service starts."""
    stamp, wanted = PREFIX / "installed", " ".join((*DEBIAN, COMPOSE, TESTCONTAINERS))
    with build_lock("docker"), tempfile.TemporaryDirectory() as downloads:
        if stamp.exists() and stamp.read_text() == wanted:
            return
        shutil.rmtree(PREFIX, ignore_errors=True)
        run("micromamba", "create", "-y", "-q", "-p", PREFIX, "--override-channels", "-c", "conda-forge", "--no-deps", COMPOSE)
        run("apt-get", "download", *DEBIAN, cwd=downloads)
        for package in Path(downloads).glob("*.deb"):
            run("dpkg-deb", "--extract", package, PREFIX)
        (PREFIX / "usr/sbin/iptables").symlink_to("xtables-legacy-multi")
        run("python3", "-m", "pip", "install", "-q", "--target", PREFIX / "python", TESTCONTAINERS, "packaging")
        stamp.write_text(wanted)


def variables(work: Path) -> dict[str, str]:
    """For the engine and its clients."""
    (libraries,) = PREFIX.glob("usr/lib/*-linux-gnu")
    kept = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy") and not name.startswith(("DOCKER", "COMPOSE"))}
    return kept | {"PATH": f"{PREFIX}/usr/bin:{PREFIX}/usr/sbin:{PREFIX}/bin:{os.environ['PATH']}", "LD_LIBRARY_PATH": str(libraries),
                   "XTABLES_LIBDIR": str(libraries / "xtables"), "DOCKER_HOST": f"unix://{work}/docker.sock", "DOCKER_CONFIG": str(work),
                   "DOCKER_BUILDKIT": "0", "TMPDIR": str(work)}


def prepare_build(work: Path) -> None:
    """The build context, and a base image that already has the downloads, because the engine has no route to any other network."""
    run(ROOT / "packaging/package", "container", "--binary", DOHLE, "--out", work)
    setup = (work / "container/setup").read_text().replace("\\\n", "")
    packages = re.findall(r'dohle\.deb" (.*)', setup)[0].split()
    debian_root.create_bare()
    debian_root.copy_bare(work / "base")
    shutil.copy(work / "container/dohle.deb", work / "base/tmp")
    debian_root.chroot(work / "base", "apt-get", "update", "-q")
    debian_root.chroot(work / "base", "apt-get", "install", "-y", "-q", "--download-only", "--no-install-recommends", "/tmp/dohle.deb", *packages)
    (work / "base/tmp/dohle.deb").unlink()
    (work / "base/etc/apt/apt.conf.d/90offline").write_text('Acquire::Retries "0";\n')


def start(work: Path) -> None:
    """Call it in the namespaces of helm/isolation.py. The daemons end with them."""
    run("ip", "link", "set", "lo", "up")
    run("mount", "--bind", "/dev/null", "/etc/resolv.conf")
    (work / "containerd.toml").write_text('version = 2\ndisabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]\n')
    (work / "daemon.json").write_text(json.dumps({"hosts": [os.environ["DOCKER_HOST"]], "containerd": "/run/containerd/containerd.sock",
                                                  "deprecated-key-path": str(work / "key.json"), "init-path": str(PREFIX / "usr/bin/tini-static"),
                                                  "dns": ["127.0.0.1"]}))
    logs = ROOT / "build/logs/docker"
    logs.mkdir(parents=True, exist_ok=True)
    for command in (["containerd", "--config", work / "containerd.toml"], ["dockerd", "--config-file", work / "daemon.json"]):
        with (logs / command[0]).open("w") as log:
            daemon = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
    wait_for("Docker", lambda: daemon.poll() is not None or subprocess.run(["docker", "version"], capture_output=True, check=False).returncode == 0)
    assert daemon.poll() is None, (logs / "dockerd").read_text()[-2000:]


def build_image(work: Path) -> None:
    run("bash", "-o", "pipefail", "-c", f'tar --numeric-owner -C "$0" -c . | docker import - {BASE}', work / "base")
    run("docker", "build", "-t", "dohle", "-t", "dohle:8.0.0", "-t", "earlier", "-f", work / "container/Containerfile", work / "container")
