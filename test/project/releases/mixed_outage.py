"""An outage in a cluster of the release's nodes and today's loses no acks=1 record."""
import contextlib
import time
from concurrent.futures import ThreadPoolExecutor

import topic_client
from batches import batch
from dohle import DOHLE
from history import released_program
from namespaces import Namespaces
from nodes import Cluster, wait_for
from upgrade import starting

SETTINGS = {"min.insync.replicas": 2, "broker.session.timeout.ms": 900000, "replica.lag.time.max.ms": 900000}
OUTAGE_S = 4  # Twice as long as an early fencing takes.


def run(program_of_all: str, program_of_leader: str) -> None:
    with contextlib.closing(Namespaces()) as network, Cluster(controllers=["dohle"], brokers=["dohle"] * 3, network=network, settings=SETTINGS) as cluster:
        leader = cluster[1]

        def produce(value: bytes, acks: int) -> list[int]:
            return topic_client.produce_errors(leader, "t", batch(values=[value], first_ms=int(time.time() * 1000)), [0], acks, TimeoutMs=1000)

        with starting(program_of_all):
            cluster.start()
        assert leader.stop() == 0
        with starting(program_of_leader):
            leader.start()
        cluster.create_topic("t", assignment=[[1, 2, 3]])
        for _ in range(20):  # Meanwhile the other brokers begin to probe it.
            wait_for("an acks=1 write", lambda: produce(b"before", 1) == [0])
            time.sleep(0.1)
        for node in cluster.nodes:
            for other in cluster.nodes if node is leader else [leader]:
                if other is not node:
                    network.firewall(node.id, f"ip saddr {other.host} drop")
        produce(b"during", 1)
        time.sleep(OUTAGE_S)
        assert cluster.partitions("t", cluster[2])[0]["LeaderId"] == leader.id
        for node in cluster.nodes:
            network.remove_firewall(node.id)
        wait_for("an acks=all write", lambda: produce(b"after", -1) == [0])
        assert b"during" in topic_client.fetch(leader, "t")["Records"]


def in_a_thread(program_of_all: str, program_of_leader: str) -> None:
    """A network namespace belongs to a thread, and the later cases need the machine's."""
    with ThreadPoolExecutor(1) as pool:
        pool.submit(run, program_of_all, program_of_leader).result()


def outage_of_a_new_leader() -> None:
    in_a_thread(released_program(), DOHLE)


def outage_of_an_old_leader() -> None:
    in_a_thread(DOHLE, released_program())
