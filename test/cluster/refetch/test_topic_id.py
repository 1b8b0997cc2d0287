"""A replica whose files do not identify its topic joins the ISR only with a new copy of the log."""
import os
import re
import shutil

import pytest
from dohle import check_dohle, run_dohle
from nodes import Cluster, wait_for
from replicas import STEADY, Partition, records

ILLEGIBLE = bytes(43)
FIRST_SEGMENT = f"{0:020}.log"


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
        assert (old_copy / FIRST_SEGMENT).read_bytes().startswith(old_records)
        assert (old_copy / "partition.metadata").read_bytes() == ILLEGIBLE, "healing must not use these records"
        check_dohle("repair", "recreated", "--delete-set-aside", "-b", cluster.bootstrap)
        wait_for("the deletion of the old copy", lambda: not old_copy.exists())


@pytest.fixture(name="partition")
def recreated_partition():
    """Broker 1 leads with three records. Broker 2 is down, and has six records of a deleted topic, without its id."""
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 2, settings={**STEADY, "broker.session.timeout.ms": 4000}) as cluster:
        deleted = Partition(cluster.start(), "recreated", [2])
        for number in range(6):
            deleted.produce(2, records(b"old%d" % number))
        cluster[2].stop()
        cluster.wait_fenced(2)
        cluster[1].request("DeleteTopics", 5, {"TopicNames": ["recreated"], "TimeoutMs": 30000})
        cluster.settle()
        partition = Partition(cluster, "recreated", [1, 2])
        for number in range(3):
            partition.produce(1, records(b"new%d" % number))
        erase_topic_id(partition, 2)
        yield partition


def start_follower_first(cluster):
    cluster[2].start()
    cluster.wait_fenced(1)
    wait_for("the open log", lambda: "has an assumed topic id" in cluster[2].log.read_text())
    cluster[1].start()


def run_printed_command(cluster, words):
    """Waits until the comparison of the logs has left the choice to the operator."""
    wait_for("the comparison", lambda: "either may have the committed records" in cluster[1].log.read_text())
    command = wait_for("the command", lambda: re.search(f"dohle (.*{words}.*)", run_dohle("repair", "-b", cluster.bootstrap).stdout))[1]
    return check_dohle(*command.split()).stdout


def test_its_longer_log_is_not_elected(partition):
    committed = partition.stored(1)
    partition.cluster[1].kill()
    start_follower_first(partition.cluster)
    run_printed_command(partition.cluster, "--accept-loss")
    partition.wait_state(1, 1, {1, 2})
    assert partition.stored(1) == partition.stored(2) == committed


@pytest.fixture(name="present")
def partition_of_the_present_topic():
    """Both brokers have six committed records. Broker 2 has crashed, and has lost the topic id."""
    settings = {**STEADY, "broker.session.timeout.ms": 4000, "dohle.ack.durability": "replicated", "replica.high.watermark.checkpoint.interval.ms": 3600000}
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 2, settings=settings) as cluster:
        partition = Partition(cluster.start(), "present", [1, 2], {"min.insync.replicas": 2})
        for number in range(6):
            partition.produce(1, records(b"new%d" % number))
        cluster[2].kill()
        cluster.wait_fenced(2)
        erase_topic_id(partition, 2)
        yield partition


def test_its_longer_log_is_not_given_up(present):
    committed = present.stored(2)
    present.cluster[1].kill()
    os.truncate(present.directory(1) / FIRST_SEGMENT, len(committed) // 2)
    start_follower_first(present.cluster)
    assert "may belong to a deleted topic" in run_printed_command(present.cluster, "--broker 2")
    present.wait_state(2, 2, {1, 2})
    assert present.wait_identical(1, 2) == committed


def seek_corrupt_record(partition):
    cluster = partition.cluster
    with open(partition.directory(1) / FIRST_SEGMENT, "r+b") as segment:
        os.pwrite(segment.fileno(), b"XXX", segment.read().index(b"new1"))
    run_dohle("repair", partition.name, "--scrub", "-b", cluster.bootstrap)
    cluster[1].stop()
    start_follower_first(cluster)
    wait_for("the end of the search", lambda: b"XXX" not in partition.stored(1) or "has no intact copy" in cluster[1].log.read_text())


@pytest.mark.logs_errors("has no intact copy")
def test_its_records_heal_no_other_replica(partition):
    seek_corrupt_record(partition)
    assert b"old" not in partition.stored(1)


@pytest.mark.logs_errors("has no intact copy")
def test_its_records_heal_once_the_operator_has_identified_them(present):
    committed = present.stored(2)
    seek_corrupt_record(present)
    (old_copy,) = wait_for("the old copy", lambda: list(present.cluster[2].directory.glob("*-stray")))
    shutil.copyfile(present.directory(1) / "partition.metadata", old_copy / "partition.metadata")
    present.wait_state(1, 1, {1, 2})
    assert present.wait_identical(1, 2) == committed


@pytest.mark.parametrize("chosen", [1, 2])
def test_it_leads_only_if_the_operator_names_it(partition, chosen):
    cluster, at = partition.cluster, ("-b", partition.cluster.bootstrap)
    cluster[1].stop()
    os.truncate(partition.directory(1) / FIRST_SEGMENT, len(partition.stored(1)) // 3 * 2)
    start_follower_first(cluster)

    def advice():
        text = " ".join(run_dohle("repair", *at).stdout.split())
        return "Let broker" in text and "offsets 0 to 5" in text and "offsets 0 to 1" in text and text
    text = wait_for("the advice", advice)
    assert "offsets 0 to 5, which may belong to a deleted topic" in text
    assert "Let broker 1 lead. That keeps offsets 0 to 1, and loses offsets 2 to 2," in text
    wait_for("the resignation", lambda: all(partition.state(node)["LeaderId"] < 0 for node in (1, 2)))
    check_dohle("cluster", "elect", "recreated", 0, "--unclean", *(["--broker", 2] if chosen == 2 else []), *at)
    partition.wait_state(chosen, chosen, {1, 2})
    assert (b"old" in partition.wait_identical(1, 2)) == (chosen == 2)
