"""A standby is ready when it says so, and says what it lacks when it is not."""
import json
import shlex
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "cli/backup"))
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "security/acls"))
import config_client
import holds
import manual
import problems
from dohle import DOHLE, Node, check_dohle, run_dohle, until
from nodes import Cluster
from secured import PASSWORD, Secured, acl
from support import SMALL, accepted, backup, batch, commit, committed, contents, dohle, edit_checkpoint, mirror, new_archive, offset, restore, running, write
from topic_client import create, delete, fetch, produce_errors

SETTINGS = {**SMALL, "offsets.topic.replication.factor": 1, "dohle.shards": 1}
TOPIC_AUTHORIZATION_FAILED, CLUSTER_AUTHORIZATION_FAILED, POLICY_VIOLATION = 29, 31, 44


@pytest.fixture
def prod():
    with Node(SETTINGS) as node:
        create(node, "orders")
        write(node, "orders", b"a", b"b")
        commit(node, "billing", "orders", 1)
        yield node


@pytest.fixture
def standby():
    with Node(SETTINGS) as node:
        yield node


@pytest.fixture
def faulty():
    """A server that takes fault rules."""
    with subprocess.Popen([DOHLE, "start", "--test", "--log-level", "error"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
        ready = json.loads(server.stdout.readline())
        yield SimpleNamespace(address=ready["bootstrap"], port=ready["port"], control=ready["control"])


def fault(server, command):
    dohle("fault", "--control", server.control, *command.split())


def alone(command, node, *options, status=0):
    return dohle("mirror", command, "-b", node.address, *options, status=status)


def force(node, *options, status=0):
    return alone("promote", node, "--without-source", "--yes", *options, status=status)


def age(node, topic, *names):
    edit_checkpoint(node, topic, lambda fields: fields | dict.fromkeys(names, 1000))


def test_a_topic_that_was_never_copied_is_named_everywhere(prod, tmp_path):
    create(prod, "invoices")
    write(prod, "invoices", b"v")
    metrics = tmp_path / "metrics"
    with Node(SETTINGS) as standby:
        mirror("run", prod, standby, "--once", "-t", "orders")
        mirror("run", prod, standby, "--once", "--replication-factor", 2, "--metrics-file", metrics, status=1)
        values = {line.partition("{")[0]: line.split()[-1] for line in metrics.read_text().splitlines()}
        assert (values["dohle_copy_last_success_timestamp_seconds"], values["dohle_copy_stopped"]) == ("0", "1")
        for output in (alone("status", standby, status=1), mirror("status", prod, standby, status=1),
                       mirror("promote", prod, standby, "--yes", "--replication-factor", 2, status=1)):
            assert 'not ready: topic "invoices"' in output
        assert "invoices: never copied" in alone("promote", standby, "--without-source", status=2)
        assert "invoices" not in alone("status", standby, "-t", "orders")
        assert "invoices" in str(problems.await_present("mirror-not-ready", "-b", standby.address))
        assert "invoices" in dohle("cluster", "health", "-b", standby.address)
        mirror("run", prod, standby, "--once", "--exclude-topic", "invoices")
        assert "\nready for a failover" in alone("status", standby, "--max-lag", 3600)


def test_a_topic_that_the_mirror_may_not_read_or_describe(standby, tmp_path):
    properties = tmp_path / "properties"
    properties.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=carol\nsasl.password={PASSWORD}\n")
    with Secured(settings=SETTINGS) as cluster:
        node = cluster.start()[1]
        options = ("--from", f"127.0.0.1:{node.sasl_ports[0]}", "--from-config", properties, "--skip", "acls")
        for topic in ("hidden", "unreadable"):
            cluster.create_topic(topic, 1, 1)
            write(node, topic, b"v")
        cluster.grant(acl("carol", "All Cluster"), acl("carol", "Describe Topic unreadable"), acl("carol", "DescribeConfigs Topic unreadable"))
        assert "unreadable-0" in alone("run", standby, "--dry-run", "--topic", "unreadable", "--skip", "groups", *options, status=1)
        alone("run", standby, "--once", *options, status=1)
        assert 'not ready: topic "unreadable"' in alone("status", standby, status=1)
        cluster.grant(acl("carol", "Read Topic unreadable"))
        assert '"hidden" is not mirrored' in alone("run", standby, "--once", *options)
        assert "may not describe all selected topics" in alone("status", standby, status=1)
        assert '"hidden" is not mirrored' in alone("promote", standby, "--yes", *options, status=1)
        alone("promote", standby, "--yes", *options, "--exclude-topic", "hidden")


def test_hidden_groups_are_not_taken_for_none(standby, tmp_path):
    warning = "lacks the permission to describe all groups"
    with Secured(settings=SETTINGS) as cluster:
        cluster.start().create_topic("orders", 1, 1)
        cluster.grant(acl("alice", "All Topic *"), acl("alice", "Describe Group billing", prefixed=True))
        source, login = login_of(cluster, "alice", tmp_path)
        skips = ("--skip", "acls", "--skip", "quotas")
        options = ("--from-config", login, *skips)
        assert 'groups that match "*" may be missing' in dohle("backup", "create", new_archive(), "-b", source.address, "-F", login, *skips, status=1)
        assert warning in mirror("run", source, standby, "--once", *options)
        assert "group offsets not-visible" in alone("status", standby, status=1)
        assert warning in mirror("promote", source, standby, "--yes", *options, status=1)
        for remedy in (("--group", "billing*"), ("--skip", "groups")):
            assert warning not in mirror("run", source, standby, "--once", *options, *remedy)
            alone("status", standby)
        mirror("promote", source, standby, "--yes", *options, "--group", "billing*")


def test_names_that_do_not_fit_are_counted(prod, standby):
    for index in range(20):
        create(prod, f"{index}".ljust(200, "x"))
    mirror("run", prod, standby, "--once", "-t", "orders")
    mirror("run", prod, standby, "--once", "--replication-factor", 2, status=1)
    output = force(standby)
    assert output.count("never copied") == 18 and "2 more topics have no copy" in output


def test_long_options_are_stored_whatever_the_limit_for_offsets_is(prod):
    create(prod, "private")
    excluded = [word for name in ("private", *(f"{index}".ljust(200, "x") for index in range(60))) for word in ("--exclude-topic", name)]
    with Node({**SETTINGS, "offset.metadata.max.bytes": 10}) as standby:
        mirror("run", prod, standby, "--once", *excluded)
        assert "private" not in mirror("status", prod, standby)


@pytest.mark.parametrize(("part", "words"), [("records", ["synced"]), ("records", ["surveyed"]), ("group offsets", ["followed", "groups"]), ("ACLs", ["acls"])])
def test_each_part_grows_old(prod, standby, part, words):
    mirror("run", prod, standby, "--once")
    age(standby, "orders", *words)
    assert f"not ready: the {part} of" in alone("status", standby, "--max-lag", 3600, status=1)
    assert json.loads(check_dohle("mirror", "status", "-b", standby.address, "--json", status=1).stdout)["ready"] is False
    assert part in str(problems.await_present("mirror-not-ready", "-b", standby.address))
    if part != "records":
        mirror("status", prod, standby, "--max-lag", 3600, status=1)
        assert f"changes to {part} after 1970" in alone("promote", standby, "--without-source", status=2)
    problems.end("mirror-not-ready", "-b", standby.address, ADDRESS=prod.address)
    problems.await_ended("mirror-not-ready", "-b", standby.address)


def test_checkpoints_without_a_report_count_by_their_own_time(prod, standby):
    mirror("run", prod, standby, "--once")
    edit_checkpoint(standby, "orders", lambda fields: dict(list(fields.items())[:9]))
    alone("status", standby, "--max-lag", 3600)
    age(standby, "orders", "synced")
    mirror("status", prod, standby, "--max-lag", 3600, status=1)
    mirror("promote", prod, standby, "--yes")


def test_the_standby_knows_of_deleted_and_recreated_topics(prod, standby):
    create(prod, "_schemas")
    mirror("run", prod, standby, "--once")
    delete(prod, "_schemas")
    mirror("run", prod, standby, "--once")
    age(standby, "_schemas", "synced")
    assert "the source has deleted it" in alone("status", standby, "--max-lag", 3600, status=1)
    create(prod, "_schemas")
    mirror("run", prod, standby, "--once", status=1)
    assert "was recreated" in alone("status", standby, status=1)
    assert "ids of missing schemas" in force(standby)


@pytest.mark.parametrize(("command", "earlier_reads"), [("run --once", 0), ("promote --yes", 1), ("promote --yes", 2)])
def test_a_topic_that_is_recreated_during_a_survey_does_not_give_its_configs_to_the_old_copy(faulty, standby, command, earlier_reads):
    create(faulty, "orders", 1, {"retention.ms": -1})
    write(faulty, "orders", b"old")
    mirror("run", faulty, standby, "--once")
    old = contents(standby, "orders")
    with (holds.requests(faulty.control, f"api=DescribeConfigs skip={earlier_reads} times=1") as hold,
          running("mirror", *command.split(), "--from", faulty.address, "-b", standby.address) as process):
        hold.wait()
        delete(faulty, "orders")
        create(faulty, "orders", 1, {"retention.ms": 60000})
        hold.release()
        output = process.communicate()[0]
    assert config_client.describe(standby, config_client.TOPIC, "orders")["retention.ms"]["Value"] == "-1", output
    assert (contents(standby, "orders"), process.returncode) == (old, 1) and "recreated" in output, output


def test_a_promotion_needs_the_offsets_of_a_group_with_members(prod, standby):
    mirror("run", prod, standby, "--once")
    accepted(standby, "JoinGroup", 3, {"GroupId": "billing", "SessionTimeoutMs": 1800000, "RebalanceTimeoutMs": 1800000, "ProtocolType": "test",
                                       "Protocols": [{"Name": "range", "Metadata": b""}]})
    commit(prod, "billing", "orders", 2)
    output = mirror("promote", prod, standby, "--yes", status=1)
    assert "not ready: the group offsets" in output and "--exclude-group" in output
    commit(prod, "billing", "orders", 1)
    mirror("promote", prod, standby, "--yes")


def test_only_an_empty_topic_is_adopted(prod, standby):
    for topic, count in (("empty", 1), ("used", 2), ("wider", 3)):
        create(prod, topic, 2, {"retention.ms": -1})
        write(prod, topic, b"v", partition=1)
        create(standby, topic, count)
    write(standby, "used", b"own", b"own", partition=1)
    mirror("run", prod, standby, "--once", status=1)
    assert contents(standby, "empty", 1) == contents(prod, "empty", 1)
    assert config_client.describe(standby, config_client.TOPIC, "empty")["retention.ms"]["Value"] == "-1"
    assert [produce_errors(standby, topic, batch(b"v")) for topic in ("empty", "used", "wider")] == [[POLICY_VIOLATION], [0], [0]]
    assert "used: no mirror here" in alone("promote", standby, "--without-source", status=2)
    assert 'topic "used" lacks records' in mirror("promote", prod, standby, "--yes", status=1)
    mirror("promote", prod, standby, "--yes", "--exclude-topic", "used", "--exclude-topic", "wider")


def test_a_forgotten_mirror_adopts_nothing(prod, standby):
    create(prod, "promoted")
    mirror("run", prod, standby, "--once")
    force(standby, "-t", "promoted")
    mirror("run", prod, standby, "--once", status=1)
    assert write(standby, "promoted", b"v") == 0
    force(standby)
    for node in (prod, standby):
        create(node, "new")
    mirror("run", prod, standby, "--once", status=1)
    assert write(standby, "new", b"v") == 0


def test_a_promotion_notices_late_records_of_a_topic_that_has_moved(prod, standby):
    create(prod, "rest")
    mirror("run", prod, standby, "--once")
    force(standby, "-t", "orders")
    write(standby, "orders", b"new", b"new")
    write(prod, "orders", b"late")
    assert 'topic "orders" lacks records' in mirror("promote", prod, standby, "--yes", status=1)


def test_no_topic_is_readable_before_its_acls():
    def reads(user, topic):
        with standby.login(user) as connection:
            return fetch(connection, topic)["ErrorCode"] != TOPIC_AUTHORIZATION_FAILED

    def run(command, *options, status=0):
        return mirror(command, prod[1], standby[1], "--once" if command == "run" else "--yes", "--exclude-user", "nobody", *options, status=status)

    with Secured(settings=SETTINGS) as prod, Secured(settings=SETTINGS) as standby:
        prod.start().grant(acl("alice", "Read Topic *"))
        standby.start()
        run("run")
        for cluster in (prod, standby):
            cluster.create_topic("pay-own", 1, 1)
        write(standby[1], "pay-own", b"v")
        prod.grant(acl("alice", "All Topic pay", prefixed=True, deny=True), acl("bob", "Read Topic *"), acl("bob", "Read Group g"))
        prod.create_topic("payroll", 1, 1)
        write(prod[1], "payroll", b"v")
        run("run", status=1)
        run("run", "-t", "payroll", "--rename", "payroll=drill")
        assert offset(standby[1], "payroll") == offset(standby[1], "drill") == 1
        assert [reads("alice", topic) for topic in ("payroll", "drill", "pay-own")] == [False, False, True]
        assert [reads("bob", topic) for topic in ("payroll", "pay-own")] == [True, False]
        assert "not ready: the ACLs" in run("promote", status=1)
        run("promote", "--exclude-topic", "pay-own")


@pytest.mark.parametrize(("side", "forced"), [("source", False), ("standby", False), ("standby", True)])
def test_an_offline_partition_delays_only_its_own_topic(side, forced):
    with Cluster(combined=["dohle"], brokers=["dohle"], settings=SETTINGS) as cluster, Node(SETTINGS) as single:
        cluster.start()
        prod, standby = (cluster[1], single) if side == "source" else (single, cluster[1])
        cluster.create_topic("__consumer_offsets", assignment=[[2 if forced else 1]])
        for topic, broker in (("down", 2), ("up", 1)):
            cluster.create_topic(topic, assignment=[[broker]])
            create(single, topic)
            write(cluster[broker] if side == "source" else single, topic, b"v")
        mirror("run", prod, standby, "--once")
        commit(prod, "g", "up", 1)
        cluster[2].stop()
        until(lambda: len(accepted(cluster[1], "Metadata", 12, {"Topics": []})["Brokers"]) == 1, "the broker to be fenced")
        options = ("--without-source",) if forced else ("--from", prod.address)
        command = ("mirror", "promote", "-b", standby.address, "--yes", "-t", "up", "-t", "down", *options)
        impatient = ("--timeout", 4) if forced else ()
        with running(*command, *impatient):
            until(lambda: produce_errors(standby, "up", batch(b"v")) == [0], "the other topic's promotion")
        assert forced or committed(standby, "g", "up") == 1
        dohle(*command, *impatient, "--retry-for", 0, status=1)
        cluster[2].start()
        dohle(*command)
        until(lambda: produce_errors(single if side == "source" else cluster[2], "down", batch(b"v")) == [0], "the topic's promotion")


@pytest.mark.parametrize("remedy", ["promote", "demote"])
def test_a_record_that_arrives_during_an_adoption_is_kept(prod, faulty, tmp_path, remedy):
    write(prod, "orders", b"c")
    accepted(prod, "DeleteRecords", 2, {"Topics": [{"Name": "orders", "Partitions": [{"PartitionIndex": 0, "Offset": 2}]}]})
    create(faulty, "orders", 1, {"retention.ms": -1})
    with (holds.requests(faulty.control, "api=IncrementalAlterConfigs") as hold,
          running("mirror", "run", "--once", "--from", prod.address, "-b", faulty.address) as process):
        hold.wait()
        write(faulty, "orders", b"own")
        own = contents(faulty, "orders")
        hold.release()
        output = process.communicate()[0]
    assert (contents(faulty, "orders"), process.returncode) == (own, 1), output
    assert config_client.describe(faulty, config_client.TOPIC, "orders")["retention.ms"]["Value"] == "-1"
    assert f"dohle mirror {remedy}" in output
    if remedy == "promote":
        force(faulty, "--topic", "orders")
        assert write(faulty, "orders", b"v") == 1
    else:
        assert "set aside and verified" in mirror("demote", prod, faulty, "--set-aside", tmp_path / "archive", "--yes", "--force")
        mirror("run", prod, faulty, "--once")


def test_an_interrupted_adoption_continues(prod, faulty):
    create(faulty, "orders")
    fault(faulty, "add api=IncrementalAlterConfigs skip=1 error=TOPIC_AUTHORIZATION_FAILED")
    mirror("run", prod, faulty, "--once", status=1)
    assert "demoting" in alone("status", faulty, status=1)
    fault(faulty, "reset")
    mirror("run", prod, faulty, "--once")
    assert contents(faulty, "orders") == contents(prod, "orders")


@pytest.mark.parametrize("error", ["TOPIC_AUTHORIZATION_FAILED", "REQUEST_TIMED_OUT"])
def test_partitions_that_cannot_be_added_do_not_stop_the_others(prod, faulty, error):
    mirror("run", prod, faulty, "--once")
    fault(faulty, f"add api=CreatePartitions error={error}")
    accepted(prod, "CreatePartitions", 3, {"Topics": [{"Name": "orders", "Count": 2, "Assignments": None}], "TimeoutMs": 60000})
    assert offset(prod, "orders", 1) == write(prod, "orders", b"new", partition=1)
    write(prod, "orders", b"c")
    commit(prod, "billing", "orders", 3)
    accepted(prod, "OffsetCommit", 8, {"GroupId": "billing", "Topics": [{"Name": "orders", "Partitions": [{"PartitionIndex": 1, "CommittedOffset": 1}]}]})
    with running("mirror", "run", "--from", prod.address, "-b", faulty.address):
        until(lambda: offset(faulty, "orders") == 3, "the first partition")
    assert committed(faulty, "billing", "orders") == 1, "its output may be in the missing partition"
    assert 'not ready: topic "orders"' in alone("status", faulty, "--max-lag", 3600, status=1)
    assert "orders: records of any age" in alone("promote", faulty, "--without-source", status=2)
    mirror("promote", prod, faulty, "--yes", "--retry-for", 0, status=1)
    fault(faulty, "reset")
    mirror("promote", prod, faulty, "--yes")
    assert offset(faulty, "orders", 1) == 1


def test_a_refusal_that_has_ended_is_forgotten(prod, faulty):
    def status():
        return run_dohle("mirror", "status", "-b", faulty.address)

    fault(faulty, "add api=Produce error=TOPIC_AUTHORIZATION_FAILED")
    with running("mirror", "run", "--from", prod.address, "-b", faulty.address, "--interval", 1):
        until(lambda: "could not read, create or write" in status().stdout, "the refusal")
        fault(faulty, "reset")
        until(lambda: "\nready for a failover" in status().stdout, "its end")
        fault(faulty, "add api=Produce error=NOT_ENOUGH_REPLICAS times=4")
        with holds.requests(faulty.control, "api=Produce") as hold:
            write(prod, "orders", b"c")
            hold.wait()
            assert status().returncode == 0


def test_a_renamed_copy_keeps_its_denials():
    def run(*options):
        return mirror("run", prod[1], standby[1], "--once", *options)

    with Secured(settings=SETTINGS) as prod, Secured(settings=SETTINGS) as standby:
        prod.start().create_topic("orders", 1, 1)
        prod.grant(acl("alice", "Read Topic *"))
        standby.start()
        assert "warning" not in run("-t", "orders")
        standby.settle()
        assert "orders" not in dohle("acl", "list", "-b", standby[1].address)
        prod.grant(acl("alice", "Read Topic orders", deny=True))
        run()
        assert "warning" not in run("-t", "orders", "--rename", "orders=drill") + run("--delete-extra", "acls")
        standby.settle()
        with standby.login("alice") as connection:
            assert fetch(connection, "drill")["ErrorCode"] == TOPIC_AUTHORIZATION_FAILED
        delete(standby[1], "drill")  # As just before the next drill creates it.
        standby.settle()
        run("--delete-extra", "acls")
        standby.create_topic("drill", 1, 1)
        assert readers(standby, "drill") == []


def login_of(cluster, user, directory):
    """The address and the properties file."""
    path = directory / user
    path.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username={user}\nsasl.password={PASSWORD}\n")
    return SimpleNamespace(address=f"127.0.0.1:{cluster[1].sasl_ports[0]}"), path


def readers(cluster, topic):
    cluster.settle()
    errors = {}
    for user in ("alice", "bob"):
        with cluster.login(user) as connection:
            errors[user] = fetch(connection, topic)["ErrorCode"]
    return [user for user, error in errors.items() if error != TOPIC_AUTHORIZATION_FAILED]


@pytest.mark.parametrize("source_allows", ["true", "false"])
def test_a_standby_that_allows_everyone_restricts_new_copies(source_allows, tmp_path):
    setting = "allow.everyone.if.no.acl.found"
    with Secured(settings=SETTINGS | {setting: source_allows}) as prod, Secured(settings=SETTINGS | {setting: "true"}) as standby:
        prod.start()
        for topic in ("orders", "news", "plain", "own"):
            prod.create_topic(topic, 1, 1)
        prod.kcat("-P", "-t", "orders", data=b"secret\n")
        prod.grant(acl("alice", "Read Topic o", prefixed=True), acl("*", "Write Topic orders", deny=True),
                   acl("*", "Read Topic news"), acl("alice", "All Topic news", deny=True), acl("admin", "All Cluster"))
        standby.start().grant(acl("carol", "Alter Cluster"), acl("carol", "AlterConfigs Cluster"),
                              acl("carol", "All Topic copy.own"), acl("bob", "Read Topic copy.own"))
        address, login = login_of(standby, "carol", tmp_path)
        mirror("run", prod[1], address, "-F", login, "--once", "--rename", "*=copy.*")
        expected = {"orders": ["alice"], "news": ["bob"], "own": ["bob"], "plain": ["alice", "bob"] if source_allows == "true" else []}
        assert {topic: readers(standby, f"copy.{topic}") for topic in expected} == expected
        mirror("promote", prod[1], address, "-F", login, "--yes", "-t", "orders", "--rename", "*=copy.*")
        assert contents(standby[1], "copy.orders") == contents(prod[1], "orders")

        prod.grant(acl("bob", "DescribeConfigs Topic news"))
        address, login = login_of(prod, "bob", tmp_path)
        assert "may not read the source's ACLs" in mirror("run", address, standby[1], "--from-config", login, "--once", "-t", "news", "--skip", "groups")
        assert readers(standby, "news") == []

        mirror("run", prod[1], standby[1], "--once", "--delete-extra", "acls", "--exclude-topic", "copy.*")
        assert {topic: readers(standby, f"copy.{topic}") for topic in expected} == expected

        def describe(user, *keys):
            return standby.ask(user, "DescribeConfigs", 4, {"Resources": [{"ResourceType": 4, "ResourceName": "1", "ConfigurationKeys": list(keys)}]})["Results"][0]

        assert [config["Value"] for config in describe("admin", setting)["Configs"]] == [None]
        assert describe("bob", "dohle.caller.principal")["ErrorCode"] == CLUSTER_AUTHORIZATION_FAILED


@pytest.fixture
def unequal():
    """A source that denies by default, and a destination that allows everyone. Carol is no super user there."""
    with Secured(settings=SETTINGS) as prod, Secured(settings=SETTINGS | {"allow.everyone.if.no.acl.found": "true"}) as standby:
        prod.start()
        for topic in ("orders", "plain"):
            prod.create_topic(topic, 1, 1)
            prod.kcat("-P", "-t", topic, data=b"secret\n")
        prod.grant(acl("alice", "Read Topic orders"), acl("carol", "All Topic orders"))
        yield prod, standby.start()


def test_another_login_deletes_no_acl_of_a_copy_that_does_not_exist_yet(unequal, tmp_path):
    prod, standby = unequal
    address, login = login_of(standby, "carol", tmp_path)
    mirror("run", prod[1], address, "-F", login, "--once", "-t", "orders", "--rename", "orders=drill", "--topic-config", "retention.ms=refused", status=1)
    standby.settle()
    mirror("run", prod[1], standby[1], "--once", "--delete-extra", "acls")
    standby.create_topic("drill", 1, 1)
    assert readers(standby, "drill") == ["alice"]


def test_a_whole_mirror_opens_no_topic_that_the_source_denies_by_default(unequal, tmp_path):
    prod, standby = unequal
    address, login = login_of(standby, "carol", tmp_path)
    for _ in range(2):
        mirror("run", prod[1], address, "-F", login, "--once", "--delete-extra", "acls")
        assert (readers(standby, "orders"), readers(standby, "plain")) == (["alice"], [])
    assert contents(standby[1], "plain") == contents(prod[1], "plain")
    everything = {"ResourceTypeFilter": 1, "ResourceNameFilter": None, "PatternTypeFilter": 1, "PrincipalFilter": None, "HostFilter": None, "Operation": 1,
                  "PermissionType": 1}
    accepted(prod[1], "DeleteAcls", 3, {"Filters": [everything]})
    prod.settle()
    mirror("run", prod[1], standby[1], "--once", "--delete-extra", "acls")
    assert readers(standby, "orders") == readers(standby, "plain") == []


def test_a_restore_opens_no_topic_that_the_source_denies(unequal, tmp_path):
    prod, standby = unequal
    address, login = login_of(standby, "carol", tmp_path)
    backup(archive := new_archive(), prod[1])
    for options in ((), ("-t", "orders", "--rename", "orders=renamed"), ("-t", "plain", "--rename", "plain=open", "--skip", "acls")):
        restore(archive, address, "-F", login, *options)
    assert [readers(standby, topic) for topic in ("orders", "plain", "renamed", "open")] == [["alice"], [], ["alice"], ["alice", "bob"]]
    metadata = min(standby[1].directory.glob("__cluster_metadata-0/*.log")).read_bytes()
    assert metadata.index(b"User:alice") < metadata.index(b"dohle.restore.id"), "no broker knows a topic without its ACLs"


def add_named_acl(standby, output, topic):
    command = f"acl add 'User:carol' all topic:{topic}"
    assert f"`dohle {command}`" in output, output
    dohle(*shlex.split(command), "-b", standby[1].address)
    standby.settle()


def test_a_restore_names_the_acl_for_a_topic_that_it_has_hidden_from_itself(unequal, tmp_path):
    prod, standby = unequal
    address, login = login_of(standby, "carol", tmp_path)
    prod.grant(acl("alice", "Read Topic plain"))
    backup(archive := new_archive(), prod[1])
    assert "hide it from this user" in restore(archive, address, "-F", login, status=1)
    add_named_acl(standby, restore(archive, address, "-F", login, "--dry-run", status=1), "plain")
    restore(archive, address, "-F", login)
    assert contents(standby[1], "plain") == contents(prod[1], "plain")


@pytest.mark.parametrize("copy", ["new", "existing"])
def test_a_mirror_names_the_acl_for_a_hidden_topic(unequal, tmp_path, copy):
    prod, standby = unequal
    address, login = login_of(standby, "carol", tmp_path)
    clusters = (prod[1], address, "-F", login)
    prod.grant(acl("alice", "Read Topic plain"))
    if copy == "existing":
        mirror("run", prod[1], standby[1], "--once")
        standby.settle()
    output = mirror("run", *clusters, "--once", status=1)
    assert contents(standby[1], "orders") == contents(prod[1], "orders")
    assert "all topic:plain" in mirror("status", *clusters, status=1)
    assert '"plain" is not mirrored' in alone("status", address, "-F", login, status=1)
    assert "all topic:plain" in mirror("promote", *clusters, "--yes", status=1)
    add_named_acl(standby, output, "plain")
    mirror("run", *clusters, "--once")
    assert "ready for a failover" in mirror("status", *clusters)
    assert contents(standby[1], "plain") == contents(prod[1], "plain")


@pytest.mark.parametrize("command", ["restore", "mirror", "delete-extra"])
def test_a_topic_that_the_copied_acls_reveal_is_not_refused(unequal, tmp_path, command):
    prod, standby = unequal
    address, login = login_of(standby, "carol", tmp_path)
    standby.grant(acl("bob", "Read Topic orders"))
    assert "pending" in mirror("status", prod[1], address, "-F", login, status=1)
    if command == "restore":
        backup(archive := new_archive(), prod[1])
        restore(archive, address, "-F", login)
    elif command == "mirror":
        mirror("run", prod[1], address, "-F", login, "--once")
    else:
        standby.grant(acl("carol", "Describe Topic orders", deny=True))
        mirror("run", prod[1], address, "-F", login, "--once", "--delete-extra", "acls")
    assert contents(standby[1], "orders") == contents(prod[1], "orders")


def test_a_visible_topic_without_all_permissions_names_the_acl(unequal, tmp_path):
    prod, standby = unequal
    address, login = login_of(standby, "carol", tmp_path)
    prod.grant(acl("carol", "Read Topic plain"))
    backup(archive := new_archive(), prod[1])
    output = restore(archive, address, "-F", login, status=1)
    add_named_acl(standby, output.replace("User:NAME", "'User:carol'").replace(":TOPIC", ":plain"), "plain")
    restore(archive, address, "-F", login)


def test_a_copy_with_extra_partitions_is_not_ready(prod, standby):
    def grow(node, count):
        dohle("topic", "alter", "orders", "--partitions", count, "-b", node.address)
        offset(node, "orders", count - 1)

    mirror("run", prod, standby, "--once")
    grow(standby, 2)
    assert "more partitions" in mirror("status", prod, standby, status=1)
    mirror("run", prod, standby, "--once")
    assert "more partitions" in str(problems.await_present("mirror-not-ready", "-b", standby.address))
    grow(prod, 2)
    mirror("run", prod, standby, "--once")
    assert "\nready for a failover" in alone("status", standby)
    grow(standby, 3)
    assert "more partitions" in mirror("promote", prod, standby, "--yes")


def test_a_demotion_names_the_topics_that_never_reached_the_standby(prod, standby):
    mirror("run", prod, standby, "--once")
    create(prod, "late")
    force(standby)
    output = mirror("demote", standby, prod, "--yes")
    assert output.count("stays writable") == 1 and '"late"' in output


def test_a_mirror_back_creates_a_topic_that_a_demotion_has_only_deleted(prod, standby):
    mirror("run", prod, standby, "--once")
    force(standby)
    delete(prod, "orders")
    until(lambda: "orders" not in dohle("topic", "list", "-b", prod.address), "the deletion")
    assert "`dohle mirror run` copies what is missing" in mirror("demote", standby, prod, "--yes", status=1)
    mirror("run", standby, prod, "--once")
    assert contents(prod, "orders") == contents(standby, "orders")


def steps(heading, prod, standby):
    text = "".join(manual.blocks("docs/mirror.md", "sh", heading)).replace("prod:9092", prod.address).replace("standby:9092", standby.address)
    return [shlex.split(line)[1:] for line in text.splitlines()]


@pytest.mark.parametrize("history", ["none", "restore", "switch"])
def test_the_drill_of_the_manual(prod, standby, history):
    if history == "restore":
        backup(archive := new_archive(), prod)
        restore(archive, prod, "--rename", "orders=restored", "--skip", "groups")
    for source, target in ((prod, standby), (standby, prod)) if history == "switch" else ():
        mirror("run", source, target, "--once")
        mirror("promote", source, target, "--yes")
        mirror("demote", target, source, "--yes")
    *setup, cleanup = steps("Run a failover drill", prod, standby)
    with running(*steps("Start a mirror", prod, standby)[0]) as process:
        assert any(line.startswith("mirrored: ") for line in process.stdout)
        for step in setup:
            dohle(*step)
        assert write(standby, "drill.orders", b"v") == 2
        mirror("status", prod, standby)
        dohle(*cleanup)
        write(prod, "orders", b"c")
        until(lambda: offset(standby, "orders") == 3, "the mirror to go on")
        assert "\nready for a failover" in dohle(*setup[0])


def test_the_migration_of_the_manual(prod, standby):
    create(prod, "rest")
    copy, promote, follow, finish = steps("Migrate topic by topic", prod, standby)
    dohle(*copy)
    dohle(*promote)
    assert (write(standby, "orders", b"moved"), committed(standby, "billing", "orders")) == (2, 1)
    with running(*follow) as process:
        assert any(line.startswith("mirrored: ") for line in process.stdout)
        alone("status", standby, "--max-lag", 3600)
    write(prod, "rest", b"last")
    dohle("group", "delete", "__dohle_mirror", "-b", standby.address)  # As when a migration outlasts the checkpoints.
    assert "not mirrored" not in dohle(*finish)
    assert write(standby, "rest", b"moved") == 1


def test_the_way_back_with_a_login_that_may_not_describe_every_group(prod, tmp_path):
    commit(prod, "foreign", "orders", 1)
    with Secured(settings=SETTINGS) as cluster:
        standby = cluster.start()[1]
        mirror("run", prod, standby, "--once")
        force(standby)
        cluster.grant(acl("alice", "All Topic *"), acl("alice", "Describe Cluster"))
        source, login = login_of(cluster, "alice", tmp_path)
        mirror("demote", source, prod, "--yes", "--from-config", login)
        mirror("run", standby, prod, "--once", "--skip", "acls")
        assert "ready for a failover" in mirror("status", source, prod, "--from-config", login, "--max-lag", 3600)
