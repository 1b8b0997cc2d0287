"""Outages of the network that end by themselves."""
import itertools
import time

import batches
import pytest
import topic_calls
import topic_client
from namespaces import CLIENTS, address
from nodes import Cluster, wait_for
from replicated import TWO_COPIES, write
from test_crashes import start
from topic_calls import values_of

NOT_LEADER_OR_FOLLOWER = 6

# Only the probes can end a dead connection while a case waits.
PATIENT = {**TWO_COPIES, "replica.socket.timeout.ms": 600000, "replica.lag.time.max.ms": 900000, "broker.session.timeout.ms": 900000}


def produce(server, topic, value, **fields):
    return topic_client.produce_errors(server, topic, batches.batch(values=[value], first_ms=int(time.time() * 1000)), [0], 1, **fields)


def cut_off_with_its_clients(network, cluster, lost):
    network.firewall(lost, f"ip saddr != {{ {address(CLIENTS)}, {address(lost)}, 127.0.0.1 }} drop")
    for node in cluster.nodes:
        if node.id != lost:
            network.firewall(node.id, f"ip saddr {address(lost)} drop")


def end_the_suspicion(cluster):
    """Only metadata that arrives after a heartbeat's response ends it before the session does, and an idle cluster has none."""
    names = (f"new-metadata-{number}" for number in itertools.count())
    wait_for("the end of the suspicion", lambda: cluster.create_topic(next(names), assignment=[[2]], settle=False)
             and "acks=1 writes no longer wait" in cluster[2].output(10**8))


@pytest.mark.parametrize("shards", [1, 8])
def test_a_broker_that_no_node_answers_holds_acks_1_writes(network, shards):
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 3, network=network, settings={"dohle.shards": shards, "broker.session.timeout.ms": 900000}) as cluster:
        start(cluster).create_topic("t", assignment=[[2, 1, 3]])
        cluster.create_topic("single", assignment=[[2]])
        write(cluster[2], "t")
        cut_off_with_its_clients(network, cluster, 2)
        wait_for("the suspicion", lambda: "acks=1 writes wait for the followers" in cluster[2].output(10**8))
        assert produce(cluster[2], "single", b"served") == [0]
        with cluster[2].connect() as connection:
            connection.send(*topic_calls.produce("t", {0: batches.batch(values=[b"held"])}, 1))
            wait_for("the successor", lambda: values_of(cluster[1].request("Metadata", 12, {"Topics": [{"Name": "t"}]}), "LeaderId") != [2])
            for node in cluster.nodes:
                network.remove_firewall(node.id)
            assert values_of(connection.receive(), "ErrorCode") == [NOT_LEADER_OR_FOLLOWER]
        wait_for("the broker's return", lambda: cluster.partitions("single", cluster[1])[0]["LeaderId"] == 2)
        end_the_suspicion(cluster)


@pytest.mark.parametrize("shards", [1, 8])
def test_a_held_write_is_acknowledged_when_the_controller_answers_again(network, shards):
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 2, network=network, settings=PATIENT | {"dohle.shards": shards}) as cluster:
        start(cluster).create_topic("t", assignment=[[2, 1]])
        write(cluster[2], "t")
        network.firewall(2, f"ip saddr {{ {address(1)}, {address(101)} }} drop")
        wait_for("the suspicion", lambda: "acks=1 writes wait for the followers" in cluster[2].output(10**8))
        with cluster[2].connect() as connection:
            connection.send(*topic_calls.produce("t", {0: batches.batch(values=[b"held"])}, 1, TimeoutMs=900000))
            wait_for("the append", lambda: any(b"held" in path.read_bytes() for path in cluster[2].directory.glob("t-0/*.log")))
            network.firewall(1, f"ip saddr {address(2)} drop")
            network.remove_firewall(2)
            end_the_suspicion(cluster)
            assert values_of(connection.receive(), "ErrorCode") == [0]


def test_stopped_peers_hold_no_write(network):
    with Cluster(combined=["dohle"] * 3, network=network, settings={"broker.session.timeout.ms": 900000}) as cluster:
        start(cluster).create_topic("t", assignment=[[2, 1, 3]])
        write(cluster[2], "t")
        cluster.kill([cluster[1], cluster[3]])
        wait_for("both refusals", lambda: cluster[2].output(10**8).count("is unreachable") == 2)
        assert produce(cluster[2], "t", b"served") == [0]
        assert "acks=1 writes wait" not in cluster[2].output(10**8)


@pytest.mark.parametrize("shards", [1, 8])
def test_followers_leave_connections_that_a_firewall_has_forgotten(network, shards):
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 2, network=network, settings=PATIENT | {"dohle.shards": shards}) as cluster:
        start(cluster).create_topic("t", assignment=[[1, 2]] * 8)
        write(cluster[1], "t", range(8))
        ports = ", ".join(local.rpartition(":")[2] for local, _ in network.connections(2, "dst", cluster[1].address))
        network.firewall(1, f"ip saddr {address(2)} tcp sport {{ {ports} }} drop")
        network.firewall(2, f"ip saddr {address(1)} tcp dport {{ {ports} }} drop")
        write(cluster[1], "t", range(8))
