"""Namespaces and cgroups in which a Kubernetes node cannot change the machine. All its processes and mounts end with the namespaces."""
import contextlib
import os
import shlex
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from debian_root import run
from nodes import wait_for

CGROUPS = Path("/sys/fs/cgroup")
# A kubelet sets these for the whole machine unless they have these values already.
KUBELET_SYSCTLS = {"vm/overcommit_memory": 1, "vm/panic_on_oom": 0, "kernel/panic": 10, "kernel/panic_on_oops": 1,
                   "kernel/keys/root_maxkeys": 1000000, "kernel/keys/root_maxbytes": 25000000}
NODE_PATHS = ("/var/lib/kubelet", "/var/lib/containerd", "/var/lib/cni", "/var/log/pods", "/run/containerd", "/etc/cni", "/opt/containerd",
              "/usr/libexec/kubernetes")


def machine_state() -> dict[str, object]:
    """What a node changes if nothing prevents it."""
    sysctls = (*KUBELET_SYSCTLS, "net/ipv4/ip_forward", "net/netfilter/nf_conntrack_max")
    return {**{name: path.read_text() for name in sysctls if (path := Path("/proc/sys", name)).exists()},
            **{path: Path(path).exists() for path in NODE_PATHS}}


def cgroup_mounts() -> list[list[str]]:
    """The directory, type and options of each hierarchy."""
    mounts = (line.split()[1:4] for line in Path("/proc/mounts").read_text().splitlines())
    return [mount for mount in mounts if mount[1] in ("cgroup", "cgroup2") and Path(mount[0]).is_relative_to(CGROUPS)]


def has_only_cgroup_v2() -> bool:
    return (CGROUPS / "cgroup.controllers").exists()


def parent_cgroups() -> Iterator[Path]:
    """This process's own, so that its limits still apply. In version 2, only the root can have both processes and children with controllers."""
    if has_only_cgroup_v2():
        yield CGROUPS
        return
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, path = line.split(":", 2)
        for directory, kind, options in cgroup_mounts():
            if controllers.split(",")[0] in options.split(",") or (kind == "cgroup2" and not controllers):
                yield Path(directory + path)


def remove_cgroup(cgroup: Path) -> bool:
    """Raises OSError while a process is still exiting."""
    for directory, _, _ in os.walk(cgroup, topdown=False):
        os.rmdir(directory)
    return True


def run_isolated(command: list[str], variables: dict[str, str]) -> int:
    """Returns the exit code of the command, which must call prepare() first."""
    before = machine_state()
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    with contextlib.ExitStack() as stack:
        cgroups = [parent / f"dohle-helm-{os.getpid()}" for parent in parent_cgroups()]
        for cgroup in cgroups:
            cgroup.mkdir()
            stack.callback(wait_for, f"the removal of {cgroup}", lambda cgroup=cgroup: remove_cgroup(cgroup))
            for name in ("cpuset.cpus", "cpuset.mems"):
                if (cgroup.parent / name).exists():
                    (cgroup / name).write_text((cgroup.parent / name).read_text())

        # The shell stays as process 1, and reaps containerd's shims.
        join = "".join(f"echo 0 > {shlex.quote(str(cgroup))}/cgroup.procs; " for cgroup in cgroups)
        done = subprocess.run(["unshare", "--net", "--mount", "--uts", "--ipc", "--pid", "--kill-child", "--mount-proc",
                               "bash", "-ec", join + 'unshare --cgroup "$@"; exit', "init", *command], env=variables, check=False)
    assert machine_state() == before, (before, machine_state())
    return done.returncode


def mount_own_cgroups() -> None:
    mounts = cgroup_mounts()
    run("umount", "--lazy", "/sys")
    run("mount", "-t", "sysfs", "-o", "ro", "sysfs", "/sys")
    run("mount", "-t", "tmpfs", "tmpfs", CGROUPS)
    for directory, kind, options in mounts:
        run("mount", "--mkdir", "-t", kind, "-o", options, kind, directory)
    if has_only_cgroup_v2():
        (CGROUPS / "node").mkdir()
        for pid in (CGROUPS / "cgroup.procs").read_text().split():
            (CGROUPS / "node/cgroup.procs").write_text(pid)


def prepare(work: Path) -> None:
    """Replaces the directories that a node writes to, and makes all sysctls read-only except those of the network namespace."""
    assert os.getppid() == 1 and Path("/proc/1/comm").read_text() == "bash\n", "this process was not started by run_isolated()"
    mount_own_cgroups()
    for directory in ("run", "var/lib", "var/log"):
        (work / directory).mkdir(parents=True)
        run("mount", "--bind", work / directory, f"/{directory}")
    for group in Path("/proc/sys").iterdir():
        if group.name != "net":
            run("mount", "--bind", "-o", "ro", group, group)
    for name, value in KUBELET_SYSCTLS.items():
        copy = work / name.replace("/", ".")
        copy.write_text(f"{value}\n")
        run("mount", "--bind", copy, f"/proc/sys/{name}")
    run("mount", "--make-rshared", "/")  # `unshare` has already separated these mounts from the machine's.
