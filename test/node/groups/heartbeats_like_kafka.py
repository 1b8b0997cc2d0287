"""The same ConsumerGroupHeartbeats to Dohle and to Apache Kafka: the same answers to the letter, and the same records in
`__consumer_offsets`, but for what is random or a time."""
import base64
import difflib
import json
import re
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[1] / "lib"))
import kafka  # noqa: E402
import kmsg  # noqa: E402
import topic_client  # noqa: E402
from dohle import Node  # noqa: E402
from nodes import wait_for  # noqa: E402

# The assignment interval never passes by itself; see Group.let_interval_pass().
NEVER_MS = 3600000
SETTINGS = {"offsets.topic.num.partitions": "1", "group.consumer.assignment.interval.ms": NEVER_MS,
            "group.consumer.max.assignment.interval.ms": NEVER_MS}
TOPICS = {"foo": 6, "bar": 3, "foobar": 2}
ANSWERED_LATER = (14, 15, 16)


class Group:
    """Sends heartbeats and notes each answer beside its question."""

    def __init__(self, port):
        self.client = kmsg.Connection(port, 60)
        self.ids = {name: topic_client.create(self.client, name, count)["TopicId"] for name, count in TOPICS.items()}
        self.names = {value: name for name, value in self.ids.items()}
        self.client.ask("FindCoordinator", 4, {"CoordinatorKeys": ["g"]})
        self.epochs, self.told = {}, []
        self.admin = kmsg.Connection(port, 60)
        self.due_after = None  # The assignment epoch, while the interval counts as passed.

    def describe(self):
        return self.admin.ask("ConsumerGroupDescribe", 0, {"GroupIds": ["g"]})["Groups"][0]

    def set_interval(self, ms):
        """Kafka reports a group config before it applies it, but applies it before it reports the next change."""
        name = "consumer.assignment.interval.ms"
        for group in ("g", "barrier"):
            resource = {"ResourceType": 32, "ResourceName": group}
            altered = self.admin.ask("IncrementalAlterConfigs", 1, {"Resources": [{**resource, "Configs": [{"Name": name, "Value": str(ms)}]}]})
            assert altered["Responses"][0]["ErrorCode"] == 0, altered
            wait_for("the group config", lambda resource=resource: self.admin.ask("DescribeConfigs", 4, {
                "Resources": [{**resource, "ConfigurationKeys": [name]}]})["Results"][0]["Configs"][0]["Value"] == str(ms))

    def let_interval_pass(self):
        """Allows one more target assignment."""
        self.due_after = self.describe()["AssignmentEpoch"]
        self.set_interval(0)

    def ask(self, member, epoch, version=1, group="g", **more):
        owned = more.get("owned")
        partitions = None if owned is None else [{"TopicId": self.ids[topic], "Partitions": numbers} for topic, numbers in owned.items()]
        answer = self.client.ask("ConsumerGroupHeartbeat", version, {
            "GroupId": group, "MemberId": member, "MemberEpoch": epoch, "InstanceId": more.get("instance"), "RackId": more.get("rack"),
            "RebalanceTimeoutMs": more.get("rebalance", -1), "SubscribedTopicNames": more.get("names"),
            "SubscribedTopicRegex": more.get("regex"), "ServerAssignor": more.get("assignor"), "TopicPartitions": partitions})
        who, assignment = answer["MemberId"], answer["Assignment"]
        if assignment is not None:
            assignment = dict(sorted((self.names[topic["TopicId"]], sorted(topic["Partitions"])) for topic in assignment["TopicPartitions"]))
        return (answer["ErrorCode"], answer["ErrorMessage"], who if version > 0 or who is None else len(who), answer["MemberEpoch"],
                answer["HeartbeatIntervalMs"], assignment)

    def say(self, member, epoch="=", **more):
        """`=`: the epoch that the member was told last."""
        asked = self.epochs.get(member, 0) if epoch == "=" else epoch
        answer = self.ask(member, asked, **more)
        if answer[0] == 0:
            self.epochs[member] = answer[3]
        self.told.append(f"{member} {asked} {more} -> {answer}")
        if self.due_after is not None and self.describe()["AssignmentEpoch"] != self.due_after:
            self.due_after = None
            self.set_interval(NEVER_MS)
        return answer

    def wait(self):
        wait_for("the coordinator", lambda: self.ask("m1", 1)[0] not in ANSWERED_LATER)


def refusals(group, full):
    say = group.say
    say("m1", 1)
    say("m1", -1)
    say("m1", -2, instance="i")
    say("m1", 0)
    say("m1", 0, names=["foo"], rebalance=5000)
    say("m1", 0, owned={}, rebalance=5000)
    say("", 0, **full)
    for wrong in ({"group": " "}, {"group": ""}, {"instance": " "}, {"rack": ""}, {"assignor": "foo"}, {"owned": {"foo": [1]}},
                  {"regex": "["}, {"regex": "a{2,1}"}, {"regex": "(?=x)"}, {"regex": "*"}, {"regex": "(a"}, {"regex": "a\\"},
                  {"regex": "a**"}, {"regex": "[b-a]"}, {"regex": "\\8"}):
        say("m1", 0, **{**full, **wrong})
    say("m1", -2)
    say("m1", -3)


def members(group, full):
    say = group.say
    say("m1", 0, **full)
    say("m1")
    say("m1", names=["foo"], owned={"foo": [0, 1, 2, 3, 4, 5]}, rebalance=120000)
    for epoch in (3, 1):
        say("m1", epoch)
    for who, epoch, instance in (("x", 2, None), ("x", -1, None), ("m1", 2, "i9"), ("x", -1, "i9")):
        say(who, epoch, instance=instance)
    say("m2", 0, names=["foo", "bar"], owned={}, rebalance=120000, instance="i1", rack="r1")
    for who, epoch in (("m3", 0), ("m3", 3), ("m3", -1), ("m3", -2)):
        say(who, epoch, instance="i1", **(full if epoch == 0 else {}))
    group.let_interval_pass()
    kept = say("m1")[5]
    say("m1", owned={"foo": [0, 1, 2, 3, 4, 5]})
    say("m2", instance="i1")
    say("m1", owned=kept)
    for _ in range(2):
        say("m2", instance="i1")
    say("m1", names=["foo", "foobar"])
    say("m1")
    group.let_interval_pass()
    say("m1")
    say("m2", instance="i1")
    say("m1", owned=kept)
    say("m2", -2, instance="i1")
    say("m1")
    say("m4", 0, names=["foo", "bar"], owned={}, rebalance=120000, instance="i1")
    say("m2", instance="i1")
    say("m1", assignor="range")
    group.let_interval_pass()
    say("m1")
    say("m1", owned={"foo": [0, 1, 2], "foobar": [0, 1]})
    say("m4", instance="i1")
    say("m4", owned={"foo": [3, 4, 5]}, instance="i1")


def patterns(group):
    say = group.say
    epoch = group.describe()["GroupEpoch"]
    say("m5", 0, owned={}, rebalance=90000, regex="fo+.*")
    wait_for("the background match", lambda: group.describe()["GroupEpoch"] > epoch)
    group.let_interval_pass()
    say("m5")
    group.let_interval_pass()
    say("m5")
    say("m1")
    say("m1", owned={})
    say("m5")
    # The new name starts an epoch in both. For the pattern alone, only Dohle does (docs/reference/differences.md).
    epoch = group.describe()["GroupEpoch"]
    say("m5", regex="bar", names=["foobar"])
    say("m5")
    group.told.pop()  # It starts Kafka's match; Dohle's may have ended.
    wait_for("the second match", lambda: group.describe()["GroupEpoch"] > epoch + 1)
    for more in ({"regex": ""}, {"names": []}, {"owned": {}}):
        say("m5", **more)
    say("m5", -1)
    say("m1", -1)
    say("m4", -1, instance="i1")
    say("m4", -1, instance="i1")
    say("n", 1)


def play(port):
    group = Group(port)
    full = {"names": ["foo"], "owned": {}, "rebalance": 120000}
    group.wait()
    refusals(group, full)
    members(group, full)
    patterns(group)
    group.say("n", 0, **full)
    group.say("v0", 0, group="g0", version=0, **full)
    group.say("", 0, group="g1", version=0, **full)
    group.say("s", 0, group="g2", instance="i", **full)
    group.repeated_join = group.say("s", 0, group="g2", instance="i", **full)[0]
    group.told.pop()
    return group


def masked(value, names, key=None):
    if isinstance(value, dict):
        return {k: masked(v, names, k) for k, v in value.items()}
    if isinstance(value, list):
        items = [masked(v, names) for v in value]
        for item in items:
            if isinstance(item, dict) and item.get("partitions"):
                order = sorted(range(len(item["partitions"])), key=item["partitions"].__getitem__)
                for parallel in ("partitions", "assignmentEpochs"):
                    if item.get(parallel):
                        item[parallel] = [item[parallel][i] for i in order]
        return sorted(items, key=lambda e: e["topicId"]) if items and isinstance(items[0], dict) and "topicId" in items[0] else items
    if key == "topicId":
        return names.get(value, value)
    if key in ("assignmentTimestamp", "timestamp", "metadataHash"):
        return value != 0  # Hashes cover the topics' ids.
    if key == "memberId" and len(value) == 22:
        return "made"
    if key in ("clientHost",) or (key == "version" and isinstance(value, int)):
        return key
    return value


def records(directory, group):
    names = {base64.urlsafe_b64encode(value).decode().rstrip("="): name for name, value in group.ids.items()}
    files = ",".join(str(path) for path in sorted(Path(directory).glob("__consumer_offsets-0/*.log")))
    out = []
    for line in kafka.tool("DumpLogSegments", "--offsets-decoder", "--files", files).splitlines():
        found = re.search(r"key: (\{.*\}) payload: ?(.*)$", line)
        if found:
            value = json.loads(found[2]) if found[2].startswith("{") else found[2]
            out.append(json.dumps([masked(json.loads(found[1]), names), masked(value, names)], sort_keys=True))
    return out


def different(theirs, ours):
    return "\n".join(line for line in difflib.unified_diff(theirs, ours, "Apache Kafka", "Dohle", lineterm="", n=0))


def test_answers_and_records_are_kafkas():
    with Node(SETTINGS) as node:
        ours = play(node.port)
        node.stop()
        our_records = records(node.directory, ours)
    with kafka.Kafka(settings=SETTINGS) as broker:
        broker.format()
        broker.start()
        theirs = play(broker.port)
        broker.stop()
        their_records = records(broker.directory, theirs)
    assert len(theirs.told) > 60 and len(their_records) > 60
    assert (ours.repeated_join, theirs.repeated_join) == (0, 111)  # Listed in docs/reference/differences.md.
    assert ours.told == theirs.told, "answers differ:\n" + different(theirs.told, ours.told)
    assert our_records == their_records, "records differ:\n" + different(their_records, our_records)


def run(suite):
    why = kafka.available()
    if why is not None:
        suite.skip("heartbeats_like_kafka", why)
        return
    suite.run(test_answers_and_records_are_kafkas)
