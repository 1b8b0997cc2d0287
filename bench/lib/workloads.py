"""The workloads of the comparison with Apache Kafka.

A workload is a context manager: it prepares a running server, yields a function that runs one round, and on exit verifies what
the server stored. It raises RuntimeError if the server rejected or lost anything.
"""
import json
import select
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from functools import partial

from dohle import ROOT, Node
from kafka import Kafka
from servers import RETENTION_BYTES, Floor, Server
from warmup import Figures, Round

PROGRAMS = ("build/bench/replay", "build/bench/groups")
REPLAY, GROUPS = (ROOT / program for program in PROGRAMS)
TIMEOUT_S = 90
DISK_LIMIT_BYTES = 16 << 30
BATCH_OVERHEAD_BYTES, RECORD_OVERHEAD_BYTES = 61, 12  # Upper bounds for the batches that replay.c builds.
MEMBERS = 1000


@dataclass(frozen=True)
class Row:
    label: str
    unit: str
    higher_is_better: bool = False


@dataclass(frozen=True)
class Workload:
    title: str
    rounds: Callable[[Server], AbstractContextManager[Round]]
    rows: dict[str, Row]      # The published figures.
    warms_jvm: bool = True    # False if no JVM is under load from one round to the next.
    concurrent: bool = False  # The servers cannot disturb each other and are measured at the same time.


def replay(mode: str, node: Node | Kafka, *flags: str, **options: float | str) -> Figures:
    command = [str(REPLAY), mode, node.address, f"--server-pid={node.process.pid}", *flags,
               *(f"--{name}={value}" for name, value in options.items())]
    done = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
    result = json.loads(done.stdout or "{}")
    if done.returncode != 0 or result.get("requests") == 0:
        raise RuntimeError(f"replay {mode} failed: {done.stderr.strip() or done.stdout.strip()}")
    return result


def launch(server: Server) -> float:
    """Start the server. Returns the seconds until it has created a topic and acknowledged a record."""
    started = time.monotonic()
    server.node.launch()
    while True:
        try:
            replay("first", server.node, topic="first")
            return time.monotonic() - started
        except RuntimeError:  # A starting server may close the connection.
            if server.node.process.poll() is not None or time.monotonic() > started + TIMEOUT_S:
                raise


@contextmanager
def start(server: Server) -> Iterator[Round]:
    def run_round(seconds: float) -> tuple[float, Figures]:
        started, times = time.monotonic(), []
        while time.monotonic() < started + seconds:
            server.reset()
            times.append(launch(server))
        return time.monotonic() - started, {"start_ms": statistics.median(times) * 1e3}
    yield run_round
    if replay("verify", server.node, topic="first", requests=1)["records"] < 1:
        raise RuntimeError("the first record is missing")


@contextmanager
def idle(server: Server) -> Iterator[Round]:
    def run_round(seconds: float) -> tuple[float, Figures]:
        time.sleep(seconds)
        return seconds, {"private_mib": server.memory_mib("RssAnon")}
    yield run_round


@contextmanager
def produce(server: Server, *, records: int, size: int, partitions: int = 1, follow: bool = False, **options: int) -> Iterator[Round]:
    shape = {"partitions": partitions, "records": records, "size": size}
    acknowledged = 0

    def run_round(seconds: float) -> tuple[float, Figures]:
        nonlocal acknowledged
        flags = ("--follow", f"--offset={acknowledged}") if follow else ()
        result = replay("produce", server.node, *flags, seconds=seconds, **shape, **options)
        acknowledged += int(result["all"]) * records
        if server.disk_bytes() > DISK_LIMIT_BYTES:
            raise RuntimeError(f"retention does not keep up: the log is larger than {DISK_LIMIT_BYTES >> 30} GiB")
        count, prefix = result["requests"] * records, "delivered_" if follow else ""
        return result["seconds"], {
            "per_s": count / result["seconds"], "mb_per_s": count * size / 1e6 / result["seconds"],
            "cpu_us": result["server_cpu_s"] * 1e6 / count, "cpu_s_per_gb": result["server_cpu_s"] * 1e9 / (count * size),
            "p50_ms": result[prefix + "p50_us"] / 1e3, "p99_ms": result[prefix + "p99_us"] / 1e3,
            "peak_rss_mib": server.memory_mib("VmHWM")}

    if isinstance(server.node, Floor):
        yield run_round
        return
    replay("create", server.node, partitions=partitions)
    yield run_round
    retained_batches = RETENTION_BYTES // (BATCH_OVERHEAD_BYTES + records * (size + RECORD_OVERHEAD_BYTES))
    stored = replay("verify", server.node, requests=retained_batches, **shape)["records"]
    if stored != acknowledged:
        raise RuntimeError(f"{acknowledged} records were acknowledged, but {stored} were stored")


@contextmanager
def fetch(server: Server, max_bytes: int = 1 << 20) -> Iterator[Round]:
    shape = {"records": 148, "size": 100, "requests": 8000, "max-bytes": max_bytes}

    def run_round(seconds: float) -> tuple[float, Figures]:
        result = replay("fetch", server.node, seconds=seconds, connections=4, **shape)
        return result["seconds"], {"mb_per_s": result["answer_bytes"] / 1e6 / result["seconds"],
                                   "cpu_s_per_gb": result["server_cpu_s"] * 1e9 / result["answer_bytes"]}

    if not isinstance(server.node, Floor):
        replay("create", server.node)
    replay("produce", server.node, seconds=TIMEOUT_S, connections=4, depth=5, **shape)
    yield run_round
    if not isinstance(server.node, Floor) and replay("verify", server.node, **shape)["records"] != shape["requests"] * shape["records"]:
        raise RuntimeError("records are missing from the fetched topic")


@contextmanager
def heartbeat(server: Server) -> Iterator[Round]:
    def run_round(seconds: float) -> tuple[float, Figures]:
        assert members.stdout is not None
        print(seconds, file=members.stdin, flush=True)
        line = members.stdout.readline() if select.select([members.stdout], [], [], TIMEOUT_S)[0] else ""
        result = json.loads(line or "{}")
        if not result.get("requests"):
            raise RuntimeError("the heartbeats failed or timed out")
        return result["seconds"], {"per_s": result["requests"] / result["seconds"],
                                   "cpu_us": result["server_cpu_s"] * 1e6 / result["requests"]}

    with subprocess.Popen([GROUPS, server.node.address, str(server.pid), str(MEMBERS)], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          text=True) as members:
        try:
            yield run_round
        finally:
            members.kill()


BULK_ROWS = {"mb_per_s": Row("throughput", "MB/s", higher_is_better=True), "cpu_s_per_gb": Row("CPU per GB", "s")}
WORKLOADS = {
    "start": Workload("Start", start, {"start_ms": Row("time to the first acknowledged record", "ms")}, warms_jvm=False),
    "idle": Workload("Idle", idle, {"private_mib": Row("private memory", "MiB")}, warms_jvm=False, concurrent=True),
    "single": Workload("Produce, single records", partial(produce, records=1, size=100, connections=64), {
        "per_s": Row("throughput", "records/s", higher_is_better=True), "cpu_us": Row("CPU per record", "µs"),
        "p99_ms": Row("p99 latency", "ms"), "peak_rss_mib": Row("peak RSS", "MiB")}),
    "batches": Workload("Produce, 16 KiB batches", partial(produce, records=150, size=100, partitions=2, connections=4, depth=5), {
        **BULK_ROWS, "peak_rss_mib": Row("peak RSS", "MiB")}),
    "latency": Workload("Producer to consumer, 1,000 records/s", partial(produce, records=1, size=1000, rate=1000, follow=True), {
        "p50_ms": Row("median latency", "ms"), "p99_ms": Row("p99 latency", "ms"), "cpu_us": Row("CPU per record", "µs")}),
    "fetch": Workload("Fetch from the page cache", fetch, BULK_ROWS),
    "heartbeat": Workload(f"Heartbeat, {MEMBERS:,} members", heartbeat, {
        "per_s": Row("throughput", "requests/s", higher_is_better=True), "cpu_us": Row("CPU per request", "µs")}),
}
TRIALS = {
    "fetch-64k": Workload("Fetch by 64 KiB", partial(fetch, max_bytes=64 << 10), BULK_ROWS),
    "fetch-1m": Workload("Fetch by 1 MiB", fetch, BULK_ROWS),
    "produce-1m": Workload("Produce, 1 MB batches", partial(produce, records=950, size=1024, partitions=2, connections=2, depth=5), BULK_ROWS),
}
