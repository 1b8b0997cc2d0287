"""Versions and `--without` beside a broker of Apache Kafka, and through it."""
import json

import kafka
import pytest
from dohle import check_dohle
from nodes import Cluster, wait_for
from stopping import SETTINGS, await_absence, by_partition, predict, try_writes


def test_a_mixed_cluster():
    if reason := kafka.available():
        pytest.skip(reason)
    with Cluster(controllers=["dohle"], brokers=["kafka", "dohle"], settings=SETTINGS) as cluster:
        at = ("-b", cluster.start()[1].address)
        cluster.create_topic("relaxed", assignment=[[2, 1]])
        cluster.create_topic("strict", assignment=[[2, 1]], configs={"min.insync.replicas": 2})
        wait_for("the versions", lambda: sorted((b["id"], b["software"], b["version"] is None) for b in json.loads(
            check_dohle("cluster", "brokers", "--json", *at).stdout)["brokers"]) == [(1, "kafka", True), (2, "dohle", False)])
        wait_for("the text", lambda: "alive, Apache Kafka with metadata.version up to 4." in check_dohle("cluster", "brokers", *at).stdout)
        assert json.loads(check_dohle("cluster", "health", "--wait", 100, "--json", *at).stdout)["topicsWithoutSpare"] == ["strict"]
        predicted = by_partition(predict(2, *at))
        assert cluster[2].stop() == 0
        await_absence(cluster)
        assert predicted == try_writes(cluster) == {("strict", 0): "no-writes"}
