"""Requests that a client sends without waiting are all applied during one sync, in their order."""
import contextlib
import select
import sys
import time
from pathlib import Path

import batches
import holds
import kmsg
import node_http
import pytest
import topic_calls
from dohle import Node, until
from kmsg import Connection
from nodes import Cluster

sys.path.append(str(Path(__file__).resolve().parents[1] / "share"))
from members import ACCEPT, SETTINGS, Client, Group, Member, begin, errors

COUNT = 60  # More than the 25 that a connection may always have in flight.
TOPIC, GROUP, CLUSTER, BROKER = 2, 3, 4, 4
ALTER, ALL, DENY, ALLOW = 7, 2, 2, 3
CLUSTER_AUTHORIZATION_FAILED = 31
AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found": "true"}


class Server:
    def __init__(self, node, files):
        self.node, self.files, self.client = node, files, Client(node.port)

    def batch_count(self, topic):
        return sum(1 for path in Path(self.node.directory).glob(f"{topic}-*/*.log") for _ in batches.split(path.read_bytes()))

    def in_one_sync(self, calls, topic, writes=COUNT):
        """Returns the responses. The requests write so many batches to the topic before any sync ends."""
        before = self.batch_count(topic)
        with Connection(self.node.port) as connection:
            with self.files.syncs():
                for call in calls:
                    connection.send(*call)
                until(lambda: self.batch_count(topic) >= before + writes, lambda: f"{self.batch_count(topic) - before} of {writes} batches")
                assert not select.select([connection.socket], [], [], 0)[0]
            return [connection.receive() for _ in calls]

    def succeed(self, *arguments):
        assert not any(errors(self.in_one_sync(*arguments)))


@pytest.fixture(params=[(1, False), (1, True), (8, False), (8, True)], ids=["one-shard", "one-shard-quota", "eight-shards", "eight-shards-quota"])
def server(request, tmp_path, monkeypatch):
    shards, has_quota = request.param
    files = holds.Files(tmp_path / "holds")
    for name, value in files.environment.items():
        monkeypatch.setenv(name, value)
    # No hold covers the writes that make the journal durable.
    with Node({**SETTINGS, **AUTHORIZER, "dohle.shards": shards, "dohle.journal.enable": "false", "offsets.commit.timeout.ms": 600000}, http=True) as node:
        server = Server(node, files)
        if has_quota:
            entry = {"Entity": [{"EntityType": "client-id", "EntityName": None}], "Ops": [{"Key": "request_percentage", "Value": 1000.0}]}
            assert errors(server.client.ask("AlterClientQuotas", 1, {"Entries": [entry]})) == [0]
        server.client.create("t")
        server.client.coordinator(0, "g")
        for group in "abcdefg":  # The first write to a partition waits for its directory.
            assert not any(errors(server.client.ask(*commit(group, 0))))
        yield server


def commit(group, offset, **fields):
    return "OffsetCommit", 8, {"GroupId": group, "Topics": [{"Name": "t", "Partitions": [{"CommittedOffset": offset}]}], **fields}


def delete_offset(group):
    return "OffsetDelete", 0, {"GroupId": group, "Topics": [{"Name": "t", "Partitions": [{"PartitionIndex": 0}]}]}


def test_offset_commits(server):
    server.succeed([commit("abc"[i % 3], i) for i in range(COUNT)], "__consumer_offsets")
    assert [server.client.offset(group, "t") for group in "abc"] == [(0, COUNT - 3), (0, COUNT - 2), (0, COUNT - 1)]


def test_commits_between_heartbeats(server):
    heartbeat = {"GroupId": "members", "MemberId": "m", "RebalanceTimeoutMs": 60000, "SubscribedTopicNames": [], "TopicPartitions": []}
    epoch = server.client.ask("ConsumerGroupHeartbeat", 1, heartbeat)["MemberEpoch"]
    calls = [call for i in range(COUNT) for call in (commit("members", i, MemberId="m", GenerationIdOrMemberEpoch=epoch),
                                                     ("ConsumerGroupHeartbeat", 1, {"GroupId": "members", "MemberId": "m", "MemberEpoch": epoch}))]
    server.succeed([(api, 9 if api == "OffsetCommit" else version, fields) for api, version, fields in calls], "__consumer_offsets")


def test_deletions_keep_their_place_between_commits(server):
    """The groups have different shards, and each deletion fails unless it follows its commit."""
    names = [f"new{i}" for i in range(COUNT // 4)]
    calls = [call for name in names for call in (commit(name, 1), delete_offset("a"), commit("a", 2), ("DeleteGroups", 2, {"GroupsNames": [name, "b"]}),
                                                 commit("b", 3))]
    server.succeed(calls, "__consumer_offsets", 6 * len(names))
    assert [server.client.offset(group, "t")[1] for group in ("a", "b", names[-1])] == [2, 3, -1]


def test_transactional_offset_commits(server):
    producer = begin(server.client, "txn", "t")
    assert producer.commit_offset(0) == 0
    fields = {**producer.identity(), "GroupId": "t"}
    server.succeed([("TxnOffsetCommit", 5, {**fields, "Topics": commit("t", i)[2]["Topics"]}) for i in range(COUNT)], "__consumer_offsets")
    assert (producer.end(True), server.client.offset("t", "t")) == (0, (0, COUNT - 1))


def test_requests_to_the_transaction_coordinator(server):
    producers = [begin(server.client, f"txn{i}", "t") for i in range(COUNT // 4)]
    partitions = {"V3AndBelowTopics": [{"Name": "t", "Partitions": [0]}]}
    calls = [call for p in producers for call in (
        ("AddPartitionsToTxn", 3, {f"V3AndBelow{name}": value for name, value in p.identity().items()} | partitions),
        ("AddOffsetsToTxn", 3, {**p.identity(), "GroupId": "g"}), ("EndTxn", 3, {**p.identity(), "Committed": True}),
        ("InitProducerId", 1, {"TransactionalId": f"next-{p.name}", "TransactionTimeoutMs": 60000}))]
    server.succeed(calls, "__transaction_state")
    until(lambda: {p.state() for p in producers} == {"CompleteCommit"}, "the markers")


def test_transaction_markers(server):
    assert errors(server.client.ask(*topic_calls.produce("t", {0: batches.batch()}, -1))) == [0]
    topics = [{"Name": "t", "PartitionIndexes": [0]}]
    server.succeed([("WriteTxnMarkers", 1, {"Markers": [{"ProducerId": i, "ProducerEpoch": 0, "Topics": topics}]}) for i in range(COUNT)], "t")


def test_share_state_writes(server):
    group = Group(server.client, "shared")
    topics = [[{"TopicId": group.topic_id, "Partitions": [{"Partition": i % 3, "StartOffset": i, "StateBatches": []}]}] for i in range(COUNT)]
    server.succeed([("WriteShareGroupState", 1, {"GroupId": group.name, "Topics": each}) for each in topics], "__share_group_state")
    assert group.state("ReadShareGroupStateSummary", 2)["StartOffset"] == COUNT - 1


def test_share_acknowledgements(server):
    """A share partition has one write in flight, and the next one has all acknowledgements that have arrived."""
    group = Group(server.client, "shared")
    group.produce(COUNT)
    member = Member(group, "m")
    assert member.take() == [(0, COUNT - 1, 1)]
    with server.files.syncs():
        for offset in range(COUNT):
            member.send("ShareAcknowledge", (offset, offset, ACCEPT))
            member.epoch += 1
        until(lambda: node_http.metric_sum(server.node, "requests_in_process") >= COUNT, "the last acknowledgement")
    assert not any(errors([member.receive() for _ in range(COUNT)]))
    assert group.finished() == COUNT


def create_acl(kind, name, operation, permission):
    return "CreateAcls", 3, {"Creations": [{"ResourceType": kind, "ResourceName": name, "ResourcePatternType": 3, "Principal": "User:ANONYMOUS", "Host": "*",
                                            "Operation": operation, "PermissionType": permission}]}


def test_requests_to_the_controller(server):
    def set_retention(ms):
        return "IncrementalAlterConfigs", 1, {"Resources": [{"ResourceType": TOPIC, "ResourceName": "t", "Configs": [{"Name": "retention.ms", "Value": str(ms)}]}]}

    for calls in ([topic_calls.create(f"t{i}") for i in range(COUNT)], [topic_calls.delete(f"t{i}") for i in range(COUNT)],
                  [create_acl(GROUP, f"g{i}", ALL, ALLOW) for i in range(COUNT)], [set_retention(10**9 + i) for i in range(COUNT)]):
        server.succeed(calls, "__cluster_metadata")
    described = server.client.ask("DescribeConfigs", 4, {"Resources": [{"ResourceType": TOPIC, "ResourceName": "t", "ConfigurationKeys": ["retention.ms"]}]})
    assert described["Results"][0]["Configs"][0]["Value"] == str(10**9 + COUNT - 1)


def test_an_acl_applies_to_the_request_behind_it(server):
    responses = server.in_one_sync([create_acl(CLUSTER, "kafka-cluster", ALTER, DENY), create_acl(GROUP, "g", ALL, ALLOW)], "__cluster_metadata", 1)
    assert errors(responses) == [0, CLUSTER_AUTHORIZATION_FAILED]


def test_a_broker_config_is_validated_after_the_one_before_it(server):
    calls = [("IncrementalAlterConfigs", 1, {"Resources": [{"ResourceType": BROKER, "ResourceName": "", "Configs": [{"Name": name, "Value": value}]}]})
             for name, value in (("max.connections.per.ip.overrides", "127.0.0.1:1000,[::1]:1000"), ("max.connections.per.ip", "0"))]
    assert errors(server.in_one_sync(calls, "__cluster_metadata", 1)) == [0, 0]


def test_a_transaction_ends_only_when_its_offsets_are_durable(server):
    producer = begin(server.client, "txn", "t")
    assert producer.commit_offset(0) == 0
    before = server.batch_count("__transaction_state")
    with Connection(server.node.port) as connection:
        with server.files.syncs("*/__consumer_offsets-*") as hold:
            connection.send("TxnOffsetCommit", 5, {**producer.identity(), "GroupId": "t", "Topics": commit("t", 2)[2]["Topics"]})
            connection.send("EndTxn", 5, {**producer.identity(), "Committed": True})
            hold.wait()
            for _ in range(20):  # Each trip gives the node time to start the EndTxn.
                server.client.ask("ApiVersions", 0, {})
            assert server.batch_count("__transaction_state") == before
        assert not any(errors([connection.receive(), connection.receive()]))
    until(lambda: producer.state() == "CompleteCommit", "the markers")
    assert server.client.offset("t", "t") == (0, 2)


def test_responses_that_wait_behind_a_sync_count_as_memory(tmp_path, monkeypatch):
    """The commits name no partition, so they are answered at once. Each response takes far more memory than its request."""
    files = holds.Files(tmp_path / "holds")
    for name, value in files.environment.items():
        monkeypatch.setenv(name, value)
    with Node({"dohle.shards": 1, "dohle.journal.enable": "false", "offsets.commit.timeout.ms": 600000, "queued.max.request.bytes": 16 << 20,
               "socket.request.max.bytes": 8 << 20}) as node, Connection(node.port) as connection:
        client = Client(node.port)
        client.create("t")
        client.coordinator(0, "g")
        assert errors(client.ask(*commit("g", 0))) == [0]
        request = kmsg.request_bytes("OffsetCommit", 8, {"GroupId": "g", "Topics": [{"Name": "x", "Partitions": []}] * 500}, 1, "test")
        before = peak_mib(node)
        with files.syncs():
            connection.send(*commit("g", 1))
            connection.socket.settimeout(1)
            with pytest.raises(TimeoutError):  # The node stops reading.
                connection.socket.sendall((len(request).to_bytes(4, "big") + request) * 30000)
            assert peak_mib(node) - before < 32


def test_a_connection_has_few_wide_commits_in_flight(server):
    """Their partitions take many times their size on the wire."""
    server.client.ask(*topic_calls.create("wide", 1000))
    wide = {"GroupId": "a", "Topics": [{"Name": "wide", "Partitions": [{"PartitionIndex": p, "CommittedMetadata": "m"} for p in range(1000)]}]}
    until(lambda: not any(errors(server.client.ask("OffsetCommit", 8, wide))), "the topic")
    before = server.batch_count("__consumer_offsets")
    with Connection(server.node.port) as connection:
        with server.files.syncs():
            for _ in range(6):
                connection.send("OffsetCommit", 8, wide)
            until(lambda: server.batch_count("__consumer_offsets") >= before + 3, "three commits")
            time.sleep(0.5)
            assert server.batch_count("__consumer_offsets") == before + 3
        assert not any(errors([connection.receive() for _ in range(6)]))


def peak_mib(node):
    return int(Path(f"/proc/{node.process.pid}/status").read_text().partition("VmHWM:")[2].split()[0]) / 1024


def test_a_throttled_connection_gets_one_request_at_a_time_until_that_ends(server):
    def set_quota(value):
        entry = {"Entity": [{"EntityType": "client-id", "EntityName": "member"}], "Ops": [{"Key": "request_percentage", "Value": value}]}
        assert errors(server.client.ask("AlterClientQuotas", 1, {"Entries": [entry]})) == [0]

    with Connection(server.node.port) as connection:
        connection.client = "member"
        set_quota(0.0001)
        until(lambda: connection.ask(*commit("a", 1))["ThrottleTimeMs"], "a throttled response")
        before = server.batch_count("__consumer_offsets")
        for offset in range(3):
            connection.send(*commit("a", offset))
        assert connection.receive()["ThrottleTimeMs"] and server.batch_count("__consumer_offsets") < before + 3
        set_quota(1000.0)
        assert not any(errors([connection.receive(), connection.receive()]))
        before = server.batch_count("__consumer_offsets")
        time.sleep(2.1)  # The last mute, and the second after it.
        with server.files.syncs():
            for offset in range(COUNT):
                connection.send(*commit("a", offset))
            until(lambda: server.batch_count("__consumer_offsets") == before + COUNT, "all commits")


def test_requests_to_one_of_several_voters_take_turns():
    """A new controller would get all that wait again."""
    with Cluster(combined=["dohle"] * 3, settings={"dohle.shards": 1}) as cluster:
        files = [holds.Files.of(node) for node in cluster.nodes]
        leader = cluster.start().active_controller()
        with leader.connect() as connection, contextlib.ExitStack() as stack:
            for each in files:
                stack.enter_context(each.syncs("*/__cluster_metadata-*"))
            for name in ("first-topic", "second-topic"):
                connection.send(*topic_calls.create(name))
            until(lambda: b"first-topic" in metadata_log(leader), "the first record")
            for _ in range(20):  # Each trip gives the node time to start the second request.
                leader.request("ApiVersions", 0, {})
            assert b"second-topic" not in metadata_log(leader)


def metadata_log(node):
    return b"".join(path.read_bytes() for path in Path(node.directory).glob("__cluster_metadata-0/*.log"))


def test_a_read_waits_for_the_writes_before_it(server):
    assert errors(server.client.ask(*topic_calls.produce("t", {0: batches.batch()}, -1))) == [0]
    calls = [topic_calls.produce("t", {0: batches.batch()}, -1), commit("a", 2), topic_calls.list_offsets("t", [0], -1)]
    assert topic_calls.values_of(server.in_one_sync(calls, "t", 1)[-1], "Offset") == [2]
