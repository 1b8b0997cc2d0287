"""A node starts and serves its records while another program keeps its disk full."""
import contextlib
import ctypes
import math
import os
import shutil
import subprocess

import pytest
from disks import CLONE_NEWNS, Disk
from dohle import check_dohle
from nodes import Cluster, wait_for
from replicas import records
from topic_client import fetch, produce_errors, try_produce

MOUNTS = {"xfs": "truncate -s 320M image && mkfs.xfs -q image && mount -o loop image disk",
          "ext4": "truncate -s 128M image && mkfs.ext4 -q -b 4096 image && mount -o loop image disk",
          "tmpfs": "mount -t tmpfs -o size=64m disk disk"}
PARTITIONS = range(20)
RESERVE = ".dohle-ballast*"
RESTARTS = 10  # More than the reserve has files for a start.


@contextlib.contextmanager
def mounted(cluster, node, file_system):
    if ctypes.CDLL(None).unshare(CLONE_NEWNS) != 0:
        pytest.skip("mounting needs root")
    if file_system != "tmpfs" and not (shutil.which(f"mkfs.{file_system}") and os.path.exists("/dev/loop-control")):
        pytest.skip(f"this needs mkfs.{file_system} and loop devices")
    subprocess.run(["sh", "-c", f"mount --make-rprivate / && mkdir disk && {MOUNTS[file_system]}"], check=True, cwd=cluster.directory)
    disk = Disk(cluster.directory / "disk", True)
    node.directory = disk.path / "data"
    try:
        yield disk
    finally:
        node.kill()
        subprocess.run(["umount", "--lazy", disk.path], check=True)


def fill(disk):
    """Reserving most of the space is faster than writing it. XFS frees space in the background."""
    with disk.filler.open("ab") as file:
        if (size := shutil.disk_usage(disk.path).free - (4 << 20)) > 0:
            os.posix_fallocate(file.fileno(), file.tell(), size)
    for _ in range(2):
        subprocess.run(["sync", "--file-system", disk.path], check=True)
        disk.take(math.inf)


def await_records(node):
    wait_for("the records", lambda: all(b"kept" in (fetch(node, "t", partition)["Records"] or b"") for partition in PARTITIONS))


def restart_repeatedly(cluster, node, disk):
    cluster.start().create_topic("t", assignment=[[node.id] for _ in PARTITIONS])
    data = records(b"kept" * 2000)
    for _ in range(2):
        assert set(produce_errors(node, "t", data, PARTITIONS)) == {0}
    fill(disk)
    try_produce(node, "t", data, PARTITIONS)  # The node releases its ballast.
    for restart in range(RESTARTS):
        fill(disk)
        (node.kill if restart == RESTARTS - 3 else node.stop)()
        fill(disk)
        node.start()
        await_records(node)
    disk.heal()
    wait_for("a write", lambda: produce_errors(node, "t", data) == [0])


@pytest.mark.parametrize("file_system", MOUNTS)
def test_a_standalone_node(file_system):
    with Cluster(combined=["dohle"]) as cluster, mounted(cluster, cluster[1], file_system) as disk:
        restart_repeatedly(cluster, cluster[1], disk)


@pytest.mark.parametrize(("file_system", "roles"), [("xfs", {"combined": ["dohle"] * 3}), ("tmpfs", {"controllers": ["dohle"], "brokers": ["dohle"]})],
                         ids=["voter", "broker"])
def test_a_cluster_member(file_system, roles):
    with Cluster(**roles) as cluster, mounted(cluster, cluster.brokers[0], file_system) as disk:
        restart_repeatedly(cluster, cluster.brokers[0], disk)


def test_the_other_program_keeps_writing_during_a_recovery():
    settings = {"dohle.shards": 1, "dohle.journal.enable": "true"}
    with Cluster(combined=["dohle"], settings=settings) as cluster, mounted(cluster, cluster[1], "xfs") as disk:
        node = cluster.start()[1]
        cluster.create_topic("t", len(PARTITIONS), 1)
        for _ in range(3):
            assert set(produce_errors(node, "t", records(b"kept"), PARTITIONS)) == {0}
        fill(disk)
        disk.fill()
        try:
            wait_for("a refused write", lambda: set(produce_errors(node, "t", records(b"x" * 20000), PARTITIONS, acks=1)) != {0})
            node.kill()
            node.start()
            await_records(node)
        finally:
            disk.heal()


def test_repair_tells_whether_a_stopped_node_has_its_reserve():
    with Cluster(combined=["dohle"]) as cluster, mounted(cluster, cluster[1], "tmpfs") as disk:
        node = cluster.start()[1]
        assert node.stop() == 0
        fill(disk)
        assert "has reserved space for its start" in check_dohle("repair", "--node-config", node.config).stdout
        for path in node.directory.glob(RESERVE):
            path.unlink()
        fill(disk)
        assert "[disk-full]" in check_dohle("repair", "--node-config", node.config, status=1).stdout
        disk.heal()
        node.start()
