#!/usr/bin/env python3
"""Prepare a build for another architecture, and print make's arguments for it, one on each line: sysroot.py ARCH DIRECTORY.

DIRECTORY gets the libraries of tools/packages-build, and DIRECTORY/gcc the compiler.

apt runs on a private state directory, so this needs no root and changes nothing on the machine.
DIRECTORY/packages.json maps each library's file name to its package, source package and version.
"""
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
CPUS = {"amd64": "x86_64", "arm64": "aarch64"}
PACKAGE_FORMAT = "${Package} ${source:Package} ${source:Version}"


def read_list(path: Path) -> list[str]:
    """The words of a file with # comments."""
    return re.sub(r"#.*", "", path.read_text()).split()


def download(arch: str, names: list[str], state: Path) -> list[Path]:
    for folder in ("lists/partial", "archives/partial"):
        (state / folder).mkdir(parents=True)
    (state / "status").touch()
    options = {"APT::Architecture": arch, "APT::Architectures": arch, "Dir::State": state, "Dir::State::status": state / "status",
               "Dir::Cache": state, "Debug::NoLocking": "true", "Acquire::Languages": "none", "Acquire::Retries": "3"}
    # The machine's hooks would update its own caches.
    (state / "apt.conf").write_text("#clear APT::Update::Post-Invoke;\n#clear APT::Update::Post-Invoke-Success;\n")
    apt = ["apt-get", "-qq", "-c", str(state / "apt.conf"), *(f"-o{name}={value}" for name, value in options.items())]
    # A source without this architecture fails the update, which matters only if a package is then missing.
    update = subprocess.run([*apt, "update"], capture_output=True, text=True, check=False)
    install = subprocess.run([*apt, "install", "--download-only", "--no-install-recommends", *names],
                             capture_output=True, text=True, check=False)
    if install.returncode != 0:
        sys.exit(f"{update.stderr}{install.stderr}package: could not download the libraries; apt needs a source for {arch}")
    return sorted(state.glob("archives/*.deb"))


def unpack(debs: list[Path], root: Path) -> dict[str, list[str]]:
    owners = {}
    for deb in debs:
        package = subprocess.check_output(["dpkg-deb", "-W", f"--showformat={PACKAGE_FORMAT}", deb], text=True).split()
        if package[0].startswith(("lib", "zlib", "gcc-", "linux-libc", "krb5-multidev", "comerr")):
            files = subprocess.check_output(["dpkg-deb", "--vextract", deb, root], text=True).splitlines()
            owners.update({Path(name).name: package for name in files if ".so" in name})
    for link in root.rglob("*"):
        if link.is_symlink() and (target := link.readlink()).is_absolute():
            link.unlink()
            link.symlink_to(os.path.relpath(root / target.relative_to("/"), link.parent))
    return owners


def install_libraries(arch: str, root: Path) -> None:
    names = [name for name in read_list(ROOT / "tools/packages-build") if name.endswith("-dev")]
    names.append("libcmocka-dev")  # For the unit tests.
    stamp = root / "complete"
    if stamp.exists() and read_list(stamp) == names:
        return
    print(f"package: unpacking the libraries for {arch} into {root}", file=sys.stderr)
    shutil.rmtree(root, ignore_errors=True)
    root.mkdir(parents=True)
    with tempfile.TemporaryDirectory() as state:
        os.chmod(state, 0o755)  # apt downloads as another user.
        owners = unpack(download(arch, names, Path(state)), root.resolve())
    (root / "packages.json").write_text(json.dumps(owners))
    stamp.write_text("\n".join(names))


def compiler(root: Path, name: str) -> str:
    """The command of gcc or g++ that builds for this sysroot."""
    return name if root == Path("/") else f"{root}/gcc/bin/{name}"


def main(arch: str, root: Path) -> None:
    install_libraries(arch, root)
    if not shutil.which(compiler(root, "gcc")):
        print(f"package: installing GCC for {arch} into {root}/gcc", file=sys.stderr)
        if subprocess.run([ROOT / "tools/install-gcc", root / "gcc", CPUS[arch], root], stdout=sys.stderr, check=False).returncode != 0:
            sys.exit(f"package: could not install GCC for {arch}")
    system = f"{CPUS[arch]}-linux-gnu"
    print(f"CC={compiler(root, 'gcc')}", f"CXX={compiler(root, 'g++')}", f"ADAPTER_CXX={system}-g++ --sysroot={root}", "HOSTCC=gcc",
          f"AR={system}-ar", sep="\n")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(sys.argv[1], Path(sys.argv[2]))
