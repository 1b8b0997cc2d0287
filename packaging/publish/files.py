"""All files of the release with their checksums, in a GitHub release or in a folder."""
import functools
import json
import os
import re
import shutil
from pathlib import Path
from typing import Any

from channel import Item, Plan, Release, State, compare, file_digest, is_newest, run

REPOSITORY = r"https://([^/@]+)/([^/]+/[^/]+?)(?:\.git)?"


def copy_new(source: Path, target: Path) -> None:
    """The target appears whole or not at all."""
    target.parent.mkdir(parents=True, exist_ok=True)
    partial = target.with_name(f".{target.name}.partial")
    try:
        shutil.copyfile(source, partial)
        os.link(partial, target)
    finally:
        partial.unlink(missing_ok=True)


def plan_folder(release: Release, folder: Path) -> Plan:
    targets = {name: folder / f"v{release.version}" / name for name in release.sha256}
    return [Item(name, compare(file_digest(target) if target.exists() else None, release.sha256[name]), functools.partial(copy_new, release.file(name), target))
            for name, target in targets.items()]


def plan_github(release: Release, host: str, repository: str, notes: str, work: Path) -> Plan:
    """The release stays a draft until it has every file."""
    tag = f"v{release.version}"

    def gh(command: str, *arguments: str | Path, text: str = "") -> str:
        return run("gh", "release", command, tag, "--repo", f"{host}/{repository}", *arguments, text=text, cwd=work)

    listing = run("gh", "api", "--hostname", host, "--paginate", "--jq", ".[] | tojson", f"repos/{repository}/releases", cwd=work)
    releases: list[dict[str, Any]] = [json.loads(line) for line in listing.splitlines()]
    existing = next((entry for entry in releases if entry["tag_name"] == tag), None)
    assets = {asset["name"]: asset for asset in (existing["assets"] if existing else [])}

    def item(name: str) -> Item:
        asset = assets.get(name)
        if not asset or asset["state"] != "uploaded":
            # An interrupted upload leaves an asset without content.
            return Item(name, State.ABSENT, functools.partial(gh, "upload", release.file(name), *(["--clobber"] if asset else [])))
        if not asset.get("digest"):
            gh("download", "--pattern", name)
        return Item(name, compare(asset.get("digest") or f"sha256:{file_digest(work / name)}", f"sha256:{release.sha256[name]}"), lambda: None)

    latest = is_newest(release.version, (entry["tag_name"] for entry in releases if not entry["draft"]))
    draft = Item(f"a draft for {tag}", State.PUBLISHED if existing else State.ABSENT,
                 functools.partial(gh, "create", "--draft", "--verify-tag", "--title", f"Dohle {release.version}", "--notes-file", "-", text=notes))
    final = Item(f"the release {tag}", State.PUBLISHED if existing and not existing["draft"] else State.ABSENT,
                 functools.partial(gh, "edit", "--draft=false", f"--latest={str(latest).lower()}"))
    return [draft, *map(item, release.sha256), final]


def plan(release: Release, destination: str, work: Path, notes: str) -> Plan:
    parts = re.fullmatch(REPOSITORY, destination)
    return plan_github(release, parts[1], parts[2], notes, work) if parts else plan_folder(release, Path(destination))
