"""Lets two brokers of an old Kafka release write logs as leaders and followers, and keeps their directories."""
import contextlib
import random
import time
from collections.abc import Collection
from pathlib import Path
from typing import Any, NamedTuple

import topic_client
from batches import batch, record
from nodes import READY_SECONDS, Cluster, Member, wait_for, zookeeper
from replicas import STEADY, TOPIC, configure
from topic_calls import errors_of

WITH_ZOOKEEPER = "2.8.2"
VERSIONS = (WITH_ZOOKEEPER, "3.3.2", "3.7.2", "3.9.0")
TRANSACTIONAL = 0x10
DEBUGGING_REPLICA = -2  # A follower responds to it too.

FORMAT, CODEC = "message.format.version", "compression.type"
V0, V1, V2 = {FORMAT: "0.9.0"}, {FORMAT: "0.10.2"}, {FORMAT: "2.8"}
COMPACT = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0"}
APPEND_TIME = {"message.timestamp.type": "LogAppendTime"}

# Each topic is written in three phases, and gets these configs before them.
Topics = dict[str, tuple[dict[str, str], ...]]
TOPICS: Topics = {"plain": ({}, {}, {}), "transactions": ({}, APPEND_TIME, {}), "compacted-transactions": (COMPACT, {}, {})}
OLD_FORMAT_TOPICS: Topics = {
    "v0": (V0, {CODEC: "snappy"}, {CODEC: "lz4"}),
    "v1": (V1, APPEND_TIME | {CODEC: "snappy"}, {CODEC: "lz4"}),
    "upgraded": (V0, V1, V2),
    "compacted-upgraded": (COMPACT | V0, V1, V2),
}


class Load(NamedTuple):
    batches: int  # For each topic and phase.
    value_bytes: int
    fetch_bytes: int  # A follower appends up to this much at once.
    segment_bytes: int
    index_interval_bytes: int


def topics_of(version: str) -> Topics:
    return OLD_FORMAT_TOPICS if version == WITH_ZOOKEEPER else TOPICS


def assign(cluster: Cluster, topics: Collection[str], replicas: list[int]) -> None:
    """Gives every topic these replicas, and waits until the first one serves as the leader."""
    wanted = [{"Name": topic, "Partitions": [{"PartitionIndex": 0, "Replicas": replicas}]} for topic in topics]
    assert not errors_of(cluster.request("AlterPartitionReassignments", 0, {"Topics": wanted}))

    def leads() -> bool:
        cluster.elect_preferred_leaders()
        return all(topic_client.list_offsets(cluster[replicas[0]], topic)[0][0] == 0 for topic in topics)
    wait_for(f"broker {replicas[0]} to lead", leads)


class Producer:
    """Writes batches of various sizes, some compressed, whose timestamps are out of order."""

    def __init__(self, topic: str, load: Load, seed: int) -> None:
        self.topic, self.load, self.random = topic, load, random.Random(f"{topic} {seed}")
        self.sequences = {7: 0, 8: 0} if "transactions" in topic else {}  # By producer ID.
        self.open: set[int] = set()

    def send(self, connection: Any, acks: int = 1) -> None:
        draw = self.random.randrange
        deltas = [draw(30) for _ in range(draw(1, 5))]
        # Compaction removes most records with the few frequent keys, and keeps the others.
        records = [record(b"x" * draw(self.load.value_bytes), b"%d" % draw(5 if draw(2) else 10**4), i, ms) for i, ms in enumerate(deltas)]
        first_ms, producer = int(time.time() * 1000) - 30, self.random.choice([-1, *self.sequences])
        header = {}
        if producer >= 0:
            header = {"attributes": TRANSACTIONAL, "pid": producer, "producer_epoch": 0, "sequence": self.sequences[producer]}
            self.sequences[producer] += len(records)
            self.open.add(producer)
        data = batch(records, first_ms=first_ms, max_ms=first_ms + max(deltas), compress=None if draw(3) else "gzip", **header)
        assert topic_client.produce_errors(connection, self.topic, data, acks=acks, TransactionalId="t" if header else None) == [0]

    def end_transaction(self, connection: Any, producer: int) -> None:
        self.open.remove(producer)
        marker = {"ProducerId": producer, "TransactionResult": self.random.random() < 0.6, "Topics": [{"Name": self.topic, "PartitionIndexes": [0]}]}
        assert not errors_of(connection.ask("WriteTxnMarkers", 1, {"Markers": [marker]}))

    def write_phase(self, leader: Member) -> None:
        """Returns when the follower has everything."""
        with leader.connect() as connection:
            for _ in range(self.load.batches):
                self.send(connection)
                if self.open and self.random.random() < 0.1:
                    self.end_transaction(connection, self.random.choice(sorted(self.open)))
            self.send(connection, acks=-1)
            for producer in sorted(self.open):
                self.end_transaction(connection, producer)


def is_compacted(node: Member, topic: str) -> bool:
    active = max((node.directory / f"{topic}-0").glob("*.log"))
    return f"{topic} 0 {int(active.stem)}" in (node.directory / "cleaner-offset-checkpoint").read_text().splitlines()


def write_topics(cluster: Cluster, version: str, load: Load, seed: int) -> None:
    topics, leader = topics_of(version), cluster[1]
    controller = cluster[leader.request("Metadata", 9, {"Topics": []})["ControllerId"]]
    for topic, phases in topics.items():
        topic_client.create(controller, topic, configs={"retention.ms": -1, **phases[0]}, assignment=[[1, 2]], settle=False)
    wait_for("the replicas", lambda: all(
        topic_client.list_offsets(node, topic, version=6, ReplicaId=DEBUGGING_REPLICA) == [(0, 0)] for node in cluster.nodes for topic in topics))
    producers = [Producer(topic, load, seed) for topic in topics]
    for phase in range(3):
        if phase == 2 and version != WITH_ZOOKEEPER:
            assign(cluster, topics, [2, 1])
            leader = cluster[2]
        for topic, phases in topics.items():
            if phase > 0 and phases[phase]:
                configure(leader, TOPIC, topic, phases[phase], settle=False)
        for producer in producers:
            producer.write_phase(leader)
    wait_for("compaction", lambda: all(is_compacted(node, topic) for node in cluster.nodes for topic in topics if "compacted" in topic))


def start_with_zookeeper(cluster: Cluster, address: str) -> None:
    cluster.settings |= {"zookeeper.connect": address, "zookeeper.connection.timeout.ms": READY_SECONDS * 1000, "zookeeper.session.timeout.ms": 60000,
                         "controlled.shutdown.enable": "false",
                         **dict.fromkeys(("process.roles", "node.id", "controller.listener.names", "controller.quorum.voters"))}
    for node in cluster.nodes:
        node.directory.mkdir()
        node.settings = {"broker.id": node.id}
        node.launch()

    def has_controller() -> bool:
        metadata = cluster[1].request("Metadata", 9, {"Topics": []})
        return metadata["ControllerId"] > 0 and len(metadata["Brokers"]) == 2
    wait_for("both brokers", has_controller, READY_SECONDS)


def write(version: str, load: Load, target: Path, seed: int = 1) -> None:
    """Leaves the directories of the stopped brokers in `target`, as node-1 and node-2. Without ZooKeeper, node 1 is also the controller."""
    kind = f"kafka-{version}"
    settings = STEADY | {"log.segment.bytes": load.segment_bytes, "log.index.interval.bytes": load.index_interval_bytes,
                         "replica.fetch.max.bytes": load.fetch_bytes, "replica.fetch.min.bytes": load.fetch_bytes // 2,
                         "log.cleaner.io.buffer.size": 2 * load.fetch_bytes, "log.segment.delete.delay.ms": 50, "broker.heartbeat.interval.ms": 500}
    with contextlib.ExitStack() as stack:
        if version == WITH_ZOOKEEPER:
            cluster = stack.enter_context(Cluster(brokers=[kind] * 2, settings=settings))
            start_with_zookeeper(cluster, stack.enter_context(zookeeper(cluster.directory, version)))
        else:
            cluster = stack.enter_context(Cluster(combined=[kind], brokers=[kind], settings=settings)).start()
        write_topics(cluster, version, load, seed)
        for node in reversed(cluster.nodes):
            node.stop()
            node.copy_directory(target / node.directory.name)
