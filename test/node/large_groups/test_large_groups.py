"""Groups whose records, taken together, exceed max.message.bytes of __consumer_offsets, and requests for many groups."""
import struct

import pytest
from nodes import Cluster, wait_for

LONG_ID = "g" * 32767
PARTITIONS = 64  # Their keys take 2 MiB with LONG_ID.
COORDINATOR_NOT_AVAILABLE, INVALID_COMMIT_OFFSET_SIZE, NON_EMPTY_GROUP = 15, 28, 68


@pytest.fixture
def node(request):
    with Cluster(combined=["dohle"], settings={"offsets.topic.num.partitions": 1} | getattr(request, "param", {})) as cluster:
        node = cluster.start()[1]
        cluster.create_topic("t", PARTITIONS, 1)
        node.request("FindCoordinator", 3, {"Key": "g"})
        wait_for("the group coordinator", lambda: commit(node, "first", [0]) == {0})
        yield node


def commit(node, group, partitions):
    topics = [{"Name": "t", "Partitions": [{"PartitionIndex": index, "CommittedOffset": 42} for index in partitions]}]
    response = node.request("OffsetCommit", 8, {"GroupId": group, "GenerationIdOrMemberEpoch": -1, "Topics": topics})
    return {partition["ErrorCode"] for partition in response["Topics"][0]["Partitions"]}


def commit_each(node, group):
    for index in range(PARTITIONS):
        assert commit(node, group, [index]) == {0}


def group_types(node):
    return {group["GroupId"]: group["GroupType"] for group in node.request("ListGroups", 5, {})["Groups"]}


def test_commit_that_exceeds_a_batch_is_refused_for_its_size(node):
    assert commit(node, LONG_ID, range(PARTITIONS)) == {INVALID_COMMIT_OFFSET_SIZE}
    assert commit(node, LONG_ID, range(PARTITIONS // 4)) == {0}


def test_transactional_commit_that_exceeds_a_batch_is_refused_for_its_size(node):
    def start():
        node.request("FindCoordinator", 3, {"Key": "x", "KeyType": 1})
        response = node.request("InitProducerId", 5, {"TransactionalId": "x", "TransactionTimeoutMs": 600000})
        return response["ErrorCode"] == 0 and response

    def commit_first(count):
        topics = [{"Name": "t", "Partitions": [{"PartitionIndex": index, "CommittedOffset": 42} for index in range(count)]}]
        response = node.request("TxnOffsetCommit", 5, {"TransactionalId": "x", "GroupId": LONG_ID, "ProducerId": producer["ProducerId"],
                                                       "ProducerEpoch": producer["ProducerEpoch"], "Topics": topics})
        return {partition["ErrorCode"] for partition in response["Topics"][0]["Partitions"]}

    producer = wait_for("the transaction coordinator", start)
    assert commit_first(PARTITIONS) == {INVALID_COMMIT_OFFSET_SIZE}
    assert commit_first(PARTITIONS // 4) == {0}


def test_group_with_a_long_id_is_deleted(node):
    commit_each(node, LONG_ID)
    assert node.request("DeleteGroups", 2, {"GroupsNames": [LONG_ID]})["Results"][0]["ErrorCode"] == 0
    assert set(group_types(node)) == {"first"}


@pytest.mark.parametrize("node", [{"dohle.shards": 1}], indirect=True, ids=["one shard"])
@pytest.mark.parametrize("joiner", ["classic", "classic with an id", "consumer"])
def test_member_that_joins_does_not_stop_a_deletion_halfway(node, joiner):
    """Both requests arrive while the only shard is paused, so the join comes between the first two batches of tombstones."""
    commit_each(node, LONG_ID)
    join = "JoinGroup", 3, {"GroupId": LONG_ID, "SessionTimeoutMs": 600000, "RebalanceTimeoutMs": 0, "ProtocolType": "other",
                            "Protocols": [{"Name": "a", "Metadata": b""}]}
    if joiner == "classic with an id":
        join[2]["MemberId"] = node.request("JoinGroup", 4, join[2])["MemberId"]
    if joiner == "consumer":
        join = "ConsumerGroupHeartbeat", 1, {"GroupId": LONG_ID, "MemberId": "m", "RebalanceTimeoutMs": 60000, "SubscribedTopicNames": ["t"],
                                             "TopicPartitions": []}
    with node.connect() as admin, node.connect() as member:
        for connection in (admin, member):
            connection.ask("DescribeGroups", 5, {"Groups": [LONG_ID]})
        node.pause()
        admin.send("DeleteGroups", 2, {"GroupsNames": [LONG_ID]})
        member.send(*join)
        node.resume()
        deleted, _ = admin.receive()["Results"][0]["ErrorCode"], member.receive()
    left = sum(len(topic["Partitions"]) for topic in node.request("OffsetFetch", 7, {"GroupId": LONG_ID, "Topics": None})["Topics"])
    assert (deleted, left) in ((0, 0), (NON_EMPTY_GROUP, PARTITIONS))
    assert node.request(*join[:2], join[2] | {"MemberId": "m" if joiner == "consumer" else ""})["ErrorCode"] != COORDINATOR_NOT_AVAILABLE


def test_member_leaves_a_group_that_is_too_large_for_a_downgrade(node):
    user_data = bytes(400_000)
    subscription = struct.pack(">hih1si", 0, 1, 1, b"t", len(user_data)) + user_data
    member = {"GroupId": "g", "MemberId": "consumer"}
    join = {"RebalanceTimeoutMs": 60000, "SubscribedTopicNames": ["t"], "TopicPartitions": []}
    assert node.request("ConsumerGroupHeartbeat", 1, member | join)["ErrorCode"] == 0
    classic_join = {"GroupId": "g", "SessionTimeoutMs": 600000, "RebalanceTimeoutMs": 600000, "ProtocolType": "consumer",
                    "Protocols": [{"Name": "range", "Metadata": subscription}]}
    classic = [node.request("JoinGroup", 3, classic_join)["MemberId"] for _ in range(3)]

    assert node.request("ConsumerGroupHeartbeat", 1, member | {"MemberEpoch": -1})["ErrorCode"] == 0
    assert group_types(node)["g"] == "consumer"
    assert node.request("LeaveGroup", 2, {"GroupId": "g", "MemberId": classic[0]})["ErrorCode"] == 0
    assert group_types(node)["g"] == "classic"


def test_many_share_groups_do_not_wait_in_turn_for_a_missing_coordinator():
    """A wait of 15 s for each group would exceed the connection's limit."""
    with Cluster(combined=["dohle"], brokers=["dohle"]) as cluster:
        cluster.start()
        for topic, broker in (("t", 1), ("__consumer_offsets", 1), ("__share_group_state", 2)):
            cluster.create_topic(topic, assignment=[[broker]])
        wait_for("the group coordinator", lambda: commit(cluster[1], "first", [0]) == {0})
        cluster[2].stop()
        groups = [{"GroupId": f"g{i}", "Topics": [{"TopicName": "t", "Partitions": [0]}]} for i in range(100)]
        response = cluster.request("DescribeShareGroupOffsets", 0, {"Groups": groups})
        assert [group["Topics"][0]["Partitions"][0]["ErrorCode"] for group in response["Groups"]] == [COORDINATOR_NOT_AVAILABLE] * 100
