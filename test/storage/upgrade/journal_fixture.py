"""A log directory with unreplayed journals, and its tiered store: how it is made and how it is read."""
import os
import tempfile
import time
from pathlib import Path
from typing import Any

import fixture_files
import large_commits
import state
from batches import batch
from crash import dohle, entries, journals
from dohle import DEADLINE_SECONDS, Node, find_files, until
from kmsg import Connection

TOPICS = {"tiered": 1, "plain": 4}
GROUP = "readers"


def node_in(top: Path, shards: int) -> Node:
    """Its log directory is top/data, and its store top/store."""
    return Node({**state.SETTINGS, "dohle.shards": shards, "dohle.journal.enable": "true", "dohle.journal.bytes": 1048576,
                 "dohle.tier.url": f"file://{top}/store", "remote.log.metadata.topic.num.partitions": 1,
                 "remote.log.manager.task.interval.ms": 100, "log.retention.check.interval.ms": 100, "log.initial.task.delay.ms": 1},
                data=str(top / "data"))


def append(client: Connection, topic: str, partition: int, value: bytes) -> int:
    """Returns the record's offset."""
    deadline = time.monotonic() + DEADLINE_SECONDS
    while (result := state.produce(client, topic, batch(values=[value], first_ms=1700000000000), partition))[0] != 0:
        assert time.monotonic() < deadline, result
        time.sleep(0.05)
    return int(result[1])


def commit(client: Connection, offset: int) -> bool:
    client.ask("FindCoordinator", 2, {"Key": GROUP})
    topics = [{"Name": "plain", "Partitions": [{"PartitionIndex": 0, "CommittedOffset": offset}]}]
    answer = client.ask("OffsetCommit", 9, {"GroupId": GROUP, "GenerationIdOrMemberEpoch": -1, "Topics": topics})
    return bool(answer["Topics"][0]["Partitions"][0]["ErrorCode"] == 0)


def observe(node: Node) -> dict[str, Any]:
    seen: dict[str, Any] = {
        topic: sorted(node.kcat("-C", "-t", topic, "-e", "-q", "-X", "fetch.wait.max.ms=20", "-f", "%p %o %s\n").decode().splitlines())
        for topic in TOPICS}
    with Connection(node.port, 120) as client:
        request = {"GroupId": GROUP, "Topics": [{"Name": "plain", "PartitionIndexes": [0]}]}
        until(lambda: client.ask("OffsetFetch", 5, request)["ErrorCode"] == 0, "the coordinator")
        seen["committed"] = client.ask("OffsetFetch", 5, request)["Topics"][0]["Partitions"][0]["CommittedOffset"]
    return seen


def fill(node: Node, client: Connection) -> None:
    tiered = ("remote.storage.enable=true", "internal.segment.bytes=2000", "local.retention.bytes=1", "retention.ms=-1")
    for topic, configs in (("tiered", tiered), ("plain", ("retention.ms=-1",))):
        options = [word for config in configs for word in ("--config", config)]
        created = dohle("topic", "create", topic, "--partitions", TOPICS[topic], *options, "-b", node.address)
        assert created.returncode == 0, created.stdout
    for i in range(13):
        append(client, "tiered", 0, b"remote %d " % i * 40)
    until(lambda: len(find_files(node.directory, "tiered-0/*.log")) == 1, "local retention")
    until(lambda: commit(client, 1), "the coordinator")
    for i in range(3):
        assert commit(client, 2 + i)
        for topic, count in TOPICS.items():
            for partition in range(count):
                append(client, topic, partition, b"journaled %d" % i)


def crash(top: Path) -> dict[str, Any]:
    """Kill a node, and cut from its segments what only the journals must have after a power failure. Returns what it served."""
    (top / "store").mkdir()
    with node_in(top, shards=4) as node, Connection(node.port, 120) as client:
        fill(node, client)
        seen = observe(node)
        node.kill()
    found = [entry for journal in journals(top / "data") for entry in entries(journal)]
    assert all(any(entries(journal)) for journal in journals(top / "data")), "a journal has no entries; run it again"
    topics = {segment.parent.name.rpartition("-")[0] for segment, _, _ in found}
    assert topics >= {*TOPICS, "__consumer_offsets"}, f"a checkpoint came first; run it again: {topics}"
    for segment, at, _ in reversed(found):
        os.truncate(segment, at)
    return seen


def record_journal(name: str) -> None:
    with tempfile.TemporaryDirectory() as top:
        fixture_files.save(name, crash(Path(top)), {folder: Path(top, folder) for folder in ("data", "store")})


def record_large_commit(name: str) -> None:
    """Only a large commit makes a journal of version 4."""
    with Node(large_commits.SETTINGS) as node:
        fixture_files.save(name, {"topic": large_commits.crash(node)}, {"data": Path(node.directory)})
