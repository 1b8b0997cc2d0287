"""File systems for a test. Needs root; the caller should be in a mount namespace of its own."""
import contextlib
import fcntl
import functools
import os
import shutil
import struct
import subprocess
import sys
import tempfile
from pathlib import Path

MKFS = {
    "ext4": ["mkfs.ext4", "-q", "-b", "4096"],
    "ext4-nojournal": ["mkfs.ext4", "-q", "-b", "1024", "-O", "^has_journal"],
    "xfs": ["mkfs.xfs", "-q"],
}
KINDS = [*MKFS, "tmpfs", "ramfs", "overlay", "fuse", "fuse-direct_io"]
FS_IOC_SHUTDOWN, NO_LOG_FLUSH = 0x8004587D, 2


class Unavailable(Exception):
    """This machine cannot provide the file system."""


def run(*command: object) -> str:
    words = [str(word) for word in command]
    if shutil.which(words[0]) is None:
        raise Unavailable(f"needs {words[0]}")
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise Unavailable(f"{words[0]}: {' '.join(done.stderr.split())}")
    return done.stdout


def shut_down(top: Path) -> None:
    """Stop all writes of a test's own ext4 or XFS mount, as a power cut does."""
    assert top.is_mount(), top
    descriptor = os.open(top, os.O_RDONLY)
    try:
        fcntl.ioctl(descriptor, FS_IOC_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
    finally:
        os.close(descriptor)


class Mounts(contextlib.ExitStack):
    """Unmounts and removes everything it created on exit."""

    def directory(self) -> Path:
        return Path(self.enter_context(tempfile.TemporaryDirectory(prefix="dohle-fs-")))

    def mount(self, *command: object) -> Path:
        top = self.directory()
        run(*command, top)
        self.callback(subprocess.run, ["umount", "--lazy", top], check=True)
        return top

    def image(self, kind: str, *options: str) -> Path:
        """A sparse, formatted image, alone on a tmpfs."""
        image = self.new("tmpfs") / "image"
        run("truncate", "-s", "512M", image)
        run(*MKFS[kind], *options, image)
        return image

    def loop(self, image: Path) -> Path:
        return self.mount("mount", "-o", "loop", image)

    def layer(self, kind: str, base: Path) -> Path:
        """An overlay or FUSE mount that stores its files in base/upper. A mount option follows the dash in `kind`."""
        name, *options = kind.split("-")
        for part in ("lower", "upper", "work"):
            (base / part).mkdir()
        if name == "fuse":
            return self.mount("bindfs", "--no-allow-other", "-o", ",".join(["rw", *options]), base / "upper")
        options += [f"{part}dir={base / part}" for part in ("lower", "upper", "work")]
        return self.mount("mount", "-t", "overlay", "-o", ",".join(options), "overlay")

    def new(self, kind: str) -> Path:
        if kind in MKFS:
            return self.loop(self.image(kind))
        if kind in ("tmpfs", "ramfs"):
            return self.mount("mount", "-t", kind, kind)
        if kind == "exfat":
            return self.exfat()
        return self.layer(kind, self.new("ext4"))

    def exfat(self) -> Path:
        """A file system that ignores case."""
        image = self.directory() / "image"
        run("truncate", "-s", "2G", image)
        run("mkfs.exfat", image)
        device = run("losetup", "--find", "--show", image).strip()
        self.callback(subprocess.run, ["losetup", "--detach", device], check=True)
        return self.mount("mount.exfat-fuse", device)

    def thin_ext4(self) -> Path:
        """An image whose inodes and journal are allocated, so that after exhaust() only new file data is refused."""
        image = self.image("ext4", "-N", "2000", "-E", "lazy_itable_init=0,lazy_journal_init=0")
        journal = run("debugfs", "-R", "blocks <8>", image).split()
        run("fallocate", "-l", "1M", image)
        run("fallocate", "-o", int(journal[0]) * 4096, "-l", len(journal) * 4096, image)
        return image


def exhaust(image: Path) -> None:
    """Make writes to the holes of an image fail, as on a thin-provisioned device whose pool is full."""
    run("mount", "-o", f"remount,size={shutil.disk_usage(image.parent).used}", image.parent)


def enter_namespace() -> str | None:
    """Restart this program in its own mount namespace. Returns None there, else the reason why it cannot."""
    if os.environ.get("DOHLE_TEST_MOUNTS") == str(os.getpid()):
        return None
    try:
        run("unshare", "--mount", "true")
    except Unavailable as reason:
        return f"needs root ({reason})"
    os.environ["DOHLE_TEST_MOUNTS"] = str(os.getpid())
    os.execvp("unshare", ["unshare", "--mount", sys.executable, *sys.argv])


@functools.cache
def why_unavailable(kind: str) -> str | None:
    try:
        with Mounts() as mounts:
            mounts.new(kind)
    except Unavailable as reason:
        return str(reason)
    return None
