#!/usr/bin/env python3
"""The list of the libraries that a release bundles, in CycloneDX's JSON format.

    sbom.py write VERSION BUNDLE...   print the list for the directories of bundle.py and cross/assemble.py
    sbom.py check FILE                name the libraries that Debian 12 has updated since

`check` exits with 3 if one of them has a security update, and with 1 if it cannot tell.
"""
import json
import platform
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple
from urllib.parse import quote

from debian_sources import is_newer, open_archive

HERE = Path(__file__).resolve().parent
DEBIAN_12 = "debian-12"
SECURITY_UPDATE = 3


class Library(NamedTuple):
    name: str
    version: str
    purl: str


def of_distribution(source: str, version: str, distribution: str) -> Library:
    vendor = distribution.partition("-")[0]
    return Library(source, version, f"pkg:deb/{vendor}/{quote(source)}@{quote(version, safe=':')}?arch=source&distro={distribution}")


def libraries(bundle: Path, system: str) -> Iterator[Library]:
    [uplot] = re.findall(r"uPlot \(v([\d.]+)\)", (HERE.parent / "web/console/vendor/uPlot.iife.min.js").read_text())
    yield Library("uplot", uplot, f"pkg:npm/uplot@{uplot}")
    if system == "glibc":
        distribution = "{ID}-{VERSION_ID}".format_map({"VERSION_ID": "unstable"} | platform.freedesktop_os_release())
    else:
        distribution = DEBIAN_12
        [zig] = re.findall(r"ziglang==(\S+)", (HERE / "cross/zig.txt").read_text())
        yield Library("zig", zig, f"pkg:pypi/ziglang@{zig}")  # For its builds of musl and of the C++ runtime.
    # The last two columns of the table of licences are the source package and its version.
    for source, version in re.findall(r"^(?:\S+ +\S+ +)?(\S+) +(\d\S*)$", (bundle / "licenses/README").read_text(), re.MULTILINE):
        yield Library(source, version, f"pkg:generic/gcc@{version}") if source == "gcc" else of_distribution(source, version, distribution)


def write(version: str, bundles: list[Path]) -> None:
    programs: dict[Library, set[str]] = {}
    for bundle in bundles:
        cpu, needs = (bundle / "platform").read_text().split()
        system = "glibc" if needs[0].isdigit() else needs.partition("-")[0]
        for library in libraries(bundle, system):
            programs.setdefault(library, set()).add(f"{cpu}-{system}")
    components = [{"type": "library", **library._asdict(), "properties": [{"name": "dohle:program", "value": name} for name in sorted(names)]}
                  for library, names in sorted(programs.items())]
    print(json.dumps({"bomFormat": "CycloneDX", "specVersion": "1.6", "version": 1, "components": components,
                      "metadata": {"component": {"type": "application", "name": "dohle", "version": version}}}, indent=2))


def check(path: Path) -> int:
    try:
        listed = [Library(*(component[key] for key in Library._fields)) for component in json.loads(path.read_text())["components"]]
    except (OSError, ValueError, LookupError, TypeError) as error:
        sys.exit(f"package: cannot read {path} ({error}); name a release's dohle-VERSION-libraries.cdx.json")
    unchecked, status = [], 0
    with open_archive() as archive:
        for library in listed:
            offers = archive.offers(library.name) if library.purl.endswith(f"distro={DEBIAN_12}") else []
            if not offers:
                unchecked.append(f"{library.name} {library.version}")
            if newer := [offer for offer in offers if is_newer(offer.version, library.version)]:
                offer = max(newer, key=lambda offer: offer.from_security_suite)
                print(f"{library.name} {library.version}: Debian has {'the security update' if offer.from_security_suite else 'the update'} {offer.version}")
                status = SECURITY_UPDATE if offer.from_security_suite else status
    if len(unchecked) == len(listed):
        sys.exit(f"package: {path} has no library from Debian 12, so nothing was checked")
    if unchecked:
        print(f"Not checked, because they are not from Debian 12: {', '.join(unchecked)}")
    print("To include the updates, upgrade this machine's packages, run packaging/cross/download.py pin, remove build/package, and build a new release."
          if status else f"None of the {len(listed) - len(unchecked)} libraries from Debian 12 has a newer security update.")
    return status


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["write", version, *bundles] if bundles:
            write(version, list(map(Path, bundles)))
        case ["check", file]:
            sys.exit(check(Path(file)))
        case _:
            sys.exit(__doc__)
