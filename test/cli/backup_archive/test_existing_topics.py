"""Restores into a cluster that has the topics: only group offsets, or into an empty topic."""
import json
import shlex

import pytest
from support import accepted, backup, commit, committed, contents, dohle, offset, restore, write

# isort: split
import config_client
import manual
from topic_calls import delete_records
from topic_client import create, delete


def saved_topic(archive, source, topic, group=None, partitions=1):
    create(source, topic, partitions, {"retention.ms": -1})
    for value in (b"a", b"b", b"c"):
        write(source, topic, value)
    if group:
        commit(source, group, topic, 2)
    backup(archive, source, "-t", topic)


def delete_group(node, group):
    dohle("group", "delete", group, "-b", node.address)


def test_the_manual_restores_a_deleted_group(archive, source):
    saved_topic(archive, source, "billed", "billing")
    delete_group(source, "billing")
    write(source, "billed", b"later")
    for block in manual.blocks("docs/backup.md", "sh", "Restore a group's offsets"):
        dohle(*shlex.split(block.replace("/mnt/backup/prod", str(archive)).replace("prod:9092", source.address))[1:])
    assert (committed(source, "billing", "billed"), offset(source, "billed")) == (2, 4)


def test_newer_offsets_are_replaced_only_on_request(archive, source):
    saved_topic(archive, source, "moved-on", "moving")
    commit(source, "moving", "moved-on", 3)
    assert "--overwrite-offsets" in restore(archive, source, "--offsets-only", status=1)
    restore(archive, source, "--offsets-only", "--overwrite-offsets", "--dry-run")
    assert committed(source, "moving", "moved-on") == 3
    done = json.loads(restore(archive, source, "--offsets-only", "--overwrite-offsets", "--json"))
    assert done["offsets"] == [{"group": "moving", "topic": "moved-on", "partition": 0, "previous": 3, "offset": 2}]
    assert committed(source, "moving", "moved-on") == 2


def test_offsets_that_the_point_lacks_stay_with_a_warning(archive, source):
    saved_topic(archive, source, "half-read", "half", partitions=2)
    assert "keeps its offsets" not in restore(archive, source, "--offsets-only")
    partition = {"PartitionIndex": 1, "CommittedOffset": 0}
    accepted(source, "OffsetCommit", 8, {"GroupId": "half", "Topics": [{"Name": "half-read", "Partitions": [partition]}]})
    assert 'group "half" keeps its offsets in 1 partition ' in restore(archive, source, "--offsets-only", "--overwrite-offsets")


def test_an_offset_is_raised_to_the_log_start(archive, source):
    saved_topic(archive, source, "shortened", "slow")
    delete_group(source, "slow")
    accepted(source, *delete_records("shortened", [0], 3))
    assert "skips offsets 2 to 2" in restore(archive, source, "--offsets-only")
    assert committed(source, "slow", "shortened") == 3


def test_offsets_fit_a_copy_but_no_other_topic(archive, source, target):
    saved_topic(archive, source, "original", "reader")
    assert "restore its topic without --offsets-only" in restore(archive, target, "--offsets-only", status=1)
    create(target, "original")
    assert "beyond the end" in restore(archive, target, "--offsets-only", status=1)
    for value in (b"x", b"y", b"z"):
        write(target, "original", value)
    assert "other records" in restore(archive, target, "--offsets-only", status=1)
    assert "--offsets-only --group" in restore(archive, target, status=1)
    delete(target, "original")
    restore(archive, target, "--skip", "groups")
    restore(archive, target, "--offsets-only")
    assert committed(target, "reader", "original") == 2


@pytest.mark.parametrize("options", [("--overwrite-offsets",), ("--offsets-only", "--accept-loss"), ("--offsets-only", "--skip", "groups")])
def test_options_that_would_be_ignored_are_refused(archive, source, target, options):
    backup(archive, source, "--exclude-topic", "*")
    restore(archive, target, *options, status=2)


def test_an_empty_topic_is_filled(archive, source, target):
    saved_topic(archive, source, "declared", "declared-reader", partitions=2)
    create(target, "declared", 1, {"retention.ms": 1000, "segment.ms": 86400000})
    assert "gets 2 partitions instead of 1" in restore(archive, target, "--dry-run")
    assert offset(target, "declared") == 0
    assert "gets retention.ms=-1" in restore(archive, target)
    configs = config_client.describe(target, config_client.TOPIC, "declared")
    assert [configs[name]["Value"] for name in ("retention.ms", "segment.ms")] == ["-1", "86400000"]
    assert (contents(target, "declared"), committed(target, "declared-reader", "declared")) == (contents(source, "declared"), 2)
    assert write(target, "declared", b"v", partition=1) == 0


def test_a_topic_with_records_or_more_partitions_is_left_alone(archive, source, target):
    saved_topic(archive, source, "taken")
    create(target, "taken", 2)
    assert "2 partitions instead of 1" in restore(archive, target, status=1)
    write(target, "taken", b"own")
    accepted(target, *delete_records("taken", [0], 1))
    assert "overwrites nothing" in restore(archive, target, status=1)
    assert write(target, "taken", b"v") == 1
