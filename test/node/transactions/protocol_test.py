"""What Dohle and Apache Kafka must both do. run-test runs CASES against Dohle, run-interop against Kafka."""
import random
from copy import copy

import kmsg
from client import (ABORTABLE, BAD_MAPPING, BAD_STATE, FENCED, GROUP, NOT_FOUND, OLD_EPOCH, OUT_OF_ORDER, UNSTABLE, Producer, begin, errors,
                    fetch_request, split)
from dohle import until


def older_versions(client):
    for version in range(5):
        p = begin(client, f"older-{version}", version=version)
        assert (p.epoch, p.end(True, version), p.end(False, version)) == (0, BAD_STATE, BAD_STATE)
        for commit in (True, False):
            assert p.add(0, 1, version=min(version, 3)) == [0, 0]
            assert (p.send("a", version=3 + 2 * version), p.add_offsets(version), p.commit_offset(7 + commit, version)) == (0, 0, 0)
            assert client.offset(p.topic, p.topic) == (UNSTABLE, -1)
            assert (p.end(commit, version), p.end(commit, version), p.end(not commit, version)) == (0, 0, BAD_STATE)
            assert client.offset(p.topic, p.topic) == (0, 8)
        assert [client.log(p.topic, i) for i in range(3)] == [["a", "COMMIT", "(a)", "ABORT"], ["COMMIT", "ABORT"], []]
        begin(client, p.name, p.topic)
        fenced = OLD_EPOCH if version < 2 else FENCED
        assert (p.add(0, version=min(version, 3)), p.add_offsets(version), p.end(True, version)) == ([fenced], fenced, fenced)


def an_epoch_per_transaction(client):
    p = begin(client, "epochs")
    assert (p.end(False), p.epoch) == (0, 1)
    assert (p.send("a"), p.send("a", skip=-1), p.send("b", 1, 13), p.commit_offset(5, 6)) == (0, 0, 0, 0)
    assert client.log(p.topic) == [] and client.offset(p.topic, p.topic, stable=False) == (0, -1)
    late = copy(p)
    assert (p.end(True), p.epoch, copy(late).end(True), late.end(False), late.end(True, 4)) == (0, 2, 0, BAD_STATE, FENCED)
    assert p.send("c") == 0
    assert (late.end(True), late.end(False)) == (FENCED, FENCED), "a delayed EndTxn must not end the next transaction"
    assert [late.send("late", i) for i in range(3)] + [late.commit_offset(9)] == 4 * [OLD_EPOCH]
    assert p.end(False) == 0
    assert [client.log(p.topic, i) for i in range(3)] == [["a", "COMMIT", "(c)", "ABORT"], ["b", "COMMIT"], []]
    assert client.offset(p.topic, p.topic) == (0, 5)


def invalid_requests(client):
    p = begin(client, "invalid")
    assert [p.init(TransactionTimeoutMs=ms) for ms in (0, 900001)] == [50, 50]
    assert (p.init(TransactionalId=""), p.init(ProducerId=1), p.init(6, Enable2Pc=True), p.init(6, KeepPreparedTxn=True)) == (42, 42, 53, 35)
    assert p.add(0, 9) == [55, 3]
    assert p.add(Topics=[{"Name": "__transaction_state", "Partitions": [0]}]) == [29]
    assert (p.add(0, ProducerId=p.id + 1), p.add(0, TransactionalId="")) == ([BAD_MAPPING], [42])
    assert p.commit_offset(1, Topics=[{"Name": "missing", "Partitions": [{}]}]) == 3
    assert p.commit_offset(1, 6, Topics=[{"TopicId": 16 * b"x", "Partitions": [{}]}]) == 100
    assert p.commit_offset(1, GroupId="") == 24
    unknown = copy(p)
    unknown.name = "unknown"
    assert (unknown.end(True), unknown.send("a"), unknown.describe()["ErrorCode"]) == (BAD_MAPPING, BAD_MAPPING, NOT_FOUND)
    assert (p.state(), p.describe()["ProducerEpoch"], client.fetch(p.topic, 0)["HighWatermark"]) == ("Empty", 0, 0)


def verification(client):
    p = begin(client, "verification")
    assert p.add(0) == [0] and p.add(0, 1, version=4, VerifyOnly=True) == [0, ABORTABLE]
    assert (p.send("a", 1, 10), p.send("a", 1, 11), p.commit_offset(1, 3), p.commit_offset(1, 4)) == 2 * (BAD_STATE, ABORTABLE)
    assert p.add(1) == [0] and p.send("b", 1, 11, skip=1) == OUT_OF_ORDER, "it must not overtake the batch that failed"
    assert (p.send("a", 2, 12, skip=3), p.send("a", 0, 11, skip=3)) == (OUT_OF_ORDER, 0)
    assert p.send("plain", 0, 11, attributes=0) == BAD_STATE
    assert (p.end(False, 4), p.send("late", 0, 11)) == (0, ABORTABLE)
    assert client.fetch(p.topic, 0)["HighWatermark"] == len(client.log(p.topic)) == 2


def fencing_and_timeouts(client):
    for level in (0, 1, 2):
        client.set_level(level)
        old = begin(client, f"fencing-{level}")
        assert (old.add(0), old.send("a", version=11)) == ([0], 0)
        new = begin(client, old.name, old.topic, TransactionTimeoutMs=1)
        assert (new.id, new.epoch, client.log(old.topic)) == (old.id, 2, ["(a)", "ABORT"])
        assert (old.send("b", version=11), old.end(True, 4), old.init(**old.identity()), old.init(3, **old.identity())) == (OLD_EPOCH, FENCED, FENCED, OLD_EPOCH)
        assert new.add(1) == [0]
        until(lambda new=new: new.state() == "CompleteAbort", "the timeout")
        assert (new.describe()["ProducerEpoch"], new.end(True, 4), client.log(old.topic, 1)) == (3, FENCED, ["ABORT"])


def markers(client):
    p = begin(client, "markers")
    assert [p.send("a", i) for i in range(3)] == [0, 0, 0]
    for i in (0, 1):
        assert [p.marker(epoch, 2, partition=i) for epoch in (0, 1, 1, 0)] == [OLD_EPOCH, 0, 0, OLD_EPOCH]
    assert [p.marker(0, 0, coordinator, 2) for coordinator in (1, 2, 1)] == [0, 0, 52]
    assert p.marker(1, 2, partition=9) == 3
    assert [client.log(p.topic, i) for i in range(3)] == 3 * [["(a)", "ABORT", "ABORT"]]
    twice = [{"ProducerId": 999999, "Topics": [{"Name": p.topic, "PartitionIndexes": [i]}]} for i in (0, 1)]
    assert [errors(result) for result in client.ask("WriteTxnMarkers", 1, {"Markers": twice})["Markers"]] == [[0, 0]]


def group_members(client):
    p = begin(client, "members")
    assert [p.commit_offset(1, version, GenerationIdOrMemberEpoch=3, MemberId="m") for version in (5, 6)] == [22, 69]
    epoch = client.ask("ConsumerGroupHeartbeat", 1, {
        "GroupId": p.topic, "MemberId": "m", "RebalanceTimeoutMs": 60000, "SubscribedTopicNames": [p.topic], "TopicPartitions": []})["MemberEpoch"]
    assert [p.commit_offset(1, version, GenerationIdOrMemberEpoch=epoch + 1, MemberId="m") for version in (5, 6)] == [22, 113]
    assert [p.commit_offset(2, GenerationIdOrMemberEpoch=epoch, MemberId=member) for member in "xm"] == [25, 0]
    assert (p.commit_offset(3), p.end(True), client.offset(p.topic, p.topic)) == (0, 0, (0, 3))
    member = client.ask("JoinGroup", 3, {"GroupId": "classic", "SessionTimeoutMs": 60000, "RebalanceTimeoutMs": 60000, "ProtocolType": "x",
                                         "Protocols": [{"Name": "x", "Metadata": b""}]})["MemberId"]
    assert [p.commit_offset(4, GroupId="classic", GenerationIdOrMemberEpoch=generation, MemberId=member) for generation in (2, 1)] == [22, 0]
    assert (p.commit_offset(5, GroupId="classic"), p.end(True), client.offset("classic", p.topic)) == (0, 0, (0, 5))


def listing_and_batches(client):
    client.create("list")
    producers = [begin(client, f"list-{i}", "list") for i in range(6)]
    names = [p.name for p in producers]

    def listed(version=2, **filters):
        response = client.ask("ListTransactions", version, filters)
        return sorted(t["TransactionalId"] for t in response["TransactionStates"] if t["TransactionalId"] in names)

    additions = [{**p.identity(), "Topics": [{"Name": "list", "Partitions": [2, 0]}]} for p in producers[:4]]
    assert errors(client.ask("AddPartitionsToTxn", 5, {"Transactions": additions})) == 9 * [0]
    assert listed(0) == names and listed(StateFilters=["Ongoing", "x"]) == names[:4] and listed(StateFilters=["x"]) == []
    assert listed(ProducerIdFilters=[producers[5].id, producers[1].id]) == listed(TransactionalIdPattern="list-[15]") == names[1::4]
    assert listed(TransactionalIdPattern="list") == [] and listed(1, DurationFilter=3600000) == names[4:]
    assert client.ask("ListTransactions", 2, {"TransactionalIdPattern": "("})["ErrorCode"] == 128
    assert client.ask("ListTransactions", 0, {"StateFilters": ["Dead", "x"]})["UnknownStateFilters"] == ["x"]
    described = client.ask("DescribeTransactions", 0, {"TransactionalIds": [*names, ""]})["TransactionStates"]
    assert errors(described) == 6 * [0] + [42]
    assert [[sorted(t["Partitions"]) for t in one["Topics"]] for one in described] == 4 * [[[0, 2]]] + 3 * [[]]


def pipelined_writes_and_a_waiting_fetch(client):
    p = begin(client, "pipelined")
    with kmsg.Connection(client.port, 60) as writer, kmsg.Connection(client.port, 60) as reader:
        reader.send("Fetch", 12, {**fetch_request(p.topic, 0, 0), "MinBytes": 1, "MaxWaitMs": 600000})
        for i in range(15):
            writer.send("Produce", 12, p.produce_request(str(i), i % 3, i // 3))
        assert [errors(writer.receive()) for _ in range(15)] == 15 * [[0]] and p.end(True) == 0
        fetched = split(reader.receive()["Responses"][0]["Partitions"][0]["Records"])
        assert [value for _, _, value in fetched] == ["0", "3", "6", "9", "12", "COMMIT"]


def a_deleted_topic(client):
    p = begin(client, "deleted")
    assert p.send("a") == 0 and errors(client.ask("DeleteTopics", 5, {"TopicNames": [p.topic], "TimeoutMs": 60000})) == [0]
    assert (p.end(True), p.state()) == (0, "CompleteCommit")


CASES = [older_versions, an_epoch_per_transaction, invalid_requests, verification, fencing_and_timeouts, markers, group_members,
         listing_and_batches, pipelined_writes_and_a_waiting_fetch, a_deleted_topic]


def random_transcript(client, seed, steps, is_kafka):
    """Requests in any order, of any version, some with a stale epoch: each result, the state after it, and the logs."""
    draw, p = random.Random(seed), begin(client, f"random-{seed}")
    client.coordinator(GROUP, p.topic)
    newer = 2 if client.level() == 2 else 0  # At level 0, Kafka cannot store what these versions do.
    for step in range(steps):
        stale = draw.random() < 0.25 and p.epoch > 0
        sender = copy(p) if stale else p
        sender.epoch -= stale
        # Kafka lets a stale InitProducerId abort an ongoing transaction; see docs/reference/differences.md.
        resume = sender.identity() if draw.random() < 0.7 and not (stale and p.state() == "Ongoing") else {}
        method, arguments, fields = draw.choice([
            (Producer.init, (draw.randint(3, 5),), resume),
            (Producer.add, (draw.randrange(3),), {"version": draw.randint(0, 3 + newer)}),
            (Producer.add_offsets, (draw.randint(0, 4),), {}),
            (Producer.commit_offset, (step, draw.randint(0, 4 + newer)), {}),
            *2 * [(Producer.send, (str(step), draw.randrange(3), draw.randint(10, 11 + newer)), {})],
            *2 * [(Producer.end, (draw.random() < 0.5, draw.choice([1, 4] + newer * [5])), {})]])
        # Kafka 4.4.0 does not commit an empty transaction (KAFKA-21181).
        if (method, arguments) == (Producer.end, (True, 5)) and not stale and p.state() != "Ongoing":
            continue
        result = method(sender, *arguments, **fields)
        now = p.describe()
        # Only Dohle fences the commit of an aborted transaction; see docs/reference/differences.md.
        if is_kafka and stale and (method, arguments, result, now["TransactionState"]) == (Producer.end, (True, 5), BAD_STATE, "CompleteAbort"):
            result = FENCED
        yield (step, method.__name__, arguments, stale, result, sender.epoch, now["TransactionState"], now["ProducerEpoch"],
               now["TransactionStartTimeMs"] < 0, sorted((t["Topic"], sorted(t["Partitions"])) for t in now["Topics"]), client.offset(p.topic, p.topic))
        p.epoch = now["ProducerEpoch"]
    yield [client.log(p.topic, i) for i in range(3)]


def leave_open(client, topic):
    """Three transactions with records and offsets: one committed and two open. Returns the latter's producers."""
    producers = [begin(client, f"{topic}-{i}", topic) for i in range(3)]
    for i, p in enumerate(producers):
        assert [p.send(str(i), partition) for partition in range(3)] + [p.commit_offset(i)] == 4 * [0]
        assert i > 0 or p.end(True) == 0
    return producers[1:]


def finish_open(client, producers):
    """After a restart or failover, the first continues and commits, and the second is fenced."""
    kept, fenced = producers
    kept.client = fenced.client = client
    assert (kept.state(), client.offset(kept.topic, kept.topic), client.offset(kept.topic, kept.topic, False)) == ("Ongoing", (UNSTABLE, -1), (0, 0))
    assert [kept.send("3", partition) for partition in range(3)] == [0, 0, 0]
    assert client.log(kept.topic) == ["0", "COMMIT"] and kept.end(True) == 0
    assert begin(client, fenced.name, fenced.topic).id == fenced.id and fenced.end(True) == FENCED
    logs = [client.log(kept.topic, i) for i in range(3)]
    assert logs == 3 * [["0", "COMMIT", "1", "(2)", "3", "COMMIT", "ABORT"]], logs
    assert client.offset(kept.topic, kept.topic) == (0, 1)
