"""Every workload with its rows and targets, in the order of the published table."""
from dataclasses import dataclass, replace
from functools import partial

import bystander
import java_workloads
import lifecycle
from memory_limit import limited
from servers import KAFKA_SYNC, Setup
from shard_workloads import PARTITIONS, producers, shards
from workloads import MEMBERS, PACED_MB_PER_S, Load, cold, fetch, heartbeat, large_batches, paced_large_batches, produce, produce_with_readers

DOHLE = ("default", "replicated")
BROKERS = ("kafka", KAFKA_SYNC, *DOHLE)  # Kafka goes first: its long warm-up also warms the Java client.
WITH_FLOOR = (*BROKERS, "floor")
ONE_KAFKA = ("kafka", *DOHLE)  # For workloads that measure no appends.
EQUAL_DURABILITY = (("default", KAFKA_SYNC), ("replicated", "kafka"))
CLOUD_PRODUCERS_MB_PER_S = 75  # The target of the default mode on the cloud disk.
ONE_NODE, OWN_NODES = Setup(), Setup(nodes=0)


@dataclass(frozen=True)
class Target:
    server: str
    limit: float
    reference: str | None = None  # The limit is a multiple of this server's figure.


@dataclass(frozen=True)
class Row:
    label: str
    unit: str
    targets: tuple[Target, ...] = ()
    higher_is_better: bool = False


@dataclass(frozen=True)
class Workload:
    title: str
    load: Load
    rows: dict[str, Row]  # By figure. A workload without rows is only for `./dev bench try`.
    servers: tuple[str, ...] = BROKERS
    setup: Setup = ONE_NODE
    java: bool = False
    alternate: bool = False  # The servers take turns round by round. Not for loads that must keep the disk busy.
    floor_syncs: bool = False
    starts_baseline: bool = False  # The workload starts its own nodes, and does so with the server's program.
    rounds: int = 3
    round_s: float = 2
    warmup_s: float = 12  # Kafka's shortest warm-up, after the workloads before it; 0: no warm-up for any server.


def throughput(*targets: Target, unit: str = "MB/s") -> Row:
    return Row("throughput", unit, targets, higher_is_better=True)


def with_kernel(per: str = "record", unit: str = "µs") -> Row:
    return Row(f"CPU per {per} with kernel threads", unit)


def near_floor(server: str, share: float) -> dict[str, Row]:
    return {"mb_per_s": throughput(Target(server, share, "floor")), "cpu_s_per_gb": Row("CPU per GB", "s")}


def replication(name: str, title: str, tls: bool) -> dict[str, Workload]:
    load = partial(java_workloads.load, mode="stream", partitions=100)
    fixed = Workload(title, partial(load, amount=10_000), {
        "cpu_us": Row("CPU per record at 10,000/s", "µs", (Target("default", 0.45, "kafka"),) if tls else ()),
        "total_cpu_us": with_kernel("record at 10,000/s"),
        "peak_rss_mib": Row("peak RSS of a node", "MiB"),
    }, setup=Setup(3, tls), java=True, warmup_s=90)
    light = replace(fixed, load=partial(load, amount=500), warmup_s=12, round_s=4, rows={
        "cpu_us": Row("CPU per record at 500/s", "µs"), "total_cpu_us": with_kernel("record at 500/s"),
        "p99_ms": Row("end-to-end p99 at 500/s", "ms", (Target("default", 1, "kafka"),))})
    return {name: fixed, **({f"{name}-light": light} if tls else {}), f"{name}-max": replace(fixed, load=partial(load, amount=0), warmup_s=12, round_s=3, rows={
        "mb_per_s": Row("highest throughput", "MB/s", (Target("default", 1.5, "kafka"),), higher_is_better=True)})}


def sharded(title: str, load: Load, tls: bool = False) -> Workload:
    return Workload(title, partial(shards, load=load, tls=tls), {
        "busiest_ratio": Row("CPU per record, busiest thread", ""),
        "cost_ratio": Row("CPU per record, all threads", "")}, ("default",), OWN_NODES, starts_baseline=True)


def memory_limited(title: str, load: Load) -> Workload:
    return Workload(f"A memory limit over none, {title}", partial(limited, load=load), {
        "cost_ratio": Row("CPU per record", ""), "rate_ratio": throughput(unit="")}, ("default",), OWN_NODES, rounds=5, round_s=4)


single_records = partial(produce, records=1, size=100, connections=64)
transactions = partial(java_workloads.load, mode="transact", partitions=3)
WORKLOADS = {
    **replication("replication-tls", "Three nodes, TLS", tls=True),
    **replication("replication", "Three nodes, plaintext", tls=False),
    "tls": Workload("One node, TLS", partial(java_workloads.load, mode="stream", amount=50_000, partitions=2, batch_bytes=256 << 10), {
        "cpu_us": Row("CPU per record at 50,000/s", "µs"),
        "total_cpu_us": with_kernel("record at 50,000/s")}, setup=Setup(tls=True), java=True, warmup_s=40),
    "single": Workload("Produce, single records", single_records, {
        "per_s": throughput(unit="records/s"), "cpu_us": Row("CPU per record", "µs"),
        "total_cpu_us": with_kernel(), "p99_ms": Row("p99", "ms"), "peak_rss_mib": Row("peak RSS", "MiB"),
    }, WITH_FLOOR, alternate=True, round_s=1, warmup_s=25),
    "batches": Workload("Produce, 16 KiB batches", partial(produce, records=150, size=100, partitions=2, connections=4, depth=5, prefill=True), {
        "cpu_s_per_gb": Row("CPU per GB", "s"), "total_cpu_s_per_gb": with_kernel("GB", "s")}, round_s=3),
    "produce-1m": Workload("Produce, 1 MB batches", large_batches, {
        "mb_per_s": throughput(Target("default", 1.9, KAFKA_SYNC)),
        "cpu_s_per_gb": Row("CPU per GB", "s"),
        "total_cpu_s_per_gb": with_kernel("GB", "s")}, WITH_FLOOR, Setup(outruns_disk=True), floor_syncs=True, round_s=4),
    "produce-1m-paced": Workload(f"1 MB batches near {PACED_MB_PER_S} MB/s", paced_large_batches, {
        "p99_ms": Row("p99", "ms", (Target("default", 20),))}, WITH_FLOOR, floor_syncs=True, rounds=5),
    "fetch-64k": Workload("Fetch by 64 KiB", partial(fetch, max_bytes=64 << 10), near_floor("default", 0.85), (*ONE_KAFKA, "floor"),
                          alternate=True, round_s=1),
    "fetch-1m": Workload("Fetch by 1 MiB", partial(fetch, max_bytes=1 << 20), near_floor("default", 0.85), (*ONE_KAFKA, "floor"),
                         alternate=True, round_s=1),
    "latency": Workload("1,000 records/s", partial(produce, records=1, size=1000, rate=1000, flags=("--follow",)), {
        "p99_ms": Row("end-to-end p99", "ms", (Target("default", 2, "floor"),)),
        "cpu_us": Row("CPU per record", "µs"), "total_cpu_us": with_kernel()}, WITH_FLOOR, alternate=True, floor_syncs=True),
    "cold": Workload("Cold read", cold, {"mb_per_s": throughput(Target("default", 1.3, "kafka"))}),
    "heartbeat": Workload(f"Heartbeat, {MEMBERS:,} members", heartbeat, {"cpu_us": Row("CPU per request", "µs")}, ONE_KAFKA, alternate=True, round_s=1),
    # In this order: a single producer would need minutes to reach the JIT compiler's thresholds.
    "transactions-32": Workload("Transactions, 32 producers", partial(transactions, amount=32), {
        "cpu_us": Row("CPU each", "µs")}, java=True, round_s=1, warmup_s=20),
    "transactions": Workload("Transactions, 1 producer", partial(transactions, amount=1), {
        "mean_ms": Row("mean commit latency", "ms")}, java=True, round_s=1),
    "share": Workload("100 share consumers", partial(java_workloads.load, mode="share", amount=10_000, partitions=1), {
        "cpu_us": Row("CPU per record", "µs")}, java=True, round_s=1, warmup_s=20),
    "shards-small": sharded("Eight shards over one, small requests", partial(producers, rate=24_000, size=100, sticky=False)),
    "shards-tls": sharded("Eight shards over one, TLS batches", partial(producers, rate=24_000, size=1024, sticky=True), tls=True),
    "shards-pinned": sharded("Eight shards over one, a partition per connection", partial(single_records, partitions=PARTITIONS)),
    "limit-1m": memory_limited("1 MB batches", large_batches),
    "limit-single": memory_limited("single records", single_records),
    "start": Workload("Start", lifecycle.start, {"start_ms": Row("first acknowledged record", "ms"), "private_mib": Row("idle private memory", "MiB")},
                      ONE_KAFKA, OWN_NODES, round_s=0.5, warmup_s=0),
    "partitions": Workload("10,000 written partitions", lifecycle.partitions, {
        "stop_s": Row("clean stop", "s", (Target("default", 0.2, "kafka"),)),
        "recover_s": Row("all writable after kill -9", "s", (Target("default", 0.2, "kafka"),)),
    }, ONE_KAFKA, OWN_NODES, rounds=1, warmup_s=0),
    "waits": Workload("Expensive requests", lifecycle.waits, {
        "longest_ms": Row("longest wait of another client", "ms", (Target("default", bystander.TARGET_MS),)),
    }, ("default",), OWN_NODES, rounds=1, warmup_s=0),
    "produce-1m-read": Workload("1 MB batches with two readers", partial(produce_with_readers, readers=2, records=950, size=1024, rate=120), {},
                                ("floor",), floor_syncs=True),
    "replication-producer": Workload("Three nodes, one Java producer", java_workloads.default_producer, {}, DOHLE, Setup(3), java=True),
}
PUBLISHED = [name for name, workload in WORKLOADS.items() if workload.rows]
SHORT = [name for name in PUBLISHED if WORKLOADS[name].setup == ONE_NODE or name in ("start", "produce-1m")]
