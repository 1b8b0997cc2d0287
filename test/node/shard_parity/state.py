"""The topics, ACLs, groups and transactions that the generated requests refer to."""
import itertools

from batches import batch
from cases import GROUPS, TOPICS, TRANSACTIONS, Ref
from pair import SHARDS, errors_of

TOPIC, GROUP, TRANSACTIONAL_ID = 2, 3, 5
ALL, DESCRIBE = 2, 8
LONG_MS = 600_000
BATCHES = 3 * sum(TOPICS.values()) + 2 * TOPICS["apples"]  # With the aborted ones and their markers.
NUMBERS = itertools.count()


def unused_name():
    return f"a-{next(NUMBERS)}"


def define(pair, name, value):
    pair.define(name, [value, value])


def learn(pair, responses, **fields):
    for name, field in fields.items():
        pair.define(name.replace("_", " "), [response[field] for response in responses])


def produce(pair, topic, records, transaction=None):
    data = [{"Index": index, "Records": records} for index in range(TOPICS[topic])]
    pair.until("Produce", 9, {"TransactionalId": transaction, "Acks": -1, "TimeoutMs": 20_000, "TopicData": [{"Name": topic, "PartitionData": data}]})


def create_topics(pair):
    for name, count in TOPICS.items():
        responses = pair.until("CreateTopics", 7, {"Topics": [{"Name": name, "NumPartitions": count, "ReplicationFactor": 1}], "timeoutMs": 20_000})
        pair.define(f"id of {name}", [response["Topics"][0]["TopicId"] for response in responses])
        pair.until("ListOffsets", 7, {"Topics": [{"Name": name, "Partitions": [{"PartitionIndex": p, "Timestamp": -1} for p in range(count)]}]})
        for size in (1, 50, 100):
            produce(pair, name, batch(values=[bytes(size)]))


def create_acls(pair, visible="pears"):
    """The user "limited" may use what starts with "a", and describe one more topic."""
    rights = [(TOPIC, "a", ALL), (GROUP, "a", ALL), (TRANSACTIONAL_ID, "a", ALL), (TOPIC, "pears", DESCRIBE)]
    pair.until("CreateAcls", 3, {"Creations": [
        {"ResourceType": kind, "ResourceName": prefix, "ResourcePatternType": 4, "Principal": "User:limited", "Host": "*",
         "Operation": operation, "PermissionType": 3} for kind, prefix, operation in rights]})
    for slot in range(SHARDS):
        pair.until("Metadata", 12, {"Topics": [{"Name": visible}]}, user="limited", slot=slot)


def start_coordinators(pair):
    keys = [f"key{index}" for index in range(10)]  # At least one for each partition.
    pair.until("FindCoordinator", 6, {"KeyType": 0, "CoordinatorKeys": keys})
    pair.until("FindCoordinator", 6, {"KeyType": 1, "CoordinatorKeys": keys})
    pair.until("FindCoordinator", 6, {"KeyType": 2, "CoordinatorKeys": ["group:AAAAAAAAAAAAAAAAAAAAAg:0"]})
    pair.until("OffsetFetch", 8, {"Groups": [{"GroupId": key, "Topics": None} for key in keys]})
    pair.until("DescribeTransactions", 0, {"TransactionalIds": keys}, lambda response: not errors_of(response) & {14, 15, 16})


def commit(pair, group):
    partitions = [{"PartitionIndex": index, "CommittedOffset": index + len(group)} for index in range(5)]
    pair.until("OffsetCommit", 8, {"GroupId": group, "GenerationIdOrMemberEpoch": -1, "Topics": [{"Name": "apples", "Partitions": partitions}]})


def classic_group(pair, group):
    commit(pair, group)
    joined = pair.until("JoinGroup", 3, {"GroupId": group, "SessionTimeoutMs": LONG_MS, "RebalanceTimeoutMs": LONG_MS, "ProtocolType": "consumer",
                                         "Protocols": [{"Name": "range", "Metadata": bytes(6) + b"\xff" * 4}]})
    learn(pair, joined, member="MemberId", generation="GenerationId")
    pair.until("SyncGroup", 3, {"GroupId": group, "GenerationId": Ref("generation"), "MemberId": Ref("member")})


def join(pair, api, version, request):
    define(pair, "member", "member")
    learn(pair, pair.until(api, version, {"MemberId": "member", "MemberEpoch": 0, **request}), generation="MemberEpoch")


def consumer_group(pair, group):
    join(pair, "ConsumerGroupHeartbeat", 1, {"GroupId": group, "RebalanceTimeoutMs": LONG_MS, "SubscribedTopicNames": ["apples"], "TopicPartitions": []})


def streams_group(pair, group):
    join(pair, "StreamsGroupHeartbeat", 0, {
        "GroupId": group, "RebalanceTimeoutMs": LONG_MS, "ProcessId": "process", "ActiveTasks": [], "StandbyTasks": [], "WarmupTasks": [],
        "Topology": {"Subtopologies": [{"SubtopologyId": "0", "SourceTopics": ["apples"]}]}})


def empty_share_group(pair, group, start=-1):
    """With state for every partition, so that no heartbeat initializes any in the background. By default it has no records to fetch."""
    topics = [{"TopicName": name, "Partitions": [{"PartitionIndex": p, "StartOffset": start} for p in range(count)]} for name, count in TOPICS.items()]
    pair.until("AlterShareGroupOffsets", 0, {"GroupId": group, "Topics": topics})
    define(pair, "member", "member")
    define(pair, "generation", 0)


def share_group(pair, group):
    empty_share_group(pair, group)
    join(pair, "ShareGroupHeartbeat", 1, {"GroupId": group, "SubscribedTopicNames": list(TOPICS)})


def open_transaction(pair, name):
    learn(pair, pair.until("InitProducerId", 4, {"TransactionalId": name, "TransactionTimeoutMs": LONG_MS}),
          producer="ProducerId", producer_epoch="ProducerEpoch")
    producer = {"ProducerId": Ref("producer"), "ProducerEpoch": Ref("producer epoch"), "TransactionalId": name}
    pair.until("AddPartitionsToTxn", 4, {"Transactions": [{**producer, "Topics": [{"Name": "apples", "Partitions": list(range(5))}]}]})
    return producer


def abort_records(pair):
    """So that read_committed fetches have something to report."""
    producer = open_transaction(pair, "aborted")
    pair.define("batch", [batch(attributes=0x10, pid=side.values["producer"], producer_epoch=0, sequence=0) for side in pair.sides])
    produce(pair, "apples", Ref("batch"), "aborted")
    pair.until("EndTxn", 3, {**producer, "Committed": False})
    settle_transactions(pair)


def settle_transactions(pair):
    """Markers are written after the response."""
    pair.until("ListTransactions", 0, {"StateFilters": ["PrepareAbort", "PrepareCommit", "PrepareEpochFence"]},
               lambda response: response["ErrorCode"] == 0 and not response["TransactionStates"])


def create(pair):
    create_topics(pair)
    create_acls(pair)
    start_coordinators(pair)
    abort_records(pair)
    for name in TRANSACTIONS:
        open_transaction(pair, name)
        pair.define(f"producer of {name}", [side.values["producer"] for side in pair.sides])
    for make in (classic_group, consumer_group, share_group, streams_group):
        make(pair, "a-" + make.__name__.removesuffix("_group"))


def renew(pair, api, request):
    """A new group and transaction for the valid request, since earlier requests may have ended the last ones."""
    if "GroupId" in request:
        kinds = {"Consumer": consumer_group, "Streams": streams_group, "ShareGroupHeartbeat": share_group, "Share": empty_share_group}
        group = unused_name()
        define(pair, "group", group)
        next((make for word, make in kinds.items() if word in api), classic_group)(pair, group)
    if any(name.endswith(("ProducerId", "TransactionalId")) for name in request) and api != "Produce":
        name = unused_name()
        define(pair, "transaction", name)
        producer = open_transaction(pair, name)
        if "GroupId" in request:
            pair.until("AddOffsetsToTxn", 3, {**producer, "GroupId": Ref("group")})
    if api in ("OffsetFetch", "DeleteGroups"):
        for group in GROUPS:
            if "simple" in group:
                commit(pair, group)
    if api == "ShareAcknowledge":
        pair.until("ShareFetch", 1, {"GroupId": Ref("group"), "MemberId": "member"})
