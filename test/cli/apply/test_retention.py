"""`topic alter`, `cluster set` and `apply` say which records a change would delete, and ask first."""
import json
import os
import re
import shlex
import subprocess

import config_client
import pytest
import tiering
from applying import NOTHING, apply
from dohle import DOHLE, Node, until
from losing import CHANGES, DAY_MS, SETTINGS, check_cluster_set, check_topic_alter, fill, own_value, run
from nodes import Cluster
from tier_stores import Folder
from topic_client import create, list_offsets


@pytest.fixture(scope="module")
def node():
    with Node(SETTINGS) as running:
        yield running


@pytest.mark.parametrize("name", CHANGES)
def test_topic_alter(node, name):
    check_topic_alter(node, name, CHANGES[name])


@pytest.mark.parametrize("name", CHANGES)
def test_apply(node, name):
    change, topic = CHANGES[name], f"declared.{name}.t"
    fill(node, topic, change.before)
    configs = {key: value for key, value in (change.before | {change.name: change.value, "segment.ms": DAY_MS}).items() if value is not None}
    job = (json.dumps({"prefix": topic, "topics": {topic: {"config": configs}}}), "--delete-extra", "configs")
    plan = apply(node, *job, "--dry-run").stdout
    assert f"{change.name} changes {change.words}" in plan and (f"can delete {change.loss} records" in plan) == bool(change.loss), plan
    counts = [line["lostRecords"] for line in map(json.loads, apply(node, *job, "--dry-run", "--json").stdout.splitlines()) if "loss" in line]
    assert counts == [int(count) for count in re.findall(r"(\d+) of", change.loss)]
    if change.loss:
        assert "--yes" in apply(node, *job, status=2).stderr and own_value(node, topic, "segment.ms") is None
    apply(node, *job, *["--yes"] * bool(change.loss))
    assert apply(node, *job).stdout == NOTHING


def test_cluster_set():
    with Node(SETTINGS) as own:
        check_cluster_set(own)


def test_a_terminal_is_asked(node):
    fill(node, "asked", {})
    for answer, status in (b"n\n", 1), (b"y\n", 0):
        keyboard, terminal = os.openpty()
        os.write(keyboard, answer)
        done = subprocess.run([DOHLE, "topic", "alter", "asked", "-c", "retention.ms=1h", "-b", node.address, "--timeout", "60"],
                              stdin=terminal, capture_output=True, text=True, timeout=120, check=False)
        os.close(keyboard)
        os.close(terminal)
        assert (done.returncode, "[y/N]" in done.stderr, own_value(node, "asked", "retention.ms") is None) == (status, True, status == 1), done


def test_an_empty_topic_and_an_invalid_value_ask_nothing(node):
    create(node, "unused")
    run(node, "topic", "alter", "unused", "-c", "retention.ms=1", "-c", "retention.bytes=0", "-c", "cleanup.policy=compact,delete")
    fill(node, "mistyped", {})
    for words in ("topic", "alter", "mistyped", "-c", "retention.ms=1h30"), ("cluster", "set", "log.retention.hours=1"):
        assert "--yes" not in run(node, *words, status=1)


@pytest.mark.parametrize(("rule", "config"), [("DescribeConfigs error=TOPIC_AUTHORIZATION_FAILED", "retention.ms=29d"),
                                              ("ListOffsets error=KAFKA_STORAGE_ERROR", "retention.ms=1d"),
                                              ("DescribeLogDirs error=CLUSTER_AUTHORIZATION_FAILED", "retention.bytes=1GiB")])
def test_what_cannot_be_read_counts_as_a_loss(server, rule, config):
    server.dohle("topic create t -c retention.ms=-1")
    server.dohle("produce t", "a\n")
    server.control(f"add api={rule}")
    assert "could not be" in run(server, "topic", "alter", "t", "-c", config, status=2)
    run(server, "topic", "alter", "t", "-c", config, "--yes")
    run(server, "topic", "alter", "t", "-c", "retention.ms=-1")


def test_each_replica_has_the_default_of_its_own_broker():
    with Cluster(combined=["dohle"], brokers=["dohle"], settings=SETTINGS) as cluster:
        first, second = cluster.start()[1], cluster[2]
        cluster.create_topic("t", 1, 2)
        run(first, "produce", "t", "--format", "json", input=json.dumps({"value": "old", "timestamp": tiering.now_ms() - 10 * DAY_MS}))
        config_client.alter(cluster, config_client.BROKER, "", {"log.retention.ms": DAY_MS})
        run(first, "cluster", "set", "log.retention.ms=20d", "--broker", 2)
        cluster.settle()
        for asked in first, second:
            assert "from 20 days to 2 days, which can delete 1 of 1 record" in run(asked, "topic", "alter", "t", "-c", "retention.ms=2d", status=2)
        run(first, "cluster", "set", "log.retention.ms=12d", "--broker", 1)


def test_only_the_total_retention_and_switching_off_delete_tiered_records(tmp_path):
    with Node(tiering.settings(Folder(tmp_path)) | {"log.retention.ms": -1}) as tiered:
        fill(tiered, "t", {"remote.storage.enable": "true", "internal.segment.bytes": 1500})
        assert "warning" not in run(tiered, "topic", "alter", "t", "-c", "local.retention.ms=2d")
        until(lambda: list_offsets(tiered, "t", [0, 1], -4, version=9) == [(0, 3)] * 2, "the deletion of the local copies")
        switch_off = ("-c", "remote.storage.enable=false", "-c", "remote.log.delete.on.disable=true")
        for options, loss in (switch_off, "6 of 8"), (("-c", "retention.ms=15d"), "4 of 8"), (("-c", "retention.bytes=2200"), "about 4 of 8"):
            assert f"can delete {loss} records" in run(tiered, "topic", "alter", "t", *options, status=2)


@pytest.mark.parametrize("topic", ["gone", "g" * 249], ids=["short", "shortened"])
@pytest.mark.parametrize("command", ["topic", "apply"])
def test_a_deletion_names_the_set_aside_records_that_stay(topic, command):
    with Node() as own:
        create(own, topic)
        create(own, "other")
        suffix = f"-0.{'a' * 32}-stray"
        stray, other = (os.path.join(own.directory, name[:255 - len(suffix)] + suffix) for name in (topic, "other"))
        for path in stray, other:
            os.mkdir(path)
            with open(os.path.join(path, f"{0:020}.log"), "wb") as segment:
                segment.write(b"x" * 100)
        if command == "topic":
            assert stray in run(own, "topic", "delete", topic, "--dry-run")
            output = run(own, "topic", "delete", topic)
        else:
            output = apply(own, "prefix: g", "--delete-extra", "topics", "--allow-empty", "--yes").stderr
        [advice] = re.findall("`dohle (.*)`", output)
        assert stray in output
        run(own, *shlex.split(advice))
        until(lambda: not os.path.exists(stray), "the deletion")
        assert os.path.exists(other)
