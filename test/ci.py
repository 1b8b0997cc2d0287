"""The one queue of .ci/run: which suites it has, and which of them start first."""
import os
import subprocess
from pathlib import Path

from scheduler import Job
from selection import INPUTS, ROOT, find_suites, with_builds

PARTS = ("test", "one-shard", "posix", "interop", "release")
NEWEST_RELEASE = "486e2d25"
# Machines with fewer than four CPUs run one shard, which takes other paths.
ONE_SHARD = ["cli/commands", "cluster/replication", "cluster/tiering", "node/configs", "node/lifecycle", "node/produce", "node/quotas",
             "node/registry", "node/system", "node/telemetry", "protocol/legacy", "protocol/responses", "security/acls", "storage/cleanup",
             "storage/reads", "storage/smallbox", "storage/tiered_reads"]
# The implementation for macOS, on Linux. `./dev soak project/posix` runs more suites on it.
POSIX = ["cli/doctor", "cli/input", "cluster/console", "cluster/faults", "cluster/metrics", "cluster/replication", "cluster/resources",
         "cluster/tiering", "node/fault_injection", "node/lifecycle", "node/platform", "node/registry", "node/test_server",
         "node/transactions", "project/readme", "security/commands", "storage/cleanup", "storage/journal/", "storage/reads"]


def git(*arguments: str) -> str | None:
    """The command's output, or None if it fails."""
    done = subprocess.run(["git", *arguments], cwd=ROOT, capture_output=True, text=True, check=False)
    return None if done.returncode else done.stdout


def pass_record() -> Path:
    """The file with the last commit that passed all parts on this machine."""
    return Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "dohle-ci/passed")


def find_base() -> str | None:
    """A commit in this clone that is known to pass, if there is one. Raises ValueError for an unknown DOHLE_CI_BASE."""
    def exists(commit: str) -> bool:
        return git("cat-file", "-e", f"{commit}^{{commit}}") is not None

    if given := os.environ.get("DOHLE_CI_BASE"):
        if not exists(given):
            raise ValueError(f'DOHLE_CI_BASE is "{given}", which is no commit of this clone; fetch it, or unset the variable')
        return given
    recorded = pass_record().read_text().split() if pass_record().exists() else []
    return next(filter(exists, [*recorded, NEWEST_RELEASE]), None)


def changed_since(base: str) -> list[str] | None:
    """The paths that differ from `base`, with deleted and untracked ones. None if git fails."""
    changed, untracked = git("diff", "-z", "--name-only", "--no-renames", base, "--"), git("ls-files", "-zo", "--exclude-standard")
    return None if changed is None or untracked is None else (changed + untracked).split("\0")[:-1]


def variant(jobs: list[Job], *variables: str, prefix: str = "", after: tuple[str, ...] = ()) -> list[Job]:
    for job in jobs:
        job.name = prefix + job.name
        job.command = ["env", *variables, *job.command]
        job.after += after
    return jobs


def suites_of(part: str) -> list[Job]:
    match part:
        case "test":
            return find_suites("test", [], sanitized=True)
        case "one-shard":
            return variant(find_suites("test", ONE_SHARD), "DOHLE_SHARDS=1", prefix="one-shard/")
        case "posix":
            suites = find_suites("test", POSIX) + find_suites("interop", ["project/lifetime"])
            return variant(suites, f"DOHLE={ROOT}/build/posix/dohle", prefix="posix/", after=("prepare/programs",))
        case "interop":
            return find_suites("interop", [])
        case "release":  # The newest release: its tests against this build, an upgrade and a rollback.
            [job] = variant(find_suites("soak", ["project/releases"]), "DOHLE_SEED=1", "DOHLE_RELEASES=quick", after=("prepare/release",))
            job.seconds, job.cores = 150, 0.5  # SCHEDULE has the figures of all releases.
            return [job]
    raise ValueError(f'no part "{part}"; choose from: {" ".join(PARTS)}')


def source_of(job: Job) -> str:
    """A unit test's file, or a suite's folder with a final slash."""
    return f"{job.name}.c" if job.name.endswith("_test") else job.name[job.name.index("test/"):job.name.rindex("/") + 1]


class Plan:
    """The jobs of some parts; without names, of all. Raises ValueError for an unknown part or base."""

    def __init__(self, parts: list[str]) -> None:
        self.is_whole = not set(PARTS) - set(parts or PARTS)
        self.clean_commit = self.commit_if_clean()
        self.base = find_base()
        self.changed = changed_since(self.base) if self.base else None
        suites = [job for part in dict.fromkeys(parts or PARTS) for job in suites_of(part)]
        self.left_out = [job.name for job in suites if job.name in INPUTS and not self.has_changed(source_of(job), *INPUTS[job.name])]
        suites = [job for job in suites if job.name not in self.left_out]
        previous: dict[str, str] = {}
        for job in suites:
            job.first = self.has_changed(source_of(job))
            if source_of(job) in previous:  # The suites of one folder share files below build/, so they run in turn.
                job.after.append(previous[source_of(job)])
            previous[source_of(job)] = job.name
        self.jobs = with_builds(suites, sanitized=True, prepare=True)

    @staticmethod
    def commit_if_clean() -> str | None:
        return git("rev-parse", "HEAD") if git("status", "--porcelain") == "" else None

    def has_changed(self, *prefixes: str) -> bool:
        """Without a base, everything has."""
        return self.changed is None or any(path.startswith(prefixes) for path in self.changed)

    def summary(self) -> str:
        if not self.left_out:
            return "No suite was left out for unchanged inputs."
        return f"Not run, because their inputs are those of {self.base}, which passed: {', '.join(self.left_out)}"

    def record_pass(self) -> None:
        """Makes this commit the base of later runs, if all of it has passed as it was committed."""
        if self.is_whole and not os.environ.get("DOHLE_CI_BASE") and self.clean_commit and self.clean_commit == self.commit_if_clean():
            pass_record().parent.mkdir(parents=True, exist_ok=True)
            pass_record().write_text(self.clean_commit)
