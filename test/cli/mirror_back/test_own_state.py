"""A mirror deletes and changes only what it made."""
import sys
import time
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "cli/backup"))
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "security/acls"))
import config_client
from dohle import Node, until
from secured import Secured, acl
from support import SMALL, accepted, consumed, dohle, mirror, new_archive, offset, write
from topic_calls import delete_records
from topic_client import create, delete, fetch

SETTINGS = {**SMALL, "offsets.topic.replication.factor": 1, "dohle.shards": 1, "log.cleaner.backoff.ms": 100}
DAY_MS = 86400000
EARLIEST, TOPIC_AUTHORIZATION_FAILED = -2, 29


@pytest.fixture
def prod():
    with Node(SETTINGS) as node:
        yield node


@pytest.fixture
def standby():
    with Node(SETTINGS) as node:
        yield node


def config(node, name, topic="orders"):
    return config_client.describe(node, config_client.TOPIC, topic)[name]["Value"]


def alter(node, name, value):
    config_client.alter(node, config_client.TOPIC, "orders", {name: value})
    until(lambda: config(node, name) == str(value), "the new config")


def values(node, topic="orders"):
    return [value for _, value in consumed(node, topic)]


def expire(node, end, topic="orders"):
    accepted(node, *delete_records(topic, [0], end))


def fail_over(prod, standby, *options, diverged=()):
    mirror("run", prod, standby, "--once", *options)
    for topic in diverged:
        write(prod, topic, b"diverged")
    dohle("mirror", "promote", "--without-source", "--yes", "-b", standby.address)


def mirror_back(prod, standby, *options):
    """The output of the demotion."""
    output = mirror("demote", standby, prod, "--yes", "--set-aside", new_archive())
    mirror("run", standby, prod, "--once", *options)
    return output


@pytest.mark.parametrize("diverges", [False, True])
@pytest.mark.parametrize("standby_days", [1, 365])
def test_the_old_cluster_keeps_its_history(prod, standby, diverges, standby_days):
    create(prod, "orders", 1, {"retention.ms": 365 * DAY_MS})
    write(prod, "orders", b"history")
    write(prod, "orders", b"common")
    fail_over(prod, standby, "--topic-config", f"retention.ms={standby_days * DAY_MS}", diverged=["orders"] * diverges)
    expire(standby, 1)
    write(standby, "orders", b"new")
    assert "keeps the records that the source deletes" in mirror_back(prod, standby)
    assert values(prod) == [b"history", b"common", b"new"]
    assert "\nready for a failover" in mirror("status", standby, prod, "--max-lag", 3600)
    mirror("promote", standby, prod, "--yes")
    write(prod, "orders", b"back")
    assert (values(prod), config(prod, "retention.ms")) == ([b"history", b"common", b"new", b"back"], str(365 * DAY_MS))


def test_a_longer_retention_keeps_what_the_source_deletes_later(prod, standby):
    create(prod, "orders")
    write(prod, "orders", b"history")
    fail_over(prod, standby, "--topic-config", f"retention.ms={DAY_MS}")
    mirror_back(prod, standby)
    expire(standby, 1)
    mirror("run", standby, prod, "--once")
    assert (values(prod), config(prod, "retention.ms")) == ([b"history"], str(7 * DAY_MS))
    dohle("topic", "delete-records", "orders", "--partition", 0, "--before-offset", 1, "--yes", "-b", prod.address)
    assert offset(prod, "orders", 0, EARLIEST) == 1


def test_a_shorter_retention_is_not_kept(prod, standby):
    create(prod, "orders")
    write(prod, "orders", b"expired")
    write(prod, "orders", b"common")
    fail_over(prod, standby, "--topic-config", "retention.ms=-1")
    expire(prod, 1)
    assert "does not get back the older records" in mirror_back(prod, standby)
    assert "dohle topic delete orders" in mirror("promote", standby, prod, "--yes", status=1)
    delete(prod, "orders")
    mirror("run", standby, prod, "--once")
    mirror("promote", standby, prod, "--yes")
    assert (values(prod), config(prod, "retention.ms")) == ([b"expired", b"common"], "-1")


def test_a_kept_retention_ends_when_the_source_retains_more(prod, standby):
    create(prod, "orders")
    fail_over(prod, standby, "--topic-config", f"retention.ms={DAY_MS}")
    mirror_back(prod, standby)
    alter(standby, "retention.ms", 30 * DAY_MS)
    mirror("run", standby, prod, "--once")
    assert config(prod, "retention.ms") == str(30 * DAY_MS)


def test_a_protected_topic_stops_the_demotion_before_any_change(prod, standby):
    for topic in ("audit", "orders"):
        create(prod, topic)
    fail_over(prod, standby, diverged=["audit", "orders"])
    dohle("cluster", "set", "dohle.protected.topics=orders", "-b", prod.address)
    assert "nothing was demoted" in mirror("demote", standby, prod, "--yes", "--set-aside", new_archive(), status=1)
    assert write(prod, "audit", b"v") == 1
    dohle("cluster", "set", "dohle.protected.topics=other", "-b", prod.address)
    mirror("demote", standby, prod, "--yes", "--set-aside", new_archive(), "--force")


def test_only_the_configs_that_differed_are_kept(prod, standby):
    create(prod, "orders", 1, {"retention.ms": 30 * DAY_MS, "compression.type": "zstd"})
    fail_over(prod, standby, "--topic-config", f"retention.ms={DAY_MS}", "--topic-config", "compression.type=lz4")
    output = mirror_back(prod, standby)
    assert "keeps its own compression.type" in output and "keeps its own retention.ms" in output
    alter(standby, "segment.ms", DAY_MS)
    alter(standby, "retention.ms", 2 * DAY_MS)
    mirror("run", standby, prod, "--once")
    assert [config(prod, name) for name in ("compression.type", "segment.ms", "retention.ms")] == ["zstd", str(DAY_MS), str(30 * DAY_MS)]
    mirror("run", standby, prod, "--once", "--topic-config", "compression.type=gzip")
    assert config(prod, "compression.type") == "gzip"


def test_a_record_that_is_larger_than_the_kept_limit_is_copied(prod, standby):
    create(prod, "orders", 1, {"max.message.bytes": 1000})
    fail_over(prod, standby)
    alter(standby, "max.message.bytes", 100000)
    write(standby, "orders", b"x" * 5000)
    mirror_back(prod, standby)
    assert values(prod) == [b"x" * 5000]


def test_an_equal_topic_and_a_repartition_topic_follow_deletions(prod, standby):
    topics = ("orders", "app-repartition")
    for topic in topics:
        create(prod, topic)
        for value in (b"a", b"b", b"c"):
            write(prod, topic, value)
    fail_over(prod, standby)
    expire(standby, 1, "app-repartition")
    assert "keeps" not in mirror_back(prod, standby)
    for topic in topics:
        expire(standby, 2, topic)
    mirror("run", standby, prod, "--once")
    assert [values(prod, topic) for topic in topics] == [[b"c"], [b"c"]]


@pytest.mark.parametrize("was_copy", [False, True])
def test_an_unrelated_topic_gets_the_configs_of_its_source(prod, standby, was_copy):
    create(prod if was_copy else standby, "orders")
    write(prod if was_copy else standby, "orders", b"unrelated")
    if was_copy:
        fail_over(prod, standby)
        delete(prod, "orders")
    create(prod, "orders", 1, {"cleanup.policy": "compact"})
    write(prod, "orders", b"v")
    demotion = ("demote", prod, standby, "--yes", "--set-aside", new_archive())
    mirror(*demotion, status=1)
    assert "keeps" not in mirror(*demotion, "--force")
    mirror("run", prod, standby, "--once")
    assert (values(standby), config(standby, "cleanup.policy")) == ([b"v"], "compact")


@pytest.mark.parametrize("is_compacted", [False, True])
def test_a_compacted_topic_continues_after_a_long_outage(prod, standby, is_compacted):
    create(prod, "orders", 1, {"cleanup.policy": "compact", "segment.ms": 200, "min.cleanable.dirty.ratio": 0, "delete.retention.ms": 60000})
    write(prod, "orders", b"common", key=b"alice", first_ms=int(time.time() * 1000) - DAY_MS)
    fail_over(prod, standby)
    write(standby, "orders", b"first", key=b"bob")
    if is_compacted:
        until(lambda: write(standby, "orders", b"later", key=b"bob") and b"first" not in fetch(standby, "orders", offset=1)["Records"], "compaction")
    write(standby, "orders", b"last", key=b"carol")
    assert ("may have dropped tombstones" in mirror_back(prod, standby)) == is_compacted
    assert (values(prod)[0], values(prod)[-1]) == (b"common", b"last")


def test_the_acls_of_a_promoted_topic_belong_to_its_new_cluster():
    def reads(user, topic):
        new.settle()
        with new.login(user) as connection:
            return fetch(connection, topic)["ErrorCode"] != TOPIC_AUTHORIZATION_FAILED

    with Secured(settings=SETTINGS) as old, Secured(settings=SETTINGS) as new:
        old.start(), new.start()
        for topic in ("payroll", "orders", "separate"):
            old.create_topic(topic, replicas=1)
        old.grant(acl("bob", "Read Topic payroll"))
        mirror("run", old[1], new[1], "--once")
        mirror("promote", old[1], new[1], "--topic", "payroll", "--yes")
        new.revoke("bob")
        new.grant(acl("alice", "Read Topic payroll"))
        old.grant(acl("bob", "Read Topic orders"), acl("bob", "Read Topic separate"))
        mirror("run", old[1], new[1], "--once", "--exclude-topic", "payroll", "--exclude-topic", "separate", "--delete-extra", "acls")
        assert [reads("bob", topic) for topic in ("payroll", "orders", "separate")] == [False, True, True]
        assert reads("alice", "payroll")


def test_the_plan_names_the_history_that_a_recreated_topic_lacks(prod, standby):
    create(prod, "orders", 1, {"cleanup.policy": "compact,delete"})
    for key in (b"history", b"common"):
        write(prod, "orders", key, key=key)
    fail_over(prod, standby, diverged=["orders"])
    expire(standby, 1)
    assert "only the archive will have offsets 0 to 0" in mirror_back(prod, standby)
    assert values(prod) == [b"common"]


def test_a_drill_does_not_bring_the_override_of_the_standby_back(prod, standby):
    create(prod, "orders", 1, {"max.message.bytes": 2000000})
    write(prod, "orders", b"common")
    mirror("run", prod, standby, "--once", "--topic-config", "max.message.bytes=5000")
    mirror("run", prod, standby, "--once", "--topic", "orders", "--rename", "orders=drill.orders", "--skip", "groups")
    fail_over(prod, standby, "--topic-config", "max.message.bytes=5000")
    mirror_back(prod, standby)
    assert config_client.describe(prod, config_client.TOPIC, "orders")["max.message.bytes"]["Value"] == "2000000"
