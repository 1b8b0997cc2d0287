"""Strings that are not valid UTF-8 come back with U+FFFD, as from Kafka. kmsg rejects a response with an invalid string."""
import struct
import time
from collections.abc import Callable
from typing import Any

import kmsg
from dohle import DEADLINE_SECONDS, Node

COORDINATOR_ERRORS = (14, 15, 16)
INVALID_TOPIC_EXCEPTION = 17
MEMBER_ID_REQUIRED = 79

# What Java 17's new String(bytes, UTF_8) returns, with ? for U+FFFD.
REPAIRS = {
    b"caf\xe9": "caf?", b"\xc3\xa9\xff\xf0\x9f\x90\xa6": "é?\U0001f426", b"a\xe2\x82": "a?", b"b\xe2\x82b": "b?b", b"c\xc0\x80": "c??",
    b"d\xe0\x80\x80": "d???", b"e\xed\xa0\x80": "e?", b"f\xf0\x9f\x90f": "f?f", b"g\xf4\x90\x80\x80": "g????", b"h\xf0\x9fh": "h?h",
}


class Raw(str):
    """A string that kmsg sends as Latin-1, so that it can hold any bytes."""

    def encode(self, *unused: Any, **more: Any) -> bytes:
        return str.encode(self, "latin-1")


def raw(data: bytes) -> Raw:
    return Raw(data.decode("latin-1"))


def ask(connection: kmsg.Connection, api: str, version: int, values: dict[str, Any]) -> Any:
    """With a client ID that is not UTF-8."""
    data = kmsg.request_bytes(api, version, values, client=raw(b"m\xfcller"))
    connection.socket.sendall(struct.pack(">i", len(data)) + data)
    return kmsg.response_of(api, version, connection.exactly(struct.unpack(">i", connection.exactly(4))[0]))[1]


def once_loaded(request: Callable[[], Any]) -> Any:
    """Repeats a request until the coordinator is ready."""
    deadline = time.monotonic() + DEADLINE_SECONDS
    while (response := request())["ErrorCode"] in COORDINATOR_ERRORS:
        assert time.monotonic() < deadline, response
        time.sleep(0.05)
    return response


def test_invalid_utf8_in_topic_names() -> None:
    expected = sorted(text.replace("?", "\ufffd") for text in REPAIRS.values())
    topics = [{"Name": raw(name)} for name in REPAIRS]
    with Node({"dohle.shards": "3"}) as node, kmsg.Connection(node.port, seconds=120) as connection:
        for api, version in ("Metadata", 1), ("Metadata", 12), ("DescribeTopicPartitions", 0), ("CreateTopics", 2), ("CreateTopics", 7):
            got = ask(connection, api, version, {"Topics": topics})["Topics"]
            assert sorted(topic["Name"] for topic in got) == expected, (api, got)
            assert {topic["ErrorCode"] for topic in got} == {INVALID_TOPIC_EXCEPTION}, (api, got)
        longest = ask(connection, "Metadata", 1, {"Topics": [{"Name": raw(b"\xff" * 32767)}]})["Topics"][0]["Name"]
        assert longest == "\ufffd" * (32767 // 3), len(longest)


def test_invalid_utf8_in_groups() -> None:
    group = raw(b"caf\xe9")
    join = {"GroupId": group, "SessionTimeoutMs": 600_000, "RebalanceTimeoutMs": 600_000, "ProtocolType": "jobs",
            "Protocols": [{"Name": "any", "Metadata": b"\xff"}]}
    settings = {"dohle.shards": "3", "offsets.topic.num.partitions": "3", "group.initial.rebalance.delay.ms": "0"}
    with Node(settings) as node, kmsg.Connection(node.port, seconds=120) as connection:
        once_loaded(lambda: ask(connection, "FindCoordinator", 3, {"Key": group}))
        first = once_loaded(lambda: ask(connection, "JoinGroup", 9, join))
        assert first["ErrorCode"] == MEMBER_ID_REQUIRED and first["MemberId"].startswith("m\ufffdller-"), first
        joined = ask(connection, "JoinGroup", 9, {**join, "MemberId": first["MemberId"]})
        synced = ask(connection, "SyncGroup", 3, {
            "GroupId": group, "GenerationId": joined["GenerationId"], "MemberId": first["MemberId"],
            "Assignments": [{"MemberId": joined["Members"][0]["MemberId"], "Assignment": b"\xfe"}]})
        assert synced["ErrorCode"] == 0 and synced["Assignment"] == b"\xfe", synced
        listed = once_loaded(lambda: ask(connection, "ListGroups", 5, {}))
        assert [entry["GroupId"] for entry in listed["Groups"]] == ["caf\ufffd"], listed
        for version in 0, 6:
            (described,) = ask(connection, "DescribeGroups", version, {"Groups": [group]})["Groups"]
            (member,) = described["Members"]
            assert (described["GroupId"], member["ClientId"], member["MemberAssignment"]) == ("caf\ufffd", "m\ufffdller", b"\xfe"), described


def test_invalid_utf8_in_a_group_instance_id() -> None:
    """The leader gets the instance IDs of all members."""
    join = {"GroupId": "g", "GroupInstanceId": raw(b"caf\xe9"), "SessionTimeoutMs": 600_000, "RebalanceTimeoutMs": 600_000,
            "ProtocolType": "jobs", "Protocols": [{"Name": "any", "Metadata": b""}]}
    with Node({"group.initial.rebalance.delay.ms": "0"}) as node, kmsg.Connection(node.port, seconds=120) as connection:
        once_loaded(lambda: ask(connection, "FindCoordinator", 3, {"Key": "g"}))
        joined = once_loaded(lambda: ask(connection, "JoinGroup", 9, join))
        assert [member["GroupInstanceId"] for member in joined["Members"]] == ["caf\ufffd"], joined
        synced = ask(connection, "SyncGroup", 3, {
            "GroupId": "g", "GenerationId": joined["GenerationId"], "MemberId": joined["MemberId"], "GroupInstanceId": join["GroupInstanceId"]})
        assert synced["ErrorCode"] == 0, synced


TESTS = [test_invalid_utf8_in_topic_names, test_invalid_utf8_in_groups, test_invalid_utf8_in_a_group_instance_id]
