"""The p99 of a small producer on the cloud disk, alone and beside each kind of background work. See cloud.py."""
import contextlib
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import loop_devices
import servers
import tables
from dohle import DOHLE
from nodes import Cluster, wait_for
from replicas import TOPIC, configure
from workloads import TIMEOUT_S, evict, replay

HEADER = ["Beside", "Server", "Alone, p99 ms", "Beside it, p99 ms", "Disk, MB/s"]
BULK = {"records": 16, "size": 1000, "requests": 25_000}  # 400 MB, which keep the disk busy for all rounds.
ROUND_S, ROUNDS = 0.8, 3
Work = Callable[[Cluster], contextlib.AbstractContextManager[None]]


def create(cluster: Cluster, topic: str, node: int, partitions: int = 1) -> None:
    cluster.create_topic(topic, assignment=[[node]] * partitions, configs={"retention.bytes": -1})
    request = {"ReplicaId": -1, "Topics": [{"Name": topic, "Partitions": [{"PartitionIndex": i, "Timestamp": -1} for i in range(partitions)]}]}
    wait_for("the leader", lambda: not any(p["ErrorCode"] for p in cluster[node].request("ListOffsets", 7, request)["Topics"][0]["Partitions"]))


@contextlib.contextmanager
def new_replica(cluster: Cluster) -> Iterator[None]:
    create(cluster, "moved", 2, 20)
    replay("produce", cluster[2], topic="moved", partitions=20, connections=20, depth=16, seconds=TIMEOUT_S, **BULK)
    cluster.request("AlterPartitionReassignments", 0, {"Topics": [{"Name": "moved", "Partitions": [
        {"PartitionIndex": index, "Replicas": [2, 1]} for index in range(20)]}]})
    wait_for("the copy", lambda: any(path.stat().st_size for path in cluster[1].directory.glob("moved-*/*.log")))
    yield
    wait_for("its end", lambda: not cluster.out_of_sync("moved"))


@contextlib.contextmanager
def cold_read(cluster: Cluster) -> Iterator[None]:
    create(cluster, "cold", 1)
    replay("produce", cluster[1], topic="cold", connections=8, depth=16, seconds=TIMEOUT_S, **BULK)
    evict(cluster[1].directory / "cold-0")
    with ThreadPoolExecutor(1) as pool:
        reading = pool.submit(replay, "scan", cluster[1], topic="cold", seconds=TIMEOUT_S, **BULK)
        yield
        reading.result()


@contextlib.contextmanager
def compaction(cluster: Cluster) -> Iterator[None]:
    """One key in a hundred is a duplicate, so nearly everything is written again."""
    create(cluster, "keyed", 1)
    lines = b"".join(b"%d:%s\n" % (key if key % 100 else 0, b"v" * 16_000) for key in range(26_000))
    subprocess.run([DOHLE, "produce", "keyed", "--key-separator", ":", "-b", cluster[1].address], input=lines, capture_output=True, check=True)
    loop_devices.written([cluster[1].directory])
    configure(cluster[1], TOPIC, "keyed", {"cleanup.policy": "compact"})
    wait_for("the cleaner", lambda: any(cluster[1].directory.glob("keyed-0/*.cleaned")))
    yield


WORK: dict[str, Work] = {"A new replica": new_replica, "A cold read": cold_read, "Compaction": compaction}


def measure(mode: str, disk: Path) -> Iterator[tuple[str, list[str]]]:
    """Only the first of the two nodes is on `disk`."""
    def p99_ms(seconds: float = ROUND_S) -> float:
        return statistics.median(replay("produce", cluster[1], topic="live", records=1, size=1000, rate=200, seconds=seconds)["p99_us"] / 1e3
                                 for _ in range(ROUNDS))

    with servers.new_cluster(mode, 2, {"min.insync.replicas": 1, "log.cleaner.backoff.ms": 500}) as cluster:
        cluster[1].directory = disk / "data"
        create(cluster.start(), "live", 1)
        replay("produce", cluster[1], topic="live", records=1, size=1000, seconds=20 if mode == "kafka" else 4)
        loop_devices.written([disk])
        alone_ms = p99_ms()
        for title, work in WORK.items():
            with work(cluster):
                before, started = loop_devices.transferred_bytes(disk), time.monotonic()
                beside_ms = p99_ms()
                mb_per_s = (loop_devices.transferred_bytes(disk) - before) / 1e6 / (time.monotonic() - started)
            yield title, [tables.number(value) for value in (alone_ms, beside_ms, mb_per_s)]
