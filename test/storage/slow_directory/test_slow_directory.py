"""Fetches from a broker with two log directories, of which one does not finish its syncs."""
import time

import pytest
import topic_client
from batches import batch
from disks import Disks
from dohle import DEADLINE_SECONDS
from kmsg import Connection
from nodes import Cluster


def fetch(offsets):
    topics = [{"Topic": topic, "Partitions": [{"Partition": 0, "FetchOffset": offset, "PartitionMaxBytes": 1 << 20}]} for topic, offset in offsets.items()]
    return "Fetch", 12, {"MaxWaitMs": 600_000, "MinBytes": 1, "Topics": topics}


def topics_with_records(response):
    return {topic["Topic"] for topic in response["Responses"] if topic["Partitions"][0]["Records"]}


@pytest.mark.parametrize("shards", [1, 8])
def test_records_of_the_healthy_directory_do_not_wait(shards):
    with Cluster(combined=["dohle"], settings={"dohle.shards": shards, "dohle.disk.hung.ms": 3_600_000}) as cluster, Disks(cluster) as disks:
        node, record, topics = cluster[1], batch(first_ms=int(time.time() * 1000)), {}
        disk = disks.add(node)
        node.settings["log.dirs"] = f"{node.directory},{disk.path}/data"
        cluster.start()
        for name in "abcd":
            cluster.create_topic(name, 1, 1)
            assert topic_client.produce_errors(node, name, record) == [0]
            topics[(disk.path / f"data/{name}-0").exists()] = name
        healthy, slow = topics[False], topics[True]

        with Connection(node.port) as consumer:
            with disk.hang() as hold:
                assert topic_client.produce_errors(node, slow, record, acks=1) == [0]
                hold.wait()
                # A Fetch that waited for the sync would take 5 s, so these would take twice the usual deadline.
                deadline = time.monotonic() + DEADLINE_SECONDS
                for _ in range(int(2 * DEADLINE_SECONDS / 5)):
                    assert time.monotonic() < deadline
                    assert topics_with_records(consumer.ask(*fetch({slow: 1, healthy: 0}))) == {healthy}
                assert topics_with_records(consumer.ask(*fetch({healthy: 0, slow: 0}))) == {healthy, slow}

                # A new record of the healthy directory ends a wait.
                consumer.send(*fetch({slow: 1, healthy: 1}))
                assert topic_client.produce_errors(node, healthy, record, acks=1) == [0]
                assert topics_with_records(consumer.receive()) == {healthy}
            assert topics_with_records(consumer.ask(*fetch({slow: 1, healthy: 2}))) == {slow}
            assert topics_with_records(consumer.ask(*fetch({healthy: 0, slow: 1}))) == {healthy, slow}
