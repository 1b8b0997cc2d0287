"""What Dohle and Apache Kafka must both do. run-test runs CASES against Dohle, run-interop against Kafka."""
from members import (ACCEPT, BAD_EPOCH, BAD_STATE, GAP, INVALID, NO_SESSION, REJECT, RELEASE, RENEW, Group, Member, acquired, begin, errors,
                     partitions_of)
from dohle import until


def each_offset(ranges):
    return [(offset, count) for first, last, count in ranges for offset in range(first, last + 1)]


def acknowledgement_types(client):
    for version in (1, 2):
        group = Group(client, f"types-{version}")
        a, b = Member(group, "a", version=version), Member(group, "b", version=version)
        group.produce(5, 5)
        assert (a.take(MaxRecords=3), b.take()) == ([(0, 4, 1)], [(5, 9, 1)])
        assert [b.ack((0, 4, ACCEPT)), b.ack((5, 20, ACCEPT)), a.ack((0, 4, ACCEPT), (5, 5, ACCEPT))] == [BAD_STATE, INVALID, BAD_STATE]
        assert [a.ack(bad) for bad in ((1, 0, ACCEPT), (0, 4), (0, 4, 1, 1), (0, 4, 9), (0, 4, RENEW))] == 5 * [INVALID]
        assert (a.ack((0, 4, ACCEPT, RELEASE, REJECT, GAP, RELEASE)), a.ack((2, 2, ACCEPT)), a.ack((0, 0, ACCEPT))) == (0, BAD_STATE, 0)
        assert b.take() == [(1, 1, 2), (4, 4, 2)]
        (result,) = partitions_of(b.fetch((1, 1, ACCEPT), (4, 9, ACCEPT)))
        assert (result["AcknowledgeErrorCode"], result["AcquiredRecords"], group.finished()) == (0, [], 10)


def acquire_modes_and_the_lock_limit(client):
    group = Group(client, "modes", {"share.partition.max.record.locks": 100})
    a, b = Member(group, "a"), Member(group, "b")
    group.produce(5, 15, 10, 60, 20, 5)
    assert a.take(MaxRecords=10, BatchSize=2) == [(0, 4, 1), (5, 19, 1)]
    assert [a.take(MaxRecords=n, ShareAcquireMode=1) for n in (4, 6)] == [[(20, 23, 1)], [(24, 29, 1)]]
    assert (a.take(MaxBytes=1), a.take(), acquired(b.fetch())) == ([(30, 89, 1)], [(90, 109, 1)], [])
    b.send("ShareFetch", MaxWaitMs=600000)
    assert (a.ack((0, 19, ACCEPT)), acquired(b.receive())) == (0, [(110, 114, 1)])


def locks_expire_up_to_the_delivery_limit(client):
    group = Group(client, "expiry", {"share.record.lock.duration.ms": 1000, "share.delivery.count.limit": 2})
    a, b = Member(group, "a"), Member(group, "b")
    group.produce(3)
    assert (a.take(), b.take(), a.fetch()["AcquisitionLockTimeoutMs"]) == ([(0, 2, 1)], [(0, 2, 2)], 1000)
    until(lambda: group.finished() == 3, "the records to be archived")
    assert acquired(a.fetch()) == []


def failing_records_are_isolated(client):
    group = Group(client, "poison")
    a, seen = Member(group, "a"), []
    group.produce(8)
    for _ in range(6):
        seen += a.take()
        assert a.ack((*seen[-1][:2], RELEASE)) == 0
    assert seen == [(0, 7, 1), (0, 7, 2), (0, 7, 3), (0, 3, 4), (0, 0, 5), (1, 1, 5)], seen


def renewal(client):
    for enabled, error in (("true", 0), ("false", BAD_STATE)):
        group = Group(client, f"renew-{enabled}", {"share.renew.acknowledge.enable": enabled})
        a = Member(group, "a")
        group.produce(2)
        assert (a.take(), a.ack((0, 1, RENEW), IsRenewAck=True), a.fetch(IsRenewAck=True)["ErrorCode"]) == ([(0, 1, 1)], error, INVALID)
        (result,) = partitions_of(a.fetch((0, 1, RENEW), IsRenewAck=True, MaxBytes=0, MinBytes=0, MaxRecords=0))
        assert (result["AcknowledgeErrorCode"], a.ack((0, 1, ACCEPT))) == (error, 0)


def sessions(client):
    group = Group(client, "sessions")
    a, b, c = (Member(group, name) for name in "abc")
    group.produce(4)
    assert [a.fetch(ShareSessionEpoch=e)["ErrorCode"] for e in (1, -1)] + [a.ack()] == [NO_SESSION, NO_SESSION, BAD_EPOCH]
    assert [r["ErrorCode"] for r in (a.fetch((0, 0, ACCEPT)), a.fetch(MemberId=""), a.fetch(MemberId=37 * "m"), a.fetch(GroupId=None))] == 4 * [INVALID]
    assert (a.take(), a.fetch(ShareSessionEpoch=999)["ErrorCode"], a.fetch()["Responses"]) == ([(0, 3, 1)], BAD_EPOCH, [])
    assert (a.ack((0, 0, ACCEPT), ShareSessionEpoch=-1), b.take(), a.ack()) == (0, [(1, 3, 2)], NO_SESSION)
    assert acquired(c.fetch()) == []
    b.connection.close()
    assert c.take() == [(1, 3, 3)]
    c.fetch(ForgottenTopicsData=[{"TopicId": group.topic_id, "Partitions": [0]}])
    group.produce(1)
    assert acquired(c.fetch()) == []
    unknown = [{"TopicId": topic, "Partitions": [{"PartitionIndex": 9}]} for topic in (group.topic_id, 16 * b"x")]
    assert sorted(errors(c.fetch(Topics=unknown, MaxWaitMs=600000))) == [0, 3, 100]


def prepare_to_wait(member, idle):
    """Lets an empty fetch expire, so that Kafka's next one reacts only to the writes.

    Kafka reads the log to locate a new fetch offset, and responds with that read if enough bytes have arrived just after it. It also keeps the
    partitions locked for a moment after the response, and misses a write in that time. One thread ends all expired fetches, so that of `idle`,
    which has another topic, ends after the locks are released."""
    assert [acquired(member.fetch(MaxWaitMs=500)), acquired(idle.fetch(MaxWaitMs=1))] == [[], []]


def several_partitions(client):
    group = Group(client, "several")
    a, idle = Member(group, "a", (0, 1, 2)), Member(Group(client, "idle"), "several")
    for partition in range(3):
        prepare_to_wait(a, idle)
        a.send("ShareFetch", MaxWaitMs=600000)
        group.produce(1, partition=partition, value=20000 * b"x")
        assert [(p["PartitionIndex"], 20000 * b"x" in p["Records"]) for p in partitions_of(a.receive()) if p["Records"]] == [(partition, True)]
    for partition in range(3):
        group.produce(9, partition=partition)
    assert [a.take(MaxRecords=2, ShareAcquireMode=1) for _ in range(3)] == 3 * [[(1, 2, 1)]], "partitions take turns"
    assert (a.take(), a.ack((0, 9, ACCEPT)), [group.finished(p) for p in range(3)]) == (3 * [(3, 9, 1)], 0, 3 * [10])


def minimum_bytes(client):
    group = Group(client, "minimum")
    a = Member(group, "a")
    group.produce(1)
    assert a.take() == [(0, 0, 1)]
    prepare_to_wait(a, Member(Group(client, "quiet"), "minimum"))
    a.send("ShareFetch", MaxWaitMs=600000, MinBytes=1000)
    group.produce(1, 1, value=600 * b"x")
    response = a.receive()
    assert acquired(response) == [(1, 2, 1)], response


def start_offsets(client):
    for reset, first in (("earliest", 0), ("by_duration:PT1H0.5S", 2)):
        group = Group(client, reset[:8], {"share.auto.offset.reset": reset}, start=-1)
        group.produce(2, age_ms=7200000)
        group.produce(2, age_ms=1800000)
        a = Member(group, "a")
        assert (a.take(), a.ack((first, 3, RELEASE))) == ([(first, 3, 1)], 0)
        deletion = {"Topics": [{"Name": group.name, "Partitions": [{"PartitionIndex": 0, "Offset": 3}]}], "TimeoutMs": 60000}
        assert (errors(client.ask("DeleteRecords", 2, deletion)), a.take()) == ([0], [(3, 3, 2)])


def read_committed(client):
    group = Group(client, "committed", {"share.isolation.level": "read_committed"})
    p, a = begin(client, "committed", group.name), Member(group, "a")
    assert [p.send("a"), p.end(False), p.send("b"), p.end(True), p.send("c"), p.end(False), p.send("open")] == 7 * [0]
    assert [offset for offset, _ in each_offset(a.take())] == [1, 2, 3, 5]
    assert (p.end(True), a.take()) == (0, [(6, 7, 1)])


def dead_letters(client):
    for copy in (True, False):
        topic = f"dlq.{copy}"
        group = Group(client, f"dead-{copy}", {
            "errors.deadletterqueue.topic.name": topic, "errors.deadletterqueue.copy.record.enable": copy, "share.delivery.count.limit": 2})
        a = Member(group, "a")
        group.produce(3, value=b"payload")
        assert (a.take(), a.ack((0, 2, ACCEPT, REJECT, RELEASE)), a.take(), a.ack((2, 2, RELEASE))) == ([(0, 2, 1)], 0, [(2, 2, 2)], 0)
        until(lambda topic=topic: client.fetch(topic, 0)["HighWatermark"] == 2, "two dead letters")
        data = client.fetch(topic, 0)["Records"]
        for text in (b"errors.offset\x021", b"errors.offset\x022", b"errors.delivery.count\x022", b"rejected by client.", b"exceeded the threshold."):
            assert data.count(text) == 1, (text, data)
        assert (data.count(b"k1\x0epayload"), data.count(b"payload"), data.count(group.name.encode())) == (copy, 2 * copy, 4)


def share_coordinator(client):
    group = Group(client, "coordinator", start=None)

    def call(verb, partition=0, **fields):
        return group.state(f"{verb}ShareGroupState", partition, **fields)["ErrorCode"]

    def write(start, complete, *batches):
        names = ("FirstOffset", "LastOffset", "DeliveryState", "DeliveryCount")
        assert call("Write", StateEpoch=2, LeaderEpoch=5, StartOffset=start, DeliveryCompleteCount=complete,
                    StateBatches=[dict(zip(names, one, strict=True)) for one in batches]) == 0
        stored = group.state("ReadShareGroupState", LeaderEpoch=5)["StateBatches"]
        return group.finished(), [tuple(one[name] for name in names) for one in stored]

    assert (call("Read"), call("Write"), call("Delete"), call("Initialize", 9), group.finished()) == (INVALID, INVALID, 0, 3, -2)
    assert (call("Initialize", StateEpoch=2), call("Read", LeaderEpoch=5), call("Read", LeaderEpoch=4)) == (0, 0, 74)
    assert (call("Write", StateEpoch=2, LeaderEpoch=4), call("Write", StateEpoch=1, LeaderEpoch=5), call("Initialize", StateEpoch=1)) == (74, 124, 124)
    assert write(100, 4, (105, 115, 0, 1), (90, 110, 0, 1)) == (104, [(100, 115, 0, 1)])
    assert write(90, 9, (110, 111, 2, 1)) == (104, [(100, 109, 0, 1), (110, 111, 2, 1), (112, 115, 0, 1)])
    assert write(111, 1, (111, 120, 0, 1)) == (112, [(111, 111, 2, 1), (112, 120, 0, 1)])
    assert (call("Delete"), call("Read", LeaderEpoch=5)) == (0, INVALID)
    assert errors(client.ask("FindCoordinator", 6, {"KeyType": 2, "CoordinatorKeys": ["g", "g:x:0"]})) == 2 * [INVALID]


def join(group):
    def assigned():
        response = group.ask("ShareGroupHeartbeat", 1, GroupId=group.name, MemberId="m", SubscribedTopicNames=[group.name])
        return response["Assignment"]["TopicPartitions"]
    assert sorted(until(assigned, "an assignment")[0]["Partitions"]) == [0, 1, 2]


def leave(group):
    assert group.ask("ShareGroupHeartbeat", 1, GroupId=group.name, MemberId="m", MemberEpoch=-1)["ErrorCode"] == 0


def offsets(group, topics=None):
    """(start offset, lag) by partition."""
    response = group.ask("DescribeShareGroupOffsets", 1, Groups=[{"GroupId": group.name, "Topics": topics}])
    assert not any(errors(response)), response
    return {p["PartitionIndex"]: (p["StartOffset"], p["Lag"]) for topic in response["Groups"][0]["Topics"] for p in topic["Partitions"]}


def administration(client):
    group = Group(client, "admin", start=None)

    def alter(partition, topic=group.name):
        topics = [{"TopicName": topic, "Partitions": [{"PartitionIndex": partition, "StartOffset": 7}]}]
        return max(errors(group.ask("AlterShareGroupOffsets", 0, GroupId=group.name, Topics=topics)))

    def delete(topic=group.name):
        return max(errors(group.ask("DeleteShareGroupOffsets", 0, GroupId=group.name, Topics=[{"TopicName": topic}])))

    def delete_group():
        return max(errors(group.ask("DeleteGroups", 2, GroupsNames=[group.name])))

    named = [{"TopicName": group.name, "Partitions": [0]}, {"TopicName": "missing", "Partitions": [1]}]
    group.produce(10)
    assert (offsets(group), offsets(group, named), delete()) == ({}, {0: (-1, -1), 1: (-1, -1)}, 69)
    join(group)
    assert (alter(0), delete(), delete_group()) == (68, 68, 68)
    leave(group)
    assert (alter(0), alter(9), alter(0, "missing"), offsets(group)) == (0, 3, 3, {0: (7, 3), 1: (-1, -1), 2: (-1, -1)})
    a = Member(group, "a")
    assert (a.take(), a.ack((8, 8, ACCEPT)), offsets(group)[0]) == ([(7, 9, 1)], 0, (7, 2))
    assert (delete("missing"), delete(), delete(), offsets(group), group.finished()) == (3, 0, 3, {}, -2)
    assert (alter(0), delete_group(), delete_group(), group.finished()) == (0, 0, 69, -2)
    assert (alter(1), list(offsets(group)), delete_group()) == (0, [1], 0), "a missing group is created"


def leave_in_flight(client, name):
    """In each partition: 0-1 and 4 accepted, 2 released, 3 rejected, 5 held."""
    group = Group(client, name, {"share.auto.offset.reset": "earliest"}, start=None)
    join(group)
    members = [Member(group, f"a{p}", (p,)) for p in range(3)]
    for p, a in enumerate(members):
        group.produce(6, partition=p)
        assert (a.take(), a.ack((0, 4, ACCEPT, ACCEPT, RELEASE, REJECT, ACCEPT))) == ([(0, 5, 1)], 0)
    return members


def finish_in_flight(members):
    group = members[0].group
    for p, a in enumerate(members):
        a.connection.close()
        b = Member(group, f"b{p}", (p,))
        seen = dict(each_offset(b.take()))
        if 5 not in seen:
            seen.update(each_offset(b.take()))
        assert (sorted(seen), seen[2], b.ack((2, 2, ACCEPT), (5, 5, ACCEPT))) == ([2, 5], 2, 0), seen
    assert [lag for _, lag in offsets(group).values()] == [0, 0, 0]


CASES = (acknowledgement_types, acquire_modes_and_the_lock_limit, locks_expire_up_to_the_delivery_limit, failing_records_are_isolated, renewal,
         sessions, several_partitions, minimum_bytes, start_offsets, read_committed, dead_letters, share_coordinator, administration)
