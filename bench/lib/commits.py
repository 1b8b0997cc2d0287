"""What durable acknowledgements cost: three nodes on three loop devices, replication factor 3, and librdkafka sending records of 1 KiB
at a fixed rate. Prints a Markdown table with a row for every combination of the options. Needs root. DOHLE=PATH selects the binary."""
import argparse
import contextlib
import itertools
import statistics
import subprocess
import sys
import time
import traceback
from collections.abc import Iterator
from dataclasses import dataclass
from functools import partial

import builds
import cpu
import guard
import kafka
import loop_devices
import sections
import servers
import tables
import warmup
from disks import Disk, Disks
from dohle import ROOT
from nodes import Cluster
from workloads import read_result

PRODUCER = "build/bench/producer"
RECORD_BYTES, NODES, DEVICE_BYTES = 1024, 3, 4 << 30
KAFKA_WARMUP_S = (40, 240)  # Least and most.
HEADER = ["File system", "Partitions", "Sync delay, ms", "Server", "Records/s", "Median, ms", "p99, ms", "First p99, ms", "Bytes written per byte",
          "Writes/s per device", "CPU per record, µs", "With kernel threads, µs", "Rounds dropped"]


@dataclass(frozen=True)
class Case:
    file_system: str
    partitions: int
    delay_ms: int
    server: str
    variant: str = ""  # Settings, as KEY=VALUE separated by spaces.

    def cells(self) -> list[str]:
        title = tables.SERVER_TITLES[self.server] + (f", `{self.variant}`" if self.variant else "")
        return [loop_devices.TITLES[self.file_system], f"{self.partitions:,}", str(self.delay_ms), title]


@contextlib.contextmanager
def running_cluster(case: Case, settings: list[str]) -> Iterator[tuple[Cluster, list[Disk]]]:
    """Kafka gets no dohle.* settings."""
    pairs = [setting.split("=", 1) for setting in [*settings, *case.variant.split()]]
    own: servers.Settings = {key: value for key, value in pairs if case.server != "kafka" or not key.startswith("dohle.")}
    with servers.new_cluster(case.server, NODES, own) as cluster, contextlib.ExitStack() as mounts:
        disks = Disks(cluster).all
        for disk in disks:
            mounts.enter_context(loop_devices.mounted(disk.path, case.file_system, DEVICE_BYTES))
        if case.delay_ms == 0:
            for node in cluster.nodes:
                del node.environment["LD_PRELOAD"]
        cluster.start().create_topic("t", case.partitions, NODES)
        yield cluster, disks


class Producer:
    """bench/producer.c."""

    def __init__(self, cluster: Cluster, case: Case, options: argparse.Namespace) -> None:
        command = [ROOT / PRODUCER, cluster.bootstrap, "t", case.partitions, options.rate, RECORD_BYTES, *options.client]
        self.process = subprocess.Popen([str(word) for word in command], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.pids, self.records = [node.process.pid for node in cluster.nodes], 0.0

    def run_round(self, seconds: float) -> warmup.Figures:
        before_s = cpu.process_s(self.pids)
        print(seconds, file=self.process.stdin, flush=True)
        result = read_result(self.process)
        self.records += result["count"]
        return {**result, "per_s": result["count"] / result["seconds"], "cpu_us": (cpu.process_s(self.pids) - before_s) * 1e6 / result["count"]}

    def close(self) -> None:
        self.process.kill()
        self.process.wait()


def measure(case: Case, options: argparse.Namespace) -> list[str]:
    """The figures of one row. The devices' counters also cover dropped rounds, and the writeback of what the rounds left unsynced."""
    least_s, most_s = KAFKA_WARMUP_S if case.server == "kafka" else (options.warmup, options.warmup)
    plan = warmup.Plan(least_s, most_s, options.seconds, options.rounds, retries=warmup.RetryBudget(options.retry_seconds))
    with running_cluster(case, options.set) as (cluster, disks), contextlib.closing(Producer(cluster, case, options)) as producer:
        read_result(producer.process)
        for disk in disks:
            disk.slow(case.delay_ms)
        meter, paths = cpu.Meter(producer.pids, []), [disk.path for disk in disks]
        run_round = partial(warmup.metered, producer.run_round, meter)
        first = run_round(options.first_seconds)
        history = warmup.warm_up(run_round, meter.compilers, plan)
        before, producer.records, started = loop_devices.written(paths), 0, time.monotonic()
        results = [warmup.quiet_round(run_round, plan) for _ in range(plan.rounds)]
        elapsed_s = time.monotonic() - started
        writes, size = (after - earlier for after, earlier in zip(loop_devices.written(paths), before, strict=True))
        rounds = [figures for figures, _ in results]
        disturbed = sum(figures["foreign_cores"] > warmup.MAX_FOREIGN_CORES for figures in rounds)
        remarks = [f"{disturbed} more disturbed"] * bool(disturbed) + ["not warm"] * (not warmup.stayed_warm(history, rounds))
        remarks += ["a replica left the ISR"] * bool(cluster.out_of_sync("t"))
    rate, median, p99, cost = (statistics.median(figures[key] for figures in rounds) for key in ("per_s", "p50_ms", "p99_ms", "cpu_us"))
    values = rate, median, p99, first["p99_ms"], size / NODES / (producer.records * RECORD_BYTES), writes / NODES / elapsed_s, cost
    total = tables.number(statistics.median(figures["total_cpu_us"] for figures in rounds)) if "total_cpu_us" in rounds[0] else ""
    return [*map(tables.number, values), total, "; ".join([str(sum(dropped for _, dropped in results)), *remarks])]


def parse(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev bench commits", description=__doc__)
    parser.add_argument("--file-systems", nargs="+", choices=list(loop_devices.MKFS), default=list(loop_devices.MKFS))
    parser.add_argument("--partitions", nargs="+", type=int, default=[1, 3, 30, 300, 3000], metavar="N", help="default: 1 3 30 300 3000")
    parser.add_argument("--sync-delays", nargs="+", type=int, default=[0], metavar="MS", help="added to every sync call (default: 0)")
    parser.add_argument("--servers", nargs="+", choices=servers.NAMES[:3], default=["default", "replicated"], help="default: default replicated")
    parser.add_argument("--variant", action="append", default=[], metavar="'KEY=VALUE ...'", help="adds rows for the default mode with these settings")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="a broker setting for all rows")
    parser.add_argument("--client", action="append", default=[], metavar="KEY=VALUE", help="a librdkafka setting")
    parser.add_argument("--rate", type=int, default=5000, help="records per second (default: 5000)")
    parser.add_argument("--seconds", type=float, default=10, help="length of a round (default: 10, so that each has a checkpoint of the journal)")
    parser.add_argument("--rounds", type=int, default=3, help="default: 3")
    parser.add_argument("--first-seconds", type=float, default=3, metavar="SECONDS", help="the start of the load, which has its own p99 (default: 3)")
    parser.add_argument("--warmup", type=float, default=0, metavar="SECONDS", help="of Dohle, after that (default: 0); Kafka runs until it is warm")
    parser.add_argument("--retry-seconds", type=float, default=30, metavar="SECONDS", help="for each row, to repeat disturbed rounds (default: 30)")
    sections.add_option(parser)
    options = parser.parse_args(words)
    if min(*options.partitions, options.rate, options.seconds, options.first_seconds, options.rounds) <= 0 or min(*options.sync_delays, options.warmup, options.retry_seconds) < 0:
        parser.error("--partitions, --rate, --seconds, --first-seconds and --rounds must be positive, and the other numbers 0 or more")
    settings = [*options.set, *(setting for variant in options.variant for setting in variant.split())]
    if not all("=" in setting for setting in [*settings, *options.client]):
        parser.error("expected settings as KEY=VALUE")
    if options.publish and (options.set or options.client or options.rate != parser.get_default("rate")):
        parser.error("the published table does not show --set, --client or --rate; leave them out, or --publish")
    if reason := loop_devices.unavailable(options.file_systems) or ("kafka" in options.servers and kafka.available()):
        parser.error(reason)
    builds.make(PRODUCER)
    if unknown := servers.unknown_setting([setting.partition("=")[0] for setting in settings]):
        parser.error(f"unknown setting {unknown}; see dohle config list")
    return options


def main(words: list[str]) -> int:
    options, failed = parse(words), False
    chosen = [(server, "") for server in options.servers] + [("default", variant) for variant in options.variant]
    section = sections.Section("commits", HEADER, options.publish)
    with guard.Guard():
        loop_devices.make_mounts_private()
        for file_system, partitions, delay_ms, server in itertools.product(options.file_systems, options.partitions, options.sync_delays, chosen):
            case = Case(file_system, partitions, delay_ms, *server)
            try:
                with contextlib.redirect_stdout(sys.stderr):  # A failed cluster prints its logs.
                    figures = measure(case, options)
            except Exception:  # The other rows are still worth measuring.
                traceback.print_exc()
                figures, failed = ["failed", *[""] * 8], True
            section.add(case.cells(), figures)
    return int(failed)
