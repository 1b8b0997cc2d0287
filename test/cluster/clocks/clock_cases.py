"""A cluster whose nodes' clocks can be set, and the cases that also run beside Apache Kafka."""
import contextlib
import re
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "lib"))
import preload
import problems
from batches import batch, record
from nodes import FAST_FAILOVER, Cluster, Member, wait_for
from replicas import EARLIEST, Partition

DAY_MS = 86400000
AHEAD_SECONDS = 30 * 86400
SETTINGS = {**FAST_FAILOVER, "log.initial.task.delay.ms": 1, "log.retention.check.interval.ms": 100, "log.cleaner.backoff.ms": 50,
            "offsets.retention.check.interval.ms": 100, "transaction.remove.expired.transaction.cleanup.interval.ms": 100,
            "offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1}
SEGMENT_PER_BATCH = {"internal.segment.bytes": 1024}


@contextlib.contextmanager
def started(**nodes: Any) -> Iterator[Cluster]:
    with Cluster(settings=SETTINGS, **nodes) as cluster:
        preloaded = preload.environment(Path(__file__).parents[1] / "health/clock_jump.c")
        for node in cluster.nodes:
            if node.kind == "dohle":
                node.settings = {"broker.session.timeout.ms": 600000, "replica.lag.time.max.ms": 600000}  # A pause must not move a leader.
                node.environment.update(preloaded, CLOCK_JUMP=f"{node.directory}.clock")
        yield cluster.start()


def set_clock(node: Member, seconds: int) -> None:
    link = node.directory.with_suffix(".new")
    link.symlink_to(str(seconds))
    link.replace(node.environment["CLOCK_JUMP"])


def await_warning(node: Member, direction: str) -> None:
    pattern = rf"the clock is \d+ s {direction} that of node .*{problems.see('clock-differs')}"
    wait_for("the warning", lambda: re.search(pattern, node.output(10**6)))


def correct_clock(node: Member) -> None:
    set_clock(node, 0)
    wait_for("agreement", lambda: "the clock no longer differs" in node.output(10**6))


def write(partition: Partition, leader: int, days_ago: int, key: bytes = b"k", value: bytes | None = b"v" * 600) -> None:
    partition.produce(leader, batch([record(value, key)], first_ms=int(time.time() * 1000) - days_ago * DAY_MS))


def await_retention(cluster: Cluster, name: str, replicas: list[int]) -> None:
    """The replicas delete a record that has really expired, and keep the next one."""
    partition = Partition(cluster, name, replicas, SEGMENT_PER_BATCH)
    write(partition, replicas[0], 8, b"expired")
    write(partition, replicas[0], 0, b"current")
    write(partition, replicas[0], 0)
    wait_for("retention", lambda: all(b"expired" not in partition.stored(node) for node in replicas))
    assert all(b"current" in partition.stored(node) for node in replicas) and partition.offset(replicas[0], EARLIEST) == (0, 1)


def leader_starts_with_a_wrong_clock(cluster: Cluster) -> None:
    partition = Partition(cluster, "restarted", [1, 2], SEGMENT_PER_BATCH)
    for _ in range(3):
        write(partition, 1, 0)
    cluster[1].stop()
    set_clock(cluster[1], AHEAD_SECONDS)
    cluster[1].start()
    partition.wait_state(1, 2, {1, 2})
    partition.lead(1, 1)
    await_warning(cluster[1], "ahead of")
    await_retention(cluster, "restarted-expiring", [1, 2])
    assert partition.offset(1, EARLIEST) == (0, 0) and partition.wait_identical(1, 2).count(b"v" * 600) == 3
    correct_clock(cluster[1])
