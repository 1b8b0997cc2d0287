"""Fast failover loses no acks=1 or acks=0 record that Kafka keeps. No session can end while a case waits."""
import time

import batches
import pytest
import topic_calls
import topic_client
from certificates import Authority
from namespaces import CLIENTS, address
from nodes import Cluster, wait_for
from replicated import write
from test_crashes import EARLY, NO_TIMEOUTS, REFUSED, REJECT, SILENT, explain, start, wait_for_line

NOT_LEADER_OR_FOLLOWER, REQUEST_TIMED_OUT = 6, 7
REGISTERED = "the broker is registered for acks=1 writes"
TAKES_ACKS_1 = "takes acks=1 or acks=0 writes"
OUTAGE_S = 4  # Twice as long as an early fencing takes.
SETTINGS = NO_TIMEOUTS | {"broker.heartbeat.interval.ms": 500}


def record(value):
    return batches.batch(values=[value], first_ms=int(time.time() * 1000))


def produce(leader, value, timeout_ms=900000):
    (error,) = topic_client.produce_errors(leader, "t", record(value), [0], 1, TimeoutMs=timeout_ms)
    return error


def with_victim(cluster, role):
    """Returns the leader of topic t, and its followers."""
    active = start(cluster).active_controller()
    victim = next(node for node in cluster.brokers if (node is active) == (role == "active"))
    others = [node for node in cluster.brokers if node is not victim]
    cluster.create_topic("t", assignment=[[node.id for node in (victim, *others)]])
    write(victim, "t")
    return victim, others


def cut_off(cluster, victim, action="drop"):
    """The clients still reach it."""
    cluster.network.firewall(victim.id, f"ip saddr != {{ {address(CLIENTS)}, {victim.host}, 127.0.0.1 }} {action}")
    for node in set(cluster.nodes) - {victim}:
        cluster.network.firewall(node.id, f"ip saddr {victim.host} {action}")


def reconnect(cluster):
    for node in cluster.nodes:
        cluster.network.remove_firewall(node.id)


def check_keeps_its_partition(cluster, victim):
    write(victim, "t")
    assert cluster.partitions("t", victim)[0]["LeaderEpoch"] == 0
    assert not any(EARLY in node.output(10**8) for node in cluster.nodes)


@pytest.mark.parametrize(("role", "action"), [("standby", "drop"), ("active", "drop"), ("standby", REJECT), ("active", "reject")],
                         ids=["standby-drop", "active-drop", "standby-reset", "active-icmp"])
def test_a_broker_with_acks_1_writers_outlasts_an_outage(network, role, action):
    with Cluster(combined=["dohle"] * 3, network=network, settings=SETTINGS) as cluster:
        victim, _ = with_victim(cluster, role)
        assert produce(victim, b"before") == 0
        wait_for_line(victim, REGISTERED)
        cut_off(cluster, victim, action)
        assert produce(victim, b"during", timeout_ms=1000) in (0, REQUEST_TIMED_OUT)
        time.sleep(OUTAGE_S)
        reconnect(cluster)
        check_keeps_its_partition(cluster, victim)
        assert b"during" in topic_client.fetch(victim, "t")["Records"]


def test_a_controller_that_starts_during_the_outage_knows_of_the_writers(network):
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 3, network=network, settings=SETTINGS) as cluster:
        victim, _ = with_victim(cluster, "standby")
        with victim.connect() as connection:
            connection.send(*topic_calls.produce("t", {0: record(b"not acknowledged")}, 0))
            wait_for_line(victim, REGISTERED)
        cluster[101].kill()
        cut_off(cluster, victim)
        cluster[101].start()
        time.sleep(OUTAGE_S)
        reconnect(cluster)
        check_keeps_its_partition(cluster, victim)


@pytest.mark.parametrize(("role", "action"), [("standby", "drop"), ("active", "drop"), ("standby", REJECT)], ids=["standby", "active", "reset"])
def test_a_first_write_during_an_outage_is_not_acknowledged(network, role, action):
    with Cluster(combined=["dohle"] * 3, network=network, settings=SETTINGS) as cluster:
        victim, others = with_victim(cluster, role)
        cut_off(cluster, victim, action)
        with victim.connect() as connection:
            connection.send(*topic_calls.produce("t", {0: record(b"first")}, 1, TimeoutMs=900000))
            write(others[0], "t")
            reconnect(cluster)
            assert topic_calls.values_of(connection.receive(), "ErrorCode") == [NOT_LEADER_OR_FOLLOWER]


def secure(cluster):
    ca = Authority(cluster.directory)
    cluster.protocol, cluster.authenticate = "SSL", ca.wrap
    cluster.settings |= {"listener.security.protocol.map": "SSL:SSL,CONTROLLER:SSL", "inter.broker.listener.name": "SSL", **ca.truststore(),
                         **ca.issue("/CN=broker", "IP:127.0.0.1").keystore()}


@pytest.mark.parametrize(("role", "protocol"), [("standby", "PLAINTEXT"), ("active", "PLAINTEXT"), ("standby", "SSL")])
def test_the_crash_of_a_broker_with_acks_1_writers_is_noticed(role, protocol):
    with Cluster(combined=["dohle"] * 3, settings=SETTINGS) as cluster:
        if protocol == "SSL":
            secure(cluster)
        victim, others = with_victim(cluster, role)
        assert produce(victim, b"before") == 0
        wait_for_line(victim, REGISTERED)
        victim.pause()  # As for a core dump. It leaves the probes unread, so their connections are reset.
        time.sleep(0.3)
        victim.kill()
        write(others[0], "t")
        wait_for("the verdict", lambda: any(f"broker {victim.id} is fenced: {REFUSED}" in node.output(10**8) for node in others))


def test_silence_counts_again_when_the_writers_have_gone_and_their_records_are_committed(network):
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 3, network=network, settings=SETTINGS) as cluster:
        victim, others = with_victim(cluster, "standby")
        lagging = others[0]
        cluster.create_topic("lagging", assignment=[[lagging.id, others[1].id]])
        write(lagging, "lagging")
        network.firewall(lagging.id, f"ip saddr {others[1].host} tcp dport {lagging.port} drop")
        for _ in range(2):  # The first may answer a waiting fetch.
            assert topic_client.produce_errors(lagging, "lagging", record(b"uncommitted"), [0], 1) == [0]
        time.sleep(2)
        assert produce(victim, b"last") == 0
        wait_for_line(victim, REGISTERED)
        wait_for("the withdrawal", lambda: TAKES_ACKS_1 not in explain(cluster[101], victim))
        assert TAKES_ACKS_1 in explain(cluster[101], lagging)
        network.remove_firewall(lagging.id)
        write(lagging, "lagging")
        cut_off(cluster, victim)
        wait_for_line(cluster[101], f"broker {victim.id} is fenced: {SILENT}")
