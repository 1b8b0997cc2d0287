#!/usr/bin/env python3
"""Download what the static and macOS programs are built from.

    download.py DIRECTORY   install zig.txt in DIRECTORY/zig, and unpack sources.txt in DIRECTORY/sources
    download.py pin         write the versions that Debian 12 has today, with its security updates, to sources.txt

apt runs on a private state directory, so this needs no root and changes nothing on the machine.
"""
import contextlib
import hashlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

HERE = Path(__file__).resolve().parent
PINS = HERE / "sources.txt"
SUITE = "bookworm"


class Source(NamedTuple):
    name: str
    version: str
    sha256: str


def pinned_sources() -> list[Source]:
    return [Source(*line.split()) for line in PINS.read_text().splitlines() if not line.startswith("#")]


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
def apt_source() -> Iterator[list[str]]:
    """Yields the command that downloads source packages into the working directory."""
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
        apt = ["apt-get", "-qq", "-c", str(state / "apt.conf"), *(f"-o{name}={value}" for name, value in options.items())]
        if subprocess.run([*apt, "--error-on=any", "update"], stdout=sys.stderr, check=False).returncode != 0:
            sys.exit("package: could not read Debian's list of sources; DOHLE_DEBIAN_MIRROR=URL and DOHLE_DEBIAN_SECURITY_MIRROR=URL choose other mirrors")
        yield [*apt, "source", "--only-source", "--download-only"]


def description(source: Source, downloads: Path) -> Path:
    return downloads / source.name / f"{source.name}_{source.version.rpartition(':')[2]}.dsc"


def download(sources: list[Source], downloads: Path) -> None:
    with apt_source() as command:
        for source in sources:
            with tempfile.TemporaryDirectory(dir=downloads) as partial:
                done = subprocess.run([*command, f"{source.name}={source.version}"], cwd=partial, capture_output=True, text=True, check=False)
                if done.returncode != 0:
                    sys.exit(f"{done.stderr}package: could not download {source.name} {source.version}. "
                             "If Debian has replaced that version, run: packaging/cross/download.py pin")
                shutil.rmtree(downloads / source.name, ignore_errors=True)
                shutil.copytree(partial, downloads / source.name)


def unpack_sources(directory: Path) -> None:
    downloads, trees = directory / "downloads", directory / "sources"
    for folder in (downloads, trees):
        folder.mkdir(parents=True, exist_ok=True)
    if absent := [source for source in pinned_sources() if not description(source, downloads).exists()]:
        print(f"package: downloading the sources of {', '.join(source.name for source in absent)}", file=sys.stderr)
        download(absent, downloads)
    for source in pinned_sources():
        dsc, tree = description(source, downloads), trees / source.name
        if hashlib.sha256(dsc.read_bytes()).hexdigest() != source.sha256:
            sys.exit(f"package: {dsc} does not have the checksum in {PINS}; to download it again, run: rm -r {dsc.parent}")
        stamp = tree / "unpacked"
        if not stamp.exists() or stamp.read_text() != source.sha256:
            shutil.rmtree(tree, ignore_errors=True)
            # This verifies the archives against the .dsc file, and applies Debian's patches.
            done = subprocess.run(["dpkg-source", "--no-copy", "--require-strong-checksums", "-x", dsc, tree], capture_output=True, text=True, check=False)
            if done.returncode != 0:
                sys.exit(f"{done.stderr}package: could not unpack {dsc}; to download it again, run: rm -r {dsc.parent}")
            stamp.write_text(source.sha256)


def install_zig(directory: Path) -> None:
    pins, stamp = HERE / "zig.txt", directory / "installed"
    if stamp.exists() and stamp.read_text() == pins.read_text():
        return
    print(f"package: installing Zig into {directory}", file=sys.stderr)
    shutil.rmtree(directory, ignore_errors=True)
    subprocess.run([sys.executable, "-m", "pip", "install", "-q", "--disable-pip-version-check", "--no-compile", "--require-hashes",
                    "--only-binary", ":all:", "--target", directory, "-r", pins], stdout=sys.stderr, check=True)
    stamp.write_text(pins.read_text())


def pin() -> None:
    lines = [line for line in PINS.read_text().splitlines() if line.startswith("#")]
    with apt_source() as command, tempfile.TemporaryDirectory() as folder:
        subprocess.run([*command, "--dsc-only", *(source.name for source in pinned_sources())], cwd=folder, capture_output=True, check=True)
        for source in pinned_sources():
            [dsc] = Path(folder).glob(f"{source.name}_*.dsc")
            version = re.findall(r"^Version: (.*)", dsc.read_text(), re.MULTILINE)[0]
            lines.append(f"{source.name:14} {version:20} {hashlib.sha256(dsc.read_bytes()).hexdigest()}")
    PINS.write_text("\n".join(lines) + "\n")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    if sys.argv[1] == "pin":
        pin()
    else:
        install_zig(Path(sys.argv[1], "zig"))
        unpack_sources(Path(sys.argv[1]))
