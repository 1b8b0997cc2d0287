"""Kafka reads a metadata log and a snapshot with sessions, and logins work while it is the controller."""
import kafka
import nodes
import pytest
from fixture import SECURED, SecuredCluster
from logins import at, log_in, statuses


@pytest.fixture(autouse=True)
def needs_kafka():
    if reason := kafka.available():
        pytest.skip(reason)


def test_kafka_replaces_the_controller():
    settings = SECURED | {"metadata.log.max.record.bytes.between.snapshots": 8192}
    with SecuredCluster(controllers=["dohle"], brokers=["dohle"] * 2, settings=settings) as cluster:
        controller = cluster.start("--release-version", "4.0")[101]
        ended = log_in(cluster[1], "admin")
        nodes.wait_for("a snapshot", lambda: log_in(cluster[1]) and any(path.stat().st_size > 4096 for path in controller.directory.glob("*/*.checkpoint")))
        at(cluster[1], ended).call("logout")
        kept = log_in(cluster[1])
        cluster.settle()
        assert controller.stop() == 0
        controller.start("kafka")
        cluster.create_topic("t", replicas=2)
        assert [statuses(cluster.brokers, token) for token in (kept, ended, log_in(cluster[1]))] == [[200, 200], [401, 401], [200, 421]]
        controller.stop()
        controller.start("dohle")
        assert [statuses(cluster.nodes, token) for token in (ended, log_in(cluster[1]))] == [[401] * 3, [200] * 3]


def test_a_logout_holds_although_the_controller_has_a_snapshot_without_sessions():
    with SecuredCluster(controllers=["dohle"], brokers=["dohle"], settings=SECURED) as cluster:
        controller = cluster.start("--release-version", "4.0")[101]
        ended = log_in(cluster[1])
        cluster.settle()
        assert controller.stop() == 0
        controller.settings = {"metadata.log.max.record.bytes.between.snapshots": 20000}  # A second snapshot would replace the broker's log.
        controller.start("kafka")
        cluster.settle()
        cluster.request("CreateAcls", 3, {"Creations": [{"ResourceType": 3, "ResourceName": "after-the-login".ljust(20000, "x"), "Principal": "User:guest",
                                                         "Host": "*", "Operation": 8, "PermissionType": 3}]})
        nodes.wait_for("a snapshot", lambda: any(b"after-the-login" in path.read_bytes() for path in controller.directory.glob("*/*.checkpoint")))
        cluster.settle()
        controller.stop()
        controller.start("dohle")
        cluster.settle()
        at(cluster[1], ended).call("logout")
        kept = log_in(cluster[1])
        cluster.settle()
        assert controller.stop() == 0
        assert [at(cluster[1], token).call("status")["user"] for token in (ended, kept)] == ["", "guest"]
