"""A quorum-state file or a voter set that is valid but wrong, and the requests that could store one."""
import base64
import json
import re

import pytest
from dohle import free_port
from nodes import Cluster, wait_for

REQUEST_TIMED_OUT, INVALID_REQUEST, INCONSISTENT_VOTER_SET, VOTER_NOT_FOUND = 7, 42, 94, 127


def ask_quorum(node, api, version, partition):
    """Returns the response for the metadata partition."""
    request = {"VoterId": -1} if api != "EndQuorumEpoch" else {}
    request["Topics"] = [{"TopicName": "__cluster_metadata", "Partitions": [partition]}]
    return node.request(api, version, request, controller=True)["Topics"][0]["Partitions"][0]


@pytest.mark.parametrize("api", ["BeginQuorumEpoch", "EndQuorumEpoch"])
def test_the_only_static_voter_accepts_no_other_leader(api):
    with Cluster(combined=["dohle"]) as cluster:
        response = ask_quorum(cluster.start()[1], api, 1, {"LeaderId": 7, "LeaderEpoch": 50})
        assert (response["ErrorCode"], response["LeaderId"], response["LeaderEpoch"]) == (INCONSISTENT_VOTER_SET, 1, 1)


@pytest.mark.parametrize("dynamic", [False, True])
def test_the_only_voter_starts_with_another_stored_leader(dynamic):
    with Cluster(combined=["dohle"], dynamic=dynamic) as cluster:
        node = cluster.start()[1]
        node.kill()
        path = node.directory / "__cluster_metadata-0" / "quorum-state"
        state = {**json.loads(path.read_text()), "leaderId": 7, "leaderEpoch": 50}
        path.write_text(json.dumps(state, separators=(",", ":")) + "\n")
        node.start()
        cluster.create_topic("t", replicas=1)


def test_a_broker_ignores_an_epoch_that_its_log_does_not_have():
    with Cluster(controllers=["dohle"], brokers=["dohle"]) as cluster:
        broker = cluster.start()[1]
        assert broker.stop() == 0
        path = broker.directory / "__cluster_metadata-0" / "quorum-state"
        state = json.loads(path.read_text())
        path.write_text(json.dumps({**state, "leaderEpoch": state["leaderEpoch"] + 8}, separators=(",", ":")))
        broker.launch()
        wait_for("the first fetch", lambda: "UNKNOWN_LEADER_EPOCH" in broker.output() or broker.ready())
        assert "UNKNOWN_LEADER_EPOCH" not in broker.output()
        cluster.create_topic("t", replicas=1)


def test_a_voter_finds_the_real_leader_of_an_epoch_for_which_it_has_stored_another():
    with Cluster(combined=["dohle"] * 3) as cluster:
        cluster.start().kill(cluster.nodes)
        for node in cluster[1], cluster[2]:
            node.launch()
        quorum = wait_for("an election", cluster.quorum)
        path = cluster[3].directory / "__cluster_metadata-0" / "quorum-state"
        state = {**json.loads(path.read_text()), "leaderId": 3 - quorum["LeaderId"], "leaderEpoch": quorum["LeaderEpoch"], "votedId": -1}
        path.write_text(json.dumps(state, separators=(",", ":")) + "\n")
        cluster[3].launch()
        wait_for("node 3 to be ready", cluster[3].ready)


def vote(node, epoch):
    return ask_quorum(node, "Vote", 2, {"ReplicaEpoch": epoch, "ReplicaId": 7})["ErrorCode"]


def test_all_nodes_follow_after_the_highest_epoch_that_a_request_can_set():
    with Cluster(combined=["dohle"] * 3, brokers=["dohle"]) as cluster:
        cluster.start()
        cluster[3].stop()
        assert vote(cluster[1], (1 << 30) - 1) == 0
        wait_for("an election", lambda: (cluster.quorum() or {}).get("LeaderEpoch", 0) >= 1 << 30)
        assert vote(cluster[1], (1 << 30) + 500) == INVALID_REQUEST
        cluster[3].start()
        cluster.create_topic("t")
        cluster.active_controller().stop()
        wait_for("the next election", cluster.quorum)
        cluster.create_topic("u")


def directory_id_of(node):
    return base64.urlsafe_b64decode(re.search(r"^directory\.id=(.+)$", (node.directory / "meta.properties").read_text(), re.M)[1] + "==")


@pytest.mark.parametrize("restart", [False, True])
@pytest.mark.parametrize("api", ["Vote", "BeginQuorumEpoch"])
def test_a_removed_voter_with_a_higher_epoch_follows_the_quorum_again(api, restart):
    with Cluster(combined=["dohle"] * 3, dynamic=True) as cluster:
        leader = cluster.start().active_controller()
        removed = next(node for node in cluster.nodes if node is not leader)
        removal = {"ClusterId": cluster.id, "VoterId": removed.id, "VoterDirectoryId": directory_id_of(removed)}
        wait_for("the removal", lambda: leader.request("RemoveRaftVoter", 0, removal, controller=True)["ErrorCode"] == 0)
        cluster.create_topic("t")
        cluster.settle()
        epoch = cluster.active_quorum()["LeaderEpoch"] + 50
        assert (vote(removed, epoch) if api == "Vote" else ask_quorum(removed, api, 1, {"LeaderId": leader.id, "LeaderEpoch": epoch})["ErrorCode"]) == 0
        if restart:
            removed.kill()
            removed.start()
        wait_for("an election", lambda: (cluster.quorum() or {}).get("LeaderEpoch", 0) > epoch)
        cluster.create_topic("u")
        cluster.settle()
        assert removed.id not in [voter["ReplicaId"] for voter in cluster.active_quorum()["CurrentVoters"]]


def update_voter(cluster, leader, voter, port, directory_id=None):
    return leader.request("UpdateRaftVoter", 0, {
        "ClusterId": cluster.id, "CurrentLeaderEpoch": cluster.active_quorum()["LeaderEpoch"], "VoterId": voter.id,
        "VoterDirectoryId": directory_id or directory_id_of(voter), "KRaftVersionFeature": {"MaxSupportedVersion": 1},
        "Listeners": [{"Name": "CONTROLLER", "Host": "127.0.0.1", "Port": port}]})["ErrorCode"]


def test_an_upgraded_quorum_elects_a_leader_despite_wrong_reports_of_its_voters():
    # The voters correct their entries only after a whole fetch timeout with the same leader.
    settings = {"controller.quorum.fetch.timeout.ms": 600000, "controller.quorum.election.timeout.ms": 200}
    with Cluster(controllers=["dohle"] * 3, settings=settings) as cluster:
        leader = cluster.start().active_controller()
        followers = [node for node in cluster.nodes if node is not leader]
        wait_for("all voters to fetch", lambda: all(voter["LogEndOffset"] > 0 for voter in cluster.active_quorum()["CurrentVoters"]))
        for voter in followers:
            assert update_voter(cluster, leader, voter, voter.controller_port, b"D" * 16) == VOTER_NOT_FOUND
            assert update_voter(cluster, leader, voter, free_port()) == REQUEST_TIMED_OUT
            assert update_voter(cluster, leader, voter, voter.controller_port) == 0
        upgrade = {"FeatureUpdates": [{"Feature": "kraft.version", "MaxVersionLevel": 1, "UpgradeType": 1}]}
        wait_for("the upgrade", lambda: leader.request("UpdateFeatures", 2, upgrade)["ErrorCode"] == 0)
        cluster.settle()
        cluster.kill(cluster.nodes)
        cluster.settings["controller.quorum.fetch.timeout.ms"] = 2000
        for voter in followers:
            voter.launch()
        assert cluster.active_controller() in followers
