"""Batches of 50 MB fill the disks of busy nodes, each with eight shards, two log directories and slow syncs."""
import concurrent.futures
import itertools

import pytest
import topic_calls
from clients import Clients, Transaction, batch_of
from disks import Disks
from dohle import Skip, until
from nodes import FAST_FAILOVER, Cluster

pytestmark = pytest.mark.logs_errors("full|No space left|free space or inodes")

BATCH_BYTES, PARTITIONS, GROUPS = 50_000_000, 4, [f"g{i}" for i in range(8)]
SETTINGS = {**FAST_FAILOVER, "message.max.bytes": BATCH_BYTES + 1000, "dohle.shards": 8, "offsets.topic.num.partitions": 8,
            "transaction.state.log.num.partitions": 2, "dohle.disk.recovery.ms": 200, "dohle.http.listener": ""}


def fill(clients):
    """Returns how many batches were acknowledged before each partition refused one."""
    def until_refused(partition):
        return next(count for count in itertools.count() if clients.produce("events", partition, batch_of(BATCH_BYTES))[0])

    with concurrent.futures.ThreadPoolExecutor(PARTITIONS) as pool:
        return sum(pool.map(until_refused, range(PARTITIONS)))


@pytest.mark.parametrize("count", [1, 3])
def test_groups_transactions_restarts_and_deletions_go_on(count):
    with Cluster(combined=["dohle"] * count, settings={**SETTINGS, "min.insync.replicas": min(count, 2)}) as cluster:
        try:
            disks = Disks(cluster, 400)
        except Skip as reason:
            pytest.skip(str(reason))
        with disks:
            for node in cluster.nodes:
                node.settings = {"log.dirs": f"{node.directory},{disks[node].path}/second"}
                disks[node].slow(5)
            clients = Clients(cluster.start())
            for topic, partitions in ("ledger", 1), ("events", PARTITIONS):
                cluster.create_topic(topic, partitions, count)
            clients.commit("g0", 0)
            clients.produce("events", 0, batch_of(BATCH_BYTES), must_succeed=True)
            for offset in 1, 2:
                fill(clients)
                for group in GROUPS:
                    clients.commit(group, offset)
                Transaction(clients, "ledger", "in-transactions", offset).end(commits=False)
                cluster.kill(cluster.nodes)
                cluster.start()
                assert [clients.committed(group) for group in GROUPS] == [offset] * len(GROUPS)
            clients.ask_any("a topic is deleted", topic_calls.delete("events"))
            until(lambda: not any(list(disk.path.glob("*/events-*")) for disk in disks.all), "the deleted topic's files to be removed")
            clients.produce("ledger", 0, batch_of(BATCH_BYTES), must_succeed=True)
