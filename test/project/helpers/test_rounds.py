"""A round is not counted while its work is held, and rounds.wait() returns only when that work is done."""
import contextlib

import barrier
import holds
import pytest
import rounds
import tiering
import topic_client
from batches import batch, record
from config_client import TOPIC, alter
from dohle import until
from nodes import Cluster
from tier_stores import mock_store

INTERVALS = {"log.retention.check.interval.ms": 20, "log.initial.task.delay.ms": 0, "log.cleaner.backoff.ms": 20}
CORRUPT_MESSAGE = 2

pytestmark = pytest.mark.parametrize("shards", [1, 3])


@contextlib.contextmanager
def running(shards, settings=None):
    with Cluster(combined=["dohle"], settings=INTERVALS | {"dohle.shards": shards} | (settings or {})) as cluster:
        files = holds.Files.of(cluster[1])
        cluster.start()
        yield cluster[1], files


def append(node, records, partitions=(0,)):
    assert topic_client.produce_errors(node, "t", records, partitions) == [0] * len(partitions)


def closed_segment(node):
    """The first segment of a new topic. It has two records with the same key."""
    node.cluster.create_topic("t", assignment=[[1]], configs={"segment.ms": 1000, "retention.ms": -1})
    for value, timestamp in ((b"first", 1000), (b"second", 1000), (b"third", 5000)):
        append(node, batch([record(key=b"k", value=value)], first_ms=timestamp))
    return node.directory / "t-0" / f"{0:020}.log"


def check_stands_still(node, task, clock=rounds.COMPACTION):
    """Twenty rounds of another task pass meanwhile. The held work may belong to the round after the current one."""
    before, ticks = rounds.status(node, task), rounds.status(node, clock).finished
    until(lambda: rounds.status(node, clock).finished >= ticks + 20, f"rounds of {clock}")
    after = rounds.status(node, task)
    assert after.active
    assert after.finished <= before.finished + 1


def test_retention_waits_for_its_deletion(shards):
    with running(shards, {"log.flush.offset.checkpoint.interval.ms": 20}) as (node, files):
        segment = closed_segment(node)
        rounds.wait(node, rounds.CHECKPOINT)  # From now on, only retention writes the leader epochs.
        with files.syncs("*/t-0/leader-epoch-checkpoint*") as hold:
            alter(node, TOPIC, "t", {"retention.bytes": 1})
            hold.wait()
            check_stands_still(node, rounds.RETENTION)
            assert segment.exists()
        rounds.wait(node, rounds.RETENTION)
        assert not segment.exists()


def test_compaction_waits_for_its_new_segment(shards):
    with running(shards) as (node, files):
        segment = closed_segment(node)
        with files.syncs("*.cleaned") as hold:
            alter(node, TOPIC, "t", {"cleanup.policy": "compact"})
            hold.wait()
            check_stands_still(node, rounds.COMPACTION, clock=rounds.RETENTION)
            assert b"first" in segment.read_bytes()
        rounds.wait(node, rounds.COMPACTION)
        assert b"first" not in segment.read_bytes()


def test_retention_waits_for_a_log_that_is_being_compacted(shards):
    with running(shards, {"metadata.max.idle.interval.ms": 20}) as (node, files):
        segment = closed_segment(node)
        with files.syncs("*.cleaned") as hold:
            alter(node, TOPIC, "t", {"cleanup.policy": "compact,delete"})
            hold.wait()
            alter(node, TOPIC, "t", {"retention.bytes": 1})
            before = rounds.status(node, rounds.RETENTION).finished
            with node.connect() as connection:  # The other tasks wait for the held thread, so the idle controller is the clock.
                barrier.wait_for_offset(connection, barrier.applied_offset(connection) + 20)
            assert rounds.status(node, rounds.RETENTION).finished <= before + 1
        rounds.wait(node, rounds.RETENTION)
        assert not segment.exists()


def test_a_checkpoint_waits_for_the_file_with_the_lines_of_all_shards(shards):
    with running(shards, {"log.flush.offset.checkpoint.interval.ms": 20}) as (node, files):
        with files.syncs("*/recovery-point-offset-checkpoint*") as hold:
            hold.wait()
            check_stands_still(node, rounds.CHECKPOINT)
        node.cluster.create_topic("t", assignment=[[1]] * 6)
        append(node, batch(first_ms=tiering.now_ms()), range(6))
        rounds.wait(node, rounds.CHECKPOINT)
        lines = (node.directory / "recovery-point-offset-checkpoint").read_text().splitlines()
        assert {int(line.split()[1]) for line in lines if line.startswith("t ")} == set(range(6))


def test_tiering_waits_for_its_upload(shards):
    settings = {"remote.log.manager.task.interval.ms": 20, "rlmm.config.remote.log.metadata.topic.replication.factor": 1}
    with mock_store() as store, running(shards, tiering.settings(store) | settings) as (node, _):
        node.cluster.create_topic("t", assignment=[[1], [1]], configs=tiering.TIERED)
        partition = tiering.Partition(tiering.Broker(node.port, node.http), "t")
        with store.hung(r"^PUT \S+\.log ") as reached:
            partition.produce(5)
            until(reached.is_set, "the upload")
            check_stands_still(node, rounds.TIERING)
        rounds.wait_for_tiered_storage(node)
        assert partition.offset(tiering.LOCAL_START) == 4


@pytest.mark.logs_errors("has no intact copy")
def test_healing_waits_for_its_state_file(shards):
    with running(shards) as (node, files):
        segment = closed_segment(node)
        assert rounds.status(node, rounds.HEALING) == (0, False)
        with files.syncs("*/dohle-partition-state*") as hold:
            with segment.open("r+b") as file:
                file.write(segment.read_bytes().replace(b"first", b"wrong"))
            assert topic_client.fetch(node, "t")["ErrorCode"] == CORRUPT_MESSAGE
            hold.wait()
            check_stands_still(node, rounds.HEALING)
            assert rounds.status(node, rounds.HEALING) == (0, True)
        rounds.wait(node, rounds.HEALING)
        assert rounds.status(node, rounds.HEALING).finished > 0
        assert segment.with_name("dohle-partition-state").exists()
        assert "has no intact copy of offsets 0 to 0" in node.output(10**6)


def test_a_disabled_task_is_not_active(shards):
    with running(shards, {"log.cleaner.enable": "false"}) as (node, _):
        rounds.wait(node, rounds.RETENTION)
        assert rounds.status(node, rounds.COMPACTION) == (0, False)
        assert rounds.status(node, rounds.TIERING) == (0, False)
