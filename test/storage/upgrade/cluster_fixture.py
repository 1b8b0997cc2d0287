"""Records a cluster that has every common kind of data."""
from typing import Any

import fixture_files
import state
from batches import batch, record
from dohle import until
from kmsg import Connection
from nodes import Cluster

CODECS = ("gzip", "snappy", "lz4", "zstd")
TOPICS: dict[str, dict[str, str]] = {
    "plain": {}, "empty": {}, "deleted": {},
    **{codec: {"compression.type": codec} for codec in CODECS},
    "trimmed": {"segment.ms": "2500"},
    "compacted": {"cleanup.policy": "compact", "segment.ms": "2500", "min.cleanable.dirty.ratio": "0",
                  "delete.retention.ms": str(state.FUTURE_MS)},
    "idempotent": {"message.timestamp.after.max.ms": str(state.FUTURE_MS)},
}


def write_records(cluster: Cluster, client: Connection) -> None:
    client.ask("CreateTopics", 5, {"timeoutMs": 15000, "Topics": [
        {"Name": name, "NumPartitions": 3 if name == "plain" else 1, "ReplicationFactor": len(cluster.brokers),
         "Configs": [{"Name": key, "Value": value} for key, value in configs.items()]} for name, configs in TOPICS.items()]})
    for i in range(10):
        records = [record(None if k == 3 else b"value %d " % i * 20, key=b"key%d" % k, offset=k, headers=[(b"h", b"%d" % k)])
                   for k in range(20)]
        for topic in ("plain", "deleted", "trimmed", "compacted", *CODECS):
            data = batch(records, first_ms=1700000000000 + 1000 * i)
            assert state.produce(client, topic, data, i % 3 if topic == "plain" else 0)[0] == 0
    until(lambda: cluster.kcat("-C", "-t", "compacted", "-e", "-q").count(b"\n") == 40, "compaction")


def commit_offsets(client: Connection) -> None:
    until(lambda: client.ask("FindCoordinator", 2, {"Key": "classic"})["ErrorCode"] == 0, "the offsets topic")
    for group in state.GROUPS:
        state.committed(client, group)
    joined = client.ask("JoinGroup", 3, {
        "GroupId": "classic", "SessionTimeoutMs": 45000, "RebalanceTimeoutMs": 45000, "ProtocolType": "consumer",
        "Protocols": [{"Name": "range", "Metadata": b"\0\0\0\0\0\1\0\5plain\0\0\0\0"}]})
    client.ask("SyncGroup", 2, {"GroupId": "classic", "GenerationId": joined["GenerationId"], "MemberId": joined["MemberId"]})
    member = client.ask("ConsumerGroupHeartbeat", 0, {"GroupId": "consumer", "RebalanceTimeoutMs": 45000,
                                                      "SubscribedTopicNames": ["plain"], "TopicPartitions": []})
    for group, member_id, epoch in (("classic", joined["MemberId"], joined["GenerationId"]),
                                    ("consumer", member["MemberId"], member["MemberEpoch"])):
        offsets = [{"PartitionIndex": p, "CommittedOffset": len(group) + p, "CommittedMetadata": group} for p in range(3)]
        client.ask("OffsetCommit", 9, {"GroupId": group, "GenerationIdOrMemberEpoch": epoch, "MemberId": member_id,
                                       "Topics": [{"Name": "plain", "Partitions": offsets}]})


def administer(client: Connection) -> None:
    client.ask("IncrementalAlterConfigs", 1, {"Resources": [
        {"ResourceType": kind, "ResourceName": name, "Configs": [{"Name": key, "Value": value}]} for kind, name, key, value in (
            (state.BROKER, "", "message.max.bytes", "2000000"), (state.TOPIC, "plain", "retention.bytes", "123456789"),
            (state.GROUP, "consumer", "consumer.session.timeout.ms", "50000"))]})
    client.ask("AlterClientQuotas", 0, {"Entries": [{"Entity": [{"EntityType": "client-id", "EntityName": "limited"}],
                                                     "Ops": [{"Key": "producer_byte_rate", "Value": 1000000.0}]}]})
    client.ask("AlterUserScramCredentials", 0, {"Upsertions": [
        {"Name": "test", "Mechanism": 1, "Iterations": 4096, "Salt": b"salt", "SaltedPassword": bytes(32)}]})
    client.ask("DeleteRecords", 1, {"Topics": [{"Name": "trimmed", "Partitions": [{"Offset": 70}]}], "TimeoutMs": 15000})
    client.ask("DeleteTopics", 4, {"TopicNames": ["deleted"], "TimeoutMs": 15000})


def fill(cluster: Cluster) -> dict[str, Any]:
    """Returns what the cluster serves afterwards, and the id of its idempotent producer."""
    with state.connect(cluster) as client:
        write_records(cluster, client)
        producer_id = state.new_producer_id(client)
        assert state.produce_idempotent(client, producer_id, 0) == (0, 0)
    assert cluster[1].stop() == 0  # Leaves new leader epochs, and checkpoints that the rest is ahead of.
    cluster[1].start()
    cluster.restore_preferred_leaders()
    for topic in ("transactions", "open"):
        cluster.create_topic(topic, replicas=len(cluster.brokers))
    with state.connect(cluster) as client:
        assert state.produce_idempotent(client, producer_id, 1) == (0, 1)
        commit_offsets(client)
        administer(client)
        client.ask("CreateAcls", 3, {"Creations": [
            {"ResourceType": kind, "ResourceName": resource, "ResourcePatternType": pattern, "Principal": "User:test", "Host": "*",
             "Operation": 3, "PermissionType": permission} for kind, resource, pattern, permission in ((2, "plain", 3, 3), (3, "cl", 4, 2))]})
        for outcome in ("commit", "abort", "commit", "abort"):
            state.transact(client, "ended", "transactions", outcome)
        state.transact(client, "open", "open", "open")
    cluster.wait_in_sync()
    seen = state.observe(cluster)
    assert all(seen.values()) and len(seen["acls"]) == 2 and "deleted" not in seen["topics"], seen
    assert (seen["topics"]["transactions"]["records"], seen["topics"]["open"]["records"]) == (2, 0), seen
    return {"producer_id": producer_id, "state": seen}


def record_cluster(name: str) -> None:
    with Cluster(combined=["dohle"] * 3, settings=state.CLUSTER_SETTINGS) as cluster:
        served = fill(cluster.start())
        assert cluster[3].stop() == 0
        cluster[1].kill()
        cluster[2].kill()
        fixture_files.save(name, served, {node.directory.name: node.directory for node in cluster.nodes})
