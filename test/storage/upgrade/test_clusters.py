"""Nodes and clusters open whole, and stay writable."""
import contextlib
import time

import pytest
import state
from batches import batch, record
from dohle import DEADLINE_SECONDS, Node, check_dohle
from fixture_files import extract, named
from nodes import Cluster

OUT_OF_ORDER_SEQUENCE_NUMBER = 45
SETTINGS = {**state.CLUSTER_SETTINGS, "controlled.shutdown.enable": "false"}  # The last node to stop would wait for a quorum.


def append_everywhere(server, served):
    producer_id = served["producer_id"]
    with state.connect(server) as client:
        assert state.produce_idempotent(client, producer_id, 1) == (0, 1), "a retry is a duplicate"
        assert state.produce_idempotent(client, producer_id, 5)[0] == OUT_OF_ORDER_SEQUENCE_NUMBER
        assert state.new_producer_id(client) > producer_id
        records = batch([record(key=b"new")], first_ms=1700000009001)  # Rolls no segment, so compaction stays idle.
        for name, topic in served["state"]["topics"].items():
            for partition, end in enumerate(topic["end"]):
                assert state.produce(client, name, records, partition) == (0, end), (name, partition)
        assert state.produce_idempotent(client, producer_id, 2) == (0, 3)


def wait_for_state(cluster, expected):
    """A new leader's high watermark may start low, and its cleaner may be behind the old leader's."""
    deadline = time.monotonic() + DEADLINE_SECONDS
    cluster.wait_in_sync()
    while (seen := state.observe(cluster)) != expected and time.monotonic() < deadline:
        cluster.settle()
    state.compare(seen, expected)


@pytest.fixture(scope="module")
def launched():
    """All clusters start together, because each waits until the sessions of its killed brokers have expired."""
    with contextlib.ExitStack() as stack:
        clusters = {name: stack.enter_context(Cluster(combined=["dohle"] * 3, settings=SETTINGS)) for name in named("cluster")}
        served = {name: extract(name, cluster.directory) for name, cluster in clusters.items()}
        for name, cluster in clusters.items():
            cluster.id = served[name]["state"]["cluster_id"]
            for node in cluster.nodes:
                node.settings["dohle.shards"] = node.id
                node.launch()
        yield {name: (cluster, served[name]) for name, cluster in clusters.items()}


@pytest.mark.parametrize("name", named("cluster"))
def test_a_cluster(name, launched):
    cluster, served = launched[name]
    for node in cluster.nodes:
        node.wait_ready()
    state.abort_open_transaction(cluster)
    expected = served["state"]
    expected["topics"]["open"]["end"][0] += 1  # The marker, which has the current time.
    expected["topics"]["open"]["by_time"] = [1]
    wait_for_state(cluster, expected)
    append_everywhere(cluster, served)
    with state.connect(cluster) as client:
        state.transact(client, "ended", "transactions", "commit")
    assert [line.split()[-1] for line in state.read(cluster, "transactions")] == [b"commit", b"commit", b"v", b"commit"]
    cluster.wait_in_sync()
    state.shut_down(cluster)  # After a kill, a segment that has just been rolled may lack its index.
    for node in cluster.nodes:
        check_dohle("log", "check", node.directory)


@pytest.mark.parametrize(("name", "shards"), [("b520ced-stopped", 1), ("b520ced-killed", 3)])
def test_a_single_node(name, shards, tmp_path):
    served = extract(name, tmp_path)
    # DescribeConfigs formats a double as Kafka does; b520ced returned the stored text, "0".
    served["state"]["topics"]["compacted"]["configs"]["min.cleanable.dirty.ratio"] = "0.0"
    with Node({**state.SETTINGS, "dohle.shards": shards}, data=str(tmp_path)) as node:
        state.compare(state.observe(node), served["state"])
        append_everywhere(node, served)
        extended = state.observe(node)
        node.kill()
        node.start()
        state.compare(state.observe(node), extended)
        assert node.stop() == 0
    check_dohle("log", "check", tmp_path)
