"""The time limit of one seed. These tests send the timer's signal instead of waiting for it."""
from __future__ import annotations

import contextlib
import ctypes
import os
import select
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
PROGRAM = "build/sim/seeds"
# Some builds of Python lack os.pidfd_open. These numbers are the same on x86-64 and arm64.
PIDFD_SEND_SIGNAL, PIDFD_OPEN = 424, 434


def syscall(number: int, *arguments: int) -> int:
    result = ctypes.CDLL(None, use_errno=True).syscall(*map(ctypes.c_long, (number, *arguments)))
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


@contextlib.contextmanager
def blocked_seed() -> Iterator[tuple[subprocess.Popen[bytes], int]]:
    """Yield the simulator and a pidfd of its seed, which cannot end before its trace is read."""
    subprocess.run(["make", "-s", PROGRAM], cwd=ROOT, check=True)
    with subprocess.Popen([ROOT / PROGRAM, "1", "1", "--world=cluster", "--trace"], stdout=subprocess.PIPE) as runner:
        select.select([runner.stdout], [], [])
        seed = syscall(PIDFD_OPEN, int(Path(f"/proc/{runner.pid}/task/{runner.pid}/children").read_text()), 0)
        try:
            yield runner, seed
        finally:
            os.close(seed)


def test_a_suspended_seed_passes() -> None:
    """However long a process is suspended, its timer leaves one pending signal."""
    with blocked_seed() as (runner, seed):
        for number in (signal.SIGSTOP, signal.SIGALRM, signal.SIGCONT):
            syscall(PIDFD_SEND_SIGNAL, seed, number, 0, 0)
        assert runner.communicate()[0].endswith(b"1 passed, 0 failed\n")


def test_a_seed_that_never_ends_is_a_violation() -> None:
    with blocked_seed() as (runner, seed):
        with contextlib.suppress(ProcessLookupError):
            while not select.select([seed], [], [], 0.001)[0]:
                syscall(PIDFD_SEND_SIGNAL, seed, signal.SIGALRM, 0, 0)
        assert b"VIOLATION I23: it has not ended after 300 s" in runner.communicate()[0]
        assert runner.returncode == 1
