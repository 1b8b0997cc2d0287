"""Each operation of schema/tagged_fields.json needs exactly the permissions of its row, whatever other tags the request has."""
import base64
import contextlib
import itertools
import json
import re
import struct
from collections.abc import Callable
from typing import Any, NamedTuple
from unittest.mock import patch

import kmsg
import pytest
import sasl
from batches import batch
from dohle import ROOT, check_dohle, until
from nodes import Cluster

TAGS = json.loads(re.sub(r"(?m)^//.*", "", (ROOT / "schema/tagged_fields.json").read_text()))["tags"]
VALUES = {value["name"]: {**value, "tag": row["tag"]} for row in TAGS for value in row["values"]}
OPERATIONS = {name: value for name, value in VALUES.items() if "operation" in value}

DENIALS = {29, 30, 31}
RESOURCES = {"Topic": (2, "t"), "Group": (3, "*"), "Cluster": (4, "kafka-cluster")}
ACTIONS = {"Read": 3, "Write": 4, "Create": 5, "Delete": 6, "Alter": 7, "Describe": 8, "ClusterAction": 9, "AlterConfigs": 11}
BROKER = "ClusterAction Cluster"
FILTERED = {"ActivityRequest", "ThrottledConsumersRequest"}  # They are never denied. cli/lag checks what the latter leaves out.


class Carrier(NamedTuple):
    """A request with given tags in one of its structs."""

    version: int
    request: Callable[[dict[int, bytes]], dict[str, Any]]
    to_controller: bool = False


def top_level(**fields):
    return lambda tags: {**fields, "_tags": tags}


SHARE_STATE = top_level(GroupId="g", Topics=[{"Partitions": [{}]}])
CARRIERS = {
    "AllocateProducerIdsRequest": Carrier(0, top_level(BrokerId=-1), to_controller=True),
    "AlterPartitionRequest.PartitionData": Carrier(3, lambda tags: {"BrokerId": 9, "Topics": [{"Partitions": [{"_tags": tags}]}]}, to_controller=True),
    "AlterReplicaLogDirsRequest": Carrier(2, top_level(Dirs=[{"Topics": [{"Name": "t", "Partitions": [0]}]}])),
    "AlterShareGroupOffsetsRequest": Carrier(0, top_level(GroupId="j", Topics=[{"TopicName": "t", "Partitions": [{}]}])),
    "AlterUserScramCredentialsRequest.ScramCredentialUpsertion": Carrier(0, lambda tags: {"Upsertions": [{"Name": "u", "_tags": tags}]}),
    "ApiVersionsRequest": Carrier(3, top_level(ClientSoftwareName="test", ClientSoftwareVersion="1")),
    "AssignReplicasToDirsRequest.PartitionData": Carrier(
        0, lambda tags: {"BrokerId": 9, "Directories": [{"Topics": [{"Partitions": [{"_tags": tags}]}]}]}, to_controller=True),
    "BrokerHeartbeatRequest": Carrier(1, top_level(BrokerId=9), to_controller=True),
    "BrokerRegistrationRequest": Carrier(3, top_level(BrokerId=9), to_controller=True),
    "CreateTopicsRequest.CreatableTopicConfig": Carrier(7, lambda tags: {"Topics": [{"Name": "t", "Configs": [{"_tags": tags}]}]}),
    "DeleteRecordsRequest": Carrier(2, top_level(Topics=[{"Name": "t", "Partitions": [{}]}])),
    "DescribeClusterRequest": Carrier(0, top_level()),
    "DescribeGroupsRequest": Carrier(5, top_level(Groups=["g"])),
    "DescribeLogDirsRequest": Carrier(4, top_level(Topics=[])),
    "ElectLeadersRequest": Carrier(2, top_level(TopicPartitions=[{"Topic": "t", "Partitions": [0]}])),
    "FetchRequest": Carrier(12, top_level(Topics=[{"Topic": "t", "Partitions": [{}]}])),
    "FetchRequest.FetchPartition": Carrier(12, lambda tags: {"ReplicaId": 9, "Topics": [{"Topic": "t", "Partitions": [{"_tags": tags}]}]}),
    "IncrementalAlterConfigsRequest.AlterableConfig": Carrier(
        1, lambda tags: {"Resources": [{"ResourceType": 2, "ResourceName": "t", "Configs": [{"Name": "dohle.restore.id", "ConfigOperation": 1, "_tags": tags}]}]}),
    "ListOffsetsRequest.ListOffsetsPartition": Carrier(
        7, lambda tags: {"ReplicaId": -1, "Topics": [{"Name": "t", "Partitions": [{"Timestamp": -2, "_tags": tags}]}]}),
    "OffsetCommitRequest": Carrier(9, top_level(GroupId="g", Topics=[{"Name": "t", "Partitions": [{}]}])),
    "OffsetCommitRequest.OffsetCommitRequestPartition": Carrier(9, lambda tags: {"GroupId": "g", "Topics": [{"Name": "t", "Partitions": [{"_tags": tags}]}]}),
    "OffsetForLeaderEpochRequest.OffsetForLeaderPartition": Carrier(4, lambda tags: {"Topics": [{"Topic": "t", "Partitions": [{"_tags": tags}]}]}),
    "ProduceRequest.PartitionProduceData": Carrier(
        9, lambda tags: {"Acks": -1, "TimeoutMs": 60000, "TopicData": [{"Name": "t", "PartitionData": [{"Records": batch(base=1), "_tags": tags}]}]}),
    "ReadShareGroupStateRequest": Carrier(0, SHARE_STATE),
    "WriteShareGroupStateRequest": Carrier(0, SHARE_STATE),
}

# A valid value, and the value that shows in a response that the operation has run.
CASES = {
    "ActivityRequest": (b"t", "ActivityEntries"),
    "AssignmentCondition": (b"\1", None),
    "ClientCloseRequest": (b"\0\0\0\6nobody\0\0", "ClientsClosed"),
    "ClientListRequest": (bytes(5), "ClientList"),
    "ConsoleSessionRequest": (bytes(33), "ConsoleSession"),
    "DesignatedLeader": (struct.pack(">i", 1), None),
    "DiskReportRequest": (b"", "DiskReport"),
    "ExpectedOffset": (bytes(8), None),
    "FailoverReport": (bytes(12), None),
    "FetchAhead": (bytes(4), None),
    "FormationMember": (bytes(4), None),
    "FromConfigTool": (b"", None),
    "GroupTimelineRequest": (b"\0\1m", "GroupTimeline"),
    "HandoverOffer": (bytes(4), None),
    "HealFetch": (b"", "HealPeer"),
    "HealWanted": (bytes(32), "HealFound"),
    "ImportedCredential": (bytes(4), None),
    "LeaderCheck": (b"\0", "ReplicaReport"),
    "LeastEpoch": (bytes(4), None),
    "LogGrowthRequest": (b"", "LogGrowthList"),
    "LogPositionRequest": (b"", "LogPosition"),
    "MirroredCommit": (b"", None),
    "MirroredDeletion": (b"", None),
    "MirroredShareOffsets": (b"", None),
    "NodeVersionRequest": (b"", "NodeVersion"),
    "PeerEvidence": (bytes(8), None),
    "Probe": (b"", None),
    "ProblemListRequest": (b"", "ProblemList"),
    "ProduceCondition": (struct.pack(">qi", 99, 0), None),
    "RecordTimesRequest": (bytes(8), "RecordTimes"),
    "RemoteReportRequest": (b"", None),
    "RepairAction": (b"\4", None),
    "RepairListRequest": (b"\0", "RepairList"),
    "RestorePosition": (bytes(12), None),
    "ShareContinuation": (bytes(12), None),
    "SourceEpoch": (bytes(4), None),
    "SourceEpochAtCreation": (bytes(4), None),
    "StoredMetadata": (bytes(8), None),
    "ThrottledConsumersRequest": (b"", "ThrottledConsumers"),
    "UnreachedPeers": (bytes(8), None),
    "WallClockRequest": (b"", "WallClock"),
}


def needed(name):
    return frozenset(permission.removesuffix(" byHandler") for permission in OPERATIONS[name]["operation"]["permissions"])


def implied(grants):
    return grants | {"Describe " + grant.split()[1] for grant in grants if grant.split()[0] in {"Read", "Write", "Delete", "Alter"}}


def may(grants, name):
    return needed(name) <= implied(grants) or (BROKER in grants and OPERATIONS[name]["operation"].get("orClusterAction", False))


def users():
    """Each operation's permissions, each permission alone, and everything except one permission."""
    every = frozenset({"Read Topic"}).union(*map(needed, OPERATIONS))
    sets = {every, *map(needed, OPERATIONS), *(frozenset({one}) for one in every)}
    sets |= {frozenset(grant for grant in every if one not in implied({grant})) for one in every}
    return {f"u{i}": grants for i, grants in enumerate(sorted(sets, key=sorted))}


USERS = users()
LOGINS = sasl.jaas("PLAIN", username="admin", password="secret", **{f"user_{user}": "secret" for user in ("admin", *USERS)})
SETTINGS = {
    "sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN", "sasl.mechanism.controller.protocol": "PLAIN",
    "inter.broker.listener.name": "CLIENT", "listener.security.protocol.map": "CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
    "listener.name.client.plain.sasl.jaas.config": LOGINS, "listener.name.controller.plain.sasl.jaas.config": LOGINS,
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:admin"}


class Secured(Cluster):
    protocol = "CLIENT"

    def authenticate(self, connection, _host):
        assert sasl.plain(connection, "admin", "secret")["ErrorCode"] == 0


def acl(user, grant):
    action, resource = grant.split()
    kind, name = RESOURCES[resource]
    return {"ResourceType": kind, "ResourceName": name, "Principal": f"User:{user}", "Host": "*", "Operation": ACTIONS[action], "PermissionType": 3}


@pytest.fixture(scope="module", params=[1, 3], ids=["one_shard", "three_shards"])
def ask(request):
    with Secured(combined=["dohle"], settings={**SETTINGS, "dohle.shards": request.param}) as cluster, contextlib.ExitStack() as stack:
        node = cluster.start()[1]
        cluster.create_topic("t", replicas=1)
        created = node.request("CreateAcls", 3, {"Creations": [acl(user, grant) for user, grants in USERS.items() for grant in grants]})
        assert set(find(created, "ErrorCode")) == {0}
        until(lambda: node.request("FindCoordinator", 3, {"Key": "g"})["ErrorCode"] == 0, "a coordinator")
        until(lambda: not any(find(node.request("DescribeGroups", 5, {"Groups": ["g", "j"]}), "ErrorCode")), "the coordinator to load")
        cluster.settle()
        stack.enter_context(patch.object(kmsg.Form, "keeps_unknown_tags", new=True))
        connections = {}

        def send(user, place, names, **fields):
            carrier = CARRIERS[place]
            port = node.controller_port if carrier.to_controller else node.port
            if (user, port) not in connections:
                connections[user, port] = stack.enter_context(kmsg.Connection(port))
                assert sasl.plain(connections[user, port], user, "secret")["ErrorCode"] == 0
            message = carrier.request({VALUES[name]["tag"]: CASES[name][0] for name in names})
            return connections[user, port].ask(place.partition("Request")[0], carrier.version, {**message, **fields})

        yield send


def find(message, key):
    """The values of this key, at any depth."""
    if isinstance(message, list):
        return [found for item in message for found in find(item, key)]
    if not isinstance(message, dict):
        return []
    return ([message[key]] if key in message else []) + find(list(message.values()), key)


def is_denied(response):
    return not DENIALS.isdisjoint(find(response, "ErrorCode"))


def have_run(response, names):
    tags = {tag for found in find(response, "_tags") for tag in found}
    return {name for name in names if CASES[name][1] and VALUES[name]["tag"] in tags}


def activity_kinds(response):
    rows, kinds = response["_tags"][VALUES["ActivityEntries"]["tag"]], []
    while rows:
        kind, size = struct.unpack_from(">bH", rows)
        kinds.append(kind)
        rows = rows[3 + size:]
    return kinds


def test_every_operation_has_a_case():
    assert set(CASES) == set(OPERATIONS)
    assert set(CARRIERS) == {place for value in OPERATIONS.values() for place in value["in"]}


def test_each_operation_alone(ask):
    for name in OPERATIONS.keys() - FILTERED:
        for place, (user, grants) in itertools.product(OPERATIONS[name]["in"], USERS.items()):
            response = ask(user, place, [name])
            assert is_denied(response) != may(grants, name), (name, grants, response)
            assert bool(have_run(response, [name])) == bool(may(grants, name) and CASES[name][1]), (name, grants, response)


def test_activity_is_filtered_instead_of_denied(ask):
    shown_by = {"Describe Cluster": 1, "Describe Topic": 4}
    assert needed("ActivityRequest") == shown_by.keys()
    for user, grants in USERS.items():
        kinds = activity_kinds(ask(user, "DescribeClusterRequest", ["ActivityRequest"]))
        assert {permission for permission, kind in shown_by.items() if kind in kinds} == implied(grants) & shown_by.keys()


def test_activity_has_every_shard(ask, request):
    assert activity_kinds(ask("admin", "DescribeClusterRequest", ["ActivityRequest"])).count(0) == request.node.callspec.params["ask"]


def test_a_consumer_that_fetches_ahead_needs_read(ask):
    for user, grants in USERS.items():
        assert is_denied(ask(user, "FetchRequest.FetchPartition", ["FetchAhead"], ReplicaId=-1)) != ("Read Topic" in grants)


def combinations(place):
    names = [name for name, value in OPERATIONS.items() if place in value["in"]]
    return [set(chosen) for count in range(2, len(names) + 1) for chosen in itertools.combinations(names, count)]


def effective(names):
    """RemoteReportRequest does nothing without topics. ProduceCondition removes the mark of the batch that RestorePosition needs."""
    return names - FILTERED - {"RemoteReportRequest"} - ({"RestorePosition"} if "ProduceCondition" in names else set())


def test_no_tag_unlocks_another(ask):
    for place, (user, grants) in itertools.product(CARRIERS, USERS.items()):
        for names in combinations(place):
            response = ask(user, place, names)
            assert is_denied(response) != all(may(grants, name) for name in effective(names)), (names, grants, response)
            ranked = sorted((OPERATIONS[name]["operation"]["order"], name) for name in names if "order" in OPERATIONS[name]["operation"])
            if is_denied(response):
                assert not have_run(response, names)
            elif ranked:
                assert have_run(response, names) == {ranked[0][1]}
            elif "ProduceCondition" in names:
                assert find(response, "ErrorCode") == [1]  # The condition fails, and nothing is restored.


def test_no_tag_lists_logs_without_describe(ask):
    place = "DescribeLogDirsRequest"
    for topics, (user, grants) in itertools.product((None, [{"Topic": "t", "Partitions": [0]}]), USERS.items()):
        if "Describe Cluster" in implied(grants):
            assert "t" in find(ask(user, place, ["DiskReportRequest", "RemoteReportRequest"], Topics=topics), "Name")
        else:
            for names in ([], ["DiskReportRequest"], ["HealWanted"], *combinations(place)):
                assert not find(ask(user, place, names, Topics=topics), "Name"), (names, grants)


def test_wire_decodes_the_responses(ask, tmp_path):
    for name, (_, result) in CASES.items():
        if result is None:
            continue
        place = OPERATIONS[name]["in"][0]
        api, version = place.partition("Request")[0], CARRIERS[place].version
        response = ask("admin", place, [name])
        frame = bytes(4 if api == "ApiVersions" else 5) + kmsg.encode(api + "Response", version, without_null_structs(response))
        (tmp_path / "frame").write_bytes(struct.pack(">i", len(frame)) + frame)
        command = ("wire", "decode", "--response", api, "--version", str(version), tmp_path / "frame")
        fields = [field["name"] for field in VALUES[result]["fields"] if field["type"] != "present"]
        tree = check_dohle(*command, "-v").stdout
        assert f"{VALUES[result]['tag']} ({result})" in tree
        assert all(f"- {field} " in tree for field in fields), tree
        [[decoded]] = find(json.loads(check_dohle(*command, "--json").stdout), "_unknownTaggedFields")
        assert [{decoded["tag"]: base64.b64decode(decoded["data"])}] == find(response, "_tags")
        assert (decoded["name"], list(decoded["value"])) == (result, [field[0].lower() + field[1:] for field in fields])


def without_null_structs(message):
    if isinstance(message, list):
        return [without_null_structs(item) for item in message]
    return {key: without_null_structs(value) for key, value in message.items() if value is not None} if isinstance(message, dict) else message


def test_wire_private_shows_every_value():
    shown = re.findall(r"(?m)^(\d+) (\w+) in (\S+)$", check_dohle("wire", "private").stdout)
    assert shown == [(str(value["tag"]), name, place) for name, value in VALUES.items() for place in value["in"]]
    assert re.fullmatch(r"10001 DesignatedLeader .*\n.*\n  Permissions: Alter on Cluster\n  Broker +int32 .*\n", check_dohle("wire", "private", "ElectLeaders").stdout)
    assert "no private fields" in check_dohle("wire", "private", "Heartbeat").stdout
