"""Helpers of the quorum suites."""
import base64
import json
import subprocess

from dohle import DOHLE
from nodes import Cluster, Member, wait_for
from topic_client import try_create

REQUEST_TIMED_OUT, NOT_LEADER, TOPIC_EXISTS = 7, 6, 36
SMALL_SNAPSHOTS = {"metadata.log.max.record.bytes.between.snapshots": 2000, "controller.quorum.fetch.snapshot.max.bytes": 1000}


def explain(node: Member, *options: str) -> subprocess.CompletedProcess:
    return subprocess.run([DOHLE, "explain", "quorum", "--http", node.http, *options], capture_output=True, text=True, timeout=60)


def view(node: Member) -> dict:
    """The JSON of `dohle explain quorum`; empty while the node does not respond."""
    text = explain(node, "--json").stdout
    return json.loads(text) if text.startswith("{") else {}


def voters(cluster: Cluster) -> dict:
    """Directory ids by node id."""
    return {voter["ReplicaId"]: voter["ReplicaDirectoryId"] for voter in wait_for("a leader", cluster.quorum)["CurrentVoters"]}


def meta_property(node: Member, name: str) -> str:
    lines = (node.directory / "meta.properties").read_text().splitlines()
    return next(line.partition("=")[2] for line in lines if line.startswith(name + "="))


def directory_id(node: Member) -> bytes:
    return base64.urlsafe_b64decode(meta_property(node, "directory.id") + "==")


def change_voter(api: str, via: Member, node: Member) -> int:
    """Sends AddRaftVoter or RemoveRaftVoter for `node` and returns the error code."""
    request = {"ClusterId": via.cluster.id, "VoterId": node.id, "VoterDirectoryId": directory_id(node)}
    if api == "AddRaftVoter":
        request |= {"TimeoutMs": 30000, "Listeners": [{"Name": "CONTROLLER", "Host": node.host, "Port": node.controller_port}]}
    return via.request(api, 0, request)["ErrorCode"]


def upgrade(via: Member, level: int = 1) -> dict:
    update = {"Feature": "kraft.version", "MaxVersionLevel": level, "UpgradeType": 1 if level else 2}
    return via.request("UpdateFeatures", 2, {"timeoutMs": 30000, "FeatureUpdates": [update]})


def create(cluster: Cluster, name: str, partitions: int = 1) -> None:
    """Creates a topic with one replica, whatever elections happen meanwhile."""
    wait_for(f"topic {name}", lambda: try_create(cluster, name, partitions, timeoutMs=30000)["ErrorCode"] in (0, TOPIC_EXISTS))


def topics(node: Member) -> set:
    return {topic["Name"] for topic in node.request("Metadata", 12, {"Topics": None})["Topics"]}


def snapshots(node: Member) -> list:
    """Their end offsets, in order."""
    return sorted(int(path.name[:20]) for path in (node.directory / "__cluster_metadata-0").glob("*.checkpoint"))


def wait_replicated(cluster: Cluster) -> None:
    """Waits until every running controller has what is committed now."""
    end = wait_for("a high watermark", lambda: max((cluster.quorum() or {}).get("HighWatermark", 0), 0))

    def done() -> bool:
        state = wait_for("a leader", cluster.quorum)
        current = {replica["ReplicaId"] for replica in state["CurrentVoters"] + state["Observers"] if replica["LogEndOffset"] >= end}
        return all(node.id in current for node in cluster.controllers if node.running)
    wait_for("the controllers to catch up", done)
