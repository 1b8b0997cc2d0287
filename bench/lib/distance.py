"""Three nodes and a client with a network delay between any two of them, at replication factor 3 and acks=all.
Prints a Markdown table. Needs root and /dev/net/tun. DOHLE=PATH selects the binary."""
import argparse
import contextlib
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import builds
import guard
import kafka
import sections
import servers
import tables
from dohle import ROOT
from java_workloads import CLIENT
from namespaces import CLIENTS, Namespaces
from nodes import Cluster
from workloads import PROGRAMS, replay

DELAY, DEVICE = "build/bench/packet_delay", "delay0"
NEAR, FAR = "10.78.0.1", "10.78.0.2"  # Nodes listen on the first, and are reached through the second.
# Kafka's default buffers would limit a follower to 64 KiB for each round trip.
AUTOTUNED_BUFFERS: servers.Settings = dict.fromkeys(("socket.send.buffer.bytes", "socket.receive.buffer.bytes", "replica.socket.receive.buffer.bytes"), -1)
SMALL, LARGE = {"records": 1, "size": 1000}, {"records": 950, "size": 1024, "depth": 5}
LOADS = {
    "lone": ("One request in flight: median, ms", SMALL),
    "pipelined": ("Five requests in flight: median, ms", SMALL | {"depth": 5}),
    "transaction": ("Commit of a transaction to three partitions: median, ms", {}),
    "one": ("1 MB batches to one partition, MB/s", LARGE),
    "twelve": ("1 MB batches to twelve partitions, MB/s", LARGE | {"partitions": 12, "connections": 12}),
}
KAFKA_WARMUP_S = 30


class DelayedNetwork(Namespaces):
    """All nodes share the new namespace of this process."""

    def __init__(self) -> None:
        super().__init__()
        self.ip(CLIENTS, f"tuntap add {DEVICE} mode tun", f"address add {NEAR} peer {FAR} dev {DEVICE}", f"link set {DEVICE} mtu 9000 txqueuelen 16384 up")
        Path("/proc/sys/net/ipv4/tcp_congestion_control").write_text("reno")  # Every kernel has it. It applies to this namespace.

    def add(self, host: int) -> str:
        return FAR

    def enter(self, host: int) -> list[str]:
        return []


@contextlib.contextmanager
def running_cluster(server: str, network: DelayedNetwork) -> Iterator[Cluster]:
    with servers.new_cluster(server, 3, AUTOTUNED_BUFFERS, network) as cluster:
        for node in cluster.nodes:
            node.settings.update({key: f"PLAINTEXT://{host}:{node.port},CONTROLLER://{host}:{node.controller_port}"
                                  for key, host in (("listeners", NEAR), ("advertised.listeners", FAR))})
        yield cluster.start()


def transactions(cluster: Cluster, seconds: float) -> float:
    """The median latency of one producer's commits, after a warm-up with many."""
    cluster.create_topic("transact", 3, 3)
    with CLIENT.connected(cluster, "transact"):
        CLIENT.run("transact", seconds, 16)
        return CLIENT.run("transact", seconds, 1)["p50_ms"]


def writes(cluster: Cluster, topic: str, shape: dict[str, int], seconds: float) -> float:
    """The median latency of single records, or the throughput of batches. The first node leads all partitions."""
    cluster.create_topic(topic, assignment=[[1, 2, 3]] * shape.get("partitions", 1))
    replay("produce", cluster[1], topic=topic, seconds=1, **shape)
    result = replay("produce", cluster[1], topic=topic, seconds=seconds, **shape)
    if cluster.out_of_sync(topic):
        raise RuntimeError("a replica left the ISR")
    if shape["records"] == 1:
        return result["p50_us"] / 1e3 or seconds * 1e3  # Without a response, the whole time.
    return result["requests"] * shape["records"] * shape["size"] / 1e6 / result["seconds"]


def measure(server: str, network: DelayedNetwork, options: argparse.Namespace) -> dict[str, float]:
    with running_cluster(server, network) as cluster:
        if server == "kafka":
            writes(cluster, "warmup", SMALL | {"partitions": 12, "connections": 120}, KAFKA_WARMUP_S)
        return {name: writes(cluster, name, shape, options.seconds) if shape else transactions(cluster, options.seconds)
                for name, (_, shape) in LOADS.items() if name in options.loads}


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="./dev bench distance", description=__doc__)
    parser.add_argument("--round-trip", type=int, default=30, metavar="MS", help="default: 30")
    parser.add_argument("--servers", nargs="+", choices=servers.NAMES[:3], default=["default", "kafka"], help="default: default kafka")
    parser.add_argument("--loads", nargs="+", choices=LOADS, default=list(LOADS), help="default: all")
    parser.add_argument("--seconds", type=float, default=8, help="length of each load (default: 8)")
    sections.add_option(parser)
    options = parser.parse_args(words)
    if min(options.round_trip, options.seconds) <= 0:
        parser.error("--round-trip and --seconds must be positive")
    if os.geteuid() != 0 or not Path("/dev/net/tun").exists():
        parser.error("the network delay needs root and /dev/net/tun")
    if ("kafka" in options.servers or "transaction" in options.loads) and (reason := kafka.available()):
        parser.error(f"Apache Kafka is not available ({reason})")
    builds.make(DELAY, PROGRAMS[0])
    section = sections.Section("distance", ["Figure", "Round trip, ms", *(tables.SERVER_TITLES[server] for server in options.servers)], options.publish)
    with guard.Guard(), contextlib.ExitStack() as stack:
        network = DelayedNetwork()
        stack.callback(stack.enter_context(subprocess.Popen([ROOT / DELAY, DEVICE, str(options.round_trip * 500)])).kill)
        columns = [measure(server, network, options) for server in options.servers]
    for name in columns[0]:
        section.add([LOADS[name][0], str(options.round_trip)], [tables.number(column[name]) for column in columns])
    return 0
