"""A quorum-state file that is valid but wrong."""
import json

import pytest
from nodes import Cluster, wait_for

INVALID_REQUEST, INCONSISTENT_VOTER_SET = 42, 94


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
