"""A demotion saves and removes only the diverged records."""
import json
import os
import re
import shlex
import subprocess
import sys
import time
from pathlib import Path
from types import SimpleNamespace

import pytest

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "cli/backup"))
import holds
import manual
from config_client import describe
from dohle import DOHLE, Node, check_dohle
from support import SMALL, Producer, accepted, backup, commit, committed, consumed, dohle, mirror, new_archive, objects_of, restore, running, write
from topic_calls import delete_records
from topic_client import create, delete

TOPIC = 2
SETTINGS = {**SMALL, "offsets.topic.replication.factor": 1, "dohle.shards": 1}


@pytest.fixture
def prod():
    with Node(SETTINGS) as node:
        yield node


@pytest.fixture
def faulty():
    with subprocess.Popen([DOHLE, "start", "--test", "--log-level", "error"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
        ready = json.loads(server.stdout.readline())
        yield SimpleNamespace(address=ready["bootstrap"], port=ready["port"], control=ready["control"])


@pytest.fixture
def standby():
    with Node(SETTINGS) as node:
        yield node


def values(node, topic="orders", partition=0):
    return [value for _, value in consumed(node, topic, partition)]


def topic_id(node):
    return accepted(node, "Metadata", 12, {"Topics": [{"Name": "orders"}]})["Topics"][0]["TopicId"]


def promote(node):
    dohle("mirror", "promote", "--without-source", "--yes", "-b", node.address)


def diverge(prod, standby):
    create(prod, "orders", 2)
    for partition in range(2):
        write(prod, "orders", b"common", partition=partition)
    mirror("run", prod, standby, "--once")
    write(prod, "orders", b"diverged", b"too")
    promote(standby)
    write(standby, "orders", b"new")


def demote(prod, standby, archive, status=0):
    return mirror("demote", standby, prod, "--yes", "--set-aside", archive, status=status)


def run_hint(output, live):
    """The demotion that it prints for applications that run on this cluster."""
    command = re.search(f"if your applications run on {live.address}, run `dohle ([^`]*)`", output)[1]
    return dohle(*shlex.split(command.replace("ARCHIVE", str(new_archive()))), "--yes")


def interrupt(faulty, standby, archive, passed):
    """Returns the topic's state. The requests check the cluster, make the topic read-only (twice), store the order (twice), and name the source."""
    dohle("fault", "--control", faulty.control, "add", "api=IncrementalAlterConfigs", f"skip={passed}", "error=TOPIC_AUTHORIZATION_FAILED")
    demote(faulty, standby, archive, status=1)
    dohle("fault", "--control", faulty.control, "reset")
    return describe(faulty, TOPIC, "orders", ["dohle.restore.id"]).get("dohle.restore.id", {}).get("Value") or ""


def saved(archive, node, partition=0):
    restore(archive, node, "--rename", "orders=saved", "--skip", "groups")
    return consumed(node, "saved", partition)


def test_a_repeated_promotion_names_the_first(prod, standby):
    assert "earlier promotion" not in mirror("promote", prod, standby, "--yes", status=1)
    create(prod, "orders", 1)
    mirror("run", prod, standby, "--once")
    mirror("promote", prod, standby, "--yes")
    assert "earlier promotion" in mirror("promote", prod, standby, "--yes", status=1)
    assert "earlier promotion" in dohle("mirror", "promote", "--without-source", "--yes", "-b", standby.address, status=1)


def test_the_topic_stays_and_the_archive_has_only_the_tail(prod, standby):
    create(prod, "orders", 2)
    for partition in range(2):
        write(prod, "orders", os.urandom(200000).hex().encode(), partition=partition)
    mirror("run", prod, standby, "--once")
    write(prod, "orders", b"diverged")
    promote(standby)
    write(standby, "orders", b"new")
    dohle("cluster", "set", "dohle.protected.topics=orders", "-b", prod.address)
    before, archive = topic_id(prod), new_archive()
    assert "recreated" not in demote(prod, standby, archive)
    assert (topic_id(prod), len(values(prod))) == (before, 1)
    assert sum(map(len, objects_of(archive).values())) < 10000
    assert "no checkpoint shows" not in mirror("run", standby, prod, "--once")
    assert prod.stop() == 0
    prod.start()
    assert [values(prod, "orders", index) for index in range(2)] == [values(standby, "orders", index) for index in range(2)]
    assert not list(Path(prod.directory).glob("*-stray"))
    dohle("repair", "-b", prod.address)
    assert (saved(archive, standby), values(standby, "saved", 1)) == ([(1, b"diverged")], [])


def test_a_group_skips_no_record_of_the_source(prod, standby):
    diverge(prod, standby)
    commit(prod, "ahead", "orders", 3)
    commit(prod, "behind", "orders", 0)
    demote(prod, standby, new_archive())
    assert [committed(prod, group, "orders") for group in ("ahead", "behind")] == [1, 0]
    commit(standby, "ahead", "orders", 2)
    mirror("promote", standby, prod, "--yes")
    assert committed(prod, "ahead", "orders") == 2


def test_the_remedy_for_a_group_with_members_spares_its_other_topics(prod, standby):
    diverge(prod, standby)
    create(prod, "other")
    commit(prod, "active", "orders", 3)
    commit(prod, "active", "other", 0)
    accepted(prod, "ConsumerGroupHeartbeat", 1, {"GroupId": "active", "MemberId": "m", "RebalanceTimeoutMs": 60000, "SubscribedTopicNames": ["other"],
                                                 "TopicPartitions": []})
    remedy = demote(prod, standby, new_archive()).partition("and run `dohle ")[2].partition("`")[0]
    accepted(prod, "ConsumerGroupHeartbeat", 1, {"GroupId": "active", "MemberId": "m", "MemberEpoch": -1})
    dohle(*remedy.replace("GROUP", "active").split(), "--yes", "-b", prod.address)
    assert [committed(prod, "active", topic) for topic in ("orders", "other")] == [-1, 0]


def test_offsets_of_removed_records_are_not_restored(prod, standby):
    diverge(prod, standby)
    write(standby, "orders", b"newer")
    commit(prod, "ahead", "orders", 3)
    commit(prod, "behind", "orders", 1)
    backup(archive := new_archive(), prod)
    demote(prod, standby, new_archive())
    mirror("promote", standby, prod, "--yes")
    assert "do not fit" in restore(archive, prod, "--offsets-only", "--overwrite-offsets", status=1)
    commit(prod, "behind", "orders", 2)
    restore(archive, prod, "--offsets-only", "--overwrite-offsets", "--exclude-group", "ahead")
    assert [committed(prod, group, "orders") for group in ("ahead", "behind")] == [1, 1]


@pytest.mark.parametrize("has_marker", [True, False])
def test_a_transaction_that_committed_in_the_tail_is_saved_whole(prod, standby, has_marker):
    """The promotion has aborted it, and the topic gets that outcome."""
    create(prod, "orders")
    write(prod, "orders", b"common")
    producer = Producer(prod, "p")
    producer.write("orders", b"committed")
    mirror("run", prod, standby, "--once")
    producer.end(True)
    promote(standby)
    write(standby, "orders", b"new")
    if not has_marker:
        accepted(standby, *delete_records("orders", [0], 3))
    demote(prod, standby, archive := new_archive())
    mirror("run", standby, prod, "--once")
    assert consumed(prod, "orders") == [(0, b"common"), (3, b"new")]
    assert saved(archive, standby) == [(0, b"common"), (1, b"committed")][has_marker:]


@pytest.mark.parametrize("diverges", [False, True])
def test_history_stays_although_the_standby_has_deleted_all_of_it(prod, standby, diverges):
    create(prod, "orders")
    write(prod, "orders", b"history")
    mirror("run", prod, standby, "--once", "--topic-config", "retention.ms=86400000")
    if diverges:
        write(prod, "orders", b"diverged")
    promote(standby)
    for value in (b"expired", b"expired", b"new"):
        write(standby, "orders", value)
    accepted(standby, *delete_records("orders", [0], 3))
    demote(prod, standby, new_archive())
    mirror("run", standby, prod, "--once")
    mirror("promote", standby, prod, "--yes")
    assert consumed(prod, "orders") == [(0, b"history"), (3, b"new")]


@pytest.mark.parametrize("passed", range(1, 6))
def test_an_interrupted_demotion_continues(faulty, standby, passed):
    diverge(faulty, standby)
    assert ("/truncating/" in interrupt(faulty, standby, archive := new_archive(), passed)) == (passed == 5)
    if passed > 1:
        assert "demoting" in dohle("mirror", "status", "-b", faulty.address, status=1)
    demote(faulty, standby, archive)
    mirror("run", standby, faulty, "--once")
    assert values(faulty) == [b"common", b"new"]
    assert saved(archive, standby) == [(1, b"diverged"), (2, b"too")]


def test_records_that_are_still_there_go_to_the_archive_of_the_repeated_command(faulty, standby):
    diverge(faulty, standby)
    assert "/saved/" in interrupt(faulty, standby, new_archive(), 4)
    demote(faulty, standby, second := new_archive())
    assert (values(faulty), saved(second, standby)) == ([b"common"], [(1, b"diverged"), (2, b"too")])


def test_the_plan_says_that_only_the_earlier_archive_has_the_removed_records(faulty, standby):
    diverge(faulty, standby)
    interrupt(faulty, standby, new_archive(), 5)
    assert "only the archive of an earlier demotion has" in demote(faulty, standby, new_archive())


def test_a_promotion_ends_a_demotion_that_has_removed_nothing(faulty, standby):
    diverge(faulty, standby)
    assert "/saved/" in interrupt(faulty, standby, new_archive(), 4)
    promote(faulty)
    write(faulty, "orders", b"later")
    assert values(faulty) == [b"common", b"diverged", b"too", b"later"]


def test_a_refused_archive_leaves_all_topics_writable(prod, standby):
    create(prod, "audit")
    diverge(prod, standby)
    backup(archive := new_archive(), prod)
    assert "holds another backup" in demote(prod, standby, archive, status=1)
    assert (write(prod, "audit", b"v"), write(prod, "orders", b"v")) == (0, 3)


def test_a_second_failover_needs_its_own_archive(prod, standby):
    diverge(prod, standby)
    demote(prod, standby, archive := new_archive())
    mirror("promote", standby, prod, "--yes")
    mirror("demote", prod, standby, "--yes")
    mirror("run", prod, standby, "--once")
    write(prod, "orders", b"second")
    promote(standby)
    assert "a new directory or prefix" in demote(prod, standby, archive, status=1)
    demote(prod, standby, second := new_archive())
    assert (values(prod), saved(second, standby)) == ([b"common", b"new"], [(2, b"second")])


@pytest.mark.parametrize("is_promoted", [False, True])
def test_the_manual_undoes_a_demotion(prod, standby, is_promoted):
    diverge(prod, standby)
    commit(prod, "ahead", "orders", 3)
    before = topic_id(prod)
    demote(prod, standby, archive := new_archive())
    assert "exists" in restore(archive, standby, status=1)
    if is_promoted:
        promote(prod)
    putting_back, _ = manual.blocks("docs/reference/mirror.md", "sh", "Undo a demotion")
    assert "put back" in dohle(*putting_back.replace("/mnt/backup/diverged", str(archive)).replace("prod:9092", prod.address).split()[1:])
    assert (write(prod, "orders", b"later"), write(prod, "orders", b"later", partition=1)) == (3, 1)
    assert (values(prod), topic_id(prod), committed(prod, "ahead", "orders")) == ([b"common", b"diverged", b"too", b"later"], before, 3)
    assert "has other records" in restore(archive, prod, status=1)


def test_a_tail_is_not_put_behind_other_records(prod, standby):
    diverge(prod, standby)
    demote(prod, standby, archive := new_archive())
    mirror("run", standby, prod, "--once")
    assert "has other records" in restore(archive, prod, status=1)
    assert "ready for a failover" in mirror("status", standby, prod, "--max-lag", 3600)


def test_a_tail_that_is_put_back_commits_its_transaction(prod, standby):
    create(prod, "orders")
    write(prod, "orders", b"common")
    producer = Producer(prod, "p")
    producer.write("orders", b"committed")
    mirror("run", prod, standby, "--once")
    producer.end(True)
    promote(standby)
    demote(prod, standby, archive := new_archive())
    restore(archive, prod)
    write(prod, "orders", b"later")
    assert consumed(prod, "orders") == [(0, b"common"), (1, b"committed"), (3, b"later")]


@pytest.mark.parametrize("options", [(), ("--topic", "orders")])
def test_the_cluster_that_has_taken_over_is_demoted_only_by_force(prod, standby, options):
    diverge(prod, standby)
    refusal = mirror("demote", prod, standby, "--yes", "--set-aside", new_archive(), *options, status=1)
    assert f"--from {standby.address} -b {prod.address}" in refusal and write(standby, "orders", b"live") == 2
    run_hint(refusal, prod)
    assert values(standby) == [b"common"]


def test_a_topic_that_the_mirror_did_not_select_is_not_demoted(prod, standby):
    for node, topic in ((prod, "orders"), (prod, "logs"), (standby, "logs")):
        create(node, topic)
        write(node, topic, b"own")
    mirror("run", prod, standby, "--once", "--topic", "orders")
    promote(standby)
    output = demote(prod, standby, new_archive())
    assert "demoted: topics 1" in output
    dohle(*output.partition("to mirror back, run `dohle ")[2].partition("`")[0].split(), "--once")
    assert write(prod, "logs", b"later") == 1


def test_a_demotion_reverses_the_rename(prod, standby):
    create(prod, "orders")
    write(prod, "orders", b"common")
    mirror("run", prod, standby, "--once", "--rename", "*=prod.*")
    promote(standby)
    write(standby, "prod.orders", b"new")
    dohle(*demote(prod, standby, new_archive()).partition("to mirror back, run `dohle ")[2].partition("`")[0].replace("'", "").split(), "--once")
    assert values(prod) == [b"common", b"new"]


def test_a_recreated_topic_does_not_reverse_the_direction(prod, standby):
    for topic in ("orders", "recreated"):
        create(prod, topic)
    mirror("run", prod, standby, "--once")
    promote(standby)
    demote(prod, standby, new_archive())
    promote(prod)
    delete(prod, "recreated")
    create(prod, "recreated")
    assert "has taken over" in demote(prod, standby, new_archive(), status=1)
    mirror("demote", prod, standby, "--yes", "--set-aside", new_archive())


def test_a_topic_that_returns_after_the_demotion_does_not_reverse_the_direction(prod, standby):
    for topic in ("orders", "recreated"):
        create(prod, topic)
    mirror("run", prod, standby, "--once")
    promote(standby)
    demote(prod, standby, new_archive())
    mirror("run", standby, prod, "--once")
    promote(prod)
    delete(prod, "recreated")
    mirror("demote", prod, standby, "--yes", "--set-aside", new_archive())
    create(prod, "recreated")
    write(prod, "recreated", b"live")
    assert "has taken over" in demote(prod, standby, new_archive(), status=1)
    mirror("demote", prod, standby, "--yes", "--set-aside", new_archive())
    mirror("run", prod, standby, "--once")
    assert values(standby, "recreated") == [b"live"] and write(prod, "recreated", b"later") == 1


def test_a_group_that_is_deleted_after_the_demotion_is_a_difference(prod, standby):
    diverge(prod, standby)
    for node in (prod, standby):
        commit(node, "deleted", "orders", 1)
    demote(prod, standby, new_archive())
    dohle("group", "delete", "deleted", "-b", standby.address)
    mirror("run", standby, prod, "--once")
    assert "dohle group delete-offsets deleted" in mirror("status", standby, prod, "--max-lag", 3600, status=1)


def test_a_tail_is_not_put_back_after_another_partition_got_records(prod, standby):
    create(prod, "orders", 2)
    write(prod, "orders", b"common")
    commit(prod, "billing", "orders", 1)
    mirror("run", prod, standby, "--once")
    write(prod, "orders", b"diverged", partition=1)
    promote(standby)
    demote(prod, standby, archive := new_archive())
    mirror("promote", standby, prod, "--yes")
    write(prod, "orders", b"live")
    commit(prod, "billing", "orders", 2)
    assert "has other records" in restore(archive, prod, status=1)
    assert (committed(prod, "billing", "orders"), write(prod, "orders", b"later", partition=1)) == (2, 0)


@pytest.mark.parametrize("is_promoted", [False, True])
def test_a_tail_that_is_put_back_leaves_no_transaction_open(prod, standby, is_promoted):
    create(prod, "orders", 2)
    write(prod, "orders", b"common")
    Producer(prod, "p").write("orders", b"open", partitions=(1,))
    mirror("run", prod, standby, "--once")
    write(prod, "orders", b"diverged")
    promote(standby)
    demote(prod, standby, archive := new_archive())
    if is_promoted:
        promote(prod)
    restore(archive, prod)
    write(prod, "orders", b"later", partition=1)
    assert (values(prod), consumed(prod, "orders", 1)) == ([b"common", b"diverged"], [(2, b"later")])


@pytest.mark.parametrize("options", [("--topic", "orders"), ("--exclude-topic", "other")])
@pytest.mark.parametrize("is_drill", [False, True])
def test_the_hints_of_a_refused_demotion_keep_its_selection(prod, standby, options, is_drill):
    create(prod, "other")
    diverge(prod, standby)
    for topic in ("orders", "other"):
        write(standby, topic, b"live")
    refusal = mirror("demote", prod, standby, "--yes", *options, status=1)
    assert "demoted: topics 1" in run_hint(refusal, prod if is_drill else standby)
    assert (write(prod, "other", b"later"), write(standby, "other", b"later")) == (0, 1)


def test_the_hint_saves_a_stopped_topic_that_was_renamed(prod, standby):
    create(prod, "orders")
    write(prod, "orders", b"old")
    mirror("run", prod, standby, "--once", "--rename", "*=prod.*")
    delete(prod, "orders")
    create(prod, "orders")
    write(prod, "orders", b"new")
    for hint in mirror("status", prod, standby, status=1).partition("to save its records")[2].split("`")[1:4:2]:
        dohle(*hint.replace("ARCHIVE", str(new_archive())).split()[1:], "--yes")
    mirror("run", prod, standby, "--once", "--rename", "*=prod.*")
    assert values(standby, "prod.orders") == [b"new"]


def test_a_promoted_topic_without_new_records_is_not_demoted_by_name(prod, standby):
    create(prod, "orders")
    write(prod, "orders", b"common")
    mirror("run", prod, standby, "--once")
    promote(standby)
    assert "has taken over" in mirror("demote", prod, standby, "--yes", "--topic", "orders", status=1)
    assert write(standby, "orders", b"live") == 1


def drill(prod, standby, *options):
    create(prod, "orders")
    write(prod, "orders", b"common")
    mirror("run", prod, standby, "--once", *options)
    promote(standby)


@pytest.mark.parametrize("options", [(), ("--rename", "*=drill.*")])
@pytest.mark.parametrize("fields", [{}, {"first_ms": 1000}, {"first_ms": -1}], ids=["now", "old", "none"])
def test_records_from_after_the_promotion_are_removed_only_by_force(prod, standby, options, fields):
    drill(prod, standby, *options)
    write(prod, "orders", b"live", **fields)
    refusal = demote(prod, standby, new_archive(), status=1)
    assert "orders-0 from offset 1 on" in refusal and f"by 0 offsets in {standby.address}, and by 1 in {prod.address}" in refusal
    assert write(prod, "orders", b"live") == 2
    run_hint(refusal, standby)
    assert values(prod) == [b"common"]


@pytest.mark.parametrize("command", [("demote", "--yes"), ("run", "--once"), ("status",)])
def test_the_first_hint_after_a_drill_leaves_a_quiet_production_alone(prod, standby, command):
    drill(prod, standby)
    write(standby, "orders", b"a test")
    output = mirror(command[0], prod, standby, *command[1:], status=1)
    dohle(*shlex.split(re.search("hint: .*?`dohle ([^`]*)`", output)[1]))
    assert write(prod, "orders", b"live") == 1
    run_hint(mirror("demote", prod, standby, "--yes", status=1), prod)
    mirror("run", prod, standby, "--once")
    assert values(standby) == [b"common", b"live"]


@pytest.mark.parametrize(("passed", "is_writable"), [(0, True), (1, False)], ids=["before the plan", "after the confirmation"])
def test_a_record_that_arrives_during_the_demotion_stays(faulty, standby, passed, is_writable):
    diverge(faulty, standby)
    with (holds.requests(faulty.control, f"api=IncrementalAlterConfigs skip={passed} times=1") as hold,
          running("mirror", "demote", "--yes", "--set-aside", new_archive(), "--from", standby.address, "-b", faulty.address) as process):
        hold.wait()
        write(faulty, "orders", b"live")
        hold.release()
        output = process.communicate()[0]
    assert process.returncode == 1 and "from offset 3 on" in output, output
    demote(faulty, standby, new_archive(), status=1)
    if not is_writable:
        dohle(*shlex.split(re.search("writable with `dohle ([^`]*)`", output)[1]), "--yes")
    assert write(faulty, "orders", b"later") == 4


def test_the_promotion_of_one_topic_removes_no_record_of_another(prod, standby):
    """The two topics named audit only share their name."""
    for node in (prod, standby):
        create(node, "audit")
    write(prod, "audit", b"live")
    write(standby, "audit", b"a test")
    create(prod, "orders")
    mirror("run", prod, standby, "--once", status=1)
    promote(standby)
    assert "no stored promotion of that topic" in demote(prod, standby, new_archive(), status=1)
    assert values(prod, "audit") == [b"live"]


def test_a_marker_from_after_the_promotion_needs_no_force(prod, standby):
    create(prod, "orders")
    write(prod, "orders", b"common")
    mirror("run", prod, standby, "--once")
    producer = Producer(prod, "p")
    producer.write("orders", b"aborted")
    promote(standby)
    producer.end(False)
    demote(prod, standby, new_archive())


def test_without_a_stored_promotion_no_record_is_removed(prod, standby):
    diverge(prod, standby)
    dohle("group", "delete", "__dohle_mirror", "-b", standby.address)
    assert "has taken over" in mirror("demote", prod, standby, "--yes", status=1)
    run_hint(demote(prod, standby, new_archive(), status=1), standby)
    assert values(prod) == [b"common"]


def test_a_mirror_that_still_runs_does_not_replace_the_promotion(prod, faulty):
    create(prod, "orders")
    write(prod, "orders", b"common")
    mirror("run", prod, faulty, "--once")
    with (holds.requests(faulty.control, "api=OffsetCommit times=1") as hold,
          running("mirror", "run", "--once", "--from", prod.address, "-b", faulty.address) as process):
        hold.wait()
        promote(faulty)
        hold.release()
        process.communicate()
    assert "was promoted at" in mirror("demote", prod, faulty, "--yes", status=1)


def test_a_promotion_outlasts_the_checkpoints(prod):
    with Node({**SETTINGS, "offsets.retention.minutes": 1}) as standby:
        diverge(prod, standby)
        expiries = re.findall(r'"?expireTimestamp"?[:=] ?(\d+)', dohle("log", "dump", *Path(standby.directory).glob("__consumer_offsets-0/*.log")))
        assert max(map(int, expiries)) > (time.time() + 10 * 365 * 86400) * 1000


def test_a_failover_does_not_need_to_store_its_promotion(prod, faulty):
    create(prod, "orders")
    mirror("run", prod, faulty, "--once")
    dohle("fault", "--control", faulty.control, "add", "api=OffsetCommit", "error=GROUP_AUTHORIZATION_FAILED")
    assert "could not store" in dohle("mirror", "promote", "--without-source", "--yes", "--retry-for", 1, "-b", faulty.address)
    assert write(faulty, "orders", b"v") == 0


def test_the_users_are_listed_without_a_null_list(faulty, standby):
    """Kafka never responds to a null list if it refuses the request."""
    create(faulty, "orders")
    mirror("run", faulty, standby, "--once")
    requests = check_dohle("fault", "--control", faulty.control, "requests", "api=DescribeUserScramCredentials").stdout.replace(" ", "")
    assert '"users":[]' in requests and '"users":null' not in requests, requests
