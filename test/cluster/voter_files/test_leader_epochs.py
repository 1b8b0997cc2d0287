"""A corrupt leader epoch in a metadata log reaches no other node."""
import pytest

from batches import Batch, split
from dohle import run_dohle
from nodes import FAST_FAILOVER, Cluster, wait_for

SEGMENT = "__cluster_metadata-0/00000000000000000000.log"
EPOCH = slice(12, 16)


def epoch_of(batch):
    return int.from_bytes(batch[EPOCH], "big")


@pytest.mark.parametrize(("target", "change", "crashes"), [
    ("topic", 64, False), ("topic", 1, False), ("topic", -1, True), ("leader-change", 64, False), ("leader-change", -1, False)])
def test_a_new_broker_gets_the_right_epoch(target, change, crashes):
    with Cluster(combined=["dohle"], settings={"dohle.shards": 1}) as cluster:
        voter = cluster.start()[1]
        for name, partitions in (("damaged", 300), ("later", 1)):  # The first batch is sent from the file.
            assert voter.stop() == 0
            voter.start()
            cluster.create_topic(name, partitions=partitions, replicas=1)
        intact = (voter.directory / SEGMENT).read_bytes()
        batch = next(each for each in split(intact) if b"damaged" in each)
        if target == "leader-change":
            batch = next(each for each in split(intact) if epoch_of(each) == epoch_of(batch))
        with (voter.directory / SEGMENT).open("r+b") as segment:
            segment.seek(intact.index(batch) + EPOCH.start)
            segment.write((epoch_of(batch) + change).to_bytes(4, "big"))
        if crashes:
            voter.kill()
            voter.start()
        broker = cluster.add("broker")
        broker.format()
        broker.start()
        wait_for("the broker's copy", lambda: (broker.directory / SEGMENT).stat().st_size >= len(intact))
        assert (broker.directory / SEGMENT).read_bytes().startswith(intact)
        wait_for("the warning", lambda: "has a corrupt leader epoch" in voter.output(100000))


@pytest.mark.parametrize("role", ["voter", "broker"])
def test_a_node_does_not_believe_an_epoch_that_it_has_never_stored(role):
    with Cluster(controllers=["dohle"] * 3, brokers=["dohle"], settings={**FAST_FAILOVER, "dohle.shards": 1}) as cluster:
        cluster.start()
        node = cluster.active_controller() if role == "voter" else cluster[1]
        node.kill()
        data = (node.directory / SEGMENT).read_bytes()
        batches = list(split(data))
        change = bytearray(batches[0])  # A leader change becomes the last batch.
        change[:8] = (Batch(batches[-1]).last + 1).to_bytes(8, "big")
        change[EPOCH] = (epoch_of(batches[-1]) + 1024).to_bytes(4, "big")
        (node.directory / SEGMENT).write_bytes(data + change)
        done = run_dohle("start", node.config)
        assert done.returncode == 1 and "higher leader epoch" in done.stderr and "--ignore-formatted" in done.stderr, done
        cluster.active_controller()
        node.format("--ignore-formatted")
        node.start()
        cluster.create_topic("t", replicas=1)
