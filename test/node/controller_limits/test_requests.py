"""Well-formed requests that no real node or client sends. The controller refuses them, and keeps working."""
import struct

import pytest
import topic_calls
from config_client import BROKER, DELETE, SET, TOPIC
from nodes import Cluster
from topic_calls import errors_of, values_of

INT32_MIN, INT32_MAX = -(1 << 31), (1 << 31) - 1
INVALID_PARTITIONS, INVALID_CONFIG, INVALID_REQUEST, POLICY_VIOLATION, INVALID_REGISTRATION = 37, 40, 42, 44, 119
LEAST_EPOCH_TAG = 10005
ACLS = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"}


def uuids(first, count):
    return [b"\1" + (first + i).to_bytes(15, "big") for i in range(count)]


class Controller:
    """A dedicated controller whose brokers exist only as registrations. It connects to none of them."""

    def __init__(self, cluster):
        self.cluster, self.node, self.epochs = cluster, cluster[101], {}
        self.request = self.node.request

    def register(self, broker, **fields):
        supported = self.request("ApiVersions", 4, {"ClientSoftwareName": "test", "ClientSoftwareVersion": "1"})["FinalizedFeatures"]
        response = self.request("BrokerRegistration", 4, {
            "BrokerId": broker, "ClusterId": self.cluster.id, "IncarnationId": b"A" * 16, "LogDirs": uuids(abs(broker), 1),
            "Features": [{"Name": feature["Name"], "MaxSupportedVersion": 100} for feature in supported], **fields})
        self.epochs[broker] = response["BrokerEpoch"]
        return response["ErrorCode"]

    def ask_as(self, broker, api, version, **fields):
        return self.request(api, version, {"BrokerId": broker, "BrokerEpoch": self.epochs[broker], **fields})

    def heartbeat(self, broker, **fields):
        return self.ask_as(broker, "BrokerHeartbeat", 2, CurrentMetadataOffset=1 << 40, **fields)["ErrorCode"]

    def create(self, topic, *arguments, **options):
        response = self.request(*topic_calls.create(topic, *arguments, **options))
        assert not errors_of(response)
        return response["Topics"][0]["TopicId"]

    def reassign(self, *targets):
        partitions = [{"PartitionIndex": 0, "Replicas": target} for target in targets]
        response = self.request("AlterPartitionReassignments", 0, {"TimeoutMs": 60000, "Topics": [{"Name": "t", "Partitions": partitions}]})
        return values_of(response["Responses"], "ErrorCode")

    def alter_partition(self, topic_id, *changes):
        response = self.ask_as(1, "AlterPartition", 2, Topics=[{"TopicId": topic_id, "Partitions": list(changes)}])
        return response["Topics"][0]["Partitions"]

    def grow(self, count):
        return errors_of(self.request("CreatePartitions", 3, {"Topics": [{"Name": "t", "Count": count, "Assignments": None}], "TimeoutMs": 60000}))


@pytest.fixture
def controller():
    """Has brokers 1 to 3. Afterwards, it must start again and accept a change."""
    with Cluster(controllers=["dohle"], settings={"broker.session.timeout.ms": 600000, **ACLS}) as cluster:
        controller = Controller(cluster.start())
        for broker in 1, 2, 3:
            assert (controller.register(broker), controller.heartbeat(broker)) == (0, 0)
        yield controller
        assert controller.node.running
        controller.node.kill()
        controller.node.start()
        controller.create("afterwards")


@pytest.mark.parametrize("broker", [-1, -5, INT32_MIN])
def test_a_broker_with_a_negative_id_cannot_lead(controller, broker):
    error = controller.register(broker, LogDirs=uuids(100, 1))
    controller.heartbeat(broker)
    assert errors_of(controller.request(*topic_calls.create("t", assignment=[[broker]])))
    assert error == INVALID_REGISTRATION


def test_a_broker_has_a_bounded_number_of_directories(controller):
    many = uuids(100, 200000)
    assert controller.register(4, LogDirs=many[:256]) == 0
    assert controller.register(5, LogDirs=many[256:]) == INVALID_REGISTRATION
    assert controller.heartbeat(4, CordonedLogDirs=many[:256]) == 0
    assert controller.heartbeat(4, CordonedLogDirs=many) == INVALID_REQUEST
    assert controller.heartbeat(4, OfflineLogDirs=many) == INVALID_REQUEST


@pytest.mark.parametrize("listener", [{"Name": "", "SecurityProtocol": 0}, {"Name": "L", "SecurityProtocol": 4}, {"Name": "L", "SecurityProtocol": -1}])
def test_a_listener_that_kafka_could_not_replay_is_not_registered(controller, listener):
    listeners = [{"Host": "127.0.0.1", "Port": controller.node.controller_port, **listener}]
    assert controller.register(4, Listeners=listeners) != 0
    assert controller.request("ControllerRegistration", 0, {"ControllerId": 102, "Listeners": listeners})["ErrorCode"] == INVALID_REQUEST


def test_a_request_reassigns_a_partition_once(controller):
    controller.create("t", assignment=[[1, 2]])
    assert controller.reassign([1, 3], [1]) == [0, INVALID_REQUEST]
    listed = controller.request("ListPartitionReassignments", 0, {"Topics": None})
    assert [values_of(listed, name) for name in ("Replicas", "AddingReplicas", "RemovingReplicas")] == [[[1, 3, 2]], [[3]], [[2]]]


def test_a_request_changes_an_isr_once(controller):
    topic_id = controller.create("t", assignment=[[1]])
    assert controller.reassign([2]) == [0]
    # The first change completes the reassignment. The second would leave the removed replica alone in the ISR.
    results = controller.alter_partition(topic_id, {"PartitionEpoch": 1, "NewIsr": [1, 2]}, {"PartitionEpoch": 1, "NewIsr": [1]})
    assert results[1]["ErrorCode"] == INVALID_REQUEST


def test_a_request_assigns_a_replica_to_one_directory(controller):
    topics = [{"TopicId": controller.create("t", assignment=[[1, 2]]), "Partitions": [{"PartitionIndex": 0}]}]
    response = controller.ask_as(1, "AssignReplicasToDirs", 0, Directories=[{"Id": uuids(n, 1)[0], "Topics": topics} for n in (99, 1)])
    assert values_of(response["Directories"], "ErrorCode") == [0, INVALID_REQUEST]


def test_a_replica_cannot_use_up_the_leader_epochs(controller):
    topic_id = controller.create("t", assignment=[[1]])
    for epoch in [*range(4000000, INT32_MAX, 4000000), 2147000000]:
        controller.alter_partition(topic_id, {"_tags": {LEAST_EPOCH_TAG: struct.pack(">i", epoch)}})
    # The controller takes an epoch above its own for a sign that it is outdated.
    (result,) = controller.alter_partition(topic_id, {"LeaderEpoch": 2001000000, "NewIsr": [1]})
    assert result["ErrorCode"] == 41


def test_a_topic_has_a_bounded_number_of_partitions(controller):
    controller.create("t")
    assert controller.grow(INT32_MIN) == {INVALID_PARTITIONS}
    for count in [*range(10000, 1 << 20, 10000), 1 << 20]:
        assert not controller.grow(count)
    assert controller.grow((1 << 20) + 1) == {INVALID_PARTITIONS}
    assert not errors_of(controller.request(*topic_calls.delete("t")))


def test_a_config_change_that_fits_no_batch_ends(controller):
    """The broker's configs are written again in each batch, and leave too little room for the topic's."""
    controller.create("t")
    of_broker = [{"Name": f"plugin.{i}", "ConfigOperation": SET, "Value": "1"} for i in range(10)]
    of_topic = [{"Name": f"unknown.{i}", "ConfigOperation": DELETE, "Value": None} for i in range(4995)]
    of_topic.append({"Name": "dohle.restore.id", "ConfigOperation": SET, "Value": "id"})
    response = controller.request("IncrementalAlterConfigs", 1, {"Resources": [
        {"ResourceType": BROKER, "ResourceName": "", "Configs": of_broker}, {"ResourceType": TOPIC, "ResourceName": "t", "Configs": of_topic}]})
    assert values_of(response, "ErrorCode") == [0, POLICY_VIOLATION]


@pytest.mark.parametrize("blank", [" ", "\0\n"], ids=["space", "controls"])
def test_a_blank_restore_id_is_refused(controller, blank):
    """It would be described as empty, although it makes the topic read-only."""
    controller.create("t")
    resources = {"Resources": [{"ResourceType": TOPIC, "ResourceName": "t", "Configs": [{"Name": "dohle.restore.id", "Value": blank}]}]}
    assert errors_of(controller.request("IncrementalAlterConfigs", 1, resources)) == {INVALID_CONFIG}
    assert errors_of(controller.request("AlterConfigs", 2, resources)) == {INVALID_CONFIG}
    assert errors_of(controller.request(*topic_calls.create("u", 1, {"dohle.restore.id": blank}))) == {INVALID_CONFIG}


def acl(name):
    return {"ResourceType": 2, "ResourceName": name, "ResourcePatternType": 3, "Principal": "User:a", "Host": "*", "Operation": 3, "PermissionType": 3}


@pytest.mark.parametrize(("names", "operation"), [([str(i) for i in range(10000)], 4), (["n" * 32767], 3)], ids=["reads", "bytes"])
def test_the_filters_of_a_request_cost_a_bounded_amount(controller, names, operation):
    assert not errors_of(controller.request("CreateAcls", 3, {"Creations": [acl(name) for name in names]}))
    wide = {"ResourceTypeFilter": 1, "ResourceNameFilter": None, "PatternTypeFilter": 1, "PrincipalFilter": None, "HostFilter": None,
            "Operation": operation, "PermissionType": 1}
    assert errors_of(controller.request("DeleteAcls", 3, {"Filters": [wide] * 10000})) == {INVALID_REQUEST}


def test_a_forwarded_error_that_quotes_a_long_name_arrives():
    with Cluster(controllers=["dohle"], brokers=["dohle"]) as cluster:
        assert errors_of(cluster.start().request(*topic_calls.create("t", configs={"n" * 32767: 1}))) == {INVALID_CONFIG}


class Latin1(str):
    def encode(self):
        return super().encode("latin-1")


def test_clients_get_a_broker_s_host_and_rack_as_valid_text():
    """Many clients reject a whole Metadata response for one string that is not UTF-8."""
    with Cluster(controllers=["dohle"], brokers=["dohle"], settings={"broker.session.timeout.ms": 600000}) as cluster:
        controller = Controller(cluster.start())
        listener = {"Name": cluster.protocol, "Host": Latin1("\xff.invalid"), "Port": cluster[1].port}
        assert (controller.register(4, Listeners=[listener], Rack=Latin1("z\xfcrich")), controller.heartbeat(4)) == (0, 0)
        cluster.settle()
        brokers = cluster[1].request("Metadata", 12, {"Topics": []})["Brokers"]
        assert [(broker["Host"], broker["Rack"]) for broker in brokers if broker["NodeId"] == 4] == [("\ufffd.invalid", "z\ufffdrich")]
