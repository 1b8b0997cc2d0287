"""Seeded traffic for both nodes: what they respond, when they wait, whom they throttle, and what that costs them."""
import contextlib
import ctypes
import random
import select
import tempfile
import time
from pathlib import Path

import node_http
import state
import tiering
import topic_calls
from batches import Batch, batch, split
from cases import Ref
from dohle import SEED, Suite
from pair import SHARDS, Pair, errors_of
from tier_stores import Folder

PARTITIONS = 20
SIZES = [1, 1, 100, 100, 3000, 20_000]  # The largest is sent from the file, the others are copied.
BATCHES = {size: batch(values=[bytes(size)]) for size in set(SIZES)}
SLOW_BATCH = batch(values=[b"%d," % (i % 7) * 100 for i in range(3000)], compress="gzip")  # Takes milliseconds to validate.
WAIT_MS, NEVER_MS = 200, 600_000
TURNS_MAX = 400  # Of all event loops during one wait. A node that spins makes thousands.
WINDOW_S = 600  # So long that the time that a test takes does not change a quota's allowance.
ADMIN = ("broker", "admin", 0)


def cpu_seconds(node):
    """The processor time of all its threads so far."""
    clock = ctypes.c_int()
    assert ctypes.CDLL(None).clock_getcpuclockid(node.process.pid, ctypes.byref(clock)) == 0
    return time.clock_gettime(clock.value)


class Topic:
    """A topic on both nodes, and the sizes of its batches. Each batch has one record."""

    def __init__(self, pair, name, partitions=PARTITIONS, configs=None):
        self.pair, self.name, self.id = pair, name, Ref(f"id of {name}")
        self.sizes = [[] for _ in range(partitions)]
        pair.define(self.id.name, [response["Topics"][0]["TopicId"] for response in pair.until(*topic_calls.create(name, partitions, configs))])
        pair.until(*topic_calls.list_offsets(name, range(partitions), -1))

    def produce(self, partitions, records):
        responses = self.pair.compare(*topic_calls.produce(self.name, dict.fromkeys(partitions, records), acks=-1))
        assert errors_of(responses) == {0}, responses
        for partition in partitions:
            self.sizes[partition].append(len(records))

    def produce_some(self, chance):
        self.produce(chance.sample(range(len(self.sizes)), chance.randint(1, 4)), BATCHES[chance.choice(SIZES)])

    def wanted(self, positions):
        """`positions` maps a partition to its offset and its limit."""
        partitions = [{"Partition": p, "FetchOffset": offset, "PartitionMaxBytes": limit} for p, (offset, limit) in positions.items()]
        return [{"Topic": self.name, "TopicId": self.id, "Partitions": partitions}] if partitions else []

    def random_positions(self, chance, most):
        return {p: (chance.randint(0, len(self.sizes[p])), chance.choice([1, 300, 5000, 30_000, 1 << 20]))
                for p in chance.sample(range(len(self.sizes)), chance.randint(1, most))}

    def available(self, positions):
        return sum(min(sum(self.sizes[p][offset:]), limit) for p, (offset, limit) in positions.items())


def entries(response):
    return [partition for topic in response["Responses"] for partition in topic["Partitions"]]


def counters(pair, name):
    return [node_http.metric_sum(side.node, name) for side in pair.sides]


def assert_waits(pair, api, version, request, slot=None):
    """Both nodes respond no earlier than WAIT_MS, and sleep until then. Returns the responses."""
    key, turns, began = ("broker", "admin", next(pair.slots) if slot is None else slot), counters(pair, "turns_total"), time.monotonic()
    for side in pair.sides:
        side.send(key, api, version, {**request, "MaxWaitMs": WAIT_MS})
    select.select([side.link(key).socket for side in pair.sides], [], [], 60)
    waited_ms = (time.monotonic() - began) * 1000
    responses = [side.receive(key) for side in pair.sides]
    turns = [after - before for before, after in zip(turns, counters(pair, "turns_total"), strict=True)]
    assert waited_ms >= WAIT_MS - 2, f"{api} v{version} waited {waited_ms:.0f} ms: {request}"
    assert max(turns) < TURNS_MAX, f"{api} v{version} took {turns} loop iterations: {request}"
    return responses


class Traffic:
    def __init__(self, pair):
        self.pair = pair
        state.start_coordinators(pair)

    def test_seeded_fetches(self):
        chance, topic = random.Random(f"{SEED} fetches"), Topic(self.pair, "fetches")
        for _ in range(250):
            topic.produce_some(chance)
            request = {"MaxBytes": chance.choice([0, 200, 4000, 25_000, 70_000, 1 << 24]), "SessionEpoch": -1,
                       "Topics": topic.wanted(topic.random_positions(chance, PARTITIONS))}
            assert errors_of(self.pair.compare("Fetch", chance.randint(0, 18), request)) == {0}
        self.pair.assert_equal()

    def test_seeded_sessions(self):
        """A consumer that follows its responses, and sometimes seeks, adds or forgets partitions."""
        chance, topic = random.Random(f"{SEED} sessions"), Topic(self.pair, "sessions")
        for version in (7, 12, 13, 18):
            positions = dict.fromkeys(range(PARTITIONS), (0, 30_000))
            changed, consumed = dict(positions), 0
            state.define(self.pair, "session", 0)
            for epoch in range(120):
                forgotten = [p for p in list(positions)[1:] if p not in changed and chance.random() < 0.02]
                request = {"SessionId": Ref("session"), "SessionEpoch": epoch, "MaxBytes": chance.choice([200, 25_000, 1 << 24, 1 << 24]),
                           "Topics": topic.wanted(changed), "ForgottenTopicsData": [{"Topic": topic.name, "TopicId": topic.id, "Partitions": forgotten}]}
                responses = self.pair.compare("Fetch", version, request)
                self.pair.assert_equal()
                assert errors_of(responses) == {0} and responses[0]["SessionId"] != 0, responses
                state.learn(self.pair, responses, session="SessionId")
                changed = topic.random_positions(chance, 2) if chance.random() < 0.15 else {}
                for entry in entries(responses[0]):
                    if offsets := [record.offset for raw in split(entry["Records"] or b"", 12) for record in Batch(raw).records()]:
                        changed[entry["PartitionIndex"]] = offsets[-1] + 1, positions[entry["PartitionIndex"]][1]
                        consumed += len(offsets)
                positions = {p: position for p, position in positions.items() if p not in forgotten} | changed
                if chance.random() < 0.5:
                    topic.produce_some(chance)
            assert consumed > 50, consumed

    def test_min_bytes_counts_what_is_available_on_all_shards(self):
        chance, topic = random.Random(f"{SEED} waits"), Topic(self.pair, "waits")
        for _ in range(10):
            topic.produce(range(PARTITIONS), BATCHES[100])
        for version in (0, 2, 3, 4, 11, 13, 18, *chance.choices(range(19), k=5)):
            positions = {p: (chance.randint(0, 9), chance.choice([400, 1 << 20])) for p in chance.sample(range(PARTITIONS), 12)}
            request = {"MaxBytes": 1 << 24, "SessionEpoch": -1, "Topics": topic.wanted(positions)}
            enough = self.pair.compare("Fetch", version, {**request, "MinBytes": topic.available(positions), "MaxWaitMs": NEVER_MS})
            late = assert_waits(self.pair, "Fetch", version, {**request, "MinBytes": topic.available(positions) + 1})
            assert [entries(response) for response in late] == [entries(response) for response in enough]
        self.pair.assert_equal()

    def test_only_one_batch_counts_beyond_its_partitions_limit(self):
        """Only the first batch of a response may exceed the limit."""
        topic, size = Topic(self.pair, "oversize", SHARDS), len(BATCHES[3000])
        topic.produce(range(SHARDS), BATCHES[3000])
        request = {"MaxBytes": 1 << 24, "SessionEpoch": -1, "Topics": topic.wanted(dict.fromkeys(range(SHARDS), (0, 10)))}
        available = size + 10 * (SHARDS - 1)
        for _ in range(2):
            self.pair.compare("Fetch", 18, {**request, "MinBytes": available, "MaxWaitMs": NEVER_MS})
            assert_waits(self.pair, "Fetch", 18, {**request, "MinBytes": available + 1})
        self.pair.assert_equal()

    def test_a_record_on_any_shard_ends_the_wait(self):
        topic, key = Topic(self.pair, "wakes"), ("broker", "admin", SHARDS)
        opened = self.pair.exchange(key, "Fetch", 18, {"SessionEpoch": 0, "Topics": topic.wanted(dict.fromkeys(range(PARTITIONS), (0, 1000)))})
        state.learn(self.pair, opened, session="SessionId")
        for partition in range(PARTITIONS):
            request = {"SessionId": Ref("session"), "SessionEpoch": partition + 1, "MinBytes": 1, "MaxWaitMs": NEVER_MS,
                       "Topics": topic.wanted({partition - 1: (1, 1000)} if partition else {})}
            for side in self.pair.sides:
                side.send(key, "Fetch", 18, request)
            topic.produce([partition], BATCHES[1])
            for side in self.pair.sides:
                assert [entry["PartitionIndex"] for entry in entries(side.receive(key)) if entry["Records"]] == [partition]

    def test_idle_partitions_of_a_session_cost_no_messages(self):
        topic, fetches = Topic(self.pair, "idle", 64), 50
        opened = self.pair.exchange(ADMIN, "Fetch", 18, {"SessionEpoch": 0, "Topics": topic.wanted(dict.fromkeys(range(64), (0, 1000)))})
        state.learn(self.pair, opened, session="SessionId")
        before = counters(self.pair, "letters_total")
        for epoch in range(1, fetches + 1):
            responses = self.pair.exchange(ADMIN, "Fetch", 18, {"SessionId": Ref("session"), "SessionEpoch": epoch, "Topics": topic.wanted({0: (0, 1000)})})
            assert errors_of(responses) == {0}, responses
        messages = counters(self.pair, "letters_total")[1] - before[1]
        assert messages < fetches * (SHARDS - 1), f"{messages} cross-shard messages for {fetches} fetches of one partition"

    def test_a_session_learns_of_an_acl_that_changes_while_it_waits(self):
        denied, other = Topic(self.pair, "denied", SHARDS), Topic(self.pair, "other", 1)
        acls = [{"ResourceType": state.TOPIC, "ResourceName": topic.name, "ResourcePatternType": 3, "Principal": "User:nobody", "Host": "*",
                 "Operation": state.ALL, "PermissionType": 3} for topic in (denied, other)]
        self.pair.until("CreateAcls", 3, {"Creations": acls})
        for slot in range(SHARDS):
            self.pair.until("Metadata", 12, {"Topics": [{"Name": other.name}]}, user="nobody", slot=slot)
        key, wanted = ("broker", "nobody", SHARDS), denied.wanted(dict.fromkeys(range(SHARDS), (0, 1000))) + other.wanted({0: (0, 1000)})
        for side in self.pair.sides:
            side.send(key, "Fetch", 18, {"SessionEpoch": 0, "MinBytes": 1, "MaxWaitMs": NEVER_MS, "Topics": wanted})
        self.pair.until(*topic_calls.list_offsets(denied.name, range(SHARDS), -1))
        self.pair.until("CreateAcls", 3, {"Creations": [{**acls[0], "PermissionType": 2}]})
        for slot in range(SHARDS):
            self.pair.until("Metadata", 12, {"Topics": [{"Name": denied.name}]}, lambda response: 29 in errors_of(response), "nobody", slot)
        other.produce([0], BATCHES[1])
        responses = [side.receive(key) for side in self.pair.sides]
        assert [(sum(entry["ErrorCode"] == 29 for entry in entries(response)), response["SessionId"]) for response in responses] == [(SHARDS, 0)] * 2, responses

    def share_fetch(self, topic, member, **fields):
        partitions = [{"PartitionIndex": p} for p in range(len(topic.sizes))]
        return {"GroupId": topic.name, "MemberId": member, "MinBytes": 1, "MaxRecords": 1000, "BatchSize": 1000,
                "Topics": [{"TopicId": topic.id, "Partitions": partitions}], **fields}

    def share_group(self, topic):
        partitions = [{"PartitionIndex": p, "StartOffset": 0} for p in range(len(topic.sizes))]
        self.pair.until("AlterShareGroupOffsets", 0, {"GroupId": topic.name, "Topics": [{"TopicName": topic.name, "Partitions": partitions}]})

    def test_share_fetch_counts_what_is_available_on_all_shards(self):
        topic = Topic(self.pair, "shared", SHARDS)
        self.share_group(topic)
        assert not any(entry["AcquiredRecords"] for response in assert_waits(self.pair, "ShareFetch", 2, self.share_fetch(topic, "m"), slot=0)
                       for entry in entries(response))
        total = SHARDS * len(BATCHES[100])
        for epoch, min_bytes in enumerate([total, total, total + 1], 1):
            topic.produce(range(SHARDS), BATCHES[100])
            request = self.share_fetch(topic, "m", ShareSessionEpoch=epoch, MinBytes=min_bytes, MaxWaitMs=NEVER_MS)
            responses = self.pair.compare("ShareFetch", 2, request, slot=0) if min_bytes == total else assert_waits(self.pair, "ShareFetch", 2, request, slot=0)
            assert [sum(len(entry["AcquiredRecords"]) for entry in entries(response)) for response in responses] == [SHARDS, SHARDS]
        self.pair.assert_equal()

    def test_share_fetch_does_not_count_what_another_member_has_acquired(self):
        topic, key = Topic(self.pair, "rivals", 2), ("broker", "admin", SHARDS)
        self.share_group(topic)
        assert_waits(self.pair, "ShareFetch", 2, self.share_fetch(topic, "rival"), slot=0)
        topic.produce([0], BATCHES[100])
        for side in self.pair.sides:
            side.send(key, "ShareFetch", 2, self.share_fetch(topic, "m", MinBytes=2 * len(BATCHES[100]), MaxWaitMs=NEVER_MS))
        self.pair.until(*topic_calls.list_offsets(topic.name, range(2), -1))
        self.pair.exchange(ADMIN, "ShareFetch", 2, self.share_fetch(topic, "rival", ShareSessionEpoch=1, MaxWaitMs=NEVER_MS))
        for _ in range(2):
            topic.produce([1], BATCHES[100])
        acquired = [[(entry["PartitionIndex"], span["FirstOffset"], span["LastOffset"]) for entry in entries(side.receive(key))
                     for span in entry["AcquiredRecords"]] for side in self.pair.sides]
        assert acquired == [[(1, 0, 1)]] * 2, acquired

    def test_a_new_share_session_gets_the_records_of_all_shards(self):
        """The leader first asks the share coordinator about each partition, and the responses arrive one by one."""
        topic = Topic(self.pair, "checked", SHARDS)
        self.share_group(topic)
        assert_waits(self.pair, "ShareFetch", 2, self.share_fetch(topic, "first"))
        for member in range(10):
            topic.produce(range(SHARDS), BATCHES[100])
            responses = self.pair.exchange(ADMIN, "ShareFetch", 2, self.share_fetch(topic, f"m{member}", MaxWaitMs=NEVER_MS))
            assert [sum(bool(entry["AcquiredRecords"]) for entry in entries(response)) for response in responses] == [SHARDS, SHARDS]

    def test_share_fetch_waits_for_remote_records(self):
        """The download throttle holds the records back, so most responses are empty."""
        topic, empty = Topic(self.pair, "tiered", 3, tiering.TIERED), 0
        for _ in range(12):
            topic.produce(range(3), batch(values=[bytes(180)], first_ms=int(time.time() * 1000)))
        self.pair.until(*topic_calls.list_offsets(topic.name, range(3), tiering.LOCAL_START, 9),
                        done=lambda response: all(entry["Offset"] >= 8 for entry in response["Topics"][0]["Partitions"]))
        self.share_group(topic)
        for side in self.pair.sides:
            for epoch in range(8):
                turns, began = node_http.metric_sum(side.node, "turns_total"), time.monotonic()
                side.send(ADMIN, "ShareFetch", 2, self.share_fetch(topic, "m", ShareSessionEpoch=epoch, MaxWaitMs=WAIT_MS))
                response = side.receive(ADMIN)
                if not any(entry["AcquiredRecords"] for entry in entries(response)):
                    empty += 1
                    assert (time.monotonic() - began) * 1000 >= WAIT_MS - 2, response
                    assert node_http.metric_sum(side.node, "turns_total") - turns < TURNS_MAX
        assert empty >= 4, empty

    def test_every_eighth_partition_is_served_by_all_shards(self):
        """These are the partitions that one of eight brokers leads. Each other shard costs a request two messages."""
        topic, requests = Topic(self.pair, "strided", 24 * SHARDS), 50
        before = counters(self.pair, "letters_total")
        for _ in range(requests):
            assert errors_of(self.pair.exchange(ADMIN, *topic_calls.list_offsets(topic.name, range(0, 24 * SHARDS, SHARDS), -1))) == {0}
        messages = counters(self.pair, "letters_total")[1] - before[1]
        assert messages >= requests * 2 * (SHARDS - 1), f"{messages} cross-shard messages for {requests} requests"

    @contextlib.contextmanager
    def quota(self, name, value):
        def alter(**operation):
            entry = {"Entity": [{"EntityType": "user", "EntityName": "limited"}], "Ops": [{"Key": name, **operation}]}
            self.pair.until("AlterClientQuotas", 1, {"Entries": [entry]})
        alter(Value=value)
        yield
        alter(Remove=True)

    def throttles_ms(self, side, calls):
        """A throttled connection is muted, so it is replaced."""
        for slot, call in enumerate(calls):
            key = ("broker", "limited", slot % SHARDS)
            side.send(key, *call)
            response = side.receive(key)
            assert errors_of(response) <= {0}, response
            if response["ThrottleTimeMs"] > 0:
                side.links.pop(key).close()
            yield response["ThrottleTimeMs"]

    def test_byte_rate_quotas_throttle_alike(self):
        """At 10 bytes per second, a minute of difference is less than one of the larger batches."""
        chance, topic = random.Random(f"{SEED} quotas"), Topic(self.pair, "a-rates")
        state.create_acls(self.pair, "a-rates")
        topic.produce(range(PARTITIONS), BATCHES[3000])
        spans = [chance.sample(range(PARTITIONS), chance.randint(1, 4)) for _ in range(24)]
        for name, calls in [("consumer_byte_rate", [topic_calls.fetch(topic.name, span) for span in spans]),
                            ("producer_byte_rate", [topic_calls.produce(topic.name, dict.fromkeys(span, BATCHES[3000])) for span in spans])]:
            with self.quota(name, 10):
                one, eight = (list(self.throttles_ms(side, calls)) for side in self.pair.sides)
            assert one[0] == 0 < max(one) and all(abs(a - b) < 60_000 for a, b in zip(one, eight, strict=True)), (name, one, eight)

    def test_the_request_quota_counts_work_on_all_shards(self):
        """Both nodes throttle after they have used a similar amount of processor time.

        The numbers of requests cannot be compared, because a busy host changes what one request costs from second to second.
        """
        def seconds_until_throttled(side):
            before = cpu_seconds(side.node)
            assert any(ms > 0 for ms in self.throttles_ms(side, calls)), "the client was never throttled"
            return cpu_seconds(side.node) - before

        topic, allowance_s = Topic(self.pair, "a-slow", SHARDS), 0.15
        state.create_acls(self.pair, "a-slow")
        calls = [topic_calls.produce(topic.name, dict.fromkeys(range(SHARDS), SLOW_BATCH))] * 200
        with self.quota("request_percentage", 100 * allowance_s / (10 * WINDOW_S)):
            one, eight = (seconds_until_throttled(side) for side in self.pair.sides)
        assert allowance_s <= one <= 2 * eight and allowance_s <= eight <= 2 * one, (one, eight)

    def test_both_nodes_stop_cleanly_after_the_traffic(self):
        self.pair.stop()


def run(suite: Suite):
    with tempfile.TemporaryDirectory() as stores:
        def settings():
            return {**tiering.settings(Folder(Path(tempfile.mkdtemp(dir=stores)))), "remote.log.manager.fetch.max.bytes.per.second": 100,
                    "quota.window.size.seconds": WINDOW_S}

        with Pair(settings) as pair:
            traffic = Traffic(pair)
            suite.run(*(getattr(traffic, name) for name in vars(Traffic) if name.startswith("test_")))
            print(f"{pair.compared} responses to seeded traffic compared")
