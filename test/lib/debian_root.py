"""Debian root directories under build-roots/, for the tests of the Debian package and of the first run. They need root and debootstrap."""
import ast
import os
import re
import shutil
import ssl
import subprocess
import sys
from pathlib import Path

from dohle import ROOT, Skip, build_lock

BARE = ROOT / "build-roots/bare"
# Unlike chroot, pivot_root lets a user create namespaces. The shell stays as process 1 to reap orphans.
ENTER = """
mount --bind "$0" "$0"
cd "$0"
mount -t proc proc proc
mount -t sysfs -o ro sysfs sys
mount -t tmpfs tmpfs dev/shm
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
pivot_root . mnt
umount --lazy /mnt
"$@"
exit
"""
IPV4_LOOPBACK = """
[ ! -d /proc/sys/net/ipv6 ] || echo 1 > /proc/sys/net/ipv6/conf/all/disable_ipv6
ip link set lo up
"""


def run(*command, seconds=900, **more):
    done = subprocess.run([str(word) for word in command], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          timeout=seconds, stdin=subprocess.DEVNULL, check=False, **more)
    assert done.returncode == 0, (command, done.stdout[-2000:])
    return done.stdout


def require_debootstrap() -> None:
    if os.geteuid() != 0 or shutil.which("debootstrap") is None:
        raise Skip("needs root and debootstrap")


def bootstrap(tree: Path, release: str, *options: str) -> None:
    """Replaces `tree` with a minimal Debian. The mounts of debootstrap end with it, even if it is killed."""
    require_debootstrap()
    shutil.rmtree(tree, ignore_errors=True)
    try:
        run("unshare", "--mount", "debootstrap", "--variant=minbase", *options, release, tree)
    except (AssertionError, subprocess.TimeoutExpired) as reason:
        raise Skip(f"debootstrap: {reason}") from reason


def create_bare() -> None:
    """Installs a minimal Debian 12 in BARE, unless an earlier run has done so."""
    require_debootstrap()
    with build_lock("debian-root"):
        if not (BARE / "complete").exists():
            bootstrap(BARE, "bookworm")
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


def share_download_settings(tree: Path) -> None:
    """Gives apt and pip in `tree` this machine's name resolution, trusted CAs, proxies, date checks and Python package index."""
    for name in ("etc/resolv.conf", "etc/hosts"):
        shutil.copy(f"/{name}", tree / name)
    shutil.copy(ssl.get_default_verify_paths().cafile, tree / "etc/host-ca.crt")
    apt = re.findall(r"^Acquire::(?:https?::Proxy[ :]|Check-).*\n", run("apt-config", "dump"), re.M)
    (tree / "etc/apt/apt.conf.d/90host").write_text("".join(apt) + 'Acquire::https::CaInfo "/etc/host-ca.crt";\n')
    pip = dict(re.findall(r"^\S+\.(index-url|proxy|default-timeout)=(.*)", run(sys.executable, "-m", "pip", "config", "list"), re.M))
    (tree / "etc/pip.conf").write_text("[global]\ncert = /etc/host-ca.crt\n" + "".join(f"{key} = {ast.literal_eval(pip[key])}\n" for key in pip))


def share_python(tree: Path) -> None:
    """Makes this Python the `python3` of login shells in `tree`, because Debian's is too old for the Python package."""
    shutil.copytree(sys.base_prefix, tree / "opt/python", symlinks=True, ignore=shutil.ignore_patterns("site-packages"))
    (tree / "usr/local/bin/python3").symlink_to("/opt/python/bin/python3")


def login(tree: Path, user: str, script: str, *, online: bool) -> list[str]:
    """The command that runs `script` in a login shell of `user`. Its mounts and processes are private, and end with it.

    Unless it is `online`, its only network is a loopback interface without IPv6.
    """
    return ["unshare", "--mount", "--pid", "--kill-child", *([] if online else ["--net"]),
            "bash", "-ec", ENTER if online else IPV4_LOOPBACK + ENTER, str(tree), "runuser", "--login", user, "--command", script]
