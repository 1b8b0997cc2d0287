"""A standby whose new records arrive is still not ready if it lacks something else."""
import json
import subprocess
import sys
import time
from pathlib import Path
from types import SimpleNamespace

import pytest

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "cli/backup"))
import config_client
from dohle import DOHLE, Node, run_dohle, until
from support import SMALL, accepted, commit, committed, dohle, edit_checkpoint, mirror, offset, running, write
from topic_calls import delete_records
from topic_client import create, delete

SETTINGS = {**SMALL, "offsets.topic.replication.factor": 1, "dohle.shards": 1, "group.initial.rebalance.delay.ms": 0}
DAY_MS, EARLIEST = 86400000, -2


def now_ms():
    return int(time.time() * 1000)


@pytest.fixture
def prod():
    with Node(SETTINGS) as node:
        create(node, "orders")
        write(node, "orders", b"expired", first_ms=now_ms() - 8 * DAY_MS)
        for value in (b"a", b"b", b"c"):
            write(node, "orders", value, first_ms=now_ms())
        commit(node, "billing", "orders", 1)
        yield node


@pytest.fixture
def standby():
    with Node(SETTINGS) as node:
        yield node


def comparison(standby, *options):
    done = run_dohle("mirror", "status", "--json", "-b", standby.address, *options)
    found = json.loads(done.stdout)
    assert found["ready"] == (set(found["comparison"].values()) <= {"equal", "chosen"}) == (done.returncode == 0), done
    assert found["comparison"].pop("acls") == "chosen", "the source has no authorizer"
    return {part: standing for part, standing in found["comparison"].items() if standing != "equal"}


def expire(node, end):
    accepted(node, *delete_records("orders", [0], end))


@pytest.mark.parametrize("remedy", ["copy", "accept"])
def test_records_that_only_the_source_keeps(prod, standby, tmp_path, remedy):
    mirror("run", prod, standby, "--once")
    expire(standby, 1)
    assert comparison(standby, "--from", prod.address) == {}
    expire(standby, 3)
    assert comparison(standby, "--from", prod.address) == {"records": "missing"}
    assert "records that the source still keeps" in mirror("promote", prod, standby, "--yes", status=1)
    assert "records that the source still keeps" in mirror("run", prod, standby, "--once", "--metrics-file", tmp_path / "metrics")
    assert [line.split()[-1] for line in (tmp_path / "metrics").read_text().splitlines() if line.startswith("dohle_copy_last")] == ["0"]
    assert comparison(standby) == {"records": "missing"}
    assert "still keeps" in dohle("cluster", "health", "-b", standby.address)
    assert "still keeps" in dohle("mirror", "promote", "--without-source", "-b", standby.address, status=2)
    if remedy == "copy":
        dohle("topic", "delete", "orders", "--yes", "-b", standby.address)
    mirror("run", prod, standby, "--once", *(() if remedy == "copy" else ("--topic-config", f"retention.ms={DAY_MS}")))
    assert comparison(standby) == ({} if remedy == "copy" else {"records": "chosen", "configs": "chosen"})
    mirror("promote", prod, standby, "--yes")
    assert offset(standby, "orders", 0, EARLIEST) == (0 if remedy == "copy" else 3)


@pytest.mark.parametrize("has_own_retention", [False, True])
def test_a_promotion_follows_deletions_as_its_mirror_did(prod, standby, has_own_retention):
    mirror("run", prod, standby, "--once", *(("--topic-config", "retention.ms=-1") if has_own_retention else ()))
    expire(prod, 2)
    mirror("promote", prod, standby, "--yes")
    assert offset(standby, "orders", 0, EARLIEST) == (0 if has_own_retention else 2)


def test_a_refused_config_does_not_shorten_the_retention(prod):
    with subprocess.Popen([DOHLE, "start", "--test", "--log-level", "error"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
        ready = json.loads(server.stdout.readline())
        standby = SimpleNamespace(address=ready["bootstrap"], port=ready["port"])
        mirror("run", prod, standby, "--once")
        config_client.alter(prod, config_client.TOPIC, "orders", {"retention.ms": -1, "segment.ms": DAY_MS})
        until(lambda: config_client.describe(prod, config_client.TOPIC, "orders")["retention.ms"]["Value"] == "-1", "the new configs")
        dohle("fault", "--control", ready["control"], "add", "api=IncrementalAlterConfigs", "error=INVALID_CONFIG", "times=1")
        mirror("run", prod, standby, "--once", status=1)
        until(lambda: config_client.describe(standby, config_client.TOPIC, "orders")["retention.ms"]["Value"] == "-1", "the longer retention")
        assert comparison(standby) == comparison(standby, "--from", prod.address) == {"configs": "missing"}
        assert "has refused a config" in mirror("promote", prod, standby, "--yes", status=1)
        mirror("run", prod, standby, "--once", "--topic-config", f"segment.ms={7 * DAY_MS}")
        assert comparison(standby) == {"configs": "chosen"}
        mirror("promote", prod, standby, "--yes")


@pytest.mark.parametrize("remedy", ["follow", "exclude"])
@pytest.mark.parametrize("consumer", ["member", "assigned"])
def test_a_group_that_goes_on_in_the_source(prod, standby, consumer, remedy):
    mirror("run", prod, standby, "--once")
    if consumer == "member":
        standby.kcat("-G", "billing", "-eq", "orders")
    else:
        commit(standby, "billing", "orders", 4)
    write(prod, "orders", b"d", first_ms=now_ms())
    if consumer == "member":
        mirror("run", prod, standby, "--once")
        assert comparison(standby) == {}
    commit(prod, "billing", "orders", 5)
    for _ in range(2):
        assert '"billing"' in mirror("run", prod, standby, "--once")
        assert comparison(standby) == {"groups": "missing"}
    assert "has gone on in the source" in mirror("promote", prod, standby, "--yes", status=1)
    if remedy == "follow":
        dohle("group", "delete-offsets", "billing", "--all-topics", "--yes", "-b", standby.address)
    mirror("promote", prod, standby, "--yes", *(() if remedy == "follow" else ("--exclude-group", "billing")))
    assert committed(standby, "billing", "orders") == (5 if remedy == "follow" else 4)


@pytest.mark.parametrize("position", [0, 4])
def test_a_group_that_was_reset_or_has_moved_is_ready(prod, standby, position):
    mirror("run", prod, standby, "--once")
    commit(standby, "billing", "orders", position)
    write(prod, "orders", b"d", first_ms=now_ms())
    mirror("run", prod, standby, "--once")
    assert comparison(standby) == {}
    mirror("promote", prod, standby, "--yes")
    assert committed(standby, "billing", "orders") == position


def test_a_running_mirror_reports_a_difference_and_its_end(prod, standby):
    def says(text):
        return text in run_dohle("mirror", "status", "-b", standby.address).stdout

    with running("mirror", "run", "--from", prod.address, "-b", standby.address, "--interval", 1):
        until(lambda: says("\nready for a failover"), "the first copy")
        expire(standby, 3)
        until(lambda: says("records missing"), "the difference")
        expire(prod, 3)
        until(lambda: says("\nready for a failover"), "its end")


def test_a_test_consumer_that_has_read_ahead(prod, standby):
    def says(text):
        return text in run_dohle("mirror", "status", "-b", standby.address).stdout

    with running("mirror", "run", "--from", prod.address, "-b", standby.address, "--interval", 1):
        until(lambda: says("\nready for a failover"), "the first copy")
        commit(standby, "billing", "orders", 4)
        commit(prod, "billing", "orders", 2)
        until(lambda: says("group offsets missing"), "the difference")
    assert "has gone on in the source" in mirror("promote", prod, standby, "--yes", status=1)
    dohle("group", "delete-offsets", "billing", "--all-topics", "--yes", "-b", standby.address)
    mirror("promote", prod, standby, "--yes")
    assert committed(standby, "billing", "orders") == 2


def test_a_new_topic_is_not_late_but_a_deleted_copy_is(prod, standby):
    for topic in ("a", "z"):
        create(prod, topic)
    mirror("run", prod, standby, "--once")
    create(prod, "new")
    write(prod, "new", b"v", first_ms=now_ms() - DAY_MS)
    dohle("topic", "alter", "a", "--partitions", 2, "-b", prod.address)
    assert "ready for a failover" in mirror("status", prod, standby, "--max-lag", 3600)
    delete(standby, "orders")
    mirror("status", prod, standby, "--max-lag", 3600, status=1)


def test_exchanged_addresses_copy_nothing_to_production(prod, standby):
    mirror("run", prod, standby, "--once")
    create(standby, "drill.orders")
    assert f"--from {prod.address} -b {standby.address}" in mirror("run", standby, prod, "--once", status=1)
    assert "drill" not in dohle("topic", "list", "-b", prod.address)
    mirror("run", standby, prod, "--once", "--topic", "drill.*")


def test_a_mirror_that_excludes_all_promoted_topics_changes_no_quota(prod, standby):
    dohle("quota", "set", "--user", "alice", "producer_byte_rate=1000", "-b", prod.address)
    mirror("run", prod, standby, "--once")
    mirror("promote", prod, standby, "--yes")
    dohle("quota", "delete", "--user", "alice", "-b", standby.address)
    mirror("run", prod, standby, "--once", "--exclude-topic", "orders")
    assert "alice" not in dohle("quota", "list", "-b", standby.address)


def test_a_lifted_quota_is_lifted_in_the_standby(prod, standby):
    dohle("quota", "set", "--user", "alice", "--client-defaults", "producer_byte_rate=1000", "-b", prod.address)
    mirror("run", prod, standby, "--once")
    dohle("quota", "delete", "--user", "alice", "--client-defaults", "-b", prod.address)
    mirror("status", prod, standby)
    assert "alice" in dohle("quota", "list", "-b", standby.address)
    mirror("run", prod, standby, "--once")
    assert "alice" not in dohle("quota", "list", "-b", standby.address)


def test_an_own_quota_is_a_difference_until_an_option_names_it(prod, standby):
    mirror("run", prod, standby, "--once")
    dohle("quota", "set", "--user", "alice", "--client-defaults", "producer_byte_rate=1000", "-b", standby.address)
    remedy = mirror("status", prod, standby, "--max-lag", 3600, status=1).partition("run `dohle quota ")[2].partition("`")[0]
    mirror("run", prod, standby, "--once", "--exclude-user", "alice")
    mirror("status", prod, standby, "--max-lag", 3600)
    mirror("run", prod, standby, "--once")
    dohle("mirror", "status", "-b", standby.address, "--max-lag", 3600, status=1)
    dohle("quota", *remedy.split())
    mirror("status", prod, standby, "--max-lag", 3600)


def test_a_promotion_keeps_a_config_that_was_changed_in_the_standby(prod, standby):
    mirror("run", prod, standby, "--once")
    config_client.alter(standby, config_client.TOPIC, "orders", {"retention.ms": -1})
    assert "keeps its own value of retention.ms" in mirror("promote", prod, standby, "--yes")
    assert config_client.describe(standby, config_client.TOPIC, "orders")["retention.ms"]["Value"] == "-1"


def test_a_promotion_keeps_the_override_of_one_of_two_mirrors(prod, standby):
    create(prod, "other")
    mirror("run", prod, standby, "--once", "--topic", "orders", "--topic-config", "retention.ms=-1")
    mirror("run", prod, standby, "--once", "--topic", "other")
    dohle("topic", "alter", "orders", "-c", "max.message.bytes=2000000", "-b", prod.address)
    assert "keeps its own value of max.message.bytes" in mirror("promote", prod, standby, "--yes")
    assert config_client.describe(standby, config_client.TOPIC, "orders")["retention.ms"]["Value"] == "-1"


def test_a_deleted_copy_is_late_with_the_report_of_an_earlier_release(prod, standby):
    create(prod, "a")
    mirror("run", prod, standby, "--once")
    edit_checkpoint(standby, "a", lambda fields: {name: value for name, value in fields.items() if name not in ("configs", "copies", "options")})
    delete(standby, "orders")
    assert 'not ready: topic "orders"' in mirror("status", prod, standby, "--max-lag", 3600, status=1)


def test_only_its_own_option_hides_a_missing_user(prod, standby):
    assert run_dohle("user", "set", "invoicing", "-b", prod.address, input="secret\n").returncode == 0
    mirror("run", prod, standby, "--once", "--skip", "acls")
    assert "user invoicing cannot log in" in mirror("status", prod, standby, "--max-lag", 3600, status=1)
    mirror("run", prod, standby, "--once", "--skip", "users")
    mirror("status", prod, standby, "--max-lag", 3600)


@pytest.mark.parametrize("options", [("--skip", "groups"), ("--exclude-group", "billing")])
def test_a_promotion_copies_a_group_that_it_names(prod, standby, options):
    mirror("run", prod, standby, "--once", *options)
    mirror("promote", prod, standby, "--yes", "--group", "billing")
    assert committed(standby, "billing", "orders") == 1


def test_a_drill_does_not_bring_back_a_deleted_topic(prod, standby, tmp_path):
    create(prod, "audit")
    mirror("run", prod, standby, "--once")
    delete(prod, "audit")
    dohle("mirror", "promote", "--without-source", "--yes", "-b", standby.address)
    mirror("demote", prod, standby, "--force", "--yes", "--set-aside", tmp_path / "drill")
    run_dohle("mirror", "run", "--once", "--from", prod.address, "-b", standby.address)
    assert f"`dohle topic delete audit -b {standby.address}`" in mirror("status", prod, standby, status=1)
    delete(standby, "audit")
    mirror("run", prod, standby, "--once")
    assert "ready for a failover" in mirror("status", prod, standby)


def test_a_prefix_does_not_bring_back_a_deleted_topic(prod, standby):
    create(prod, "orders.old")
    mirror("run", prod, standby, "--once", "--topic", "orders*")
    delete(prod, "orders.old")
    output = mirror("promote", prod, standby, "--yes", "--topic", "orders*")
    assert '"orders.old" stays read-only' in output and "promoted: topics 1" in output
    assert "promoted: topics 1" in mirror("promote", prod, standby, "--yes", "--topic", "orders.old")


def test_a_promotion_warns_about_a_consumer_that_still_runs(prod, standby):
    with subprocess.Popen([DOHLE, "consume", "orders", "--follow", "--group", "live", "-b", prod.address], stdout=subprocess.DEVNULL) as consumer:
        try:
            until(lambda: committed(prod, "live", "orders") == 4)
            mirror("run", prod, standby, "--once")
            assert 'members in the source: 1, such as "live"' in mirror("promote", prod, standby, "--yes")
        finally:
            consumer.terminate()


def test_a_standby_that_denies_what_the_source_allows_gets_a_warning():
    settings = SETTINGS | {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"}
    with Node(settings | {"allow.everyone.if.no.acl.found": "true"}) as prod, Node(settings) as standby:
        create(prod, "orders")
        mirror("run", prod, standby, "--once")
        for command in ("status",), ("promote", "--yes"):
            assert "compare allow.everyone.if.no.acl.found" in mirror(command[0], prod, standby, *command[1:])
