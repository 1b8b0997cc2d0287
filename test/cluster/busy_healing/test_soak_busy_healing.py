"""Scrubbing, healing and replica replacement on busy nodes, interrupted by crashes and restarts."""
import contextlib
import functools
import os
import random
import re
import resource
import shutil
import struct
import subprocess

import holds
import pytest
from batches import crc32c, split
from disks import Disks
from dohle import DOHLE, SEED, check_dohle, retry_if_deleted, run_dohle
from nodes import FAST_FAILOVER, Cluster, wait_for
from replicas import BROKER, TOPIC, configure
from traffic import LARGE_PARTITIONS, PARTITIONS, Traffic

MIB = 1 << 20
TOPICS = PARTITIONS | {"large": LARGE_PARTITIONS}
SETTINGS = {**FAST_FAILOVER, "replica.lag.time.max.ms": 10000, "dohle.shards": 8, "dohle.memory.max": 64 * MIB, "dohle.disk.max.bytes": 128 * MIB,
            "log.cleaner.backoff.ms": 1000, "log.segment.delete.delay.ms": 0, "auto.leader.rebalance.enable": "false"}


def files(node, pattern):
    return sorted(node.cluster.directory.glob(f"disk-{node.id}-*/data/{pattern}"))


def flip_bytes(node, chance, count):
    """Each partition has one broker whose copy stays intact."""
    for topic, partitions in (TOPICS | {"__transaction_state": 3}).items():
        indexes = [index for index in range(partitions) if index % 3 + 1 != node.id]
        for index in chance.sample(indexes, min(count, len(indexes))):
            paths = files(node, f"{topic}-{index}/*.log")
            with contextlib.suppress(FileNotFoundError, IndexError), open(chance.choice(paths), "r+b") as file:
                data = file.read()
                position = chance.choice(range(len(data)))
                os.pwrite(file.fileno(), bytes([data[position] ^ 0xFF]), position)
                print(f"flipped byte {position} of {file.name}")


@retry_if_deleted
def corrupt_segments(node):
    """An append may be under way, so a batch that is cut off counts only on a stopped node."""
    def is_corrupt(data):
        if len(data) < 12 + int.from_bytes(data[8:12], "big"):
            return not node.running
        return not has_valid_crc(data)
    return [path for path in files(node, "*-*[0-9]/*.log") if any(map(is_corrupt, split(path.read_bytes())))]


@functools.cache
def has_valid_crc(data):
    return data[17:21] == struct.pack(">I", crc32c(data[21:]))


def dohle(cluster, *words):
    done = run_dohle(*words, "-b", cluster.bootstrap)
    print(words, done.returncode, done.stdout, done.stderr, flush=True)
    return done


@contextlib.contextmanager
def scrubbing(cluster):
    """The scrub goes on without the command."""
    with subprocess.Popen([DOHLE, "repair", "--scrub", "-b", cluster.bootstrap]) as command:
        try:
            yield command
        finally:
            command.kill()


def await_all_clear(cluster):
    cluster.wait_in_sync()
    scrub = dohle(cluster, "repair", "--scrub")
    assert scrub.returncode == 0 or "replica-damaged" in scrub.stdout
    assert dohle(cluster, "cluster", "health", "--wait", 50).returncode == 0
    assert not [path for node in cluster.brokers for path in corrupt_segments(node)]
    cluster.restore_preferred_leaders()


def interrupt_healing(cluster, traffic, chance, node, victim):
    for each in cluster.brokers:
        flip_bytes(each, chance, 6)
    with holds.Files.of(node).syncs("*.log.tmp") as hold, scrubbing(cluster) as command:
        hold.wait()
        for words in (["repair"], ["cluster", "health"]):
            report = dohle(cluster, *words)
            assert report.returncode == 1 and "replica-damaged" in report.stdout
        assert command.poll() != 0
        victim.kill()
    wait_for("the failover", lambda: all(state["LeaderId"] != victim.id for state in cluster.partitions()))
    victim.start()
    traffic.await_progress()
    await_all_clear(cluster)


def interrupt_replacement(cluster, traffic, topic, node, other):
    configure(node, TOPIC, topic, {"follower.replication.throttled.replicas": "*"})
    configure(node, BROKER, str(node.id), {"follower.replication.throttled.rate": "1"})
    before = len(files(node, f"{topic}-*-stray"))
    assert dohle(cluster, "repair", topic, "--refetch", "--broker", node.id).returncode == 0
    wait_for("the old copies", lambda: len(files(node, f"{topic}-*-stray")) >= before + PARTITIONS[topic])
    traffic.await_progress()
    assert cluster.out_of_sync(topic) and dohle(cluster, "cluster", "health").returncode != 0
    assert topic in dohle(cluster, "repair", topic).stdout
    other.kill()
    wait_for("the failover", lambda: all(state["LeaderId"] != other.id for state in cluster.partitions()))
    if topic == "txn":
        node.kill()
    else:
        assert node.stop() == 0
    other.start()
    node.start()
    configure(node, BROKER, str(node.id), {"follower.replication.throttled.rate": None})
    traffic.await_progress()
    await_all_clear(cluster)


def interrupt_scrub_for_room(cluster, traffic, disks, node, other):
    """The damaged copies of `node` can be fetched again only once their old files are deleted."""
    assert dohle(cluster, "cluster", "set", "dohle.scrub.max.bytes.per.second=65536").returncode == 0
    assert node.stop() == 0
    for index in range(LARGE_PARTITIONS):
        segment = max(path for path in files(node, f"large-{index}/*.log") if path.stat().st_size)
        os.truncate(segment, segment.stat().st_size - 1000)
    own = [disk for disk in disks.all if disk.path.name.startswith(f"disk-{node.id}-")]
    for disk in own:
        disk.take(shutil.disk_usage(disk.path).free - 6 * MIB)
    node.start()
    wait_for("the wait", lambda: "the leader first scrubs" in node.output(MIB))
    assert dohle(cluster, "cluster", "health").returncode == 1
    other.kill()
    other.start()
    assert dohle(cluster, "cluster", "set", "dohle.scrub.max.bytes.per.second=104857600").returncode == 0
    traffic.await_progress()
    await_all_clear(cluster)
    assert "(fetched-again)" in node.output(MIB)


def crash_all_with_damage(cluster, traffic, chance):
    for node in cluster.brokers:
        node.pause()
    for node in cluster.brokers:
        node.kill()
        flip_bytes(node, chance, 6)
    for node in cluster.brokers:
        node.launch()
    for node in cluster.brokers:
        node.wait_ready()

    def follow_advice():
        """A partition whose last leader is damaged waits for an operator."""
        for command in re.findall(r"dohle (repair \S+ \d+ --accept-loss)", dohle(cluster, "repair").stdout):
            dohle(cluster, *command.split())
        return not cluster.out_of_sync()
    wait_for("every partition", follow_advice)
    traffic.await_progress()
    await_all_clear(cluster)


def check_every_replica(cluster, traffic):
    for node in cluster.brokers:
        replicas = [(node.id + step - 1) % 3 + 1 for step in range(3)]
        topics = [{"Name": topic, "Partitions": [{"PartitionIndex": index, "Replicas": replicas} for index in range(count)]}
                  for topic, count in TOPICS.items()]
        cluster.request("AlterPartitionReassignments", 0, {"TimeoutMs": 30000, "Topics": topics})
        cluster.settle()
        cluster.restore_preferred_leaders()
        assert {state["LeaderId"] for state in cluster.partitions("table")} == {node.id}
        traffic.check()
    for node in cluster.brokers:
        assert node.stop() == 0
        assert not corrupt_segments(node)
        check_dohle("repair", "--node-config", node.config)


@pytest.mark.logs_errors("replica-damaged")
@pytest.mark.parametrize("crashes", ["one", "all"])
def test_no_acknowledged_record_is_lost(crashes):
    chance = random.Random(SEED)
    resource.setrlimit(resource.RLIMIT_NOFILE, (1024, 1024))
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 3, settings=SETTINGS) as cluster, Disks(cluster, 128, cluster.brokers) as disks:
        for node in cluster.brokers:
            node.settings["log.dirs"] = f"{node.directory},{disks.add(node).path / 'data'}"
            holds.Files.of(node)
        traffic = Traffic(cluster.start())
        for _ in range(10):
            traffic.write_round(max(PARTITIONS.values()))
        traffic.write_large_batches()
        first, second, third = chance.sample(cluster.brokers, 3)
        disks[first].slow(20)
        traffic.start()
        try:
            if crashes == "all":
                traffic.await_progress()
                crash_all_with_damage(cluster, traffic, chance)
            else:
                interrupt_healing(cluster, traffic, chance, first, victim=first)
                interrupt_healing(cluster, traffic, chance, second, victim=third)
                interrupt_replacement(cluster, traffic, "txn", first, second)
                interrupt_replacement(cluster, traffic, "table", second, third)
                interrupt_scrub_for_room(cluster, traffic, disks, third, first)
        finally:
            traffic.stopping.set()
            traffic.join()
        print({topic: len(rows) for topic, rows in traffic.committed.items()})
        check_every_replica(cluster, traffic)
