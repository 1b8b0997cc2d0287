"""A crash that leaves a journal of version 4, with a commit that version 2 cannot hold."""
import os
import sys
from pathlib import Path

from batches import batch
from dohle import Node
from topic_client import create, produce_errors

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "journal"))
from crash import commits, entries, manual_steps  # noqa: E402

SETTINGS = {"dohle.shards": 1, "dohle.journal.enable": "true", "dohle.journal.bytes": 8 << 20}
PARTITIONS = range(64)
BATCHES = [batch(values=[value], first_ms=1700000000000) for value in (b"synced", b"journaled " * 3000)]
VERSION_2_COMMIT_BYTES = 512 << 10


def crash(node: Node) -> str:
    """Kills the node, and cuts from the segments what the journal has. Returns the topic, whose partitions each have BATCHES."""
    journal = Path(node.directory, ".dohle-journal.0")
    for topic in (f"t{attempt}" for attempt in range(10)):
        create(node, topic, len(PARTITIONS), configs={"retention.ms": "-1"})
        for records in BATCHES:
            assert set(produce_errors(node, topic, records, PARTITIONS)) == {0}
        node.kill()
        if any(len(payload) > VERSION_2_COMMIT_BYTES for payload in commits(journal)):
            for segment, at, _ in reversed(list(entries(journal))):
                os.truncate(segment, at)
            return topic
        node.start()  # A checkpoint came first.
    raise AssertionError("the journal has no large commit")


def replay(directory: str | Path) -> None:
    for done in manual_steps("Starting Kafka after a crash", Path(directory)):
        assert done.returncode == 0, done.stdout


def expect_records(node: Node, topic: str) -> None:
    read = node.kcat("-C", "-t", topic, "-e", "-q", "-m", "60", "-X", "check.crcs=true", "-X", "fetch.wait.max.ms=20", "-f", "%p %o %S\n", seconds=120)
    assert sorted(read.decode().splitlines()) == sorted(f"{partition} {record}" for partition in PARTITIONS for record in ("0 6", "1 30000"))
