"""The files in fixtures/. NAME.tar.gz has what a release stored, NAME.json what it served, and SHA256SUMS pins both."""
import contextlib
import hashlib
import json
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from nodes import Cluster

FOLDER = Path(__file__).with_name("fixtures")
CHECKSUMS = FOLDER / "SHA256SUMS"
# The server stores checksums in extended attributes, and compares modification times to the millisecond.
TAR = ("tar", "--xattrs", "--xattrs-include=user.*")
PACKING = ("--format=posix", "--pax-option=delete=atime,delete=ctime", "--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--sparse",
           "--exclude=*.sock", "--exclude=.dohle-ballast*", "--use-compress-program=gzip -9n")


def named(kind: str, since: str = "") -> list[str]:
    found = sorted(path.stem for path in FOLDER.glob(f"*-{kind}.json") if is_since(path.stem, since))
    assert found, kind
    return found


def is_since(name: str, version: str) -> bool:
    """Whether this release or a later one wrote the fixture. The first releases are named by their commits."""
    def numbers(text: str) -> list[int]:
        return [int(part) for part in text.split(".")] if "." in text else []
    return numbers(name.partition("-")[0]) >= numbers(version)


def checksum_line(path: Path) -> str:
    return f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.name}\n"


def save(name: str, served: dict[str, Any], folders: dict[str, Path]) -> None:
    """Moves `folders` into the fixture, under the given names."""
    stored, description = FOLDER / f"{name}.tar.gz", FOLDER / f"{name}.json"
    with tempfile.TemporaryDirectory() as top:
        for member, path in folders.items():
            shutil.move(path, Path(top, member))
        subprocess.run([*TAR, *PACKING, "-cf", stored, "-C", top, *folders], check=True)
    description.write_text(json.dumps(served, indent=1, sort_keys=True) + "\n")
    with CHECKSUMS.open("a") as checksums:
        checksums.writelines(map(checksum_line, (description, stored)))


def extract(name: str, directory: Path) -> Any:
    """Returns what the release served."""
    subprocess.run([*TAR, "-xzf", FOLDER / f"{name}.tar.gz", "--warning=no-timestamp", "-C", directory], check=True)
    return json.loads((FOLDER / f"{name}.json").read_text())


@contextlib.contextmanager
def cluster_of(*directories: Path, settings: dict[str, Any], kind: type[Cluster] = Cluster) -> Iterator[Cluster]:
    """Takes over extracted directories, and does not start. The first node is the only controller."""
    with kind(combined=["dohle"], brokers=["dohle"] * (len(directories) - 1), settings=settings) as cluster:
        cluster.id = (directories[0] / "meta.properties").read_text().partition("cluster.id=")[2].split()[0]
        for node, directory in zip(cluster.nodes, directories, strict=True):
            shutil.move(directory, node.directory)
        yield cluster
