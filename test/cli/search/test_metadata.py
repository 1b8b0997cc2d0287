"""The reader goes on when metadata changes, or is stale. Proxies in front of one node play the brokers of a cluster."""
import collections
import contextlib
import itertools
import subprocess

import batches
import kmsg
import pytest
import topic_calls
from dohle import DEADLINE_SECONDS, DOHLE, Node, until
from frame_proxy import proxy
from topic_client import ask, create, delete, produce_errors

APIS = {1: "Fetch", 2: "ListOffsets", 3: "Metadata"}
OFFSET_OUT_OF_RANGE, UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER = 1, 3, 6
BOOTSTRAP, OTHER = 1, 2
NUMBERS = itertools.count()


@pytest.fixture(scope="module")
def node():
    with Node({"log.retention.ms": -1}) as started:
        yield started


class Brokers:
    """BOOTSTRAP leads a new topic, and OTHER follows. `change` may edit each Metadata response's body, and each partition of a Fetch response."""

    def __init__(self, node, stack):
        self.node, self.stack, self.topic = node, stack, f"t{next(NUMBERS)}"
        self.change, self.counts = lambda broker, api, body: None, collections.Counter()
        self.addresses = {broker: stack.enter_context(proxy(node.port, lambda *frames, broker=broker: self.alter(broker, *frames))) for broker in (BOOTSTRAP, OTHER)}
        create(node, self.topic)

    def alter(self, broker, request, response):
        api, version = APIS.get(int.from_bytes(request[4:6])), int.from_bytes(request[6:8])
        self.counts[broker, api] += 1
        if api not in ("Fetch", "Metadata") or not response:
            return response
        body = kmsg.response_of(api, version, response[4:])[1]
        if api == "Metadata":
            body["Brokers"] = [{"NodeId": number, "Host": "127.0.0.1", "Port": int(address.partition(":")[2])} for number, address in self.addresses.items()]
            body["Topics"] = [topic for topic in body["Topics"] if topic["Name"] == self.topic]
            lead(body, BOOTSTRAP, epoch=1)
        for part in [body] if api == "Metadata" else body["Responses"][0]["Partitions"]:
            for tagged in "DivergingEpoch", "CurrentLeader", "SnapshotId":  # Absent ones cannot be encoded again.
                part.pop(tagged, None)
            self.change(broker, api, part)
        data = response[4:9] + kmsg.encode(f"{api}Response", version, body)
        return len(data).to_bytes(4) + data

    def write(self, *values, partition=0):
        assert produce_errors(self.node, self.topic, batches.batch(values=values), [partition]) == [0]

    def follow(self, *options):
        """Returns a command that has printed one record, and waits for another."""
        self.write(b"first")
        command = [DOHLE, "consume", self.topic, "-b", self.addresses[BOOTSTRAP], "--count", "2", "--wait", f"{DEADLINE_SECONDS}s", *options]
        consumer = self.stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True))
        self.stack.callback(consumer.kill)
        assert consumer.stdout.readline() == "first\n"
        return consumer


@pytest.fixture
def brokers(node):
    with contextlib.ExitStack() as stack:
        yield Brokers(node, stack)


def lead(metadata, leader, epoch, isr=(BOOTSTRAP, OTHER)):
    for topic in metadata["Topics"]:
        for partition in topic["Partitions"]:
            partition.update(LeaderId=leader, LeaderEpoch=epoch, ReplicaNodes=[BOOTSTRAP, OTHER], IsrNodes=list(isr))


def check_second(consumer):
    output, errors = consumer.communicate()
    assert (output, consumer.returncode) == ("second\n", 0), errors
    return errors


def add_partition(brokers):
    request = {"Topics": [{"Name": brokers.topic, "Count": 2, "Assignments": None}], "TimeoutMs": 1000 * DEADLINE_SECONDS}
    assert not topic_calls.errors_of(ask(brokers.node, "CreatePartitions", 3, request))


def test_an_added_partition_has_lost_its_first_records(brokers):
    def hide_the_new_partition(broker, api, body):
        if api == "Metadata":
            body["Topics"][0]["Partitions"] = [partition for partition in body["Topics"][0]["Partitions"] if partition["PartitionIndex"] == 0]

    consumer = brokers.follow()
    brokers.change = hide_the_new_partition
    add_partition(brokers)
    brokers.write(b"deleted", b"second", partition=1)
    assert not topic_calls.errors_of(ask(brokers.node, *topic_calls.delete_records(brokers.topic, [1], 1)))
    brokers.change = lambda *unused: None
    assert "-1: offsets 0 to 0 were deleted" in check_second(consumer)


def test_the_position_of_an_added_partition_is_reset(brokers):
    def refuse_until_listed(broker, api, body):
        if api == "Fetch" and body["PartitionIndex"] == 1 and brokers.counts[BOOTSTRAP, "ListOffsets"] == listed:
            body.update(ErrorCode=OFFSET_OUT_OF_RANGE, Records=b"")

    consumer = brokers.follow("-X", "auto.offset.reset=earliest")
    listed, brokers.change = brokers.counts[BOOTSTRAP, "ListOffsets"], refuse_until_listed
    add_partition(brokers)
    brokers.write(b"second", partition=1)
    check_second(consumer)


def test_a_follower_that_has_left_the_isr_is_left(brokers):
    """The follower is the bootstrap server, and does not know."""
    def change(broker, api, body):
        if api == "Metadata":
            lead(body, OTHER, epoch=1, isr=[OTHER] if lags and broker == OTHER else [BOOTSTRAP, OTHER])
        elif broker == OTHER and not lags:
            body.update(PreferredReadReplica=BOOTSTRAP, Records=b"")
        elif broker == BOOTSTRAP and lags:
            body["Records"] = b""

    lags, brokers.change = False, change
    consumer = brokers.follow("-X", "client.rack=near")
    lags = True
    brokers.write(b"second")
    check_second(consumer)


def test_another_broker_knows_the_new_leader(brokers):
    def change(broker, api, body):
        if (broker, api) == (BOOTSTRAP, "Fetch"):
            body.update(ErrorCode=NOT_LEADER_OR_FOLLOWER, Records=b"")
        if (broker, api) == (OTHER, "Metadata"):
            lead(body, OTHER, epoch=2)

    consumer = brokers.follow()
    brokers.change = change
    brokers.write(b"second")
    check_second(consumer)


@pytest.mark.parametrize("lack", ["brokers", "topic", "topic id"])
def test_a_broker_that_lags_does_not_delete_the_topic(brokers, lack):
    def change(broker, api, body):
        if (broker, api) != (BOOTSTRAP, "Metadata"):
            return
        body["Topics"][0].update({"TopicId": bytes(range(16))} if lack == "topic id" else {"ErrorCode": UNKNOWN_TOPIC_OR_PARTITION, "Partitions": []})
        if lack == "brokers":
            body["Brokers"] = []

    consumer = brokers.follow()
    brokers.change = change
    until(lambda: brokers.counts[OTHER, "Metadata"] or consumer.poll() is not None)
    brokers.write(b"second")
    check_second(consumer)


def test_a_deleted_topic_ends_the_command(brokers):
    consumer = brokers.follow()
    delete(brokers.node, brokers.topic)
    assert f'"{brokers.topic}" has been deleted' in consumer.communicate()[1] and consumer.returncode == 1
