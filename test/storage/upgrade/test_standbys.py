"""Standbys show their state, are continued where they stopped, and can be promoted."""
import contextlib
import json

import pytest
import state
from batches import batch
from comparison import assert_is_copy
from config_client import TOPIC
from copy_fixtures import CHOSEN_CONFIG, MIRROR_OPTIONS, RENAME, SETTINGS, UNCOPIED, append
from dohle import run_dohle
from fixture_files import cluster_of, extract, is_since, named
from old_source import OldSource
from replica_fixtures import records_of
from state import dohle_at

POLICY_VIOLATION = 44
COPY_ID = "dohle.restore.id"
ANY_AGE = ("--max-lag", 10**9)
EPOCH_RANGE, FIRST_OWN_PRODUCER_ID = 1_000_000, 1 << 52


@contextlib.contextmanager
def clusters_in(folder):
    """The source is not started."""
    with cluster_of(folder / "source", settings=SETTINGS) as source, cluster_of(folder / "standby", settings=SETTINGS) as standby:
        yield source, standby.start()


def status_of(standby, *options):
    """The rows by topic, whether the standby is ready or not."""
    done = run_dohle("mirror", "status", "--json", "-b", standby.bootstrap, *ANY_AGE, *options)
    return {row["topic"]: row for row in map(json.loads, done.stdout.splitlines())}


def configs_of(cluster, topic):
    with state.connect(cluster) as client:
        return state.configs(client, TOPIC, topic)


def copy_one_record(source, topic, standby, *options):
    """Fails if the mirror copies anything again, or stops a topic."""
    append(source, topic, b"after the upgrade")
    assert "new records 1 " in dohle_at(standby, "mirror", "run", "--once", *options)


@pytest.mark.parametrize("name", named("copies"))
def test_a_standby_is_continued_and_promoted(name, tmp_path):
    served = extract(name, tmp_path)
    with clusters_in(tmp_path) as (source, standby):
        state.compare(state.observe(standby), served["standby"])
        with state.connect(standby) as client:
            assert state.produce(client, "plain", batch())[0] == POLICY_VIOLATION
        rows = status_of(standby)
        assert rows.keys() == served["state"]["topics"].keys() - {UNCOPIED}
        assert all(row["state"] == "mirror" and row["lagMs"] > 0 for row in rows.values()), "the checkpoints have the times"
        if is_since(name, "0.5.0"):
            assert rows["plain"]["aclsLagMs"] > 0, "the report has the time"
        origin = ("--from", source.start().bootstrap)
        if has_options := is_since(name, "0.7.0"):
            assert "user" in dohle_at(standby, "mirror", "status", *ANY_AGE, status=1), "the standby lacks the source's user"
            assert rows["plain"]["comparison"]["configs"] == "chosen"
        assert (UNCOPIED in status_of(standby, *origin)) != has_options

        state.abort_open_transaction(source)
        copy_one_record(source, "plain", standby, *origin, *MIRROR_OPTIONS, "--skip", "users")
        dohle_at(standby, "mirror", "status", "--max-lag", 3600, *origin)
        dohle_at(standby, "mirror", "promote", "--yes", *origin)
        assert_is_copy(standby, state.observe(source), replaced=CHOSEN_CONFIG[:1])
        assert CHOSEN_CONFIG in configs_of(standby, "plain").items()
        append(standby, "plain", b"after the failover")
        # Clients that keep running rely on these, and releases before 0.5.0 have not raised them.
        assert standby.partitions("plain")[0]["LeaderEpoch"] >= EPOCH_RANGE
        with state.connect(standby) as client:
            assert state.new_producer_id(client) >= FIRST_OWN_PRODUCER_ID


@pytest.mark.parametrize("name", named("demoted"))
def test_a_demoted_topic_is_continued_and_promoted(name, tmp_path):
    served, keeps_retention = extract(name, tmp_path), is_since(name, "0.6.0")
    with clusters_in(tmp_path) as (source, standby):
        assert records_of(standby, "orders") == served["records"]
        assert ("/keeps/retention.ms" in configs_of(standby, "orders")[COPY_ID]) == keeps_retention
        origin = ("--from", source.start().bootstrap)
        copy_one_record(source, "orders", standby, *origin)
        assert configs_of(standby, "orders")["retention.ms"] == ("-1" if keeps_retention else str(state.FUTURE_MS))
        dohle_at(standby, "mirror", "promote", "--yes", *origin)
        assert records_of(standby, "orders") == records_of(source, "orders")
        append(standby, "orders", b"after the return")
        dohle_at(standby, "restore", tmp_path / "diverged", "--yes", "--rename", "orders=diverged")
        assert records_of(standby, "diverged")[-1] == served["diverged"][-1]


@pytest.mark.parametrize("name", named("zookeeper"))
def test_a_renamed_copy_of_a_topic_without_an_id(name, tmp_path):
    served = extract(name, tmp_path)
    with clusters_in(tmp_path) as (source, standby), OldSource() as link:
        origin = ("--from", link.attach(source[1]))
        assert configs_of(standby, "old-orders")[COPY_ID].endswith("/name:orders") == is_since(name, "0.7.0")
        assert records_of(standby, "old-orders") == served["records"]
        copy_one_record(source.start(), "orders", standby, *origin, *RENAME)
        dohle_at(standby, "mirror", "promote", "--yes", *origin)
        assert records_of(standby, "old-orders") == records_of(source, "orders")
        append(standby, "old-orders", b"after the failover")
