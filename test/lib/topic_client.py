"""Create, delete, write and read topics with single requests. topic_calls.py builds the requests.

`server` is an open Connection or Caller, or a Node, Member or Cluster, which gets a connection for each request.
create() and delete() return when all nodes have the change, unless settle=False. They cannot do that for an open connection.
"""
from collections.abc import Iterable
from typing import Any

import topic_calls
from kmsg import Connection


def ask(server: Any, api: str, version: int, request: dict[str, Any]) -> Any:
    if send := getattr(server, "request", None) or getattr(server, "ask", None):
        return send(api, version, request)
    with Connection(server.port) as connection:
        return connection.ask(api, version, request)


def wait_until_applied(server: Any) -> None:
    """A Node needs no barrier: it responds after it has sent a change to all its shards, and a new connection reaches a shard behind that."""
    if hasattr(server, "settle"):
        server.settle()


def try_create(server: Any, *arguments: Any, **options: Any) -> Any:
    """Takes the arguments of topic_calls.create(). Returns the topic's entry in the response."""
    (result,) = ask(server, *topic_calls.create(*arguments, **options))["Topics"]
    return result


def create(server: Any, *arguments: Any, settle: bool = True, **options: Any) -> Any:
    result = try_create(server, *arguments, **options)
    assert result["ErrorCode"] == 0, result
    if settle:
        wait_until_applied(server)
    return result


def delete(server: Any, topic: str, settle: bool = True) -> None:
    (result,) = ask(server, *topic_calls.delete(topic))["Responses"]
    assert result["ErrorCode"] == 0, result
    if settle:
        wait_until_applied(server)


def try_produce(server: Any, topic: str, records: bytes, partitions: Iterable[int] = (0,), acks: int = -1, version: int = 9, **fields: Any) -> Any:
    """Appends the same records to each partition. Returns the partitions' entries in the response."""
    data = dict.fromkeys(partitions, records)
    (result,) = ask(server, *topic_calls.produce(topic, data, acks, version, **fields))["Responses"]
    assert len(result["PartitionResponses"]) == len(data), result
    return result["PartitionResponses"]


def produce_errors(*arguments: Any, **options: Any) -> list[int]:
    """Takes the arguments of try_produce(). Returns each partition's error code."""
    return [partition["ErrorCode"] for partition in try_produce(*arguments, **options)]


def fetch(server: Any, topic: str, partition: int = 0, offset: int = 0, version: int = 11, **fields: Any) -> Any:
    """Returns the partition's entry in the response."""
    (result,) = ask(server, *topic_calls.fetch(topic, [partition], offset, version, **fields))["Responses"][0]["Partitions"]
    return result


def list_offsets(server: Any, topic: str, partitions: Iterable[int] = (0,), timestamp: int = -1, **options: int) -> list[tuple[int, int]]:
    """Returns each partition's error code and offset. The default timestamp asks for the end."""
    (result,) = ask(server, *topic_calls.list_offsets(topic, partitions, timestamp, **options))["Topics"]
    return [(partition["ErrorCode"], partition["Offset"]) for partition in result["Partitions"]]
