"""Run jobs in parallel within a CPU budget, longest first. test/SCHEDULE declares their weights."""
import contextlib
import os
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Generator
from dataclasses import dataclass, field
from fnmatch import fnmatch
from pathlib import Path

import failures

BACKGROUND_NICENESS = 19  # Well below the priority of a node's worker threads.
BACKGROUND_TIMEOUT_FACTOR = 3  # A background job gets almost no time while the others use all cores.
TIMED_OUT = 124  # The exit code of a job that was stopped, as with timeout(1).
CLEANUP_SECONDS = 10  # Between SIGINT and SIGKILL, so that a suite can stop its servers and unmount.
MEMORY = "/dev/shm"
MEMORY_BYTES = 4 << 30  # A container has 64 MiB there by default.


@dataclass
class Job:
    name: str
    command: list[str]
    seconds: float = 0  # Expected wall time; decides only the order.
    cores: float = 1
    background: bool = False
    quick: bool = False  # Part of ./dev test without --all.
    after: list[str] = field(default_factory=list)  # Names of jobs; those that are not in the run are ignored.
    cases: list[str] = field(default_factory=list)  # Patterns of the selected cases; empty for all.
    first: bool = False  # Starts before the other jobs of its class, as do the jobs that it waits for.
    always: bool = False  # CI runs it whatever has changed, as it does the quick ones.
    on_disk: bool = False  # Otherwise its temporary directory is in memory, if there is room.


@dataclass
class Result:
    job: Job
    code: int
    wall_seconds: float
    cpu_seconds: float  # Of the job and all descendants that were waited for.
    log: Path
    kept: Path  # The files of its failed cases, if it exists.


def weighted(schedule: str, name: str, command: list[str]) -> Job:
    """A job with the weights of the first line of `schedule` that matches its name."""
    for line in schedule.splitlines():
        fields = line.partition("#")[0].split()
        if fields and fnmatch(name, fields[0]):
            if len(fields) < 4 or fields[3] not in ("fg", "bg"):
                raise ValueError(f"test/SCHEDULE: expected `pattern seconds cores fg|bg [quick|always] [disk] [job...]`: {line}")
            after = [word for word in fields[4:] if word not in ("quick", "always", "disk")]
            return Job(name, command, float(fields[1]), float(fields[2]), fields[3] == "bg", "quick" in fields, after,
                       always="always" in fields, on_disk="disk" in fields)
    raise ValueError(f"test/SCHEDULE: no line matches {name}")


def longest_first(jobs: list[Job]) -> list[Job]:
    """Sort by `first`, and then by a job's own time plus the longest chain of jobs that wait for it."""
    def rank(job: Job) -> tuple[bool, float]:
        later = [rank(other) for other in jobs if job.name in other.after]
        return job.first or any(first for first, _ in later), job.seconds + max((seconds for _, seconds in later), default=0)
    return sorted(jobs, key=rank, reverse=True)


def next_job(waiting: list[Job], running: list[Job], cores: float) -> Job | None:
    """The job to start now, if any. With 0 cores, jobs run one at a time.

    Foreground and background jobs each have a budget of `cores`; a job that exceeds it gets the whole
    budget. No job overtakes a ready job of its class, so light jobs cannot starve a heavy one.
    """
    if running and cores == 0:
        return None
    unfinished = {job.name for job in waiting + running}
    for background in (False, True):
        ready = [job for job in waiting if job.background == background and unfinished.isdisjoint(job.after)]
        used = sum(job.cores for job in running if job.background == background)
        if ready and (used == 0 or round(used + ready[0].cores, 3) <= cores):
            return ready[0]
    return None


def new_temporary_directory(on_disk: bool) -> Path:
    """Its name is short, because the paths of Unix sockets are. Some tests run programs from it, or as another user."""
    in_memory = (not on_disk and "TMPDIR" not in os.environ and os.access(MEMORY, os.W_OK)
                 and not os.statvfs(MEMORY).f_flag & os.ST_NOEXEC and shutil.disk_usage(MEMORY).free >= MEMORY_BYTES)
    path = Path(tempfile.mkdtemp(prefix="t", dir=MEMORY if in_memory else None))
    path.chmod(0o1777)
    return path


class Process:
    """A running job in its own process group, with all output in a log file, and a temporary directory of its own."""

    def __init__(self, job: Job, logs: Path, timeout_seconds: float) -> None:
        self.job = job
        self.log = logs / f"{job.name}.log"
        self.log.parent.mkdir(parents=True, exist_ok=True)
        self.kept = logs / f"{job.name}.files"
        shutil.rmtree(self.kept, ignore_errors=True)
        self.temporary = new_temporary_directory(job.on_disk)
        environment = dict(os.environ, TMPDIR=str(self.temporary), DOHLE_TEST_TEMPORARY=str(self.temporary), DOHLE_TEST_KEPT=str(self.kept.resolve()))
        self.started = time.monotonic()
        self.deadline = self.started + timeout_seconds * (BACKGROUND_TIMEOUT_FACTOR if job.background else 1)
        self.interrupted = False
        command = ["nice", "-n", str(BACKGROUND_NICENESS if job.background else 0), *job.command]
        with self.log.open("wb") as log:
            # Not a new session: with autogroup scheduling, niceness has no effect between sessions.
            self.child = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=environment, process_group=0)

    def send(self, number: int) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.child.pid, number)

    def interrupt(self) -> None:
        self.send(signal.SIGKILL if self.interrupted else signal.SIGINT)
        self.interrupted = True
        self.deadline = time.monotonic() + CLEANUP_SECONDS

    def remove_files(self) -> None:
        if self.child.returncode == 0:  # Errors that a case expected may have kept some.
            shutil.rmtree(self.kept, ignore_errors=True)
        if f"/{self.temporary.name}/" in Path("/proc/self/mounts").read_text():
            return  # A killed job has left a mount, whose files may not be its own.
        if self.child.returncode != 0 and not self.kept.exists():
            failures.copy_files(self.temporary, self.kept)
        shutil.rmtree(self.temporary, ignore_errors=True)

    def poll(self) -> Result | None:
        """Enforce the timeout. Once the job has exited, kill what it left behind and return its result."""
        if os.waitid(os.P_PID, self.child.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT) is None:
            if time.monotonic() > self.deadline:
                if not self.interrupted:
                    failures.copy_files(self.temporary, self.kept)
                self.interrupt()
            return None
        if self.interrupted:
            time.sleep(1)  # Its children may still be cleaning up: make deletes half-written targets.
        self.send(signal.SIGKILL)  # Before the job is reaped, so its process group ID cannot have been reused.
        _, status, usage = os.wait4(self.child.pid, 0)
        self.child.returncode = TIMED_OUT if self.interrupted else os.waitstatus_to_exitcode(status)
        wall = time.monotonic() - self.started
        if self.interrupted:
            with self.log.open("a") as log:
                log.write(f"\ntimed out or interrupted after {wall:.0f} s\n")
        self.remove_files()
        return Result(self.job, self.child.returncode, wall, usage.ru_utime + usage.ru_stime, self.log, self.kept)


def run(jobs: list[Job], cores: float, logs: Path, timeout_seconds: float) -> Generator[Result]:
    """Yield each job's result as it finishes. Closing the generator stops the running jobs."""
    waiting = longest_first(jobs)
    running: list[Process] = []
    try:
        while waiting or running:
            while job := next_job(waiting, [process.job for process in running], cores):
                waiting.remove(job)
                running.append(Process(job, logs, timeout_seconds))
            time.sleep(0.05)
            for process in list(running):
                if result := process.poll():
                    running.remove(process)
                    yield result
    finally:
        for process in running:
            process.interrupt()
        while running := [process for process in running if process.poll() is None]:
            time.sleep(0.05)
