"""Kafka's own tools and clients with their default settings, on one node, beside a warm Kafka. Prints a Markdown table.
The rows for the cloud disk need root, FUSE and up to 16 GiB of memory."""
import argparse
import contextlib
import mmap
import os
import statistics
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from unittest import mock

import builds
import cloud
import cpu
import guard
import kafka
import loop_devices
import sections
import servers
import tables
import warmup
from client_loads import RECORDS_PER_BATCH, beside_cold_read, cold_seeks, consumer_tool, java_consumer, latency_tool, producer_tool, tools
from java_workloads import CLIENT
from servers import BASELINE, Server, Setup
from workloads import PROGRAMS, Load

SERVERS = ["default", "replicated", "kafka"]
HEADER = ["Figure", "Dohle default", "Limit set by syncs", "Dohle `replicated`", "Kafka default", "Ratio of defaults"]
IN_FLIGHT = 5  # The producer's max.in.flight.requests.per.connection.
BATCH_BYTES = 16 << 10  # Its batch.size.
SYNC_SAMPLES = 200
PAGE_BYTES, LARGE_BYTES, WRITERS, LARGE_SAMPLES = 4096, 1 << 20, 16, 8


@dataclass(frozen=True)
class Row:
    title: str
    load: Load
    per_sync: int = 0  # The most operations that one sync can cover. 0: syncs do not bound it.
    is_latency: bool = False  # In ms. Otherwise it is a rate.
    on_cloud_disk: bool = False
    request_bytes: int = 0  # Of a producer, which has IN_FLIGHT requests.


@dataclass(frozen=True)
class Disk:
    latency_s: float  # Of a durable overwrite of one page.
    operation_s: float  # For each of many such writes in flight.
    byte_s: float


def producer(partitions: int) -> Row:
    title = f"Producer tool, {partitions} partition{'s' * (partitions > 1)}, records/s"
    return Row(title, partial(producer_tool, partitions=partitions), IN_FLIGHT * partitions * RECORDS_PER_BATCH, request_bytes=partitions * BATCH_BYTES)


ROWS = {
    "produce-1": producer(1),
    "produce-6": producer(6),
    "recompress": Row("Producer tool, a topic that compresses with gzip, records/s", partial(producer_tool, partitions=6, codec="gzip")),
    "consume": Row("Consumer tool, records/s", consumer_tool),
    "commit-async": Row("`commitAsync` after each record, commits/s", partial(java_consumer, command="commit-async")),
    "commit-sync": Row("`commitSync` after each record, commits/s", partial(java_consumer, command="commit-sync"), 1),
    "latency": Row("End-to-end latency tool, mean, ms", latency_tool, 1, is_latency=True),
    "timestamps": Row("`offsetsForTimes`, lookups/s", partial(java_consumer, command="look-up")),
    "cold": Row("A producer beside a cold read, p99, ms", beside_cold_read, 1, is_latency=True),
    "cloud-produce": replace(producer(1), title="Cloud disk: producer tool, 1 partition, records/s", on_cloud_disk=True),
    "cloud-produce-6": replace(producer(6), title="Cloud disk: producer tool, 6 partitions, records/s", on_cloud_disk=True),
    "cloud-seeks": Row("Cloud disk: eight readers at random offsets, fetches/s", cold_seeks, on_cloud_disk=True),
}


def measure_disk(directory: Path) -> Disk:
    """With durable overwrites past the page cache, as the journal's commits are."""
    def timed(writer: int, size_bytes: int) -> float:
        started = time.monotonic()
        os.pwrite(descriptor, memoryview(aligned)[:size_bytes], writer * LARGE_BYTES)
        return time.monotonic() - started

    def side_by_side_s(size_bytes: int, samples: int) -> float:
        started = time.monotonic()
        list(pool.map(lambda writer: [timed(writer, size_bytes) for _ in range(samples)], range(WRITERS)))
        return (time.monotonic() - started) / (WRITERS * samples)

    aligned = mmap.mmap(-1, LARGE_BYTES)
    aligned.write(os.urandom(LARGE_BYTES))
    with tempfile.NamedTemporaryFile(dir=directory) as file, ThreadPoolExecutor(WRITERS) as pool:
        descriptor = os.open(file.name, os.O_WRONLY | os.O_DIRECT | os.O_DSYNC)
        try:
            side_by_side_s(LARGE_BYTES, 1)
            return Disk(statistics.median(timed(0, PAGE_BYTES) for _ in range(SYNC_SAMPLES)), side_by_side_s(PAGE_BYTES, SYNC_SAMPLES),
                        side_by_side_s(LARGE_BYTES, LARGE_SAMPLES) / LARGE_BYTES)
        finally:
            os.close(descriptor)


def limit(row: Row, disk: Disk) -> float:
    """A producer's request takes one operation in the journal, and its bytes are written again to the segments."""
    round_s = disk.latency_s
    if row.request_bytes:
        transfer_s = row.request_bytes * disk.byte_s
        round_s = max(round_s, IN_FLIGHT * (max(disk.operation_s, transfer_s) + transfer_s))
    return round_s * 1000 if row.is_latency else row.per_sync / round_s


def with_cost(run_round: warmup.Round, server: Server, seconds: float) -> warmup.Figures:
    before_s = cpu.process_s(server.pids)
    figures = run_round(seconds)
    return figures | {"cpu_us": (cpu.process_s(server.pids) - before_s) * 1e6 / max(figures["count"], 1)}


def measure(row: Row, running: dict[str, Server], options: argparse.Namespace) -> dict[str, tuple[float, bool]]:
    """The servers take turns. Returns the median of each, and whether it was warm. Kafka goes first, which also warms the clients."""
    rounds: dict[str, Callable[[float], warmup.Figures]] = {}
    history: dict[str, list[warmup.Figures]] = {}
    with contextlib.ExitStack() as stack:
        for name, server in sorted(running.items(), key=lambda item: item[0] != "kafka"):
            run_round = partial(with_cost, stack.enter_context(row.load(server)), server)
            run_round(0.1)  # Starts the client's JVM.
            meter = cpu.Meter(server.pids, [tools().process.pid, *CLIENT.pids])
            rounds[name] = partial(warmup.metered, run_round, meter)
            limit_s = options.warmup if name == "kafka" or not history else options.seconds
            history[name] = warmup.warm_up(rounds[name], meter.compilers, warmup.Plan(limit_s / 4, limit_s, 0, 0, warmup_round_s=options.seconds))
        results: dict[str, list[warmup.Figures]] = {name: [] for name in running}
        for name in options.rounds * list(running):
            running[name].sync()
            results[name].append(rounds[name](options.seconds))
    for server in running.values():
        server.sync()
    return {name: (statistics.median(figures["value"] for figures in result), warmup.stayed_warm(history[name], result)) for name, result in results.items()}


def cells(row: Row, results: dict[str, tuple[float, bool]], disk: Disk) -> list[str]:
    def cell(name: str) -> str:
        return tables.number(results[name][0]) + " †" * (not results[name][1]) if name in results else ""

    bound = tables.number(limit(row, disk)) if row.per_sync else ""
    ratio = ""
    if {"default", "kafka"} <= set(results):
        ratio = tables.number((results["default"][0] / results["kafka"][0]) ** (-1 if row.is_latency else 1), 2)
    return [cell("default"), bound, cell("replicated"), cell("kafka"), ratio, *[cell(BASELINE)] * (BASELINE in results)]


@contextlib.contextmanager
def started(options: argparse.Namespace, on_cloud_disk: bool) -> Iterator[dict[str, Server]]:
    chosen = servers.choose(options.servers, dict(word.split("=", 1) for word in options.set), options.small, options.baseline)
    with contextlib.ExitStack() as stack:
        directory = stack.enter_context(cloud.cloud_disk(Path(tempfile.mkdtemp(), "disk"))) if on_cloud_disk else Path(tempfile.gettempdir())
        for server in chosen.values():
            stack.callback(server.close)
            with mock.patch.object(tempfile, "tempdir", str(directory)):
                server.start(Setup(outruns_disk=True))
        yield chosen


def parse(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev bench clients", description=__doc__)
    parser.add_argument("rows", nargs="*", metavar="ROW", help=f"{', '.join(ROWS)} (default: all)")
    parser.add_argument("--servers", nargs="+", choices=SERVERS, default=SERVERS, help="Dohle in one of its two modes, or Kafka; put the rows first")
    parser.add_argument("--baseline", metavar="PATH", help="also measure another Dohle program in its default mode")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="a setting for all servers")
    parser.add_argument("--seconds", type=float, default=2, help="length of a round (default: 2)")
    parser.add_argument("--rounds", type=int, default=5, help="default: 5")
    parser.add_argument("--warmup", type=float, default=60, metavar="SECONDS", help="the longest warm-up of Kafka for each row (default: 60)")
    parser.add_argument("--small", action="store_true", help="little data, for a smoke run")
    sections.add_option(parser)
    options = parser.parse_args(words)
    options.rows = options.rows or list(ROWS)
    if unknown := [name for name in options.rows if name not in ROWS]:
        parser.error(f"unknown row {unknown[0]}")
    if not (0 < options.seconds <= 10 and options.rounds > 0 and 0 <= options.warmup <= 600):
        parser.error("--seconds must be above 0 and at most 10, --warmup from 0 to 600, and --rounds positive")
    if options.baseline and not (Path(options.baseline).is_file() and os.access(options.baseline, os.X_OK)):
        parser.error(f"{options.baseline} is not a program")
    if any("=" not in word for word in options.set):
        parser.error("--set needs KEY=VALUE")
    if options.publish and (options.small or options.set or options.servers != SERVERS):
        parser.error("--publish measures all servers with their defaults; leave out --small, --set and --servers")
    if reason := kafka.available() or (any(ROWS[name].on_cloud_disk for name in options.rows) and loop_devices.unavailable(["xfs"])):
        parser.error(reason)
    return options


def main(words: list[str]) -> int:
    options = parse(words)
    builds.make(PROGRAMS[0], *[cloud.DISK] * any(ROWS[name].on_cloud_disk for name in options.rows))
    if unknown := servers.unknown_setting([word.partition("=")[0] for word in options.set]):
        raise SystemExit(f"unknown setting {unknown}; see dohle config list")
    with guard.Guard():
        section = sections.Section("clients", HEADER, options.publish, ["Baseline"] * bool(options.baseline))
        for on_cloud_disk in (False, True):
            if not (rows := [ROWS[name] for name in options.rows if ROWS[name].on_cloud_disk == on_cloud_disk]):
                continue
            if on_cloud_disk:
                loop_devices.make_mounts_private()
            with started(options, on_cloud_disk) as running:
                for row in rows:
                    disk = measure_disk(next(iter(running.values())).directory.parent)
                    section.add([row.title], cells(row, measure(row, running, options), disk))
    return 0
