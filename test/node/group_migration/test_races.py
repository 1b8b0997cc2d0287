"""Single orders of requests around a group's move between the protocols, which real clients reach only by chance."""
import itertools
import struct

import pytest
from dohle import Node, until
from kmsg import Connection
from topic_client import ask, create, wait_until_applied

ILLEGAL_GENERATION, INCONSISTENT_GROUP_PROTOCOL, UNKNOWN_MEMBER_ID, REBALANCE_IN_PROGRESS = 22, 23, 25, 27
STICKY, ALL, HOUR_MS = "cooperative-sticky", [0, 1, 2, 3], 3600000
SETTINGS = {"offsets.topic.num.partitions": 1, "group.consumer.assignment.interval.ms": 0, "group.initial.rebalance.delay.ms": 0}
NULL = struct.pack(">i", -1)
numbers = itertools.count()


class Group:
    """It subscribes to a topic of the same name."""

    def __init__(self, node):
        self.node, self.name = node, f"g{next(numbers)}"
        create(node, self.name, len(ALL))
        until(lambda: ask(node, "FindCoordinator", 2, {"Key": self.name})["ErrorCode"] == 0 and self.describe()["ErrorCode"] == 0, "the coordinator")

    def ask(self, api, version, **fields):
        return ask(self.node, api, version, {"GroupId": self.name, **fields})

    def describe(self):
        return ask(self.node, "DescribeGroups", 5, {"Groups": [self.name]})["Groups"][0]

    def wait_for_members(self, count):
        until(lambda: len(self.describe()["Members"]) == count, "the JoinGroup request")

    def topics(self, *more):
        return struct.pack(">i", 1 + len(more)) + b"".join(struct.pack(">h", len(name)) + name.encode() for name in (self.name, *more))

    def partitions(self, indexes):
        return self.topics() + struct.pack(f">i{len(indexes)}i", len(indexes), *indexes)

    def heartbeat(self, epoch, **fields):
        """Of the member with the consumer protocol."""
        return self.ask("ConsumerGroupHeartbeat", 1, MemberId=fields.pop("member", "new"), MemberEpoch=epoch, **fields)

    def join(self, **fields):
        response = self.heartbeat(0, RebalanceTimeoutMs=HOUR_MS, SubscribedTopicNames=[self.name], TopicPartitions=[], **fields)
        assert response["ErrorCode"] == 0, response
        return response


class Classic:
    def __init__(self, group, *assignors, instance=None):
        self.connection, self.group, self.assignors, self.instance, self.id = Connection(group.node.port), group, assignors, instance, ""

    def send_join(self, owned=(), more_topics=()):
        subscription = b"\0\1" + self.group.topics(*more_topics) + NULL + self.group.partitions(owned)
        self.connection.send("JoinGroup", 5 if self.instance else 3, {
            "GroupId": self.group.name, "SessionTimeoutMs": HOUR_MS // 2, "RebalanceTimeoutMs": HOUR_MS, "MemberId": self.id, "GroupInstanceId": self.instance,
            "ProtocolType": "consumer", "Protocols": [{"Name": name, "Metadata": subscription} for name in self.assignors]})
        return self

    def receive_join(self):
        response = self.connection.receive()
        assert response["ErrorCode"] == 0, response
        self.id, self.generation, self.protocol = response["MemberId"], response["GenerationId"], response["ProtocolName"]
        return self

    def join(self, owned=()):
        return self.send_join(owned).receive_join()

    def sync(self, plan=None, user_data=NULL):
        assignments = [{"MemberId": member.id, "Assignment": b"\0\1" + self.group.partitions(indexes) + user_data} for member, indexes in (plan or {}).items()]
        return self.group.ask("SyncGroup", 5, GenerationId=self.generation, MemberId=self.id, GroupInstanceId=self.instance, ProtocolType="consumer",
                              ProtocolName=self.protocol, Assignments=assignments)

    def heartbeat(self):
        return self.group.ask("Heartbeat", 4, GenerationId=self.generation, MemberId=self.id, GroupInstanceId=self.instance)["ErrorCode"]

    def commit(self):
        response = self.group.ask("OffsetCommit", 8, GenerationIdOrMemberEpoch=self.generation, MemberId=self.id, GroupInstanceId=self.instance,
                                  Topics=[{"Name": self.group.name, "Partitions": [{"PartitionIndex": 0, "CommittedOffset": 1}]}])
        return response["Topics"][0]["Partitions"][0]["ErrorCode"]


@pytest.fixture(scope="module")
def node():
    with Node(SETTINGS) as running:
        yield running


@pytest.fixture
def group(node):
    return Group(node)


def granted(response):
    return [index for topic in (response["Assignment"] or {}).get("TopicPartitions", []) for index in topic["Partitions"]]


def preparing(group, *assignors, instance=None):
    """The first member owns all partitions, and a second one waits in JoinGroup."""
    owner = Classic(group, *assignors, instance=instance).join()
    assert owner.sync({owner: ALL})["ErrorCode"] == 0
    other = Classic(group, STICKY).send_join()
    group.wait_for_members(2)
    return owner, other


def completing(group, *assignors, instance=None):
    owner, other = preparing(group, *assignors, instance=instance)
    return owner.join(ALL), other.receive_join()


def test_upgrade_during_the_first_rebalance():
    with Node(SETTINGS | {"group.initial.rebalance.delay.ms": HOUR_MS}) as node:
        group = Group(node)
        first = Classic(group, "range").send_join()
        group.wait_for_members(1)
        assert len(granted(group.join())) == 2
        assert first.connection.receive()["ErrorCode"] == REBALANCE_IN_PROGRESS


def test_upgrade_while_the_assignor_changes(group):
    preparing(group, "range", STICKY)
    assert granted(group.join()) == []


def test_upgrade_with_the_user_data_that_librdkafka_puts_into_assignments(group):
    owner = Classic(group, STICKY).join()
    owner.sync({owner: ALL}, user_data=struct.pack(">iii", 8, 0, -1))
    assert granted(group.join()) == []


@pytest.mark.parametrize("is_revoking", [False, True])
def test_sync_after_an_upgrade_names_the_protocol_of_the_classic_group(group, is_revoking):
    owner, other = completing(group, "range", STICKY)
    if is_revoking:
        owner.sync({owner: [0, 1], other: []})
    group.join()
    response = owner.sync()
    assert (response["ErrorCode"], response["ProtocolName"]) == ((0, STICKY) if is_revoking else (REBALANCE_IN_PROGRESS, None))


def test_sync_with_a_protocol_that_the_member_lacks_is_refused(group):
    group.join()
    member = Classic(group, "range").join()
    member.protocol = "other"
    assert member.sync()["ErrorCode"] == INCONSISTENT_GROUP_PROTOCOL


def test_sync_after_a_downgrade_names_the_protocol_of_the_consumer_group(group):
    group.join()
    Classic(group, STICKY).join()
    member = Classic(group, "range", STICKY).join()
    group.heartbeat(-1)
    assert (member.protocol, member.sync()["ErrorCode"]) == ("range", REBALANCE_IN_PROGRESS)


def behind_after_a_downgrade(group):
    """The member owns all partitions, in an earlier epoch than the group's."""
    owner = Classic(group, STICKY).join()
    owner.sync({owner: ALL})
    group.join()
    group.heartbeat(-1)
    return owner


@pytest.mark.parametrize("upgrades_again", [False, True])
def test_downgrade_makes_no_member_lose_its_partitions(group, upgrades_again):
    owner = behind_after_a_downgrade(group)
    if upgrades_again:
        assert granted(group.join()) == []
    assert (owner.heartbeat(), owner.sync()["ErrorCode"], owner.commit()) == (REBALANCE_IN_PROGRESS, REBALANCE_IN_PROGRESS, 0)


def test_epoch_from_before_a_downgrade_ends_with_the_next_generation(group):
    owner = behind_after_a_downgrade(group)
    earlier = owner.generation
    owner.join(ALL).sync({owner: ALL})
    owner.generation = earlier
    assert (owner.heartbeat(), owner.sync()["ErrorCode"], owner.commit()) == (ILLEGAL_GENERATION,) * 3


def test_partition_that_is_being_revoked_moves_when_its_owner_has_rejoined(group):
    owner, other = completing(group, STICKY)
    owner.sync({owner: [0, 1], other: []})
    joined = group.join()
    assert granted(joined) == []
    assert owner.heartbeat() == REBALANCE_IN_PROGRESS
    owner.join([0, 1])
    assert granted(group.heartbeat(joined["MemberEpoch"])) in ([2], [3])


def test_interrupted_rebalance_keeps_the_owners(group):
    owner, other = completing(group, STICKY)
    group.ask("LeaveGroup", 4, Members=[{"MemberId": other.id}])
    assert granted(group.join()) == []
    assert owner.heartbeat() == REBALANCE_IN_PROGRESS


@pytest.mark.parametrize(("plan", "error"), [([0, 1], REBALANCE_IN_PROGRESS), (ALL, 0)], ids=["revoking", "stable"])
def test_static_member_that_returns_begins_a_rebalance_only_if_it_was_revoking(group, plan, error):
    owner, other = completing(group, STICKY, instance="a")
    owner.sync({owner: plan, other: []})
    Classic(group, STICKY, instance="a").send_join()
    until(lambda: owner.id not in [member["MemberId"] for member in group.describe()["Members"]], "the JoinGroup request")
    assert other.heartbeat() == error


@pytest.mark.parametrize(("returns", "change", "error"), [
    ("leader", "none", 0), ("leader", "new partition", REBALANCE_IN_PROGRESS), ("leader", "new topic", REBALANCE_IN_PROGRESS),
    ("leader", "subscription", REBALANCE_IN_PROGRESS), ("follower", "none", 0), ("follower", "new topic", 0),
    ("follower", "subscription", REBALANCE_IN_PROGRESS)])
def test_static_member_that_returns_leaves_no_partition_without_an_owner(node, group, returns, change, error):
    """The follower also subscribes to a topic that does not exist at first. A leader that runs notices new partitions itself."""
    later = f"{group.name}-later"
    leader = Classic(group, "range", instance="leader").join()
    follower = Classic(group, "range", instance="follower").send_join(more_topics=[later])
    group.wait_for_members(2)
    assert leader.join().sync({leader: [0, 1], follower.receive_join(): [2, 3]})["ErrorCode"] == 0
    if change == "new partition":
        ask(node, "CreatePartitions", 3, {"Topics": [{"Name": group.name, "Count": 5, "Assignments": None}], "TimeoutMs": HOUR_MS})
    create(node, later if change == "new topic" else f"{group.name}-other", 1)
    wait_until_applied(node)
    old, stays = (leader, follower) if returns == "leader" else (follower, leader)
    more_topics = [later] * (returns == "follower") + [f"{group.name}-other"] * (change == "subscription")
    fresh = Classic(group, "range", instance=returns).send_join(more_topics=more_topics)
    until(lambda: old.id not in [member["MemberId"] for member in group.describe()["Members"]], "the JoinGroup request")
    assert stays.heartbeat() == error
    if error:
        stays.join()
    assert fresh.receive_join().generation == old.generation + bool(error)


def test_member_whose_removal_has_downgraded_the_group_can_join_again(group):
    epoch = group.join()["MemberEpoch"]
    Classic(group, "range").join()
    group.ask("LeaveGroup", 4, Members=[{"MemberId": "new"}])
    assert group.heartbeat(epoch)["ErrorCode"] == UNKNOWN_MEMBER_ID
    group.join()


def test_assignment_is_repeated_if_its_response_may_be_lost(group):
    request = {"GroupId": group.name, "MemberId": "new", "MemberEpoch": group.join()["MemberEpoch"]}
    Classic(group, "range").join()
    for _ in range(2):
        with Connection(group.node.port) as connection:
            assert len(granted(connection.ask("ConsumerGroupHeartbeat", 1, request))) == 2
    with Connection(group.node.port) as connection:
        assert [connection.ask("ConsumerGroupHeartbeat", 1, request)["Assignment"] is None for _ in range(2)] == [False, True]


def test_classic_members_of_a_consumer_group_get_new_partitions():
    with Node(SETTINGS | {"group.consumer.migration.policy": "upgrade"}) as node:
        group = Group(node)
        group.join()
        member = Classic(group, "range").join()
        group.heartbeat(-1)
        member.join().sync()
        create(node, "unrelated", 1)
        assert member.heartbeat() == 0
        ask(node, "CreatePartitions", 3, {"Topics": [{"Name": group.name, "Count": 5, "Assignments": None}], "TimeoutMs": HOUR_MS})
        wait_until_applied(node)
        assert member.heartbeat() == REBALANCE_IN_PROGRESS
        assert group.partitions([*ALL, 4]) in member.join().sync()["Assignment"]
        assert member.heartbeat() == 0


def test_rebalancing_group_is_described_without_assignments(group):
    def assignments():
        return [bool(member["MemberAssignment"]) for member in group.describe()["Members"]]

    owner, other = preparing(group, STICKY)
    assert assignments() == [False, False]
    owner.join(ALL)
    assert assignments() == [False, False]
    owner.sync({owner: ALL, other.receive_join(): []})
    assert assignments() == [True, True]


@pytest.mark.parametrize(("rack", "epochs"), [("east", 0), ("west", 1)])
def test_static_member_from_another_rack_begins_an_epoch(group, rack, epochs):
    before = group.join(InstanceId="a", RackId="east")["MemberEpoch"]
    group.heartbeat(-2, InstanceId="a")
    assert group.join(member="next", InstanceId="a", RackId=rack)["MemberEpoch"] == before + epochs
