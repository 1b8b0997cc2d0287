"""Apache Kafka takes over the directory of a standby."""
import kafka
import pytest
from copies import OWN_IDS, RANGE, leader_epoch, producer_id
from dohle import Node
from nodes import Cluster
from support import SMALL, mirror, offset, write
from topic_client import create


def test_kafka_continues_a_promoted_topic():
    if reason := kafka.available():
        pytest.skip(reason)
    with Node(SMALL) as prod, Cluster(combined=["dohle"]) as cluster:
        standby = cluster.start()[1]
        for topic in ("t", "never"):
            create(prod, topic)
            write(prod, topic, b"first")
        mirror("run", prod, standby, "--once")
        mirror("promote", prod, standby, "--yes", "-t", "t")
        assert write(standby, "t", b"second") == 1
        assert standby.stop() == 0
        standby.start("kafka")
        assert offset(standby, "t") == write(standby, "t", b"v") == 2
        assert leader_epoch(standby) > 2 * RANGE
        assert producer_id(standby) >= OWN_IDS
