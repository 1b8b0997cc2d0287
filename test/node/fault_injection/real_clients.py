"""The cases of run-interop, which starts this with a Python that has confluent-kafka."""
import contextlib
import json
import sys
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicCollection, TopicPartition
from confluent_kafka.admin import AdminClient, NewPartitions, NewTopic, OffsetSpec
from dohle import Suite
from harness import Server
from nodes import wait_for

FAST_HEARTBEATS = {"group.consumer.heartbeat.interval.ms": 100, "group.consumer.min.heartbeat.interval.ms": 100}


def config(server, **more):
    base = {"bootstrap.servers": server.bootstrap, "log_level": 0, "reconnect.backoff.ms": 10, "reconnect.backoff.max.ms": 200}
    if security := server.ready.get("security"):
        base |= {"security.protocol": "SASL_SSL", "sasl.mechanism": security["mechanism"], "sasl.username": security["username"],
                 "sasl.password": security["password"], "ssl.ca.location": security["ca"]}
    return base | {name if name.endswith("_cb") else name.replace("_", "."): value for name, value in more.items()}


def send(producer, value=b"v", partitions=(0,)):
    """The error code of each partition's record."""
    results = {}

    def delivered(error, message):
        results[message.partition()] = error.code() if error else 0

    for partition in partitions:
        producer.produce("t", value, partition=partition, on_delivery=delivered)
    assert producer.flush(120) == 0
    return [results[partition] for partition in partitions]


def read_all(server, partition=0):
    with contextlib.closing(Consumer(config(server, group_id="reader", enable_partition_eof=True, enable_auto_commit=False,
                                            fetch_wait_max_ms=20))) as consumer:
        consumer.assign([TopicPartition("t", partition, 0)])
        values = []
        while not (message := consumer.poll(120)).error():
            values.append(message.value())
        assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
        return values


class Member:
    """A consumer of group g that records its rebalance callbacks."""

    def __init__(self, server, protocol="classic", **more):
        if protocol == "classic":
            more = {"heartbeat_interval_ms": 100, **more}
        self.consumer = Consumer(config(server, group_id="g", group_protocol=protocol, enable_auto_commit=False, fetch_wait_max_ms=20,
                                        auto_offset_reset="earliest", **more))
        self.events = []
        self.consumer.subscribe(["t"], on_assign=self.on("assign"), on_revoke=self.on("revoke"), on_lost=self.on("lost"))

    def on(self, event):
        return lambda _, partitions: partitions and self.events.append(event)

    def expect(self, *events):
        def seen():
            self.consumer.poll(0.05)
            return tuple(self.events[-len(events):]) == events
        wait_for(f"the callbacks {events}", seen)
        self.events.clear()

    def commit(self, offset):
        self.consumer.commit(offsets=[TopicPartition("t", 0, offset)], asynchronous=False)

    def close(self):
        self.consumer.close()


def error_of(call):
    try:
        call()
    except KafkaException as failure:
        return failure.args[0]
    raise AssertionError("the call did not fail")


def lost_acknowledgement(*options):
    with Server("--topic", "t:1", *options) as server:
        for idempotent, action in ((False, "lose_response"), (True, "lose_response"), (False, "disconnect")):
            rule = server.add(f"api=Produce {action} times=1")
            assert send(Producer(config(server, enable_idempotence=idempotent)), f"{action} {idempotent}") == [0]
            assert server.fired(rule) == 1
        assert read_all(server) == [b"lose_response False"] * 2 + [b"lose_response True", b"disconnect False"]
        if security := server.ready.get("security"):
            listed = server.requests("api=SaslAuthenticate")
            assert listed and all(entry["body"] == {"authBytes": ""} for entry in listed), listed
            assert {entry["principal"] for entry in server.requests("api=Produce")} == {"User:" + security["username"]}
            assert security["password"] not in json.dumps(server.requests())
            server("move-coordinator group=g")
            server.add("api=SaslAuthenticate error=SASL_AUTHENTICATION_FAILED")
            errors = []
            producer = Producer(config(server, error_cb=errors.append))
            wait_for("the login to fail", lambda: producer.poll(0.1) and KafkaError._AUTHENTICATION in [error.code() for error in errors])


def lost_acknowledgement_in_a_secure_cluster():
    lost_acknowledgement("--secure", "--nodes", "3")


def errors_delays_and_throttles():
    with Server("--topic", "t:3") as server:
        throttles = []
        producer = Producer(config(server, client_id="app", throttle_cb=throttles.append))
        server.add("api=Produce client=app topic=t partition=1 error=POLICY_VIOLATION times=1")
        assert send(producer, partitions=(0, 1, 2)) == [0, KafkaError.POLICY_VIOLATION, 0]
        rule = server.add("api=Produce error=NOT_LEADER_OR_FOLLOWER times=2")
        assert send(producer, b"retried", (1,)) == [0] and server.fired(rule) == 2
        server.add("api=Produce error=REQUEST_TIMED_OUT apply times=1")
        assert send(producer, b"twice", (1,)) == [0]
        rule = server.add("api=Fetch topic=t partition=1 error=NOT_LEADER_OR_FOLLOWER times=1")
        assert read_all(server, 1) == [b"retried", b"twice", b"twice"] and server.fired(rule) == 1
        server.add("api=Fetch client=denied error=TOPIC_AUTHORIZATION_FAILED")
        with contextlib.closing(Consumer(config(server, group_id="reader", client_id="denied"))) as consumer:
            consumer.assign([TopicPartition("t", 1, 0)])
            assert consumer.poll(120).error().code() == KafkaError.TOPIC_AUTHORIZATION_FAILED
        server.add("api=Produce throttle_ms=150 times=1")
        assert send(producer) == [0]
        wait_for("the throttle callback", lambda: producer.poll(0) is not None and 0.15 in [event.throttle_time for event in throttles])
        server.add("api=Produce delay_ms=300 times=1")
        began = time.monotonic()
        assert send(producer) == [0] and time.monotonic() - began >= 0.3
        rule = server.add("api=ApiVersions disconnect times=2")
        assert send(Producer(config(server))) == [0] and server.fired(rule) == 2


def only_the_target_fails():
    topic, group = KafkaError.TOPIC_AUTHORIZATION_FAILED, KafkaError.GROUP_AUTHORIZATION_FAILED
    with Server() as server:
        admin, both = AdminClient(config(server)), ["a", "b"]
        partitions = [TopicPartition(name, 0, 0) for name in both]

        def check(rule, error, call):
            server.add(f"api={rule} error={error}")
            failures = {getattr(key, "topic", key): result.exception(120) for key, result in call().items()}
            assert {key: failure and failure.args[0].code() for key, failure in failures.items()} == {"a": error, "b": None}, (rule, failures)
            server("reset")

        check("CreateTopics topic=a", topic, lambda: admin.create_topics([NewTopic(name, 1) for name in both]))
        admin.create_topics([NewTopic("a", 1)])["a"].result(120)
        check("CreatePartitions topic=a", topic, lambda: admin.create_partitions([NewPartitions(name, 2) for name in both], validate_only=True))
        check("Metadata topic=a", topic, lambda: admin.describe_topics(TopicCollection(both)))
        check("ListOffsets topic=a", topic, lambda: admin.list_offsets({partition: OffsetSpec.latest() for partition in partitions}))
        check("DeleteRecords topic=a", topic, lambda: admin.delete_records(partitions))
        with contextlib.closing(Consumer(config(server, group_id="b", enable_auto_commit=False))) as consumer:
            server.add(f"api=OffsetCommit topic=a error={topic}")
            assert error_of(lambda: consumer.commit(offsets=partitions, asynchronous=False)).code() == topic
            server.add(f"api=OffsetFetch topic=a error={topic}")
            found = consumer.committed(partitions, 120)
            assert {entry.topic: entry.error.code() if entry.error else entry.offset for entry in found} == {"a": topic, "b": 0}, found
        server.add(f"api=Metadata error={topic}")
        assert {entry.error.code() for entry in admin.list_topics(timeout=120).topics.values()} == {topic}
        errors, producer = [], Producer(config(server))
        try:
            producer.produce("a", b"v", on_delivery=lambda error, _: errors.append(error and error.code()))
        except KafkaException as refusal:  # The Metadata response arrived before the record was queued.
            errors.append(refusal.args[0].code())
        assert producer.flush(120) == 0 and errors == [topic], errors
        server("reset")
        check("ConsumerGroupDescribe group=a", group, lambda: admin.describe_consumer_groups(both))
        check("DescribeGroups group=a", group, lambda: admin.describe_consumer_groups(both))
        check("DeleteGroups group=a", group, lambda: admin.delete_consumer_groups(both))
        check("DeleteTopics topic=a", topic, lambda: admin.delete_topics(both))


def groups():
    for protocol in ("classic", "consumer"):
        with Server("--topic", "t:1", settings=FAST_HEARTBEATS) as server, contextlib.closing(Member(server, protocol, client_id="app")) as member:
            member.expect("assign")
            server.add("api=OffsetCommit group=g topic=t error=OFFSET_METADATA_TOO_LARGE times=1")
            assert error_of(lambda member=member: member.commit(1)).code() == KafkaError.OFFSET_METADATA_TOO_LARGE
            assert server("expire-member group=g client=app")["members"] == 1
            member.expect("lost", "assign")
            if protocol == "classic":
                server("rebalance group=g")
                member.expect("revoke", "assign")
            member.commit(0)


def delayed_heartbeats_end_a_session():
    with (Server("--topic", "t:1", settings={"group.min.session.timeout.ms": 100}) as server,
          contextlib.closing(Member(server, session_timeout_ms=3000)) as member):
        member.expect("assign")
        with server.hold("api=Heartbeat group=g") as hold, server.connect() as connection:
            hold.wait()
            wait_for("an empty group", lambda: not connection.ask("DescribeGroups", 5, {"Groups": ["g"]})["Groups"][0]["Members"])
        member.expect("lost", "assign")


def transaction_times_out():
    with Server("--topic", "t:1") as server:
        producer = Producer(config(server, transactional_id="x"))
        producer.init_transactions(120)
        assert "no open transaction" in server.reply("expire-transaction transactional_id=x")["error"]
        producer.begin_transaction()
        assert send(producer, b"aborted") == [0]
        server("expire-transaction transactional_id=x")
        assert error_of(lambda: producer.commit_transaction(120)).code() in (KafkaError._FENCED, KafkaError.PRODUCER_FENCED)
        assert send(Producer(config(server)), b"later") == [0] and read_all(server) == [b"later"]


def disk_fills():
    with Server("--topic", "t:1") as server, contextlib.closing(Member(server)) as member:
        producer = Producer(config(server, retries=0))
        assert send(producer, b"before") == [0]
        member.expect("assign")
        server("fill-disk 1")
        assert send(producer, b"refused") == [KafkaError.KAFKA_STORAGE_ERROR]
        member.commit(1)
        server("free-disk 1")
        assert send(producer, b"after") == [0] and read_all(server) == [b"before", b"after"]


def cluster_events():
    with Server("--nodes", "3", "--topic", "t:1") as server:
        def coordinator(key, kind):
            return server.connect(3).ask("FindCoordinator", 3, {"Key": key, "KeyType": kind})["NodeId"]

        assert server("move-coordinator group=g node=2")["node"] == 2 == coordinator("g", 0)
        with contextlib.closing(Member(server)) as member:
            member.expect("assign")
            moved = server("move-coordinator group=g")["node"]
            assert moved != 2 and coordinator("g", 0) == moved
            assert server.connect(moved).ask("OffsetFetch", 7, {"GroupId": "g", "Topics": None})["ErrorCode"] == 0
            wait_for("a heartbeat there", lambda: member.consumer.poll(0) or server.requests(f"api=Heartbeat node={moved}"))
            member.commit(0)
            assert server("expire-member group=g")["members"] == 1
            member.expect("lost", "assign")

        producer = Producer(config(server, transactional_id="x", transaction_timeout_ms=600000))
        producer.init_transactions(120)
        producer.begin_transaction()
        assert send(producer, b"first") == [0]
        before = coordinator("x", 1)
        assert before != server("move-coordinator transactional_id=x")["node"] == coordinator("x", 1)
        server("leader t 0 1")
        server("fence 1")
        assert server("leader t 0")["node"] in (2, 3) and "fenced" in server.reply("leader t 0 1")["error"]
        assert send(producer, b"fenced") == [0]
        server("unfence 1")
        server("leader t 0 1")
        everywhere = server.add("api=Produce error=NOT_ENOUGH_REPLICAS")
        producer.produce("t", b"failover", partition=0)
        wait_for("the rule", lambda: server.fired(everywhere))
        server("kill 1")
        wait_for("the rule on the next leader", lambda: any(entry["rule"] == everywhere and entry["node"] != 1 and entry["node"] ==
                                                            server("leader t 0")["node"] for entry in server.requests("api=Produce")))
        server(f"remove {everywhere}")
        producer.commit_transaction(120)
        server("start 1")
        server("leader t 0 1")
        # The commit markers follow the response to EndTxn, and a new leader's high watermark may lag.
        assert wait_for("the commit marker", lambda: read_all(server)) == [b"first", b"fenced", b"failover"]

        followers = server.add("api=Fetch from=nodes topic=t error=KAFKA_STORAGE_ERROR times=2")
        assert send(Producer(config(server))) == [0]
        wait_for("the followers", lambda: server.fired(followers) == 2)
        assert not [entry for entry in server.requests("api=Fetch") if entry["client"] != "rdkafka"]


suite = Suite()
tests = (lost_acknowledgement, lost_acknowledgement_in_a_secure_cluster, errors_delays_and_throttles, only_the_target_fails, groups,
         delayed_heartbeats_end_a_session, transaction_times_out, disk_fills, cluster_events)
suite.run(*(test for test in tests if test.__name__ in sys.argv or len(sys.argv) == 1))
suite.end()
