"""A broker with eight shards makes every kind of call to a peer that allows it 12 connections."""
import contextlib
import socket
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest.mock import patch

sys.path.append(str(Path(__file__).resolve().parents[2] / "node/share"))
import members
from bystanders import checked
from client import Producer
from nodes import Cluster, wait_for

LIMIT, PARTITIONS = 12, 16
LIMITS = {"max.connections.per.ip": LIMIT, "max.connections.per.ip.overrides": "127.0.0.2:1000"}
SETTINGS = {**members.SETTINGS, **LIMITS, "dohle.shards": 8, "broker.session.timeout.ms": 600000, "transaction.state.log.num.partitions": PARTITIONS}


@contextlib.contextmanager
def two_brokers(peer_kind):
    """The cluster is not started yet. The test's own connections come from the address with the override."""
    connect = socket.create_connection
    with (patch("socket.create_connection", lambda address, timeout: connect(address, timeout, ("127.0.0.2", 0))),
          Cluster(combined=["dohle"], brokers=[peer_kind], settings=SETTINGS) as cluster):
        yield cluster


def connections_to(peer):
    """The number of established connections from the brokers' address."""
    rows = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()]
    return len({row[1] for row in rows if row[1].startswith("0100007F:") and row[2:4] == [f"0100007F:{peer.port:04X}", "01"]})


def create_topics(cluster):
    """Node 1 begins to follow "remote" outside the ISR, beside "in-sync". Once it has joined, each of its shards knows all topics."""
    cluster.create_topic("__transaction_state", assignment=[[1]] * (PARTITIONS // 2) + [[2]] * (PARTITIONS // 2))
    cluster.create_topic(members.STATE_TOPIC, assignment=[[2]] * 3)
    cluster.create_topic("queue", assignment=[[1]] * 3)
    for topic, replicas in ("local", [1]), ("in-sync", [2, 1]), ("remote", [2]):
        cluster.create_topic(topic, assignment=[replicas] * 8)
    moves = [{"PartitionIndex": partition, "Replicas": [2, 1]} for partition in range(8)]
    checked(cluster.request("AlterPartitionReassignments", 0, {"TimeoutMs": 60000, "Topics": [{"Name": "remote", "Partitions": moves}]}))
    wait_for("the new replicas", lambda: all(len(p["IsrNodes"]) == 2 for p in cluster.partitions("remote")))


def transactional_id(partition):
    return chr(ord("@") + partition)


def run_transactions(cluster):
    """All at once, one for each partition of the coordinators. Each writes to the broker that is not its coordinator."""
    def run(index):
        client, topic = members.Client(cluster[1].port), "remote" if index < PARTITIONS // 2 else "local"
        producer = Producer(client, transactional_id(index), topic)
        assert (producer.init(), producer.send("value", index % 8), producer.end(True)) == (0, 0, 0)
        wait_for("the commit", lambda: client.log(topic, index % 8)[-2:] == ["value", "COMMIT"])

    with ThreadPoolExecutor(PARTITIONS) as pool:
        list(pool.map(run, range(PARTITIONS)))


def run_share_group(cluster):
    """Node 1 reads and writes the state of three partitions on node 2."""
    group = members.Group(members.Client(cluster[1].port), "queue", start=None)
    for partition in range(3):
        wait_for("the share state", lambda p=partition: group.state("InitializeShareGroupState", p, StartOffset=0)["ErrorCode"] == 0)
        group.produce(1, partition=partition)
        member = members.Member(group, f"member-{partition}", (partition,))
        assert member.take() == [(0, 0, 1)]
        assert member.ack((0, 0, members.ACCEPT)) == 0
        wait_for("the acknowledgement", lambda p=partition: group.finished(p) == 1)


def make_all_calls(cluster):
    create_topics(cluster)
    run_transactions(cluster)
    run_share_group(cluster)
