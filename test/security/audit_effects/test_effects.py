"""The audit trail has the changes that a request causes without naming them."""
import re

import batches
import kmsg
import pytest
import topic_client
from config_client import BROKER, SUBTRACT, TOPIC, alter
from dohle import check_dohle
from nodes import Cluster, wait_for


@pytest.fixture(scope="module")
def cluster():
    settings = {"num.partitions": 2, "group.initial.rebalance.delay.ms": 0, "default.replication.factor": 1, "transaction.state.log.min.isr": 1,
                **{f"{log}.{name}": 1 for log in ("offsets.topic", "transaction.state.log") for name in ("replication.factor", "num.partitions")}}
    with Cluster(controllers=["dohle"], brokers=["dohle"], settings=settings) as started:
        yield started.start()


def lines(cluster, api, prefix="effect=true "):
    pattern = rf" audit: principal=User:ANONYMOUS host=127.0.0.1 request={api} outcome=OK client=\S+ {prefix}(.*)"
    return sorted(line for node in cluster.nodes for line in re.findall(pattern, node.log.read_text()))


def test_configs_that_a_request_drops(cluster):
    def replace(value, **options):
        configs = [{"Name": "max.message.bytes", "Value": value}]
        cluster.request("AlterConfigs", 2, {"Resources": [{"ResourceType": TOPIC, "ResourceName": "ledger", "Configs": configs}], **options})
        return lines(cluster, "AlterConfigs")

    cluster.create_topic("ledger", replicas=1, configs={"retention.ms": -1, "segment.ms": 900000, "max.message.bytes": 1000})
    assert replace("invalid") == replace("2000", ValidateOnly=True) == []
    assert replace("2000") == replace("3000") == ["topic=ledger delete=retention.ms", "topic=ledger delete=segment.ms"]


def test_the_list_that_remains(cluster):
    cluster.create_topic("table", replicas=1, configs={"cleanup.policy": "compact,delete"})
    alter(cluster, TOPIC, "table", {"cleanup.policy": "compact"}, operation=SUBTRACT)
    assert lines(cluster, "IncrementalAlterConfigs") == ["topic=table set=cleanup.policy=delete"]


def test_configs_that_a_feature_drops(cluster):
    def set_level(level, upgrade_type):
        update = {"Feature": "eligible.leader.replicas.version", "MaxVersionLevel": level, "UpgradeType": upgrade_type}
        assert cluster.request("UpdateFeatures", 2, {"FeatureUpdates": [update]})["ErrorCode"] == 0
        cluster.settle()

    set_level(0, 2)
    alter(cluster, BROKER, "1", {"min.insync.replicas": 1})
    set_level(1, 1)
    assert "broker=1 delete=min.insync.replicas" in lines(cluster, "UpdateFeatures")


def test_defaults_and_the_high_watermark_are_resolved(cluster):
    cluster.request("CreateTopics", 7, {"Topics": [{"Name": "events", "NumPartitions": -1, "ReplicationFactor": -1}], "timeoutMs": 60000})
    assert lines(cluster, "CreateTopics", "topic=events ") == ["partition-count=2 replication-factor=1"]
    wait_for("a write", lambda: topic_client.produce_errors(cluster[1], "events", batches.batch()) == [0])
    response = cluster.request("DeleteRecords", 2, {"Topics": [{"Name": "events", "Partitions": [{"PartitionIndex": 0, "Offset": -1}]}], "TimeoutMs": 60000})
    assert lines(cluster, "DeleteRecords") == [f"topic=events offsets=0:{response['Topics'][0]['Partitions'][0]['LowWatermark']}"]


def test_an_aborted_transaction_but_no_start_of_a_producer(cluster):
    cluster.create_topic("payments", replicas=1)
    wait_for("the coordinator", lambda: cluster.request("FindCoordinator", 3, {"Key": "pay 1", "KeyType": 1})["ErrorCode"] == 0)
    begin = {"TransactionalId": "pay 1", "TransactionTimeoutMs": 900000}
    producer = wait_for("a producer id", lambda: (response := cluster.request("InitProducerId", 3, begin))["ErrorCode"] == 0 and response)
    batch = batches.batch(attributes=0x10, pid=producer["ProducerId"], producer_epoch=producer["ProducerEpoch"], sequence=0)
    wait_for("a write", lambda: topic_client.produce_errors(cluster[1], "payments", batch, version=12, TransactionalId="pay 1") == [0])
    check_dohle("txn", "abort", "pay 1", "-b", cluster[1].address, "--timeout", 120)
    assert lines(cluster, "InitProducerId") == [f"transactional-id=pay%201 producer-id={producer['ProducerId']} marker=abort"]


@pytest.mark.parametrize(("group", "instance", "client", "sends_id", "logged"), [
    ("leaves", None, "test", True, False), ("static-leaves", "one", "test", True, False),
    ("removed", None, "admin", True, True), ("static-removed", "one", "test", False, True)])
def test_a_removed_member_but_none_that_leaves(cluster, group, instance, client, sends_id, logged):
    wait_for("the coordinator", lambda: cluster.request("FindCoordinator", 3, {"Key": group})["ErrorCode"] == 0)
    join = {"GroupId": group, "GroupInstanceId": instance, "SessionTimeoutMs": 600000, "RebalanceTimeoutMs": 600000, "ProtocolType": "other",
            "Protocols": [{"Name": "p", "Metadata": b""}]}
    member = wait_for("the join", lambda: (response := cluster.request("JoinGroup", 5 if instance else 3, join))["ErrorCode"] == 0 and response["MemberId"])
    with kmsg.Connection(cluster[1].port, 120) as connection:
        connection.client = client
        response = connection.ask("LeaveGroup", 4, {"GroupId": group, "Members": [{"MemberId": member if sends_id else "", "GroupInstanceId": instance}]})
    assert response["Members"][0]["ErrorCode"] == 0
    assert lines(cluster, "LeaveGroup", f"group={group} ") == [f"member={member}" if sends_id else "instance=one"] * logged


def test_the_leader_of_an_unclean_election():
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 2, settings={"dohle.shards": 1}) as pair:
        pair.start().create_topic("t", replicas=2, configs={"min.insync.replicas": 1})
        for node in pair.brokers:
            assert node.stop() == 0
        pair[1].start()
        request = {"ElectionType": 1, "TopicPartitions": [{"Topic": "t", "Partitions": [0]}]}
        wait_for("the election", lambda: pair[1].request("ElectLeaders", 2, request) and lines(pair, "ElectLeaders"))
        assert lines(pair, "ElectLeaders") == ["election=unclean topic=t leaders=0:1"]
