"""A follower compares a committed batch with the leader's copy. Corruption in that copy is no other history."""
import pytest

from batches import Batch, split
from nodes import Cluster, wait_for

FOLDER = "__cluster_metadata-0"
SEGMENT = f"{FOLDER}/00000000000000000000.log"


@pytest.mark.parametrize("position", [6, 31], ids=["base-offset", "timestamp"])
def test_a_broker_follows_a_leader_whose_copy_is_corrupt(position):
    with Cluster(combined=["dohle"], settings={"dohle.shards": 1}) as cluster:
        voter = cluster.start()[1]
        broker = cluster.add("broker")
        broker.format()
        broker.start()
        committed = broker.directory / FOLDER / "dohle-committed"

        def compared_offset():
            return int.from_bytes(committed.read_bytes()[:8], "big")

        wait_for("a committed batch", lambda: committed.exists() and compared_offset() > 0)
        assert broker.stop() == 0
        data = (voter.directory / SEGMENT).read_bytes()
        at = position + data.index(next(each for each in split(data) if Batch(each).last >= compared_offset()))
        with (voter.directory / SEGMENT).open("r+b") as segment:
            segment.seek(at)
            segment.write(bytes([data[at] ^ 0x10]))
        broker.launch()
        wait_for("a decision", lambda: "refusing to follow" in broker.output() or broker.ready())
        assert "refusing to follow" not in broker.output()
