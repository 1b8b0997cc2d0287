"""A new Debian 13, with a user who has sudo and micromamba, and has unpacked the source archive."""
import shlex
import shutil
import subprocess

import debian_root
from dohle import ROOT, Skip

TREE = ROOT / "build-roots/first-run"
USER = "user"
SOURCE = "My Projects/dohle"


def create() -> None:
    if not (micromamba := shutil.which("micromamba")):
        raise Skip("needs micromamba")
    debian_root.bootstrap(TREE, "trixie", "--include=sudo,ca-certificates")
    debian_root.share_download_settings(TREE)
    shutil.copy(micromamba, TREE / "usr/local/bin")
    (TREE / "etc/profile.d/conda.sh").write_text("export MAMBA_SSL_VERIFY=/etc/host-ca.crt\n")
    debian_root.chroot(TREE, "useradd", "--create-home", "--shell", "/bin/bash", USER)
    (TREE / "etc/sudoers.d" / USER).write_text(f"{USER} ALL=(ALL) NOPASSWD: ALL\n")
    debian_root.run("git", "-C", ROOT, "archive", f"--prefix={SOURCE}/", f"--output={TREE}/tmp/dohle.tar", "HEAD")
    debian_root.chroot(TREE, "tar", "-xf", "/tmp/dohle.tar", "-C", f"/home/{USER}", user=USER)


def shell(script: str, *, online: bool = False) -> str:
    """Runs `script` as the user in the source directory, and returns all that it printed."""
    command = debian_root.login(TREE, USER, f"set -e; cd {shlex.quote(SOURCE)}; {script}", online=online)
    done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    assert done.returncode == 0, f"$ {script}\n{done.stdout[-8000:]}"
    return done.stdout
