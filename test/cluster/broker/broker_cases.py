"""Cases that hold under a controller of either kind. Each takes a running cluster with the Dohle brokers 1, 2 and 3."""
import json
import shutil

import batches
import kafka
from dohle import retry_if_deleted
from nodes import wait_for
from topic_client import try_create, try_produce

TOPIC, BROKER, BROKER_LOGGER = 2, 4, 8
UNKNOWN_TOPIC, TOPIC_EXISTS, INVALID_ASSIGNMENT, INVALID_REQUEST = 3, 36, 39, 42


def prepare(cluster):
    cluster[1].settings = {"num.partitions": 2, "default.replication.factor": 2, "dohle.legacy.protocols": "true", "broker.rack": "a"}
    cluster[2].settings = {"dohle.shards": 3, "log.dirs": f"{cluster[2].directory},{cluster[2].directory}-b"}
    cluster[3].settings = {"controller.quorum.voters": None, "controller.quorum.bootstrap.servers": cluster[101].controller_address}
    cluster[1].settings["controller.quorum.voters"] = f"101@{cluster[101].controller_address}"
    cluster[1].settings["controller.quorum.bootstrap.servers"] = None
    return cluster.start()


def create(node, name, replicas, version=7, **more):
    return try_create(node, name, assignment=[replicas], version=version, **{"timeoutMs": 30000, **more})["ErrorCode"]


def alter(node, *changes, api="IncrementalAlterConfigs"):
    resources = [{"ResourceType": kind, "ResourceName": name, "Configs": [{"Name": key, "Value": value}]} for kind, name, key, value in changes]
    results = node.request(api, 1, {"Resources": resources})["Responses"]
    assert [(r["ResourceType"], r["ResourceName"]) for r in results] == [change[:2] for change in changes], results
    return [result["ErrorCode"] for result in results]


def produce(node, topic):
    return try_produce(node, topic, batches.batch(), TimeoutMs=30000)[0]


@retry_if_deleted
def files(directory):
    return {path: path.read_bytes() for path in directory.rglob("*") if path.is_file()}


def refused(node, message):
    node.launch()
    assert node.process.wait(60) == 1 and message in node.output(600), node.output()


def cluster_is_described(cluster):
    for node in cluster.brokers:
        response = node.request("DescribeCluster", 2, {"EndpointType": 1})
        assert (response["ClusterId"], response["ControllerId"]) == (cluster.id, node.id), response
        assert {(b["BrokerId"], b["Port"], b["Rack"]) for b in response["Brokers"]} == {
            (n.id, n.port, n.settings.get("broker.rack")) for n in cluster.brokers}


def admin_requests_are_forwarded(cluster):
    for version in range(8):
        node, name = cluster[1 if version < 2 else 2], f"v{version}"
        assert create(node, name, [3, 1], version) == 0
        assert cluster.partitions(name, node)[0]["ReplicaNodes"] == [3, 1]
        assert create(node, name, [3, 1], version) == TOPIC_EXISTS
        assert node.request("DeleteTopics", min(version, 5), {"TopicNames": [name], "TimeoutMs": 30000})["Responses"][0]["ErrorCode"] == 0
        assert not cluster.partitions(name, node)
    quorum = cluster.request("DescribeQuorum", 2, {"Topics": [{"TopicName": "__cluster_metadata", "Partitions": [{"PartitionIndex": 0}]}]})
    assert {observer["ReplicaId"] for observer in quorum["Topics"][0]["Partitions"][0]["Observers"]} == {1, 2, 3}, quorum


def broker_configs_are_validated_before_forwarding(cluster):
    assert create(cluster[1], "configured", [1]) == 0
    for api in ("IncrementalAlterConfigs", "AlterConfigs"):
        assert alter(cluster[1], (BROKER, "1", "log.retention.ms", "soon"), (TOPIC, "missing", "retention.ms", "1"),
                     (BROKER, "2", "log.retention.ms", "1"), (TOPIC, "configured", "retention.ms", "5000"),
                     api=api) == [INVALID_REQUEST, UNKNOWN_TOPIC, INVALID_REQUEST, 0]
        assert alter(cluster[1], (BROKER, "1", "cordoned.log.dirs", "/elsewhere"), api=api) == [INVALID_REQUEST]
    twice = (TOPIC, "configured", "retention.ms", "1")
    assert alter(cluster[1], twice, (BROKER_LOGGER, "1", "root", "INFO"), twice) == [INVALID_REQUEST, 0, INVALID_REQUEST]


def cordons_reach_the_controller(cluster):
    for value, error in (("*", INVALID_ASSIGNMENT), ("", 0)):
        assert alter(cluster[3], (BROKER, "3", "cordoned.log.dirs", value)) == [0]
        wait_for("the cordon to change", lambda error=error: create(cluster[1], "cordoned", [3], validateOnly=True) == error)


def topics_and_producer_ids_on_demand(cluster):
    cluster[1].request("Metadata", 12, {"Topics": [{"Name": "auto"}], "AllowAutoTopicCreation": True})
    assert [len(p["ReplicaNodes"]) for p in wait_for("auto-creation", lambda: cluster.partitions("auto"))] == [2, 2]
    cluster.kcat("-P", "-t", "auto", "-X", "enable.idempotence=true", data=b"one\n")
    assert cluster.kcat("-G", "g", "-X", "auto.offset.reset=earliest", "-c", "1", "-q", "auto") == b"one\n"
    assert [len(p["ReplicaNodes"]) for p in cluster.partitions("__consumer_offsets")] == [3, 3, 3]


def wrong_identity_changes_no_file(cluster):
    node, cluster_id = cluster.add(), cluster.id
    try:
        cluster.id = kafka.new_uuid()
        refused(node, "cluster id")
        assert not files(node.directory)
        cluster.id = cluster_id
        node.settings = {"node.id": 1, "initial.broker.registration.timeout.ms": 10000}
        refused(node, "duplicate node.id")
        assert not files(node.directory)
        assert cluster[1].ready()
        node.directory.rmdir()
    finally:
        cluster.id = cluster_id
        node.kill()
        cluster.nodes.remove(node)


def replica_moves_and_its_directory_fails(cluster):
    node, second = cluster[2], f"{cluster[2].directory}-b"
    cluster.create_topic("disk", assignment=[[2, 1]], configs={"segment.ms": 1, "retention.ms": -1, "message.timestamp.type": "LogAppendTime"})
    wait_for("the first record", lambda: produce(node, "disk")["ErrorCode"] == 0)

    def places():
        results = node.request("DescribeLogDirs", 4, {"Topics": [{"Topic": "disk", "Partitions": [0]}]})["Results"]
        return [r["LogDir"] for r in results if any(topic["Partitions"] for topic in r["Topics"])]

    for path in (str(node.directory), second):
        node.request("AlterReplicaLogDirs", 2, {"Dirs": [{"Path": path, "Topics": [{"Name": "disk", "Partitions": [0]}]}]})
        wait_for("the move", lambda path=path: places() == [path])
    shutil.move(second, f"{second}-unmounted")
    wait_for("the directory to fail", lambda: produce(node, "disk")["ErrorCode"] != 0)
    wait_for("a new leader", lambda: [(p["LeaderId"], p["OfflineReplicas"]) for p in cluster.partitions("disk")] == [(1, [2])])
    node.stop()
    shutil.move(f"{second}-unmounted", second)
    node.start()
    cluster.wait_in_sync()


def controlled_shutdown_moves_leaders(cluster):
    cluster.create_topic("moved", assignment=[[3, 1]])
    assert cluster[3].stop() == 0
    assert [(p["LeaderId"], p["IsrNodes"]) for p in cluster.partitions("moved")] == [(1, [1])]
    assert json.loads((cluster[3].directory / ".kafka_cleanshutdown").read_text())["brokerEpoch"] > 0
    cluster[3].start()
    cluster.wait_in_sync()


def run_all(suite, cluster, *more):
    for case in (cluster_is_described, admin_requests_are_forwarded, broker_configs_are_validated_before_forwarding,
                 cordons_reach_the_controller, topics_and_producer_ids_on_demand, wrong_identity_changes_no_file,
                 replica_moves_and_its_directory_fails, controlled_shutdown_moves_leaders, *more):
        def test(case=case):
            case(cluster)
        test.__name__ = case.__name__
        suite.run(test)
