"""Debian 12's source packages, with its security updates.

apt runs on a private state directory, so this needs no root and changes nothing on the machine.
"""
import contextlib
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

SUITE = "bookworm"


class Offer(NamedTuple):
    version: str
    from_security_suite: bool


class Archive(NamedTuple):
    apt_options: list[str]

    def offers(self, name: str) -> list[Offer]:
        """The versions that Debian has of a source package. Empty if it has none."""
        listing = subprocess.check_output(["apt-cache", *self.apt_options, "madison", name], text=True)
        rows = ([cell.strip() for cell in line.split("|")] for line in listing.splitlines())
        return [Offer(version, f" {SUITE}-security/" in origin) for source, version, origin in rows if source == name]

    def download(self, selector: str, folder: Path, *options: str) -> None:
        """`selector` is NAME=VERSION, or NAME for the newest version. apt verifies Debian's signature. Exits if it fails."""
        done = subprocess.run(["apt-get", "-qq", *self.apt_options, "source", "--only-source", "--download-only", *options, selector],
                              cwd=folder, capture_output=True, text=True, check=False)
        if done.returncode != 0:
            sys.exit(f"{done.stderr}package: could not download {selector}; try again, or choose another mirror with DOHLE_DEBIAN_MIRROR=URL")


def is_newer(version: str, other: str) -> bool:
    return subprocess.run(["dpkg", "--compare-versions", version, "gt", other], check=False).returncode == 0


def configured_mirror(suite: str) -> str:
    """The URL that apt uses for this suite, or an empty string."""
    urls = subprocess.check_output(["apt-get", "indextargets", "--format", "$(REPO_URI)", "Origin: Debian", f"Codename: {suite}"], text=True)
    return urls.partition("\n")[0]


def debian_mirror() -> str:
    """DOHLE_DEBIAN_MIRROR, or the mirror that apt uses for Debian 12, or debootstrap's default."""
    if mirror := os.environ.get("DOHLE_DEBIAN_MIRROR") or configured_mirror(SUITE):
        return mirror
    with contextlib.suppress(OSError, IndexError):
        return str(re.findall(r'^DEF_MIRROR="(.*)"', Path("/usr/sbin/debootstrap").read_text(), re.MULTILINE)[0])
    sys.exit("package: set DOHLE_DEBIAN_MIRROR to the URL of a Debian mirror")


def sources_list() -> str:
    mirror = debian_mirror()
    security = os.environ.get("DOHLE_DEBIAN_SECURITY_MIRROR") or configured_mirror(f"{SUITE}-security") or f"{mirror.rstrip('/')}-security"
    return "".join(f"deb-src [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] {url} {suite} main\n"
                   for url, suite in ((mirror, SUITE), (security, f"{SUITE}-security")))


@contextlib.contextmanager
def open_archive() -> Iterator[Archive]:
    """Reads today's lists of packages. Exits if that fails."""
    with tempfile.TemporaryDirectory() as folder:
        state = Path(folder)
        state.chmod(0o755)  # apt downloads as another user.
        for name in ("lists/partial", "archives/partial", "parts"):
            (state / name).mkdir(parents=True)
        (state / "status").touch()
        (state / "sources.list").write_text(sources_list())
        # The machine's hooks would update its own caches.
        (state / "apt.conf").write_text("#clear APT::Update::Post-Invoke;\n#clear APT::Update::Post-Invoke-Success;\n")
        options = {"Dir::State": state, "Dir::State::status": state / "status", "Dir::Cache": state, "Debug::NoLocking": "true",
                   "Dir::Etc::sourcelist": state / "sources.list", "Dir::Etc::sourceparts": state / "parts",
                   "Acquire::Languages": "none", "Acquire::Retries": "3"}
        apt_options = ["-c", str(state / "apt.conf"), *(f"-o{name}={value}" for name, value in options.items())]
        if subprocess.run(["apt-get", "-qq", *apt_options, "--error-on=any", "update"], stdout=sys.stderr, check=False).returncode != 0:
            sys.exit("package: could not read Debian's list of sources; DOHLE_DEBIAN_MIRROR=URL and DOHLE_DEBIAN_SECURITY_MIRROR=URL choose other mirrors")
        yield Archive(apt_options)
