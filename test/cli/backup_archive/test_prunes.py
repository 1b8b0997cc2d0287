"""A prune beside other commands, after failed backups, and on a damaged archive."""
import pytest
from support import backup, contents, dohle, new_archive, objects_of, prune_to_one_point, restore, write

# isort: split
import s3_mock
from topic_client import create


@pytest.mark.parametrize("options", [(), ("--full",)], ids=["incremental", "full"])
def test_a_backup_adds_no_point_that_counts_as_pruned(archive, source, options):
    topic = f"emptied{len(options)}"
    create(source, topic)
    write(source, topic, b"v")
    for _ in range(4):
        backup(archive, source, "-t", topic, *options)
    prune_to_one_point(archive)
    max(archive.glob("manifests/*")).unlink()
    assert "with a new directory or prefix" in dohle("backup", "create", archive, "-b", source.address, "-t", topic, status=1)
    assert backup(new_archive(), source, "-t", topic)["addedRecords"] == 1
