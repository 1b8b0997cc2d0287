"""Real registries on loopback, each with a login. Their programs are unpacked under build/, so no service starts."""
import base64
import contextlib
import json
import shutil
import socket
import subprocess
import sys
import tempfile
import urllib.request
from pathlib import Path

import sites
from debian_root import run
from dohle import ROOT, Skip, build_lock, free_port, need_toolchain
from nodes import wait_for
from small_release import CLEAN

PREFIX = ROOT / "build/registries"
CONDA_FORGE, PYPISERVER, VERDACCIO = ("kubernetes-helm", "gh", "actionlint"), "pypiserver[passlib]==2.4.3", "verdaccio@6.10.4"
LATEST_NPM = "npm@12.2.3"
USER, PASSWORD = sites.USER, sites.PASSWORD


def need(*toolchains):
    for toolchain in toolchains:
        if reason := need_toolchain(toolchain):
            raise Skip(reason)


def install():
    need("skopeo", "node", "java")
    if not shutil.which("micromamba"):
        raise Skip("needs micromamba")
    stamp, wanted = PREFIX / "installed", " ".join((*CONDA_FORGE, PYPISERVER, VERDACCIO, LATEST_NPM))
    with build_lock("registries"), tempfile.TemporaryDirectory() as downloads:
        if stamp.exists() and stamp.read_text() == wanted:
            return
        shutil.rmtree(PREFIX, ignore_errors=True)
        run("micromamba", "create", "-y", "-q", "-p", PREFIX, "--override-channels", "-c", "conda-forge", "--no-deps", *CONDA_FORGE)
        run("apt-get", "download", "docker-registry", cwd=downloads)
        run("dpkg-deb", "--extract", *Path(downloads).glob("*.deb"), PREFIX)
        run(sys.executable, "-m", "venv", PREFIX / "python")
        run(PREFIX / "python/bin/pip", "install", "-q", "--no-compile", PYPISERVER)
        run("npm", "install", "--ignore-scripts", "--prefix", PREFIX / "node", VERDACCIO, LATEST_NPM)
        stamp.write_text(wanted)


@contextlib.contextmanager
def serving(port, log, *command):
    def listens():
        assert process.poll() is None, log.read_text()[-2000:]
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    with log.open("a") as file:
        process = subprocess.Popen(list(map(str, command)), stdin=subprocess.DEVNULL, stdout=file, stderr=file, cwd=log.parent)
    try:
        wait_for(log.stem, listens)
        yield
    finally:
        process.kill()
        process.wait()


def docker_registry(work, port, login):
    config = {"version": "0.1", "log": {"level": "warn"}, "storage": {"filesystem": {"rootdirectory": str(work / "images")}}, "http": {"addr": f"127.0.0.1:{port}"}}
    if login:
        hashed = run("perl", "-e", 'print crypt($ARGV[0], q($2b$04$) . "." x 22)', PASSWORD)
        (work / "registry.htpasswd").write_text(f"{USER}:{hashed}\n")
        config["auth"] = {"htpasswd": {"realm": "test", "path": str(work / "registry.htpasswd")}}
    (work / f"registry-{port}.yaml").write_text(json.dumps(config))
    return serving(port, work / "registry.log", PREFIX / "usr/bin/docker-registry", "serve", work / f"registry-{port}.yaml")


class Registries(contextlib.ExitStack):
    """`destinations` and `env` publish to all of them."""

    def __init__(self, work):
        super().__init__()
        self.work, self.ports = work, {name: free_port() for name in ("image", "pypi", "npm")}
        self.host = f"localhost:{self.ports['image']}"
        self.running = {}
        work.mkdir()
        run("git", "init", "-q", "--bare", "--initial-branch=main", work / "go")
        self.github, self.central = self.enter_context(sites.GitHub(work / "github")), self.enter_context(sites.Central())
        self.destinations = {"image": self.host, "chart": self.host, "pypi": f"http://127.0.0.1:{self.ports['pypi']}/",
                             "npm": f"http://127.0.0.1:{self.ports['npm']}/", "maven": str(work / "maven"), "go": str(work / "go"), "files": self.github.url}
        self.env = self.github.env | {"PATH": f"{PREFIX}/bin:{CLEAN['PATH']}"}
        self.env |= {f"{channel}_{name}": value for channel in ("REGISTRY", "TWINE", "MAVEN") for name, value in (("USERNAME", USER), ("PASSWORD", PASSWORD))}

    def __enter__(self):
        with contextlib.ExitStack() as undo:
            undo.push(self)
            for name in self.ports:
                self.start(name)
            self.env["NPM_TOKEN"] = self.npm_token()
            undo.pop_all()
        return self

    def options(self, *channels):
        return [f"--{channel}={self.destinations[channel]}" for channel in channels or self.destinations]

    def start(self, name):
        server = {"image": lambda port: docker_registry(self.work, port, login=True), "pypi": self.pypiserver, "npm": self.verdaccio}[name]
        self.running[name] = self.enter_context(contextlib.ExitStack())
        self.running[name].enter_context(server(self.ports[name]))

    def stop(self, name):
        self.running.pop(name).close()

    def pypiserver(self, port):
        """It would overwrite a file, so only the command prevents that."""
        (self.work / "wheels").mkdir(exist_ok=True)
        (self.work / "pypi.htpasswd").write_text(f"{USER}:{run('openssl', 'passwd', '-apr1', PASSWORD)}")
        return serving(port, self.work / "pypi.log", PREFIX / "python/bin/pypi-server", "run", "-i", "127.0.0.1", "-p", port, "--disable-fallback", "--overwrite",
                       "-P", self.work / "pypi.htpasswd", self.work / "wheels")

    def verdaccio(self, port):
        config = {"storage": "npm", "auth": {"htpasswd": {"file": "npm.htpasswd"}}, "max_body_size": "500mb", "web": {"enable": False}, "uplinks": {},
                  "packages": {"**": {"access": "$all", "publish": "$authenticated"}}}
        (self.work / "verdaccio.yaml").write_text(json.dumps(config))
        return serving(port, self.work / "npm.log", PREFIX / "node/node_modules/.bin/verdaccio", "--config", self.work / "verdaccio.yaml", "--listen", f"127.0.0.1:{port}")

    def npm_token(self):
        request = urllib.request.Request(f"{self.destinations['npm']}-/user/org.couchdb.user:{USER}", json.dumps({"name": USER, "password": PASSWORD}).encode(),
                                         {"Content-Type": "application/json"}, method="PUT")
        with urllib.request.urlopen(request, timeout=60) as response:
            return json.load(response)["token"]

    def get(self, path, accept="application/vnd.oci.image.index.v1+json"):
        """From the container registry."""
        login = base64.b64encode(f"{USER}:{PASSWORD}".encode()).decode()
        request = urllib.request.Request(f"http://127.0.0.1:{self.ports['image']}/v2/{path}", headers={"Authorization": f"Basic {login}", "Accept": accept})
        with urllib.request.urlopen(request, timeout=60) as response:
            return json.load(response)
