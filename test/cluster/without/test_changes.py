"""A check does not pass on metadata that has become untrue while it ran."""
import contextlib
import socket
import threading

import pytest
from batches import batch
from config_client import BROKER, alter
from dohle import check_dohle
from nodes import Cluster, wait_for
from stopping import SETTINGS, by_partition, predict, reassign
from topic_client import produce_errors

METADATA = 3


@pytest.fixture(scope="module")
def cluster():
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 3, settings=SETTINGS) as cluster:
        yield cluster.start()


@contextlib.contextmanager
def changing_after_metadata(node, change):
    """Yields the address of a proxy that holds the node's first Metadata response back until `change` has returned."""
    changes = [change]

    def serve(client):
        with contextlib.suppress(OSError), client, socket.create_connection(("127.0.0.1", node.port)) as server:
            requests, responses = client.makefile("rb"), server.makefile("rb")
            while size := requests.read(4):
                request = requests.read(int.from_bytes(size))
                server.sendall(size + request)
                size = responses.read(4)
                response = responses.read(int.from_bytes(size))
                if int.from_bytes(request[:2]) == METADATA and changes:
                    changes.pop()()
                client.sendall(size + response)

    def accept():
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=serve, args=(listener.accept()[0],), daemon=True).start()

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=accept, daemon=True).start()
        yield f"127.0.0.1:{listener.getsockname()[1]}"
        listener.shutdown(socket.SHUT_RDWR)
    assert not changes


def move(cluster, topic, replicas):
    reassign(cluster, topic, 0, replicas)
    wait_for("the new ISR", lambda: all(sorted(cluster.partitions(topic, node)[0]["IsrNodes"]) == replicas for node in cluster.brokers))


def test_an_isr_shrinks_during_the_check(cluster):
    cluster.create_topic("shrinking", assignment=[[1, 2, 3]])
    with changing_after_metadata(cluster[1], lambda: move(cluster, "shrinking", [1, 2])) as address:
        assert not predict(1, "-b", address)
    with changing_after_metadata(cluster[1], lambda: move(cluster, "shrinking", [1])) as address:
        assert by_partition(predict(1, "-b", address)) == {("shrinking", 0): "offline"}


def test_a_replica_is_missing_at_the_end_of_a_plain_check(cluster):
    cluster.create_topic("growing", assignment=[[2]], configs={"follower.replication.throttled.replicas": "0:3"})
    alter(cluster[3], BROKER, "3", {"follower.replication.throttled.rate": 1})
    for _ in range(4):
        assert produce_errors(cluster[2], "growing", batch(values=[bytes(900_000)])) == [0]
    check_dohle("cluster", "health", "--wait", 100, "-b", cluster[1].address)
    with changing_after_metadata(cluster[1], lambda: reassign(cluster, "growing", 0, [2, 3])) as address:
        assert "growing-0 is being reassigned" in check_dohle("cluster", "health", "--timeout", 60, "-b", address, status=1).stdout
