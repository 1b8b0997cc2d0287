"""The helpers that change metadata return when every shard of every node has the change."""
import concurrent.futures
import contextlib
from unittest import mock

import barrier
import config_client
import pytest
import topic_client
from config_client import TOPIC
from dohle import Node, until
from nodes import Cluster, Member
from replicas import STEADY


def retention_of(server):
    return int(config_client.describe(server, TOPIC, "t", ["retention.ms"])["retention.ms"]["Value"])


@pytest.fixture(scope="module")
def cluster():
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 3, settings=STEADY) as started:
        started.start().create_topic("t")
        yield started


def test_no_shard_is_stale_after_a_change(cluster):
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(node.connect()) for node in reversed(cluster.brokers) for _ in range(4)]
        for value in range(1000, 1100):
            config_client.alter(cluster, TOPIC, "t", {"retention.ms": value})
            assert {retention_of(connection) for connection in connections} == {value}


def test_a_single_node_is_not_stale_either():
    with Node({"dohle.shards": 8}) as node:
        topic_client.create(node, "t")
        for value in range(1000, 1100):
            config_client.alter(node, TOPIC, "t", {"retention.ms": value})
            assert retention_of(node) == value


def test_the_barrier_waits_for_a_node_that_is_behind(cluster):
    cluster[3].pause()
    config_client.alter(cluster, TOPIC, "t", {"retention.ms": 7})  # It does not wait for a paused node.
    with (mock.patch.object(Member, "paused", False), mock.patch.object(barrier, "applied_offset", wraps=barrier.applied_offset) as requests,
          concurrent.futures.ThreadPoolExecutor() as pool):
        settled = pool.submit(cluster.settle)
        until(lambda: settled.done() or (requests.called and requests.call_args.args[0].socket.getpeername()[1] == cluster[3].port))
        was_waiting = not settled.done()
        cluster[3].resume()
        settled.result()
    assert was_waiting and retention_of(cluster[3]) == 7
