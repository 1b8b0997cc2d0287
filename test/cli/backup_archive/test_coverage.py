"""A restore point knows which topics it has, and why it lacks others."""
import re

import handmade
import pytest
from support import Producer, accepted, backup, commit, committed, consumed, dohle, listed, log, moment, offset, prune_to_one_point, restore, running, write

# isort: split
import topic_calls
from dohle import until
from registry_client import EAGER_COMPACTION
from topic_client import create, delete


def test_a_run_for_some_topics_keeps_the_others(archive, source, target):
    for topic in ("some-a", "some-b"):
        create(source, topic)
        commit(source, "some", topic, write(source, topic, b"first") + 1)
    first = backup(archive, source, "-t", "some-*")
    for topic in ("some-a", "some-b"):
        commit(source, "some", topic, write(source, topic, b"second") + 1)
    for options in (("-t", "some-*", "--exclude-topic", "some-a"), ("-t", "some-b", "--full")):
        assert backup(archive, source, *options)["keptTopics"] == 1
    assert listed(archive)[-1]["selection"] == [{"option": "topic", "value": "some-b"}]
    assert "selection from here on: --topic some-b\n" in dohle("backup", "list", archive)
    prune_to_one_point(archive)
    assert listed(archive, "--point", listed(archive)[0]["point"])[0]["timeMs"] == first["timeMs"]
    assert 'did not select topic "some-a"' in restore(archive, target)
    assert [(offset(target, topic), committed(target, "some", topic)) for topic in ("some-a", "some-b")] == [(1, 1), (2, 2)]
    assert backup(archive, source, "-t", "some-*")["addedRecords"] == 1
    point = backup(archive, source, "-t", "some-*", "--forget-topic", "some-a")["point"]
    assert [row["topic"] for row in listed(archive, "--point", point)] == ["some-b"]


@pytest.mark.parametrize("options", [(), ("--full",)], ids=["incremental", "full"])
def test_a_topic_is_kept_after_an_unfinished_backup(archive, source, target, options):
    topic = f"halted{len(options)}"
    create(source, topic, 2)
    write(source, topic, b"first")
    backup(archive, source, "-t", topic)
    for index in (0, 1):
        write(source, topic, b"v" * 5000, partition=index)
    with running("backup", "create", archive, "-b", source.address, "-t", topic, "--rate", 1, "-X", "debug=all", *options) as process:
        assert any("debug: Fetch " in line for line in process.stdout)
        process.terminate()
        process.communicate()
    assert list(archive.glob("manifests/*.checkpoint"))
    backup(archive, source, "-t", "nothing*")
    prune_to_one_point(archive)
    assert ("unfinished backup" in restore(archive, target, "--rename", "*=kept-*")) == (not options)
    assert consumed(target, f"kept-{topic}")[0] == (0, b"first")
    backup(archive, source, "-t", topic)
    dohle("backup", "verify", archive)
    restore(archive, target)
    assert all(consumed(target, topic, index) == consumed(source, topic, index) for index in (0, 1))


def test_a_kept_table_can_have_missed_tombstones(archive, source):
    create(source, "stale", 1, {**EAGER_COMPACTION, "delete.retention.ms": 1000})
    write(source, "stale", b"v", key=b"gone")
    backup(archive, source, "-t", "stale")
    write(source, "stale", None, key=b"gone")
    until(lambda: write(source, "stale", b"v") and log(source, "stale")[0].first > 1, "the tombstone's removal")
    backup(archive, source, "-t", "nothing*")
    assert "delete.retention.ms" in backup(archive, source, "-t", "stale")["warnings"]


def test_a_newly_selected_topic_has_missed_nothing(archive, source):
    for topic in ("selected", "unselected"):
        create(source, topic)
        accepted(source, *topic_calls.delete_records(topic, [0], write(source, topic, b"expired") + 1))
        assert backup(archive, source, "-t", topic)["warnings"] == ""


@pytest.mark.parametrize("topic", ["orders", "orders-of-0.4.0"])
def test_a_deleted_topic_is_found_beside_its_successor(archive, source, target, topic):
    points = []
    for value in (b"old", b"new"):
        create(source, topic)
        write(source, topic, value)
        points += [str(backup(archive, source, "-t", topic)["point"]) for _ in range(2)][1:]
        delete(source, topic)
    if topic != "orders":
        handmade.strip_optional_members(archive)
    assert re.findall(r"use --point (\d+)", restore(archive, target, "-t", topic, "--dry-run")) == points[:1]
    backup(archive, source, "-t", topic)
    assert re.findall(r"use --point (\d+)", restore(archive, target, "-t", topic, status=1)) == points
    assert listed(archive)[-1]["departed"] == [{"topic": topic, "topicId": listed(archive, "--point", points[1])[0]["topicId"], "lastPoint": int(points[1])}]
    restore(archive, target, "-t", topic, "--point", points[0])
    assert consumed(target, topic) == [(0, b"old")]
    prune_to_one_point(archive)
    assert "--point" not in restore(archive, target, "-t", topic, status=1)


@pytest.mark.parametrize(("application", "purged", "is_loss"), [("streams", "streams-counts-repartition", False), ("plain", "plain-input", True)])
def test_only_a_loss_aborts_transactions_of_other_topics(archive, source, target, application, purged, is_loss):
    output, producer = f"{application}-output", Producer(source, application)
    for topic in (purged, output):
        create(source, topic, 1, {"retention.ms": -1})
    producer.write(purged, b"open at the point")
    backup(archive, source, "-t", f"{application}-*")
    producer.write(output, b"result")
    producer.end(True)
    at = moment()
    accepted(source, *topic_calls.delete_records(purged, [0], 2))
    assert ("are missing" in backup(archive, source, "-t", f"{application}-*")["warnings"]) == bool(listed(archive)[-1]["missing"]) == is_loss
    assert ("--exclude-topic" in restore(archive, target, "--at", at)) == is_loss
    assert consumed(target, output) == ([] if is_loss else [(0, b"result")])
    restore(archive, target, "--at", at, "--exclude-topic", purged, "--rename", "*=alone-*")
    assert consumed(target, f"alone-{output}") == [(0, b"result")]
