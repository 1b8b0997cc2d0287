"""Copies that are unfinished, or have lost an object."""
import contextlib
import re
import shlex
import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import rounds
from dohle import check_dohle
from nodes import Cluster, wait_for
from tier_stores import Factory, MockBucket, Store, folder_store, mock_store, new_store, selected
from tiered_node import Server, server
from tiering import (
    COPY_FINISHED,
    COPY_STARTED,
    DELETE_FINISHED,
    EARLIEST,
    HIGHEST_REMOTE,
    LOCAL_START,
    METADATA,
    TIERED,
    Broker,
    Partition,
    now_ms,
    settings,
)
from verifying import (
    KEEP_LOCAL,
    await_kept,
    await_verified,
    send_letters,
    send_sized,
    server_after_a_restore,
    verified_file,
)

DELETE_LOCAL = {"local.retention.bytes": 1}


def keys_of(store: Store, base: int, suffix: str) -> list[str]:
    return [key for key in store.objects("t") if f"/{base:020}-" in key and key.endswith(suffix)]


def lose(store: Store, base: int, suffix: str) -> None:
    key, = keys_of(store, base, suffix)
    store.delete(key)


@contextlib.contextmanager
def stopped_server(extra: dict[str, object] | None = None, default_store: Factory = folder_store) -> Iterator[tuple[Server, Partition]]:
    """It has verified the copies [0, 4) and [4, 8), and still has their local segments."""
    with server(extra, default_store=default_store) as s:
        t = s.topic(configs=KEEP_LOCAL, records=9)
        await_verified(s, 8)
        assert s.node.stop(120) == 0
        yield s, t


@contextlib.contextmanager
def follower_without_the_upload(configs: dict[str, object]) -> Iterator[tuple[Cluster, Store, Partition, Partition]]:
    """Broker 1 leads, and has copied the offsets 0 to 7. Broker 2 has only offset 0, and is stopped."""
    extra = {"rlmm.config.remote.log.metadata.topic.replication.factor": 1, "replica.fetch.max.bytes": 260}
    with new_store() as store, Cluster(combined=["dohle"], brokers=["dohle"], settings=settings(store) | extra) as cluster:
        cluster.start()
        cluster.create_topic(METADATA, assignment=[[1]], configs={"retention.ms": -1})
        cluster.create_topic("t", assignment=[[1, 2]], configs=TIERED | KEEP_LOCAL | configs)
        t, follower = (Partition(Broker(cluster[node].port, cluster[node].http), "t") for node in (1, 2))
        t.produce(1)
        assert cluster[2].stop() == 0
        t.produce(8)
        t.await_offset(HIGHEST_REMOTE, 7)
        wait_for("the check of the objects", lambda: t.status()["copiedEndOffset"] == 8)
        yield cluster, store, t, follower


def await_local_start(replica: Partition, offset: int) -> None:
    wait_for(f"the local log to start at {offset}", lambda: replica.status().get("localStartOffset") == offset)


@contextlib.contextmanager
def follower_that_starts_inside_a_copy() -> Iterator[tuple[Cluster, Store, Partition, Partition]]:
    """The first copy is [0, 8). The follower has deleted its segment [0, 4), and is stopped. The leader has all 17 records."""
    with follower_without_the_upload({"internal.segment.bytes": 2100}) as (cluster, store, t, follower):
        t.broker.configure("t", {"internal.segment.bytes": TIERED["internal.segment.bytes"]})
        cluster[2].start()
        cluster.wait_in_sync()
        t.produce(8)
        wait_for("the follower's comparison", lambda: follower.status().get("copiedEndOffset") == 16)
        t.broker.configure("t", {"local.retention.bytes": 13 * 250})
        await_local_start(follower, 4)
        assert cluster[2].stop() == 0
        yield cluster, store, t, follower


def a_restarted_replica_replaces_a_broken_copy_that_a_follower_reports() -> None:
    with follower_that_starts_inside_a_copy() as (cluster, store, t, follower):
        lose(store, 0, ".rsm-manifest")
        cluster[2].start()
        follower.await_problem("only this segment may have the offsets 0 to 3")
        cluster.wait_in_sync()
        assert cluster[1].stop() == 0
        cluster[1].start()
        cluster.wait_in_sync()
        t.await_problem("with `dohle cluster elect`")
        check_dohle("cluster", "elect", "t", 0, "-b", f"127.0.0.1:{cluster[1].port}")
        wait_for("the new copy", lambda: keys_of(store, 0, ".rsm-manifest"))
        t.broker.configure("t", DELETE_LOCAL)
        for replica in (t, follower):
            await_local_start(replica, 16)
        t.verify(0, 17)


def a_follower_names_the_offsets_that_only_a_broken_copy_has() -> None:
    with follower_that_starts_inside_a_copy() as (cluster, store, t, follower):
        t.broker.configure("t", DELETE_LOCAL)
        t.await_offset(LOCAL_START, 16)
        lose(store, 0, ".indexes")
        cluster[2].start()
        follower.await_problem("only this segment may have the offsets 0 to 3")
        rounds.wait(cluster[2], rounds.TIERING)  # The other copies pass their checks.
        assert "in remote storage again" not in cluster[2].output(100000).partition("only this segment")[2]
        assert "delete the segment's .log object" not in cluster[2].output(100000)

        command = re.search(r"`dohle (topic delete-records .*?)`", follower.status()["copyProblem"])
        assert command
        cluster.wait_in_sync()
        check_dohle(*shlex.split(command[1]), "--yes", "-b", f"127.0.0.1:{cluster[1].port}")
        follower.await_problem("make this broker the leader")
        check_dohle("cluster", "rebalance", "--topic", "t", "--partition", 0, "--to", "2,1", "-b", f"127.0.0.1:{cluster[1].port}")
        await_local_start(follower, 16)
        assert follower.read(4) == [(offset, t.value(offset)) for offset in range(4, 17)]


def a_follower_must_lead_before_a_broken_copy_is_given_up() -> None:
    """The leader has found the copy earlier, and would not notice that its log object is deleted."""
    with follower_without_the_upload({}) as (cluster, store, t, follower):
        log, = keys_of(store, 0, ".log")
        lose(store, 0, ".rsm-manifest")
        cluster[2].start()
        follower.await_problem("make this broker the leader")
        assert "delete the segment's .log object" not in cluster[2].output(100000)
        cluster.wait_in_sync()
        check_dohle("cluster", "rebalance", "--topic", "t", "--partition", 0, "--to", "2,1", "-b", f"127.0.0.1:{cluster[1].port}")
        follower.await_problem("delete the segment's .log object")
        store.delete(log)
        t.broker.configure("t", DELETE_LOCAL)
        for replica in (t, follower):
            await_local_start(replica, 8)
        assert follower.read(0) == [(offset, t.value(offset)) for offset in range(9)]


def a_verified_copy_is_replaced_after_delete_records() -> None:
    with stopped_server() as (s, t):
        s.node.start(120)
        assert t.delete_records(1) == 0
        assert s.node.stop(120) == 0
        lose(s.store, 0, ".rsm-manifest")
        s.node.start(120)
        s.configure("t", DELETE_LOCAL)
        t.await_offset(LOCAL_START, 8)
        t.verify(1, 9)


def several_verified_copies_are_replaced() -> None:
    with server() as s:
        t = s.topic(configs=KEEP_LOCAL, records=17)
        await_verified(s, 16)
        assert s.node.stop(120) == 0
        for base in (0, 4, 8, 12):
            lose(s.store, base, ".rsm-manifest")
        s.node.start(120)
        s.configure("t", DELETE_LOCAL)
        t.await_offset(LOCAL_START, 16)
        t.verify(0, 17)


def a_copy_that_is_lost_after_its_check_is_made_again() -> None:
    """The broker is not restarted between the loss and the local retention."""
    with server({"dohle.shards": 8}, dirs=2) as s:
        t = s.topic(configs=KEEP_LOCAL, records=13)
        wait_for("the check of the objects", lambda: t.status()["copiedEndOffset"] == 12)
        lose(s.store, 4, ".log")
        lose(s.store, 8, ".indexes")
        s.configure("t", DELETE_LOCAL)
        t.await_offset(LOCAL_START, 12)
        assert len(keys_of(s.store, 4, ".log")) == 1
        t.verify(0, 13)


def a_follower_keeps_the_segment_of_a_copy_that_is_lost_after_its_check() -> None:
    with follower_without_the_upload({}) as (cluster, store, t, follower):
        cluster[2].start()
        wait_for("the follower's comparison", lambda: follower.status().get("copiedEndOffset") == 8)
        cluster.wait_in_sync()
        lose(store, 4, ".log")
        t.broker.configure("t", DELETE_LOCAL)
        await_local_start(follower, 8)
        assert keys_of(store, 4, ".log")
        t.verify(0, 9)


def a_truncated_manifest_keeps_its_segment(extra: dict[str, object] | None = None) -> None:
    with server(extra) as s:
        t = s.topic(configs=KEEP_LOCAL, records=9)
        await_verified(s, 8)
        manifest, = keys_of(s.store, 4, ".rsm-manifest")
        s.store.write(manifest, s.store.read(manifest)[:10])
        s.configure("t", DELETE_LOCAL)
        wait_for("the warning", lambda: "it is corrupt" in s.node.said() or t.offset(LOCAL_START) > 4)
        wait_for("the local retention", lambda: t.offset(LOCAL_START) >= 4)
        time.sleep(1)  # Longer than the cache keeps a failure.
        rounds.wait_for_tiered_storage(s)
        assert t.offset(LOCAL_START) == 4 and "could verify a segment in remote storage again" not in s.node.said()
        s.store.delete(manifest)
        t.await_offset(LOCAL_START, 8)
        t.verify(0, 9)


def a_truncated_manifest_that_is_cached_keeps_its_segment() -> None:
    """The first check of a compressed copy reads the manifest."""
    a_truncated_manifest_keeps_its_segment({"rsm.config.compression.enabled": "true"})


def local_retention_waits_for_the_store() -> None:
    with server(default_store=mock_store) as s:
        t = s.topic(configs=KEEP_LOCAL, records=9)
        await_verified(s, 8)
        with s.store.down():
            s.configure("t", DELETE_LOCAL)
            wait_for("the check of the objects", lambda: "could not verify a segment" in s.node.said() or t.offset(LOCAL_START) > 0)
            assert t.offset(LOCAL_START) == 0 and t.status()["copiedEndOffset"] == 8
        t.await_offset(LOCAL_START, 8)
        wait_for("the end of the failure", lambda: not t.status()["failing"])


def local_retention_waits_while_reads_are_denied() -> None:
    with server({"dohle.shards": 8}, dirs=2, default_store=mock_store) as s:
        assert isinstance(s.store, MockBucket)
        t = s.topic(configs=KEEP_LOCAL, records=9)
        wait_for("the copies", lambda: t.status()["copiedEndOffset"] == 8)
        s.store.mock.denied.add("GetObject")
        s.configure("t", DELETE_LOCAL)
        wait_for("the check of the objects", lambda: "could not verify a segment" in s.node.said() or t.offset(LOCAL_START) > 0)
        assert t.offset(LOCAL_START) == 0
        s.store.mock.denied.clear()
        t.await_offset(LOCAL_START, 8)
        t.verify(0, 9)


def new_key_pair(directory: Path) -> dict[str, object]:
    """Every pair has the same id."""
    directory.mkdir()
    private, public, prefix = directory / "private.pem", directory / "public.pem", "rsm.config.encryption."
    subprocess.run(["openssl", "genrsa", "-out", private, "2048"], check=True, capture_output=True)
    subprocess.run(["openssl", "rsa", "-in", private, "-pubout", "-out", public], check=True, capture_output=True)
    return {prefix + "enabled": "true", prefix + "key.pair.id": "k", prefix + "key.pairs": "k",
            prefix + "key.pairs.k.public.key.file": public, prefix + "key.pairs.k.private.key.file": private}


def a_wrong_key_pair_replaces_no_copy() -> None:
    with tempfile.TemporaryDirectory() as directory:
        right, wrong = (new_key_pair(Path(directory, name)) for name in ("right", "wrong"))
        with stopped_server(right) as (s, t):
            objects = s.store.objects("t")
            s.node.settings |= wrong
            s.node.start(120)
            s.configure("t", DELETE_LOCAL)
            t.await_problem("correct the key pair")
            rounds.wait_for_tiered_storage(s)
            assert t.offset(LOCAL_START) == 0 and s.node.stop(120) == 0
            s.node.settings |= right
            s.node.start(120)
            t.await_offset(LOCAL_START, 8)
            t.verify(0, 9)
            assert sorted(s.store.objects("t")) == sorted(objects)


def a_broker_without_the_key_pair_keeps_its_segments() -> None:
    """It cannot read the manifest, and so cannot tell that the log object is truncated."""
    with tempfile.TemporaryDirectory() as directory:
        right = new_key_pair(Path(directory, "right"))
        other = {name.replace("pairs.k.", "pairs.j."): "j" if value == "k" else value for name, value in new_key_pair(Path(directory, "other")).items()}
        with stopped_server(right) as (s, t):
            log, = keys_of(s.store, 0, ".log")
            s.store.write(log, s.store.read(log)[:100])
            before = s.node.settings
            s.node.settings = {name: value for name, value in before.items() if name not in right} | other
            s.node.start(120)
            s.configure("t", DELETE_LOCAL)
            wait_for("the warning", lambda: "correct the key pair" in s.node.said() or t.offset(LOCAL_START) > 0)
            assert t.offset(LOCAL_START) == 0 and s.node.stop(120) == 0
            s.node.settings = before
            s.node.start(120)
            t.await_offset(LOCAL_START, 8)
            t.verify(0, 9)


def a_static_page_is_not_taken_for_a_lost_object() -> None:
    with stopped_server(default_store=mock_store) as (s, t):
        assert isinstance(s.store, MockBucket)
        lose(s.store, 0, ".log")
        with s.store.hung(r"^GET \S+\.log ") as reached:
            s.node.start(120)
            wait_for("the check of the objects", reached.is_set)
            s.store.mock.inject("GetObject", "static page")
        wait_for("the new copy", lambda: keys_of(s.store, 0, ".log"))
        s.configure("t", DELETE_LOCAL)
        t.await_offset(LOCAL_START, 8)
        t.verify(0, 9)


@contextlib.contextmanager
def restored_without_old_logs(*sizes: int) -> Iterator[tuple[Server, Partition, dict[str, bytes]]]:
    """Before the restore, batches of those sizes were copied. Also yields the log objects of those copies, which the store has lost."""
    lost: dict[str, bytes] = {}

    def write_old(t: Partition) -> int:
        end = send_sized(t, b"o", *sizes)
        t.await_offset(LOCAL_START, end)
        store = t.broker.store
        lost.update({key: store.read(key) for key in keys_of(store, 4, ".log")})
        lose(store, 4, ".log")
        return end

    with selected(mock_store), server_after_a_restore(write_old) as (s, t):
        yield s, t, lost


def reads_avoid_a_longer_copy_that_is_lost() -> None:
    """The old copy is [4, 12), and the new one is [4, 8). After a restart, the broker does not know which is lost."""
    with restored_without_old_logs(*[40] * 7, 900) as (s, t, _):
        t.await_offset(LOCAL_START, send_sized(t, b"n", *[180] * 4))
        for _ in range(2):
            assert t.fetch(5)["ErrorCode"] != -1 and [value[:1] for _, value in t.read(5)] == [b"n"] * 4
            assert s.node.stop(120) == 0
            s.node.start(120)


def an_old_copy_whose_object_returns_is_compared() -> None:
    with restored_without_old_logs(*[40] * 7, 900) as (s, t, lost):
        s.configure("t", KEEP_LOCAL)
        send_sized(t, b"n", *[180] * 4)
        await_verified(s, 8)
        for key, data in lost.items():
            s.store.write(key, data)
        wait_for("the warning", lambda: "remote storage has other records" in s.node.said())
        s.configure("t", DELETE_LOCAL)
        await_kept(s, t)


def an_old_copy_whose_object_returns_during_the_new_upload_stays() -> None:
    with restored_without_old_logs(*[180] * 4) as (s, t, lost):
        (key, data), = lost.items()
        with s.store.hung(r"^PUT \S+\.log ") as reached:
            send_sized(t, b"n", *[180] * 4)
            wait_for("the upload", reached.is_set)
            s.store.write(key, data)
        wait_for("the warning", lambda: "remote storage has other records" in s.node.said() or key not in s.store.keys())
        rounds.wait_for_tiered_storage(s)
        assert key in s.store.keys() and [value[:1] for _, value in t.read(5)] == [b"n"] * 4


def a_copy_with_a_corrupt_manifest_is_replaced_once_that_is_deleted() -> None:
    with stopped_server({"rsm.config.compression.enabled": "true"}) as (s, t):
        manifest, = keys_of(s.store, 0, ".rsm-manifest")
        s.store.write(manifest, b"{")
        s.node.start(120)
        s.configure("t", DELETE_LOCAL)
        t.await_problem("correct the key pair")
        s.store.delete(manifest)
        t.await_offset(LOCAL_START, 8)
        t.verify(0, 9)


def the_page_of_a_proxy_is_not_taken_for_a_truncated_object() -> None:
    with stopped_server(default_store=mock_store) as (s, t):
        assert isinstance(s.store, MockBucket)
        objects = s.store.objects("t")
        with s.store.hung(r"^GET \S+\.log ") as reached:
            s.node.start(120)
            wait_for("the check of the objects", reached.is_set)
            s.store.mock.inject("GetObject", "web page", "web page")
        s.configure("t", DELETE_LOCAL)
        t.await_offset(LOCAL_START, 8)
        assert sorted(s.store.objects("t")) == sorted(objects) and not s.store.mock.faults["GetObject"]


def an_incomplete_copy_does_not_stop_other_checks_and_copies() -> None:
    with stopped_server() as (s, t):
        verified_file(s).unlink()
        manifest, = keys_of(s.store, 0, ".rsm-manifest")
        saved = s.store.read(manifest)
        s.store.delete(manifest)
        lose(s.store, 4, ".log")
        s.node.start(120)
        s.configure("t", DELETE_LOCAL)
        wait_for("new copies of both segments", lambda: keys_of(s.store, 4, ".log") and keys_of(s.store, 0, ".rsm-manifest"))
        rounds.wait_for_tiered_storage(s)
        assert t.offset(LOCAL_START) == 0 and len(keys_of(s.store, 0, ".log")) == 2
        s.store.write(manifest, saved)
        t.await_offset(LOCAL_START, 8)
        t.verify(0, 9)


def recording_a_new_retention_does_not_end_a_failed_verification() -> None:
    with stopped_server() as (s, t):
        s.node.start(120)
        s.configure("t", {"remote.log.copy.disable": "true", "local.retention.bytes": -2, "local.retention.ms": -2})
        assert s.node.stop(120) == 0
        lose(s.store, 4, ".rsm-manifest")
        s.node.start(120)
        t.await_problem("it is missing or truncated")
        records = len(s.remote_metadata())
        s.configure("t", {"retention.ms": 10**9})
        wait_for("the record of the retention", lambda: len(s.remote_metadata()) > records)
        rounds.wait(s, rounds.TIERING)
        assert "could verify a segment in remote storage again" not in s.node.said().partition("it is missing or truncated")[2]


def replaced_if_truncated(name: str, extra: dict[str, object]) -> Callable[[], None]:
    def test() -> None:
        with stopped_server(extra) as (s, t):
            log, = keys_of(s.store, 0, ".log")
            s.store.write(log, s.store.read(log)[:-1])
            s.node.start(120)
            s.configure("t", DELETE_LOCAL)
            t.await_offset(LOCAL_START, 8)
            t.verify(0, 9)
            wait_for("the deletion of the truncated copy", lambda: log not in s.store.keys())
            assert s.metric('remote_removals_total{reason="duplicate"}') == 1
    test.__name__ = name
    return test


@contextlib.contextmanager
def restored_during_an_upload(suffix: str, old: bytes = b"oooo", timestamp: int | None = None) -> Iterator[tuple[Server, Partition]]:
    """The node is killed before it uploads that object of [4, 8). It is restored from an older backup, and copies other records."""
    with server(default_store=mock_store) as s, tempfile.TemporaryDirectory() as backup:
        t, directory = s.topic(records=5), Path(s.node.directory)
        t.await_offset(LOCAL_START, 4)
        assert s.node.stop(120) == 0
        shutil.copytree(directory, backup, dirs_exist_ok=True, ignore=shutil.ignore_patterns(f"{METADATA}-*", ".*", "*.sock"))
        s.node.start(120)
        with s.store.hung(rf"^PUT \S+{re.escape(suffix)} ") as reached:
            send_letters(t, old, timestamp or now_ms())
            wait_for("the upload", reached.is_set)
            s.node.kill()
        for name in ("t-0", "__cluster_metadata-0"):
            shutil.rmtree(directory / name)
        shutil.copytree(backup, directory, dirs_exist_ok=True)
        s.node.start(120)
        send_letters(t, b"n" * 8, timestamp or now_ms() + 1)
        t.await_offset(LOCAL_START, 12)
        yield s, t


def an_unfinished_copy_from_before_a_restore_stays_until_retention() -> None:
    with restored_during_an_upload(".rsm-manifest") as (s, t):
        def old_logs() -> list[str]:
            return [key for key in keys_of(s.store, 4, ".log") if b"o" * 100 in s.store.read(key)]

        wait_for("the decision", lambda: "keeping the unfinished remote segment" in s.node.said() or DELETE_FINISHED in s.states()[1])
        rounds.wait_for_tiered_storage(s)
        assert old_logs() and s.states()[1] == [COPY_STARTED] and not t.status()["failing"]
        assert [value[:1] for _, value in t.read(5)] == [b"n"] * 8
        assert t.delete_records(8) == 0
        s.await_stored([8])
        assert t.offset(EARLIEST) == 8


def an_unfinished_copy_that_differs_only_in_an_earlier_batch_stays() -> None:
    """The new copy has the same offsets, size, timestamps and last batch."""
    with restored_during_an_upload(".rsm-manifest", b"onnn", now_ms()) as (s, _):
        wait_for("the decision", lambda: "keeping the unfinished remote segment" in s.node.said() or DELETE_FINISHED in s.states()[1])
        rounds.wait(s, rounds.TIERING)
        assert any(b"o" * 100 in s.store.read(key) for key in keys_of(s.store, 4, ".log")) and s.states()[1] == [COPY_STARTED]


def an_unfinished_copy_without_a_log_object_is_deleted() -> None:
    with restored_during_an_upload(".log") as (s, _):
        wait_for("the deletion", lambda: {states[-1] for states in s.states()} == {COPY_FINISHED, DELETE_FINISHED})


CASES = (
    a_follower_names_the_offsets_that_only_a_broken_copy_has, a_follower_must_lead_before_a_broken_copy_is_given_up,
    a_verified_copy_is_replaced_after_delete_records, an_incomplete_copy_does_not_stop_other_checks_and_copies,
    a_restarted_replica_replaces_a_broken_copy_that_a_follower_reports, several_verified_copies_are_replaced, a_wrong_key_pair_replaces_no_copy,
    a_copy_with_a_corrupt_manifest_is_replaced_once_that_is_deleted, the_page_of_a_proxy_is_not_taken_for_a_truncated_object,
    recording_a_new_retention_does_not_end_a_failed_verification, a_copy_that_is_lost_after_its_check_is_made_again,
    a_follower_keeps_the_segment_of_a_copy_that_is_lost_after_its_check, local_retention_waits_for_the_store,
    local_retention_waits_while_reads_are_denied,
    a_broker_without_the_key_pair_keeps_its_segments, a_static_page_is_not_taken_for_a_lost_object, reads_avoid_a_longer_copy_that_is_lost,
    an_old_copy_whose_object_returns_is_compared, an_old_copy_whose_object_returns_during_the_new_upload_stays, a_truncated_manifest_keeps_its_segment,
    a_truncated_manifest_that_is_cached_keeps_its_segment,
    replaced_if_truncated("a_truncated_copy_is_replaced", {}),
    replaced_if_truncated("a_truncated_compressed_copy_is_replaced", {"rsm.config.compression.enabled": "true"}),
    an_unfinished_copy_from_before_a_restore_stays_until_retention, an_unfinished_copy_without_a_log_object_is_deleted,
    an_unfinished_copy_that_differs_only_in_an_earlier_batch_stays)
