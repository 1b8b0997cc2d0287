#!/usr/bin/env python3
"""The names of a release, which follow from its repository.

    names.py derive VERSION REPOSITORY REGISTRY MAINTAINER   print them as JSON
    names.py debian FILE CONTROL                             put those of FILE into a Debian package's control file

REPOSITORY is https://HOST/OWNER/NAME. REGISTRY and MAINTAINER may be empty.
"""
import json
import re
import sys
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parent.parent
# Maven Central gives the users of these sites the group io.SITE.OWNER.
CODE_SITES = ("github.com", "gitlab.com")


class Names(NamedTuple):
    """The defaults are those of a local build, which has no repository."""
    version: str = ""
    repository: str = ""
    maintainer: str = ""  # NAME <ADDRESS>
    registry: str = ""  # Of the chart's default image. Empty if the release has no image.
    image: str = ""  # Below a registry, like `charts`.
    charts: str = ""
    npm: str = "dohle"
    maven_group: str = "dohle"
    go_module: str = "dohle"
    notes: str = ""  # Markdown.

    @property
    def manual(self) -> str:
        return f"{self.repository}/blob/v{self.version}/docs/README.md"


def read_names(path: Path) -> Names:
    return Names(**json.loads(path.read_text()))


def release_notes(version: str, repository: str) -> str:
    """The changelog's section for the version, with links that work outside the repository."""
    section = re.search(rf"^## {re.escape(version)}(?: .*)?\n((?s:.*?))(?=^## |\Z)", (ROOT / "CHANGELOG.md").read_text(), re.MULTILINE)
    if not section:
        sys.exit(f"package: CHANGELOG.md has no section for this release; add one with the heading \"## {version}\"")
    return re.sub(r"\]\((?!\w+:)", f"]({repository}/blob/v{version}/", section[1].strip())


def derive(version: str, repository: str, registry: str, maintainer: str) -> Names:
    parts = re.fullmatch(r"https://([a-z0-9][a-z0-9.-]*)/([A-Za-z0-9][\w.-]*)/([A-Za-z0-9][\w.-]*?)(?:\.git)?/?", repository, re.ASCII)
    if not parts:
        sys.exit(f"package: --repository takes https://HOST/OWNER/NAME, not {repository!r}")
    if not re.fullmatch(r"([a-z0-9][a-z0-9.-]*(:\d+)?)?", registry):
        sys.exit(f"package: --registry takes HOST or HOST:PORT, not {registry!r}")
    if not re.fullmatch(r'([^<>@",\n]+ <[^<>@\s]+@[^<>@\s]+>)?', maintainer):
        sys.exit(f"package: --maintainer takes 'NAME <ADDRESS>', without commas or quotes, not {maintainer!r}")
    host, owner, name = parts.groups()
    repository = f"https://{host}/{owner}/{name}"
    domain = f"io.{host.partition('.')[0]}" if host in CODE_SITES else ".".join(reversed(host.split(".")))
    major = int(version.partition(".")[0])
    return Names(version=version, repository=repository, maintainer=maintainer or f"{owner} <{owner}@users.noreply.{host}>", registry=registry,
                 image=f"{owner}/{name}".lower(), charts=f"{owner}/charts".lower(), npm=f"@{owner}/dohle".lower(),
                 maven_group=f"{domain}.{owner}".lower(), go_module=f"{host}/{owner}/{name}-go" + (f"/v{major}" if major > 1 else ""),
                 notes=release_notes(version, repository))


def name_debian_package(names: Names, control: Path) -> None:
    control.write_text(re.sub(r"(?m)^Maintainer: .*", lambda _: f"Maintainer: {names.maintainer}\nHomepage: {names.repository}", control.read_text()))


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["derive", version, repository, registry, maintainer]:
            print(json.dumps(derive(version, repository, registry, maintainer)._asdict(), indent=2))
        case ["debian", file, control]:
            name_debian_package(read_names(Path(file)), Path(control))
        case _:
            sys.exit(__doc__)
