"""`dohle log check` tells the files that a crash leaves from a loss."""
import shutil

import pytest
from batches import batch
from dohle import Node, check_dohle
from topic_client import create, list_offsets, produce_errors

RECOVERY_POINTS = "recovery-point-offset-checkpoint"
SUFFIXED = "birds-0." + "ab" * 16


@pytest.fixture(name="crashed")
def crashed_node():
    """A killed node, the log directory that has birds-0, and its other one. The segments begin at 0, 2 and 4."""
    with Node(dirs=2) as node:
        create(node, "birds", 1, {"segment.bytes": 1048576, "retention.ms": -1})
        for _ in range(6):
            assert produce_errors(node, "birds", batch(values=[b"x" * 360000])) == [0]
        assert node.stop() == 0
        node.start()
        node.kill()
        yield node, *sorted(node.dirs, key=lambda directory: not (directory / "birds-0").exists())


def test_a_move_that_was_copying(crashed):
    node, source, target = crashed
    future = target / f"{SUFFIXED}-future"
    future.mkdir()
    (future / f"{0:020}.log").write_bytes((source / f"birds-0/{0:020}.log").read_bytes()[:-100])
    (target / RECOVERY_POINTS).write_text("0\n1\nbirds 0 0\n")
    assert "unfinished copy" in check_dohle("log", "check", source, target).stdout
    (source / "birds-0").rename(source / "away")
    assert "birds-0 is checkpointed at offset 6" in check_dohle("log", "check", source, target, status=1).stdout
    (source / "away").rename(source / "birds-0")
    node.start()
    assert list_offsets(node, "birds") == [(0, 6)]


def test_a_move_or_deletion_that_the_checkpoints_do_not_show_yet(crashed):
    node, source, target = crashed
    deleted = (source / "birds-0").rename(source / f"{SUFFIXED}-delete")
    check_dohle("log", "check", source)
    future = shutil.copytree(deleted, target / f"{SUFFIXED}-future")
    (target / RECOVERY_POINTS).write_text("0\n1\nbirds 0 6\n")
    assert "NOTE" not in check_dohle("log", "check", source, target).stdout  # It is the only copy now.
    future.rename(target / "birds-0")
    shutil.rmtree(deleted)
    check_dohle("log", "check", source, target)
    node.start()
    assert list_offsets(node, "birds") == [(0, 6)]


def test_a_replica_that_only_other_brokers_are_assigned(crashed):
    node, source, _ = crashed
    (source / "birds-0").rename(source / f"{SUFFIXED}-stray")
    check_dohle("log", "check", *node.dirs, status=1)
    for path in (directory / "meta.properties" for directory in node.dirs):
        path.write_text(path.read_text().replace("node.id=", "node.id=9"))
    check_dohle("log", "check", *node.dirs)


def test_a_roll_that_has_not_written_its_index(crashed):
    _, source, _ = crashed
    (source / f"birds-0/{2:020}.index").unlink()
    assert "no offset index" in check_dohle("log", "check", source, status=1).stdout
    (source / RECOVERY_POINTS).write_text("0\n1\nbirds 0 2\n")
    check_dohle("log", "check", source)


@pytest.mark.logs_errors("partition-offline|replica-offline")
def test_a_loss_that_only_the_high_watermark_shows(crashed):
    node, source, _ = crashed
    (source / RECOVERY_POINTS).write_text("0\n0\n")
    for path in list(source.glob("birds-0/0*")):
        path.unlink()
    assert "records below offset 6" in check_dohle("log", "check", source, status=1).stdout
    shutil.rmtree(source / "birds-0")
    assert "birds-0 is checkpointed at offset 6" in check_dohle("log", "check", source, status=1).stdout
    node.start()
    assert "birds-0" in check_dohle("repair", "-b", node.address, status=1).stdout
