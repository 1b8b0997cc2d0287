"""Replicas that move or differ, and what an export cannot hold."""
import re

import pytest
import topic_calls
from applying import NOTHING, apply, export
from dohle import check_dohle, until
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
