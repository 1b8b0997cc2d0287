"""Sends every case on every path, as users with exactly its permissions, with none, and with all but one."""
import json
import re

import kmsg
from cases import CASES, DENIALS, IDEMPOTENT, TOPIC_ID, produce, streams_join, t
from dohle import ROOT
from nodes import wait_for
from secured import OPERATIONS, Secured, errors, values

TABLE = {row["name"]: row for row in json.loads((ROOT / "schema/apis.json").read_text())}
SERVED = {*TABLE, "ApiVersions"}
IMPLIED_BY = {"Describe": {"Read", "Write", "Delete", "Alter"}, "DescribeConfigs": {"AlterConfigs"}}
SETTINGS = {"delegation.token.secret.key": "secret", "unstable.api.versions.enable": "true", **{
    f"group.{kind}.{limit}session.timeout.ms": 900000 for kind in ("consumer", "share", "streams") for limit in ("", "max.")}}


def near_misses(case, permission):
    """Every other operation on the same resource that neither implies this one nor is an alternative to it."""
    operation, resource = permission.split(" ", 1)
    others = {f"{name} {resource}" for name in set(OPERATIONS) - {"All", operation} - IMPLIED_BY.get(operation, set())}
    return others - {need for other in CASES if other[:3] == case[:3] and other.only == case.only for need in other.needs}


def variants(case):
    """(label, permissions, the expected denial or None)."""
    for permission, denial in case.needs.items():
        yield f"without {permission}", frozenset(set(case.needs) - {permission} | near_misses(case, permission)), denial
    if case.needs:
        yield "without any", frozenset(), next(iter(case.needs.values()))
    yield "authorized", frozenset(case.needs), None


USERS = {permissions: f"u{i}" for i, permissions in enumerate(dict.fromkeys(v[1] for case in CASES for v in variants(case)))}


def paths(case):
    if case.only:
        return [case.only]
    forwardable = TABLE.get(case.api, {}).get("controller", {}).get("forwardable", False)
    return kmsg.schema(case.api + "Request")["listeners"] + ["envelope"] * forwardable


def replaced(message, old, new):
    if isinstance(message, dict):
        return {name: replaced(value, old, new) for name, value in message.items()}
    if isinstance(message, list):
        return [replaced(value, old, new) for value in message]
    return new if message == old else message


def join(cluster, api, body):
    """Makes a group whose member is assigned topic t."""
    def assigned():
        response = cluster.until_accepted(api, 1, body)
        body["MemberEpoch"] = response["MemberEpoch"]
        return values(response, "TopicId")
    wait_for("an assignment", assigned)


def prepare(cluster, apis):
    """Returns the id of topic t."""
    topic_id = cluster.create_topic("t", replicas=1, configs={"retention.ms": -1})  # The records have an old timestamp.
    cluster.grant(*(each for permissions, user in USERS.items() for each in cluster.acls_for(user, permissions)))
    cluster.until_accepted("Produce", 9, produce())
    cluster.until_accepted("InitProducerId", 4, IDEMPOTENT)
    cluster.until_accepted("FindCoordinator", 3, {"Key": "g"})
    cluster.until_accepted("OffsetCommit", 8, {"GroupId": "g", "Topics": t(PartitionIndex=0)})
    cluster.until_accepted("ListGroups", 5, {})
    member = {"MemberId": "m", "SubscribedTopicNames": ["t", "missing"]}
    join(cluster, "ConsumerGroupHeartbeat", {"GroupId": "cg", "RebalanceTimeoutMs": 300000, "TopicPartitions": [], **member})
    cluster.ask("admin", "CreateDelegationToken", 3, {"OwnerPrincipalType": "User", "OwnerPrincipalName": "owner", "MaxLifetimeMs": -1})
    cluster.until_accepted("FindCoordinator", 3, {"Key": "x", "KeyType": 1})
    producer = cluster.until_accepted("InitProducerId", 4, {"TransactionalId": "x", "TransactionTimeoutMs": 900000})
    cluster.until_accepted("AddPartitionsToTxn", 3, {
        "V3AndBelowTransactionalId": "x", "V3AndBelowProducerId": producer["ProducerId"],
        "V3AndBelowProducerEpoch": producer["ProducerEpoch"], "V3AndBelowTopics": t()})
    if "ShareGroupHeartbeat" in apis:
        join(cluster, "ShareGroupHeartbeat", {"GroupId": "sg", **member})
    if "StreamsGroupHeartbeat" in apis:
        cluster.until_accepted("StreamsGroupHeartbeat", 0, streams_join("stg"))
    cluster.grant()
    return topic_id


def send(cluster, user, path, case, body):
    if body.get("TopicNames") == ["doomed"]:
        cluster.request("CreateTopics", 7, {"Topics": [{"Name": "doomed", "NumPartitions": 1, "ReplicationFactor": 1}], "timeoutMs": 30000})
    if path == "envelope":
        return cluster.forward(user, case.api, case.version, body)
    with cluster.login(user, path == "controller") as connection:
        if case.api in ("ShareFetch", "ShareAcknowledge"):  # A session ends with its connection, some time later.
            body = {**body, "MemberId": f"m{next(cluster.markers)}"}
        if case.api == "ShareAcknowledge":
            connection.ask("ShareFetch", 1, {"GroupId": body["GroupId"], "MemberId": body["MemberId"]})
        return connection.ask(case.api, case.version, body)


def as_expected(case, denial, response):
    denied = DENIALS & set(errors(response))
    if isinstance(denial, int):
        return denied == {denial}
    if denial:
        return not denied and repr(denial) not in repr(response)
    # Kafka appends this to a streams status if the authorized creation has already failed on its replication factor.
    text = re.sub(r"; Creation failed: [^']*replication factor[^']*", "", repr(response))
    return not denied and all(repr(name) in text for name in case.needs.values() if isinstance(name, str))


def run(apis=SERVED, settings=None, cluster_class=Secured, compared=False, **nodes):
    """Returns the error codes and authorized operations of each request by its label, and a list of unexpected results."""
    results, failures = {}, []
    with cluster_class(USERS.values(), {**SETTINGS, **(settings or {})}, **nodes) as cluster:
        topic_id = prepare(cluster.start(), apis)
        only_dohle = all(node.kind == "dohle" for node in cluster.nodes)  # Kafka's messages differ from request to request.
        for number, case in enumerate(CASES):
            if case.api not in apis or (case.after and case.after not in apis) or (case.kafka_fix and (compared or not only_dohle)):
                continue
            body = replaced(case.body, TOPIC_ID, topic_id)
            for path, (variant, permissions, denial) in ((path, variant) for path in paths(case) for variant in variants(case)):
                label = f"case {number}, {case.api} {case.version}, {path}, {variant}"
                try:
                    response = send(cluster, USERS[permissions], path, case, body)
                except EOFError:
                    failures.append(f"{label}: the connection was closed")
                    continue
                results[label] = values(response, "ErrorCode", "AuthorizedOperations")
                if not as_expected(case, denial, response):
                    failures.append(f"{label}: expected {denial or 'no denial'}, got {str(response)[:200]}")
                if only_dohle and variant.endswith(("any", "Topic t")) and denial in DENIALS and "'t'" in repr(body):
                    other = send(cluster, USERS[permissions], path, case, replaced(body, "t", "absent"))
                    if replaced(other, "absent", "t") != response:
                        failures.append(f"{label}: the response reveals whether the topic exists: {response}, {other}")
    return results, failures
