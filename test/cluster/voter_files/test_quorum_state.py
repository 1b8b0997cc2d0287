"""A quorum-state file that is valid but wrong."""
import json

from nodes import Cluster, wait_for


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
