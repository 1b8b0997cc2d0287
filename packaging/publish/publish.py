#!/usr/bin/env python3
"""Upload a release that `./dev package release --repository URL` has built.

A channel without a destination is skipped. Nothing that is already published is replaced, so the command can be repeated.
docs/reference/publishing.md has the logins and the tools of each channel.
"""
import argparse
import functools
import os
import re
import signal
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parent.parent))
import containers  # noqa: E402
import files  # noqa: E402
import go  # noqa: E402
import maven  # noqa: E402
import npm  # noqa: E402
import pypi  # noqa: E402
from channel import Failure, Plan, Release, State, file_digest, require  # noqa: E402
from names import read_names  # noqa: E402
from notes import install_lines, release_notes  # noqa: E402

BUILD = "./dev package release --repository https://HOST/OWNER/NAME"


class Form(NamedTuple):
    name: str
    pattern: str


REGISTRY = Form("HOST[:PORT]", r"[a-z0-9][a-z0-9.-]*(:\d+)?")
FOLDER = r"(?![^/]*\w[.:]).+"  # Not a URL that lacks its scheme.
PUBLIC_OR_URL = Form("URL|default", r"default|https?://.+")


class Channel(NamedTuple):
    form: Form
    help: str
    plan: Callable[..., Plan]
    tools: tuple[str, ...]  # Those that the plan does not run.
    login: str


# By their options. The image precedes the chart that names it. The files are last, because their notes have the others' install lines.
CHANNELS = {
    "image": Channel(REGISTRY, "the image, to a container registry", containers.plan_image, (), "REGISTRY_USERNAME and REGISTRY_PASSWORD"),
    "chart": Channel(REGISTRY, "the Helm chart, to a container registry", containers.plan_chart, ("helm",), "REGISTRY_USERNAME and REGISTRY_PASSWORD"),
    "pypi": Channel(PUBLIC_OR_URL, "the wheels, to an index's URL for uploads, or to PyPI", pypi.plan, (), "TWINE_USERNAME and TWINE_PASSWORD"),
    "npm": Channel(PUBLIC_OR_URL, "the Node.js package, to a registry, or to the one that npm uses", npm.plan, (), "NPM_TOKEN"),
    "maven": Channel(Form("URL|FOLDER", rf"(https?|file)://.+|{FOLDER}"), "the JUnit extension, to a Maven repository", maven.plan_repository,
                     ("mvn",), "MAVEN_USERNAME and MAVEN_PASSWORD"),
    "maven-central": Channel(Form("URL", r"https?://.+"), "the JUnit extension, signed, to the Central Portal", maven.plan_central,
                             ("mvn",), "MAVEN_USERNAME and MAVEN_PASSWORD"),
    "go": Channel(Form("URL|FOLDER", r"[^-].*"), "the Go module, to a git repository of its own", go.plan, (), "GO_SSH_KEY"),
    "files": Channel(Form("https://HOST/OWNER/NAME|FOLDER", rf"{files.REPOSITORY}|{FOLDER}"), "all files, to a release on GitHub or to FOLDER/vVERSION",
                     files.plan, (), "GH_TOKEN"),
}


def without_logins(text: str) -> str:
    return re.sub(r"(?<=://)[^/@\s]+@", "", text)


def say(text: str, level: str = "") -> None:
    """With a level, GitHub also shows the first line on the run's page."""
    text = re.sub(r"[\x00-\x08\x0b-\x1f\x7f]", "?", without_logins(text)).replace("\n", "\n  | ")
    prefix = f"::{level}::" if level and os.environ.get("GITHUB_ACTIONS") else "publish: "
    print(prefix + text, file=sys.stderr if level == "error" else sys.stdout, flush=True)


def report(option: str, failure: str) -> None:
    refused = re.search(r"\b(E?40[13])\b|auth|credential|publickey", failure, re.IGNORECASE)
    say(f"{option}: {failure}" + (f"\nTo log in, set {CHANNELS[option].login}." if refused else ""), "error")


def open_release(folder: Path) -> Release:
    """Verifies every file. Others in the folder, such as those of an earlier build, are not part of the release."""
    sums = folder / "SHA256SUMS"
    if not sums.is_file():
        below = " or ".join(str(path.parent) for path in sorted(folder.glob("v*/SHA256SUMS")))
        raise Failure(f"{folder} has no SHA256SUMS; " + (f"name {below}" if below else f"build a release with: {BUILD}"))
    sha256 = {}
    for number, line in enumerate(sums.read_text(errors="replace").splitlines(), 1):
        if not (row := re.fullmatch(r"([0-9a-f]{64}) [ *](dohle[\w.+-]*)", line, re.ASCII)):
            raise Failure(f"{sums}:{number}: this is not the checksum of a release's file; copy it again from the build that you publish")
        if not (folder / row[2]).is_file() or file_digest(folder / row[2]) != row[1]:
            raise Failure(f"{folder / row[2]} is missing or differs from SHA256SUMS; copy it again from the build that you publish")
        sha256[row[2]] = row[1]
    named = [name for name in sha256 if name.endswith("-release.json")]
    if len(named) != 1:
        raise Failure(f"the packages in {folder} have local names; build them again with: {BUILD}")
    return Release(folder, sha256 | {sums.name: file_digest(sums)}, read_names(folder / named[0]))


def make_plans(release: Release, destinations: dict[str, str], work: Path) -> dict[str, Plan]:
    """Leaves out a channel whose destination cannot be read."""
    plans: dict[str, Plan] = {}
    for option, destination in destinations.items():
        plan = CHANNELS[option].plan
        if option == "files":
            plan = functools.partial(plan, notes=without_logins(release_notes(release, destinations)))
        (work / option).mkdir()
        say(f"{option}: the destination is {destination}")
        try:
            require(*CHANNELS[option].tools)
            plans[option] = plan(release, destination, work / option)
        except (Failure, OSError) as failure:
            report(option, str(failure))
        except (LookupError, TypeError, ValueError) as error:
            say(f"{option}: {destination} sent an unexpected response ({error!r}); check the destination", "error")
    return plans


def carry_out(option: str, plan: Plan, dry_run: bool) -> bool:
    for item in plan:
        if item.state is State.PUBLISHED:
            say(f"{option}: already published: {item.name}")
        elif dry_run:
            say(f"{option}: would publish {item.name}")
        else:
            assert item.state is State.ABSENT
            try:
                item.upload()
            except (Failure, OSError) as failure:
                report(option, f"could not publish {item.name}: {failure}")
                return False
            say(f"{option}: published {item.name}")
    return True


def publish(release: Release, destinations: dict[str, str], dry_run: bool, work: Path) -> None:
    plans = make_plans(release, destinations, work)
    conflicts = [(option, item) for option, plan in plans.items() for item in plan if item.state is State.CONFLICTS]
    for option, item in conflicts:
        say(f"{option}: {item.name} is already published, with other content", "error")
    if conflicts:
        options = " ".join(dict.fromkeys(f"--{option}" for option, _ in conflicts))
        raise Failure(f"nothing was uploaded, because another build of {release.version} is published. "
                      f"Publish the files of that build, or release a new version, or leave out {options}")
    done = [option for option, plan in plans.items() if carry_out(option, plan, dry_run)]
    if failed := [option for option in destinations if option not in done]:
        raise Failure(f"not complete: {', '.join(failed)}. Correct the errors above, and run the same command again with the same files")
    if dry_run:
        say("this was a dry run. It found no conflict, but did not check the permission to upload")
    else:
        say("\n".join([f"{release.version} is published", *install_lines(release, destinations)]))


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev publish", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter, allow_abbrev=False)
    parser.add_argument("folder", type=Path, help="the release, such as build/package/release")
    parser.add_argument("--dry-run", action="store_true", help="compare with the destinations, and upload nothing")
    for option, channel in CHANNELS.items():
        parser.add_argument(f"--{option}", dest=option, metavar=channel.form.name, help=channel.help)
    arguments = vars(parser.parse_args())
    destinations = {option: re.sub(r"(?<=\w)/$", "", arguments[option].strip()) for option in CHANNELS if (arguments[option] or "").strip()}
    if not destinations:
        parser.error("name at least one destination")
    for option, destination in destinations.items():
        if not re.fullmatch(CHANNELS[option].form.pattern, destination):
            hint = "; start a folder's name with ./" if "FOLDER" in CHANNELS[option].form.name and "://" not in destination else ""
            parser.error(f"--{option} takes {CHANNELS[option].form.name}, not {without_logins(destination)!r}{hint}")
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # The temporary directory, which has logins, must be removed.
    try:
        release = open_release(arguments["folder"].resolve())
        if skipped := [option for option in CHANNELS if option not in destinations]:
            say(f"skipped, because they have no destination: {', '.join(skipped)}", "notice")
        with tempfile.TemporaryDirectory(prefix="dohle-publish-") as work:
            publish(release, destinations, arguments["dry_run"], Path(work))
    except Failure as failure:
        say(str(failure), "error")
        return 1
    except KeyboardInterrupt:
        say("interrupted; to continue, run the same command again", "error")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
