"""Scripted members of streams groups. Every scenario must pass on both Dohle and Kafka."""
from nodes import wait_for

UNKNOWN_MEMBER, INVALID_REQUEST, NOT_EMPTY, NOT_FOUND, FENCED, STALE_EPOCH, INVALID_TOPOLOGY = 25, 42, 68, 69, 110, 113, 130
TOPOLOGY_EPOCH = 131
ROLES = ("ActiveTasks", "StandbyTasks", "WarmupTasks")
SETTINGS = {
    "group.streams.initial.rebalance.delay.ms": 0, "group.streams.assignment.interval.ms": 0, "group.streams.max.size": 3,
    "group.streams.min.session.timeout.ms": 200, "group.streams.min.heartbeat.interval.ms": 100}


def tasks(lists):
    return {f"{entry['SubtopologyId']}_{partition}" for entry in lists for partition in entry["Partitions"]}


def reading(*topics, **more):
    return {"SubtopologyId": "0", "SourceTopics": list(topics), **more}


def counting(group):
    changelog = {"Name": f"{group}-changelog", "TopicConfigs": [{"Key": "cleanup.policy", "Value": "compact"}]}
    return [reading("four", RepartitionSinkTopics=[f"{group}-repartition"]),
            {"SubtopologyId": "1", "RepartitionSourceTopics": [{"Name": f"{group}-repartition"}], "StateChangelogTopics": [changelog]}]


class Member:
    def __init__(self, cluster, group, name, subtopologies=None, **fields):
        self.cluster, self.group, self.name, self.epoch, self.status = cluster, group, name, 0, {}
        self.owned = {role: [] for role in ROLES}
        self.joining = {"RebalanceTimeoutMs": 60000, "ProcessId": name, "ClientTags": [],
                        "Topology": {"Subtopologies": subtopologies or [reading("four")]}, **fields}

    @property
    def active(self):
        return tasks(self.owned["ActiveTasks"])

    def send(self, **fields):
        """Sends a heartbeat and returns its error code. The member does not act on the response."""
        self.response = self.cluster.request("StreamsGroupHeartbeat", 1, {
            "GroupId": self.group, "MemberId": self.name, "MemberEpoch": self.epoch, **self.owned,
            **(self.joining if self.epoch == 0 else {}), **fields})
        return self.response["ErrorCode"]

    def beat(self, **fields):
        assert self.send(**fields) == 0, self.response
        self.epoch = self.response["MemberEpoch"]
        self.status = {entry["StatusCode"]: entry["StatusDetail"] for entry in self.response["Status"]}
        if self.response["ActiveTasks"] is not None:
            self.owned = {role: self.response[role] for role in ROLES}
        return self

    def commit(self, epoch, partition):
        response = self.cluster.request("OffsetCommit", 9, {
            "GroupId": self.group, "MemberId": self.name, "GenerationIdOrMemberEpoch": epoch,
            "Topics": [{"Name": "four", "Partitions": [{"PartitionIndex": partition, "CommittedOffset": 0}]}]})
        return response["Topics"][0]["Partitions"][0]["ErrorCode"]


def describe(cluster, group):
    (entry,) = cluster.request("StreamsGroupDescribe", 1, {"GroupIds": [group], "IncludeTopologyDescription": True})["Groups"]
    entry["Members"].sort(key=lambda member: member["MemberId"])
    return entry


def configure(cluster, group, settings):
    resource = {"ResourceType": 32, "ResourceName": group}
    configs = [{"Name": name, "Value": str(value)} for name, value in settings.items()]
    (result,) = cluster.request("IncrementalAlterConfigs", 1, {"Resources": [{**resource, "Configs": configs}]})["Responses"]
    assert result["ErrorCode"] == 0, result
    wait_for("the group settings", lambda: all(entry["Value"] == str(settings[entry["Name"]]) for entry in cluster.request(
        "DescribeConfigs", 4, {"Resources": [{**resource, "ConfigurationKeys": list(settings)}]})["Results"][0]["Configs"]))


def delete(cluster, group):
    return cluster.request("DeleteGroups", 2, {"GroupsNames": [group]})["Results"][0]["ErrorCode"]


def settle(*members):
    def stable():
        for member in members:
            member.beat()
            active = [task for other in members for task in other.active]
            assert len(active) == len(set(active)), active
        return describe(members[0].cluster, members[0].group)["GroupState"] == "Stable"
    wait_for("a stable group", stable)


def wait_for_coordinator(cluster):
    def loaded():
        cluster.request("FindCoordinator", 3, {"Key": "a"})
        return all(describe(cluster, group)["ErrorCode"] == NOT_FOUND for group in "abc")
    wait_for("the group coordinator", loaded)


def prepare(cluster):
    cluster.create_topic("four", 4, 1)
    cluster.create_topic("two", 2, 1)
    wait_for_coordinator(cluster)


def invalid_requests(cluster):
    member = Member(cluster, "invalid", "a")
    for fields in ({"MemberId": " "}, {"RackId": ""}, {"RebalanceTimeoutMs": -1}, {"Topology": None}, {"ActiveTasks": None},
                   {"MemberEpoch": 1}, {"MemberEpoch": -2, "Topology": None}, {"Topology": {"Subtopologies": [reading(SourceTopicRegex=["f.*"])]}}):
        assert member.send(**fields) == INVALID_REQUEST, (fields, member.response)
    for subtopology in (reading("__consumer_offsets"), reading("a b"), reading("four", StateChangelogTopics=[{"Name": "c", "Partitions": 1}]),
                        reading("four", RepartitionSourceTopics=[{"Name": "unwritten"}])):
        assert member.send(Topology={"Subtopologies": [subtopology]}) == INVALID_TOPOLOGY, (subtopology, member.response)
    assert describe(cluster, "invalid")["ErrorCode"] == NOT_FOUND
    assert member.beat().send(ActiveTasks=[{"SubtopologyId": "0", "Partitions": [4]}]) == INVALID_REQUEST
    assert member.send(TaskOffsets=[{"SubtopologyId": "0"}] * 2) == INVALID_REQUEST
    assert Member(cluster, "invalid", "b", [reading("two")]).send() == (INVALID_REQUEST if cluster[1].kind == "kafka" else TOPOLOGY_EPOCH)  # KAFKA-21370
    assert Member(cluster, "invalid", "b").send(Topology={"Epoch": 1, "Subtopologies": [reading("two")]}) == INVALID_REQUEST
    assert [Member(cluster, "invalid", name).send() for name in "bcd"] == [0, 0, 81]
    assert cluster.request("StreamsGroupTopologyDescriptionUpdate", 0, {
        "GroupId": "invalid", "MemberId": "a", "TopologyDescription": {}})["ErrorCode"] == 35


def topic_problems(cluster):
    member = Member(cluster, "missing", "a", [reading("later")]).beat()
    assert (member.epoch, member.status, member.active) == (2, {1: "Source topics later are missing."}, set())
    listed = cluster.request("ListGroups", 5, {"StatesFilter": ["not_ready"], "TypesFilter": ["streams"]})["Groups"]
    assert [(entry["GroupId"], entry["ProtocolType"], entry["GroupState"]) for entry in listed] == [("missing", "streams", "NotReady")]
    cluster.create_topic("later", 2, 1)
    settle(member)
    assert (member.epoch, member.status, member.active) == (3, {}, {"0_0", "0_1"})
    assert list(Member(cluster, "join", "a", [reading("four", "two", CopartitionGroups=[{"SourceTopics": [0, 1]}])]).beat().status) == [2]
    assert "expected 4, found 2" in Member(cluster, "store", "a", [reading("four", StateChangelogTopics=[{"Name": "two"}])]).beat().status[2]
    member = Member(cluster, "factor", "a", [reading("four", StateChangelogTopics=[{"Name": "wide", "ReplicationFactor": 9}])])
    wait_for("the creation error", lambda: "Creation failed: wide (" in member.beat().status[3])
    topology = counting("copartition")
    topology[1].update(SourceTopics=["two"], CopartitionGroups=[{"SourceTopics": [0], "RepartitionSourceTopics": [0]}])
    settle(Member(cluster, "copartition", "a", topology))
    assert [len(cluster.partitions(f"copartition-{name}")) for name in ("repartition", "changelog")] == [2, 2]


def reconciliation_and_commits(cluster):
    a, b = (Member(cluster, "moves", name).beat() for name in "ab")
    assert (a.epoch, len(a.active), b.epoch, b.active) == (2, 4, 3, set())
    assert (a.beat().epoch, a.active, b.beat().active) == (2, {"0_0", "0_1"}, set())
    assert a.commit(2, 3) == 0
    assert a.send() == 0 and a.beat().epoch == 3  # The first response is lost.
    assert b.beat().active == {"0_2", "0_3"}
    assert a.send(MemberEpoch=2, **b.owned) == FENCED
    assert [a.commit(3, 3), a.commit(2, 0), a.commit(2, 3), a.commit(4, 0)] == [0, 0, STALE_EPOCH, STALE_EPOCH]
    assert delete(cluster, "moves") == NOT_EMPTY
    response = cluster.request("OffsetDelete", 0, {"GroupId": "moves", "Topics": [{"Name": "four", "Partitions": [{}]}]})
    assert response["Topics"][0]["Partitions"][0]["ErrorCode"] == 86
    b.beat(MemberEpoch=-1, ShutdownApplication=True)
    assert list(a.beat().status) == [4] and len(a.active) == 4
    assert b.commit(3, 3) == UNKNOWN_MEMBER
    a.beat(MemberEpoch=-1)
    assert [delete(cluster, "moves") for _ in range(2)] == [0, NOT_FOUND]


def standby_tasks(cluster):
    configure(cluster, "standby", {"streams.num.standby.replicas": 1, "streams.rack.aware.assignment.tags": "zone"})
    a, b, c = (Member(cluster, "standby", name, counting("standby"), UserEndpoint={"Host": name, "Port": 80}) for name in "abc")
    wait_for("the group settings", lambda: 6 in a.beat().status)
    settle(a, b)
    assert len(a.active) == len(b.active) == 4
    assert tasks(a.owned["StandbyTasks"]) == {task for task in b.active if task.startswith("1_")} != set()
    (own,) = (entry for entry in a.beat().response["PartitionsByUserEndpoint"] if entry["UserEndpoint"]["Host"] == "a")
    assert {f"{int(entry['Topic'] != 'four')}_{p}" for entry in own["ActivePartitions"] for p in entry["Partitions"]} == a.active
    assert a.beat(EndpointInformationEpoch=a.response["EndpointInformationEpoch"]).response["PartitionsByUserEndpoint"] is None
    before = a.active, b.active
    settle(c, a, b)
    assert a.active < before[0] and b.active < before[1] and len(c.active) == 2
    offsets = [{"SubtopologyId": "1", "Partition": 0, "Offset": 7}]
    a.beat(TaskOffsets=offsets).beat(TaskEndOffsets=offsets)
    described = describe(cluster, "standby")["Members"][0]
    assert described["TaskOffsets"][0]["Offset"] == described["TaskEndOffsets"][0]["Offset"] == 7


def static_members(cluster):
    a, b = (Member(cluster, "static", name, InstanceId="i", ProcessId="p") for name in "ab")
    epoch = a.beat().epoch
    assert b.send() == 111
    again = Member(cluster, "static", "a", InstanceId="i", ProcessId="p")  # As if the response to its join was lost.
    if cluster[1].kind == "kafka":  # Listed in docs/reference/differences.md.
        assert again.send() == 111
    else:
        assert (again.beat().epoch, len(again.active)) == (epoch, 4)
    a.beat(MemberEpoch=-2, InstanceId="i")
    assert (b.beat().epoch, len(b.active)) == (epoch, 4)
    assert a.send(MemberEpoch=epoch, InstanceId="i") == 82


def timeouts(cluster):
    configure(cluster, "delayed", {"streams.initial.rebalance.delay.ms": 600000})
    configure(cluster, "silent", {"streams.session.timeout.ms": 300, "streams.heartbeat.interval.ms": 100})
    Member(cluster, "silent", "a").beat()
    wait_for("the session timeout", lambda: describe(cluster, "silent")["GroupState"] == "Empty")
    a, b = (Member(cluster, "stuck", name, RebalanceTimeoutMs=200).beat() for name in "ab")
    wait_for("the rebalance timeout", lambda: a.send() == UNKNOWN_MEMBER)
    assert len(b.beat().active) == 4
    delayed = Member(cluster, "delayed", "a").beat()
    assert (delayed.epoch, list(delayed.status), delayed.active) == (1, [5], set())


def other_group_types(cluster):
    def errors(group):
        join = {"GroupId": group, "MemberId": "x", "SubscribedTopicNames": ["absent"]}
        return [cluster.request(*request)["ErrorCode"] for request in (
            ("ShareGroupHeartbeat", 1, join), ("ConsumerGroupHeartbeat", 1, {**join, "RebalanceTimeoutMs": 1000, "TopicPartitions": []}),
            ("JoinGroup", 3, {"GroupId": group, "SessionTimeoutMs": 30000, "RebalanceTimeoutMs": 30000, "ProtocolType": "t", "Protocols": [{"Name": "p"}]}))]
    assert errors("queue") == [0, NOT_FOUND, 23]
    assert Member(cluster, "queue", "a").send() == Member(cluster, "queue", "").commit(-1, 0) == NOT_FOUND
    assert Member(cluster, "migrated", "").commit(-1, 1) == 0  # An empty classic group.
    member = Member(cluster, "migrated", "a").beat()
    assert errors("migrated") == [NOT_FOUND, NOT_FOUND, 23]
    member.beat(MemberEpoch=-1)
    assert errors("migrated") == [NOT_FOUND, NOT_FOUND, 0]
    assert Member(cluster, "migrated", "a").send() == NOT_FOUND
    (topic,) = cluster.request("OffsetFetch", 7, {"GroupId": "migrated", "Topics": None})["Topics"]
    assert [partition["PartitionIndex"] for partition in topic["Partitions"]] == [1]


def restart_during_revocation(cluster, kind):
    """The node restarts as `kind`, which must describe the group identically and continue without a new epoch."""
    group = f"to-{kind}"
    a, b = (Member(cluster, group, name, counting(group), RackId="r", ClientTags=[{"Key": "k", "Value": "v"}],
                   UserEndpoint={"Host": name, "Port": 65535}) for name in "ab")
    settle(a)
    first_epoch = a.epoch
    b.beat()
    a.beat()
    previous, before = cluster[1].kind, describe(cluster, group)
    cluster[1].stop()
    cluster[1].start(kind)
    wait_for_coordinator(cluster)
    assert b.beat().active == set()
    after = describe(cluster, group)
    for server, description in ((previous, before), (kind, after)):
        if server == "kafka":  # It omits the tasks that are being revoked (KAFKA-21182).
            assert len(tasks(description["Members"][0]["Assignment"]["ActiveTasks"])) == 4
        else:
            assert len(tasks(description["Members"][0]["Assignment"]["ActiveTasks"])) == 8
    if previous != kind:
        del before["Members"][0]["Assignment"], after["Members"][0]["Assignment"]
    assert after == before, (after, before)
    settle(a, b)
    assert (a.epoch, len(a.active), len(b.active)) == (before["GroupEpoch"], 4, 4)
    assert a.commit(first_epoch, 0) == 0


ALL = (invalid_requests, topic_problems, reconciliation_and_commits, standby_tasks, static_members, timeouts, other_group_types)


def bound(scenario, cluster, *arguments):
    def test():
        scenario(cluster, *arguments)
    test.__name__ = "_".join((cluster[1].kind, scenario.__name__, *arguments))
    return test
