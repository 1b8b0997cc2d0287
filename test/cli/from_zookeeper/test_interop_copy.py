"""The oldest and the last release that has ZooKeeper."""
import signal

import old_client as client
import pytest
from dohle import run_dohle, until
from old_copies import *  # noqa: F403
from old_copies import recreate
from old_kafka import OldKafka
from support import running


@pytest.fixture(scope="module", params=["2.0.1", "3.9.1"])
def version(request):
    return request.param


def test_a_topic_without_an_id_gets_no_configs_while_it_cannot_be_compared(tmp_path, node):
    """The rate limit keeps the stream from fetching, so only a survey can notice the new topic."""
    settings = {"super.users": "User:admin", "allow.everyone.if.no.acl.found": "true", "auto.create.topics.enable": "false"}
    with OldKafka("2.0.1", tmp_path, settings=settings) as kafka:
        client.create(kafka.start(), "orders", 1, {"retention.ms": -1})
        with running("mirror", "run", "--from", kafka.address, "-b", node.address, "--skip", "acls", "--interval", 1, "--rate", 100) as process:
            assert any(line.startswith("mirrored:") for line in process.stdout)
            client.write(kafka, "orders", b"old" * 100000)
            until(lambda: client.offset(node, "orders") == 1, "the record")
            process.send_signal(signal.SIGSTOP)
            recreate(kafka, "orders", [b"new"], 1, {"retention.ms": 60000})
            for operation in (client.DESCRIBE, client.DESCRIBE_CONFIGS):
                client.allow(kafka, "ANONYMOUS", operation, "orders")
            process.send_signal(signal.SIGCONT)
            for _ in range(2):  # The first survey has ended when the second one fails.
                assert any("TOPIC_AUTHORIZATION_FAILED" in line for line in process.stdout)
            assert client.configs(node, "orders")["retention.ms"] == "-1"
            client.allow_reading(kafka, "ANONYMOUS", "orders")
            until(lambda: "has stopped" in run_dohle("mirror", "status", "-b", node.address).stderr, "the topic to stop")
        assert client.values(node, "orders") == [b"old" * 100000] and client.configs(node, "orders")["retention.ms"] == "-1"
