"""One partition, broker or group does not hold up the rest of a mirror, and group offsets follow the records."""
import contextlib
import sys
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "cli/backup"))
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "security/acls"))
from dohle import Node, until
from link import Link
from nodes import Cluster
from secured import PASSWORD, Secured, acl
from support import SMALL, Producer, accepted, batch, commit, committed, contents, dohle, mirror, offset, running, write
from topic_client import create, delete, produce_errors

SETTINGS = {**SMALL, "offsets.topic.replication.factor": 1}
PATIENT = ("--timeout", 600)


@pytest.fixture(scope="module")
def source():
    with Node(SETTINGS) as node:
        yield node


@pytest.fixture(scope="module")
def target():
    with Node(SETTINGS) as node:
        yield node


@pytest.fixture(scope="module")
def far():
    """Two brokers, the link to them, and their addresses on it."""
    with Link() as link, Cluster(combined=["dohle"], brokers=["dohle"], settings=SETTINGS) as cluster:
        addresses = [link.attach(node) for node in cluster.brokers]
        yield cluster.start(), link, addresses


@contextlib.contextmanager
def following(source_address, target_address, *options):
    with running("mirror", "run", "--from", source_address, "-b", target_address, *PATIENT, *options) as process:
        assert any(line.startswith("mirrored: ") for line in process.stdout)
        yield process


def commit_in_transaction(server, topic, at):
    producer = Producer(server, "exactly")
    accepted(server, "FindCoordinator", 3, {"Key": "exactly"})
    accepted(server, "TxnOffsetCommit", 5, {"TransactionalId": "exactly", "GroupId": "exactly", "ProducerId": producer.id, "ProducerEpoch": producer.epoch,
                                            "Topics": [{"Name": topic, "Partitions": [{"PartitionIndex": 0, "CommittedOffset": at}]}]})
    producer.end(True)


def test_a_backlog_delays_all_groups_and_no_other_topic(source, target):
    for topic in ("b-bulk", "b-quiet"):
        create(source, topic)
    mirror("run", source, target, "--once", "-t", "b-*")
    source.kcat("-P", "-t", "b-bulk", "-X", "batch.num.messages=10", data=(b"v" * 1000 + b"\n") * 3000)
    commit(source, "plain", "b-quiet", 0)
    commit_in_transaction(source, "b-quiet", 0)
    with running("mirror", "run", "--from", source.address, "-b", target.address, "-t", "b-*", "--rate", 5000, "--interval", 1):  # For ten minutes.
        until(lambda: offset(target, "b-bulk") > 0, "the copy to begin")
        write(source, "b-quiet", b"v")
        until(lambda: offset(target, "b-quiet") == 1, "the quiet topic")
        for topic in ("b-new", "b-newer", "b-newest"):  # Each takes a survey, which also reads the groups.
            create(source, topic)
            assert offset(target, topic) == 0
        assert committed(target, "exactly", "b-quiet") == committed(target, "plain", "b-quiet") == -1
    mirror("run", source, target, "--once", "-t", "b-*")
    assert contents(target, "b-bulk") == contents(source, "b-bulk")
    assert committed(target, "exactly", "b-quiet") == committed(target, "plain", "b-quiet") == 0


def test_partitions_take_turns(source, target):
    create(source, "turns", 4)
    for partition in range(4):
        source.kcat("-P", "-t", "turns", "-p", str(partition), "-X", "batch.num.messages=1", data=(b"v" * 10000 + b"\n") * 700)
    with running("mirror", "run", "--from", source.address, "-b", target.address, "-t", "turns", "--rate", 50000):
        until(lambda: all(offset(target, "turns", partition) > 0 for partition in range(4)), "records in each partition")


def test_a_frozen_source_broker_delays_only_its_partitions(far, target):
    cluster, link, addresses = far
    cluster.create_topic("frozen", assignment=[[1], [2]])
    with following(addresses[0], target.address, "-t", "frozen", "--interval", 1):
        link.frozen.add(addresses[1])
        write(cluster[2], "frozen", b"late", partition=1)
        for end in range(1, 8):
            write(cluster[1], "frozen", b"v")
            until(lambda end=end: offset(target, "frozen") == end, "the other broker's records")
        link.frozen.clear()
        until(lambda: offset(target, "frozen", 1) == 1, "the frozen broker's record")


def test_a_frozen_destination_broker_delays_only_its_partitions(source, far):
    cluster, link, addresses = far
    create(source, "inward", 2)
    with following(source.address, addresses[0], "-t", "inward", "--interval", 3600):
        healthy = [cluster.leader("inward", partition).id for partition in (0, 1)].index(1)
        assert produce_errors(source, "inward", batch(b"v"), [0, 1]) == [0, 0]
        until(lambda: offset(cluster[2], "inward", 1 - healthy) == 1, "the first record")
        link.frozen.add(addresses[1])
        for end in range(2, 21):  # More than a connection has in flight.
            assert produce_errors(source, "inward", batch(b"v"), [0, 1]) == [0, 0]
            until(lambda end=end: offset(cluster[1], "inward", healthy) == end, "the other broker's records")
        until(lambda: offset(cluster[2], "inward", 1 - healthy) > 2, "several requests in flight")
        link.frozen.clear()
        until(lambda: offset(cluster[2], "inward", 1 - healthy) == 20, "the frozen broker's records")


def test_a_busy_partition_does_not_fill_the_connection_of_the_quiet_ones(source, far):
    cluster, link, addresses = far
    create(source, "busy", 3)
    with following(source.address, addresses[0], "-t", "busy", "--interval", 3600):
        cluster.settle()
        leaders = [cluster.leader("busy", partition).id for partition in range(3)]
        leader = max(leaders, key=leaders.count)
        busy, quiet = [index for index, each in enumerate(leaders) if each == leader][:2]
        write(source, "busy", b"v", partition=quiet)
        until(lambda: offset(cluster[leader], "busy", quiet) == 1, "the first record")
        link.frozen.add(addresses[leader - 1])
        for end in range(2, 8):
            write(source, "busy", bytes(20000), partition=busy)
            write(source, "busy", b"v", partition=quiet)
            until(lambda end=end: offset(cluster[leader], "busy", quiet) == end, "the quiet partition")
        unacknowledged = offset(cluster[leader], "busy", busy)
        link.frozen.clear()
        assert unacknowledged <= 4  # Two appends, of at most two batches each.
        until(lambda: offset(cluster[leader], "busy", busy) == 6, "the busy partition")


def test_partitions_return_to_a_leader_that_has_kept_its_fetch_session(far, target):
    cluster, _, addresses = far
    cluster.create_topic("returning", assignment=[[2, 1], [1, 2], [2, 1]])
    with following(addresses[0], target.address, "-t", "returning", "--replication-factor", 1, "--interval", 3600):
        for leaders in ((2, 1, 2), (2, 2, 2), (1, 1, 1)):
            partitions = [{"PartitionIndex": index, "Replicas": [leader, 3 - leader]} for index, leader in enumerate(leaders)]
            accepted(cluster, "AlterPartitionReassignments", 0, {"Topics": [{"Name": "returning", "Partitions": partitions}]})
            cluster.settle()
            cluster.restore_preferred_leaders()
            cluster.settle()
            for index in (0, 1, 0, 1):  # The first records may be copied outside the session.
                at = write(cluster[leaders[index]], "returning", b"v", partition=index)
                until(lambda index=index, at=at: offset(target, "returning", index) > at, "the record")


def test_a_batch_crosses_the_link_once(far, target):
    cluster, link, addresses = far
    cluster.create_topic("once", assignment=[[1]])
    data = batch(bytes(200000))
    with following(addresses[0], target.address, "-t", "once", "--interval", 3600):
        link.carried = 0
        for end in range(1, 5):
            assert produce_errors(cluster[1], "once", data) == [0]
            until(lambda end=end: offset(target, "once") == end, "the batch")
        assert link.carried < 1.1 * 4 * len(data)


def test_a_restart_compares_only_a_sample_of_idle_partitions(far, target):
    cluster, link, addresses = far
    cluster.create_topic("idle", assignment=[[1]] * 30)
    assert set(produce_errors(cluster[1], "idle", batch(bytes(200000)), range(30))) == {0}
    for _ in range(2):
        link.carried = 0
        dohle("mirror", "run", "--once", "--from", addresses[0], "-b", target.address, "-t", "idle", *PATIENT)
    assert link.carried < 2000000


@pytest.mark.parametrize("denied", ["Read", "DescribeConfigs"])
def test_a_forbidden_topic_or_group_stops_only_itself(tmp_path, denied):
    properties = tmp_path / "properties"
    properties.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=carol\nsasl.password={PASSWORD}\n")
    with Secured(settings=SETTINGS) as cluster, Node(SETTINGS) as standby:
        node = cluster.start().brokers[0]
        command = ("mirror", "run", "--once", "--from", f"127.0.0.1:{node.sasl_ports[0]}", "--from-config", properties, "-b", standby.address, "--skip", "acls")
        for topic in ("forbidden", "orders"):
            cluster.create_topic(topic, 1, 1)
            write(node, topic, b"v")
        for group in ("forbidden", "shipping"):
            commit(node, group, "orders", 1)
        cluster.grant(acl("carol", "All Topic *"), acl("carol", "All Cluster"), acl("carol", "All Group shipping"), acl("carol", f"{denied} Topic forbidden", deny=True))
        output = dohle(*command, status=1)
        assert "--exclude-topic" in output and "--exclude-group" in output
        assert (offset(standby, "orders"), committed(standby, "shipping", "orders")) == (1, 1)
        dohle(*command, "--exclude-group", "forbidden", status=1)
        dohle(*command, "--exclude-group", "forbidden", "--exclude-topic", "forbidden")


def test_a_topic_that_cannot_be_created_stops_only_itself(far, target):
    cluster = far[0]
    cluster.create_topic("c-replicated", 1, 2)
    cluster.create_topic("c-single", assignment=[[1]])
    write(cluster[1], "c-single", b"v")
    assert "--replication-factor" in mirror("run", cluster[1], target, "--once", "-t", "c-*", status=1) and offset(target, "c-single") == 1
    mirror("run", cluster[1], target, "--once", "-t", "c-*", "--replication-factor", 1)


def test_the_copy_of_a_drill_is_left_alone(source, target):
    create(source, "d-stock")
    mirror("run", source, target, "--once", "-t", "d-*")
    mirror("run", source, target, "--once", "-t", "d-stock", "--rename", "d-stock=d-drill")
    write(source, "d-stock", b"v")
    mirror("run", source, target, "--once", "-t", "d-*")
    assert (offset(target, "d-stock"), offset(target, "d-drill")) == (1, 0)


def test_all_offsets_wait_for_a_stopped_topic(source, target):
    command = ("run", source, target, "--once", "-t", "s-*")
    for topic in ("s-in", "s-out"):
        create(source, topic)
    mirror(*command)
    delete(source, "s-out")
    create(source, "s-out")
    for topic in ("s-in", "s-out"):
        write(source, topic, b"v")
        commit(source, "stopped", topic, 1)
    commit_in_transaction(source, "s-in", 1)
    assert "group offsets wait" in mirror(*command, status=1)
    assert (offset(target, "s-in"), committed(target, "exactly", "s-in")) == (1, -1)
    assert (committed(target, "stopped", "s-in"), committed(target, "stopped", "s-out")) == (-1, -1)
    mirror(*command, "--exclude-topic", "s-out")
    assert committed(target, "exactly", "s-in") == committed(target, "stopped", "s-in") == 1


def test_group_offsets_wait_for_a_topic_that_is_new_since_the_survey(source, target):
    create(source, "n-in")
    with following(source.address, target.address, "-t", "n-*"):
        create(source, "n-out")
        for topic in ("n-in", "n-out"):
            write(source, topic, b"v")
        commit_in_transaction(source, "n-in", 1)
        until(lambda: committed(target, "exactly", "n-in") == 1, "the group's offset")
    assert offset(target, "n-out") == 1


@pytest.fixture(scope="module", params=[1, 4])
def sharded(request):
    with Node({**SETTINGS, "dohle.shards": request.param}) as node:
        yield node


@pytest.mark.parametrize(("local", "epoch", "version"), [(9, -1, 8), (1, -1, 2), (5, 0, 8)])
def test_a_local_commit_is_never_overwritten(source, sharded, local, epoch, version):
    name, target = f"moved-{local}-{sharded.port}", sharded
    create(source, name)
    write(source, name, *[b"v"] * 10)
    for at in (7, 5):  # A reset in the source is copied too.
        commit(source, name, name, at)
        mirror("run", source, target, "--once", "-t", name)
        assert committed(target, name, name) == at
    partition = {"PartitionIndex": 0, "CommittedOffset": local, "CommittedLeaderEpoch": epoch}
    accepted(target, "OffsetCommit", version, {"GroupId": name, "Topics": [{"Name": name, "Partitions": [partition]}]})
    commit(source, name, name, 6)
    assert "dohle group delete-offsets" in mirror("run", source, target, "--once", "-t", name) and committed(target, name, name) == local
    dohle("group", "delete-offsets", name, "--all-topics", "--yes", "-b", target.address)
    mirror("run", source, target, "--once", "-t", name)
    assert committed(target, name, name) == 6


def test_offsets_that_were_reset_in_the_standby_stay(source, target):
    command = ("run", source, target, "--once", "-t", "reset")
    create(source, "reset")
    write(source, "reset", *[b"v"] * 10)
    commit(source, "reset", "reset", 5)
    mirror(*command)
    for at in (8, 2):
        output = dohle("group", "reset-offsets", "reset", "--topic", "reset", "--to-offset", at, "--execute", "-b", target.address)
        mirror(*command)
        assert committed(target, "reset", "reset") == at and "dohle group delete-offsets" in output
    assert len(target.kcat("-G", "reset", "-eq", "reset").split()) == 8
    dohle("group", "delete-offsets", "reset", "--all-topics", "--yes", "-b", target.address)
    mirror(*command)
    assert committed(target, "reset", "reset") == 5


def test_a_promotion_keeps_the_offsets_of_consumers_that_moved_first(source, target):
    create(source, "first")
    write(source, "first", b"a", b"b", b"c")
    commit(source, "first", "first", 1)
    mirror("run", source, target, "--once", "-t", "first")
    target.kcat("-G", "first", "-eq", "first")
    mirror("promote", source, target, "--yes", "-t", "first")
    assert committed(target, "first", "first") == 3


def test_a_copied_quota_that_throttles_the_mirror_is_named():
    with Node(SETTINGS) as prod, Node(SETTINGS) as standby:
        create(prod, "t")
        write(prod, "t", bytes(200000))
        dohle("quota", "set", "producer_byte_rate=10000", "--user-defaults", "-b", prod.address)
        create(prod, "barrier")
        assert "throttles the mirror" in mirror("run", prod, standby, "--once")
        for node in (prod, standby):
            dohle("quota", "set", "producer_byte_rate=1000000000", "--user", "ANONYMOUS", "-b", node.address)
        create(prod, "another")
        write(prod, "another", bytes(200000))
        assert "throttles" not in mirror("run", prod, standby, "--once", "--exclude-user", "ANONYMOUS")
