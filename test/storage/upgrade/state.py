"""What clients see of a fixture, and the requests that the recorders and the cases share."""
from __future__ import annotations

import hashlib
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from batches import batch
from config_client import BROKER, GROUP, TOPIC, describe
from dohle import DEADLINE_SECONDS, Node, check_dohle, until
from kmsg import Connection
from nodes import Cluster, wait_for
from topic_client import list_offsets, try_produce

# Nothing in a fixture may expire, however old it gets.
SETTINGS = {"log.retention.ms": -1, "offsets.retention.minutes": 2**31 - 1, "offsets.topic.num.partitions": 3,
            "group.initial.rebalance.delay.ms": 0}
# Producer state expires by record time, after 25 days at most, so the idempotent records are dated 2100.
FUTURE_MS = 4102444800000
GROUPS = ("classic", "consumer")
DYNAMIC_SOURCES = (1, 2, 3, 8)
# A cluster's additions. Leaders stay where they are.
CLUSTER_SETTINGS = {**SETTINGS, "auto.leader.rebalance.enable": "false", "log.cleaner.backoff.ms": 500, "super.users": "User:ANONYMOUS",
                    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
# The topic is not known yet, another broker is the leader or coordinator, it is loading, or a transaction is still ending.
TRY_AGAIN = {3, 5, 6, 14, 15, 16, 51, 78}


def error_codes(value: object) -> set[int]:
    if isinstance(value, dict):
        return {code for key, item in value.items() for code in ({item} if key.endswith("ErrorCode") else error_codes(item))}
    return {code for item in value for code in error_codes(item)} if isinstance(value, list) else set()


class ClusterClient:
    """Has the interface of Connection, and sends each request to the brokers in turn until one accepts it."""

    def __init__(self, cluster: Cluster) -> None:
        self.connections = [node.connect(seconds=120) for node in cluster.brokers]

    def ask(self, api: str, version: int, values: dict[str, Any]) -> dict[str, Any]:
        if api == "ListGroups":
            lists = [connection.ask(api, version, values) for connection in self.connections]
            return {"ErrorCode": max(each["ErrorCode"] for each in lists), "Groups": [group for each in lists for group in each["Groups"]]}
        return wait_for(f"a broker to accept {api}", lambda: next((
            response for connection in self.connections
            if not error_codes(response := connection.ask(api, version, values)) & TRY_AGAIN), None))

    def __enter__(self) -> ClusterClient:
        return self

    def __exit__(self, *unused: object) -> None:
        for connection in self.connections:
            connection.close()


def connect(server: Node | Cluster) -> Connection | ClusterClient:
    return ClusterClient(server) if isinstance(server, Cluster) else Connection(server.port)


def produce(client: Connection, topic: str, records: bytes, partition: int = 0, transactional_id: str | None = None) -> tuple[int, int]:
    """Error code and base offset."""
    (result,) = try_produce(client, topic, records, [partition], version=8, TransactionalId=transactional_id)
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


def init_transactions(client: ClusterClient, transactional_id: str) -> dict[str, Any]:
    """Aborts the ID's open transaction, if any. Returns the fields that identify the new producer."""
    client.ask("FindCoordinator", 2, {"Key": transactional_id, "KeyType": 1})
    response = client.ask("InitProducerId", 1, {"TransactionalId": transactional_id, "TransactionTimeoutMs": 900000})
    assert response["ErrorCode"] == 0, response
    return {"TransactionalId": transactional_id, "ProducerId": response["ProducerId"], "ProducerEpoch": response["ProducerEpoch"]}


def abort_open_transaction(cluster: Cluster) -> None:
    """Its timeout may already have done that."""
    with ClusterClient(cluster) as client:
        init_transactions(client, "open")


def transact(client: ClusterClient, transactional_id: str, topic: str, outcome: str) -> None:
    """Writes `outcome` as a record and, with an offset of the group "classic", commits it, aborts it or leaves it open."""
    producer = init_transactions(client, transactional_id)
    added = {f"V3AndBelow{name}": value for name, value in {**producer, "Topics": [{"Name": topic, "Partitions": [0]}]}.items()}
    assert error_codes(client.ask("AddPartitionsToTxn", 3, added)) == {0}
    records = batch(values=[outcome.encode()], attributes=0x10, pid=producer["ProducerId"], producer_epoch=producer["ProducerEpoch"], sequence=0)
    error, offset = produce(client, topic, records, 0, transactional_id)
    assert error == 0
    offsets = [{"Name": topic, "Partitions": [{"PartitionIndex": 0, "CommittedOffset": offset, "CommittedMetadata": outcome}]}]
    assert error_codes(client.ask("AddOffsetsToTxn", 2, {**producer, "GroupId": "classic"})) == {0}
    assert error_codes(client.ask("TxnOffsetCommit", 2, {**producer, "GroupId": "classic", "Topics": offsets})) == {0}
    if outcome != "open":
        assert error_codes(client.ask("EndTxn", 2, {**producer, "Committed": outcome == "commit"})) == {0}
        init_transactions(client, transactional_id)  # Succeeds once the markers are written.


def configs(client: Connection, kind: int, name: str) -> dict[str, str]:
    return {key: entry["Value"] for key, entry in describe(client, kind, name).items() if entry["ConfigSource"] in DYNAMIC_SOURCES}


def list_offset(client: Connection, topic: str, partition: int, timestamp: int) -> int:
    ((error, offset),) = list_offsets(client, topic, [partition], timestamp)
    assert error == 0, (topic, partition, error)
    return offset


def read(server: Node | Cluster, topic: str) -> list[bytes]:
    """A line for each record that a read_committed consumer gets."""
    return sorted(server.kcat("-C", "-t", topic, "-e", "-q", "-Z", "-X", "check.crcs=true", "-X", "fetch.wait.max.ms=5",
                              "-f", r"%p %o %T %k %h %s\n").splitlines(keepends=True))


def topic_state(client: Connection, topic: dict[str, Any], lines: list[bytes]) -> dict[str, Any]:
    name, partitions = topic["Name"], range(len(topic["Partitions"]))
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


def acls(client: ClusterClient) -> list[str]:
    everything = {"ResourceTypeFilter": 1, "ResourceNameFilter": None, "PatternTypeFilter": 1, "PrincipalFilter": None,
                  "HostFilter": None, "Operation": 1, "PermissionType": 1}
    return sorted(" ".join(map(str, [resource["ResourceType"], resource["ResourceName"], resource["PatternType"], *acl.values()]))
                  for resource in client.ask("DescribeAcls", 3, everything)["Resources"] for acl in resource["Acls"])


def observe(node: Node | Cluster) -> dict[str, Any]:
    with connect(node) as client, ThreadPoolExecutor(16) as pool:  # kcat spends most of its time waiting.
        metadata = client.ask("Metadata", 12, {"Topics": None})
        topics = [(topic, pool.submit(read, node, topic["Name"])) for topic in metadata["Topics"] if not topic["IsInternal"]]
        until(lambda: client.ask("ListGroups", 5, {})["ErrorCode"] == 0, "the group coordinator")
        return {
            **({"acls": acls(client)} if isinstance(client, ClusterClient) else {}),
            "cluster_id": metadata["ClusterId"],
            "topics": {topic["Name"]: topic_state(client, topic, lines.result()) for topic, lines in topics},
            "offsets": {group: committed(client, group) for group in GROUPS},
            "groups": {g["GroupId"]: g["GroupType"] for g in client.ask("ListGroups", 5, {})["Groups"]},
            "broker_configs": configs(client, BROKER, ""),
            "group_configs": configs(client, GROUP, "consumer"),
            "quotas": client.ask("DescribeClientQuotas", 0, {})["Entries"],
            "scram": {user["User"]: user["CredentialInfos"]
                      for user in client.ask("DescribeUserScramCredentials", 0, {"Users": None})["Results"]},
        }


def compare(seen: Any, expected: Any, path: str = "state") -> None:
    """Names the first place that differs."""
    if isinstance(expected, dict) and seen.keys() == expected.keys():
        for key in expected:
            compare(seen[key], expected[key], f"{path}.{key}")
    assert seen == expected, f"{path}: {seen}, expected {expected}"


def dohle_at(server: Cluster, *arguments: object, status: int = 0) -> str:
    """Runs a command for this cluster. Returns its output, once all nodes know what it has changed."""
    done = check_dohle(*arguments, "-b", server.bootstrap, "--timeout", DEADLINE_SECONDS, status=status)
    server.settle()
    return str(done.stdout)


def shut_down(*clusters: Cluster) -> None:
    running = [node for cluster in clusters for node in cluster.nodes if node.running]
    for node in running:
        node.process.terminate()
    assert [node.process.wait(DEADLINE_SECONDS) for node in running] == [0] * len(running)
