"""Small real file systems in a private mount namespace, and another program that fills them."""
import contextlib
import errno
import itertools
import os
import shutil
import subprocess
from pathlib import Path

MIB = 1 << 20
MOUNTS = {"tmpfs": "mount -t tmpfs -o size=24m,nr_inodes=600 disk disk",
          "ext4": "truncate -s 32M image && mkfs.ext4 -q -b 4096 -N 600 -m 0 image && mount -o loop image disk",
          "xfs": "truncate -s 300M image && mkfs.xfs -q image && mount -o loop,allocsize=4k image disk && fallocate -l 140M disk/padding"}


def available() -> list[str]:
    """Enters a mount namespace. Returns the file systems that can be mounted, which are none without root."""
    try:
        os.unshare(os.CLONE_NEWNS)
    except PermissionError:
        return []
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)
    return [name for name in MOUNTS if name == "tmpfs" or (shutil.which(f"mkfs.{name}") and os.path.exists("/dev/loop-control"))]


@contextlib.contextmanager
def until_full():
    try:
        yield
    except OSError as error:
        if error.errno != errno.ENOSPC:
            raise


class SmallDisk:
    def __init__(self, folder: Path, file_system: str):
        self.path, self.names = folder / "disk", itertools.count()
        self.path.mkdir(parents=True)
        subprocess.run(["sh", "-c", MOUNTS[file_system]], check=True, cwd=folder)
        self.other = self.path / "other"
        self.other.mkdir()
        (self.other / "bytes").touch()

    def take_bytes(self) -> None:
        with (self.other / "bytes").open("ab", buffering=0) as file:
            for size in (8 * MIB, MIB, 64 << 10, 4096):
                with until_full():
                    while True:
                        os.posix_fallocate(file.fileno(), os.fstat(file.fileno()).st_size, size)

    def take_inodes(self) -> None:
        """XFS has as many as its free space can hold, so there it takes only some."""
        with until_full():
            for _ in range(1000):
                (self.other / f"empty-{next(self.names)}").touch()

    def give_back(self) -> None:
        os.truncate(self.other / "bytes", 0)
        for path in self.other.glob("empty-*"):
            path.unlink()

    def unmount(self) -> None:
        subprocess.run(["umount", "--lazy", self.path], check=True)
