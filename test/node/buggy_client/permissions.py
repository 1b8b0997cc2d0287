"""What the restricted user may not read or change. The checks know the ACLs below, and nothing about single APIs."""
import batches
import topic_calls
from bystander import CANARY, NAME, SUBJECT
from messages import brief, error_codes
from secured import ANY_ACL, acl
from usual_values import BROKER, CLIENT_METRICS, GROUP, TOPIC

USER, READABLE, WRITABLE = "alice", "readable", "writable"
ACLS = [*(acl(USER, f"All {kind} own-", prefixed=True) for kind in ("Topic", "Group", "TransactionalId")),
        acl(USER, f"Read Topic {READABLE}"), acl(USER, f"Write Topic {WRITABLE}"), acl(CANARY, f"Read Topic {CANARY}")]
TOPICS = [NAME, READABLE, WRITABLE, CANARY]


def prepare(operator):
    """Puts the canary into every kind of state."""
    ask = operator.ask
    for topic in TOPICS[1:]:
        operator.create(topic, {"confluent.schema.validation.context.name": CANARY, "retention.ms": -1, "retention.bytes": -1, "cleanup.policy": "delete"})
        operator.write(topic, 0, b"public" if topic == READABLE else CANARY.encode(), None)
    ask("OffsetCommit", 8, {"GroupId": CANARY, "Topics": [{"Name": READABLE, "Partitions": [{"CommittedOffset": 1}]}]})
    ask("InitProducerId", 1, {"TransactionalId": CANARY, "TransactionTimeoutMs": 60000})
    ask("AlterClientQuotas", 1, {"Entries": [{"Entity": [{"EntityType": "user", "EntityName": CANARY}], "Ops": [{"Key": "producer_byte_rate", "Value": 1e9}]}]})
    ask("AlterUserScramCredentials", 0, {"Upsertions": [{"Name": CANARY, "Mechanism": 1, "Iterations": 4096, "Salt": b"s", "SaltedPassword": b"p" * 32}]})
    operator.configure(CANARY, {"metrics": "a."}, CLIENT_METRICS)
    operator.registry.register(f"{CANARY}-value", f'{{"type":"fixed","name":"{CANARY}","size":1}}')
    token = operator.cluster.ask("admin", "CreateDelegationToken", 3, {
        "OwnerPrincipalType": "User", "OwnerPrincipalName": CANARY, "MaxLifetimeMs": -1})
    assert token["ErrorCode"] == 0


def leaks(data):
    return ["the restricted user has read the canary"] * (CANARY.encode() in data)


def successes_for(message, names):
    """The parts of a response without any error that are about one of these names, or lie within such a part."""
    if any(value for name, value in message.items() if name.endswith("ErrorCode")):
        return []
    if any(value in names for value in message.values() if isinstance(value, str | bytes)):
        return [message] * (has_error_code(message) and not error_codes(message))
    return [part for value in message.values() if isinstance(value, list) for item in value if isinstance(item, dict)
            for part in successes_for(item, names)]


def has_error_code(message):
    return any(name.endswith("ErrorCode") or (isinstance(value, list) and any(isinstance(item, dict) and has_error_code(item) for item in value))
               for name, value in message.items())


def judge(world, call, response, frame):
    hidden = {NAME, world.topic_ids[NAME], world.topic_ids[CANARY]}
    if call.api == "ShareFetch" and call.request["ShareSessionEpoch"] == -1:  # It fetches nothing, and gets the partitions that it names back.
        hidden -= {topic.get("TopicId") for topic in call.request["Topics"] if not any(topic_calls.values_of(topic, "AcknowledgementBatches"))}
    named = {name: call.request[name] for name in ("GroupId", "TransactionalId", "Key") if name in call.request}
    if call.api == "Produce" and not any(data[22:23] and data[22] & 16 for data in topic_calls.values_of(call.request, "Records") if data):
        named = {}  # Only a transactional batch uses the transactional id.
    granted = successes_for(response | named, hidden)
    return leaks(frame) + [f"the restricted user's {call.api} has succeeded for the bystander's resource" for _ in granted]


def view(operator):
    """All that only others may change, apart from what the bystander checks itself."""
    def foreign(items, key):
        return sorted(brief(item) for item in items if not item[key].startswith("own-"))

    ask, topics = operator.ask, operator.topics()
    resources = [*((TOPIC, name) for name in TOPICS), (TOPIC, "_schemas"), (GROUP, NAME), (BROKER, ""), (CLIENT_METRICS, CANARY)]
    fetched = [ask(*topic_calls.fetch(READABLE, [index], 0, 11))["Responses"][0]["Partitions"][0] for index in (0, 1)]
    return {
        "topics": {name: [partition["ReplicaNodes"] for partition in partitions] for name, partitions in topics.items() if not name.startswith(("own-", "__"))},
        "topic ids": [operator.world.topic_ids[name] for name in TOPICS],
        "configs": [ask("DescribeConfigs", 1, {"Resources": [{"ResourceType": kind, "ResourceName": name, "ConfigurationKeys": None}]})["Results"]
                    for kind, name in resources],
        "config resources": foreign(ask("ListConfigResources", 1, {"ResourceTypes": [GROUP, CLIENT_METRICS]})["ConfigResources"], "ResourceName"),
        "records": [list(batches.split(partition["Records"])) for partition in fetched],
        "log start": [operator.log_start(topic, 0) for topic in TOPICS],
        "groups": foreign([group for node in operator.cluster.nodes for group in ask("ListGroups", 5, {}, nodes=[node])["Groups"]], "GroupId"),
        "transactions": sorted(entry["TransactionalId"] for node in operator.cluster.nodes for entry in ask("ListTransactions", 0, {}, nodes=[node])[
            "TransactionStates"] if not entry["TransactionalId"].startswith("own-")),
        "ACLs": sorted(map(brief, ask("DescribeAcls", 3, ANY_ACL)["Resources"])),
        "quotas": ask("DescribeClientQuotas", 1, {})["Entries"],
        "users": ask("DescribeUserScramCredentials", 0, {"Users": None})["Results"],
        "tokens": [token for token in operator.cluster.ask("admin", "DescribeDelegationToken", 3, {"Owners": None})["Tokens"] if token["PrincipalName"] != USER],
        "features": operator.features(),
        "brokers": sorted(broker["BrokerId"] for broker in ask("DescribeCluster", 2, {"IncludeFencedBrokers": True})["Brokers"]),
        "subjects": [subject for subject in operator.registry.get("/subjects?deleted=true") if "own-" not in subject],
        "registry": [operator.registry.raw("GET", path) for path in (
            "/config", "/mode", f"/config/{SUBJECT}", f"/mode/{SUBJECT}", f"/subjects/{SUBJECT}/versions?deleted=true")],
    }
