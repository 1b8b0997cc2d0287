"""Controllers that get a new address, or advertise a wrong one (KAFKA-20661)."""
import json
import socket

import problems
import pytest
import quorum
from dohle import check_dohle, free_port, run_dohle
from nodes import Cluster, wait_for

INVALID_REQUEST = 42
SETTINGS = {"dohle.shards": 1, "controller.quorum.election.timeout.ms": 300, "broker.heartbeat.interval.ms": 200}


@pytest.fixture
def closed_port():
    with socket.socket() as bound:
        bound.bind(("127.0.0.1", 0))
        yield bound.getsockname()[1]


def stored_ports(cluster):
    request = {"Topics": [{"TopicName": "__cluster_metadata", "Partitions": [{"PartitionIndex": 0}]}]}

    def ports():
        nodes = cluster.active_controller().request("DescribeQuorum", 2, request, controller=True)["Nodes"]
        return {node["NodeId"]: node["Listeners"][0]["Port"] for node in nodes}
    return wait_for("the voters' addresses", ports)


def actual_ports(cluster):
    return {node.id: node.controller_port for node in cluster.controllers}


def advertise(node, port):
    node.stop()
    node.settings["advertised.listeners"] = f"CONTROLLER://127.0.0.1:{port}"
    node.start()


def move(node):
    node.controller_port = free_port()
    node.controller_address = f"{node.host}:{node.controller_port}"


def a_standby(cluster):
    leader = cluster.active_controller()
    return next(node for node in cluster.controllers if node is not leader)


@pytest.mark.parametrize("mistake", ["closed port", "leader's port"])
def test_a_wrong_address_is_reported_and_not_stored(mistake, closed_port):
    with Cluster(controllers=["dohle"] * 3, brokers=["dohle"], dynamic=True, settings=SETTINGS) as cluster:
        node, at = a_standby(cluster.start()), ("-b", cluster.bootstrap)
        port = closed_port if mistake == "closed port" else cluster.active_controller().controller_port
        advertise(node, port)
        assert f"voter {node.id} advertises 127.0.0.1:{port}," in json.dumps(problems.await_present("voter-address-unreachable", *at))
        assert "voter-address-unreachable" in json.loads(check_dohle("cluster", "health", "--json", *at, status=1).stdout)["names"]
        wait_for("its own warning", lambda: problems.see("voter-address-unreachable") in node.log.read_text())
        assert stored_ports(cluster) == actual_ports(cluster)
        advertise(node, node.controller_port)
        problems.end("voter-address-unreachable", *at)
        problems.await_ended("voter-address-unreachable", *at)


@pytest.mark.parametrize("dynamic", [True, False], ids=["dynamic", "static"])
def test_the_cluster_survives_wrong_addresses_of_all_voters(dynamic):
    with socket.create_server(("127.0.0.1", 0)) as silent, \
            Cluster(controllers=["dohle"] * 3, brokers=["dohle"], dynamic=dynamic, settings=SETTINGS) as cluster:
        leader = cluster.start().active_controller()
        for node in sorted(cluster.controllers, key=lambda node: node is leader):
            advertise(node, silent.getsockname()[1])
        cluster[1].stop()
        cluster[1].start()
        cluster.create_topic("t", replicas=1)
        wait_for("three reports", lambda: run_dohle("cluster", "health", "-b", cluster.bootstrap).stdout.count(" advertises ") == 3)
        assert stored_ports(cluster) == actual_ports(cluster)
        if not dynamic:
            assert "advertised address" in quorum.upgrade(cluster[1])["ErrorMessage"]


@pytest.mark.parametrize("setting", ["controller.quorum.bootstrap.servers", "controller.quorum.voters"])
def test_voters_that_have_all_moved_store_their_new_addresses(setting):
    with Cluster(controllers=["dohle"] * 3, brokers=["dohle"], dynamic=True, settings=SETTINGS) as cluster:
        cluster.start().kill(cluster.nodes)
        del cluster.settings["controller.quorum.bootstrap.servers"]
        for node in cluster.controllers:
            move(node)
        cluster.settings[setting] = ",".join(f"{node.id}@" * setting.endswith("voters") + node.controller_address for node in cluster.controllers)
        for node in cluster.nodes:
            node.launch()
        cluster[1].wait_ready()
        wait_for("the new addresses", lambda: stored_ports(cluster) == actual_ports(cluster))
        check_dohle("cluster", "health", "--wait", 60, "-b", cluster.bootstrap)


def test_a_broker_finds_its_only_controller_by_controller_quorum_voters():
    with Cluster(controllers=["dohle"], brokers=["dohle"], settings=SETTINGS) as cluster:
        controller, broker = cluster.controllers[0], cluster[1]
        controller.start()  # It formats itself with a dynamic quorum.
        broker.start()
        assert quorum.view(broker)["kraftVersion"] == 1
        assert (broker.stop(), controller.stop()) == (0, 0)
        move(controller)
        cluster.settings["controller.quorum.voters"] = f"{controller.id}@{controller.controller_address}"
        controller.start()
        broker.start()
        cluster.create_topic("t", replicas=1)


def test_a_voter_is_not_added_with_the_address_of_another():
    with Cluster(controllers=["dohle"] * 3, brokers=["dohle"], dynamic=True, settings=SETTINGS) as cluster:
        leader = cluster.start().active_controller()
        node, other = (each for each in cluster.controllers if each is not leader)
        wait_for("the removal", lambda: quorum.change_voter("RemoveRaftVoter", cluster[1], node) == 0)
        request = {"ClusterId": cluster.id, "VoterId": node.id, "VoterDirectoryId": quorum.directory_id(node), "TimeoutMs": 30000,
                   "Listeners": [{"Name": "CONTROLLER", "Host": other.host, "Port": other.controller_port}]}
        wait_for("the refusal", lambda: "did not respond as the new voter" in (cluster[1].request("AddRaftVoter", 0, request)["ErrorMessage"] or ""))
        assert node.id not in quorum.voters(cluster)
        wait_for("the voter", lambda: quorum.change_voter("AddRaftVoter", cluster[1], node) == 0)


def test_a_voter_is_unregistered_only_after_its_removal():
    """KAFKA-20865."""
    with Cluster(controllers=["dohle"] * 3, brokers=["dohle"], dynamic=True, settings=SETTINGS) as cluster:
        node = a_standby(cluster.start())

        def registered():
            return {each["BrokerId"] for each in cluster.active_controller().request("DescribeCluster", 1, {"EndpointType": 2})["Brokers"]}
        wait_for("the registrations", lambda: len(registered()) == 3)
        node.stop()
        refusal = cluster[1].request("UnregisterController", 0, {"ControllerId": node.id})
        assert refusal["ErrorCode"] == INVALID_REQUEST and "`dohle cluster remove-controller ID --unregister`" in refusal["ErrorMessage"]
        check_dohle("cluster", "remove-controller", node.id, "--unregister", "-b", cluster.bootstrap)
        wait_for("the unregistration", lambda: node.id not in registered())
