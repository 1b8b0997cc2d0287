"""Backup archives verify, restore what their source served, and can be continued."""
import json

import pytest
import state
from comparison import assert_is_copy
from copy_fixtures import SETTINGS, UNCOPIED, append, back_up
from dohle import check_dohle
from fixture_files import cluster_of, extract, is_since, named
from nodes import Cluster
from replica_fixtures import records_of
from state import dohle_at

INHERITED = ("max.message.bytes",)  # The topics have it from a broker config.


@pytest.fixture
def target():
    with Cluster(combined=["dohle"], settings=SETTINGS) as cluster:
        yield cluster.start()


def points_of(archive):
    return [json.loads(line) for line in check_dohle("backup", "list", archive, "--json").stdout.splitlines()]


def restored(target, archive, topic, new_name, *options):
    dohle_at(target, "restore", archive, "--yes", "--topic", topic, "--rename", f"{topic}={new_name}", "--skip", "groups", *options)
    return records_of(target, new_name)


@pytest.mark.parametrize("name", named("copies"))
def test_an_archive_is_restored_and_continued(name, target, tmp_path):
    served, archive = extract(name, tmp_path), tmp_path / "archive"
    check_dohle("backup", "verify", archive)
    assert [point["point"] for point in points_of(archive)] == [2, 3], "the first point is pruned"
    dohle_at(target, "restore", archive, "--yes")
    assert_is_copy(target, served["state"], replaced=() if is_since(name, "0.5.0") else INHERITED)
    assert "--point 2" in check_dohle("restore", archive, "--yes", "--topic", "departed", "-b", target.bootstrap, status=1).stderr
    assert restored(target, archive, "departed", "earlier", "--point", 2) == served["departed"]
    assert restored(target, tmp_path / "encrypted", "transactions", "decrypted", "--key-file", tmp_path / "key.pem") == records_of(target, "transactions")

    with cluster_of(tmp_path / "source", settings=SETTINGS) as source:
        state.abort_open_transaction(source.start())
        append(source, "plain", b"after the upgrade")
        point = back_up(source, archive, "--exclude-topic", UNCOPIED)
        assert (point["point"], point["addedRecords"], point["renewedPartitions"]) == (4, 1, 0)
        check_dohle("backup", "prune", archive, "--before", point["timeMs"], "--yes")
        check_dohle("backup", "verify", archive)
        assert restored(target, archive, "plain", "continued") == records_of(source, "plain")


@pytest.mark.parametrize("name", named("copies", since="0.5.0"))
def test_the_optional_members_and_confirmations_are_read(name, tmp_path):
    extract(name, tmp_path)
    archive = tmp_path / "archive"
    latest = points_of(archive)[-1]
    assert latest["selection"] == [{"option": "exclude-topic", "value": UNCOPIED}]
    assert [(each["topic"], each["lastPoint"]) for each in latest["departed"]] == [("departed", 2)]
    max(archive.glob("manifests/*")).unlink()
    check_dohle("backup", "verify", archive, status=1)
    for confirmation in archive.glob("confirmed/*"):  # Only they have shown the loss.
        confirmation.unlink()
    check_dohle("backup", "verify", archive)


@pytest.mark.parametrize("name", named("copies", since="0.6.0"))
def test_the_oldest_data_reveals_expired_objects(name, tmp_path):
    extract(name, tmp_path)
    command = ("backup", "list", tmp_path / "archive", "--max-age", "100y")
    oldest, *_, needed = sorted(tmp_path.glob("archive/data/*"))
    needed.unlink()
    check_dohle(*command)  # While the object that the manifest names exists, it looks at no other.
    oldest.unlink()
    check_dohle(*command, status=1)


@pytest.mark.parametrize("name", named("zookeeper", since="0.7.0"))
def test_a_restore_warns_of_hidden_quotas(name, target, tmp_path):
    served = extract(name, tmp_path)
    assert "has no quotas, because they were not visible" in check_dohle("restore", tmp_path / "archive", "--yes", "-b", target.bootstrap).stderr
    assert records_of(target, "orders") == served["records"]
