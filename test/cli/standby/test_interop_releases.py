"""Copies between this release, release 0.4.0 and Apache Kafka."""
import subprocess

import kafka
import nodes
import pytest
from copies import OWN_IDS, RANGE, epoch_end, leader_epoch, producer_id, promote
from dohle import DEADLINE_SECONDS, DOHLE, Node, until
from history import released_program
from support import SMALL, backup, mirror, new_archive, offset, restore, write
from topic_client import create


def test_upgrade_rollback_and_return_to_kafka(monkeypatch):
    def run_old(*arguments):
        subprocess.run([old, *arguments, "-b", standby.address, "-X", "client.id=custom"], check=True, stdout=subprocess.DEVNULL, timeout=DEADLINE_SECONDS)

    def restart(program):
        assert standby.stop() == 0
        monkeypatch.setattr(nodes, "DOHLE", program)
        standby.start()

    if reason := kafka.available():
        pytest.skip(reason)
    old, archive = released_program("32b6168b"), new_archive()
    monkeypatch.setattr(nodes, "DOHLE", old)
    with Node(SMALL) as prod, nodes.Cluster(combined=["dohle"]) as cluster:
        standby = cluster.start()[1]
        for topic in ("t", "later", "never"):
            create(prod, topic)
            write(prod, topic, b"first")
        run_old("mirror", "run", "--once", "--from", prod.address)
        restart(DOHLE)
        until(lambda: leader_epoch(standby) >= RANGE and producer_id(standby) >= OWN_IDS)
        write(prod, "t", b"second")
        mirror("run", prod, standby, "--once")
        run_old("mirror", "promote", "--yes", "--from", prod.address, "-t", "t")
        assert write(standby, "t", b"third") == epoch_end(standby, 0) == 2
        run_old("backup", "create", archive, "-t", "t")
        run_old("restore", archive, "--yes", "--rename", "t=by-old")
        assert write(standby, "by-old", b"v") == 3

        restart(old)
        write(prod, "later", b"second")
        mirror("run", prod, standby, "--once", "-t", "later")
        promote(standby, "-t", "later")
        backup(archive := new_archive(), prod, "-t", "t")
        restore(archive, standby, "--rename", "t=by-new")
        assert write(standby, "later", b"v") == write(standby, "by-new", b"v") == 2

        assert standby.stop() == 0
        standby.start("kafka")
        assert offset(standby, "t") == write(standby, "t", b"v") == 3
        assert leader_epoch(standby) > 2 * RANGE and producer_id(standby) >= OWN_IDS
