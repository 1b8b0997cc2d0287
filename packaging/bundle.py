#!/usr/bin/env python3
"""Make a directory that runs on any Linux with a recent glibc: bundle.py PROGRAM SYSROOT DIRECTORY.

PROGRAM is the Makefile's dohle-portable. SYSROOT is / or was made by sysroot.py. The result:

    bin/dohle    the program
    lib/         what it links to, what packaging/libraries lists, and their dependencies
    licenses/    the terms of everything in bin/ and lib/
    platform     the CPU and the oldest glibc, such as "x86_64 2.34"
"""
import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

from sysroot import PACKAGE_FORMAT, ROOT, compiler, read_list

# glibc, the libgcc that glibc itself depends on, and Expat, as manylinux allows. A copy of Debian's Expat would
# need glibc 2.36, and only S3 needs it.
SYSTEM = re.compile(r"(lib(c|m|dl|rt|pthread|resolv|gcc_s|expat)|ld-linux-[\w-]+)\.so\.\d+")
LINKED = "protobuf"  # Other programs load it, but dohle-portable contains it.
CPUS = {62: "x86_64", 183: "aarch64"}  # By the ELF header's e_machine.
LICENSES_HEAD = """Dohle is licensed under Apache-2.0: see LICENSE and NOTICE.

The libraries below are builds of the distribution named last. The only change to the files in
lib/ is their library search path. They are loaded at run time and may be replaced with other
builds. The terms of each are in PACKAGE.txt, and the texts that those refer to in common-licenses/.
To get the source code of one, run `apt-get source SOURCE=VERSION` on that distribution.
A library with the source "gcc" comes from that release of GCC instead, under the same terms.

"""


def output(*command: str | Path) -> str:
    return subprocess.check_output(["env", "LC_ALL=C", *command], text=True)


def needed(elf: Path) -> list[str]:
    """The libraries that an ELF file links to, except those that every system has."""
    names = re.findall(r"\(NEEDED\).*\[(.*)\]", output("readelf", "-d", elf))
    return [name for name in names if not SYSTEM.fullmatch(name)]


def oldest_glibc(files: list[Path]) -> str:
    versions = output("readelf", "--version-info", *files)
    minors = [int(minor) for minor in re.findall(r"Name: GLIBC_2\.(\d+)", versions)]
    return f"2.{max(minors + [36] * ('GLIBC_ABI_DT_RELR' in versions))}"


def find(sysroot: Path, cpu: str, pattern: str) -> Path:
    for folder in ("usr/lib", "lib"):
        for path in sorted((sysroot / folder / f"{cpu}-linux-gnu").glob(pattern)):
            return path.resolve()
    sys.exit(f"package: {pattern} is not in {sysroot}; install the packages of tools/packages-build")


def owners(sysroot: Path, libraries: list[Path]) -> dict[str, list[str]]:
    """The package, source package and version of each library, by its file name."""
    if sysroot != Path("/"):
        return json.loads((sysroot / "packages.json").read_text())
    # One query for all, since dpkg is slow to start. It knows a file under /lib or under /usr/lib.
    listing = output("dpkg-query", "-S", *(f"*/lib/{path.parent.name}/{path.name}" for path in libraries))
    packages = {Path(path).name: package for package, path in re.findall(r"^(\S+): (/.*)", listing, re.MULTILINE)}
    rows = output("dpkg-query", "-W", f"--showformat={PACKAGE_FORMAT}\n", *packages.values()).splitlines()
    details = {row.split()[0]: row.split() for row in rows}
    return {name: details[package.partition(":")[0]] for name, package in packages.items()}


def copy_libraries(program: Path, sysroot: Path, cpu: str, lib: Path) -> dict[str, Path]:
    """Returns where each library came from."""
    lib.mkdir()
    origins: dict[str, Path] = {}
    pending = needed(program) + read_list(ROOT / "packaging/libraries")
    while pending:
        name = pending.pop()
        if name in origins or SYSTEM.fullmatch(name) or name.startswith(f"lib{LINKED}."):
            continue
        origins[name] = find(sysroot, cpu, name)
        shutil.copyfile(origins[name], lib / name)
        if dependencies := needed(lib / name):
            pending += dependencies
            page_bytes = "65536" if cpu == "aarch64" else "4096"
            output("patchelf", "--page-size", page_bytes, "--force-rpath", "--set-rpath", "$ORIGIN", lib / name)
    return origins


def static_libraries(sysroot: Path, cpu: str) -> dict[str, Path]:
    """For each archive that the Makefile links, the shared library of the same source package."""
    flags = output("make", "-s", "-C", ROOT, "print-libs", "GEN_STAMP=").split("-Wl,-Bdynamic")[0]
    # A separate GCC may have linked libstdc++.so.6 to its own, newer file.
    patterns = {"yaml": "libyaml-0.so.*", "stdc++": "libstdc++.so.6.*"}
    return {f"lib{name}.a": find(sysroot, cpu, patterns.get(name, f"lib{name}.so.*")) for name in [LINKED, *re.findall(r"(?<!\S)-l(\S+)", flags)]}


def separate_gcc_version(sysroot: Path) -> str | None:
    """The version of the compiler whose libstdc++ is linked, unless it is the distribution's."""
    gxx = compiler(sysroot, "g++")
    if Path(output(gxx, "-print-file-name=libstdc++.a").strip()).resolve().is_relative_to("/usr/lib"):
        return None
    return output(gxx, "-dumpfullversion").strip()


def write_licenses(origins: dict[str, Path], sysroot: Path, licenses: Path) -> None:
    (licenses / "common-licenses").mkdir(parents=True)
    shutil.copyfile(ROOT / "LICENSE", licenses / "LICENSE")
    shutil.copyfile(ROOT / "NOTICE", licenses / "NOTICE")
    shutil.copyfile(ROOT / "web/console/vendor/LICENSE", licenses / "uplot.txt")
    rows = [["FILE", "PACKAGE", "SOURCE", "VERSION"]]
    gcc_version = separate_gcc_version(sysroot)
    separate = {origins["libstdc++.a"].name: ["libstdc++6", "gcc", gcc_version]} if gcc_version and "libstdc++.a" in origins else {}
    packages = owners(sysroot, [origin for origin in origins.values() if origin.name not in separate]) | separate
    for name, origin in sorted(origins.items()):
        package, source, version = packages[origin.name]
        terms = sysroot / "usr/share/doc" / package / "copyright"
        if not terms.exists():
            sys.exit(f"package: the licence terms of {name} are missing: {terms}")
        shutil.copyfile(terms, licenses / f"{package}.txt")
        rows.append([name, package, source, version])
    for text in Path("/usr/share/common-licenses").iterdir():
        shutil.copyfile(text, licenses / "common-licenses" / text.name)
    table = "".join(f"{name:26} {package:22} {source:16} {version}\n" for name, package, source, version in rows)
    distribution = re.findall(r'^PRETTY_NAME="(.*)"', Path("/etc/os-release").read_text(), re.MULTILINE)[0]
    (licenses / "README").write_text(f"{LICENSES_HEAD}{table}\nDistribution: {distribution}\n")


def main(program: Path, sysroot: Path, bundle: Path) -> None:
    if "$ORIGIN/../lib" not in output("readelf", "-d", program):
        sys.exit("package: the program does not look for bundled libraries; use the Makefile's target dohle-portable")
    if not shutil.which("patchelf"):
        sys.exit("package: patchelf is not installed; run apt-get install patchelf")
    cpu = CPUS[int.from_bytes(program.read_bytes()[18:20], "little")]
    (bundle / "bin").mkdir(parents=True)
    shutil.copyfile(program, bundle / "bin/dohle")
    (bundle / "bin/dohle").chmod(0o755)
    origins = copy_libraries(program, sysroot, cpu, bundle / "lib")
    write_licenses(origins | static_libraries(sysroot, cpu), sysroot, bundle / "licenses")
    (bundle / "platform").write_text(f"{cpu} {oldest_glibc([program, *bundle.glob('lib/*')])}\n")


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    main(*map(Path, sys.argv[1:]))
