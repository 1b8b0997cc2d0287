"""What the cases of this folder ask a cluster about its copies."""
from typing import Any

import config_client
from support import accepted, dohle
from topic_calls import values_of

ID, RANGE, OWN_IDS = "dohle.restore.id", 1_000_000, 1 << 52
UNKNOWN_MEMBER_ID, POLICY_VIOLATION, OUT_OF_ORDER_SEQUENCE_NUMBER, GROUP_ID_NOT_FOUND, STALE_MEMBER_EPOCH = 25, 44, 45, 69, 113


def promote(server: Any, *options: str) -> None:
    dohle("mirror", "promote", "--without-source", "--yes", "-b", server.address, *options)


def copy_id(server: Any, topic: str = "t") -> Any:
    return config_client.describe(server, config_client.TOPIC, topic).get(ID, {}).get("Value")


def leader_epoch(server: Any, topic: str = "t") -> Any:
    return min(values_of(accepted(server, "Metadata", 12, {"Topics": [{"Name": topic}], "AllowAutoTopicCreation": False}), "LeaderEpoch"))


def epoch_end(server: Any, epoch: int, version: int = 4, replica: int = -1) -> Any:
    """Where a consumer that last read this epoch is told that its records end. librdkafka sends version 2."""
    partition = {"Partition": 0, "CurrentLeaderEpoch": leader_epoch(server), "LeaderEpoch": epoch}
    return values_of(accepted(server, "OffsetForLeaderEpoch", version, {"ReplicaId": replica, "Topics": [{"Topic": "t", "Partitions": [partition]}]}),
                     "EndOffset")[0]


def producer_id(server: Any) -> Any:
    return accepted(server, "InitProducerId", 4, {"TransactionalId": None})["ProducerId"]
