"""The one queue of .ci/run: a fixed part, and the suites that a change selects."""
import os
import subprocess
from pathlib import Path

import importers
from newest_release import RELEASE
from scheduler import Job
from selection import ROOT, find_suites, with_builds
from sources import Table

UPGRADES = "test/project/releases/run-soak"  # The only soak that CI runs.
LINTERS = ("test/project/tidy/run-test", "test/project/lint/run-test")
# Machines with fewer than four CPUs run one shard, which takes other paths. Each of these is repeated if the change selects it.
ONE_SHARD = ["cli/commands", "cluster/replication", "cluster/tiering", "node/configs", "node/lifecycle", "node/produce", "node/quotas",
             "node/registry", "node/system", "node/telemetry", "protocol/legacy", "protocol/responses", "security/acls", "storage/cleanup",
             "storage/reads", "storage/smallbox", "storage/tiered_reads"]
# The implementation for macOS, on Linux. `./dev soak project/posix` runs more suites on it.
POSIX = ["cli/doctor", "cli/input", "cluster/console", "cluster/faults", "cluster/metrics", "cluster/replication", "cluster/resources",
         "cluster/tiering", "node/fault_injection", "node/lifecycle", "node/platform", "node/registry", "node/test_server",
         "node/transactions", "project/readme", "security/commands", "storage/cleanup", "storage/journal/", "storage/reads"]
POSIX_SOURCES = ("src/sys/", "src/io/posix/")


def git(*arguments: str) -> str | None:
    """The command's output, or None if it fails."""
    done = subprocess.run(["git", *arguments], cwd=ROOT, capture_output=True, text=True, check=False)
    return None if done.returncode else done.stdout.removesuffix("\n")


def exists(commit: str) -> bool:
    return git("cat-file", "-e", f"{commit}^{{commit}}") is not None


def pass_record() -> Path:
    """The file with the commit of this machine's last run, and then the jobs of that run that did not pass."""
    return Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "dohle-ci/passed")


def last_run() -> tuple[str, set[str]]:
    commit, *unproven = (pass_record().read_text().split() if pass_record().exists() else []) or [""]
    return commit, set(unproven)


def find_base() -> str | None:
    """A commit in this clone whose results are known, if there is one. Raises ValueError for an unknown DOHLE_CI_BASE."""
    if given := os.environ.get("DOHLE_CI_BASE"):
        if not exists(given):
            raise ValueError(f'DOHLE_CI_BASE is "{given}", which is no commit of this clone; fetch it, or unset the variable')
        return given
    # In a clone of main, the merge base is the very commit that is under test.
    fork = git("merge-base", "HEAD", "origin/main") or git("merge-base", "HEAD", "main")
    if fork and fork != git("rev-parse", "HEAD"):
        return fork
    return next(filter(exists, last_run()[:1]), None)


def changed_since(base: str) -> list[str]:
    """The paths that differ from `base`, with deleted and untracked ones. Raises ValueError if git fails."""
    changed, untracked = git("diff", "-z", "--name-only", "--no-renames", base, "--"), git("ls-files", "-zo", "--exclude-standard")
    if changed is None or untracked is None:
        raise ValueError(f"git cannot compare this tree with {base}; run .ci/run --all")
    return (changed + untracked).split("\0")[:-1]


def commit_if_clean() -> str | None:
    return git("rev-parse", "HEAD") if git("status", "--porcelain") == "" else None


def variant(jobs: list[Job], *variables: str, prefix: str = "", after: tuple[str, ...] = ()) -> list[Job]:
    for job in jobs:
        job.name = prefix + job.name
        job.command = ["env", *variables, *job.command]
        job.after += after
    return jobs


def suite_of(job: Job) -> str:
    """The job's name without that of its variant."""
    return job.name.removeprefix("one-shard/").removeprefix("posix/")


def source_of(job: Job) -> str:
    """A unit test's file, or a suite's folder."""
    return f"{job.name}.c" if job.name.endswith("_test") else str(Path(suite_of(job)).parent)


def all_suites() -> list[Job]:
    posix = find_suites("test", POSIX) + find_suites("interop", ["project/lifetime"])
    reruns = [*variant(find_suites("test", ONE_SHARD), "DOHLE_SHARDS=1", prefix="one-shard/"),
              *variant(posix, f"DOHLE={ROOT}/build/posix/dohle", prefix="posix/", after=("prepare/programs",))]
    for job in reruns:
        job.quick = job.always = False
    return [*find_suites("test", [], sanitized=True), *reruns, *find_suites("interop", []), *variant(find_suites("soak", [UPGRADES]), "DOHLE_SEED=1")]


class Plan:
    """The jobs of one run. Raises ValueError for an unknown base."""

    def __init__(self, everything: bool = False) -> None:
        self.clean_commit = commit_if_clean()
        self.base = find_base()
        self.changed = changed_since(self.base) if self.base else []
        last_commit, unproven = last_run()
        self.unproven = unproven if self.base == last_commit else set()
        table = Table((Path(__file__).parent / "SOURCES").read_text())
        self.covering = {suite for path in {*self.changed, *importers.of(self.changed)} for suite in table.covering(Path(path))}
        candidates = all_suites()
        suites = [job for job in candidates if everything or job.quick or job.always or self.is_selected(job)]
        self.left_out = len(candidates) - len(suites)
        # New code is linted even without a base.
        linted = self.base if self.unproven.isdisjoint(LINTERS) else None
        if lint_base := linted or next(filter(exists, [RELEASE]), None):
            variant([job for job in suites if job.name in LINTERS], f"DOHLE_LINT_BASE={lint_base}")
        previous: dict[str, str] = {}
        for job in suites:
            job.first = self.is_selected(job)
            if source_of(job) in previous:  # The suites of one folder share files below build/, so they run in turn.
                job.after.append(previous[source_of(job)])
            previous[source_of(job)] = job.name
        self.jobs = with_builds(suites, sanitized=True, prepare=True)

    def is_selected(self, job: Job) -> bool:
        if job.name in self.unproven:
            return True
        if job.name.startswith("posix/"):
            return any(path.startswith(POSIX_SOURCES) for path in self.changed)
        return suite_of(job) in self.covering

    def summary(self) -> str:
        if not self.left_out:
            return "No suite was left out."
        reason = f"the change since {self.base} does not touch what they cover" if self.base else "there is no base commit to compare with"
        return f"{self.left_out} suites were not run, because {reason}. .ci/run --all runs them too."

    def record(self, passed: set[str]) -> None:
        """Makes this commit the base of later runs, if it ran as it was committed. They repeat the jobs that are not in `passed`."""
        if not os.environ.get("DOHLE_CI_BASE") and self.clean_commit and self.clean_commit == commit_if_clean():
            pass_record().parent.mkdir(parents=True, exist_ok=True)
            pass_record().write_text("\n".join([self.clean_commit, *(job.name for job in self.jobs if job.name not in passed)]))
