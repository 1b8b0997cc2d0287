#!/usr/bin/env python3
"""Completes an installed manual: manual_links.py DIRECTORY.

The manual links to examples and to the methods of benchmarks, so those pages are installed too. Every other link into the source tree
becomes a plain path.
"""

import os
import re
import shutil
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
LINK = re.compile(r"\[([^][]+)\]\((?!\w+:)([^)#\s]+)[^)]*\)")


def target(doc: Path, page: Path, link: re.Match[str]) -> str:
    """The path that a link names, relative to the root of the repository."""
    return os.path.normpath(page.parent.relative_to(doc) / link[2])


def install_linked_pages(doc: Path) -> None:
    for page in sorted(doc.glob("docs/**/*.md")):
        for link in LINK.finditer(page.read_text()):
            path = target(doc, page, link)
            if path.startswith(("examples/", "bench/")) and path.endswith(".md") and not (doc / path).exists():
                (doc / path).parent.mkdir(parents=True, exist_ok=True)
                shutil.copyfile(ROOT / path, doc / path)


def remove_dead_links(doc: Path, page: Path) -> None:
    def replace(link: re.Match[str]) -> str:
        path = target(doc, page, link)
        if (doc / path).exists() or not (ROOT / path).exists():
            return link[0]
        return f"`{path}`" if link[1].strip("`") == path else f"{link[1]} (`{path}` in the source tree)"

    page.write_text(LINK.sub(replace, page.read_text()))


def main() -> None:
    doc = Path(sys.argv[1])
    os.umask(0o022)
    install_linked_pages(doc)
    for page in sorted(doc.rglob("*.md")):
        remove_dead_links(doc, page)


if __name__ == "__main__":
    main()
