"""The commands of docs/erase.md, and what then remains in the files of a node, a tiered store, a mirror and an archive."""
import json
import subprocess
import time
from pathlib import Path

import manual
import tiering
from dohle import Node, check_dohle, retry_if_deleted, until
from tier_stores import Folder

PAGE = "docs/erase.md"
SECRET = "Erika-Mustermann"
DAY_MS = 86400000
SOON = {"log.cleaner.backoff.ms": 100, "log.segment.delete.delay.ms": 0, "log.retention.check.interval.ms": 100, "log.initial.task.delay.ms": 0,
        "log.retention.ms": -1, "offsets.topic.num.partitions": 1}


@retry_if_deleted
def files_with(text, directory):
    return [path for path in Path(directory).rglob("*") if path.is_file() and text.encode() in path.read_bytes()]


def erased(directory):
    return until(lambda: not files_with(SECRET, directory), lambda: f"the erasure of {files_with(SECRET, directory)}")


def follow(node, block, archive=None):
    """Waits a second for compaction instead of an hour."""
    script = block.replace("/mnt/backup/prod", str(archive)).replace("=1h", "=1s")
    return subprocess.run(["bash", "-eo", "pipefail", "-c", script], stdout=subprocess.PIPE, text=True, check=True,
                          env=manual.ENVIRONMENT | {"DOHLE_BOOTSTRAP": node.address}).stdout


def dohle(node, line, records=()):
    return check_dohle(*line.split(), "-b", node.address, input="".join(json.dumps(record) + "\n" for record in records)).stdout


def mirror(source, standby):
    dohle(standby, f"mirror run --once --from {source.address}")


def erase_the_archive(node, archive):
    assert files_with(SECRET, archive)
    follow(node, *manual.blocks(PAGE, "sh", "Backups"), archive)
    assert not files_with(SECRET, archive) and files_with("stays", archive)
    check_dohle("backup", "verify", archive)


def test_a_key_of_an_idle_compacted_topic(tmp_path):
    find, tombstone, limit = manual.blocks(PAGE, "sh", "In a compacted topic")
    with Node(SOON | {"dohle.journal.enable": "true"}) as node, Node(SOON) as standby:
        dohle(node, "topic create customers --partitions 2 -c cleanup.policy=compact")
        dohle(node, "produce customers -f json -p 0", [{"key": "customer-7", "value": "stays"}])
        until(lambda: dohle(node, "produce customers -f json -p 0", [{"key": "customer-42", "value": SECRET}, {"key": "customer-8", "value": "x"}])
              and len(files_with(SECRET, node.directory)) == 2, "the value to be in the segment and in the journal")
        mirror(node, standby)
        dohle(node, f"backup create {tmp_path}")
        assert {json.loads(line)["partition"] for line in follow(node, find).splitlines()} == {0}
        follow(node, tombstone + limit)
        erased(node.directory)
        assert files_with(SECRET, standby.directory)
        mirror(node, standby)
        erased(standby.directory)
        for server in node, standby:
            assert [json.loads(line)["value"] for line in follow(server, find).splitlines()] == [None]
            assert files_with("customer-42", server.directory) and "stays" in dohle(server, "consume customers")
        erase_the_archive(node, tmp_path)


def test_old_records_of_a_tiered_topic(tmp_path):
    [delete] = manual.blocks(PAGE, "sh", "In any other topic")
    store, archive, now_ms = tmp_path / "store", tmp_path / "archive", int(time.time() * 1000)
    standby_store = tmp_path / "standby"
    store.mkdir()
    standby_store.mkdir()
    with Node(SOON | tiering.settings(Folder(store))) as node, Node(SOON | tiering.settings(Folder(standby_store))) as standby:
        dohle(node, "topic create orders -c remote.storage.enable=true -c internal.segment.bytes=1000 -c local.retention.bytes=1")
        # Three segments, of which the second has an old and a new record.
        for value, size, days in (SECRET, 800, 9), ("old-neighbour", 300, 8), ("stays", 300, 1), ("stays", 800, 0):
            dohle(node, "produce orders -f json", [{"value": value.ljust(size), "timestamp": now_ms - days * DAY_MS}])
        until(lambda: files_with(SECRET, store) and files_with("old-neighbour", store), "the copies")
        mirror(node, standby)
        dohle(node, f"backup create {archive}")
        follow(node, delete)
        erased(store)
        erased(node.directory)
        assert dohle(node, "consume orders").split() == ["stays"] * 2 and files_with("old-neighbour", store)
        mirror(node, standby)
        assert dohle(standby, "consume orders").split() == ["stays"] * 2
        erased(standby_store)
        erased(standby.directory)
        erase_the_archive(node, archive)
        assert not files_with("old-neighbour", archive)
        follow(node, delete.replace("--before-time -7d", "--all"))
        until(lambda: not files_with("old-neighbour", store), "the deletion of the shared segment")
        assert files_with("stays", node.directory), "the newest segment"
        dohle(node, "topic alter orders -c retention.ms=1s --yes")
        until(lambda: not files_with("stays", node.directory) and not files_with("stays", store), "the deletion of the newest segment")
