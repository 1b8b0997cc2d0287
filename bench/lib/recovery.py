"""Sick disks in a cluster of three nodes with default settings. The figures are printed, not published.

full, hung, slow  How long acks=all writes fail or take longer than 500 ms after one node's disk fills, hangs or starts to
                  take 1.5 s for each sync. The node leads one partition and follows two. A full disk needs root.
healthy           Heavy load on healthy disks. Counts how often a node steps aside; the exit code is 1 unless it never does.
"""
import argparse
import contextlib
import itertools
import os
import re
import subprocess
import threading
import time
import urllib.request
from collections.abc import Callable

import batches
import guard
import kafka
from disks import Disk, Disks
from dohle import ROOT
from nodes import Cluster, Member, wait_for

# Each fault, and the seconds within which writes should resume.
FAULTS: dict[str, tuple[Callable[[Disk], None], int]] = {
    "full": (Disk.fill, 10), "hung": (Disk.hang, 30), "slow": (lambda disk: disk.slow(1500), 60)}
SLOW_WRITE_S = 0.5
CALM_S = 10  # Writes have resumed when all were fast for this long.
LIMIT_S = 120
ASSIGNMENT = [[1, 2, 3], [2, 3, 1], [3, 1, 2]]
SICK_LINE = re.compile(r'directory "[^"]*" is (?:full|hung|slow)|resigning as the active controller')
# Without these, an hour of load would fill the disk.
RETENTION = {"log.retention.bytes": 128 << 20, "log.segment.bytes": 64 << 20, "log.retention.check.interval.ms": 2000,
             "log.segment.delete.delay.ms": 1000, "log.initial.task.delay.ms": 0}


def new_cluster(controller: str, settings: dict[str, int]) -> Cluster:
    if controller == "kafka":
        return Cluster(controllers=["kafka"], brokers=["dohle"] * 3, settings=settings)
    return Cluster(combined=["dohle"] * 3, settings=settings)


class Writer(threading.Thread):
    """Writes one record after the other to a partition, with a timeout of a second."""

    def __init__(self, cluster: Cluster, partition: int) -> None:
        super().__init__(daemon=True)
        self.cluster, self.partition, self.running = cluster, partition, True
        self.acknowledged_at = 0.0
        self.resumed_at = 0.0  # When the last gap between acknowledgements of more than SLOW_WRITE_S ended.
        self.start()

    def write_to(self, leader: Member) -> None:
        with leader.connect(seconds=2) as connection:
            while self.running:
                data = [{"Index": self.partition, "Records": batches.batch(values=[bytes(1024)], first_ms=int(time.time() * 1000))}]
                response = connection.ask("Produce", 11, {"Acks": -1, "TimeoutMs": 1000, "TopicData": [{"Name": "t", "PartitionData": data}]})
                if response["Responses"][0]["PartitionResponses"][0]["ErrorCode"]:
                    return
                now = time.monotonic()
                if now - self.acknowledged_at > SLOW_WRITE_S:
                    self.resumed_at = now
                self.acknowledged_at = now
                time.sleep(0.01)

    def run(self) -> None:
        for node in itertools.takewhile(lambda _: self.running, itertools.cycle(self.cluster.brokers)):
            with contextlib.suppress(OSError, EOFError, KeyError):
                self.write_to(self.cluster[self.cluster.partitions("t", node)[self.partition]["LeaderId"]])
            time.sleep(0.05)

    def calm_for(self, seconds: float) -> bool:
        return self.acknowledged_at - self.resumed_at > seconds and time.monotonic() - self.acknowledged_at < SLOW_WRITE_S


def seconds_to_resume(fault: str, controller: str, active: bool) -> float | None:
    """`active` selects the node of the active controller. None: writes did not resume."""
    with new_cluster(controller, {}) as cluster, Disks(cluster, 256 if fault == "full" else None, cluster.brokers) as disks:
        cluster.start().create_topic("t", assignment=ASSIGNMENT, configs={"min.insync.replicas": 2})
        victim = next(node for node in cluster.brokers if (node is cluster.active_controller()) == active)
        writers = [Writer(cluster, partition) for partition in range(len(ASSIGNMENT))]
        try:
            wait_for("steady writes", lambda: all(writer.calm_for(1) for writer in writers))
            FAULTS[fault][0](disks[victim])
            began = time.monotonic()
            while time.monotonic() - began < LIMIT_S:
                time.sleep(0.1)
                if time.monotonic() - began > CALM_S and all(writer.calm_for(CALM_S) for writer in writers):
                    return max(0, *(writer.resumed_at - began for writer in writers))
            return None
        finally:
            for writer in writers:
                writer.running = False


def measure_fault(fault: str, controller: str) -> bool:
    """Returns whether the target was met."""
    target, met = FAULTS[fault][1], True
    for active in (False, True) if controller == "dohle" else (False,):
        seconds = seconds_to_resume(fault, controller, active)
        outcome = f"do not resume within {LIMIT_S} s" if seconds is None else f"resume after {seconds:.1f} s"
        print(f"{fault} disk of {'the active controller' if active else 'a broker'}: acks=all writes {outcome} (target {target} s)", flush=True)
        met = met and seconds is not None and seconds <= target
    return met


def total(cluster: Cluster, series: str) -> float:
    pages = (urllib.request.urlopen(f"http://{node.http}/metrics", timeout=60).read().decode() for node in cluster.brokers)
    return sum(float(value) for page in pages for value in re.findall(rf"^dohle_{re.escape(series)} (\S+)$", page, re.MULTILINE))


def feed(cluster: Cluster, seconds: float, megabytes_per_s: float) -> None:
    """One idempotent producer of 1 KiB records and one consumer."""
    block = b"".join(os.urandom(512).hex().encode()[1:] + b"\n" for _ in range(1024))
    kcat = ["kcat", "-b", cluster.bootstrap, "-t", "t", "-q"]
    with subprocess.Popen([*kcat, "-C", "-f", ""], stdout=subprocess.DEVNULL) as consumer, \
            subprocess.Popen([*kcat, "-P", "-X", "enable.idempotence=true", "-X", "linger.ms=10"], stdin=subprocess.PIPE) as producer:
        assert producer.stdin
        began = time.monotonic()
        try:
            for count in itertools.takewhile(lambda _: time.monotonic() - began < seconds, itertools.count(1)):
                producer.stdin.write(block)
                time.sleep(max(0, began + count * len(block) / 1e6 / megabytes_per_s - time.monotonic()))
        finally:
            consumer.kill()
    assert producer.returncode == 0, "the producer failed"


def measure_healthy(controller: str, seconds: float, megabytes_per_s: float) -> bool:
    """Returns whether no node stepped aside."""
    with new_cluster(controller, RETENTION) as cluster:
        cluster.start().create_topic("t", assignment=ASSIGNMENT * 2, configs={"min.insync.replicas": 2})
        epoch = wait_for("a quorum", cluster.quorum)["LeaderEpoch"]
        feed(cluster, seconds, megabytes_per_s)
        lines = [line for node in cluster.brokers for line in node.log.read_text().splitlines() if SICK_LINE.search(line)]
        leader_changes = sum(partition["LeaderEpoch"] for partition in cluster.partitions("t"))
        elections = wait_for("a quorum", cluster.quorum)["LeaderEpoch"] - epoch
        shrinks, syncs = total(cluster, "isr_shrinks_total"), total(cluster, "log_sync_duration_seconds_count")
        slow_syncs = syncs - total(cluster, 'log_sync_duration_seconds_bucket{le="0.5"}')
        print(*lines[:20], f"healthy load for {seconds:.0f} s at {total(cluster, 'produced_bytes_total') / seconds / 1e6:.0f} MB/s: "
              f"{len(lines)} steps aside, {leader_changes} leader changes, {shrinks:.0f} ISR shrinks, {elections} controller elections; "
              f"{slow_syncs:.0f} of {syncs:.0f} syncs took more than 500 ms", sep="\n", flush=True)
        return not (lines or leader_changes or shrinks or elections)


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="./dev bench recovery", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", metavar="NAME", help="full, hung, slow or healthy (default: the first three)")
    parser.add_argument("--controller", choices=("dohle", "kafka"), default="dohle", help="three combined nodes, or Apache Kafka's controller")
    parser.add_argument("--seconds", type=float, default=3600, help="of the healthy load (default: 3600)")
    parser.add_argument("--rate", type=float, default=float("inf"), metavar="MB_PER_S", help="of the healthy load (default: unlimited)")
    options = parser.parse_args(words)
    if unknown := set(options.names) - {*FAULTS, "healthy"}:
        parser.error(f"unknown measurement {min(unknown)}; choose from {', '.join(FAULTS)}, healthy")
    if options.seconds <= 0 or options.rate <= 0:
        parser.error("--seconds and --rate must be positive")
    if options.controller == "kafka" and (reason := kafka.available()):
        parser.error(f"Apache Kafka is not available ({reason})")
    if "DOHLE" not in os.environ:
        subprocess.run(["make", "-s", f"-j{os.cpu_count()}", "build/dohle"], cwd=ROOT, check=True)
    with guard.Guard():
        met = [measure_healthy(options.controller, options.seconds, options.rate) if name == "healthy" else measure_fault(name, options.controller)
               for name in options.names or FAULTS]
    return int(not all(met))
