#!/usr/bin/env python3
"""Make the directory of a static or macOS program, as bundle.py does for glibc: assemble.py PROGRAM TARGET DOWNLOADS DIRECTORY.

TARGET is that of libraries.mk, and DOWNLOADS is the directory of download.py. The result:

    bin/dohle    the program
    licenses/    the terms of everything in it
    platform     the CPU and the system, such as "x86_64 musl" or "aarch64 macos-11.0"
"""
import re
import shutil
import sys
from pathlib import Path

from download import HERE, used_sources

ROOT = HERE.parents[1]
README = """Dohle is licensed under Apache-2.0: see LICENSE and NOTICE.

The program contains the libraries below, which were compiled from the source packages of Debian 12.
The terms of each are in NAME.txt, and the texts that those refer to in common-licenses/.
It also contains Zig's builds of LLVM's C++ runtime and, on Linux, of musl.

libmicrohttpd is licensed under the GNU Lesser General Public License, version 2.1 or later. You may
change it and link the program again. dohle-VERSION-source.tar.gz, which is offered with this package,
has the source code of Dohle and of these libraries. Its docs/reference/packages.md has the steps.

"""
UNTESTED = "Nobody has run this program on macOS. It was built and linked for macOS, but tested only through the same code on Linux.\n"


def write_licenses(downloads: Path, licenses: Path) -> None:
    zig = downloads / "zig/ziglang"
    texts = {"LICENSE": ROOT / "LICENSE", "NOTICE": ROOT / "NOTICE", "uplot.txt": ROOT / "web/console/vendor/LICENSE",
             "zig.txt": zig / "LICENSE", "musl.txt": zig / "lib/libc/musl/COPYRIGHT",
             "unicode-data.txt": Path("/usr/share/doc/unicode-data/copyright")}  # For RE2's tables.
    texts |= {f"{name}.txt": zig / "lib" / name / "LICENSE.TXT" for name in ("libcxx", "libcxxabi", "libunwind")}
    texts |= {f"{source.name}.txt": downloads / "sources" / source.name / "debian/copyright" for source in used_sources(downloads)}
    shutil.copytree("/usr/share/common-licenses", licenses / "common-licenses")
    for name, text in texts.items():
        shutil.copyfile(text, licenses / name)
    (licenses / "README").write_text(README + "".join(f"{source.name:14} {source.version}\n" for source in used_sources(downloads)))


def main(program: Path, target: str, downloads: Path, bundle: Path) -> None:
    cpu, system = target.split("-")
    (bundle / "bin").mkdir(parents=True)
    shutil.copyfile(program, bundle / "bin/dohle")
    (bundle / "bin/dohle").chmod(0o755)
    write_licenses(downloads, bundle / "licenses")
    if system == "macos":
        system += "-" + re.findall(r"^MACOS *= *(\S+)", (HERE / "libraries.mk").read_text(), re.MULTILINE)[0]
        (bundle / "README").write_text(UNTESTED)
    (bundle / "platform").write_text(f"{cpu} {system}\n")


if __name__ == "__main__":
    if len(sys.argv) != 5:
        sys.exit(__doc__)
    main(Path(sys.argv[1]), sys.argv[2], Path(sys.argv[3]), Path(sys.argv[4]))
