"""DeleteRecords is acknowledged only when no crash can undo it, whichever replica leads afterwards."""
import pytest
from holds import Files
from nodes import Cluster
from replicas import STEADY, Partition, records

TIMED_OUT = 7


@pytest.mark.parametrize("slow", [1, 2], ids=["leader", "follower"])
def test_the_response_waits_for_each_synced_start_offset(slow):
    """The follower must report its sync, although nothing ends its long polls."""
    settings = {**STEADY, "replica.fetch.wait.max.ms": 500000, "replica.socket.timeout.ms": 600000, "dohle.shards": 2}
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 2, settings=settings) as cluster:
        files = Files.of(cluster[slow])
        partition = Partition(cluster.start(), "t", [1, 2])
        for _ in range(3):
            partition.produce(1, records(b"x"))
        with files.syncs("*/log-start-offset-checkpoint.tmp"):
            response = cluster[1].request("DeleteRecords", 2, partition.delete_request(2) | {"TimeoutMs": 1})
            assert response["Topics"][0]["Partitions"][0]["ErrorCode"] == TIMED_OUT
        partition.delete_records(1, 2)
        for node in (2, 1):
            cluster[node].kill()
            assert "t 0 2\n" in (cluster[node].directory / "log-start-offset-checkpoint").read_text()
