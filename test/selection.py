"""Which suites a command line selects, and the builds that they need."""
import difflib
import os
import re
from pathlib import Path

import scheduler
from scheduler import Job

ROOT = Path(__file__).resolve().parent.parent
CORES = len(os.sched_getaffinity(0))
MAKE = ["make", "-s", f"-j{CORES}"]
CASE_SECONDS = {"test": 600, "interop": 1200, "soak": 5 * 3600}  # A case may have to build its programs first.
UNIT_ENVIRONMENT = ["CMOCKA_MESSAGE_OUTPUT=STDOUT", "ASAN_OPTIONS=detect_leaks=1:abort_on_error=0",
                    "UBSAN_OPTIONS=print_stacktrace=1"]
# These are soaks too, so that one command runs them beside the soaks of the same subjects.
ALSO_SOAKS = [f"test/{name}/run-interop" for name in ("project/packaging", "project/package", "project/publish", "project/site", "sim/clang")]


def nearest(word: str, names: list[str]) -> str:
    containing = [name for name in names if word.strip("*") in name]
    return ", ".join(list(dict.fromkeys(containing + difflib.get_close_matches(word, names, cutoff=0)))[:5])


def has_cases(suite: str) -> bool:
    """Whether a suite can select cases. One that cannot would run in full, which may take hours."""
    return suite.endswith("_test") or any(re.search(rb"\b(Suite|is_selected)\(|-p pytest_runner", path.read_bytes())
                                          for path in Path(suite).parent.iterdir() if path.is_file())


def select(tier: str, suites: list[str], wanted: list[str]) -> dict[str, list[str]]:
    """The selected suites, each with its case patterns (none: all cases). Raises ValueError."""
    selected: dict[str, list[str]] = {}
    whole: list[str] = [] if wanted else suites
    for argument in wanted:
        word, colon, case = argument.partition(":")
        word = word.removesuffix(".c")
        found = [name for name in suites if word in name]
        if not found:
            short = [part for name in suites for part in Path(name).parts[1:] if not part.startswith("run-")]
            raise ValueError(f'no {tier} suite has "{word}" in its path; nearest: {nearest(Path(word).name, sorted(set(short)))}')
        if not colon:
            whole = whole + found
            continue
        found = [name for name in found if f"/{name}".endswith((f"/{word}", f"/{word.rstrip('/')}/run-{tier}"))] or found
        if not case:
            raise ValueError(f'"{argument}" names no case; write SUITE:CASE')
        if len(found) > 1:
            raise ValueError(f'"{word}" must select one suite, but selects {len(found)}: {", ".join(found[:10])}')
        if not has_cases(found[0]):
            raise ValueError(f'{found[0]} has no named cases; run it without ":{case}"')
        selected.setdefault(found[0], []).append(case)
    return selected | {name: [] for name in whole}


def suites_of(tier: str) -> list[str]:
    names = [str(path) for path in Path("test").glob(f"**/run-{tier}")]
    if tier == "test":
        names += [str(path.with_suffix("")) for top in ("src", "sim") for path in Path(top).glob("**/*_test.c")]
    return sorted([*names, *(ALSO_SOAKS if tier == "soak" else ())])


def weighted(name: str, command: list[str]) -> Job:
    return scheduler.weighted((ROOT / "test/SCHEDULE").read_text(), name, command)


def find_suites(tier: str, wanted: list[str], sanitized: bool = False) -> list[Job]:
    """The selected suites; without names, all of the tier. Raises ValueError for a name that selects nothing."""
    jobs = []
    for name, cases in sorted(select(tier, suites_of(tier), wanted).items()):
        command = [str(ROOT / name)]
        if name.endswith("_test"):
            command = [*UNIT_ENVIRONMENT, f"{'build/san' if sanitized else 'build'}/{Path(name).parent}/unit-tests", Path(name).name]
        seconds = os.environ.get("DOHLE_CASE_SECONDS", CASE_SECONDS[tier])
        jobs.append(weighted(name, ["env", "DOHLE_CASE=" + "\n".join(cases), f"DOHLE_CASE_SECONDS={seconds}", *command]))
        jobs[-1].cases = cases
    return jobs


def with_builds(suites: list[Job], sanitized: bool, prepare: bool) -> list[Job]:
    """Adds the builds that the suites wait for. Without `prepare`, each suite builds its other programs itself."""
    jobs = list(suites)
    if units := [job for job in suites if job.name.endswith("_test")]:
        programs = sorted({job.command[-2] for job in units})
        name, options = ("build/san-unit-tests", ["SAN=1", "B=build/san"]) if sanitized else ("build/unit-tests", [])
        jobs.append(weighted(name, [*MAKE, *options, *programs]))
        for job in units:
            job.after.append(name)
    if prepare:
        steps = sorted({name for job in jobs for name in job.after if name.startswith("prepare/")})
        jobs += [weighted(name, ["test/toolchains/prepare", Path(name).name]) for name in steps]
    for job in jobs:
        job.after.append("build/release")
    return [Job("build/release", [*MAKE, "STRICT=1", "build"]), *jobs]


def find_jobs(tier: str, wanted: list[str], everything: bool = False) -> list[Job]:
    """The suites and builds of `./dev TIER [--all] WANTED...`."""
    suites = find_suites(tier, wanted, sanitized=everything)
    if tier == "test" and not wanted and not everything:
        suites = [job for job in suites if job.quick]
    return with_builds(suites, sanitized=everything, prepare=not wanted)
