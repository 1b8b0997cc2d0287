"""What clients see of a fixture, and the requests that make-fixtures and run-test share."""
import hashlib
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "lib"))
from batches import batch  # noqa: E402
from dohle import Node  # noqa: E402
from kmsg import Connection  # noqa: E402

# Nothing in a fixture may expire, however old it gets.
SETTINGS = {"log.retention.ms": -1, "offsets.retention.minutes": 2**31 - 1, "offsets.topic.num.partitions": 3,
            "group.initial.rebalance.delay.ms": 0}
# Producer state expires by record time, after 25 days at most, so the idempotent records are dated 2100.
FUTURE_MS = 4102444800000
GROUPS = ("classic", "consumer")
TOPIC, BROKER, GROUP = 2, 4, 32
DYNAMIC_SOURCES = (1, 2, 3, 8)


def until(condition: Callable[[], object], what: str) -> None:
    deadline = time.monotonic() + 30
    while not condition():
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        time.sleep(0.05)


def produce(client: Connection, topic: str, records: bytes, partition: int = 0) -> tuple[int, int]:
    """Error code and base offset."""
    data = [{"Name": topic, "PartitionData": [{"Index": partition, "Records": records}]}]
    result = client.ask("Produce", 8, {"Acks": -1, "TimeoutMs": 15000, "TopicData": data})["Responses"][0]["PartitionResponses"][0]
    return result["ErrorCode"], result["BaseOffset"]


def produce_idempotent(client: Connection, producer_id: int, sequence: int) -> tuple[int, int]:
    return produce(client, "idempotent", batch(pid=producer_id, producer_epoch=0, sequence=sequence, first_ms=FUTURE_MS))


def new_producer_id(client: Connection) -> int:
    for _ in range(600):
        response = client.ask("InitProducerId", 1, {"TransactionalId": None})
        if response["ErrorCode"] == 0:
            return int(response["ProducerId"])
        time.sleep(0.05)
    raise AssertionError(response)


def configs(client: Connection, kind: int, name: str) -> dict[str, str]:
    resource = {"ResourceType": kind, "ResourceName": name, "ConfigurationKeys": None}
    [result] = client.ask("DescribeConfigs", 4, {"Resources": [resource]})["Results"]
    assert result["ErrorCode"] == 0, result
    return {entry["Name"]: entry["Value"] for entry in result["Configs"] if entry["ConfigSource"] in DYNAMIC_SOURCES}


def list_offset(client: Connection, topic: str, partition: int, timestamp: int) -> int:
    wanted = [{"Name": topic, "Partitions": [{"PartitionIndex": partition, "Timestamp": timestamp}]}]
    result = client.ask("ListOffsets", 7, {"ReplicaId": -1, "Topics": wanted})["Topics"][0]["Partitions"][0]
    assert result["ErrorCode"] == 0, result
    return int(result["Offset"])


def topic_state(node: Node, client: Connection, topic: dict[str, Any]) -> dict[str, Any]:
    name, partitions = topic["Name"], range(len(topic["Partitions"]))
    lines = sorted(node.kcat("-C", "-t", name, "-e", "-q", "-Z", "-X", "check.crcs=true", "-X", "fetch.wait.max.ms=5",
                             "-f", r"%p %o %T %k %h %s\n").splitlines(keepends=True))
    return {"id": topic["TopicId"].hex(), "configs": configs(client, TOPIC, name),
            "start": [list_offset(client, name, p, -2) for p in partitions],
            "end": [list_offset(client, name, p, -1) for p in partitions],
            "by_time": [list_offset(client, name, p, 1700000004500) for p in partitions],
            "records": len(lines), "sha256": hashlib.sha256(b"".join(lines)).hexdigest()}


def committed(client: Connection, group: str) -> dict[str, str]:
    request = ("OffsetFetch", 7, {"GroupId": group, "Topics": None})
    until(lambda: client.ask(*request)["ErrorCode"] == 0, "the group coordinator")
    return {f"{topic['Name']}-{p['PartitionIndex']}": f"{p['CommittedOffset']} {p['Metadata']}"
            for topic in client.ask(*request)["Topics"] for p in topic["Partitions"]}


def observe(node: Node) -> dict[str, Any]:
    with Connection(node.port) as client:
        metadata = client.ask("Metadata", 12, {"Topics": None})
        until(lambda: client.ask("ListGroups", 5, {})["ErrorCode"] == 0, "the group coordinator")
        return {
            "cluster_id": metadata["ClusterId"],
            "topics": {t["Name"]: topic_state(node, client, t) for t in metadata["Topics"] if not t["IsInternal"]},
            "offsets": {group: committed(client, group) for group in GROUPS},
            "groups": {g["GroupId"]: g["GroupType"] for g in client.ask("ListGroups", 5, {})["Groups"]},
            "broker_configs": configs(client, BROKER, ""),
            "group_configs": configs(client, GROUP, "consumer"),
            "quotas": client.ask("DescribeClientQuotas", 0, {})["Entries"],
            "scram": {user["User"]: user["CredentialInfos"]
                      for user in client.ask("DescribeUserScramCredentials", 0, {"Users": None})["Results"]},
        }
