"""What a client writes to a topic that the server reads cannot make that topic's other records unavailable."""
import gzip
import struct
import sys
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "cli/backup"))
import batches
import kmsg
import registry_client
import tiering
import topic_calls
from batches import record
from dohle import Node, check_dohle, until
from support import TRANSACTIONAL, offset, write
from test_odd_batches import EARLIEST_LOCAL, GZIP, HEADER_ONLY, INT_MAX, MALFORMED, NOW, ONE_BATCH_PER_SEGMENT, SETTINGS, odd, produce
from tier_stores import folder_store
from topic_client import ask, create, list_offsets, try_produce

OFFSETS, TRANSACTIONS, SHARES = "__consumer_offsets", "__transaction_state", "__share_group_state"
INVALID_TOPIC, INVALID_RECORD = 17, 87
TOPIC_ID = b"t" * 16


def key(name, **fields):
    return struct.pack(">h", kmsg.schema(name + "Key")["apiKey"]) + kmsg.encode(name + "Key", 0, fields)


def value(name, version=0, **fields):
    return struct.pack(">h", version) + kmsg.encode(name + "Value", version, fields)


def offset_key(group):
    return key("OffsetCommit", group=group, topic="t", partition=0)


SHARE_KEY = key("ShareSnapshot", GroupId="g", TopicId=TOPIC_ID)
TRANSACTION_KEY = key("TransactionLog", TransactionalId="other")
# Keys and values.
VALID = {
    OFFSETS: (offset_key("g"), value("OffsetCommit", 3, offset=7)),
    TRANSACTIONS: (TRANSACTION_KEY, value("TransactionLog", 1, ProducerId=5, TransactionLastUpdateTimestampMs=NOW)),
    SHARES: (SHARE_KEY, value("ShareSnapshot", StartOffset=3)),
}
DECODABLE_BUT_INVALID = {
    OFFSETS: (key("ConsumerGroupTargetAssignmentMember", GroupId="g", MemberId="m"),
              value("ConsumerGroupTargetAssignmentMember", TopicPartitions=[{"TopicId": TOPIC_ID, "Partitions": [-1]}])),
    TRANSACTIONS: (TRANSACTION_KEY, value("TransactionLog", 1, TransactionStatus=99)),
    SHARES: (SHARE_KEY, value("ShareSnapshot", StateBatches=[{"FirstOffset": 5, "LastOffset": 1}])),
}


def load_coordinators(node):
    """Creates their topics, and waits until each has answered a request."""
    for key_type, name in enumerate(("g", "id", "g:dHR0dHR0dHR0dHR0dHR0dA:0")):
        request = {"KeyType": key_type, "CoordinatorKeys": [name]}
        until(lambda request=request: ask(node, "FindCoordinator", 6, request)["Coordinators"][0]["ErrorCode"] == 0, "the topic")
    topic_id = ask(node, "Metadata", 12, {"Topics": [{"Name": "t"}]})["Topics"][0]["TopicId"]
    summary = {"GroupId": "g", "Topics": [{"TopicId": topic_id, "Partitions": [{"Partition": 0}]}]}
    until(lambda: ask(node, "ListGroups", 4, {})["ErrorCode"] == 0, "the group coordinator")
    until(lambda: ask(node, "ListTransactions", 0, {})["ErrorCode"] == 0, "the transaction coordinator")
    until(lambda: ask(node, "ReadShareGroupStateSummary", 0, summary)["Results"][0]["Partitions"][0]["ErrorCode"] == 0, "the share coordinator")


def produce_as_admin(node, topic, data, **options):
    with kmsg.Connection(node.port) as connection:
        connection.client = "__admin_client"
        return try_produce(connection, topic, data, **options)[0]


def committed(node, group):
    response = ask(node, "OffsetFetch", 5, {"GroupId": group, "Topics": [{"Name": "t", "PartitionIndexes": [0]}]})
    assert response["ErrorCode"] == 0, response
    return response["Topics"][0]["Partitions"][0]["CommittedOffset"]


def restart_and_check(node):
    node.kill()
    node.start()
    load_coordinators(node)
    assert node.stop() == 0
    check_dohle("log", "check", node.directory)


def unloadable_batches(topic):
    good_key, good_value = VALID[topic]
    invalid_key, invalid_value = DECODABLE_BUT_INVALID[topic]
    good = record(good_value, good_key)
    for bad_key, bad_value in ((None, good_value), (b"", good_value), (good_key[:-1], None), (good_key, b""), (good_key, good_value[:5]),
                               (good_key, b"\x7f" + good_value[1:]), (invalid_key, invalid_value)):
        yield odd(good, record(bad_value, bad_key, 1)), 9
        yield odd(good, record(bad_value, bad_key, 1), compress="gzip"), 9
        yield batches.message(bad_value, bad_key, ms=NOW), 2
    for delta in (0, -1, INT_MAX):
        yield odd(good, record(good_value, good_key, delta)), 9
    yield odd(good, tail=b"more"), 9
    yield odd(good, count=2, last=1), 9
    if topic == TRANSACTIONS:  # It is stored without compression, so max.message.bytes refuses the rest.
        return
    # So much work that a worker prepares them.
    yield odd(record(bytes(50 << 20), good_key), compress="gzip"), 9
    yield odd(*(record(good_value + bytes(500000), good_key, i) for i in range(100)), compress="gzip"), 9


@pytest.mark.parametrize("topic", VALID)
@pytest.mark.parametrize("settings", [SETTINGS, HEADER_ONLY], ids=["full", "header"])
def test_a_batch_that_the_coordinator_cannot_load_is_refused(settings, topic):
    with Node(settings) as node:
        create(node, "t")
        load_coordinators(node)
        for i, (data, version) in enumerate(unloadable_batches(topic)):
            assert produce_as_admin(node, topic, data, version=version)["ErrorCode"] == INVALID_RECORD, i
        assert produce_as_admin(node, topic, odd(attributes=GZIP, compress=b"not gzip"))["ErrorCode"] != 0
        message = produce_as_admin(node, topic, odd(record(b"text", VALID[topic][0])))["ErrorMessage"]
        assert message == "the topic's coordinator cannot load the batch: a record has an invalid key or value"
        assert offset(node, topic) == 0
        restart_and_check(node)


def test_tombstones_and_valid_records_take_effect_at_the_next_load():
    with Node(SETTINGS) as node:
        create(node, "t")
        load_coordinators(node)
        for topic, (good_key, good_value) in VALID.items():
            records = record(good_value, good_key), record(None, good_key, 1), record(b"of a later release", b"\x7f\0", 2), record(good_value, good_key, 3)
            for data, version in ((odd(*records), 9), (odd(*records, compress="gzip"), 9), (odd(*records, pid=9, producer_epoch=0, sequence=0), 9),
                                  (batches.message(good_value, good_key, ms=NOW), 2)):
                assert produce_as_admin(node, topic, data, version=version)["ErrorCode"] == 0
        for data in (record(VALID[OFFSETS][1], offset_key("deleted")), record(None, offset_key("deleted"))):
            assert produce_as_admin(node, OFFSETS, odd(data))["ErrorCode"] == 0
        node.kill()
        node.start()
        load_coordinators(node)
        assert (committed(node, "g"), committed(node, "deleted")) == (7, -1)
        assert [each["TransactionalId"] for each in ask(node, "ListTransactions", 0, {})["TransactionStates"]] == ["other"]
        restart_and_check(node)


def test_a_share_group_that_lists_missing_partitions_can_be_deleted():
    with Node(SETTINGS) as node:
        topic_id = create(node, "t")["TopicId"]
        load_coordinators(node)
        groups = {"missing topic": (TOPIC_ID, 0), "missing partition": (topic_id, 5)}
        for group, (listed, partition) in groups.items():
            topics = [{"TopicId": listed, "TopicName": "t", "Partitions": [partition]}]
            data = record(value("ShareGroupStatePartitionMetadata", InitializedTopics=topics), key("ShareGroupStatePartitionMetadata", GroupId=group))
            assert produce_as_admin(node, OFFSETS, odd(data))["ErrorCode"] == 0
        node.kill()
        node.start()
        load_coordinators(node)
        assert [each["ErrorCode"] for each in ask(node, "DeleteGroups", 2, {"GroupsNames": list(groups)})["Results"]] == [0, 0]
        assert ask(node, "ListGroups", 4, {})["Groups"] == []


def test_high_partition_numbers_take_no_memory():
    with Node({**SETTINGS, "dohle.memory.max": 256 << 20}) as node:
        create(node, "t")
        load_coordinators(node)
        assigned = [{"TopicId": i.to_bytes(16, "big"), "Partitions": [10**6]} for i in range(100)]
        data = record(value("ConsumerGroupCurrentMemberAssignment", AssignedPartitions=assigned), key("ConsumerGroupCurrentMemberAssignment", GroupId="g"))
        assert produce_as_admin(node, OFFSETS, odd(data))["ErrorCode"] == 0
        restart_and_check(node)


def test_transactions_markers_and_deletions():
    with Node(SETTINGS) as node:
        create(node, "t")
        load_coordinators(node)
        for topic, (good_key, good_value) in VALID.items():
            assert produce_as_admin(node, topic, odd(record(good_value, good_key)))["ErrorCode"] == 0
            data = odd(record(good_value, good_key), attributes=TRANSACTIONAL, pid=1, producer_epoch=0, sequence=0)
            for version in (9, 12):
                assert produce_as_admin(node, topic, data, version=version, TransactionalId="id")["ErrorCode"] == INVALID_TOPIC
            for producer_id, epoch, commit in ((0, 0, True), (1, 0, False), (2**63 - 1, 2**15 - 1, True)):
                marker = {"ProducerId": producer_id, "ProducerEpoch": epoch, "TransactionResult": commit, "CoordinatorEpoch": INT_MAX,
                          "Topics": [{"Name": topic, "PartitionIndexes": [0]}]}
                assert ask(node, "WriteTxnMarkers", 1, {"Markers": [marker]})["Markers"][0]["Topics"][0]["Partitions"][0]["ErrorCode"] == 0
            assert ask(node, *topic_calls.delete_records(topic, [0], -1))["Topics"][0]["Partitions"][0]["ErrorCode"] == INVALID_TOPIC
        restart_and_check(node)


# Full validation acknowledges the last one too.
ODD_BATCHES = {**MALFORMED, "no value": odd(record(None, b"key")), "text": odd(record(b"text", b"{}")),
               "too large to read": odd(record(), attributes=GZIP, compress=gzip.compress(record(bytes(129 << 20), b"key"), 1))}


def test_tiering_continues_after_odd_batches_in_its_metadata_topic():
    def await_tiering(topic):
        last = [write(node, topic, b"v") for _ in range(2)][-1]
        until(lambda: list_offsets(node, topic, timestamp=EARLIEST_LOCAL, version=9)[0][1] >= last, "local retention")

    configs = {**ONE_BATCH_PER_SEGMENT, "remote.storage.enable": "true", "local.retention.bytes": 1}
    with folder_store() as remote, Node({**HEADER_ONLY, **tiering.settings(remote)}) as node:
        create(node, "t", configs=configs)
        await_tiering("t")
        produce(node, tiering.METADATA, ODD_BATCHES)
        await_tiering("t")
        node.kill()
        node.start()
        await_tiering("t")
        check_dohle("tier", "check", "--tier", f"file://{remote.path}", "-b", node.address)
        assert node.stop() == 0
        check_dohle("log", "check", node.directory)


def test_the_registry_continues_after_odd_batches_in_its_topic():
    with registry_client.RegistryNode(HEADER_ONLY) as node:
        ids = [node.registry.register("before", '"int"')]
        produce(node, registry_client.TOPIC, ODD_BATCHES)
        ids.append(node.registry.register("after", '"long"'))
        node.restart()
        assert [node.registry.get(f"/subjects/{subject}/versions/1")["id"] for subject in ("before", "after")] == ids
        assert "are not registry records" in node.said()
        assert node.stop() == 0
        check_dohle("log", "check", node.directory)


def test_the_registry_loads_old_message_formats():
    with registry_client.RegistryNode(SETTINGS) as node:
        node.registry.register("replaced", '"int"')
        assert node.stop() == 0
        (folder,) = Path(node.directory).rglob(f"{registry_client.TOPIC}-0")
        for path in [*folder.glob("0*"), *folder.parent.glob("*shutdown*")]:
            path.unlink()
        pairs = [registry_client.schema_record(f"magic{magic}", 1, 10 + magic, text) for magic, text in enumerate(('"int"', '"long"'))]
        messages = [batches.message(text.encode(), name.encode(), magic, NOW, offset=magic) for magic, (name, text) in enumerate(pairs)]
        (folder / f"{0:020}.log").write_bytes(b"".join(messages))
        node.start()
        assert [node.registry.get(f"/subjects/magic{magic}/versions/1")["id"] for magic in (0, 1)] == [10, 11]
        assert node.registry.register("new", '"string"') == 12
