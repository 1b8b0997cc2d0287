"""Writes that need a follower."""
import time

import batches
import topic_client
from namespaces import address
from nodes import TIMEOUTS_ONLY, wait_for

TWO_COPIES = {"min.insync.replicas": 2}
# No long poll ends, and no follower leaves the ISR, while a case waits. There are no probes, which close their own connections.
LONG_POLLS = {**TWO_COPIES, **TIMEOUTS_ONLY, "dohle.shards": 1, "replica.fetch.wait.max.ms": 600000, "replica.socket.timeout.ms": 600000,
              "replica.lag.time.max.ms": 900000, "broker.session.timeout.ms": 900000}


def write(leader, topic, partitions=(0,)):
    records = batches.batch(first_ms=int(time.time() * 1000))
    wait_for(f"an acks=all write to {topic}", lambda: not any(topic_client.produce_errors(leader, topic, records, partitions, TimeoutMs=3000)))


def check_new_partitions_close_no_connection(cluster):
    """Broker 1 follows broker 2."""
    seen = set()
    for topic in "abcdef":
        cluster.create_topic(topic, assignment=[[2, 1]])
        write(cluster[2], topic)
        if topic == "d":
            write(cluster[2], "a")  # This ends the first long poll, so the connections can switch back.
        now = set(cluster.network.connections(1, "dst", cluster[2].address))
        assert now >= seen
        seen = now
    assert 2 <= len(seen) <= 3  # The fetcher's two, and one for comparing the brokers' clocks.


def check_leader_learns_of_a_topic_after_its_follower(cluster):
    """Broker 1 is the controller, and already follows broker 2 for topic "a"."""
    cluster.network.firewall(2, f"ip saddr {address(1)} tcp sport {cluster[1].controller_port} drop")
    topic_client.create(cluster[1], "late", assignment=[[2, 1]], settle=False)
    for _ in range(2):
        write(cluster[2], "a")  # This ends every long poll.
        time.sleep(1)  # The follower asks for the new topic again.
    cluster.network.remove_firewall(2)
    write(cluster[2], "late")
