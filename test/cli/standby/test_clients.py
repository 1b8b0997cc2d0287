"""The requests of clients that have outlived a failover or a restore."""
import time
from concurrent.futures import ThreadPoolExecutor

import config_client
import holds
import pytest
from copies import GROUP_ID_NOT_FOUND, OUT_OF_ORDER_SEQUENCE_NUMBER, OWN_IDS, RANGE, UNKNOWN_MEMBER_ID, epoch_end, leader_epoch, producer_id, promote
from dohle import Node, until
from nodes import Cluster
from support import SMALL, Producer, accepted, backup, batch, commit, committed, dohle, mirror, new_archive, offset, restore, write
from topic_calls import delete_records, errors_of
from topic_client import ask, create, fetch, produce_errors

INVALID_PRODUCER_EPOCH, UNKNOWN_TOPIC_ID = 47, 100
NOW_MS = int(time.time() * 1000)


@pytest.fixture(name="nodes")
def two_nodes():
    with Node(SMALL) as prod, Node(SMALL) as standby:
        create(prod, "t")
        yield prod, standby


def fail_over(source, target):
    mirror("run", source, target, "--once")
    promote(target)


def back_up_and_restore(source, target):
    backup(archive := new_archive(), source)
    restore(archive, target)


def send(server, producer, sequence):
    """The same arguments give the same batch."""
    return write(server, "t", b"v", pid=producer, producer_epoch=0, sequence=sequence, first_ms=NOW_MS + sequence)


@pytest.mark.parametrize("move", [fail_over, back_up_and_restore])
def test_producers_and_consumers_continue(nodes, move):
    prod, standby = nodes
    old = producer_id(prod)
    assert producer_id(standby) == old and Producer(standby, "local").id < OWN_IDS
    assert [send(prod, old, sequence) for sequence in range(3)] == [0, 1, 2]
    move(prod, standby)
    assert min(producer_id(standby), Producer(standby, "local").id, Producer(standby, "new").id) >= OWN_IDS
    assert [send(standby, old, sequence) for sequence in (1, 2, 3) * 2] == [1, 2, 3] * 2
    same_id = batch(b"other", pid=old, producer_epoch=0, sequence=3, first_ms=NOW_MS - 1)
    assert produce_errors(standby, "t", same_id) == [OUT_OF_ORDER_SEQUENCE_NUMBER]
    assert {epoch_end(standby, epoch, version) for epoch in (0, 57, RANGE) for version in (2, 4)} == {3}
    with Node(SMALL) as third:
        move(standby, third)
        write(third, "t", b"new")
        assert leader_epoch(third) > leader_epoch(standby) > leader_epoch(prod)
        assert epoch_end(third, leader_epoch(standby)) == 4
        assert abs(producer_id(third) - producer_id(standby)) > 10000


@pytest.mark.parametrize("configs", [{}, {"message.timestamp.type": "LogAppendTime"}, {"message.timestamp.type": "LogAppendTime", "compression.type": "gzip"}],
                         ids=["create_time", "append_time", "recompressed"])
def test_two_producers_with_one_id_lose_no_record(nodes, configs):
    prod, standby = nodes
    fields = {"pid": producer_id(prod), "producer_epoch": 0, "sequence": 0, "first_ms": NOW_MS}
    assert producer_id(standby) == fields["pid"]
    create(prod, "copied", 1, configs)
    create(standby, "own", 1, configs)
    write(prod, "copied", b"source", **fields)
    fail_over(prod, standby)
    assert [write(standby, "copied", value, **fields) for value in (b"source", b"local", b"local")] == [0, 1, 1]
    assert [write(standby, "own", b"local", **fields) for _ in range(2)] == [0, 0]
    for topic in ("copied", "own"):
        assert produce_errors(standby, topic, batch(b"other", **fields)) == [OUT_OF_ORDER_SEQUENCE_NUMBER]
    assert standby.stop() == 0
    standby.start()
    assert (offset(standby, "copied"), offset(standby, "own")) == (2, 1)
    # A producer snapshot has no CRC, so these are compared with the log.
    for topic, at in (("copied", 1), ("own", 0)):
        assert produce_errors(standby, topic, batch(b"other", **fields)) == [OUT_OF_ORDER_SEQUENCE_NUMBER]
        assert write(standby, topic, b"local", **fields) == at


def test_no_batch_is_taken_for_a_retry_of_a_deleted_or_compacted_one():
    fields = {"producer_epoch": 0, "sequence": 0, "first_ms": NOW_MS}
    with Node(SMALL) as prod, Node({**SMALL, "log.cleaner.backoff.ms": 50}) as standby:
        create(prod, "t")
        fields["pid"] = producer_id(standby)
        back_up_and_restore(prod, standby)
        create(standby, "deleted")
        create(standby, "compacted", 1, {"cleanup.policy": "compact", "segment.ms": "1000", "min.cleanable.dirty.ratio": "0"})
        for topic in ("deleted", "compacted"):
            write(standby, topic, b"first", b"second", **fields)
        accepted(standby, *delete_records("deleted", [0], 2))
        write(standby, "compacted", b"next segment", key=b"other", first_ms=NOW_MS + 2000)
        until(lambda: b"first" not in fetch(standby, "compacted")["Records"], "compaction")
        for topic in ("deleted", "compacted"):
            assert write(standby, topic, b"first", b"second", **fields) == 0
        assert standby.stop() == 0
        standby.start()
        for topic, end in (("deleted", 2), ("compacted", 3)):
            assert offset(standby, topic) == end
            assert produce_errors(standby, topic, batch(b"a", b"b", **fields)) == [OUT_OF_ORDER_SEQUENCE_NUMBER]
            assert write(standby, topic, b"a", b"b", **fields | {"producer_epoch": 1}) == end


def test_a_retry_waits_for_a_stored_batch_that_is_not_cached():
    with Node(SMALL) as prod, Cluster(combined=["dohle"]) as cluster, ThreadPoolExecutor() as pool:
        files = holds.Files.of(standby := cluster[1])
        cluster.start()
        create(prod, "t")
        send(prod, old := producer_id(prod), 0)
        back_up_and_restore(prod, standby)
        assert standby.stop() == 0
        standby.start()
        assert (offset(standby, "t"), send(standby, old, 0)) == (1, 0)
        with files.reads("*/t-0/*.log") as hold:
            retry = pool.submit(send, standby, old, 0)
            hold.wait()
        assert retry.result() == 0


@pytest.mark.parametrize("timestamps", ["CreateTime", "LogAppendTime"])
def test_a_restarted_standby_compares_batches_of_one_id_with_the_copied_ones(nodes, timestamps):
    prod, standby = nodes
    fields = {"pid": producer_id(prod), "producer_epoch": 0, "first_ms": NOW_MS}
    for topic in ("kept", "deleted"):
        create(prod, topic, 1, {"message.timestamp.type": timestamps})
        for sequence in range(2):
            write(prod, topic, b"source", sequence=sequence, **fields)
    fail_over(prod, standby)
    assert standby.stop() == 0
    standby.start()
    assert offset(standby, "kept") == 2
    assert [write(standby, "kept", value, sequence=1, **fields) for value in (b"source", b"local")] == [1, 2]
    accepted(standby, *delete_records("deleted", [0], 2))
    assert write(standby, "deleted", b"local", sequence=1, **fields) == 2


@pytest.mark.parametrize("move", [fail_over, back_up_and_restore])
def test_a_copy_has_the_configs_that_its_source_inherits(move):
    inherited = {"message.timestamp.type": "LogAppendTime", "message.timestamp.before.max.ms": "86400000", "message.timestamp.after.max.ms": "7200000"}
    settings = {f"log.{name}": value for name, value in inherited.items()} | {"message.max.bytes": 3000000, "log.cleaner.max.compaction.lag.ms": 600000}
    inherited |= {"max.message.bytes": "3000000", "max.compaction.lag.ms": "600000", "compression.type": "producer"}
    with Node(SMALL | settings) as prod, Node(SMALL | {"compression.type": "gzip", "log.segment.bytes": 1 << 26}) as standby:
        create(prod, "t")
        move(prod, standby)
        described = config_client.describe(standby, config_client.TOPIC, "t")
        assert {name: config["Value"] for name, config in described.items() if config["ConfigSource"] == 1} == inherited
        assert write(standby, "t", bytes(2000000)) == 0


def test_a_transactional_producer_is_refused_by_a_cluster_that_had_no_transactions(nodes):
    prod, standby = nodes
    producer = Producer(prod, "old")
    fail_over(prod, standby)
    producer.server = standby
    producer.write("t", b"v", error=INVALID_PRODUCER_EPOCH)


def test_a_commit_with_the_topic_ids_of_the_source_is_not_retried_forever(nodes):
    prod, standby = nodes
    topics = [{"TopicId": create(prod, "input")["TopicId"], "Partitions": [{"PartitionIndex": 0}]}]
    fail_over(prod, standby)
    for server, error in ((prod, INVALID_PRODUCER_EPOCH), (standby, UNKNOWN_TOPIC_ID)):
        producer = Producer(server, "p")
        request = {"TransactionalId": "p", "GroupId": "g", "ProducerId": producer.id, "ProducerEpoch": producer.epoch, "Topics": topics}
        until(lambda request=request, error=error: errors_of(ask(standby, "TxnOffsetCommit", 6, request)) == {error})


def test_elections_in_the_standby_rewind_no_consumer(nodes):
    prod, standby = nodes
    for end in (1, 2):
        write(prod, "t", b"v")
        mirror("run", prod, standby, "--once")
        assert {epoch_end(standby, epoch) for epoch in (0, 57, RANGE)} == {end}
        assert standby.stop() == 0
        standby.start()
    promote(standby)
    write(standby, "t", b"new")
    standby.kill()
    standby.start()
    assert (epoch_end(standby, 0), epoch_end(standby, 2 * RANGE), epoch_end(standby, 0, replica=2)) == (2, 3, 0)
    dohle("topic", "alter", "t", "--partitions", 2, "-b", standby.address)
    assert leader_epoch(standby) == 2 * RANGE


@pytest.mark.parametrize("diverges", [False, True])
def test_clients_return_to_the_first_cluster(nodes, diverges):
    prod, standby = nodes
    old = producer_id(prod)
    send(prod, old, 0)
    mirror("run", prod, standby, "--once")
    if diverges:
        write(prod, "t", b"diverged")
    promote(standby)
    send(standby, old, 1)
    mirror("demote", standby, prod, "--set-aside", new_archive(), "--yes")
    assert leader_epoch(prod) > leader_epoch(standby)
    fail_over(standby, prod)
    assert [send(prod, old, sequence) for sequence in (1, 2)] == [1, 2]
    assert (epoch_end(prod, leader_epoch(standby)), offset(prod, "t")) == (2, 3)


def test_a_producer_outlives_repeated_failovers_that_lose_its_last_batch(nodes):
    source, target = nodes
    producer = producer_id(source)
    for at in range(5):
        assert [send(source, producer, sequence) for sequence in (2 * at, 2 * at)] == [at, at]
        assert produce_errors(source, "t", batch(b"gap", pid=producer, producer_epoch=0, sequence=2 * at + 2)) == [OUT_OF_ORDER_SEQUENCE_NUMBER]
        commit(source, "g", "t", at + 1)
        fail_over(source, target)
        assert leader_epoch(target) > leader_epoch(source)
        assert epoch_end(target, leader_epoch(source)) == committed(target, "g", "t") == at + 1
        send(source, producer, 2 * at + 1)
        source, target = target, source
        mirror("demote", source, target, "--set-aside", new_archive(), "--yes", "--force")


def test_a_producer_returns_to_a_topic_that_lacks_its_batches_from_the_standby(nodes):
    prod, standby = nodes
    producer = producer_id(prod)
    send(prod, producer, 0)
    fail_over(prod, standby)
    mirror("demote", standby, prod, "--yes")
    send(standby, producer, 1)
    promote(prod)
    assert send(prod, producer, 2) == 1
    accepted(prod, *delete_records("t", [0], 2))
    assert produce_errors(prod, "t", batch(b"gap", pid=producer, producer_epoch=0, sequence=4)) == [OUT_OF_ORDER_SEQUENCE_NUMBER]


def test_members_of_the_source_are_told_to_join_again(nodes):
    def errors(server, group):
        member = {"GroupId": group, "MemberId": "from-the-source"}
        topics = [{"Name": "t", "Partitions": [{"PartitionIndex": 0}]}]
        return errors_of([ask(server, "ConsumerGroupHeartbeat", 1, {**member, "MemberEpoch": 3}),
                          ask(server, "OffsetCommit", 9, {**member, "GenerationIdOrMemberEpoch": 3, "Topics": topics})])

    prod, standby = nodes
    commit(prod, "copied", "t", 0)
    fail_over(prod, standby)
    assert errors(standby, "copied") == errors(standby, "unknown") == {UNKNOWN_MEMBER_ID}
    assert errors(prod, "unknown") == {GROUP_ID_NOT_FOUND}
