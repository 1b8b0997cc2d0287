"""Clusters that work, but tolerate fewer failures than their nodes could."""
import json

import problems
import pytest
from config_client import TOPIC, alter
from dohle import check_dohle
from nodes import Cluster, wait_for


def remove_a_voter(cluster):
    node = next(node for node in cluster.controllers if node is not cluster.active_controller())
    check_dohle("cluster", "remove-controller", node.id, "-b", cluster.bootstrap)
    wait_for("the observer", lambda: node.id in [each["ReplicaId"] for each in wait_for("a leader", cluster.quorum)["Observers"]])
    return node


@pytest.mark.parametrize("roles", [{"combined": ["dohle"] * 3}, {"controllers": ["dohle"] * 3, "brokers": ["dohle"]}], ids=["combined", "dedicated"])
def test_a_missing_voter_fails_the_check(roles):
    with Cluster(**roles, dynamic=True) as cluster:
        node, at = remove_a_voter(cluster.start()), ("-b", cluster.bootstrap)
        problems.await_present("controller-not-voter", *at)
        health = json.loads(check_dohle("cluster", "health", "--json", *at, status=1).stdout)
        assert health["names"] == ["controller-not-voter"] and f"dohle cluster add-controller {node.id} " in health["problems"][0]
        problems.end("controller-not-voter", *at, ID=node.id, ADDRESS=node.controller_address)
        check_dohle("cluster", "health", "--wait", 60, *at)
        problems.await_ended("controller-not-voter", *at)


def test_a_spare_controller_is_a_note_until_it_stops():
    with Cluster(controllers=["dohle"] * 2, brokers=["dohle"], dynamic=True) as cluster:
        node, at = remove_a_voter(cluster.start()), ("-b", cluster.bootstrap)
        problems.await_present("controller-not-voter", *at)
        assert f"note: controller {node.id} is only an observer" in check_dohle("cluster", "health", *at).stdout
        assert node.stop() == 0
        problems.await_ended("controller-not-voter", *at)


def test_an_internal_topic_keeps_the_minimum_of_a_standalone_node():
    topic = "__transaction_state"
    with Cluster(combined=["dohle"] * 3, settings={"transaction.state.log.num.partitions": 2, "transaction.state.log.min.isr": 2,
                                                   "transaction.state.log.replication.factor": 3}) as cluster:
        at = ("-b", cluster.start().bootstrap)
        wait_for("the topic", lambda: cluster.request("FindCoordinator", 3, {"Key": "id", "KeyType": 1})["ErrorCode"] == 0)
        alter(cluster, TOPIC, topic, {"min.insync.replicas": 1})
        command = " ".join(problems.command("internal-topic-min-isr", TOPIC=topic))
        assert command in problems.await_present("internal-topic-min-isr", *at)["facts"][0]
        assert command in check_dohle("cluster", "health", "--wait", 60, *at).stdout
        problems.end("internal-topic-min-isr", *at, TOPIC=topic)
        problems.await_ended("internal-topic-min-isr", *at)
