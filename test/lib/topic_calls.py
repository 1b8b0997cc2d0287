"""Builders for requests about the partitions of one topic. Each returns the arguments of Connection.ask()."""
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

Call = tuple[str, int, dict[str, Any]]


def create(topic: str, partitions: int = 1, configs: dict[str, Any] | None = None, *, replicas: int = 1,
           assignment: Sequence[list[int]] = (), version: int = 7, **fields: Any) -> Call:
    """`assignment` lists the replicas of each partition, in place of the two counts."""
    wanted = {"Name": topic, "NumPartitions": -1 if assignment else partitions, "ReplicationFactor": -1 if assignment else replicas,
              "Assignments": [{"PartitionIndex": i, "BrokerIds": ids} for i, ids in enumerate(assignment)],
              "Configs": [{"Name": name, "Value": str(value)} for name, value in (configs or {}).items()]}
    return "CreateTopics", version, {"Topics": [wanted], "timeoutMs": 60000, **fields}


def delete(topic: str) -> Call:
    return "DeleteTopics", 4, {"TopicNames": [topic], "TimeoutMs": 60000}


def produce(topic: str, records: dict[int, bytes], acks: int = 1, version: int = 9, **fields: Any) -> Call:
    data = [{"Index": p, "Records": batch} for p, batch in records.items()]
    return "Produce", version, {"Acks": acks, "TimeoutMs": 60000, "TopicData": [{"Name": topic, "PartitionData": data}], **fields}


def fetch(topic: str, partitions: Iterable[int], offset: int = 0, version: int = 11, max_bytes: int = 1 << 20, **fields: int) -> Call:
    wanted = [{"Partition": p, "FetchOffset": offset, "PartitionMaxBytes": max_bytes} for p in partitions]
    return "Fetch", version, {"MaxWaitMs": 0, "MinBytes": 1, "Topics": [{"Topic": topic, "Partitions": wanted}], **fields}


def list_offsets(topic: str, partitions: Iterable[int], timestamp: int, version: int = 7, **fields: int) -> Call:
    wanted = [{"PartitionIndex": p, "Timestamp": timestamp} for p in partitions]
    return "ListOffsets", version, {"ReplicaId": -1, "Topics": [{"Name": topic, "Partitions": wanted}], **fields}


def epoch_end(topic: str, partitions: Iterable[int]) -> Call:
    wanted = [{"Partition": p, "LeaderEpoch": 0} for p in partitions]
    return "OffsetForLeaderEpoch", 4, {"Topics": [{"Topic": topic, "Partitions": wanted}]}


def delete_records(topic: str, partitions: Iterable[int], offset: int) -> Call:
    wanted = [{"PartitionIndex": p, "Offset": offset} for p in partitions]
    return "DeleteRecords", 2, {"Topics": [{"Name": topic, "Partitions": wanted}], "TimeoutMs": 60000}


def describe_producers(topic: str, partitions: Iterable[int]) -> Call:
    return "DescribeProducers", 0, {"Topics": [{"Name": topic, "PartitionIndexes": list(partitions)}]}


def _walk(value: Any, name: str) -> Iterator[Any]:
    if isinstance(value, dict):
        if name in value:
            yield value[name]
        value = list(value.values())
    if isinstance(value, list):
        for child in value:
            yield from _walk(child, name)


def values_of(response: dict[str, Any], name: str) -> list[Any]:
    """The value of every field with this name, at any depth, in order."""
    return list(_walk(response, name))


def errors_of(response: dict[str, Any]) -> set[int]:
    return set(values_of(response, "ErrorCode")) - {0}
