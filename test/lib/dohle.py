"""A Dohle node for a test: started on a free port with a directory of its own, gone at the end.

    with Node() as node:
        node.kcat("-L")
        node.kill(); node.start()        # the same port, the same directory
"""
import contextlib
import errno
import fcntl
import functools
import os
import random
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

import assertions
import failures
from failures import Skip

ROOT = Path(__file__).resolve().parent.parent.parent
DOHLE = os.environ.get("DOHLE", str(ROOT / "build/dohle"))
SHARD_COUNTS = [4, 1, 3, 2, 8]  # The same on every machine. A single node has the first; the nodes of a cluster take them in turn.
SEED = int(os.environ.get("DOHLE_SEED", "1"))  # For all random test input. ./dev soak sets it to the date.
# How long a test waits for anything. A wait has another limit only if the time is its subject, or if the work takes minutes.
DEADLINE_SECONDS = int(os.environ.get("DOHLE_DEADLINE_SECONDS", "120"))
KCAT = ("kcat", "-m", "60")  # By default, kcat waits only 5 s for metadata and for each step of a transaction.


# Many tests produce records with a fixed, old timestamp. The first retention check would delete them after 30 s, which a slow run can reach.
LATE_RETENTION_CHECK = {"log.initial.task.delay.ms": 300000}


def default_shards(position: int = 0) -> int | str:
    """The value of dohle.shards for a node whose test does not set it. `position` counts the nodes of a cluster from 0."""
    return os.environ.get("DOHLE_SHARDS") or SHARD_COUNTS[position % len(SHARD_COUNTS)]


def default_to_one_shard() -> None:
    """For benchmarks, whose recorded results are for one shard unless the workload sets dohle.shards."""
    SHARD_COUNTS[:] = [1]


def below_outgoing_ports():
    """Ports that no outgoing connection gets: a node keeps its port while it is down."""
    outgoing = Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split()
    return range(10000, max(int(outgoing[0]), 12000))


def free_port():
    """An unused port of 127.0.0.1, reserved against other callers in any process until this process exits."""
    if sys.platform == "darwin":  # It has no abstract sockets, and its suites run one at a time.
        with socket.create_server(("127.0.0.1", 0)) as probe:
            return probe.getsockname()[1]
    while True:
        port = random.SystemRandom().choice(below_outgoing_ports())
        # An abstract socket name is a lock with the scope of a port (the network namespace) and leaves no file.
        reservation = socket.socket(socket.AF_UNIX)
        with socket.socket() as probe:
            try:
                reservation.bind(f"\0dohle-test-port-{port}")
                probe.bind(("127.0.0.1", port))
            except OSError as error:
                reservation.close()
                if error.errno != errno.EADDRINUSE:
                    raise
                continue
        reservation.detach()
        return port


@contextlib.contextmanager
def build_lock(name):
    """Exclude other suites while a shared artifact under build/ is checked and created. Not reentrant."""
    path = ROOT / "build/locks" / name
    path.parent.mkdir(parents=True, exist_ok=True)
    with open(path, "w") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


def retry_if_deleted(read):
    """Decorator for a function that lists and reads files of a running node: start over if the node deletes or renames one meanwhile."""
    @functools.wraps(read)
    def retrying(*arguments):
        for _ in range(100):
            with contextlib.suppress(FileNotFoundError):
                return read(*arguments)
        return read(*arguments)
    return retrying


@retry_if_deleted
def find_files(directory, pattern):
    """The sorted matches of a glob pattern. Path.glob() alone fails if a directory is deleted while it descends."""
    return sorted(Path(directory).glob(pattern))


@retry_if_deleted
def segment_bytes(directory):
    """The concatenated segments in a partition's directory."""
    for _ in range(1000):  # Compaction and healing rename a segment away before its .swap file takes the name.
        paths = find_files(directory, "*.log*")
        if all(path.with_suffix("") in paths for path in paths if path.suffix == ".swap"):
            break
        time.sleep(0.01)
    return b"".join(path.read_bytes() for path in paths if path.suffix == ".log")


def until(condition, what="a condition", seconds=DEADLINE_SECONDS):
    """The first true result of condition(). Unlike nodes.wait_for(), it lets every error through. `what` may be a function."""
    deadline, pause = time.monotonic() + seconds, 0.002
    with assertions.Operands():
        while not (result := condition()):
            if time.monotonic() >= deadline:
                raise AssertionError(f"timed out after {seconds} s: {what() if callable(what) else what}")
            time.sleep(pause := min(2 * pause, 0.05))
    return result


def run_dohle(*arguments, seconds=DEADLINE_SECONDS, **options):
    """Run a command to its end and capture its output as text. The caller judges the exit status."""
    return subprocess.run([DOHLE, *map(str, arguments)], capture_output=True, text=True, timeout=seconds, check=False, **options)


def check_dohle(*arguments, status=0, **options):
    """Like run_dohle(), but fail unless the command exits with this status."""
    done = run_dohle(*arguments, **options)
    assert done.returncode == status, done
    return done


def need_toolchain(name):
    """Installs a toolchain of test/toolchains if need be. Returns None, or why it is missing."""
    done = subprocess.run([ROOT / "test/toolchains/need", name], stdout=subprocess.PIPE, text=True, check=False)
    return None if done.returncode == 0 else done.stdout.strip() or f"no {name}"


def process_status(process, field):
    """A number from /proc/PID/status, such as VmRSS. Sizes are in KiB."""
    return int(re.search(rf"^{field}:\s*(\d+)", Path(f"/proc/{process.pid}/status").read_text(), re.M)[1])


def check_not_crashed(process, output):
    """Fail if a server has died of an assertion or a bad access. Otherwise only a later request would notice."""
    status = process and process.poll()
    assert status not in (-signal.SIGABRT, -signal.SIGSEGV, -signal.SIGBUS, -signal.SIGILL, -signal.SIGFPE), \
        f"the server crashed with signal {-status}:\n{output()}"


def log_tail(text, characters):
    """The end of a log. Lines of the audit trail are included but not counted, so that they push out no other line."""
    start = len(text)
    while start > characters > 0:
        line = text.rfind("\n", 0, start - 1) + 1
        if not text.startswith(" info audit: ", line + len("2026-01-01 00:00:00.000")):
            characters -= start - line
        start = line
    return text[max(start - characters, 0):]


class Node:
    def __init__(self, settings=None, data=None, options=(), dirs=0, http=False):
        self.directory = data or tempfile.mkdtemp(prefix="dohle-test-")
        self.mine = data is None
        self.port = free_port()
        self.address = f"127.0.0.1:{self.port}"
        self.dirs = [Path(self.directory) / f"disk{i}" for i in range(dirs)]  # Several log directories, or none: the one.
        if dirs:
            settings = {"log.dirs": ",".join(map(str, self.dirs)), **(settings or {})}
        if http:
            self.http = f"127.0.0.1:{free_port()}"
            settings = {"dohle.http.listener": self.http, **(settings or {})}
        self.settings = {"listeners": f"PLAINTEXT://127.0.0.1:{self.port}", "dohle.http.listener": "", **LATE_RETENTION_CHECK, **(settings or {})}
        self.options = options
        self.settings.setdefault("dohle.shards", default_shards())
        self.process = None
        self.log = open(os.path.join(tempfile.gettempdir(), f"dohle-test-{os.getpid()}-{self.port}.log"), "w+b")

    def launch(self):
        """Start the process; do not wait until it serves."""
        check_not_crashed(self.process, self.said)
        where = () if "log.dirs" in self.settings or "--test" in self.options else ("--data", self.directory)
        command = [DOHLE, "start", *where, *self.options]
        for name, value in self.settings.items():
            if value is not None:  # None leaves the server's default.
                command += ["--set", f"{name}={value}"]
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=self.log, stdin=subprocess.DEVNULL)

    def start(self, seconds=DEADLINE_SECONDS):
        self.launch()
        limit = time.monotonic() + seconds
        line = self.process.stdout.readline()
        if not line or time.monotonic() > limit:
            raise RuntimeError("no ready line; the log says:\n" + self.said())
        return line.decode()

    def said(self):
        # The server shares the file offset of self.log: after a seek it would overwrite earlier lines.
        return log_tail(Path(self.log.name).read_bytes().decode(errors="replace"), 4000)

    def kill(self):
        self.process.send_signal(signal.SIGKILL)
        self.process.wait()

    def stop(self, seconds=DEADLINE_SECONDS):
        self.process.send_signal(signal.SIGTERM)
        return self.process.wait(timeout=seconds)

    def kcat(self, *arguments, data=None, seconds=DEADLINE_SECONDS, check=True):
        done = subprocess.run([*KCAT, "-b", self.address, *arguments], input=data, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, timeout=seconds)
        if check and done.returncode != 0:
            raise RuntimeError(f"kcat {arguments}: {done.stderr.decode()}\nthe node says:\n{self.said()}")
        return done.stdout

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, failure=None, *unused):
        if self.process is not None and self.process.poll() is None:
            self.process.kill()
            self.process.wait()
        failures.keep_files()
        if not failure:
            check_not_crashed(self.process, self.said)
            failures.check_no_errors_logged(Path(self.log.name))
        self.log.close()
        os.unlink(self.log.name)
        if self.mine:
            shutil.rmtree(self.directory, ignore_errors=True)


def case_matches(pattern: str, name: str) -> bool:
    """The only wildcard is `*`, because the names of some cases contain brackets."""
    return re.fullmatch(".*".join(map(re.escape, pattern.split("*"))), name) is not None


def is_selected(name: str) -> bool:
    """Whether to run this case. DOHLE_CASE has one pattern per line; test/run needs the names to report an unknown one."""
    patterns = os.environ.get("DOHLE_CASE", "").splitlines()
    if patterns:
        print(f"CASE {name}", flush=True)
    return not patterns or any(case_matches(pattern, name) for pattern in patterns)


class Suite:
    """Runs named functions, counts them, and prints the line that the runner reads."""

    def __init__(self):
        self.passed = self.failed = 0
        self.skipped = []
        threading.excepthook = self.thread_failed
        assertions.instrument(ROOT / "test")

    def thread_failed(self, hook):
        """Python only prints an exception that ends a thread. Daemon threads serve mocks, whose clients may vanish."""
        if hook.thread.daemon:
            threading.__excepthook__(hook)
        else:
            self.fail(hook.thread.name, hook.exc_value)

    def run(self, *tests):
        assertions.instrument(ROOT / "test")
        for test in tests:
            if not is_selected(test.__name__):
                continue
            start = time.monotonic()
            try:
                with failures.case(test.__name__):
                    test()
                self.passed += 1
                print(f"ok   {test.__name__}  {time.monotonic() - start:.1f} s", flush=True)
            except Skip as reason:
                self.skip(test.__name__, reason)
            except (Exception, failures.CaseTimeout) as reason:  # A test may fail in any way; the rest still runs.
                self.fail(test.__name__, reason)

    def fail(self, name: str, reason: BaseException) -> None:
        self.failed += 1
        failures.report(name, reason)

    def skip(self, name, reason):
        self.skipped.append(name)
        print(f"SKIP {name}: {reason}")

    def end(self):
        print(f"{self.passed} passed, {self.failed} failed, {len(self.skipped)} skipped")
        raise SystemExit(1 if self.failed or not (self.passed or self.skipped) else 0)
