#!/usr/bin/env python3
"""Build the manual's site with mdBook, and check its links and anchors with lychee.

The lists of docs/README.md become the navigation, and the text before them the first page.
Files outside docs/ that users need, such as the changelog, are copied into the site.
The protocol reference comes from build/dohle, or from the program that DOHLE names.
"""
import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
PREFIX = ROOT / "build/site-tools"
DOHLE = os.environ.get("DOHLE", str(ROOT / "build/dohle"))
PACKAGES = ["mdbook=0.5.2", "lychee=0.23.0"]
OUTSIDE_PAGES = {"README.md": "about.md", "CHANGELOG.md": "changelog.md", "SECURITY.md": "security-policy.md",
                 "examples/clients.md": "examples/clients.md", "examples/recipes.md": "examples/recipes.md", "bench/figures.md": "bench/figures.md"}
# This page only says where the protocol reference is. In the site, the reference's own index replaces it, so links and the navigation lead there.
PROTOCOL_PAGE, PROTOCOL_FOLDER = "docs/protocol.md", "protocol"
PICTURE = ROOT / "docs/heartbeat.png"
LINK = re.compile(r"```.*?```|\[(?P<text>[^][]+)\]\((?!\w+:)(?P<path>[^)#\s]+)(?P<anchor>[^)]*)\)", re.S)


def install() -> None:
    stamp = PREFIX / "installed"
    if stamp.exists() and stamp.read_text().split() == PACKAGES:
        return
    if not shutil.which("micromamba"):
        sys.exit("mdBook and lychee come from conda-forge, which needs micromamba on PATH; see test/toolchains/README.md")
    shutil.rmtree(PREFIX, ignore_errors=True)
    subprocess.run(["micromamba", "create", "-y", "-q", "-p", str(PREFIX), "--override-channels", "-c", "conda-forge", *PACKAGES], check=True)
    stamp.write_text(" ".join(PACKAGES))


def site_path(path: str) -> str | None:
    """Where a file of the repository is in the site. None for source code."""
    if path == PROTOCOL_PAGE:
        return f"{PROTOCOL_FOLDER}/index.md"
    if path.startswith("docs/"):
        return path.removeprefix("docs/").replace("README.md", "index.md")
    if path.startswith(("examples/", "packaging/")) and not path.endswith(".md") and (ROOT / path).is_file():
        return path
    return OUTSIDE_PAGES.get(path)


def stage_page(page: str, directory: Path, source_url: str | None) -> None:
    """Copies the page, and the pictures and example files that it links to."""
    staged = directory / str(site_path(page))

    def relink(link: re.Match[str]) -> str:
        if not link["path"]:
            return link[0]
        path = os.path.normpath(Path(page).parent / link["path"])
        if not (ROOT / path).exists():
            sys.exit(f"{page} links to {path}, which does not exist")
        if not (target := site_path(path)):
            return f"[{link['text']}]({source_url}/{path}{link['anchor']})" if source_url else f"{link['text']} (`{path}` in the source tree)"
        if not path.endswith(".md"):
            (directory / target).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(ROOT / path, directory / target)
        return f"[{link['text']}]({os.path.relpath(directory / target, staged.parent)}{link['anchor']})"

    staged.parent.mkdir(parents=True, exist_ok=True)
    staged.write_text(LINK.sub(relink, (ROOT / page).read_text()))


def navigation(index: str) -> str:
    """mdBook's SUMMARY.md. Each section of the index becomes a part of the book."""
    lines = ["[The Dohle manual](index.md)", ""]
    for line in index[index.index("\n## "):].splitlines():
        if line.startswith("## "):
            lines += ["", line[1:], ""]
        elif entry := re.match(r" *- \[.*?\]\(.*?\)", line):
            lines.append(entry[0])
    return "\n".join(lines) + "\n"


def write_protocol_reference(folder: Path) -> None:
    subprocess.run([DOHLE, "wire", "site", folder], check=True)


def take_picture() -> None:
    """The top of the Heartbeat page, down to the last field of the request."""
    if not shutil.which("chromium"):
        sys.exit("the picture needs chromium on PATH")
    with tempfile.TemporaryDirectory() as folder:
        write_protocol_reference(Path(folder))
        subprocess.run(["chromium", "--headless", "--no-sandbox", "--disable-background-networking", "--host-resolver-rules=MAP * ~NOTFOUND",
                        f"--user-data-dir={folder}/profile", "--hide-scrollbars", "--disable-lcd-text", "--window-size=1440,1236",
                        "--force-device-scale-factor=0.7", f"--screenshot={PICTURE}", Path(folder, "Heartbeat-v4.html").as_uri()], check=True)


def check_links(site: Path) -> int:
    command = [str(PREFIX / "bin/lychee"), "--offline", "--include-fragments", "--no-progress", "--root-dir", str(site)]
    return subprocess.call([*command, *map(str, sorted(site.rglob("*.html")))])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--source-url", help="the URL of the source tree; without it, links into the source become plain paths")
    parser.add_argument("--picture", action="store_true", help=f"only make {PICTURE.relative_to(ROOT)} again, with Chromium")
    options = parser.parse_args()
    if not shutil.which(DOHLE):
        sys.exit(f"the protocol reference needs the program {DOHLE}; run ./dev build")
    if options.picture:
        take_picture()
        return 0
    install()
    site = ROOT / "build/site"
    with tempfile.TemporaryDirectory() as book:
        pages = Path(book, "src")
        for page in [*OUTSIDE_PAGES, *(str(path.relative_to(ROOT)) for path in ROOT.glob("docs/**/*.md"))]:
            stage_page(page, pages, options.source_url)
        index = (pages / "index.md").read_text()
        (pages / "SUMMARY.md").write_text(navigation(index))
        (pages / "index.md").write_text(index.partition("\n## ")[0])
        shutil.copytree(ROOT / "tools/site", book, dirs_exist_ok=True)
        subprocess.run([PREFIX / "bin/mdbook", "build", "--dest-dir", site, book], check=True)
    write_protocol_reference(site / PROTOCOL_FOLDER)
    return check_links(site)


if __name__ == "__main__":
    sys.exit(main())
