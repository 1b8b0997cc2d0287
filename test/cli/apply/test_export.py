"""Replicas that move or differ, and what an export cannot hold."""
import re

import pytest
import topic_calls
from applying import AUTHORIZER, NOTHING, apply, export
from dohle import Node, check_dohle, free_port, run_dohle, until
from fault_server import started
from nodes import Cluster


@pytest.fixture(scope="module")
def cluster():
    """Broker 3 is down, so a move to it stays in progress."""
    with Cluster(combined=["dohle"], brokers=["dohle"] * 2) as running:
        assert running.start()[3].stop() == 0
        running.wait_fenced(3)
        yield running


def reassign(cluster, topic, replicas):
    request = {"TimeoutMs": 60000, "Topics": [{"Name": topic, "Partitions": [{"PartitionIndex": 0, "Replicas": replicas}]}]}
    assert not topic_calls.errors_of(cluster.request("AlterPartitionReassignments", 0, request))
    cluster.settle()


def test_a_moving_topic_keeps_its_replication_factor(cluster):
    cluster.create_topic("moving", assignment=[[1, 2]])
    reassign(cluster, "moving", [1, 3])
    node, text = cluster[1], "topics: {moving: {replicas: 2, partitions: %d}}"
    assert "replicas: 2" in export(node, "--prefix", "moving") and apply(node, text % 1).stdout == NOTHING
    command = re.findall("`dohle (.*?)`", apply(node, text % 2, status=1).stderr)[-1]
    check_dohle(*command.split(), "-b", node.address, "--timeout", 60)
    cluster.settle()
    apply(node, text % 2)
    assert [len(partition["ReplicaNodes"]) for partition in cluster.partitions("moving")] == [2, 2]


def test_a_partition_with_more_replicas_is_shown(cluster):
    cluster.create_topic("uneven", assignment=[[1], [1]])
    reassign(cluster, "uneven", [1, 2])
    assert "keep   topic uneven: replicas=2" in apply(cluster[1], "topics: {uneven: {replicas: 1}}", "--check").stdout


def test_an_export_names_the_defaults_that_it_lacks(server):
    server.dohle("topic create a b")
    assert not check_dohle("export", "-b", server.address, "--timeout", 60).stderr
    server.dohle("cluster set log.retention.ms=-1")
    done = until(lambda: (found := check_dohle("export", "-b", server.address, "--timeout", 60)).stderr and found)
    [command] = re.findall("`dohle (.*)`", done.stderr)
    with started("") as other:
        apply(other, done.stdout)
        other.dohle(command)
        until(lambda: re.search(r"retention.ms\W+-1", other.dohle("config describe --topic a")))


def test_no_export_lacks_a_topic_that_is_hidden_from_its_user():
    def as_alice(*words):
        login = ["security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-512", "sasl.username=alice", "sasl.password=first secret"]
        return run_dohle(*words, "-b", secured, "--timeout", 60, *(word for item in login for word in ("-X", item)))

    def grant(acl, visible):
        apply(node, f"acls: [{{principal: 'User:alice', {acl}}}]")
        until(lambda: as_alice("topic", "list").stdout.count(".") == visible)

    def exported(*options):
        done = as_alice("export", "--skip", "schemas", "--skip", "users", "--skip", "quotas", "--skip", "acls", *options)
        if done.returncode != 0:
            assert (done.returncode, done.stdout) == (1, "") and "may not describe all topics" in done.stderr
            return None
        return re.findall(r"^  (\S+):$", done.stdout, re.MULTILINE)

    secured = f"127.0.0.1:{free_port()}"
    node = Node(AUTHORIZER | {"sasl.enabled.mechanisms": "SCRAM-SHA-512"})
    node.settings["listeners"] += f",SASL_PLAINTEXT://{secured}"
    with node:
        apply(node, "{topics: {hr.pay: , shop.a: , shop.b: }, users: {alice: {password-env: ALICE_PASSWORD}}}")
        grant("allow: [describe, describe-configs], topic: shop., prefixed: true", visible=2)
        assert exported() is None and exported("--prefix", "s") is None and exported("--prefix", "shop.", "--prefix", "hr.") is None
        assert exported("--prefix", "shop.") == ["shop.a", "shop.b"] and exported("--skip", "topics") == []

        grant("allow: describe, cluster: true", visible=2)
        grant("allow: [describe, describe-configs], topic: '*'", visible=3)
        assert exported() == ["hr.pay", "shop.a", "shop.b"]
        grant("deny: all, topic: hr.pay", visible=2)
        assert exported() is None and exported("--prefix", "shop.") == ["shop.a", "shop.b"]
        assert "dohle-access-check" not in export(node, "--skip", "schemas")
