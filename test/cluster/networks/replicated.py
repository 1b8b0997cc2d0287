"""Writes that need a follower."""
import time

import batches
import topic_client
from nodes import TIMEOUTS_ONLY, wait_for

TWO_COPIES = {"min.insync.replicas": 2}
# No long poll ends, and no follower leaves the ISR, while a case waits. There are no probes, which close their own connections.
LONG_POLLS = {**TWO_COPIES, **TIMEOUTS_ONLY, "dohle.shards": 1, "replica.fetch.wait.max.ms": 600000, "replica.socket.timeout.ms": 600000,
              "replica.lag.time.max.ms": 900000}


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
