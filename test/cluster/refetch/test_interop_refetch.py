"""Apache Kafka's controller lets any number of replicas resign, and its leader adds any replica that has fetched to the ISR."""
import kafka
import pytest
from nodes import Cluster, wait_for
from replicas import STEADY, Partition, records
from test_refetch import await_replaced, refetch


def test_replicas_that_resign_together_return_and_take_turns():
    if reason := kafka.available():
        pytest.skip(reason)
    with Cluster(controllers=["kafka"], brokers=["dohle", "dohle", "kafka"], settings=STEADY) as cluster:
        cluster.start()
        partitions = [Partition(cluster, "alone", [1, 2]), Partition(cluster, "led", [3, 1, 2], {"min.insync.replicas": 2})]
        for partition, leader in zip(partitions, (1, 3), strict=True):
            partition.produce(leader, records(b"kept"))
            cluster[101].pause()
            try:
                refetch(partition, 1)
                refetch(partition, 2)
                line = f"{partition.name}-0: the replica waits to be fetched again, because the controller"
                wait_for("both requests", lambda line=line: all(line in cluster[node].output(10**6) for node in (1, 2)))
            finally:
                cluster[101].resume()
            await_replaced(partition, 1, 2)
            assert b"kept" in partition.wait_identical(1, 2)
