"""Apache Kafka's tools show what the files declare, on Dohle and on Kafka."""
import contextlib
import re
from concurrent.futures import ThreadPoolExecutor

import kafka
import losing
import pytest
from applying import AUTHORIZER, HERE, NOTHING, apply, export, numbered, values
from dohle import check_dohle, run_dohle, until
from nodes import Cluster


@pytest.fixture(scope="module")
def tools():
    if reason := kafka.available():
        pytest.skip(reason)
    with contextlib.closing(kafka.Tools()) as running:
        yield running


def check_with_tools(tool):
    topics = tool("TopicCommand", "--describe")
    assert dict(re.findall(r"Topic: (\S+)\tTopicId: \S+\tPartitionCount: (\d+)\tReplicationFactor: 1", topics)) == {
        "shop.orders": "3", "shop.audit": "1", "shop.prices": "4", "Stop_Names": "2", "timetables": "2", "arrivals": "12", "departures": "12"}
    configs = dict(re.findall(r"^  (\S+?)=(\S+) sensitive", tool("ConfigCommand", "--describe", "--topic", "shop.orders"), re.M))
    assert float(configs.pop("min.cleanable.dirty.ratio")) == 0.0001
    assert configs == {"retention.ms": "604800000", "max.compaction.lag.ms": "9223372036854775807", "cleanup.policy": "delete,compact",
                       "preallocate": "false", "segment.ms": "600000"}
    alice = tool("ConfigCommand", "--describe", "--user", "alice")
    assert all(part in alice for part in ("SCRAM-SHA-256=", "SCRAM-SHA-512=", "producer_byte_rate=1048576", "request_percentage=12.3")), alice
    assert "consumer_byte_rate=2.0E8" in tool("ConfigCommand", "--describe", "--client-defaults")
    acls = {(*re.findall(r"=([^,)]+)", block)[:3], *entry) for block in tool("AclCommand", "--list").split("ResourcePattern")
            for entry in re.findall(r"User:alice, host=(\S+), operation=(\w+), permissionType=(\w+)", block)}
    assert acls == {("TOPIC", "shop.", "PREFIXED", "*", "READ", "ALLOW"), ("TOPIC", "shop.", "PREFIXED", "*", "WRITE", "ALLOW"),
                    ("GROUP", "*", "LITERAL", "192.0.2.1", "DELETE", "DENY"), ("CLUSTER", "kafka-cluster", "LITERAL", "*", "DESCRIBE_CONFIGS", "ALLOW")}
    # Kafka's producer chooses the same partition for the key.
    tool("ConsoleProducer", "--topic", "shop.prices", "--reader-property", "parse.key=true", data=b"tea\tlater\n")
    consumed = tool("consumer.ConsoleConsumer", "--topic", "shop.prices", "--partition", "2", "--offset", "0", "--max-messages", "2", seconds=120)
    assert '{"cents":250,"code":"007"}\nlater\n' in consumed


@pytest.mark.parametrize("kind", ["dohle", "kafka"])
def test_the_tools_agree_with_the_files(tools, kind):
    with Cluster(combined=[kind], settings=AUTHORIZER | {"offsets.topic.num.partitions": 1}) as cluster:
        node = cluster.start()[1]
        apply(node, HERE / "strimzi", "--max-replicas", 1)
        assert export(node) == (HERE / "strimzi-export.yaml").read_text()
        apply(node, HERE / "shop.yaml")
        check_with_tools(lambda name, *words, **more: tools(name, "--bootstrap-server", node.address, *words, **more))
        apply(node, HERE / "strimzi", "--max-replicas", 1, "--check")
        assert apply(node, HERE / "shop.yaml").stdout == apply(node, export(node)).stdout == NOTHING

        text, numbers = numbered("t")
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(lambda _: apply(node, text), range(4)))
        apply(node, numbered("t", 9)[0])
        assert values(node, "t") == numbers

        smaller = "prefix:\n- shop.\ntopics:\n  shop.orders:\n    partitions: 5\n    replicas: 1\n    config:\n      retention.ms: 5\n"
        apply(node, smaller, "--delete-extra", "topics", "--delete-extra", "configs", "--delete-extra", "acls", "--allow-empty", "--yes")
        assert export(node, "--prefix", "shop.") == smaller


def test_kafka_is_asked_what_a_change_would_delete(tools):
    with Cluster(combined=["kafka"], settings=losing.SETTINGS) as cluster:
        node = cluster.start()[1]
        losing.check_cluster_set(node)
        losing.run(node, "cluster", "set", "--unset", "log.retention.ms")
        for name, change in losing.CHANGES.items():
            losing.check_topic_alter(node, name, change)


def test_a_restricted_login_on_kafka_learns_what_it_lacks(tools):
    with Cluster(combined=["kafka"], settings=AUTHORIZER | {"super.users": None, "allow.everyone.if.no.acl.found": "true"}) as cluster:
        node = cluster.start()[1]
        check_dohle("acl", "add", "User:ANONYMOUS", "all", "cluster", "-b", node.address, "--timeout", 60)
        apply(node, "acls: {principal: 'User:ANONYMOUS', deny: describe, cluster: true}")
        until(lambda: run_dohle("acl", "list", "-b", node.address).returncode == 1)
        for command in ("export", "--skip", "schemas"), ("user", "list"):
            assert "CLUSTER_AUTHORIZATION_FAILED" in check_dohle(*command, "-b", node.address, status=1).stderr
