#!/usr/bin/env python3
"""Download what the static and macOS programs are built from.

    download.py DIRECTORY   install zig.txt in DIRECTORY/zig, and unpack sources.txt in DIRECTORY/sources
    download.py pin         write the versions that Debian 12 has today, with its security updates, to sources.txt

If Debian has replaced a version of sources.txt, the replacement is used.
"""
import hashlib
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

HERE = Path(__file__).resolve().parent
sys.path.append(str(HERE.parent))
from debian_sources import open_archive  # noqa: E402

PINS = HERE / "sources.txt"
REPLACES = "replaces"  # In the folder of a replacement: the pinned version that it stands for.


class Source(NamedTuple):
    name: str
    version: str
    sha256: str


def pinned_sources() -> list[Source]:
    return [Source(*line.split()) for line in PINS.read_text().splitlines() if not line.startswith("#")]


def description(folder: Path) -> Path:
    [dsc] = folder.glob("*.dsc")
    return dsc


def source_in(folder: Path) -> Source:
    text = description(folder).read_bytes()
    return Source(folder.name, re.findall(r"^Version: (.*)", text.decode(), re.MULTILINE)[0], hashlib.sha256(text).hexdigest())


def used_sources(directory: Path) -> list[Source]:
    """The pinned sources or their replacements, once unpack_sources() has run."""
    return [source_in(directory / "downloads" / source.name) for source in pinned_sources()]


def is_downloaded(pinned: Source, folder: Path) -> bool:
    if (folder / REPLACES).exists():
        return (folder / REPLACES).read_text() == pinned.version
    return any(folder.glob("*.dsc")) and source_in(folder).version == pinned.version


def download(sources: list[Source], downloads: Path) -> None:
    with open_archive() as archive:
        for source in sources:
            with tempfile.TemporaryDirectory(dir=downloads) as work:
                partial = Path(work, source.name)
                partial.mkdir()
                if any(offer.version == source.version for offer in archive.offers(source.name)):
                    archive.download(f"{source.name}={source.version}", partial)
                else:
                    archive.download(source.name, partial)
                    (partial / REPLACES).write_text(source.version)
                shutil.rmtree(downloads / source.name, ignore_errors=True)
                partial.rename(downloads / source.name)


def unpack_sources(directory: Path) -> None:
    downloads, trees = directory / "downloads", directory / "sources"
    for folder in (downloads, trees):
        folder.mkdir(parents=True, exist_ok=True)
    if absent := [source for source in pinned_sources() if not is_downloaded(source, downloads / source.name)]:
        print(f"package: downloading the sources of {', '.join(source.name for source in absent)}", file=sys.stderr)
        download(absent, downloads)
    for pinned, source in zip(pinned_sources(), used_sources(directory), strict=True):
        dsc, tree = description(downloads / source.name), trees / source.name
        if source.version != pinned.version:
            print(f"package: Debian has replaced {source.name} {pinned.version}, so this build uses {source.version}. "
                  "To record that, run: packaging/cross/download.py pin", file=sys.stderr)
        elif source.sha256 != pinned.sha256:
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
    with open_archive() as archive, tempfile.TemporaryDirectory() as work:
        for pinned in pinned_sources():
            folder = Path(work, pinned.name)
            folder.mkdir()
            archive.download(pinned.name, folder, "--dsc-only")
            source = source_in(folder)
            lines.append(f"{source.name:14} {source.version:20} {source.sha256}")
    PINS.write_text("\n".join(lines) + "\n")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    if sys.argv[1] == "pin":
        pin()
    else:
        install_zig(Path(sys.argv[1], "zig"))
        unpack_sources(Path(sys.argv[1]))
