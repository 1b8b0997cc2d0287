"""The plan that `dohle log check` prints is what the next start does."""
import json
from pathlib import Path

import pytest
from batches import batch
from dohle import Node, check_dohle, run_dohle
from nodes import Cluster, wait_for
from topic_client import create, fetch, list_offsets, produce_errors

# For each topic: its start, its end and the damage. The segments begin at 0, 2 and 4.
EXPECTED = {
    "intact": (0, 6, []),
    "corrupt": (0, 6, [("corrupt", 2, 2)]),
    "middle": (0, 6, [("missing", 2, 3)]),
    "unproven": (0, 6, []),
    "oldest": (2, 6, [("head", 0, 1)]),
    "newest": (0, 4, [("tail", 4, 5)]),
    "torn": (0, 6, []),
}


def damage(directory):
    for topic, base in ("middle", 2), ("unproven", 2), ("oldest", 0), ("newest", 4):
        for path in list(directory.glob(f"{topic}-0/{base:020}.*")):
            path.unlink()
    (directory / "unproven-0/dohle-partition-state").unlink()
    with (directory / f"corrupt-0/{2:020}.log").open("r+b") as segment:
        segment.seek(1000)
        segment.write(b"y")
    with (directory / f"torn-0/{4:020}.log").open("ab") as segment:
        segment.write(b"\1" * 100)


def files_of(directory):
    return {path: (path.stat().st_size, path.stat().st_ctime_ns) for path in directory.rglob("*")}


def check(directory):
    """A function from a topic and a type to those lines of the output."""
    before = files_of(directory)
    lines = [json.loads(line) for line in check_dohle("log", "check", directory, "--json", "--verbose", status=1).stdout.splitlines()]
    assert files_of(directory) == before
    return lambda topic, kind: [line for line in lines if line["type"] == kind and line["path"].endswith(f"/{topic}-0")]


@pytest.mark.logs_errors("records-lost")
@pytest.mark.parametrize("clean", [True, False])
def test_the_plan_is_what_a_start_does(clean):
    with Node() as node:
        directory = Path(node.directory)
        for topic in EXPECTED:
            create(node, topic, 1, {"segment.bytes": 1048576, "retention.ms": -1})
            for _ in range(6):
                assert produce_errors(node, topic, batch(values=[b"x" * 360000])) == [0]
        assert node.stop() == 0
        check_dohle("log", "check", directory)
        damage(directory)
        if not clean:
            (directory / ".kafka_cleanshutdown").unlink()
        lines = check(directory)
        for topic, expected in EXPECTED.items():
            (found,) = lines(topic, "partition")
            assert (found["start"], found["end"], [(line["kind"], line["firstOffset"], line["lastOffset"]) for line in lines(topic, "damage")]) == expected
            harmless = topic in ("intact", "unproven") or (topic == "oldest" and not clean)  # A crash during retention leaves the same.
            assert run_dohle("log", "check", directory / f"{topic}-0").returncode == (0 if harmless else 1), topic
        assert [(line["firstOffset"], line["lastOffset"]) for line in lines("unproven", "note")] == [(2, 3)]
        assert [(line["action"], line["end"], line["offline"]) for line in lines("corrupt", "recovery")] == [("keep", 6, False)]
        assert [(line["action"], line["bytes"]) for line in lines("torn", "recovery")] == [("truncate", 100)]

        node.start()
        for topic, (start, end, _) in EXPECTED.items():
            assert fetch(node, topic, 0, start)["LogStartOffset"] == start, topic
            assert [offset for _, offset in list_offsets(node, topic)] == [end], topic
        assert fetch(node, "corrupt", 0, 2)["ErrorCode"] != 0
        for topic in "corrupt", "middle":
            assert "records-lost" in check_dohle("repair", topic, "--scrub", "-b", node.address, "--timeout", 60, status=1).stdout

        for status, options in (1, []), (0, ["--accept-loss"]):  # The start has erased the evidence of the lost tail.
            check_dohle("repair", "newest", 0, *options, "-b", node.address, status=status)
            assert node.stop() == 0
            assert ("`dohle repair newest 0`" in check_dohle("log", "check", directory / "newest-0", status=status).stdout) == (status == 1)
            node.start()


@pytest.mark.parametrize("clean", [True, False])
def test_a_missing_segment_file_is_a_lost_tail_only_at_the_end(clean):
    cases = {"oldest": ([0], [("head", 0, 1)]), "both": ([0, 4], [("head", 0, 1), ("tail", 4, 5)]), "compact": ([2], [("incomplete", 2, 3)])}
    with Node({"log.cleaner.enable": "false"}) as node:
        directory = Path(node.directory)
        for topic in cases:
            create(node, topic, 1, {"segment.bytes": 1048576, "retention.ms": -1, "cleanup.policy": "compact" if topic == "compact" else "delete"})
            node.kcat("-P", "-t", topic, "-k", "key", "-X", "batch.num.messages=1", data=(b"x" * 360000 + b"\n") * 6)
        assert node.stop() == 0
        if not clean:
            (directory / ".kafka_cleanshutdown").unlink()
        for topic, (bases, expected) in cases.items():
            for base in bases:
                (directory / f"{topic}-0/{base:020}.log").unlink()
            found = check(directory)(topic, "damage")
            assert [(line["kind"], line["firstOffset"], line.get("lastOffset")) for line in found] == expected
            assert found[-1]["certain"]


def test_a_replica_that_waits_for_its_oldest_segment_has_no_lost_tail():
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 2) as cluster:
        cluster.start().create_topic("t", assignment=[[1, 2]], configs={"segment.bytes": "1048576"})
        cluster.kcat("-P", "-t", "t", "-X", "batch.num.messages=1", data=(b"x" * 360000 + b"\n") * 3)
        node = cluster[1]
        assert (cluster[2].stop(), node.stop()) == (0, 0)
        (node.directory / f"t-0/{0:020}.log").unlink()
        for starts in 1, 2:
            node.start()
            wait_for("the replica to go offline", lambda starts=starts: node.output(100000).count("t-0 is offline until") >= starts)
            node.stop()
            assert [(line["kind"], line["certain"]) for line in check(node.directory)("t", "damage")] == [("head", True)]
        assert "t-0 still lacks offsets 0 to 1" in node.output(100000)
        assert "below its recovery point" not in node.output(100000)
