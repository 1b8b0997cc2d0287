"""What Suite, the pytest suites and test/run do about a failing case: limit its time, keep its files and report it."""
import contextlib
import os
import re
import signal
import stat
import subprocess
import sys
import tempfile
import threading
import traceback
from collections.abc import Iterator
from pathlib import Path

KEPT_BYTES = 1 << 30
COPY_SECONDS = 60  # A test may have frozen one of its file systems.
CLEANUP_SECONDS = 30
# Patterns of the error lines that nodes may log in the running case. None, as under Suite, allows all.
expected_errors: list[str] | None = None
case_name = "suite"  # The case that began last.


class Skip(Exception):
    """Raised by a test that cannot run here, with the reason. It is reported as a named skip."""


class CaseTimeout(BaseException):
    """Not an Exception, so that a loop that retries after any error does not swallow it."""


@contextlib.contextmanager
def case(name: str) -> Iterator[None]:
    """Raises CaseTimeout after DOHLE_CASE_SECONDS, which test/run sets, and again whenever the clean-up hangs too."""
    global case_name
    case_name = name
    seconds = float(os.environ.get("DOHLE_CASE_SECONDS") or 0)
    if not seconds or threading.current_thread() is not threading.main_thread():
        yield
        return

    def expire(*_: object) -> None:
        raise CaseTimeout(f"the case did not end in {seconds:g} s (DOHLE_CASE_SECONDS)")

    signal.signal(signal.SIGALRM, expire)
    signal.setitimer(signal.ITIMER_REAL, seconds, CLEANUP_SECONDS)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)


def copy_files(source: Path, parent: Path) -> str | None:
    """Copies the files below `source` to a new folder in `parent`, smallest first and up to KEPT_BYTES. Returns a line for the report."""
    files = []
    for folder, _, names in os.walk(source):
        for name in names:
            with contextlib.suppress(OSError):  # Nodes may still be running.
                status = os.lstat(path := os.path.join(folder, name))
                if stat.S_ISREG(status.st_mode) and not name.startswith(".dohle-ballast"):
                    files.append((status.st_blocks * 512, os.path.relpath(path, source)))
    total = 0
    kept = [path for size, path in sorted(files) if (total := total + size) <= KEPT_BYTES]
    if not kept:
        return None
    parent.mkdir(parents=True, exist_ok=True)
    target = tempfile.mkdtemp(prefix=re.sub(r"\W+", "_", case_name)[:100] + "-", dir=parent.resolve())
    os.chmod(target, 0o755)
    copy = ["timeout", str(COPY_SECONDS), "xargs", "-0", "cp", "--parents", "--sparse=always", "--preserve=timestamps", "-t", target, "--"]
    done = subprocess.run(copy, cwd=source, input=os.fsencode("\0".join(kept)), stderr=subprocess.DEVNULL, check=False)
    return f"logs and files are kept in {target}" + (" (not all of them)" if done.returncode or len(kept) < len(files) else "")


def keep_files(error: BaseException | None = None) -> None:
    """Copies the suite's temporary directory, once for each error; by default for the one that is being handled, if any.

    Call it before deleting a server's files. It does nothing outside test/run.
    """
    error = error or sys.exception()
    if error is None or isinstance(error, (Skip, SystemExit, KeyboardInterrupt, GeneratorExit)) or "files_kept" in vars(error):
        return
    vars(error)["files_kept"] = True
    source, target = os.environ.get("DOHLE_TEST_TEMPORARY"), os.environ.get("DOHLE_TEST_KEPT")
    if source and target and (note := copy_files(Path(source), Path(target))):
        error.add_note(note)


def check_no_errors_logged(log: Path) -> None:
    if expected_errors is not None and log.exists():
        errors = re.findall(r"^\S+ \S+ error .*", log.read_text(errors="replace"), re.MULTILINE)
        if unexpected := [line for line in errors if not any(re.search(pattern, line) for pattern in expected_errors)]:
            raise AssertionError("a node logged errors; if they are right, use @pytest.mark.logs_errors(PATTERN):\n" + "\n".join(unexpected[:10]))


def machine_load() -> str:
    text = f"load average {os.getloadavg()[0]:.1f} on {os.cpu_count()} CPUs"
    for resource in ("cpu", "io", "memory"):
        with contextlib.suppress(OSError):  # The share of the last 10 s in which some task waited for it.
            text += f", {resource} pressure {Path('/proc/pressure', resource).read_text().split()[1].removeprefix('avg10=')}%"
    return text


def report(name: str, error: BaseException) -> None:
    keep_files(error)
    first, *rest = str(error).splitlines() or [""]  # The rest may be a long server log, so it comes last.
    frames = "".join(traceback.format_tb(error.__traceback__)).rstrip()
    print(f"FAIL {name}: {type(error).__name__}: {first}", frames, machine_load(), *getattr(error, "__notes__", ()), *rest, sep="\n", flush=True)
