"""Debian root directories under build-roots/, for the tests of the Debian package. They need root and debootstrap."""
import os
import shutil
import subprocess
from pathlib import Path

from dohle import ROOT, Skip, build_lock

BARE = ROOT / "build-roots/bare"


def run(*command, seconds=900, **more):
    done = subprocess.run([str(word) for word in command], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          timeout=seconds, stdin=subprocess.DEVNULL, check=False, **more)
    assert done.returncode == 0, (command, done.stdout[-2000:])
    return done.stdout


def create_bare() -> None:
    """Installs a minimal Debian 12 in BARE, unless an earlier run has done so."""
    if os.geteuid() != 0 or shutil.which("debootstrap") is None:
        raise Skip("needs root and debootstrap")
    with build_lock("debian-root"):
        if (BARE / "complete").exists():
            return
        shutil.rmtree(BARE, ignore_errors=True)
        try:
            run("debootstrap", "--variant=minbase", "bookworm", BARE)
        except (AssertionError, subprocess.TimeoutExpired) as reason:
            raise Skip(f"debootstrap: {reason}") from reason
        (BARE / "complete").touch()


def copy_bare(tree: Path) -> None:
    """Replaces `tree` with a copy of BARE in which apt can download packages."""
    shutil.rmtree(tree, ignore_errors=True)
    run("cp", "-a", "--reflink=auto", BARE, tree)
    shutil.copy("/etc/resolv.conf", tree / "etc/resolv.conf")
    (tree / "etc/hosts").write_text("127.0.0.1 localhost\n::1 localhost\n")
    (tree / "etc/apt/sources.list.d").mkdir(exist_ok=True)


def chroot(tree: Path, *command, user=None, **more):
    who = [f"--userspec={user}:{user}"] if user else []
    return run("chroot", *who, tree, "env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", *command, **more)
