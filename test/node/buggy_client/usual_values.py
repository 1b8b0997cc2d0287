"""Requests as a correct client might send them, built from the schemas and from earlier responses.

A field gets the first value that exists: its entry in USUAL as "Api.Field" or "Parent.Field", what the player has learned under
its name, its entry as "Field", one for its entity type, or its default. So a new API is played without an entry here.
"""
import copy
import dataclasses
import time

import batches
import messages
import odd_values
from messages import APIS, CONFIGS

METADATA_TOPIC, METADATA_TOPIC_ID = "__cluster_metadata", bytes(15) + b"\1"
TOPIC, BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP = 2, 4, 8, 16, 32
MEMBER_ID_REQUIRED, INVALID_UPDATE_VERSION = 79, 95
LOST_SESSION = {70, 71, 122, 123}  # Of fetch and share sessions.
# Fields of different messages that have the same meaning.
SYNONYMS = {name: names[0] for names in map(str.split, [
    "MemberEpoch GenerationId GenerationIdOrMemberEpoch", "InstanceId GroupInstanceId", "GroupId GroupIds GroupsNames",
    "TransactionalId TransactionalIds V3AndBelowTransactionalId", "ProducerId V3AndBelowProducerId ProducerIdFilters",
    "ProducerEpoch V3AndBelowProducerEpoch", "BrokerEpoch ReplicaEpoch PreviousBrokerEpoch",
    "Partition PartitionIndex Index Partitions PartitionIndexes",
    "LeaderEpoch CurrentLeaderEpoch CommittedLeaderEpoch LastFetchedEpoch LastOffsetEpoch",
    "Offset BaseOffset FetchOffset CommittedOffset StartOffset FirstOffset LastOffset EndOffset HighWatermark",
    "TimeoutMs timeoutMs MaxWaitMs"]) for name in names}
# What a player keeps from its accepted requests, however odd, and from responses.
KEPT_FROM_REQUESTS = {"GroupId", "MemberId", "InstanceId", "TransactionalId", "ProtocolType", "ProcessId", "BrokerId"}
KEPT_FROM_RESPONSES = {"MemberId", "MemberEpoch", "ProducerId", "ProducerEpoch", "BrokerEpoch", "SessionId", "ProtocolName", "Hmac",
                       "ClientInstanceId", "SubscriptionId", "ActiveTasks", "StandbyTasks", "WarmupTasks", "Assignment", "Members"}
KEPT_FOR_PARTITIONS = {"LeaderEpoch", "PartitionEpoch", "StateEpoch", "Offset", "AcquiredRecords"}


@dataclasses.dataclass
class World:
    """What all players know. The operator keeps it current."""

    cluster_id: str
    topics: list  # The topics to work with.
    foreign: dict  # By entity type: the names of others that the players try now and then.
    real_nodes: dict  # By id: the port of its controller listener and its directory id.
    sender_ids: list  # The nodes that a player may pose as.
    closed_port: int
    topic_ids: dict = dataclasses.field(default_factory=lambda: {METADATA_TOPIC: METADATA_TOPIC_ID})
    partitions: dict = dataclasses.field(default_factory=dict)  # By topic id and index: the values of KEPT_FOR_PARTITIONS.
    stolen: dict = dataclasses.field(default_factory=dict)  # The ids and epochs of the bystander.
    features: dict = dataclasses.field(default_factory=dict)
    log_dirs: list = dataclasses.field(default_factory=list)
    snapshot: dict = dataclasses.field(default_factory=dict)
    schema_id: int = 1
    has_quotas: bool = False  # The client may have set one that throttles it for hours.


class Knowledge:
    """What one player knows. Some have odd names from the start."""

    def __init__(self, world, rng, index, group, topic):
        name = f"p{index}"
        self.world, self.rng, self.topic = world, rng, topic
        self.first = {"GroupId": group, "TransactionalId": rng.choice([group, f"{group[:100]}-{name}"]), "BrokerId": rng.choice(world.sender_ids[index::3]),
                      "InstanceId": rng.choice([None, None, name, "shared"]), "ProcessId": name}
        self.client_id = odd_values.text(rng) if rng.random() < 0.1 else "own-client"
        for key in ("TransactionalId", "InstanceId", "ProcessId"):
            if rng.random() < 0.15:
                self.first[key] = odd_values.text(rng, self.first[key] or name)
        self.name, self.facts, self.counters, self.advanced = name, {}, {}, {}
        self.start_over()

    def start_over(self):
        """A broker cannot register again while its session lasts, so it keeps its epoch."""
        self.facts, self.counters = self.first | {name: self.facts[name] for name in ("BrokerId", "BrokerEpoch") if name in self.facts}, {}

    def learn(self, api, request, response, errors):
        if not errors or response.get("ErrorCode") == 0:
            self.counters |= self.advanced
        elif LOST_SESSION & set(errors):
            self.counters = {}
        self.advanced = {}
        if errors == [MEMBER_ID_REQUIRED]:
            self.facts["MemberId"] = response["MemberId"]
        if not errors:
            for kept, message in ((KEPT_FROM_REQUESTS, request), (KEPT_FROM_RESPONSES, response)):
                for name, value in message.items():
                    name = SYNONYMS.get(name, name)
                    if name in kept and value is not None and isinstance(value, list) == (name.endswith(("Tasks", "Members"))):
                        self.facts[name] = value
        if api == "CreateTopics" and not errors and request["Topics"] and not request.get("validateOnly"):
            self.topic = request["Topics"][0].get("Name") or self.topic
        self.learn_partitions(response, None)

    def learn_partitions(self, message, topic_id):
        if message.get("ErrorCode") == INVALID_UPDATE_VERSION and "PartitionIndex" in message:  # No response has the current epoch.
            facts = self.world.partitions.setdefault((topic_id, message["PartitionIndex"]), {})
            facts["PartitionEpoch"] = facts.get("PartitionEpoch", 0) + 1
        if message.get("ErrorCode"):
            return
        name = message.get("Name") or message.get("Topic") or message.get("TopicName")
        if any(message.get("TopicId") or b""):
            topic_id = message["TopicId"]
            if name:
                self.world.topic_ids[name] = topic_id
        elif isinstance(name, str):
            topic_id = self.world.topic_ids.get(name, topic_id)
        named = {SYNONYMS.get(name, name): value for name, value in message.items()}
        if isinstance(named.get("Partition"), int):
            facts = self.world.partitions.setdefault((topic_id, named["Partition"]), {})
            facts |= {name: named[name] for name in KEPT_FOR_PARTITIONS & set(named) if named[name] not in (-1, [])}
        for value in message.values():
            for item in value[:8] if isinstance(value, list) else ():
                if isinstance(item, dict):
                    self.learn_partitions(item, topic_id)


class Draft:
    """One request while it is built. `topic`, `partition` and `struct` belong to the innermost struct."""

    def __init__(self, knowledge, api, version, to_controller, odd):
        self.knowledge, self.world, self.rng, self.facts = knowledge, knowledge.world, knowledge.rng, knowledge.facts
        self.api, self.version, self.odd = api, version, odd
        self.form = messages.form(api + "Request", version)
        self.is_quorum = api in QUORUM_APIS or (api == "Fetch" and to_controller)
        self.topic, self.partition, self.struct = METADATA_TOPIC if self.is_quorum else knowledge.topic, 0, {}
        self.resource_type, self.config, self.inner = TOPIC, None, None
        if self.chance(0.1):
            self.facts = self.facts | self.world.stolen
        self.is_new = self.facts.get("MemberEpoch", 0) <= 0

    def chance(self, probability):
        return self.rng.random() < probability

    def pick(self, *choices):
        return self.rng.choice(choices)

    def name_of(self, entity, usual):
        others = self.world.foreign.get(entity)
        return self.rng.choice(others) if others and self.chance(0.2) else usual

    def topic_id(self):
        return self.world.topic_ids.get(self.topic, b"\7" * 16)

    def of_partition(self, name, default=0):
        return self.world.partitions.get((self.topic_id(), self.partition), {}).get(name, default)

    def count(self, *key, step=1):
        """A sequence number or session epoch. It begins with 0, and advances if the request is accepted."""
        value = self.knowledge.counters.get(key, 0)
        self.knowledge.advanced[key] = value + step
        return value

    def request(self):
        """An odd request has at least one odd value. A rule that has made one itself clears `odd`."""
        values = self.build(self.form.schema["fields"], None)
        for _ in range(self.pick(1, 1, 1, 2, 4) * self.odd):
            odd_values.mutate(self.rng, self.form, values, self.private_number)
        return values

    def private_number(self, name):
        name = SYNONYMS.get(name, name)
        return self.of_partition(name) if name in KEPT_FOR_PARTITIONS else self.pick(0, 1, 2, self.facts["BrokerId"])

    def build(self, fields, parent):
        outer = self.topic, self.partition, self.struct
        self.struct = values = {}
        if any(field["name"] == "TopicId" or field.get("entityType") == "topicName" for field in fields):
            self.topic = self.draw_topic()
        if not self.is_quorum and any(SYNONYMS.get(field["name"]) == "Partition" and field["type"] == "int32" for field in fields):
            self.partition = self.pick(0, 0, 0, 1)
        for field in self.form.present(fields):
            values[field["name"]] = self.value(field, parent)
        self.topic, self.partition, self.struct = outer
        return values

    def draw_topic(self):
        if self.is_quorum:
            return METADATA_TOPIC
        if self.api == "CreateTopics" or (self.api == "DeleteTopics" and self.knowledge.topic in self.world.topics):
            return self.name_of("topicName", self.pick(self.knowledge.topic, *[f"own-new-{self.rng.randrange(200)}"] * 9))
        return self.name_of("topicName", self.knowledge.topic if self.chance(0.85) else self.rng.choice(self.world.topics))

    def value(self, field, parent):
        name, kind, members = field["name"], field["type"], self.form.members(field)
        rule = USUAL.get(f"{self.api}.{parent}.{name}") or USUAL.get(f"{parent}.{name}") or USUAL.get(f"{self.api}.{name}")
        value = rule(self) if rule else BUILD
        if value is not BUILD:
            return copy.deepcopy(value)
        if not kind.startswith("[]"):
            return self.build(members, name) if members else self.scalar(field, kind)
        if self.form.may_be_null(field) and not rule and self.chance(0.1):
            return None
        count = 1 if self.is_quorum or self.chance(0.85) else 2
        return [self.build(members, name) if members else self.scalar(field, kind[2:]) for _ in range(count)]

    def scalar(self, field, kind):
        name, entity = SYNONYMS.get(field["name"], field["name"]), field.get("entityType")
        entity = {"GroupId": "groupId"}.get(name, entity)
        if entity == "topicName":
            return self.topic
        if name in self.facts:
            return self.name_of(entity, self.facts[name])
        if name in USUAL:
            return USUAL[name](self)
        if entity == "brokerId":
            return self.facts["BrokerId"]
        if kind == "bool":
            return self.chance(0.15)
        if kind in ("int8", "int16") and "default" not in field:
            return self.pick(0, 0, 1, 1, 2)
        return self.form.default(field | {"type": kind})


BUILD = object()  # The result of a rule that leaves the value to the schema.
QUORUM_APIS = {"Vote", "BeginQuorumEpoch", "EndQuorumEpoch", "DescribeQuorum", "FetchSnapshot", "UpdateRaftVoter"}
# Settings with which an administrator locks everybody out, or reserves gigabytes of disk.
LOCKING = ("max.connection", "listener", "sasl.", "ssl.", "principal.", "config.providers", "cordoned.", "dohle.protected.", "preallocate",
           "log.preallocate")
SETTINGS = {kind: [row for row in CONFIGS if row["scope"] == scope and not row["name"].startswith(LOCKING) and (kind != BROKER or "dynamic" in row)]
            for kind, scope in ((TOPIC, "topic"), (BROKER, "broker"), (GROUP, "group"), (CLIENT_METRICS, "client-metrics"))}


def records(d):
    now_ms, count = int(time.time() * 1000), d.pick(1, 2, 3, 5)
    value = b"\0" + d.world.schema_id.to_bytes(4, "big") + b"\2a"
    if d.version < 3:
        ms = odd_values.integer(d.rng, 64) if d.odd else now_ms
        return b"".join(batches.message(value, b"k", magic=d.version // 2, ms=ms, offset=i) for i in range(count))
    items = [{"value": value, "key": b"k%d" % d.rng.randrange(4), "offset": i} for i in range(count)]
    header = {"first_ms": now_ms, "compress": d.pick(None, None, None, "gzip")}
    if "ProducerId" in d.facts:
        producer = d.facts["ProducerId"], d.facts.get("ProducerEpoch", 0)
        header |= {"pid": producer[0], "producer_epoch": producer[1], "attributes": 16 * (d.facts["TransactionalId"] is not None),
                   "sequence": d.count(*producer, d.topic, d.partition, step=count)}
    if d.odd and d.chance(0.7):
        odd_values.batch(d.rng, items, header)
        d.odd = False
    return batches.batch([batches.record(**item) for item in items], **header)


def embedded(name, version, values):
    return version.to_bytes(2, "big") + messages.encode(name, version, values)


def consumer_protocol(d, name, values):
    """The subscription or assignment of a classic member, with odd values of its own."""
    version = d.rng.randrange(4)
    if d.odd and d.chance(0.3):
        odd_values.mutate(d.rng, messages.form(name, version), values, None)
    return embedded(name, version, values)


def assignments(d):
    members = [member["MemberId"] for member in d.facts.get("Members", ()) if "Metadata" in member]
    return [{"MemberId": member, "Assignment": consumer_protocol(
        d, "ConsumerProtocolAssignment", {"AssignedPartitions": [{"Topic": d.topic, "Partitions": [index]}]})} for index, member in enumerate(members)]


def acknowledgements(d):
    acquired = d.world.partitions.get((d.topic_id(), d.partition), {}).pop("AcquiredRecords", [])
    if not acquired and d.api == "ShareAcknowledge":
        acquired = [{"FirstOffset": d.of_partition("Offset"), "LastOffset": d.of_partition("Offset")}]
    return [batch | {"AcknowledgeTypes": [d.pick(0, 1, 1, 2, 3) for _ in range(d.pick(1, min(50, batch["LastOffset"] - batch["FirstOffset"] + 1)))]}
            for batch in acquired[:3]]


def resource_type(d):
    d.resource_type = d.pick(TOPIC, TOPIC, TOPIC, BROKER, GROUP, CLIENT_METRICS)
    return d.resource_type


def resource_name(d):
    return {TOPIC: d.draw_topic(), BROKER: d.pick("", "", "1"), GROUP: d.name_of("groupId", d.facts["GroupId"])}.get(d.resource_type, "own-metrics")


def config_name(d):
    d.config = d.rng.choice(SETTINGS[d.resource_type])
    return d.config["name"]


def config_value(d):
    odd, d.odd = d.odd, d.odd and d.chance(0.3)
    return odd_values.config_value(d.rng, d.config, odd)


def replicas(d):
    nodes = sorted({*d.world.real_nodes, *[d.facts["BrokerId"]] * ("BrokerEpoch" in d.facts)})
    chosen = d.rng.sample(nodes, d.pick(len(nodes), len(nodes), d.rng.randint(1, len(nodes))))
    return sorted(chosen, key=lambda node: node != d.facts["BrokerId"])


def topology(d):
    """The same for all members of a group."""
    prefix, topic = d.facts["GroupId"][:20], d.knowledge.topic
    internal = [{"Name": f"{prefix}-repartition", "Partitions": 0, "ReplicationFactor": 0, "TopicConfigs": []}] * (len(prefix) % 2)
    first = {"SubtopologyId": "0", "SourceTopics": [topic], "RepartitionSinkTopics": [entry["Name"] for entry in internal],
             "CopartitionGroups": [{"SourceTopics": [0]}]}
    second = {"SubtopologyId": "1", "RepartitionSourceTopics": internal, "StateChangelogTopics": [
        {"Name": f"{prefix}-changelog", "Partitions": 0, "ReplicationFactor": 0, "TopicConfigs": [{"Key": "cleanup.policy", "Value": "compact"}]}]}
    return {"Epoch": 0, "Subtopologies": [first] + [second] * len(internal)} if d.is_new else None


def enveloped(d):
    api = d.rng.choice([name for name, row in APIS.items() if row.get("controller", {}).get("forwardable")])
    version = d.rng.choice(messages.versions(api))
    d.inner = api, Draft(d.knowledge, api, version, True, d.odd).request()
    return messages.request_bytes(api, version, d.inner[1], 1, "enveloped")


def listeners(d):
    """Those of a real controller only if the request is about it."""
    port, _ = d.world.real_nodes.get(d.struct.get("VoterId"), (d.world.closed_port, None))
    names = ["PLAINTEXT", "CLIENTS"] if d.api == "BrokerRegistration" else ["CONTROLLER"]
    return [{"Name": name, "Host": "127.0.0.1", "Port": port, "SecurityProtocol": 0} for name in names]


def directory(d, node):
    return d.world.real_nodes[node][1] if node in d.world.real_nodes else (node % 2**32).to_bytes(4, "big") * 4


def constant(value):
    return lambda d: value


def one_of(*values):
    return lambda d: d.pick(*values)


def rules(names, rule):
    return dict.fromkeys(names.split(), rule)


USUAL = {
    # Partitions and records
    "TopicId": Draft.topic_id, "Partition": lambda d: d.partition, "TimeoutMs": one_of(100, 1000, 1000), "Fetch.MaxWaitMs": one_of(0, 0, 5),
    "Offset": lambda d: max(0, d.of_partition("Offset") - d.pick(0, 0, 1, 5, 50)), "Acks": one_of(-1, -1, -1, -1, 1, 1, 1, 1, 1, 0),
    **{name: lambda d, name=name: d.of_partition(name) for name in ("LeaderEpoch", "PartitionEpoch", "StateEpoch")},
    **rules("MaxBytes PartitionMaxBytes", one_of(100, 10000, 100000)), "Records": records,
    "Produce.TransactionalId": lambda d: d.name_of("transactionalId", d.facts["TransactionalId"]) if "ProducerId" in d.facts else None,
    "Timestamp": lambda d: d.pick(-1, -2, -3, -4, -5, -6, 0, int(time.time() * 1000) - 100), "IsolationLevel": one_of(0, 1),
    "ReplicaId": lambda d: d.facts["BrokerId"] if d.is_quorum or d.chance(0.1) else -1,
    "Fetch.SessionEpoch": lambda d: d.count("fetch", d.facts["SessionId"]) + 1 if d.facts.get("SessionId") else d.pick(-1, 0),
    **rules("Fetch.ForgottenTopicsData ShareFetch.ForgottenTopicsData", lambda d: BUILD if d.chance(0.05) else []),
    "Path": lambda d: d.rng.choice(d.world.log_dirs), "Cursor.PartitionIndex": constant(0),
    "DescribeTopicPartitions.Cursor": lambda d: BUILD if d.chance(0.2) else None,
    # Groups
    "MemberId": lambda d: "" if d.api in ("JoinGroup", "OffsetCommit", "TxnOffsetCommit") else d.knowledge.name,
    "MemberEpoch": lambda d: 0 if d.api.endswith("GroupHeartbeat") else -1,
    **rules("ConsumerGroupHeartbeat.MemberEpoch ShareGroupHeartbeat.MemberEpoch StreamsGroupHeartbeat.MemberEpoch",
            lambda d: 0 if d.is_new else d.pick(-1, -2) if d.chance(0.1) else BUILD),
    "SessionTimeoutMs": one_of(200, 10000, 10000), "RebalanceTimeoutMs": one_of(10, 30), "ProtocolType": lambda d: "connect" if d.facts["GroupId"].endswith("7") else "consumer",
    "ProtocolName": constant("range"), "Protocols.Name": one_of(*["range"] * 19, "roundrobin"), "SyncGroup.Assignments": assignments,
    "Protocols.Metadata": lambda d: consumer_protocol(d, "ConsumerProtocolSubscription", {
        "Topics": [d.draw_topic()], "OwnedPartitions": [{"Topic": d.topic, "Partitions": [0]}] * d.pick(0, 1)}),
    "DescribeGroups.Groups": lambda d: [d.name_of("groupId", d.facts["GroupId"])], "KeyType": one_of(0, 0, 1, 2),
    **rules("Key CoordinatorKeys", lambda d: d.name_of("groupId", d.facts["GroupId"])),
    "StatesFilter": one_of("Stable", "Empty"), "TypesFilter": one_of("classic", "consumer", "share", "streams"),
    "ConsumerGroupHeartbeat.TopicPartitions": lambda d: [] if d.is_new else (
        d.facts["Assignment"].get("TopicPartitions") if isinstance(d.facts.get("Assignment"), dict) else None),
    **rules("ConsumerGroupHeartbeat.SubscribedTopicNames ShareGroupHeartbeat.SubscribedTopicNames",
            lambda d: [d.topic] if d.is_new else d.pick(None, None, None, [d.draw_topic(), d.draw_topic()])),
    "SubscribedTopicRegex": one_of(*[None] * 6, "", "own-.*", ".*"), "ServerAssignor": one_of(None, None, "uniform", "range"),
    "RackId": one_of(None, None, None, "a"), "CommittedMetadata": one_of(None, "", "note"),
    "ShareSessionEpoch": lambda d: -1 if d.chance(0.03) else d.count("share"), "MaxRecords": one_of(1, 5, 500), "BatchSize": one_of(1, 500),
    "ShareFetch.MaxWaitMs": one_of(0, 5), "Partitions.AcknowledgementBatches": lambda d: acknowledgements(d) if d.knowledge.counters.get(("share",)) else [],
    "ShareAcquireMode": one_of(0, 1), "IsRenewAck": lambda d: d.chance(0.03), "DeliveryState": one_of(0, 2, 4),
    "StreamsGroupHeartbeat.Topology": topology, "SubtopologyId": one_of("0", "0", "1"),
    **{f"StreamsGroupHeartbeat.{name}": lambda d, name=name: [] if d.is_new else d.facts.get(name, []) for name in ("ActiveTasks", "StandbyTasks", "WarmupTasks")},
    **rules("StreamsGroupHeartbeat.TaskOffsets StreamsGroupHeartbeat.TaskEndOffsets", lambda d: BUILD if d.chance(0.2) else None),
    "StreamsGroupHeartbeat.InstanceId": lambda d: BUILD if d.chance(0.1) else None, "ShutdownApplication": lambda d: d.chance(0.01),
    # Transactions
    "TransactionTimeoutMs": one_of(50, 2000, 2000), **rules("Enable2Pc KeepPreparedTxn", lambda d: d.chance(0.02)),
    **rules("Committed TransactionResult", one_of(True, False)), "StateFilters": one_of("Ongoing", "Empty", "CompleteCommit"),
    "InitProducerId.ProducerId": lambda d: d.facts.get("ProducerId", -1), "InitProducerId.ProducerEpoch": lambda d: d.facts.get("ProducerEpoch", -1),
    "TransactionalIdPattern": one_of(None, "own-.*", ".*"),
    # Topics and configs
    "NumPartitions": lambda d: -1 if "BrokerEpoch" in d.facts else d.pick(-1, 1, 2),
    "ReplicationFactor": lambda d: -1 if "BrokerEpoch" in d.facts else d.pick(-1, 1), "Count": one_of(2, 3, 4, 5), **rules("ValidateOnly validateOnly", lambda d: d.chance(0.1)),
    "CreateTopics.Assignments": lambda d: [{"PartitionIndex": i, "BrokerIds": nodes} for nodes in [replicas(d)] for i in range(2)] if (
        d.struct["NumPartitions"] == d.struct["ReplicationFactor"] == -1) else [],
    "CreatePartitions.Assignments": lambda d: BUILD if d.chance(0.2) else None, **rules("Assignments.BrokerIds Partitions.NewIsr", replicas),
    "Partitions.Replicas": lambda d: None if d.chance(0.2) else replicas(d), "DeleteTopics.Topics.TopicId": lambda d: d.topic_id() if d.struct["Name"] is None else bytes(16),
    "DeleteTopics.Topics.Name": lambda d: d.pick(None, d.topic), "ElectionType": one_of(0, 1),
    "Metadata.Topics.TopicId": lambda d: d.topic_id() if d.version >= 12 and d.chance(0.3) else bytes(16),
    "Resources.ResourceType": resource_type, "Resources.ResourceName": resource_name, "ConfigurationKeys": config_name,
    "Configs.Name": config_name, "Configs.Value": config_value, "ConfigOperation": lambda d: d.pick(0, 0, 1, *[2, 3] * (d.config["type"] == "list")),
    "ResourceTypes": one_of(TOPIC, BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP),
    # Security and quotas
    "ResourceType": one_of(2, 2, 3, 5, 6, 7), "ResourceName": one_of("own-a", "*"), "ResourcePatternType": one_of(3, 3, 4),
    "Principal": one_of("User:bob", "User:carol", "User:*"), "Creations.Host": one_of("*", "127.0.0.1"), "Operation": lambda d: d.rng.randint(2, 15),
    "PermissionType": one_of(2, 3), "ResourceTypeFilter": one_of(1, 2), "PatternTypeFilter": one_of(1, 2, 3, 4),
    **rules("ResourceNameFilter PrincipalFilter HostFilter", constant(None)), **rules("Filters.Operation DescribeAcls.Operation", one_of(1, 3)),
    "EntityType": one_of("user", "client-id"), "EntityName": one_of("bob", "own-client", None), "MatchType": one_of(0, 1, 2),
    "Match": lambda d: None if d.struct["MatchType"] else "bob", "AlterUserScramCredentials.Deletions": lambda d: BUILD if d.chance(0.2) else [],
    "Ops.Key": one_of("producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"), "Ops.Value": one_of(1.0, 100.0, 1e9),
    **rules("Users.Name Deletions.Name Upsertions.Name PrincipalName", one_of("bob", "carol")), "PrincipalType": constant("User"),
    **rules("Deletions.Mechanism Upsertions.Mechanism", one_of(1, 2)), "Iterations": constant(4096), "Salt": constant(b"s" * 32),
    "SaltedPassword": lambda d: b"s" * (64 if d.struct.get("Mechanism") == 2 else 32),
    **rules("OwnerPrincipalType OwnerPrincipalName", constant(None)), **rules("MaxLifetimeMs RenewPeriodMs ExpiryTimePeriodMs", one_of(-1, 60000, 60000)),
    "SaslHandshake.Mechanism": constant("PLAIN"), "AuthBytes": constant(b"\0bob\0wrong"), **rules("ClientSoftwareName ClientSoftwareVersion", constant("a1")),
    "CompressionType": one_of(0, 0, 0, 1), "Terminating": lambda d: d.chance(0.05),
    # Brokers and controllers
    "ClusterId": lambda d: d.world.cluster_id, "IncarnationId": lambda d: directory(d, d.facts["BrokerId"]), "ControllerId": lambda d: d.facts["BrokerId"],
    **rules("BrokerRegistration.Listeners ControllerRegistration.Listeners AddRaftVoter.Listeners UpdateRaftVoter.Listeners "
            "BeginQuorumEpoch.LeaderEndpoints EndQuorumEpoch.LeaderEndpoints", listeners),
    **rules("BrokerRegistration.Features ControllerRegistration.Features",
            lambda d: [{"Name": name, "MaxSupportedVersion": 100} for name in ["kraft.version", *d.world.features]]),
    **rules("IsMigratingZkBroker WantFence WantShutDown", lambda d: d.chance(0.04)), "CurrentMetadataOffset": constant(10**6),
    "BrokerRegistration.LogDirs": lambda d: [directory(d, d.facts["BrokerId"])],
    **rules("BrokerHeartbeat.OfflineLogDirs BrokerHeartbeat.CordonedLogDirs", lambda d: [directory(d, d.facts["BrokerId"])] * d.chance(0.05)),
    **rules("Directories.Id ReplicaDirectoryId CandidateDirectoryId", lambda d: directory(d, d.facts["BrokerId"])),
    "Partitions.NewIsrWithEpochs": lambda d: [{"BrokerId": node, "BrokerEpoch": -1} for node in replicas(d)], "LeaderRecoveryState": one_of(*[0] * 19, 1),
    "VoterId": lambda d: d.facts["BrokerId"] if d.chance(0.5 if d.api == "UpdateRaftVoter" else 0.2) else d.rng.choice(list(d.world.real_nodes)),
    "VoterDirectoryId": lambda d: directory(d, d.struct["VoterId"]) if "VoterId" in d.struct else bytes(16),
    **rules("Vote.VoterId BeginQuorumEpoch.VoterId", constant(-1)), "KRaftVersionFeature.MinSupportedVersion": constant(0),
    "KRaftVersionFeature.MaxSupportedVersion": constant(1), "Vote.ReplicaEpoch": lambda d: d.of_partition("LeaderEpoch") + d.pick(0, 0, 1),
    "Partitions.SnapshotId": lambda d: d.world.snapshot, "Feature": lambda d: d.rng.choice(["kraft.version", *sorted(d.world.features)]),
    "MaxVersionLevel": lambda d: d.world.features.get(d.struct["Feature"], 1) - d.pick(0, 0, 1), "UpgradeType": one_of(1, 2, 3), "EndpointType": one_of(1, 2),
    "RequestData": enveloped, "ClientHostAddress": constant(b"\x7f\0\0\1"),
    "RequestPrincipal": constant(embedded("DefaultPrincipalData", 0, {"Type": "User", "Name": "admin"})),
}
