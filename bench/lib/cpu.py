"""Who used the CPU: the servers, their JIT compilers, the clients, the kernel, and processes outside the benchmark."""
import contextlib
import os
import time
from collections.abc import Iterator
from pathlib import Path

TICK_S = 1 / os.sysconf("SC_CLK_TCK")
COMPILER_NAMES = ("C1 CompilerThre", "C2 CompilerThre", "Sweeper thread")
COMPILER_NICE = -10
PROC, PF_KTHREAD = Path("/proc"), 0x200000


def process_s(pids: list[int]) -> float:
    """The clock id is that of clock_getcpuclockid(3)."""
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)


def benchmark_s() -> tuple[float, float]:
    """The user time and the total time of this process and its children, running or not."""
    user = system = 0
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError):  # The process has exited.
            fields = Path(f"/proc/{pid}/stat").read_bytes().rsplit(b") ", 1)[1].split()
            if os.getpid() in (int(pid), int(fields[1])):
                user += int(fields[11]) + int(fields[13])
                system += int(fields[12]) + int(fields[14])
    return user * TICK_S, (user + system) * TICK_S


class KernelThreads:
    """They write back pages and complete I/O for the servers, and for any other process. A container cannot see them."""

    def __init__(self) -> None:
        self.seen_s: dict[str, float] = {}  # Keeps the threads that have exited, so that the sum never falls.

    def cpu_s(self) -> float:
        for pid in filter(str.isdigit, os.listdir(PROC)):
            with contextlib.suppress(OSError):  # The process has exited.
                if int((PROC / pid / "stat").read_bytes().rsplit(b") ", 1)[1].split()[6]) & PF_KTHREAD:
                    self.seen_s[pid] = int((PROC / pid / "schedstat").read_text().split()[0]) / 1e9
        return sum(self.seen_s.values())


class Compilers:
    """The JIT compiler threads of some processes; none unless they are JVMs."""

    def __init__(self, pids: list[int]) -> None:
        self.threads: dict[Path, float] = {}  # With the last reading in seconds, because a JVM can end an idle one.
        for thread in (thread for pid in pids for thread in Path(f"/proc/{pid}/task").iterdir()):
            with contextlib.suppress(OSError):  # The thread has exited.
                if (thread / "comm").read_text().startswith(COMPILER_NAMES):
                    self.threads[thread] = 0

    def cpu_s(self) -> float:
        for thread in self.threads:
            with contextlib.suppress(OSError):
                self.threads[thread] = int((thread / "schedstat").read_text().split()[0]) / 1e9
        return sum(self.threads.values())

    def is_running(self) -> bool:
        for thread in self.threads:
            with contextlib.suppress(OSError):
                if ") R " in (thread / "stat").read_text():
                    return True
        return False

    def drain(self, limit_s: float = 3) -> None:
        """Waits until the compilers are idle."""
        deadline = time.monotonic() + limit_s
        while self.is_running() and time.monotonic() < deadline:
            time.sleep(0.02)

    @contextlib.contextmanager
    def prioritized(self) -> Iterator[None]:
        """Keeps a load that saturates the cores from starving the compilers. Has no effect without CAP_SYS_NICE."""
        def renice(value: int) -> None:
            for thread in self.threads:
                with contextlib.suppress(PermissionError, ProcessLookupError):
                    os.setpriority(os.PRIO_PROCESS, int(thread.name), value)
        renice(COMPILER_NICE)
        try:
            yield
        finally:
            renice(os.getpriority(os.PRIO_PROCESS, 0))


class Meter:
    def __init__(self, server_pids: list[int], client_pids: list[int]) -> None:
        self.pids = server_pids
        self.server_compilers, self.client_compilers = Compilers(server_pids), Compilers(client_pids)
        self.compilers = Compilers(server_pids + client_pids)
        self.kernel = KernelThreads()

    def read(self) -> dict[str, float]:
        """Counters of CPU seconds.

        `machine` is everything but the clients, kernel threads included. `foreign` is steal time and the user time of other
        processes; it leaves out system time, which kernel threads spend on the benchmark's own writes.
        """
        user, nice, system, _, _, irq, softirq, steal = (int(word) * TICK_S for word in Path("/proc/stat").read_text().split()[1:9])
        own_user, own = benchmark_s()
        counters = {"foreign": user + nice + steal - own_user}
        if self.pids:
            server = process_s(self.pids)
            counters.update(server=server, client=own - server, machine=user + nice + system + irq + softirq - (own - server))
            if kernel_s := self.kernel.cpu_s():
                counters["kernel"] = kernel_s
        if self.server_compilers.threads:
            counters["jit"] = self.server_compilers.cpu_s()
        if self.client_compilers.threads:
            counters["client_jit"] = self.client_compilers.cpu_s()
        return counters
