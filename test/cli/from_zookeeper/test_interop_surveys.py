"""What a mirror's survey reads by name changes a copy only if it belongs to the copied topic."""
import contextlib
import signal
import time

import old_client as client
import pytest
from dohle import Node, run_dohle, until
from link import Link
from old_copies import SETTINGS, recreate
from old_kafka import OldKafka
from support import dohle, running
from topic_client import ask

OPEN = {"super.users": "User:admin", "allow.everyone.if.no.acl.found": "true", "auto.create.topics.enable": "false"}
LARGE = b"old" * 100000
PAUSING = ("--rate", 100)  # After LARGE, the stream does not fetch, so only a survey can notice a new topic.


@pytest.fixture(scope="module")
def link():
    with Link() as link:
        yield link


@pytest.fixture(scope="module")
def kafka(link, tmp_path_factory):
    """A release without topic ids. The mirror reaches it through the link."""
    with OldKafka("2.0.1", tmp_path_factory.mktemp("kafka"), settings=OPEN) as kafka:
        kafka.far_address = link.attach(kafka.brokers[0])
        yield kafka.start()


@pytest.fixture
def node():
    with Node({**SETTINGS, "log.cleaner.backoff.ms": 200}) as node:
        yield node


@contextlib.contextmanager
def following(kafka, node, topic, *options):
    with running("mirror", "run", "--from", kafka.far_address, "-b", node.address, "-t", topic, "--skip", "acls", "--interval", 1, *options) as process:
        assert any(line.startswith("mirrored:") for line in process.stdout)
        yield process


@contextlib.contextmanager
def suspended(process, kafka, node, topic):
    """First, two surveys pass, so that the mirror has compared all records. Each copies a config."""
    for limit in ("2000001", "2000002"):
        own = {name: client.configs(kafka, topic)[name] for name in ("retention.ms", "cleanup.policy", "segment.ms")}
        client.replace_configs(kafka, topic, own | {"max.message.bytes": limit})
        until(lambda limit=limit: client.configs(node, topic)["max.message.bytes"] == limit, "a survey")
    process.send_signal(signal.SIGSTOP)
    time.sleep(1)  # The fetch that is in flight must end before the deletion.
    yield
    process.send_signal(signal.SIGCONT)


def wait_stopped(node):
    until(lambda: "has stopped" in run_dohle("mirror", "status", "-b", node.address).stderr, "the topic to stop")


def test_a_topic_gets_no_configs_while_it_cannot_be_compared(kafka, node):
    client.create(kafka, "denied", 1, {"retention.ms": -1})
    with following(kafka, node, "denied", *PAUSING) as process:
        client.write(kafka, "denied", LARGE)
        until(lambda: client.offset(node, "denied") == 1, "the record")
        with suspended(process, kafka, node, "denied"):
            recreate(kafka, "denied", [b"new"], 1, {"retention.ms": 60000})
            for operation in (client.DESCRIBE, client.DESCRIBE_CONFIGS):
                client.allow(kafka, "ANONYMOUS", operation, "denied")
        for _ in range(2):  # The first survey has ended when the second one fails.
            assert any("TOPIC_AUTHORIZATION_FAILED" in line for line in process.stdout)
        assert client.configs(node, "denied")["retention.ms"] == "-1"
        client.allow_reading(kafka, "ANONYMOUS", "denied")
        wait_stopped(node)
    assert client.values(node, "denied") == [LARGE] and client.configs(node, "denied")["retention.ms"] == "-1"


def test_the_log_start_of_a_new_topic_deletes_no_copied_record(kafka, node):
    client.create(kafka, "purged")
    with following(kafka, node, "purged", *PAUSING) as process:
        client.write(kafka, "purged", b"first", LARGE)
        until(lambda: client.offset(node, "purged") == 2, "the records")
        with suspended(process, kafka, node, "purged"):
            own = {name: client.configs(kafka, "purged")[name] for name in ("retention.ms", "cleanup.policy", "segment.ms", "max.message.bytes")}
            recreate(kafka, "purged", [b"new"] * 3, 1, own)
            client.delete_records(kafka, "purged", 1)
        wait_stopped(node)
    assert client.values(node, "purged") == [b"first", LARGE]


def test_a_compacted_copy_notices_a_new_topic(kafka, node):
    client.create(kafka, "table", 1, {"cleanup.policy": "compact", "segment.ms": 1})
    with following(kafka, node, "table") as process:
        def is_compacted():
            client.write(kafka, "table", b"old")
            return client.offset(node, "table") > 0 and client.records(node, "table")[0][1] > 0
        until(is_compacted, "the compaction of the copy")
        client.write(kafka, "table", b"last")
        until(lambda: client.offset(node, "table") == client.offset(kafka, "table"), "the records")
        with suspended(process, kafka, node, "table"):
            recreate(kafka, "table", [b"new"] * client.offset(kafka, "table"), 1, {"retention.ms": 60000})
        wait_stopped(node)
    assert client.values(node, "table")[-1] == b"last" and client.configs(node, "table")["cleanup.policy"] == "compact"


def test_a_moving_log_start_does_not_stop_a_stream(kafka, node, link):
    client.create(kafka, "queue")
    client.write(kafka, "queue", *[b"v"] * 30000)
    starts = iter(range(1, 30000))

    def has_arrived():
        client.delete_records(kafka, "queue", next(starts))
        return client.offset(node, "queue") == client.offset(kafka, "queue") and client.configs(node, "queue")["retention.ms"] == str(retention_ms)
    with following(kafka, node, "queue"):
        link.round_trip_s = 0.2
        try:
            for retention_ms in (86400001, 86400002):
                client.write(kafka, "queue", b"next")
                client.replace_configs(kafka, "queue", {"retention.ms": retention_ms})
                until(has_arrived, "the record and the config")
        finally:
            link.round_trip_s = 0


def test_a_lagging_broker_does_not_reset_the_configs_of_a_deleted_topic(node, tmp_path):
    """It still lists the topic, and reads its configs from ZooKeeper, which no longer has any."""
    settings = {**OPEN, "inter.broker.listener.name": "FAR", "min.insync.replicas": 1, "offsets.topic.replication.factor": 1}
    with Link() as near, Link() as far, OldKafka("3.9.1", tmp_path, 2, settings) as kafka:
        links = dict(zip(kafka.brokers, (near, far), strict=True))
        for broker, link in links.items():
            link.attach(broker)
        controller_id = ask(kafka.start(), "Metadata", 4, {"Topics": []})["ControllerId"]
        controller, lagging = kafka.brokers[controller_id - 1], kafka.brokers[2 - controller_id]
        client.create_on(controller, "orders", controller_id, {"retention.ms": -1})
        client.write(controller, "orders", b"old")
        until(lambda: "orders" in client.topics(lagging), "the topic")
        run = "mirror", "run", "--once", "--from", lagging.address, "-b", node.address, "--skip", "acls"
        dohle(*run)
        links[lagging].round_trip_s = 3600
        client.delete(controller, "orders")
        until(lambda: client.configs(lagging, "orders")["retention.ms"] != "-1", "the end of the deletion")
        dohle(*run, "--timeout", 2, "--retry-for", 1, status=1)
        assert client.configs(node, "orders")["retention.ms"] == "-1"
