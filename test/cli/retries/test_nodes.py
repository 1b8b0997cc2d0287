"""Commands that move replicas or change the cluster's nodes make their change once, although its response is lost."""
import itertools
from typing import Any

import kmsg
import pytest
from dohle import check_dohle
from frame_proxy import proxy
from nodes import Cluster, Member, wait_for

REQUEST_TIMED_OUT, DESCRIBE_QUORUM = 7, 55


def as_if_busy(description: dict[str, Any], appended: int) -> dict[str, Any]:
    """Adds committed records to a DescribeQuorum response, and one that is not committed yet."""
    for quorum in (partition for topic in description["Topics"] for partition in topic["Partitions"]):
        quorum["HighWatermark"] += appended
        for voter in quorum["CurrentVoters"]:
            voter["LogEndOffset"] += appended + (voter["ReplicaId"] == quorum["LeaderId"])
    return description


def run_interrupted(node: Member, line: str, *apis: str, error: int = 0) -> None:
    """The command succeeds, and the cluster accepts one request of each API. Its response is lost, or replaced by `error`."""
    names, accepted = {kmsg.schema(f"{api}Request")["apiKey"]: api for api in apis}, []
    appended = itertools.count()

    def alter(request: bytes, response: bytes) -> bytes:
        key, version = int.from_bytes(request[4:6]), int.from_bytes(request[6:8])
        if key not in names and key != DESCRIBE_QUORUM:
            return response
        message = names.get(key, "DescribeQuorum") + "Response"
        values = kmsg.decode(message, version, response[9:])
        if key == DESCRIBE_QUORUM:
            values = as_if_busy(values, next(appended))
        elif values["ErrorCode"] == 0:
            accepted.append(names[key])
            node.cluster.settle([node])
            if not error:
                return b""
            values = {"ErrorCode": error}
        body: bytes = response[4:9] + kmsg.encode(message, version, values)
        return len(body).to_bytes(4) + body

    node.cluster.settle([node])
    with proxy(node.port, alter) as address:
        check_dohle("cluster", *line.split(), "-b", address, "--timeout", 60)
    assert accepted == list(apis)


def quorum_ids(cluster: Cluster, kind: str) -> set[int]:
    return {each["ReplicaId"] for each in wait_for("a leader", cluster.quorum)[kind]}


@pytest.mark.parametrize("error", [0, REQUEST_TIMED_OUT], ids=["lost", "timed_out"])
def test_a_voter_is_removed_and_added(error: int) -> None:
    with Cluster(combined=["dohle"] * 2, dynamic=True, settings={"controller.quorum.fetch.timeout.ms": 600000}) as cluster:
        leader = cluster.start().active_controller()
        other = cluster[3 - leader.id]
        run_interrupted(leader, f"remove-controller {other.id}", "RemoveRaftVoter", error=error)
        assert quorum_ids(cluster, "CurrentVoters") == {leader.id}
        wait_for("the observer", lambda: other.id in quorum_ids(cluster, "Observers"))
        run_interrupted(leader, f"add-controller {other.id} {other.controller_address}", "AddRaftVoter", error=error)
        assert quorum_ids(cluster, "CurrentVoters") == {1, 2}


def test_replicas_are_moved_and_brokers_unregistered() -> None:
    settings = {"offsets.topic.replication.factor": 1, "broker.session.timeout.ms": 600000}
    with Cluster(combined=["dohle"], brokers=["dohle"] * 2, settings=settings) as cluster:
        first = cluster.start()[1]
        run_interrupted(first, "unregister 3 --force", "UnregisterBroker")
        cluster[3].kill()
        cluster.create_topic("t", assignment=[[1]])
        check_dohle("produce", "t", "-b", first.address, "--timeout", 60, input="a\n")
        run_interrupted(first, "rebalance -t t -p 0 --to 2", "AlterPartitionReassignments")
        assert cluster.partitions("t")[0]["ReplicaNodes"] == [2]
        run_interrupted(first, "decommission 2", "AlterPartitionReassignments", "UnregisterBroker")
        assert [each["BrokerId"] for each in first.request("DescribeCluster", 2, {"IncludeFencedBrokers": True})["Brokers"]] == [1]
        assert check_dohle("consume", "t", "-b", first.address, "--timeout", 60).stdout == "a\n"
