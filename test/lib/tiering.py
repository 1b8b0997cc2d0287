"""A tiered topic as its clients, its operator and the store see it."""
import json
import time
import urllib.request
import uuid
from collections.abc import Iterator
from typing import Any

import batches
import kmsg
from nodes import wait_for
from tier_stores import Store
import topic_client

METADATA = "__remote_log_metadata"
EARLIEST, LATEST, LOCAL_START, HIGHEST_REMOTE = -2, -1, -4, -5
COPY_STARTED, COPY_FINISHED, DELETE_STARTED, DELETE_FINISHED = range(4)
OFFSET_OUT_OF_RANGE = 1
RETRIABLE = (3, 5, 6, 7, 9, 78)
PER_SEGMENT = 4  # Batches of one record, BATCH_BYTES each.
BATCH_BYTES = 250
SEGMENT_BYTES = PER_SEGMENT * BATCH_BYTES
TIERED = {"remote.storage.enable": "true", "internal.segment.bytes": SEGMENT_BYTES + 100, "local.retention.bytes": 1}


def settings(store: Store) -> dict[str, object]:
    return {**store.settings(), "remote.log.manager.task.interval.ms": 100, "log.retention.check.interval.ms": 50,
            "log.initial.task.delay.ms": 0, "rlmm.config.remote.log.metadata.topic.num.partitions": 1}


def values_of(records: bytes) -> Iterator[tuple[int, bytes]]:
    """The offset and value of each record of uncompressed batches."""
    for batch in map(batches.Batch, batches.split(records, 12)):
        yield from ((record.offset, record.value or b"") for record in batch.records())


class Broker:
    def __init__(self, port: int, http: str) -> None:
        self.port, self.http = port, http

    def ask(self, api: str, version: int, values: dict[str, Any]) -> Any:
        with kmsg.Connection(self.port, 120) as connection:
            return connection.ask(api, version, values)

    def get(self, path: str) -> str:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{self.http}{path}", timeout=120) as response:
            return str(response.read().decode())

    def metric(self, series: str) -> float:
        return next(float(line.rpartition(" ")[2]) for line in self.get("/metrics").splitlines() if line.startswith(f"dohle_{series} "))

    def create(self, name: str, configs: dict[str, object], partitions: int = 1) -> None:
        topic_client.create(self, name, partitions, configs)

    def delete(self, name: str) -> None:
        (result,) = self.ask("DeleteTopics", 5, {"TopicNames": [name], "TimeoutMs": 60000})["Responses"]
        assert result["ErrorCode"] == 0, result

    def configure(self, name: str, configs: dict[str, object], resource_type: int = 2) -> None:
        changes = [{"Name": key, "ConfigOperation": 0, "Value": str(value)} for key, value in configs.items()]
        resource = {"ResourceType": resource_type, "ResourceName": name, "Configs": changes}
        (result,) = self.ask("IncrementalAlterConfigs", 1, {"Resources": [resource]})["Responses"]
        assert result["ErrorCode"] == 0, result

    def remote_metadata(self, partition: int = 0) -> list[Any]:
        """The decoded records of one partition of the metadata topic."""
        names = ("RemoteLogSegmentMetadataRecord", "RemoteLogSegmentMetadataUpdateRecord")
        return [kmsg.decode(names[value[1]], 0, value[3:]) for _, value in Partition(self, METADATA, partition).read(0)]

    def states(self) -> list[list[int]]:
        """The states that each segment has gone through, without repetitions."""
        history: dict[object, dict[int, None]] = {}
        for record in self.remote_metadata():
            history.setdefault(record["RemoteLogSegmentId"]["Id"], {})[record["RemoteLogSegmentState"]] = None
        return [list(states) for states in history.values()]

    def write_metadata(self, *records: dict[str, Any], partition: int = 0) -> None:
        """In one batch, so that the broker applies them together."""
        values = []
        for record in records:
            update = record["RemoteLogSegmentState"] != COPY_STARTED
            name = "RemoteLogSegmentMetadataUpdateRecord" if update else "RemoteLogSegmentMetadataRecord"
            fields = {field["name"]: record[field["name"]] for field in kmsg.schema(name)["fields"]}
            values.append(bytes([1, update, 0]) + kmsg.encode(name, 0, fields))
        Partition(self, METADATA, partition).send(batches.batch(values=values, first_ms=now_ms()))


def now_ms() -> int:
    return int(time.time() * 1000)


class Partition:
    """Each record's value names its offset and `tag`, so that any record can be verified."""

    def __init__(self, broker: Broker, topic: str, index: int = 0) -> None:
        self.broker, self.topic, self.index, self.tag = broker, topic, index, uuid.uuid4().hex

    def value(self, offset: int) -> bytes:
        return f"{self.tag} {offset}".encode().ljust(BATCH_BYTES - 70)

    def retried(self, api: str, version: int, values: dict[str, Any], *path: str) -> Any:
        def attempt() -> Any:
            result = self.broker.ask(api, version, values)[path[0]][0][path[1]][0]
            return result["ErrorCode"] not in RETRIABLE and result
        return wait_for(f"{api} on {self.topic}-{self.index}", attempt)

    def try_send(self, batch: bytes, transactional_id: str | None = None) -> Any:
        topic = {"Name": self.topic, "PartitionData": [{"Index": self.index, "Records": batch}]}
        request = {"TransactionalId": transactional_id, "Acks": -1, "TimeoutMs": 100000, "TopicData": [topic]}
        return self.retried("Produce", 9, request, "Responses", "PartitionResponses")

    def send(self, batch: bytes, transactional_id: str | None = None) -> int:
        result = self.try_send(batch, transactional_id)
        assert result["ErrorCode"] == 0, result
        return int(result["BaseOffset"])

    def produce(self, count: int, timestamp_ms: int | None = None) -> None:
        first = self.offset(LATEST)
        for offset in range(first, first + count):
            assert self.send(batches.batch(values=[self.value(offset)], first_ms=timestamp_ms or now_ms())) == offset

    def offset(self, timestamp: int) -> int:
        topic = {"Name": self.topic, "Partitions": [{"PartitionIndex": self.index, "Timestamp": timestamp}]}
        result = self.retried("ListOffsets", 9, {"ReplicaId": -1, "Topics": [topic]}, "Topics", "Partitions")
        assert result["ErrorCode"] == 0, result
        return int(result["Offset"])

    def await_offset(self, timestamp: int, expected: int) -> None:
        try:
            wait_for(f"ListOffsets {timestamp} to be {expected}", lambda: self.offset(timestamp) == expected)
        except AssertionError as error:
            raise AssertionError(f"{error}, but it is {self.offset(timestamp)}: {self.status()}") from None

    def fetch(self, offset: int) -> Any:
        topic = {"Topic": self.topic, "Partitions": [{"Partition": self.index, "FetchOffset": offset, "PartitionMaxBytes": 1 << 20}]}
        return self.retried("Fetch", 12, {"MaxWaitMs": 100, "MinBytes": 1, "Topics": [topic]}, "Responses", "Partitions")

    def read(self, offset: int) -> list[tuple[int, bytes]]:
        found: list[tuple[int, bytes]] = []
        end, deadline = self.offset(LATEST), time.monotonic() + 120
        while offset < end:
            result = self.fetch(offset)
            assert result["ErrorCode"] == 0 and time.monotonic() < deadline, (offset, result)
            found += values_of(result["Records"] or b"")
            offset = found[-1][0] + 1 if found else offset
        return found

    def verify(self, start: int, end: int) -> None:
        assert self.offset(EARLIEST) == start
        assert self.read(start) == [(offset, self.value(offset)) for offset in range(start, end)]

    def delete_records(self, offset: int, timeout_ms: int = 100000) -> int:
        topic = {"Name": self.topic, "Partitions": [{"PartitionIndex": self.index, "Offset": offset}]}
        return int(self.broker.ask("DeleteRecords", 2, {"Topics": [topic], "TimeoutMs": timeout_ms})["Topics"][0]["Partitions"][0]["ErrorCode"])

    def explain(self) -> Any:
        return json.loads(self.broker.get(f"/explain/partition/{self.topic}/{self.index}"))

    def status(self) -> Any:
        return self.explain().get("tieredStorage", {})

    def await_problem(self, text: str, kind: str = "copyProblem") -> None:
        wait_for(f"{kind} to mention {text}", lambda: text in (self.status().get(kind) or ""))
