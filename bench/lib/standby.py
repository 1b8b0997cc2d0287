"""A mirror whose source is 60 ms away: the lag of a quiet topic, the bytes on the link, and the commands with many idle partitions.

The source has two brokers behind a proxy, and the mirror runs beside a standby of one node. Batches have random sizes around their mean, and no
producer id. The lag is the longest of several records, from the source's acknowledgement until the standby lists the offset.

Exits with 1 if a figure misses its target."""
import argparse
import contextlib
import os
import random
import subprocess
import time
from collections.abc import Callable, Iterator
from typing import Any

import batches
from dohle import DOHLE, ROOT, check_dohle, until
from link import Link
from mirror import running, wait_for_line
from nodes import Cluster
from topic_calls import errors_of, values_of
from topic_client import list_offsets, produce_errors

ROUND_TRIP_S, LAG_S, BYTES_PER_BYTE, COMMAND_S = 0.06, 1.0, 1.1, 3.0
GROUPS, PARTITIONS = 2000, 3000
Figures = Iterator[tuple[str, float, float]]  # A name, a value and its target.


def batch(size: int) -> bytes:
    return bytes(batches.batch(values=[bytes(size)], first_ms=int(time.time() * 1000)))


class Sites:
    def __init__(self, cleanup: contextlib.ExitStack) -> None:
        settings = {"offsets.topic.num.partitions": 1, "offsets.topic.replication.factor": 1}
        self.cleanup, self.link = cleanup, cleanup.enter_context(Link(ROUND_TRIP_S))
        self.source = cleanup.enter_context(Cluster(combined=["dohle"], brokers=["dohle"], settings=settings))
        self.addresses = [self.link.attach(node) for node in self.source.brokers]
        self.standby = cleanup.enter_context(Cluster(combined=["dohle"], settings=settings)).start()[1]
        self.source.start().create_topic("quiet", assignment=[[1]])
        self.options = ("--from", self.addresses[0], "-b", self.standby.address)

    def follow(self) -> None:
        wait_for_line(self.cleanup.enter_context(running(DOHLE, "mirror", "run", *self.options)), "mirrored: ")

    def copied(self, topic: str, partitions: int = 1) -> int:
        return sum(end for _, end in list_offsets(self.standby, topic, range(partitions)))

    def lag_s(self, goes_on: Callable[[], object]) -> float:
        lags: list[float] = []
        while not lags or goes_on():
            end = self.copied("quiet")
            produce_errors(self.source[1], "quiet", batch(100))
            began = time.monotonic()
            while self.copied("quiet") == end and time.monotonic() - began < 30:
                time.sleep(0.02)
            lags.append(time.monotonic() - began)
            time.sleep(random.random() * 0.3)
        return max(lags)


def backlog(sites: Sites, bytes_per_s: int, batch_bytes: int) -> Figures:
    """Eight partitions get what the link carries in eight seconds."""
    sites.source.create_topic("bulk", assignment=[[1]] * 8)
    sites.follow()
    sizes = [batch(random.randrange(batch_bytes // 2, batch_bytes * 3 // 2)) for _ in range(8)]
    written = random.choices(sizes, k=bytes_per_s // batch_bytes)
    sites.link.bytes_per_s, sites.link.carried, began = bytes_per_s, 0, time.monotonic()
    for data in written:
        produce_errors(sites.source[1], "bulk", data, range(8))
    name, size = f"a backlog at {bytes_per_s / 1e6:g} MB/s", 8 * sum(map(len, written))
    yield f"lag beside {name}, s", sites.lag_s(lambda: sites.copied("bulk", 8) < 8 * len(written)), LAG_S
    yield f"bytes per byte of {name} ({size / (time.monotonic() - began) / bytes_per_s:.0%} of the link)", sites.link.carried / size, BYTES_PER_BYTE


def steady(sites: Sites) -> Figures:
    sites.source.create_topic("steady", assignment=[[1]] * 4)
    sites.follow()
    data, sites.link.carried = batch(16000), 0
    for index in range(100):
        produce_errors(sites.source[1], "steady", data, [index % 4])
        time.sleep(0.1)
    until(lambda: sites.copied("steady", 4) == 100)
    yield "bytes per byte at ten batches a second", sites.link.carried / (100 * len(data)), BYTES_PER_BYTE


def slow_broker(sites: Sites) -> Figures:
    sites.source.create_topic("slow", assignment=[[2]])
    sites.follow()
    sites.link.extra_s[sites.addresses[1]], end = 3, time.monotonic() + 15
    yield "lag beside a broker that takes 3 s, s", sites.lag_s(lambda: produce_errors(sites.source[2], "slow", batch(100)) and time.monotonic() < end), LAG_S


def groups(sites: Sites) -> Figures:
    def commit() -> bool:
        offset = sites.copied("quiet")
        topics = [{"Name": "quiet", "Partitions": [{"PartitionIndex": 0, "CommittedOffset": offset}]}]
        with coordinator.connect() as connection:
            for index in range(GROUPS):
                connection.send("OffsetCommit", 8, {"GroupId": f"group-{index:04}", "Topics": topics})
            return all(errors <= {0} for errors in [errors_of(connection.receive()) for _ in range(GROUPS)])

    def committed(node: Any) -> object:
        return values_of(node.request("OffsetFetch", 7, {"GroupId": f"group-{GROUPS - 1}", "Topics": None}), "CommittedOffset")
    coordinator = sites.source[until(lambda: max(sites.source.request("FindCoordinator", 3, {"Key": "any"})["NodeId"], 0))]
    sites.follow()
    until(commit)
    end = time.monotonic() + 12
    yield f"lag beside {GROUPS:,} active groups, s", sites.lag_s(lambda: commit() and time.monotonic() < end), LAG_S
    began = time.monotonic()
    until(lambda: committed(sites.standby) == committed(coordinator))
    yield "lag of their offsets, s", time.monotonic() - began, 10


def idle(sites: Sites) -> Figures:
    data = batch(2000)
    for index in range(PARTITIONS // 100):
        sites.source.create_topic(f"idle-{index}", assignment=[[1 + index % 2]] * 100)
        for _ in range(8):
            produce_errors(sites.source[1 + index % 2], f"idle-{index}", data, range(100))
    check_dohle("mirror", "run", "--once", *sites.options)
    for command in (("status",), ("run", "--once"), ("promote", "--yes")):
        began = time.monotonic()
        check_dohle("mirror", *command, *sites.options)
        yield f"`{' '.join(command)}` with {PARTITIONS:,} idle partitions, s", time.monotonic() - began, COMMAND_S


PARTS: dict[str, Callable[[Sites], Figures]] = {
    "backlog": lambda sites: backlog(sites, 10**7, 100000), "slow-link": lambda sites: backlog(sites, 300000, 16000), "steady": steady,
    "slow-broker": slow_broker, "groups": groups, "idle": idle}


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="./dev bench standby", description=__doc__)
    parser.add_argument("--only", choices=PARTS, action="append")
    options, missed = parser.parse_args(words), False
    if "DOHLE" not in os.environ:
        subprocess.run(["make", "-s", "-C", ROOT, "build/dohle"], check=True)
    for part in options.only or PARTS:
        with contextlib.ExitStack() as cleanup:
            for name, value, target in PARTS[part](Sites(cleanup)):
                print(f"{name}: {value:.2f} (target: {target:g})", flush=True)
                missed |= value > target
    return int(missed)
