"""A node on a copy of test/golden/tiered, and a consumer made of single requests."""
import contextlib
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

import batches
from dohle import ROOT, Node, free_port
from kmsg import Connection
from nodes import wait_for
from tier_stores import new_store
import topic_client

GOLDEN = ROOT / "test/golden/tiered"
TOPICS = ("plain", "compressed")
NOT_READY = (3, 5, 6)
TRANSACTIONAL, CONTROL = 0x10, 0x20


class Record(NamedTuple):
    offset: int
    epoch: int
    timestamp: int
    key: bytes
    value: bytes


class Batch(NamedTuple):
    first: int
    last: int
    attributes: int
    producer: int
    records: list[Record]


def expected(topic: str, *outcomes: str) -> list[Record]:
    rows = [line.split("\t") for line in (GOLDEN / "records.txt").read_text().splitlines()[1:]]
    return [Record(int(row[2]), int(row[3]), int(row[4]), row[6].encode(), row[7].encode()) for row in rows if row[0] == topic and row[5] in outcomes]


def batches_of(data: bytes) -> Iterator[Batch]:
    """The batches must be whole and not compressed."""
    for batch in map(batches.Batch, batches.split(data)):
        records = [Record(each.offset, batch.epoch, each.timestamp, each.key or b"", each.value or b"") for each in batch.records()]
        yield Batch(batch.first, batch.last, batch.attributes, batch.producer, records)


def fetch(link: Connection, topic: str, offset: int, version: int = 11, max_bytes: int = 1 << 20, **fields: Any) -> Any:
    """The first response that has records or a lasting error."""
    def attempt() -> Any:
        part = topic_client.fetch(link, topic, 0, offset, version, max_bytes=max_bytes, **{"MaxWaitMs": 1000, **fields})
        return (part["Records"] or part["ErrorCode"] not in (0, *NOT_READY)) and part
    return wait_for(f"records of {topic} at {offset}", attempt)


def list_offsets(link: Connection, topic: str, timestamp: int, version: int = 11, partition: int = 0, **fields: Any) -> Any:
    request = {"ReplicaId": -1, **fields, "Topics": [{"Name": topic, "Partitions": [{"PartitionIndex": partition, "Timestamp": timestamp}]}]}

    def attempt() -> Any:
        (part,) = link.ask("ListOffsets", version, request)["Topics"][0]["Partitions"]
        return part["ErrorCode"] not in NOT_READY and part
    return wait_for(f"ListOffsets of {topic}", attempt)


def consume(link: Connection, topic: str, offset: int, end: int, isolation: int, max_bytes: int = 1 << 20) -> list[Record]:
    """Drops aborted transactions as the Java consumer does: by the list of each response alone."""
    found = []
    while offset < end:
        part = fetch(link, topic, offset, max_bytes=max_bytes, IsolationLevel=isolation)
        assert part["ErrorCode"] == 0, (topic, offset, part)
        pending = sorted((aborted["FirstOffset"], aborted["ProducerId"]) for aborted in part["AbortedTransactions"] or [])
        aborting = set()
        for batch in batches_of(part["Records"]):
            while pending and pending[0][0] <= batch.last:
                aborting.add(pending.pop(0)[1])
            if batch.attributes & CONTROL:
                aborting.discard(batch.producer)
            elif not (batch.attributes & TRANSACTIONAL and batch.producer in aborting):
                found += [record for record in batch.records if offset <= record.offset < end]
            offset = batch.last + 1
    return found


class GoldenNode(Node):  # type: ignore[misc]
    def __init__(self, settings: dict[str, object] | None = None) -> None:
        super().__init__()
        self.cleanup = contextlib.ExitStack()
        self.store = self.cleanup.enter_context(new_store())
        self.store.write_tree(GOLDEN / "bucket")
        self.copy = Path(self.directory) / "golden"
        shutil.copytree(GOLDEN / "data", self.copy / "data")
        lines = (GOLDEN / "server.properties").read_text().splitlines(keepends=True)
        (self.copy / "server.properties").write_text("".join(line for line in lines if not line.startswith("rsm.config.storage.")))
        self.options = ("--config", str(self.copy / "server.properties"))
        controller = f"127.0.0.1:{free_port()}"
        self.settings |= {"listeners": f"PLAINTEXT://{self.address},CONTROLLER://{controller}", "controller.quorum.voters": f"1@{controller}",
                          "log.dirs": self.copy / "data", **self.store.aiven_settings(),
                          "share.coordinator.state.topic.num.partitions": 1, "share.coordinator.state.topic.replication.factor": 1,
                          "share.coordinator.state.topic.min.isr": 1, **(settings or {})}

    def __exit__(self, *failure: object) -> None:
        with self.cleanup:
            super().__exit__(*failure)

    def key(self, topic: str, offset: int, suffix: str) -> str:
        (key,) = (key for key in self.store.objects(topic) if f"/{offset:020}-" in key and key.endswith(suffix))
        return str(key)

    def damage(self, key: str, change: Callable[[bytes], bytes] | None) -> None:
        """None deletes the object."""
        if change is None:
            self.store.delete(key)
        else:
            self.store.write(key, change(self.store.read(key)))

    def log_text(self) -> str:
        return Path(self.log.name).read_text()
