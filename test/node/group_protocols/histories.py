"""A seeded history of one consumer, share and streams group each. Two servers that get the same history must return the same results.

Assignors break ties differently, except for `range`. So share members are compared by epoch and topics, and streams members once they are stable.
"""
import random

import topic_calls
from dohle import until
from members import Client, begin, errors
from stored import normalized

MEMBERS = ("a", "b", "c", "d")
STATIC = ("s", "t")  # Consumers with the same instance id.
ROLES = ("ActiveTasks", "StandbyTasks", "WarmupTasks")
TIMEOUT_MS, UNKNOWN_TOPIC = 3600000, 3
SETTINGS = {
    "offsets.topic.num.partitions": 1, "share.coordinator.state.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1,
    "group.streams.initial.rebalance.delay.ms": 0, "auto.create.topics.enable": "false",
    **{f"group.{kind}.{name}": value for kind in ("consumer", "share", "streams") for name, value in (
        ("assignment.interval.ms", 0), ("session.timeout.ms", TIMEOUT_MS), ("max.session.timeout.ms", TIMEOUT_MS))}}


def shuffled(value, chance):
    """A copy with every list in another order."""
    if isinstance(value, list):
        return chance.sample([shuffled(item, chance) for item in value], len(value))
    return {name: shuffled(item, chance) for name, item in value.items()} if isinstance(value, dict) else value


class Server:
    """One side of the comparison. With `chance`, the lists of its heartbeats are shuffled, except those of a topology."""

    def __init__(self, node, chance=None):
        self.node, self.client, self.topic_names, self.chance = node, Client(node.port), {}, chance

    def ask(self, api, version, **fields):
        if self.chance and api.endswith("Heartbeat"):
            fields = {name: value if name == "Topology" else shuffled(value, self.chance) for name, value in fields.items()}
        return self.client.ask(api, version, fields)

    def wait_until_loaded(self):
        """Each request is retried until its coordinator is ready."""
        self.ask("FindCoordinator", 3, Key="g")
        self.ask("OffsetFetch", 7, GroupId="g", Topics=None)
        self.ask("FindCoordinator", 6, KeyType=2, CoordinatorKeys=["g:AAAAAAAAAAAAAAAAAAAAAQ:0"])
        self.ask("ReadShareGroupStateSummary", 0, GroupId="g", Topics=[{"TopicId": 16 * b"x", "Partitions": [{}]}])
        self.ask("FindCoordinator", 3, Key="t", KeyType=1)
        self.ask("DescribeTransactions", 0, TransactionalIds=["t"])


class History:
    def __init__(self, server, seed, assignor="range", alters_share_offsets=True):
        self.assignor, self.alters_share_offsets = assignor, alters_share_offsets
        self.server, self.ask, self.random, self.prefix = server, server.ask, random.Random(seed), f"s{seed}"
        self.topics = [f"{self.prefix}-{name}" for name in "xyz"]
        self.partitions, self.created = {}, 0
        self.members = {"consumer": {}, "share": {}, "streams": {}}  # The fields of each member's next heartbeat.
        for topic in self.topics:
            self.create_topic(topic)

    def step(self):
        """Returns the action's name and its result."""
        actions = {self.consumer_heartbeat: 10, self.share_heartbeat: 8, self.streams_change: 4, self.change_topic: 2, self.commit: 2,
                   self.reset_share_offsets: 1, self.delete_group: 1, self.transaction: 0.3}
        (action,) = self.random.choices(list(actions), list(actions.values()))
        return action.__name__, normalized(action(), self.server.topic_names)

    def group(self, kind):
        return f"{self.prefix}-{kind}"

    def some_topics(self):
        return self.random.sample(self.topics, self.random.randint(1, 3))

    # ---- topics

    def create_topic(self, topic):
        self.partitions[topic] = self.random.randint(1, 4)
        (result,) = self.server.client.ask(*topic_calls.create(topic, self.partitions[topic]))["Topics"]
        assert result["ErrorCode"] == 0, result
        self.created += 1
        self.server.topic_names[result["TopicId"]] = f"{topic}#{self.created}"
        self.server.client.await_coordinators()

    def change_topic(self):
        topic = self.random.choice(self.topics)
        if topic not in self.partitions:
            return self.create_topic(topic)
        if self.random.random() < 0.5:
            del self.partitions[topic]
            response = self.server.client.ask(*topic_calls.delete(topic))
        else:
            self.partitions[topic] += 1
            response = self.ask("CreatePartitions", 3, TimeoutMs=60000, Topics=[{"Name": topic, "Count": self.partitions[topic], "Assignments": None}])
        self.server.client.await_coordinators()
        return [topic, str(errors(response))]

    # ---- heartbeats

    def heartbeat(self, kind, name, **fields):
        """Sends the member's fields with `fields` on top. A member that has left, or gets an error for its own epoch, is forgotten."""
        member = self.members[kind].setdefault(name, {"MemberEpoch": 0})
        request = {"GroupId": self.group(kind), "MemberId": name, **member, **fields}
        response = self.ask(f"{kind.title()}GroupHeartbeat", 1, **request)
        if response["ErrorCode"] == 0 and request["MemberEpoch"] >= 0:
            member["MemberEpoch"] = response["MemberEpoch"]
        elif request["MemberEpoch"] < 0 or member["MemberEpoch"] in (0, request["MemberEpoch"]):
            del self.members[kind][name]
        return member, response

    def next_epoch(self, kind, name):
        """Mostly the member's own; else that of a leave, a rejoin, or a wrong one."""
        epoch = self.members[kind].get(name, {}).get("MemberEpoch", 0)
        return self.random.choices([epoch, -1, 0, epoch + 1000], [14, 3, 1, 1])[0]

    def consumer_heartbeat(self):
        name = self.random.choice(MEMBERS + STATIC)
        epoch, topics, resubscribes = self.next_epoch("consumer", name), self.some_topics(), self.random.random() < 0.15
        if name in STATIC and name in self.members["consumer"] and (epoch == 0 or self.random.random() < 0.2):
            epoch = -2  # Only Dohle lets a static member repeat its join.
        fields = {"SubscribedTopicNames": topics} if epoch == 0 or resubscribes else {}
        if name in STATIC:
            fields["InstanceId"] = "i"
        if epoch == 0:
            fields |= {"RebalanceTimeoutMs": TIMEOUT_MS, "ServerAssignor": self.assignor, "TopicPartitions": []}
        elif self.random.random() < 0.3:
            fields["TopicPartitions"] = None
        member, response = self.heartbeat("consumer", name, MemberEpoch=epoch, **fields)
        if response["Assignment"]:
            member["TopicPartitions"] = response["Assignment"]["TopicPartitions"]
        return {"sent": f"{name} {epoch} {fields}", **{field: response[field] for field in ("ErrorCode", "MemberEpoch", "Assignment")}}

    def share_heartbeat(self):
        name = self.random.choice(MEMBERS)
        epoch, topics, resubscribes = self.next_epoch("share", name), self.some_topics(), self.random.random() < 0.15
        fields = {"SubscribedTopicNames": topics} if epoch == 0 or resubscribes else {}
        _, response = self.heartbeat("share", name, MemberEpoch=epoch, **fields)
        (group,) = self.ask("ShareGroupDescribe", 1, GroupIds=[self.group("share")])["Groups"]
        if response["ErrorCode"] == 0 and epoch >= 0:
            self.wait_for_share_state({topic for member in group["Members"] for topic in member["SubscribedTopicNames"]})
        return {"sent": f"{name} {epoch} {fields}", "error": response["ErrorCode"], "epoch": response["MemberEpoch"],
                **{field: group[field] for field in ("GroupState", "GroupEpoch", "AssignmentEpoch")}}

    def wait_for_share_state(self, topics):
        """It is initialized after the response, and the next heartbeat would race with that."""
        def initialized():
            (group,) = self.ask("DescribeShareGroupOffsets", 0, Groups=[{"GroupId": self.group("share"), "Topics": None}])["Groups"]
            counts = {topic["TopicName"]: len(topic["Partitions"]) for topic in group["Topics"]}
            return all(counts.get(topic) == self.partitions[topic] for topic in topics if topic in self.partitions)
        until(initialized, "the share state")

    def streams_heartbeat(self, name, epoch):
        fields = {}
        if epoch == 0:
            topology = {"Subtopologies": [{"SubtopologyId": str(i), "SourceTopics": [topic]} for i, topic in enumerate(self.topics[:2])]}
            fields = {"RebalanceTimeoutMs": TIMEOUT_MS, "ProcessId": name, "Topology": topology, **{role: [] for role in ROLES},
                      "ClientTags": [{"Key": "zone", "Value": name}, {"Key": "cluster", "Value": "c"}]}
        member, response = self.heartbeat("streams", name, MemberEpoch=epoch, **fields)
        if response["ActiveTasks"] is not None:
            member.update({role: response[role] for role in ROLES})
        return response

    def streams_change(self):
        name, members = self.random.choice(MEMBERS), self.members["streams"]
        for member in members.values():  # A task of a deleted partition is invalid, so report none, as after a restart.
            member.update({role: [] for role in ROLES if self.stale_tasks(member)})
        epoch = self.next_epoch("streams", name)
        first, statuses = self.streams_heartbeat(name, epoch), set()
        for _ in range(4):
            statuses = {status["StatusCode"] for other in sorted(members)
                        for status in self.streams_heartbeat(other, members[other]["MemberEpoch"])["Status"] or ()}
        (group,) = self.ask("StreamsGroupDescribe", 0, GroupIds=[self.group("streams")])["Groups"]
        tasks = [[f"{ids['SubtopologyId']}_{p}" for ids in member["Assignment"]["ActiveTasks"] for p in ids["Partitions"]] for member in group["Members"]]
        return {"sent": f"{name} {min(epoch, 1)}", "error": first["ErrorCode"], "statuses": list(statuses), "counts": [len(own) for own in tasks],
                "tasks": [task for own in tasks for task in own], "epochs": [member["MemberEpoch"] for member in group["Members"]],
                **{field: group[field] for field in ("GroupState", "GroupEpoch", "AssignmentEpoch")}}

    def stale_tasks(self, member):
        return any(p >= self.partitions.get(self.topics[int(ids["SubtopologyId"])], 0) for ids in member.get("ActiveTasks", ()) for p in ids["Partitions"])

    # ---- offsets and deletion

    def commit(self):
        kind, name, topic = self.random.choice(("consumer", "streams")), self.random.choice(MEMBERS), self.random.choice(self.topics)
        epoch = self.members[kind].get(name, {}).get("MemberEpoch", -1)
        topics = [{"Name": topic, "Partitions": [{"CommittedOffset": self.random.randrange(100)}]}]
        return [kind, str(errors(self.ask("OffsetCommit", 9, GroupId=self.group(kind), MemberId=name if epoch > 0 else "",
                                          GenerationIdOrMemberEpoch=epoch, Topics=topics)))]

    def leave_all(self, kind):
        for name in sorted(self.members[kind]):
            self.heartbeat(kind, name, MemberEpoch=-1)

    def reset_share_offsets(self):
        topic, deletes, offset = self.random.choice(self.topics), self.random.random() < 0.5, self.random.randrange(100)
        deletes |= not self.alters_share_offsets
        if self.random.random() < 0.7:
            self.leave_all("share")
        if deletes:
            response = self.ask("DeleteShareGroupOffsets", 0, GroupId=self.group("share"), Topics=[{"TopicName": topic}])
        else:
            partitions = [{"PartitionIndex": p, "StartOffset": offset} for p in range(self.partitions.get(topic, 1))]
            response = self.ask("AlterShareGroupOffsets", 0, GroupId=self.group("share"), Topics=[{"TopicName": topic, "Partitions": partitions}])
        # If the group has never had share state, Kafka leaves the topic out of the response, and Dohle reports it as unknown.
        return {"deletes": deletes, "topic": topic, "errors": list(set(errors(response)) - {0, UNKNOWN_TOPIC * deletes})}

    def delete_group(self):
        kind = self.random.choice(sorted(self.members))
        if self.random.random() < 0.7:
            self.leave_all(kind)
        return [kind, str(errors(self.ask("DeleteGroups", 2, GroupsNames=[self.group(kind)])))]

    def delete_everything(self):
        """The topics go first, while the groups still use them."""
        results = [errors(self.server.client.ask(*topic_calls.delete(topic))) for topic in sorted(self.partitions)]
        self.partitions.clear()
        self.server.client.await_coordinators()
        self.leave_all("consumer")
        self.heartbeat("consumer", STATIC[0], InstanceId="i", SubscribedTopicNames=self.topics, RebalanceTimeoutMs=TIMEOUT_MS, TopicPartitions=[])
        for kind in sorted(self.members):
            self.leave_all(kind)
            results.append(errors(self.ask("DeleteGroups", 2, GroupsNames=[self.group(kind)])))
        return results

    def transaction(self):
        topic, commits = self.random.choice(self.topics), self.random.random() < 0.5
        producer = begin(self.server.client, self.prefix, topic)
        return topic in self.partitions and [producer.send("v"), producer.end(commits), producer.epoch]
