"""Requests for any API, derived from its schema: a valid one, and variants with other values in one or more fields."""
import copy
from dataclasses import dataclass

from batches import batch
from kmsg import FIXED, Form, within

TOPICS = {"apples": 5, "pears": 3, "plums": 1}
GROUPS = ["a-simple0", "a-simple1", "a-simple2", "simple3", "simple4", "a-classic", "a-consumer", "a-share", "a-streams"]
TRANSACTIONS = ["a-open0", "a-open1", "a-open2", "open3"]


@dataclass(frozen=True)
class Ref:
    """A value that each node has chosen for itself, such as a topic id."""
    name: str


@dataclass(frozen=True)
class Choice:
    """Values for a field. `valid` has one for each element of the list around it; `others` replace the first."""
    valid: list
    others: list


def one(valid, *others):
    return Choice([valid], list(others))


TOPIC = Choice([*TOPICS, "missing"], ["", "no spaces", "__consumer_offsets"])
TOPIC_ID = Choice([*(Ref(f"id of {name}") for name in TOPICS), b"?" * 16], [bytes(16)])
PARTITION = Choice([2, 0, 4, 1], [-1, 99, 2**31 - 1, -2**31])
GROUP = one(Ref("group"), "missing", "a-missing", "", "a-simple1")
GROUP_LIST = Choice([*GROUPS, "a-missing", "missing"], [""])
TRANSACTION_LIST = Choice([*TRANSACTIONS, "a-missing"], [""])
GENERATION = one(Ref("generation"), -1, 0, 77, -5)
PRODUCER = one(Ref("producer"), -1, 2**40)
PRODUCER_EPOCH = one(Ref("producer epoch"), -1, 77)
LONG_MS = one(600_000, -1, 0)
BYTES = one(1 << 20, -1, 0, 1, 200, 500)
OTHER_NODE = one(77, -1)  # Not this node, which has to stay registered.

# By "Api.Parent.Field", "Api.Field", "Parent.Field" or "Field"; the first match counts. Other fields get values by type.
FIELDS = {
    **dict.fromkeys(["Topic", "TopicName", "TopicNames", "Topics.Name", "TopicData.Name", "V3AndBelowTopics.Name", "SubscribedTopicNames",
                     "Resources.ResourceName"], TOPIC),
    **dict.fromkeys(["Partition", "Partitions", "PartitionIndex", "PartitionIndexes", "Index"], PARTITION),
    **dict.fromkeys(["Groups", "GroupIds", "GroupsNames", "Groups.GroupId", "CoordinatorKeys"], GROUP_LIST),
    **dict.fromkeys(["TransactionalIds", "Transactions.TransactionalId"], TRANSACTION_LIST),
    **dict.fromkeys(["TransactionalId", "V3AndBelowTransactionalId"], one(Ref("transaction"), "missing", "a-missing", "")),
    **dict.fromkeys(["ProducerId", "V3AndBelowProducerId"], PRODUCER),
    **dict.fromkeys(["ProducerEpoch", "V3AndBelowProducerEpoch"], PRODUCER_EPOCH),
    **dict.fromkeys(["GenerationId", "GenerationIdOrMemberEpoch", "MemberEpoch"], GENERATION),
    **dict.fromkeys(["SessionTimeoutMs", "RebalanceTimeoutMs", "TransactionTimeoutMs"], LONG_MS),
    **dict.fromkeys(["TimeoutMs", "timeoutMs"], one(20_000)),  # With less, the result depends on the speed of the disk.
    **dict.fromkeys(["MaxBytes", "PartitionMaxBytes"], BYTES),
    **dict.fromkeys(["BrokerId", "ControllerId", "VoterId", "LeaderId"], OTHER_NODE),
    **dict.fromkeys(["GroupInstanceId", "InstanceId"], one(None, "instance", "")),
    **dict.fromkeys(["CurrentLeaderEpoch", "LastFetchedEpoch"], one(-1, 0, 5, -7)),
    "TopicId": TOPIC_ID,
    "GroupId": GROUP,
    "MemberId": one(Ref("member"), "", "stranger"),
    "Transactions.ProducerId": Choice([Ref(f"producer of {name}") for name in TRANSACTIONS], [-1]),
    "Transactions.ProducerEpoch": one(0, -1, 77),
    "Markers.ProducerId": Choice([2**40, 2**40 + 1], [-1]),
    "Markers.ProducerEpoch": one(0, -1),
    "Groups.MemberId": one(None, "stranger"),
    "Groups.MemberEpoch": one(-1, 3),
    "Produce.TransactionalId": one(None, "a-missing", ""),
    "Acks": one(-1, 0, 1, 2),
    "Records": one(batch(), b"", batch(crc=1), batch()[:-1], batch(compress="gzip")),
    "ReplicaId": one(-1, 1, 2, -2, -3),
    "MaxWaitMs": one(0, -1, 5),
    "MinBytes": one(1, -1, 0, 1 << 30),
    "FetchOffset": one(0, -1, 2, 4, 2**62),
    "SessionId": one(0, 77, -1),
    "SessionEpoch": one(-1, 0, 1, -2),
    "Timestamp": one(-1, -2, -3, -4, -5, -6, -7, 0, 2**62),
    "MaxNumOffsets": one(3, 0, -1),
    "DeleteRecords.Offset": one(1, -2, 0, 2**62),
    "RetentionTimeMs": one(-1, 2**40),
    "CommitTimestamp": one(-1, 2**42),
    "JoinGroup.GroupId": one(Ref("unused name"), ""),  # A join waits for the other members of its group.
    "JoinGroup.MemberId": one("", "stranger"),
    "JoinGroup.RebalanceTimeoutMs": one(600_000),
    "ProtocolType": one("consumer", "", "other"),
    "ProtocolName": one("range", "other"),
    "Protocols.Name": Choice(["range", "sticky"], [""]),
    "KeyType": one(0, 1, 2, -1),
    "Path": Choice([Ref("directory"), "/missing"], [""]),
    "Resources.ResourceType": one(2, 32, 0, -1),
    "ConfigurationKeys": Choice(["cleanup.policy", "segment.ms"], ["missing"]),
    "Configs.Name": Choice(["segment.ms"], ["missing"]),
    "Configs.Value": one("86400000", "x"),
    "StatesFilter": Choice(["Stable", "Empty"], ["x"]),
    "TypesFilter": Choice(["classic", "consumer", "share", "streams"], ["x"]),
    "StateFilters": Choice(["Ongoing", "Empty"], ["x"]),
    "ProducerIdFilters": Choice([Ref(f"producer of {name}") for name in TRANSACTIONS], [-1]),
    "DurationFilter": one(-1, 2**40),
    "TransactionalIdPattern": one(None, "a-.*", "("),
    "SubscribedTopicRegex": one(None, "("),
    "ServerAssignor": one(None, "range", "x"),
    "ResponsePartitionLimit": one(100, -1, 0, 2),
    "ShareSessionEpoch": one(0, -1, 1, -2),
    "MaxRecords": one(10_000, -1, 0),
    "BatchSize": one(10_000, -1, 0),
    "AcknowledgeTypes": one(1, 0, 2, 3, 4, 77),
    "ShareAcknowledge.ShareSessionEpoch": one(1, 0, -1, -2),
    "ShareFetch.AcknowledgementBatches": 0,  # A number: so many elements in the valid request.
    "AcknowledgementBatches": 1,
    "ForgottenTopicsData": 0,
    "StateBatches": 1,
    "Assignments": 0,
    "TopicPartitions": 0,
    "ElectLeaders.TopicPartitions": 4,
    "StreamsGroupHeartbeat.Topology": one(None),
    "StreamsGroupHeartbeat.RackId": one(None, "rack"),
    "ProcessId": one(None, "other"),
    "UserEndpoint": one(None),
    **dict.fromkeys(["ActiveTasks", "StandbyTasks", "WarmupTasks", "TaskOffsets", "TaskEndOffsets"], 0),
    "ClientInstanceId": one(bytes(16), Ref("unused id")),
    **dict.fromkeys(["Creations.ResourceType", "ResourceTypeFilter"], one(2, 1, 3, 0, -1)),
    **dict.fromkeys(["ResourcePatternType", "PatternTypeFilter"], one(4, 1, 3, 0)),
    **dict.fromkeys(["Operation", "PermissionType"], one(3, 1, 2, 0)),
    **dict.fromkeys(["Principal", "DeleteAcls.PrincipalFilter"], one("User:other", "x")),
    "DescribeAcls.PrincipalFilter": one("User:limited", "x"),
    **dict.fromkeys(["Creations.ResourceName", "ResourceNameFilter"], one("a", "")),
    **dict.fromkeys(["Creations.Host", "HostFilter"], one("*", "127.0.0.1")),
    "NumPartitions": one(3, -1, 0),
    "ReplicationFactor": one(1, -1, 0, 2),
    "Count": one(6, -1, 0),
    "CreateTopics.Topics.Name": Choice([Ref("unused name"), "apples"], ["", "no spaces"]),
    "DeleteTopics.Topics.Name": one(None, "missing"),
}


def by_type(kind, default):
    if kind == "bool":
        return one(default, not default)
    if kind in FIXED:
        return one(default, *(value for value in (0, 1, 100 if kind.startswith("u") else -1) if value != default))
    return {"string": one(default, "x"), "uuid": one(bytes(16), b"?" * 16)}.get(kind, one(b"", b"x"))


class Cases:
    """The requests of one version of an API. A variant is a path into the valid request and the value to put there."""

    def __init__(self, api, version):
        self.api = api
        self.form = Form(api + "Request", version)
        self.variants = []
        self.valid = self.struct(self.form.schema["fields"], (), 0)

    def rule(self, path):
        names = [self.api, *(step for step in path if isinstance(step, str))]
        keys = [f"{self.api}.{names[-2]}.{names[-1]}", f"{self.api}.{names[-1]}", f"{names[-2]}.{names[-1]}", names[-1]]
        return next((FIELDS[key] for key in keys if key in FIELDS), None)

    def vary(self, path, values):
        if not any(isinstance(step, int) and step > 0 for step in path):
            self.variants += [(path, value) for value in values]

    def struct(self, fields, path, position):
        plain, tagged = self.form.fields(fields)
        return {field["name"]: self.field(field, (*path, field["name"]), position) for field in plain + tagged}

    def field(self, field, path, position):
        kind = field["type"].removeprefix("[]")
        fields = field.get("fields") or self.form.common.get(kind)
        nullable = within(field.get("nullableVersions"), self.form.version)
        rule = self.rule(path)
        self.vary(path, [None] * nullable)
        if kind != field["type"]:
            items = self.structs(fields, path, rule) if fields else self.scalars(kind, path, rule)
            self.vary(path, [[], items[:1], items + items[:1], items[:1] + items, items[::-1]])
            return items[:rule] if isinstance(rule, int) else items
        if fields and rule is None:
            return self.struct(fields, path, position)
        choice = rule or by_type(kind, self.form.default(field))
        self.vary(path, choice.others)
        value = choice.valid[position % len(choice.valid)]
        return "" if value is None and not nullable else value

    def scalars(self, kind, path, rule):
        choice = rule if isinstance(rule, Choice) else by_type(kind, self.form.default({"type": kind}))
        self.vary((*path, 0), choice.others)
        return list(choice.valid)

    def structs(self, fields, path, rule):
        """As many elements as the field with the most valid values has."""
        rules = [self.rule((*path, field["name"])) for field in fields if not field["type"].startswith("[]")]
        count = max((len(rule.valid) for rule in rules if isinstance(rule, Choice)), default=1)
        return [self.struct(fields, (*path, index), index) for index in range(count)]

    def varied(self, *variants):
        """The valid request with the variants applied, but for those inside a list that is empty or null."""
        request = copy.copy(self.valid)
        for path, value in variants:
            parent = request
            for step in path[:-1]:
                if not parent or not parent[step]:
                    break
                parent[step] = copy.copy(parent[step])
                parent = parent[step]
            else:
                parent[path[-1]] = value
        return request
