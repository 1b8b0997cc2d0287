"""A Debian 12 machine with systemd, under QEMU's software emulation. Its only network interface is loopback."""
import base64
import contextlib
import shutil
import socket
import subprocess
from pathlib import Path

import debian_root
from debian_root import run
from dohle import ROOT

TREE = ROOT / "build-roots/systemd"
CONSOLE = ROOT / "build/logs/systemd-console.log"
PACKAGES = "linux-image-cloud-amd64, initramfs-tools, systemd, systemd-sysv, libnss-systemd, udev, dbus, sudo, procps, openssl"
USER = "tester"
# Reads one script from each line, and responds with its exit code and output. Both are in Base64.
# The output goes through a file, so that a script can leave processes in the background.
AGENT = """#!/bin/bash
echo ready
while read -r script; do
    output=$(mktemp)
    bash -e -o pipefail -c "$(base64 -d <<< "$script")" < /dev/null &> "$output"
    echo "$? $(base64 -w0 "$output")"
    rm "$output"
done
"""
AGENT_UNIT = f"""[Unit]
Requires=dev-virtio\\x2dports-agent.device
After=dev-virtio\\x2dports-agent.device dbus.service

[Service]
User={USER}
WorkingDirectory=~
ExecStart=/usr/local/bin/agent
StandardInput=file:/dev/virtio-ports/agent
StandardOutput=file:/dev/virtio-ports/agent
StandardError=journal+console
IgnoreSIGPIPE=no

[Install]
WantedBy=multi-user.target
"""


def create_tree(package: Path) -> None:
    """The machine cannot download anything, so this installs what `package` depends on and recommends. Later runs reuse the tree."""
    wanted = ", ".join([PACKAGES, *(run("dpkg-deb", "--field", package, field).strip() for field in ("Depends", "Recommends"))])
    stamp = TREE / "installed"
    if stamp.exists() and stamp.read_text() == wanted:
        return
    debian_root.copy_bare(TREE)
    debian_root.chroot(TREE, "apt-get", "update", "-q")
    debian_root.chroot(TREE, "DEBIAN_FRONTEND=noninteractive", "apt-get", "satisfy", "-y", "-q", "--no-install-recommends",
                       "-o", "Dpkg::Options::=--force-unsafe-io", wanted)
    debian_root.chroot(TREE, "sh", "-c", "apt-get clean && rm -r /var/lib/apt/lists/*")
    debian_root.chroot(TREE, "useradd", "--create-home", "--shell", "/bin/bash", USER)
    stamp.write_text(wanted)


def create_disk(disk: Path, package: Path) -> None:
    """The package is in the user's build/package, where `./dev package deb` would have written it."""
    create_tree(package)
    files = {"usr/local/bin/agent": AGENT, "etc/systemd/system/agent.service": AGENT_UNIT, "etc/hostname": "localhost\n",
             "etc/systemd/system.conf": "[Manager]\nDefaultDeviceTimeoutSec=900\n",  # On a busy host, the agent's port appears late.
             "etc/resolv.conf": "", f"etc/sudoers.d/{USER}": f"{USER} ALL=(ALL:ALL) NOPASSWD: ALL\n"}
    for name, text in files.items():
        (TREE / name).write_text(text)
    (TREE / "usr/local/bin/agent").chmod(0o755)
    debian_root.chroot(TREE, "systemctl", "enable", "agent")
    packages = TREE / f"home/{USER}/build/package"
    shutil.rmtree(packages, ignore_errors=True)
    packages.mkdir(parents=True)
    shutil.copy(package, packages)
    run("mke2fs", "-q", "-t", "ext4", "-d", TREE, disk, "8G")


class Machine:
    def __init__(self, connection: socket.socket) -> None:
        connection.settimeout(900)
        self.connection = connection
        self.responses = connection.makefile("r")

    def await_boot(self) -> None:
        assert self.responses.readline() == "ready\n", f"the machine did not boot; see {CONSOLE}"

    def attempt(self, script: str) -> tuple[int, str]:
        """Runs a Bash script as an ordinary user who may use sudo. The script ends at the first command that fails."""
        self.connection.sendall(base64.b64encode(script.encode()) + b"\n")
        response = self.responses.readline()
        assert response, f"the machine has stopped; see {CONSOLE}"
        code, _, output = response.partition(" ")
        return int(code), base64.b64decode(output).decode(errors="replace")

    def run(self, script: str, status: int = 0) -> str:
        """Returns the script's output, and fails unless it exits with this status."""
        code, output = self.attempt(script)
        assert code == status, f"exit code {code} instead of {status}\n{script}\n{output}\n{self.journal()}"
        return output

    def journal(self) -> str:
        return self.attempt("sudo journalctl --unit dohle --lines 25 --no-pager")[1]

    def reboot(self) -> None:
        self.run("sudo systemd-run --quiet --on-active=1 --timer-property=AccuracySec=1 systemctl reboot")
        self.await_boot()


@contextlib.contextmanager
def boot(disk: Path):
    ours, theirs = socket.socketpair()
    CONSOLE.parent.mkdir(parents=True, exist_ok=True)
    command = ["qemu-system-x86_64", "-accel", "tcg", "-cpu", "max", "-smp", "1", "-m", "2048",
               "-nodefaults", "-nic", "none", "-display", "none", "-serial", f"file:{CONSOLE}",
               "-kernel", TREE / "vmlinuz", "-initrd", TREE / "initrd.img", "-append", "root=/dev/vda rw console=ttyS0 quiet",
               "-drive", f"file={disk},format=raw,if=virtio,cache=unsafe", "-device", "virtio-rng-pci",
               "-chardev", f"socket,id=agent,fd={theirs.fileno()}", "-device", "virtio-serial-pci",
               "-device", "virtserialport,chardev=agent,name=agent"]
    with ours, subprocess.Popen(command, stdin=subprocess.DEVNULL, pass_fds=[theirs.fileno()]) as qemu:
        theirs.close()
        try:
            machine = Machine(ours)
            machine.await_boot()
            yield machine
        finally:
            qemu.kill()
