"""A Fetch response that passes through the broker's memory has no batch with a wrong base offset or leader epoch."""
import contextlib

import pytest
from batches import split
from certificates import Authority
from dohle import free_port
from kmsg import Connection
from nodes import Cluster, wait_for
from replicas import Partition, fetched, records

BASE_OFFSET, EPOCH = 7, 15  # The lowest bytes.
STORAGE_ERROR = 56


@pytest.fixture(scope="module")
def server():
    """The cluster, and a function that connects to it. With two shards, ranges are also lent to the connection's shard."""
    with Cluster(combined=["dohle"], settings={"dohle.shards": 2}) as cluster:
        node, authority, tls_port = cluster[1], Authority(cluster.directory), free_port()
        listeners = f"PLAINTEXT://{node.address},SSL://127.0.0.1:{tls_port}"
        node.settings = {**node.settings, **authority.issue("/CN=broker").keystore(), "advertised.listeners": listeners,
                         "listeners": f"{listeners},CONTROLLER://127.0.0.1:{node.controller_port}",
                         "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT"}
        yield cluster.start(), lambda tls: authority.wrap(Connection(tls_port)) if tls else Connection(node.port)


@pytest.mark.logs_errors("has no intact copy")
@pytest.mark.parametrize(("tls", "value_bytes"), [(False, 1000), (True, 1000), (True, 10000)])
@pytest.mark.parametrize(("victim", "field", "bit"), [(32, BASE_OFFSET, 16), (33, BASE_OFFSET, 1), (59, BASE_OFFSET, 4), (32, EPOCH, 1)])
def test_a_flipped_header_is_not_sent(server, tls, value_bytes, victim, field, bit):
    cluster, connect = server
    partition = Partition(cluster, f"t-{tls}-{value_bytes}-{victim}-{field}", [1])
    data = records(bytes(value_bytes))
    for _ in range(60):
        partition.produce(1, data)
    intact = list(split(partition.stored(1)))
    with (partition.directory(1) / f"{0:020}.log").open("r+b") as segment:
        segment.seek(victim * len(data) + field)
        segment.write(bytes([intact[victim][field] ^ bit]))

    def response():
        with contextlib.suppress(OSError, EOFError), connect(tls) as link:
            return fetched(link.ask("Fetch", 16, partition.fetch_request()))["Records"]
        return None
    received = list(split(wait_for("a response", response)))
    assert received == intact[:len(received)] and len(received) >= victim


@pytest.mark.logs_errors("has no intact copy")
def test_a_wrong_leader_epoch_is_not_logged_as_a_disk_error():
    with Cluster(combined=["dohle"]) as cluster:
        node, data = cluster.start()[1], records(b"value")
        partition = Partition(cluster, "t", [1])
        for _ in range(3):
            partition.produce(1, data)
        assert node.stop() == 0
        with (partition.directory(1) / f"{0:020}.log").open("r+b") as segment:
            segment.seek(len(data) + EPOCH)
            segment.write(bytes([64]))
        node.start()
        wait_for("the refusal", lambda: partition.fetch(1, 1)["ErrorCode"] == STORAGE_ERROR)
        wait_for("the cause", lambda: "has a wrong leader epoch at offset 1" in node.output(10**6))
        assert "input/output error" not in node.output(10**6).lower()
