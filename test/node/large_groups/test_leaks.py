"""A client that keeps creating groups, members or transactional ids, on a node with dohle.memory.max."""
import itertools

import pytest
from dohle import check_dohle
from nodes import Cluster, wait_for
from topic_calls import errors_of

COORDINATOR_NOT_AVAILABLE, MEMBER_ID_REQUIRED = 15, 79
LONG = "x" * 20000
JOIN = {"SessionTimeoutMs": 1800000, "RebalanceTimeoutMs": 60000, "ProtocolType": "consumer", "Protocols": [{"Name": "range"}]}


def commit(group, metadata=""):
    partitions = [{"PartitionIndex": index, "CommittedOffset": 42, "CommittedMetadata": metadata} for index in range(10)]
    return "OffsetCommit", 8, {"GroupId": group, "GenerationIdOrMemberEpoch": -1, "Topics": [{"Name": "t", "Partitions": partitions}]}


def heartbeat(api, group, member, **fields):
    return api, 1, {"GroupId": group, "MemberId": member, "SubscribedTopicNames": ["t", LONG], **fields}


LEAKS = {
    "offsets": lambda n: commit(f"leak-{n}", "m" * 4000),
    "pending members": lambda n: ("JoinGroup", 5, {"GroupId": "leak", **JOIN}),
    "consumer groups": lambda n: heartbeat("ConsumerGroupHeartbeat", f"leak-{n}", "m", RebalanceTimeoutMs=60000, TopicPartitions=[]),
    "share groups": lambda n: heartbeat("ShareGroupHeartbeat", f"leak-{n}", "m"),
    "transactional ids": lambda n: ("InitProducerId", 4, {"TransactionalId": f"{n}{LONG}", "TransactionTimeoutMs": 60000}),
}


@pytest.fixture
def node():
    with Cluster(combined=["dohle"], settings={"dohle.memory.max": 64 << 20}) as cluster:
        node = cluster.start()[1]
        cluster.create_topic("t", 10, 1)
        for key_type in (0, 1):
            node.request("FindCoordinator", 3, {"Key": "g", "KeyType": key_type})
        for api in ("ListGroups", "ListTransactions"):
            wait_for("the coordinators", lambda api=api: node.request(api, 0, {})["ErrorCode"] == 0)
        wait_for("a commit", lambda: not errors_of(node.request(*commit("correct"))))
        wait_for("a producer id", lambda: not errors_of(node.request("InitProducerId", 4, {"TransactionalId": "correct", "TransactionTimeoutMs": 60000})))
        yield node


def leak_until_refused(node, request):
    """Returns the number of the first refused request. The node's log tells a refusal from a coordinator that still loads."""
    with node.connect() as connection:
        connection.client = LONG  # The member ids begin with it.
        for n in itertools.count():
            errors = errors_of(connection.ask(*request(n)))
            if COORDINATOR_NOT_AVAILABLE in errors and "`dohle group delete`, or raise dohle.memory.max" in node.output():
                return n
            assert n < 20000 and errors <= {14, COORDINATOR_NOT_AVAILABLE, MEMBER_ID_REQUIRED}


def check_that_others_are_served(node):
    wait_for("the coordinators", lambda: node.request("ListGroups", 4, {"StatesFilter": ["Dead"]})["ErrorCode"] == 0)
    assert not errors_of(node.request(*commit("correct")))
    (topic,) = node.request("OffsetFetch", 7, {"GroupId": "correct", "Topics": None})["Topics"]
    assert [partition["CommittedOffset"] for partition in topic["Partitions"]] == [42] * 10
    wait_for("a producer id", lambda: not errors_of(node.request("InitProducerId", 4, {"TransactionalId": "correct", "TransactionTimeoutMs": 60000})))


@pytest.mark.parametrize("leak", LEAKS)
def test_leak_is_refused_while_others_can_be_served(node, leak):
    assert leak_until_refused(node, LEAKS[leak]) > 100
    check_that_others_are_served(node)
    node.kill()
    node.start()
    check_that_others_are_served(node)


def test_deleting_groups_ends_the_refusal(node):
    count = leak_until_refused(node, LEAKS["offsets"])
    check_dohle("group", "delete", *(f"leak-{n}" for n in range(10, count // 2)), "-b", node.address)
    assert not errors_of(node.request(*commit("new")))
