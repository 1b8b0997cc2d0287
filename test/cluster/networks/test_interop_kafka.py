"""A follower of a Kafka leader."""
import contextlib

import kafka
import pytest
from namespaces import Namespaces
from nodes import Cluster
from replicated import LONG_POLLS, check_leader_learns_of_a_topic_after_its_follower, check_new_partitions_close_no_connection


def test_new_partitions_close_no_connection_to_kafka():
    if reason := kafka.available():
        pytest.skip(reason)
    with contextlib.closing(Namespaces()) as network, Cluster(combined=["dohle"], brokers=["kafka"], network=network, settings=LONG_POLLS) as cluster:
        check_new_partitions_close_no_connection(cluster.start())
        check_leader_learns_of_a_topic_after_its_follower(cluster)
