"""Apache Kafka takes over after a crash with large commits."""
import kafka
import pytest
from dohle import Node, free_port
from large_commits import SETTINGS, crash, expect_records, replay


def test_kafka_serves_the_records_of_a_large_commit():
    if reason := kafka.available():
        pytest.skip(reason)
    port = free_port()
    node = Node({**SETTINGS, "process.roles": "broker,controller", "node.id": "1", "controller.listener.names": "CONTROLLER",
                 "controller.quorum.bootstrap.servers": f"127.0.0.1:{port}"})
    node.settings["listeners"] += f",CONTROLLER://127.0.0.1:{port}"
    with node, kafka.Kafka(node.directory, node.port, port) as theirs:
        topic = crash(node)
        replay(node.directory)
        theirs.start(300)
        expect_records(node, topic)
