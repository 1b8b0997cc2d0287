"""Fresh file systems on loop devices. Needs root. The mounts are private, so the kernel removes them when the benchmark's processes end."""
import contextlib
import ctypes
import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

CLONE_NEWNS = 0x20000
SECTOR_BYTES = 512
# A lazily initialized ext4 would go on writing during the measurement.
MKFS = {"xfs": ["mkfs.xfs", "-q"], "ext4": ["mkfs.ext4", "-q", "-O", "has_journal", "-E", "lazy_itable_init=0,lazy_journal_init=0"]}
TITLES = {"xfs": "XFS", "ext4": "journaled ext4"}


def unavailable(file_systems: list[str]) -> str | None:
    """The reason why these cannot be created."""
    if os.geteuid() != 0 or not Path("/dev/loop-control").exists():
        return "loop devices need root and /dev/loop-control"
    missing = [MKFS[name][0] for name in file_systems if not shutil.which(MKFS[name][0])]
    return f"{missing[0]} is not installed" if missing else None


def make_mounts_private() -> None:
    """Call inside the guard.Guard, whose janitor then does not keep the mounts alive."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS) != 0:
        raise RuntimeError(f"could not create a mount namespace: {os.strerror(ctypes.get_errno())}")
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)


@contextlib.contextmanager
def mounted(path: Path, file_system: str, size_bytes: int) -> Iterator[Path]:
    """Mounts a sparse image, which lies beside the existing directory `path`."""
    image = path.with_name(f"{path.name}.img")
    with image.open("wb") as file:
        file.truncate(size_bytes)
    subprocess.run([*MKFS[file_system], image], check=True)
    subprocess.run(["mount", "-o", "loop", image, path], check=True)
    try:
        yield path
    finally:
        subprocess.run(["umount", "--lazy", path], check=True)
        image.unlink()


@contextlib.contextmanager
def as_temporary_directory(directory: Path, file_system: str, size_bytes: int) -> Iterator[None]:
    """Puts all further temporary files of the guard.Guard with this directory on a new file system."""
    make_mounts_private()
    path = directory / file_system
    path.mkdir()
    with mounted(path, file_system, size_bytes):
        tempfile.tempdir = os.environ["TMPDIR"] = str(path)
        yield


@contextlib.contextmanager
def dirty_pages_limited(path: Path, size_bytes: int) -> Iterator[None]:
    """Makes writers wait once the device of `path` has so much in the page cache. Needs Linux 6.2.

    A loop device keeps the limit for its next user. So the shell that removes it outlives a killed benchmark, without the guard's mark.
    """
    device = path.stat().st_dev
    settings = Path(f"/sys/class/bdi/{os.major(device)}:{os.minor(device)}")
    restore = "; ".join(f"echo {int((settings / name).read_text())} >{name}" for name in ("strict_limit", "max_ratio_fine"))
    with subprocess.Popen(["/bin/sh", "-c", f"read line; {restore}"], cwd=settings, env={}, stdin=subprocess.PIPE, start_new_session=True):
        (settings / "max_bytes").write_text(str(size_bytes))
        (settings / "strict_limit").write_text("1")
        yield


def written(paths: list[Path]) -> tuple[int, int]:
    """Syncs the file systems, and returns the write operations and the bytes that their devices have completed."""
    subprocess.run(["sync", "--file-system", *paths], check=True)
    devices = [path.stat().st_dev for path in paths]
    stats = [Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat").read_text().split() for device in devices]
    return sum(int(fields[4]) for fields in stats), sum(int(fields[6]) for fields in stats) * SECTOR_BYTES


def transferred_bytes(path: Path) -> int:
    """What the device of `path` has read and written so far."""
    device = path.stat().st_dev
    fields = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat").read_text().split()
    return (int(fields[2]) + int(fields[6])) * SECTOR_BYTES
