"""A restore checks the brokers' room before it writes, and the partitions afterwards."""
import json
import re
import time

import pytest
from support import SMALL, accepted, backup, contents, dohle, mirror, new_archive, offset, restore, write

# isort: split
import problems
import tiering
import topic_calls
from dohle import Node, until
from nodes import Cluster
from tier_stores import Folder
from topic_client import create, list_offsets

LIMIT = {"dohle.disk.max.bytes": 4 << 20}
ANYWAY = ("--no-space-check", "--retry-for", 0)


def fill(node, topic, count):
    for _ in range(count):
        write(node, topic, bytes(100000))


def report(*arguments, status=0):
    return json.loads(restore(*arguments, "--json", status=status).partition("\n")[0])


def ranges(losses):
    return [(loss["start"], loss["end"], loss["reason"]) for loss in losses]


def lift_limit(node):
    node.kill()
    node.settings["dohle.disk.max.bytes"] = 0
    node.start()


@pytest.fixture(scope="module")
def large(source):
    create(source, "large")
    fill(source, "large", 35)
    backup(archive := new_archive(), source, "-t", "large")
    return archive


def test_a_leader_deletes_nothing_for_a_restore_or_mirror(large, source):
    with Node(SMALL | LIMIT) as node:
        create(node, "live")
        fill(node, "live", 10)
        assert "the disk limit of broker 1 leaves room" in restore(large, node, "--dry-run", status=1)
        assert "does not fit" in restore(large, node, status=1)
        assert "large" not in dohle("topic", "list", "-b", node.address)
        until(lambda: "do not fit below" in restore(large, node, *ANYWAY, status=1), "the broker's refusal")
        copy = ("run", source, node, "--once", "-t", "large", "--rename", "large=mirrored")
        until(lambda: "do not fit below" in mirror(*copy, "--retry-for", 1, status=1), "the broker's refusal")
        assert "read its output" in mirror("status", source, node, "--max-lag", 1, status=1)
        lift_limit(node)
        assert report(large, node)["missing"] == []
        mirror(*copy)
        assert contents(node, "large") == contents(node, "mirrored") == contents(source, "large")
        assert offset(node, "live", 0, -2) == 0


def test_an_unfinished_restore_is_a_named_problem(large):
    with Node(SMALL) as node:
        data = next(large.glob("data/*"))
        hidden = data.rename(large.parent / "hidden")
        restore(large, node, status=1)
        hidden.rename(data)
        problems.await_present("restore-unfinished", "-b", node.address)
        offset(node, "large")
        assert 'topic "large" with --point 1 has not finished' in dohle("cluster", "health", "-b", node.address)
        problems.end("restore-unfinished", "-b", node.address, "--yes", ARCHIVE=large, NUMBER=1)
        problems.await_ended("restore-unfinished", "-b", node.address)


def test_a_cluster_of_mirrors_keeps_the_newest_records(source):
    create(source, "ring")
    with Node(SMALL | LIMIT) as node:
        for _ in range(4):
            fill(source, "ring", 10)
            mirror("run", source, node, "--once", "-t", "ring")
        assert offset(node, "ring") == 40
        until(lambda: offset(node, "ring", 0, -2) > 0, "a deletion")


@pytest.mark.parametrize(("lag_ms", "options"), [(1000, ()), (600000, ("--timeout", 3, "--retry-for", 1))], ids=["leaves_the_isr", "stays_in_the_isr"])
def test_a_follower_deletes_nothing_for_a_restore(large, source, lag_ms, options):
    with Cluster(combined=["dohle"], brokers=["dohle"], settings={"replica.lag.time.max.ms": lag_ms}) as cluster:
        leader, follower = cluster.brokers
        follower.settings |= LIMIT
        cluster.start()
        cluster.create_topic("live", assignment=[[follower.id]])
        replicas = ("--replication-factor", 2)
        cluster.kcat("-P", "-t", "live", "-X", "batch.num.messages=1", data=(b"x" * 100000 + b"\n") * 10)
        assert f"the disk limit of broker {follower.id}" in restore(large, leader, *replicas, status=1)
        follower.stop()  # So that the other broker leads.
        cluster.wait_fenced(follower.id)
        data = next(large.glob("data/*"))
        hidden = data.rename(large.parent / "hidden")
        assert "is missing" in restore(large, leader, *replicas, status=1)
        hidden.rename(data)
        follower.start()
        cluster.wait_in_sync("large")
        cluster.settle()
        refusal = restore(large, leader, status=1)
        assert f"broker {follower.id} needs room" in refusal and "dohle topic delete TOPIC" in refusal
        for _ in range(5 if options else 1):  # With the short timeout, any request can fail.
            if "needs room" in (refusal := restore(large, leader, "--no-space-check", *options, status=1)):
                break
        assert f"broker {follower.id} needs room" in refusal
        leader.stop()
        leader.settings["replica.lag.time.max.ms"] = 600000  # From here on, a stall must not shrink the ISR.
        leader.start()
        lift_limit(follower)
        cluster.wait_in_sync("large")
        cluster.settle()
        restore(large, leader)
        cluster.wait_in_sync("large")
        end = (0, offset(source, "large"))  # A follower that was still in the ISR has become the leader.
        until(lambda: any(end in list_offsets(node, "large", [0], -1) for node in cluster.brokers), "the end offset")
        assert offset(follower, "live", 0, -2) == 0


def test_a_follower_that_missed_the_restore_deletes_nothing(large):
    with Cluster(combined=["dohle"], brokers=["dohle"]) as cluster:
        leader, follower = cluster.brokers
        follower.settings |= LIMIT
        cluster.start()
        cluster.create_topic("live", assignment=[[follower.id]])
        cluster.kcat("-P", "-t", "live", "-X", "batch.num.messages=1", data=(b"x" * 100000 + b"\n") * 10)
        follower.stop()
        cluster.wait_fenced(follower.id)
        restore(large, leader, "--replication-factor", 2)
        follower.start()
        until(lambda: "do not fit below" in follower.output(100000) or offset(follower, "live", 0, -2) > 0, "the follower to reach its limit")
        lift_limit(follower)
        cluster.wait_in_sync("large")
        assert offset(follower, "live", 0, -2) == 0


def test_a_mirror_deletes_nothing_of_a_topic_with_both_policies(large, source):
    with Node(SMALL | LIMIT | {"log.cleaner.enable": "false"}) as node:
        create(node, "windows", 1, {"cleanup.policy": "compact,delete"})
        fill(node, "windows", 10)
        until(lambda: "do not fit below" in mirror("run", source, node, "--once", "-t", "large", "--retry-for", 1, status=1), "the broker's refusal")
        assert offset(node, "windows", 0, -2) == 0


def test_a_follower_without_room_resumes_after_delete_records(source):
    create(source, "trimmed")
    with Cluster(combined=["dohle"], brokers=["dohle"]) as cluster:
        leader, follower = cluster.brokers
        follower.settings |= LIMIT | {"replica.fetch.max.bytes": 1, "log.retention.check.interval.ms": 50, "log.initial.task.delay.ms": 0}
        cluster.start()
        cluster.create_topic("live", assignment=[[leader.id]])
        follower.stop()  # So that the other broker leads.
        cluster.wait_fenced(follower.id)
        fill(source, "trimmed", 40)
        mirror("run", source, leader, "--once", "-t", "trimmed", "--replication-factor", 2)
        follower.start()
        until(lambda: "do not fit below" in follower.output(100000), "the follower's warning")
        accepted(leader, *topic_calls.delete_records("trimmed", [0], 20))
        cluster.wait_in_sync("trimmed")


def test_tiered_topics_may_be_larger_than_the_limit(archive, source, tmp_path):
    create(source, "deep")
    for _ in range(10):  # A restore writes each backup's records at once, and an active segment is not uploaded.
        fill(source, "deep", 9)
        backup(archive, source, "-t", "deep")
    with Node(SMALL | tiering.settings(Folder(tmp_path)) | {"dohle.disk.max.bytes": 8 << 20, "dohle.shards": 2}) as node:
        create(node, "live")
        fill(node, "live", 10)
        for name in ("a", "b"):
            assert report(archive, node, "--rename", f"deep={name}", "--topic-config", "remote.storage.enable=true")["missing"] == []
            assert (offset(node, name, 0, -2), offset(node, name)) == (0, 90)
        assert offset(node, "live", 0, -2) == 0


def test_records_beyond_retention_are_listed(archive, source, target):
    create(source, "dated", 1, {"retention.ms": -1})
    for days in (9, 8, 0, 0, 0):
        write(source, "dated", bytes(1000), first_ms=int(time.time() - days * 86400) * 1000)
    backup(archive, source, "-t", "dated")
    for name, value, expected in (("retention.ms", 86400000, 2), ("retention.bytes", 1500, 3)):
        found = report(archive, target, "--rename", f"dated={name}", "--topic-config", f"{name}={value}", "--topic-config", f"segment.ms={1 << 50}")
        assert (found["missing"], ranges(found["expiring"])) == ([], [(0, expected, name)])
    assert "retention.bytes=-1 keeps them" in restore(archive, target, "--dry-run", "--topic-config", "retention.bytes=1500")
    assert "warning" not in restore(archive, target, "--topic-config", "retention.bytes=-1")


def test_a_restore_that_retention_would_empty_needs_a_retention(archive, source, target):
    for topic, ages, configs in ("stale", (9, 8, 8), {}), ("mixed", (9, 8, 0), {}), ("table", (9,), {"cleanup.policy": "compact"}):
        create(source, f"aged-{topic}", 2, configs | {"segment.ms": 1 << 50})
        for days in ages:
            write(source, f"aged-{topic}", b"v", first_ms=int(time.time() - days * 86400) * 1000)
            backup(archive, source, "-t", "aged-*")
    for options in (), ("--dry-run",), ("--topic-config", "retention.bytes=-1"):
        refusal = restore(archive, target, *options, status=1)
        assert '"aged-stale" has a retention.ms of 7 days, which would delete all 3' in refusal and "aged-table" not in refusal
    assert "aged-" not in dohle("topic", "list", "-b", target.address)
    assert "would delete all 1" in restore(archive, target, "-t", "aged-table", "--topic-config", "cleanup.policy=delete", status=1)
    assert "at least 1 of 3" in restore(archive, target, "--exclude-topic", "aged-stale", "--dry-run")
    assert "can delete 3 of 3" in restore(archive, target, "--topic-config", "retention.ms=86400000", "--dry-run")
    assert "warning" not in restore(archive, target, *re.search(r"add (--topic-config \S+),", refusal)[1].split())
    assert len(contents(target, "aged-stale")) == 3


@pytest.mark.parametrize(("days", "reason"), [(0, "deleted"), (9, "expired")])
def test_a_deletion_during_the_restore_is_named(archive, source, target, days, reason):
    topic = f"early-{reason}"
    create(source, topic, 1, {"retention.ms": -1})
    for _ in range(8):
        write(source, topic, b"v", first_ms=int(time.time() - days * 86400) * 1000)
        backup(archive, source, "-t", topic)
    last = max(archive.glob("data/*"))
    hidden = last.rename(archive.parent / "hidden")
    restore(archive, target, "--topic-config", "retention.ms=86400000", status=1)
    hidden.rename(last)
    accepted(target, *topic_calls.delete_records(topic, [0], 1))
    if reason == "deleted":
        assert f"offsets 0 to 0 of {topic}-0 are missing" in restore(archive, target, status=1)
        assert ranges(report(archive, target, "--accept-loss")["missing"]) == [(0, 1, reason)]
    else:
        assert [(loss["start"], loss["reason"]) for loss in report(archive, target)["missing"]] == [(0, reason)]
