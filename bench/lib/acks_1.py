"""The latency of acks=1 writes, and the failover times with and without acks=1 writers, for one or more programs. Needs root.

Each row has a new cluster of three nodes with default settings, and is the median of its rounds.
"""
import argparse
import contextlib
import functools
import itertools
import os
import statistics
import struct
import time
from collections.abc import Callable, Iterator
from unittest.mock import patch

import batches
import dohle
import kmsg
import nodes
import topic_calls
import topic_client
from namespaces import Namespaces
from nodes import SMALL, Cluster, Member, wait_for

WRITES = 2000
SETTLE_S = 3  # Until every node probes the others.
Figures = dict[str, float]


def record() -> bytes:
    return batches.batch(first_ms=int(time.time() * 1000))


def commits(node: Member) -> bool:
    return topic_client.produce_errors(node, "t", record(), [0], TimeoutMs=1000) == [0]


def latencies_ms(leader: Member, count: int) -> list[float]:
    """Of single records, one after another."""
    frame = kmsg.request_bytes("Produce", 9, topic_calls.produce("t", {0: record()}, 1)[2], 1)
    latencies = []
    with leader.connect() as connection:
        for _ in range(count):
            began = time.perf_counter()
            connection.socket.sendall(struct.pack(">i", len(frame)) + frame)
            response = connection.exactly(struct.unpack(">i", connection.exactly(4))[0])
            latencies.append((time.perf_counter() - began) * 1000)
            assert topic_calls.values_of(kmsg.response_of("Produce", 9, response)[1], "ErrorCode") == [0]
    return latencies


@contextlib.contextmanager
def partition(*, leader_is_controller: bool) -> Iterator[tuple[Cluster, list[Member]]]:
    """Yields the replicas of topic t. The active controller is the first or the second."""
    settings = {**dict.fromkeys([*SMALL, "dohle.shards"]), "min.insync.replicas": 2}
    with contextlib.closing(Namespaces()) as network, Cluster(combined=["dohle"] * 3, network=network, settings=settings) as cluster:
        active = cluster.start().active_controller()
        replicas = [node for node in cluster.nodes if node is not active]
        replicas.insert(0 if leader_is_controller else 1, active)
        cluster.create_topic("t", assignment=[[node.id for node in replicas]])
        wait_for("a write", lambda: commits(replicas[0]))
        time.sleep(SETTLE_S)
        yield cluster, replicas


def latency(*, pauses_follower: bool) -> Figures:
    with partition(leader_is_controller=False) as (_, (leader, _, follower)):
        if pauses_follower:
            follower.pause()
        first, *later = latencies_ms(leader, 1 + WRITES)
        if pauses_follower:
            follower.resume()
    case = "a paused follower" if pauses_follower else "healthy"
    return {f"{case}: first write (ms)": first, f"{case}: median (ms)": statistics.median(later),
            f"{case}: 99th percentile (ms)": statistics.quantiles(later, n=100)[98]}


def failover(fault: str, victim: str, acks: str) -> Figures:
    """The time until the next replica acknowledges an acks=all write."""
    with partition(leader_is_controller=victim == "the active controller") as (cluster, (leader, heir, _)):
        if acks == "1":
            latencies_ms(leader, 100)
            time.sleep(0.5)
        if fault == "silent loss":
            cluster.network.ip(leader.id, "link set eth0 down")
        began = time.monotonic()
        leader.kill()
        while not commits(heir):
            assert time.monotonic() - began < dohle.DEADLINE_SECONDS, "no failover"
            time.sleep(0.01)
        return {f"{fault} of {victim}, acks={acks} (s)": time.monotonic() - began}


def measurements(only: str | None) -> Iterator[Callable[[], Figures]]:
    if only != "failover":
        yield lambda: latency(pauses_follower=False)
        yield lambda: latency(pauses_follower=True)
    if only != "latency":
        for case in itertools.product(("kill -9", "silent loss"), ("a broker", "the active controller"), ("all", "1")):
            yield functools.partial(failover, *case)


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="./dev bench acks_1", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", nargs="*", metavar="PROGRAM", default=[dohle.DOHLE], help="a column for each (default: build/dohle)")
    parser.add_argument("--only", choices=("latency", "failover"))
    parser.add_argument("--rounds", type=int, default=1, help="of each row (default: 1)")
    options = parser.parse_intermixed_args(words)
    if options.rounds <= 0:
        parser.error("--rounds must be positive")
    if os.geteuid() != 0:
        parser.error("network namespaces need root")
    print(" " * 52, *(f"{os.path.basename(program):>16}" for program in options.programs))
    for measure in measurements(options.only):
        columns = []
        for program in map(os.path.abspath, options.programs):
            with patch.object(nodes, "DOHLE", program):
                columns.append([measure() for _ in range(options.rounds)])
        for row in columns[0][0]:
            print(f"{row:52}", *(f"{statistics.median(figures[row] for figures in rounds):16.2f}" for rounds in columns), flush=True)
    return 0
