"""The worst problems come first, however many lesser ones there are."""
import json
import shutil

import problems
import pytest
from dohle import run_dohle
from nodes import Cluster
from replicas import STEADY, Partition, records


def test_health_names_offline_partitions_before_lesser_problems():
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 2, settings={"dohle.shards": 1}) as cluster:
        cluster.start()
        for name in "a", "z":
            cluster.create_topic(name, 60, 2)
        cluster.create_topic("blocked", assignment=[[1, 2]], configs={"min.insync.replicas": 2})
        cluster.create_topic("only", assignment=[[2]])
        assert cluster[2].stop() == 0
        cluster.wait_fenced(2)
        found = json.loads(run_dohle("cluster", "health", "-b", cluster[1].address, "--json", "--timeout", 60).stdout)["problems"]
        assert len(found) == 50
        assert [line.split(":")[0] for line in found[:3]] == ["broker 2 is fenced", "only-0 is offline", "blocked-0 is under-replicated"]
        assert all("is under-replicated" in line for line in found[3:]) and len(set(found)) == 50


@pytest.mark.logs_errors("offline-0 is offline")
def test_repair_lists_offline_partitions_first_and_notes_last():
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 2, settings={**STEADY, "dohle.shards": 1}) as cluster:
        cluster.start()
        lost, offline = Partition(cluster, "lost", [1]), Partition(cluster, "offline", [1])
        Partition(cluster, "down", [1, 2])
        for partition in lost, offline:
            partition.produce(1, records(b"a"))
        assert cluster[2].stop() == 0 and cluster[1].stop() == 0
        (lost.directory(1) / f"{0:020}.log").write_bytes(b"")
        shutil.rmtree(offline.directory(1))
        cluster[1].start()
        problems.await_present("records-lost", "-b", cluster[1].address)
        problems.await_present("broker-down", "-b", cluster[1].address)
        order = ["partition-offline", "records-lost", "broker-down"]
        assert [each["name"] for each in problems.findings("-b", cluster[1].address) if each.get("name") in order] == order
        text = run_dohle("repair", "-b", cluster[1].address).stdout
        assert sorted(order, key=lambda name: text.index(f"[{name}]")) == order
        *headings, total = (line for line in text.splitlines() if line[:1].strip() and not line.startswith("note: "))
        assert total == f"{len(headings)} problems; nothing was changed", text
