"""A new Debian 12 that can download what this machine can, and copies of this machine's toolchains for it."""
import os
import shutil
import subprocess
from pathlib import Path

import debian_root
from debian_root import run
from dohle import ROOT

CA = "/etc/host-ca.crt"
TRUST = dict.fromkeys(("SSL_CERT_FILE", "NODE_EXTRA_CA_CERTS", "CARGO_HTTP_CAINFO", "CURL_CA_BUNDLE", "PIP_CERT", "MAMBA_SSL_VERIFY"), CA)


def home_of(toolchain):
    if toolchain in ("go", "rust"):
        return Path(run(*{"go": ("go", "env", "GOROOT"), "rust": ("rustc", "--print", "sysroot")}[toolchain]).strip())
    without_wrappers = os.environ["PATH"].replace(f"{ROOT}/test/toolchains/bin:", "")
    return Path(shutil.which(toolchain, path=without_wrappers)).resolve().parents[1]


class Root:
    def __init__(self, name):
        self.tree, self.path = ROOT / f"build-roots/publish-{name}", ["/usr/local/bin", "/usr/sbin", "/usr/bin"]
        debian_root.create_bare()
        debian_root.copy_bare(self.tree)
        debian_root.share_download_settings(self.tree)
        self.variables = TRUST | {name: value for name, value in os.environ.items() if name.lower().endswith("_proxy") or name in ("GOPROXY", "GOSUMDB", "GONOSUMDB")}

    def add(self, *toolchains):
        for toolchain in toolchains:
            target = self.tree / "opt" / toolchain
            if toolchain == "node":
                (target / "bin").mkdir(parents=True)
                shutil.copy(shutil.which("node"), target / "bin")
                shutil.copytree(home_of("npm"), target / "npm")
                (target / "bin/npm").symlink_to("../npm/bin/npm-cli.js")
            else:
                shutil.copytree(home_of(toolchain), target, ignore=shutil.ignore_patterns("doc") if toolchain == "rust" else None, ignore_dangling_symlinks=True)
            self.path.insert(0, f"/opt/{toolchain}/bin")

    def shell(self, script, user="root", folder="~"):
        """On this machine's network, so it reaches the registries on loopback."""
        variables = self.variables | {"PATH": ":".join(self.path), "DEBIAN_FRONTEND": "noninteractive"}
        exports = "".join(f"export {name}='{value}'\n" for name, value in variables.items())
        done = subprocess.run(debian_root.login(self.tree, user, f"set -e\n{exports}cd {folder}\n{script}", online=True), stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=3600, check=False)
        assert done.returncode == 0, f"{script}\n{done.stdout[-4000:]}"
        return done.stdout

    def __enter__(self):
        return self

    def __exit__(self, *unused):
        shutil.rmtree(self.tree)
