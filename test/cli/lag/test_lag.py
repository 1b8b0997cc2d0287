"""Lag in seconds is the same in the commands, the console and the metrics, and within 2 s of the truth."""
import json
from pathlib import Path

import lagging
import pytest
import rounds
import tiering
import topic_calls
from config_client import GROUP, TOPIC, alter
from lagging import SETTINGS, aged, describe, dohle, expect_ages, from_describe, from_metrics, join, write
from nodes import Cluster, wait_for
from scrapes import commit, coordinator, expect, scrape
from secured import Secured, acl
from tier_stores import Folder
from topic_client import produce_errors


@pytest.fixture(scope="module")
def cluster():
    with Cluster(combined=["dohle"], settings={**SETTINGS, "dohle.shards": 2}) as cluster:
        yield cluster.start()


def test_stuck_slow_and_idle_consumers(cluster):
    lagging.stuck_slow_and_idle_consumers(cluster)
    assert scrape(cluster[1])["consumed_bytes_total"] == 0


def test_new_and_old_batches_give_the_same_ages():
    """A leader remembers the timestamps of its last appends. It reads other batches, from known positions or after a search."""
    batches = [(9000, 9000, 9000), (7000, 8000, 7000), (6000, 5000)]  # The second has the same first and largest timestamp.
    ages = {f"at-{offset}": age for offset, age in enumerate(sum(batches, ()))}
    with Cluster(combined=["dohle"], settings={**SETTINGS, "dohle.shards": 8}) as cluster:
        cluster.start()
        for topic, later_batches in ("new", 0), ("old", 20):
            cluster.create_topic(topic, 1, 1)
            write(cluster, topic, *(aged(*batch) for batch in batches), *[aged(10)] * later_batches)
            for offset, group in enumerate(ages):
                commit(cluster, f"{topic}-{group}", {topic: [offset]})
        expect_ages(cluster, {f"{topic}-{group}": age for topic in ("new", "old") for group, age in ages.items()}, (from_metrics, from_describe))


def test_a_scrape_reads_no_batch_that_was_just_appended():
    def read_calls(node):
        return int(Path(f"/proc/{node.process.pid}/io").read_text().split("syscr:")[1].split()[0])
    with Cluster(combined=["dohle"], settings={**SETTINGS, "dohle.shards": 1}) as cluster:
        node = cluster.start()[1]
        cluster.create_topic("wide", 200, 1)
        assert produce_errors(node, "wide", aged(9000, 9000), range(200), version=8, TimeoutMs=30000) == [0] * 200
        commit(cluster, "close", {"wide": [1] * 200})
        before = read_calls(node)
        expect_ages(cluster, {"close": 9000}, [from_metrics])
        assert read_calls(node) - before < 200


def test_a_group_with_more_offsets_than_a_step_reads():
    with Cluster(combined=["dohle"], settings={**SETTINGS, "dohle.shards": 2}) as cluster:
        node = cluster.start()[1]
        cluster.create_topic("wide", 4200, 1)
        for partition, age in (0, 7000), (2100, 9000), (4199, 8000):
            write(cluster, "wide", aged(age), partition=partition)
        commit(cluster, "large", {"wide": [0] * 4200})
        expect_ages(cluster, {"large": 9000}, [from_metrics])
        expect(node, {'group_lag{group="large",topic="wide"}': 3})


def test_transactional_consumers(cluster):
    lagging.transactional_consumers(cluster)


def test_expired_records(cluster):
    lagging.expired_records(cluster)
    labels = '{group="overtaken",topic="brief"}'
    expect(cluster[1], {"group_lag" + labels: 0, "group_expired_records" + labels: 4})
    assert lagging.console_groups(cluster, ["overtaken"])["overtaken"]["lag"]["expired"] == 4


def test_an_expired_marker(cluster):
    lagging.an_expired_marker(cluster)


def test_a_group_without_a_commit(cluster):
    lagging.a_group_without_a_commit(cluster)
    labels = '{group="first-record",topic="poison"}'
    expect(cluster[1], {"group_lag" + labels: None, "group_lag_seconds" + labels: None, "group_uncommitted_partitions" + labels: 2})
    group = lagging.console_groups(cluster, ["first-record"])["first-record"]
    assert ({row["topic"] for row in group["positions"]}, group["lag"]["neverCommitted"], group["lag"]["waiting"]) == ({"poison"}, True, 500)


def test_a_partition_without_a_commit_is_not_in_the_lag_of_the_alert(cluster):
    cluster.create_topic("quiet", 2, 1)
    for partition in 0, 1:
        write(cluster, "quiet", aged(900000), partition=partition)
    commit(cluster, "from-latest", {"quiet": [1]})
    join(cluster, "from-latest", "quiet", [0, 1])
    labels, found = '{group="from-latest",topic="quiet"}', scrape(cluster[1])
    assert [found[f"group_{name}{labels}"] for name in ("lag", "lag_seconds", "uncommitted_partitions")] == [0, 0, 1]
    assert found["group_lag_max_seconds"] < 900000


def test_other_types_of_groups(cluster):
    cluster.create_topic("typed", 1, 1)
    write(cluster, "typed", aged(9000, 8000))
    joins = {"Consumer": (1, {"SubscribedTopicNames": ["typed"], "TopicPartitions": []}),
             "Streams": (0, {"ProcessId": "p", "ActiveTasks": [], "StandbyTasks": [], "WarmupTasks": [],
                             "Topology": {"Subtopologies": [{"SubtopologyId": "0", "SourceTopics": ["typed"]}]}})}
    alter(cluster[1], GROUP, "Streams", {"streams.initial.rebalance.delay.ms": 0})
    for kind, (version, fields) in joins.items():
        request = {"GroupId": kind, "MemberId": "m", "RebalanceTimeoutMs": 60000, **fields}
        wait_for("an assignment", lambda kind=kind, version=version, request=request: not coordinator(cluster, kind).request(
            f"{kind}GroupHeartbeat", version, request)["ErrorCode"] and describe(cluster, kind)["offsets"])
        expect_ages(cluster, {kind: 9000}, (from_describe, lagging.from_list))
        expect(cluster[1], {f'group_uncommitted_partitions{{group="{kind}",topic="typed"}}': 1})
    request = {"GroupId": "shared", "Topics": [{"TopicName": "typed", "Partitions": [{"StartOffset": 1}]}]}
    wait_for("the share group", lambda: not topic_calls.errors_of(cluster.request("AlterShareGroupOffsets", 0, request)))
    expect_ages(cluster, {"shared": 8000}, (from_describe, lagging.from_list, lagging.from_top, lagging.from_console))


def test_a_record_without_a_timestamp(cluster):
    cluster.create_topic("timeless", 1, 1)
    write(cluster, "timeless", lagging.batch(first_ms=-1))
    commit(cluster, "timeless", {"timeless": [0]})
    done = dohle(cluster, "group", "describe", "timeless")
    assert "total lag: 1\nlag in seconds: unknown\n" in done.stdout and "no timestamp" in done.stderr, done
    listed = dohle(cluster, "group", "list", "--lag")
    assert " lag 1, seconds unknown\n" in listed.stdout and listed.stderr == done.stderr.replace("describe", "list"), listed
    [in_list] = (group for group in map(json.loads, dohle(cluster, "group", "list", "--lag", "--json").stdout.splitlines()) if group["group"] == "timeless")
    group = describe(cluster, "timeless")
    assert [part["lagSeconds"] for part in (in_list, group, *group["offsets"])] == [None] * 3
    expect(cluster[1], {'group_lag{group="timeless",topic="timeless"}': 1, 'group_lag_seconds{group="timeless",topic="timeless"}': None})


def test_a_compacted_topic(cluster):
    cluster.create_topic("keyed", 1, 1, {"cleanup.policy": "compact", "segment.ms": 1, "min.cleanable.dirty.ratio": 0, "min.compaction.lag.ms": 10**9})
    write(cluster, "keyed", aged(9000, 8000, 7000, keys="abc"), aged(6000, keys="d"), aged(5000, 4000, 3000, keys="acd"), aged(2000, keys="e"))
    commit(cluster, "replaced-first", {"keyed": [0]})
    commit(cluster, "replaced-last", {"keyed": [2]})
    expect_ages(cluster, {"replaced-first": 9000, "replaced-last": 7000})
    alter(cluster[1], TOPIC, "keyed", {"min.compaction.lag.ms": 0})
    wait_for("the compaction", lambda: [json.loads(line)["offset"] for line in dohle(cluster, "consume", "keyed", "--json").stdout.splitlines()] == [1, 4, 5, 6, 7])
    rounds.wait(cluster[1], rounds.COMPACTION)
    expect_ages(cluster, {"replaced-first": 8000, "replaced-last": 5000})


def test_a_tiered_topic_is_read_once(tmp_path):
    with Cluster(combined=["dohle"], settings={**SETTINGS, **tiering.settings(Folder(tmp_path))}) as cluster:
        node = cluster.start()[1]
        cluster.create_topic("cold", 1, 1, {"remote.storage.enable": "true", "local.retention.bytes": 1, "segment.ms": 1})
        write(cluster, "cold", aged(9000, 8000))
        lagging.write_transactional(cluster, "cold", 7000, 7)
        lagging.end_transaction(cluster, "cold", 7, False)
        write(cluster, "cold", aged(6000), aged(-100), aged(-200))
        wait_for("the local segments to go", lambda: topic_calls.values_of(
            node.request(*topic_calls.list_offsets("cold", [0], tiering.LOCAL_START, version=9)), "Offset")[0] > 4)
        for group, offset in ("inside", 1), ("aborted", 2):
            commit(cluster, group, {"cold": [offset]})
        ages = {"inside": 8000, "aborted": 6000}
        expect_ages(cluster, ages, [from_metrics])
        read_bytes = scrape(node)["remote_fetch_bytes_total"]
        expect_ages(cluster, ages)
        assert scrape(node)["remote_fetch_bytes_total"] == read_bytes > 0
        assert scrape(node)["remote_fetch_requests_total"] == 0, "no consumer has fetched"


def test_across_a_failover():
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 2, settings={**SETTINGS, "offsets.topic.replication.factor": 2, "min.insync.replicas": 1}) as cluster:
        cluster.start().create_topic("t", assignment=[[1, 2], [2, 1]])
        write(cluster, "t", aged(9000, 8000, 7000))
        write(cluster, "t", aged(8500, 7500), partition=1)
        ages = {"a": 8000, "b": 7500, "c": 8500, "d": None}
        homes = {commit(cluster, group, {"t": offsets}).id for group, offsets in zip(ages, ([1, 2], [2, 1], [2, 0], [3, 2]), strict=True)}
        assert homes == {1, 2}
        cluster.wait_in_sync()
        expect_ages(cluster, ages)
        cluster[1].kill()
        cluster.wait_fenced(1)
        wait_for("the new leaders", lambda: all(p["LeaderId"] == 2 for p in cluster.partitions()))
        expect_ages(cluster, ages, [from_metrics])
        expect_ages(cluster, ages)


def test_permissions_and_throttling():
    with Secured(settings={**SETTINGS, "dohle.shards": 2}) as cluster:
        node = cluster.start()[1]
        assert 100 <= json.loads(lagging.watch_without_read(cluster).stdout)["lagSeconds"] < 90000

        def throttled(user):
            return [member.get("throttled", False) for member in describe(cluster, "limited", user=user)["members"]]
        cluster.grant(*(acl(user, "Describe Group limited") for user in ("alice", "bob", "carol")), acl("bob", "Read Topic open"),
                      acl("carol", "Describe Topic open"), acl("carol", "Describe Cluster"))
        write(cluster, "open", aged(50, size=100000))
        join(cluster, "limited", "open", [0])
        dohle(cluster, "quota", "set", "--user", "bob", "consumer_byte_rate=1000")
        cluster.settle()
        assert throttled("carol") == [False]
        with cluster.login("bob") as bob:
            wait_for("a throttled fetch", lambda: bob.ask(*topic_calls.fetch("open", [0]))["ThrottleTimeMs"] > 0)
        assert [throttled(user) for user in ("alice", "carol")] == [[False], [True]]
        assert " (throttled)  holds open-0\n" in dohle(cluster, "group", "describe", "limited").stdout
        assert throttled("bob") == [True] and "denied" not in node.output(1 << 20).lower()
