"""Connections move to the shard that they address, with their TLS session, principal and pipeline."""
import re
import tempfile
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress

import sasl
from batches import batch
from certificates import Authority
from dohle import Node, free_port
from kmsg import Connection
from nodes import wait_for

SHARDS = 3
TOPIC = "moves"


def settings(http_port):
    return {"dohle.shards": SHARDS, "dohle.http.listener": f"127.0.0.1:{http_port}"}


def metric(http_port, name):
    with urllib.request.urlopen(f"http://127.0.0.1:{http_port}/metrics", timeout=60) as response:
        return int(re.search(rf"^dohle_{name} (\d+)$", response.read().decode(), re.MULTILINE)[1])


def create_topic(link):
    link.ask("CreateTopics", 5, {"Topics": [{"Name": TOPIC, "NumPartitions": SHARDS, "ReplicationFactor": 1}], "timeoutMs": 60000})
    wait_for("the leaders", lambda: not any(fetch(link, partition)["ErrorCode"] for partition in range(SHARDS)))


def fetch(link, partition):
    request = {"ReplicaId": -1, "MaxBytes": 1000, "SessionEpoch": -1, "Topics": [{"Topic": TOPIC, "Partitions": [
        {"Partition": partition, "CurrentLeaderEpoch": -1, "PartitionMaxBytes": 1000}]}]}
    return link.ask("Fetch", 11, request)["Responses"][0]["Partitions"][0]


def produce(link, partition, count):
    """Sends `count` requests at once. Returns the error code and the offset of each."""
    request = {"Acks": 1, "TimeoutMs": 60000, "TopicData": [{"Name": TOPIC, "PartitionData": [{"Index": partition, "Records": batch()}]}]}
    for _ in range(count):
        link.send("Produce", 9, request)
    responses = [link.receive()["Responses"][0]["PartitionResponses"][0] for _ in range(count)]
    return [(response["ErrorCode"], response["BaseOffset"]) for response in responses]


def test_moved_connections_keep_order_tls_and_principal():
    """Three connections on three shards address one partition, so two of them move. Only alice may write."""
    http_port, port = free_port(), free_port()
    with tempfile.TemporaryDirectory() as directory, ExitStack() as stack:
        ca = Authority(directory)
        stack.enter_context(Node({
            **settings(http_port), **ca.issue("/CN=broker").keystore(), **ca.truststore(), "listeners": f"SASL_SSL://127.0.0.1:{port}",
            "inter.broker.listener.name": "SASL_SSL", "sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN",
            "listener.name.sasl_ssl.plain.sasl.jaas.config": sasl.jaas("PLAIN", username="alice", password="a", user_alice="a", user_bob="b"),
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:alice",
            "connections.max.reauth.ms": 3_600_000}))

        def connect(user):
            link = stack.enter_context(ca.wrap(Connection(port)))
            assert sasl.plain(link, user, user[0])["ErrorCode"] == 0
            return link

        alices, bobs = ([connect(user) for _ in range(SHARDS)] for user in ("alice", "bob"))
        create_topic(alices[0])
        offset = 0

        def four_have_moved():
            nonlocal offset
            for alice, bob in zip(alices, bobs, strict=True):
                assert produce(alice, 0, 150) == [(0, offset + i) for i in range(150)]
                assert set(produce(bob, 0, 150)) == {(29, -1)}
                offset += 150
            return metric(http_port, "connections_moved_total") >= 4

        wait_for("the moves", four_have_moved)  # A busy shard attracts nobody, so this may take several rounds.
        wait_for("the last sync", lambda: fetch(alices[0], 0)["HighWatermark"] == offset)  # acks=1 does not wait for it.
        for alice, bob in zip(alices, bobs, strict=True):
            assert sasl.plain(alice, "alice", "a")["ErrorCode"] == 0  # Reauthentication.
            assert fetch(alice, 0)["HighWatermark"] == offset
            assert fetch(bob, 0)["ErrorCode"] == 29
        assert metric(http_port, "connections") == 2 * SHARDS


def test_consumers_move_and_still_count_for_the_limit():
    http_port = free_port()
    with Node({**settings(http_port), "max.connections.per.ip": SHARDS}) as node, ExitStack() as stack:
        links = [stack.enter_context(Connection(node.port)) for _ in range(SHARDS)]
        create_topic(links[0])
        assert produce(links[0], 1, 1) == [(0, 0)]

        def two_have_moved():
            assert all(fetch(link, 1)["Records"] for link in links for _ in range(32))
            return metric(http_port, "connections_moved_total") >= 2

        wait_for("the moves", two_have_moved)

        def admitted():
            with suppress(EOFError, ConnectionError):
                return bool(stack.enter_context(Connection(node.port)).ask("ApiVersions", 0, {}))
            return False

        assert not admitted()
        for link in links:
            link.close()
            wait_for("room for a connection", admitted)
        assert not admitted()


def test_a_node_stops_while_connections_move_and_close():
    http_port = free_port()
    with Node(settings(http_port)) as node, ThreadPoolExecutor(SHARDS) as pool:
        def reconnect_and_produce(partition):
            end = 0
            with suppress(EOFError, ConnectionError):
                while True:
                    with Connection(node.port) as link:
                        end = max([end, *(offset + 1 for error, offset in produce(link, partition, 70) if not error)])
            return end

        with Connection(node.port) as link:
            create_topic(link)
        ends = pool.map(reconnect_and_produce, range(SHARDS))
        try:
            wait_for("the moves", lambda: metric(http_port, "connections_moved_total") >= 10)
        finally:
            status = node.stop()
        assert status == 0
        ends = list(ends)
        node.start()
        with Connection(node.port) as link:
            for partition, end in enumerate(ends):
                assert produce(link, partition, 1)[0][1] >= end


CASES = (test_moved_connections_keep_order_tls_and_principal, test_consumers_move_and_still_count_for_the_limit,
         test_a_node_stops_while_connections_move_and_close)
