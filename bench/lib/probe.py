"""A client that does almost nothing and records its longest wait.

It runs in its own process, so that the interpreter lock of the load generator cannot delay it.
"""
import contextlib
import multiprocessing
import os
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from multiprocessing.connection import Connection as Pipe
from pathlib import Path

from kmsg import Connection, request_bytes

PAUSE_S = 0.001
TIMEOUT_S = 120


@dataclass
class Waits:
    longest_ms: float = 0
    cpu_ms: float = 0      # CPU time of the event loop during the longest wait.
    max_cpu_ms: float = 0  # The most CPU time of the event loop during any one wait.

    def add(self, wait_ms: float, cpu_ms: float) -> None:
        cpu_ms = min(cpu_ms, wait_ms)  # schedstat of a running thread lags by up to one scheduler tick.
        self.max_cpu_ms = max(self.max_cpu_ms, cpu_ms)
        if wait_ms > self.longest_ms:
            self.longest_ms, self.cpu_ms = wait_ms, cpu_ms

    @contextlib.contextmanager
    def timing(self, pid: int) -> Iterator[None]:
        """Record the block as one wait for the server `pid`."""
        cpu_ms, start = loop_cpu_ms(pid), time.monotonic()
        yield
        self.add((time.monotonic() - start) * 1e3, loop_cpu_ms(pid) - cpu_ms)


def loop_cpu_ms(pid: int) -> float:
    """With one shard, the event loop runs on the main thread."""
    with open(f"/proc/{pid}/task/{pid}/schedstat", "rb", buffering=0) as file:
        return int(file.read(100).split()[0]) / 1e6


def busy(pid: int) -> bool:
    """Whether any thread is runnable or waiting for the disk."""
    for path in Path(f"/proc/{pid}/task").glob("*/stat"):
        with contextlib.suppress(OSError):  # The thread has exited.
            if path.read_text().rsplit(") ", 1)[1][0] in "RD":
                return True
    return False


def wait_until_idle(pid: int, timeout_s: float = 3) -> None:
    deadline, idle_samples = time.monotonic() + timeout_s, 0
    while idle_samples < 8 and time.monotonic() < deadline:
        time.sleep(0.02)
        idle_samples = max(idle_samples - 2, 0) if busy(pid) else idle_samples + 1


def probe(port: int, pid: int, parent: Pipe) -> None:
    with contextlib.suppress(PermissionError):  # Otherwise the probe's own wait for a core counts against the server.
        os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(1))
    request = request_bytes("ApiVersions", 0, {}, client="bystander")
    frame, waits = len(request).to_bytes(4, "big") + request, Waits()
    with Connection(port, TIMEOUT_S) as connection:
        parent.send(None)
        while not parent.poll(PAUSE_S):
            with waits.timing(pid):
                connection.socket.sendall(frame)
                connection.exactly(int.from_bytes(connection.exactly(4), "big"))
    parent.send(waits)


def during(port: int, pid: int, action: Callable[[], object]) -> Waits:
    """The waits for ApiVersions during `action` and the background work that follows it. EOFError if the probe fails."""
    ours, theirs = multiprocessing.Pipe()
    process = multiprocessing.get_context("fork").Process(target=probe, args=(port, pid, theirs), daemon=True)
    process.start()
    theirs.close()
    try:
        ours.recv()
        action()
        wait_until_idle(pid)
        ours.send(None)
        return ours.recv()
    finally:
        process.kill()
        process.join()
        ours.close()
