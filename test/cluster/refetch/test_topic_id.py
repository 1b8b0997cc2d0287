"""A replica whose files do not identify its topic joins the ISR only with a new copy of the log."""
import pytest
from dohle import check_dohle
from nodes import Cluster, wait_for
from replicas import STEADY, Partition, records

ILLEGIBLE = bytes(43)


def erase_topic_id(partition, node):
    """The file is replaced, so it also loses its checksum attribute."""
    (partition.directory(node) / "dohle-partition-state").unlink(missing_ok=True)
    path = partition.directory(node) / "partition.metadata"
    path.unlink()
    path.write_bytes(ILLEGIBLE)
    return path


@pytest.mark.parametrize("shutdown", ["stop", "kill"])
def test_assumed_topic_id(shutdown):
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 2, settings={**STEADY, "broker.session.timeout.ms": 4000}) as cluster:
        cluster.start()
        sole = Partition(cluster, "sole", [2])
        sole.produce(2, records(b"kept"))
        Partition(cluster, "recreated", [2]).produce(2, records(b"old"))
        getattr(cluster[2], shutdown)()
        cluster.wait_fenced(2)
        cluster[1].request("DeleteTopics", 5, {"TopicNames": ["recreated"], "TimeoutMs": 30000})
        cluster.settle()
        recreated = Partition(cluster, "recreated", [1, 2])
        recreated.produce(1, records(b"new"))
        old_records = recreated.stored(2)
        erase_topic_id(recreated, 2)
        sole_metadata = erase_topic_id(sole, 2)

        # Without a leader, the log stays in place, and the next start must distrust it too.
        cluster[1].stop()
        cluster[2].start()
        wait_for("the only replica's record", lambda: b"kept" in (sole.fetch(2)["Records"] or b""))
        wait_for("the only replica's topic id", lambda: b"topic_id" in sole_metadata.read_bytes())
        wait_for("the warnings", lambda: all(f"{name}-0 has an assumed topic id" in cluster[2].log.read_text() for name in ("sole", "recreated")))
        cluster[2].stop()
        assert recreated.stored(2) == old_records

        cluster[1].start()
        cluster[2].start()
        recreated.wait_state(2, 1, {1, 2})
        assert recreated.stored(2) == recreated.stored(1)
        (old_copy,) = cluster[2].directory.glob("*-stray")
        assert (old_copy / f"{0:020}.log").read_bytes().startswith(old_records)
        assert (old_copy / "partition.metadata").read_bytes() == ILLEGIBLE, "healing must not use these records"
        check_dohle("repair", "recreated", "--delete-set-aside", "-b", cluster.bootstrap)
        wait_for("the deletion of the old copy", lambda: not old_copy.exists())
