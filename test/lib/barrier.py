"""Wait until servers have applied the metadata log up to an offset. Tests call settle() on a Cluster, a Member or a Kafka.

It uses Kafka requests, because a scrape of the metrics would open the partitions' logs.
"""
from typing import Any

from dohle import until

CLUSTER_AUTHORIZATION_FAILED = 31


def applied_offset(connection: Any) -> int:
    """The end of the metadata that the server has, in Dohle on the connection's shard. A Kafka controller does not report it."""
    return connection.ask("ApiVersions", 3, {"ClientSoftwareName": "test", "ClientSoftwareVersion": "1"})["FinalizedFeaturesEpoch"] + 1


def high_watermark(connections: list[Any]) -> int:
    """Of the metadata log; 0 while it is unknown. A broker forwards the request to the active controller."""
    for connection in connections:
        response = connection.ask("DescribeQuorum", 0, {"Topics": [{"TopicName": "__cluster_metadata", "Partitions": [{"PartitionIndex": 0}]}]})
        if response["ErrorCode"] == CLUSTER_AUTHORIZATION_FAILED:  # Dohle's active controller applies a change before it responds.
            return max(map(applied_offset, connections))
        for topic in response["Topics"]:
            if topic["Partitions"][0]["ErrorCode"] == 0:
                return max(topic["Partitions"][0]["HighWatermark"], 0)
    return 0


def wait_for_offset(connection: Any, offset: int) -> None:
    until(lambda: applied_offset(connection) >= offset, f"{connection.socket.getpeername()} to apply the metadata log up to offset {offset}")


def wait_for_shards(connection: Any) -> None:
    """Returns when every shard of a Dohle broker has applied what one of them had.

    The first shard sends each change to the others, and a shard handles its messages in order. DescribeLogDirs visits every shard,
    even if it is denied. So after one request the change has been sent to all of them, and a second one arrives behind it.
    """
    for _ in range(2):
        connection.ask("DescribeLogDirs", 2, {"Topics": []})


def wait_for_kafka(connections: list[Any], offset: int, has_idle_records: bool) -> None:
    """A Kafka broker reports an offset once Metadata and DescribeConfigs show the change. Its replicas and ACLs follow before the next offset.

    So they can be waited for only if the controller appends records while it is idle. Kafka's does, and Dohle's by default does not.
    """
    for connection in connections:
        wait_for_offset(connection, offset)
    if has_idle_records:
        for connection, begun in [(connection, applied_offset(connection)) for connection in connections]:
            wait_for_offset(connection, begun + 1)
