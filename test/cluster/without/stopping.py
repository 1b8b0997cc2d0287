"""What `dohle cluster health --without` predicts, and what happens when the node stops."""
import json
import re
import shlex
import time

from batches import batch
from dohle import check_dohle, run_dohle
from nodes import wait_for
from topic_client import produce_errors

SETTINGS = {"dohle.shards": 1, "broker.heartbeat.interval.ms": 200, "auto.leader.rebalance.enable": "false"}
NOT_ENOUGH_REPLICAS = 19


def predict(node_id, *at):
    """The obstacles."""
    done = run_dohle("cluster", "health", "--without", node_id, "--json", "--timeout", 60, *at)
    result = json.loads(done.stdout)["without"]
    assert result["node"] == node_id and result["safe"] == (not result["obstacles"]) == (done.returncode == 0) and done.returncode < 2, done
    return result["obstacles"]


def by_partition(obstacles):
    return {(obstacle["topic"], index): obstacle["effect"] for obstacle in obstacles for index in obstacle["partitions"]}


def follow_hints(text, *at, **values):
    """Runs each command that the text quotes, with `values` for its placeholders. Returns the commands."""
    commands = re.findall(r"`(dohle .*?)`", text)
    for command in commands:
        for name, value in values.items():
            command = command.replace(name.replace("_", ":"), str(value))
        check_dohle(*shlex.split(command)[1:], *at)
    return commands


def running(nodes):
    return [node for node in nodes if node.running]


def await_absence(cluster):
    """Returns when every node that runs knows which brokers do not."""
    cluster.active_quorum()
    for node in cluster.brokers:
        if not node.running:
            cluster.wait_fenced(node.id)
    cluster.settle()


def try_writes(cluster):
    """The effect for each partition that does not accept a write with acks=all."""
    def attempt(topic, index):
        leader = cluster.partitions(topic)[index]["LeaderId"]
        if leader < 0:
            return "offline"
        [error] = produce_errors(cluster[leader], topic, batch(first_ms=int(time.time() * 1000)), [index])
        return {0: "written", NOT_ENOUGH_REPLICAS: "no-writes"}.get(error)

    keys = [(p["Topic"], p["PartitionIndex"]) for p in cluster.partitions() if not p["Topic"].startswith("__")]
    results = {key: wait_for(f"a definite result for {key}", lambda key=key: attempt(*key)) for key in keys}
    return {key: result for key, result in results.items() if result != "written"}


def reassign(cluster, topic, index, replicas):
    request = {"TimeoutMs": 60000, "Topics": [{"Name": topic, "Partitions": [{"PartitionIndex": index, "Replicas": replicas}]}]}
    response = cluster.request("AlterPartitionReassignments", 0, request)
    assert response["ErrorCode"] == 0 and response["Responses"][0]["Partitions"][0]["ErrorCode"] == 0, response
    cluster.settle()
