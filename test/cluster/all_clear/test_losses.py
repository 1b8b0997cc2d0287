"""The only replica leads without its lost records, and reports them until an operator accepts the loss."""
import json
import shutil
from pathlib import Path

import problems
import pytest
import rounds
from batches import batch, record
from dohle import Node, check_dohle, run_dohle, until
from node_http import metrics
from nodes import Cluster
from replicas import Partition
from topic_client import ask, create, list_offsets, produce_errors

CONFIGS = {"segment.bytes": 1 << 20, "retention.ms": -1}
GAUGE = 'problems{problem="records-lost",kind="error"}'
STORAGE_ERROR = 56
STATE = "dohle-partition-state"
TAIL = "offsets 2 to 2 were lost from the end"
HEAD = "offsets 0 to 0 were lost from the start"


def write(server, count):
    """Each record gets a segment."""
    for _ in range(count):
        assert produce_errors(server, "t", batch(values=[b"x" * 600000])) == [0]


def directory_of(node):
    return next(path / "t-0" for path in node.dirs if (path / "t-0").exists())


def lose(node, pattern):
    """Writes three segments, stops the node, and removes some files. Returns their contents."""
    create(node, "t", 1, CONFIGS)
    write(node, 3)
    assert node.stop() == 0
    files = {path: path.read_bytes() for path in directory_of(node).glob(pattern)}
    for path in files:
        path.unlink()
    return files


def restart(node):
    assert node.stop() == 0
    node.start()


def assert_reported(node, text):
    listing = check_dohle("repair", "-b", node.address, status=1).stdout
    assert "[records-lost]" in listing and f"t-0 on broker 1: {text}" in listing and "dohle repair t 0 --accept-loss" in listing
    assert json.loads(check_dohle("cluster", "health", "--json", "-b", node.address, status=1).stdout)["names"] == ["records-lost"]
    until(lambda: metrics(node)[GAUGE] == 1)


def assert_continues_at(node, offset):
    """A consumer gets the next record, whether it had passed the lost offsets or not."""
    check_dohle("produce", "t", "-b", node.address, input="new\n")
    assert list_offsets(node, "t") == [(0, offset + 1)]
    for start in (offset - 1, offset):
        assert check_dohle("consume", "t", "--partition", 0, "--from", start, "-b", node.address).stdout == "new\n"
    assert node.stop() == 0
    assert "corrupt" not in run_dohle("log", "check", *node.dirs).stdout


def assert_clear(node):
    assert check_dohle("repair", "-b", node.address).stdout == "nothing needs a repair\n"
    check_dohle("cluster", "health", "-b", node.address)
    until(lambda: metrics(node)[GAUGE] == 0)


@pytest.mark.parametrize(("pattern", "text"), [(f"{2:020}.*", TAIL), (f"{0:020}.*", HEAD), (f"{0:020}.log", HEAD),
                                               ("*", "offsets 0 to 2 were lost from the end")], ids=["tail", "head", "head_file", "all"])
def test_a_loss_is_reported_until_it_is_accepted(pattern, text):
    with Node(dirs=1, http=True) as node:
        lose(node, pattern)
        node.start()
        assert_reported(node, text)
        restart(node)
        write(node, 4)
        node.kill()
        node.start()
        assert_reported(node, text)
        problems.end("records-lost", "-b", node.address, TOPIC="t", PARTITION=0)
        assert_clear(node)
        restart(node)
        assert_clear(node)


@pytest.mark.parametrize(("base", "text"), [(2, TAIL), (0, HEAD)], ids=["tail", "head"])
def test_restored_records_end_the_report(base, text):
    with Node(dirs=1, http=True) as node:
        files = lose(node, f"{base:020}.*")
        node.start()
        assert_reported(node, text)
        assert node.stop() == 0
        for path, content in files.items():
            path.write_bytes(content)
        node.start()
        assert_clear(node)
        assert list_offsets(node, "t", timestamp=-2) + list_offsets(node, "t") == [(0, 0), (0, 3)]


@pytest.mark.parametrize("accepted", [False, True], ids=["reported", "accepted"])
@pytest.mark.parametrize("pattern", [f"{2:020}.*", "*"], ids=["tail", "all"])
def test_new_records_get_no_lost_offset(pattern, accepted):
    with Node(dirs=1, http=True) as node:
        lose(node, pattern)
        node.start()
        problems.await_present("records-lost", "-b", node.address)
        if accepted:
            problems.end("records-lost", "-b", node.address, TOPIC="t", PARTITION=0)
        restart(node)
        assert_continues_at(node, 3)


@pytest.mark.logs_errors("t-0")
@pytest.mark.parametrize("damage", ["removed", "corrupt"])
def test_an_offline_replica_continues_after_its_accepted_loss(damage):
    with Node(dirs=1, http=True) as node:
        lose(node, "nothing")
        if damage == "removed":
            shutil.rmtree(directory_of(node))
        else:
            (directory_of(node) / f"{2:020}.log").write_bytes(b"?" * 600000)
        node.start()
        assert produce_errors(node, "t", batch(values=[b"refused"])) == [STORAGE_ERROR]
        check_dohle("repair", "t", 0, "--accept-loss", "-b", node.address)
        restart(node)
        assert_continues_at(node, 3)


@pytest.mark.logs_errors("t-0")
def test_a_directory_that_is_removed_under_the_node_takes_no_more_writes():
    with Node({"replica.high.watermark.checkpoint.interval.ms": 100}, dirs=1) as node:
        for topic in ("t", "other"):
            create(node, topic, 1)
            assert produce_errors(node, topic, batch(values=[b"x"])) == [0]
        shutil.rmtree(directory_of(node))
        until(lambda: produce_errors(node, "t", batch(values=[b"x"])) == [STORAGE_ERROR])
        assert "t-0" in check_dohle("cluster", "health", "-b", node.address, status=1).stdout
        assert produce_errors(node, "other", batch(values=[b"x"])) == [0]
        restart(node)
        check_dohle("repair", "t", 0, "--accept-loss", "-b", node.address)
        check_dohle("produce", "t", "-b", node.address, input="new\n")
        check_dohle("cluster", "health", "--wait", 60, "-b", node.address)


def test_a_compacted_topic_reports_a_segment_that_is_missing_after_a_crash():
    with Node({"replica.high.watermark.checkpoint.interval.ms": 100, "log.cleaner.enable": "false"}, dirs=1, http=True) as node:
        create(node, "t", 1, {**CONFIGS, "cleanup.policy": "compact"})
        for key in (b"a", b"b", b"c"):
            assert produce_errors(node, "t", batch([record(b"x" * 600000, key)])) == [0]
        watermarks = node.dirs[0] / "replication-offset-checkpoint"
        until(lambda: watermarks.exists() and "t 0 3" in watermarks.read_text())
        until((directory_of(node) / f"{1:020}.index").exists)
        node.kill()
        (node.dirs[0] / "recovery-point-offset-checkpoint").write_text("0\n1\nt 0 0\n")
        (directory_of(node) / f"{1:020}.log").unlink()
        node.start()
        assert_reported(node, "segments were lost")


@pytest.mark.logs_errors("t-0")
def test_log_check_passes_after_the_loss_of_an_idempotent_batch_is_accepted():
    with Node(dirs=1) as node:
        create(node, "t", 1, CONFIGS)
        for sequence in range(3):
            assert produce_errors(node, "t", batch(values=[b"x" * 600000], pid=7, producer_epoch=0, sequence=sequence)) == [0]
        assert node.stop() == 0
        (directory_of(node) / f"{1:020}.log").unlink()
        check_dohle("log", "check", *node.dirs, status=1)
        node.start()
        problems.await_present("records-lost", "-b", node.address)
        problems.end("records-lost", "-b", node.address, TOPIC="t", PARTITION=0)
        assert node.stop() == 0
        check_dohle("log", "check", *node.dirs)


def test_the_report_moves_to_another_log_directory():
    with Node({"log.initial.task.delay.ms": 0, "log.retention.check.interval.ms": 100}, dirs=2, http=True) as node:
        lose(node, f"{2:020}.*")
        [target] = set(node.dirs) - {directory_of(node).parent}
        node.start()
        write(node, 1)
        ask(node, "AlterReplicaLogDirs", 2, {"Dirs": [{"Path": str(target), "Topics": [{"Name": "t", "Partitions": [0]}]}]})
        until((target / "t-0").exists)
        restart(node)
        rounds.wait(node, "retention")
        assert metrics(node)[GAUGE] == 1  # No client has used the partition.
        assert_reported(node, TAIL)


@pytest.mark.parametrize("pattern", [f"{2:020}.*", f"{0:020}.*", "*.log"], ids=["tail", "head", "all"])
def test_the_report_moves_to_another_broker(pattern):
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 2) as cluster:
        source, target = cluster.start().brokers
        at = ("-b", target.address)
        partition = Partition(cluster, "t", [1], CONFIGS)
        for _ in range(3):
            partition.produce(1, batch(values=[b"x" * 600000]))
        source.stop()
        for path in Path(source.directory, "t-0").glob(pattern):
            path.unlink()
        source.start()
        problems.await_present("records-lost", *at)
        partition.reassign(2, [2])
        partition.wait_state(2, 2, {2})
        until(Path(target.directory, "t-0", STATE).exists)
        target.stop()
        target.start()
        cluster.settle()
        assert "t-0 on broker 2: it is a copy of a replica that had lost records" in check_dohle("repair", *at, status=1).stdout
        problems.end("records-lost", *at, TOPIC="t", PARTITION=0)
        check_dohle("cluster", "health", "--wait", 60, *at)


def test_a_replaced_disk_loses_only_what_no_leader_has():
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 2) as cluster:
        node, other = cluster.start().brokers
        at = ("-b", other.address)
        cluster.create_topic("t", assignment=[[node.id]])
        cluster.create_topic("replicated", assignment=[[node.id, other.id]])
        write(node, 1)
        assert produce_errors(node, "replicated", batch(values=[b"x"])) == [0]
        assert node.stop() == 0
        shutil.rmtree(node.directory)
        node.format()
        node.start()
        until(Path(node.directory, "t-0", STATE).exists)
        restart(node)
        cluster.wait_in_sync()
        facts = problems.await_present("records-lost", *at)["facts"]
        assert facts[:-1] == [f"t-0 on broker {node.id}: the log directory of its only replica was lost, so it has started empty"]
        check_dohle("repair", "--accept-loss", "--all", *at)
        check_dohle("cluster", "health", "--wait", 60, *at)


@pytest.mark.logs_errors("t-0")
def test_a_tail_that_is_fetched_again_is_no_loss():
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 2) as cluster:
        leader, follower = cluster.start().brokers
        cluster.create_topic("t", assignment=[[leader.id, follower.id]], configs=CONFIGS)
        write(leader, 3)
        assert follower.stop() == 0
        for path in (follower.directory / "t-0").glob(f"{2:020}.*"):
            path.unlink()
        follower.start()
        check_dohle("cluster", "health", "--wait", 60, "-b", leader.address)
        assert "records-lost" not in check_dohle("repair", "-b", leader.address).stdout
