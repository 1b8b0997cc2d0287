"""Who can end a copy, and what a standby logs, reports and refuses."""
import pty
import struct
import subprocess

import problems
import pytest
import topic_calls
from config_client import TOPIC, alter, describe, try_alter
from copies import ID, POLICY_VIOLATION, STALE_MEMBER_EPOCH, copy_id, promote
from dohle import DOHLE, Node, until
from nodes import Cluster
from registry_client import RegistryNode, record_schema
from secured import Secured, acl
from support import SMALL, TRANSACTIONAL, Producer, accepted, batch, commit, committed, consumed, dohle, mirror, offset, write
from topic_calls import errors_of, values_of
from topic_client import ask, create, produce_errors

MIRRORED_TAG, EXPECTED_OFFSET_TAG = 10077, 10078
CLUSTER_AUTHORIZATION_FAILED = 31


@pytest.mark.parametrize(("nodes", "shards"), [({"combined": ["dohle"]}, 1), ({"controllers": ["dohle"], "brokers": ["dohle"]}, 4)], ids=["single", "forwarded"])
def test_config_tools_change_no_state(nodes, shards):
    with Cluster(**nodes, settings={"dohle.shards": shards}) as cluster:
        cluster.start()
        for topic, state in {"mirrored": "mirror/a/b", "promoting": "mirror/promoting", "restored": "--point 1/a/0/t"}.items():
            cluster.create_topic(topic, replicas=1, configs={ID: state, "segment.ms": 99999})
            accepted(cluster, "AlterConfigs", 1, {"Resources": [{"ResourceType": TOPIC, "ResourceName": topic, "Configs": [{"Name": "retention.ms", "Value": "7"}]}]})
            for change in ({ID: None}, {ID: ""}, {ID: "other"}, {ID: "mirror/c/d"}, {ID: None, "retention.ms": 8}):
                assert [try_alter(cluster, TOPIC, topic, change, version=version) for version in (0, 1)] == [POLICY_VIOLATION] * 2
            alter(cluster, TOPIC, topic, {ID: state})
            assert {name: each["Value"] for name, each in describe(cluster, TOPIC, topic).items() if each["ConfigSource"] == 1} == {ID: state, "retention.ms": "7"}
            assert produce_errors(cluster, topic, batch(b"v")) == [POLICY_VIOLATION]
        assert "dohle mirror promote" in dohle("topic", "alter", "mirrored", "-u", ID, "-b", cluster.bootstrap, status=1)
        promote(cluster[1])
        dohle("topic", "alter", "restored", "-u", ID, "-b", cluster.bootstrap)
        assert try_alter(cluster, TOPIC, "mirrored", {ID: "mirror/a/b"}) == POLICY_VIOLATION
        cluster.settle()
        assert [write(cluster, topic, b"v") for topic in ("mirrored", "promoting", "restored")] == [0] * 3


def test_the_owner_of_a_topic_can_neither_promote_it_nor_avoid_the_audit_trail():
    with Secured() as cluster:
        cluster.start().create_topic("t", replicas=1, configs={ID: "mirror/a/b"})
        cluster.create_topic("writable", replicas=1)
        cluster.grant(acl("alice", "All Topic t"))
        with cluster.login("alice") as connection:
            assert try_alter(connection, TOPIC, "t", {ID: "mirror/promoting"}) == CLUSTER_AUTHORIZATION_FAILED
            assert try_alter(connection, TOPIC, "t", {"retention.ms": 7}) == 0
        assert copy_id(cluster) == "mirror/a/b"
        for user, topic in (("alice", "t"), ("admin", "writable")):
            cluster.ask(user, "DeleteRecords", 2, {**topic_calls.delete_records(topic, [0], 0)[2], "_tags": {MIRRORED_TAG: b""}})
            until(lambda topic=topic: f"topic={topic} offsets=0:0" in cluster[1].log.read_text())


def test_only_an_administrator_creates_a_copy():
    with Secured() as cluster:
        cluster.start().grant(acl("alice", "All Topic *"))
        for state, error in (("mirror/a/b", CLUSTER_AUTHORIZATION_FAILED), ("other", CLUSTER_AUTHORIZATION_FAILED), ("", 0)):
            topic = {"Name": "t", "NumPartitions": 1, "ReplicationFactor": 1, "Configs": [{"Name": ID, "Value": state}]}
            assert cluster.ask("alice", "CreateTopics", 7, {"Topics": [topic]})["Topics"][0]["ErrorCode"] == error


def test_a_promotion_that_has_waited_at_its_prompt_leaves_a_promoted_topic_alone():
    main, terminal = pty.openpty()
    with Node(SMALL) as node, open(main, "r+b", 0) as user, open(terminal, "r+b", 0) as device:
        for topic in ("t", "u"):
            create(node, topic, 1, {ID: "mirror/a/b"})
        with subprocess.Popen([DOHLE, "mirror", "promote", "--without-source", "-b", node.address], stdin=device, stdout=device, stderr=device) as late:
            try:
                output = b""
                while b"[y/N]" not in output:
                    output += user.read(4096)
                promote(node, "-t", "t")
                producer = Producer(node, "local")
                producer.write("t", b"committed")
            finally:
                user.write(b"y\n")
        producer.end(commits=True)
        assert consumed(node, "t") == [(0, b"committed")]
        assert late.returncode == 1
        promote(node)
        assert write(node, "u", b"v") == 0


def test_routine_copying_is_only_counted():
    with Node(SMALL) as prod, Node(SMALL) as standby:
        create(prod, "t")
        for at in (1, 2):
            write(prod, "t", b"a", b"b")
            commit(prod, "copied", "t", at)
            accepted(prod, *topic_calls.delete_records("t", [0], at))
            mirror("run", prod, standby, "--once")
        assert (committed(standby, "copied", "t"), offset(standby, "t", 0, -2)) == (2, 2)
        commit(standby, "by-hand", "t", 3)
        assert standby.stop() == 0
        standby.log.seek(0)
        lines = standby.log.read().decode().splitlines()
        assert any("group=by-hand topic=t offsets=0:3" in line for line in lines)
        for api in ("Produce", "OffsetCommit", "DeleteRecords"):
            found = [line for line in lines if f"request={api} outcome=OK" in line and "by-hand" not in line]
            assert found and all("mirror=true repeated=" in line for line in found), found


def test_a_conditional_commit_keeps_what_a_consumer_has_committed():
    def commit_if(*expected):
        partitions = [{"PartitionIndex": index, "CommittedOffset": 5, "_tags": {EXPECTED_OFFSET_TAG: struct.pack(">q", each)}} for index, each in enumerate(expected)]
        request = {"GroupId": "g", "Topics": [{"Name": "t", "Partitions": partitions}], "_tags": {MIRRORED_TAG: b""}}
        return values_of(ask(node, "OffsetCommit", 9, request), "ErrorCode")

    with Node(SMALL) as node:
        create(node, "t", 2, {ID: "mirror/a/b"})
        commit(node, "g", "t", 9)
        assert commit_if(-1, -1) == commit_if(9, 5) == [STALE_MEMBER_EPOCH, 0]
        assert (commit_if(9, 4), committed(node, "g", "t")) == ([STALE_MEMBER_EPOCH] * 2, 9)
        promote(node)
        assert commit_if(5, 5) == [POLICY_VIOLATION] * 2


def test_a_registry_that_was_read_early_gets_the_schemas_and_explains_a_refusal():
    with RegistryNode(SMALL) as prod, RegistryNode(SMALL) as standby:
        assert standby.registry.get("/subjects") == []
        standby.registry.refused(40403, "GET", "/schemas/ids/1")
        assert errors_of(ask(standby, "Metadata", 12, {"Topics": [{"Name": "_schemas"}], "AllowAutoTopicCreation": False})) == {3}
        assert prod.registry.register("a", record_schema("A")) == 1
        mirror("run", prod, standby, "--once")
        assert standby.registry.register("a", record_schema("A")) == 1
        assert "dohle mirror promote" in standby.registry.refused(42205, "POST", "/subjects/b/versions", {"schema": record_schema("B")})
        promote(standby)
        assert standby.registry.register("b", record_schema("B")) == 2


def test_a_mirrored_transaction_is_not_hanging():
    settings = SMALL | {"transaction.partition.verification.enable": "false", "transaction.max.timeout.ms": 100}
    with Node(settings) as prod, Node(settings) as standby:
        for node, topic in ((prod, "mirrored"), (standby, "younger")):
            create(node, topic)
            assert produce_errors(node, topic, batch(b"open", attributes=TRANSACTIONAL, pid=7, producer_epoch=0, sequence=0), TransactionalId="lost") == [0]
            mirror("run", prod, standby, "--once")
        until(lambda: "younger" in str(problems.findings("-b", standby.address)))
        assert offset(standby, "mirrored") == 1 and "mirrored" not in str(problems.findings("-b", standby.address))
