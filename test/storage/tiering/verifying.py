"""A local segment is deleted only if its copies have the same records."""
import contextlib
import json
import os
import shutil
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import batches
import kmsg
import rounds
from dohle import check_dohle
from nodes import Cluster, wait_for
from tier_stores import Hold, MockBucket, Store, mock_store, new_store
from tiered_node import Server, server
from tiering import (
    BATCH_BYTES,
    EARLIEST,
    HIGHEST_REMOTE,
    LOCAL_START,
    METADATA,
    TIERED,
    Broker,
    Partition,
    now_ms,
    settings,
    values_of,
)

HOUR_MS = 3600000
KEEP_LOCAL = {"local.retention.bytes": 1 << 30}


@contextlib.contextmanager
def server_after_a_restore(write_old: Callable[[Partition], int]) -> Iterator[tuple[Server, Partition]]:
    """The backup has the offsets 0 to 4, and the restored controller uses the same leader epoch again.

    `write_old` writes the records that the backup lacks, and returns the offset up to which they are copied."""
    with server() as s, tempfile.TemporaryDirectory() as backup:
        t, directory = s.topic(records=5), Path(s.node.directory)
        t.await_offset(LOCAL_START, 4)
        assert s.node.stop(120) == 0
        shutil.copytree(directory, backup, dirs_exist_ok=True, ignore=shutil.ignore_patterns(f"{METADATA}-*", ".*", "*.sock"))
        s.node.start(120)
        t.await_offset(LOCAL_START, write_old(t))
        assert s.node.stop(120) == 0
        for name in ("t-0", "__cluster_metadata-0"):
            shutil.rmtree(directory / name)
        shutil.copytree(backup, directory, dirs_exist_ok=True)
        s.node.start(120)
        yield s, t


@contextlib.contextmanager
def restored_server(old_end: int = 13, same: tuple[int, ...] = ()) -> Iterator[tuple[Server, Partition]]:
    """The new records have the same sizes and timestamps as the old ones, and at the offsets in `same` also the same values.

    The node is stopped, and has kept the new records whatever it thought of the old copies."""
    timestamp = now_ms()

    def fill(t: Partition, letter: bytes, end: int) -> int:
        for offset in range(5, end):
            t.send(batches.batch(values=[(b"n" if offset in same else letter) * len(t.value(offset))], first_ms=timestamp))
        return end - 1

    with server_after_a_restore(lambda t: fill(t, b"o", old_end)) as (s, t):
        fill(t, b"n", 13)
        wait_for("the warning", lambda: "keeping the local segments from offset 4 on" in s.node.said())
        assert [value[:1] for _, value in t.read(5)] == [b"n"] * 8
        t.await_offset(HIGHEST_REMOTE, 11)
        assert s.node.stop(120) == 0
        yield s, t


def send_sized(t: Partition, letter: bytes, *sizes: int) -> int:
    """One batch of each size. Returns the last offset."""
    return [t.send(batches.batch(values=[letter * size], first_ms=now_ms())) for size in sizes][-1]


def await_kept(s: Server, t: Partition) -> None:
    wait_for("the warning", lambda: "keeping the local segments" in s.node.said() or t.offset(LOCAL_START) > 4)
    rounds.wait_for_tiered_storage(s)
    assert t.offset(LOCAL_START) == 4


def a_stale_copy_that_starts_inside_a_new_one_is_compared() -> None:
    """The stale copies are [4, 6) and [6, 14). The leader copies [4, 8)."""
    with server_after_a_restore(lambda t: send_sized(t, b"o", 700, 100, *[40] * 7, 900)) as (s, t):
        with s.store.down():
            send_sized(t, b"n", *[180] * 4)
        await_kept(s, t)


def a_stale_copy_that_is_longer_than_the_log_is_compared() -> None:
    """The stale copy is [4, 12). The log ends at 8, so its own copy reaches as far, but only until the next record."""
    with server_after_a_restore(lambda t: send_sized(t, b"o", *[40] * 7, 900)) as (s, t):
        send_sized(t, b"n", *[180] * 3)
        s.configure("t", {"local.retention.ms": 500})
        await_kept(s, t)


def a_stale_copy_whose_records_are_written_again_is_compared() -> None:
    """Its last batch is the same as the local one, and the operator restores its metadata while the broker is running."""
    with restored_server(same=(7,)) as (s, t):
        s.node.start(120)
        backup = [value for _, value in Partition(s, METADATA).read(0)]
        s.delete(METADATA)
        t.await_problem("no record of the offsets 0 to 3")
        Partition(s, METADATA).send(batches.batch(values=backup, first_ms=now_ms()))
        wait_for("the segments to be known again", lambda: t.status()["remoteSegments"] >= 3 and t.status()["copiedEndOffset"] > 4)
        rounds.wait_for_tiered_storage(s)
        assert t.status()["copiedEndOffset"] == 5 and [value[:1] for _, value in t.read(5)] == [b"n"] * 8


def batches_after_a_corrupt_header_are_compared() -> None:
    """One stale batch has the offsets 5 to 8. Of the four local batches there, only the first is corrupt."""
    def write_old(t: Partition) -> int:
        t.send(batches.batch(values=[b"o" * 40] * 4, first_ms=now_ms()))
        return send_sized(t, b"o", 900)

    with server_after_a_restore(write_old) as (s, t):
        s.configure("t", {"index.interval.bytes": 1})
        send_sized(t, b"n", 40, 40, 40, 40, 900)
        await_kept(s, t)
        assert s.node.stop(120) == 0
        with (Path(s.node.directory) / f"t-0/{4:020}.log").open("r+b") as segment:
            segment.seek(BATCH_BYTES + 16)
            segment.write(b"\x09")
        warnings = s.node.said().count("keeping the local segments")
        s.node.start(120)
        wait_for("the warning", lambda: s.node.said().count("keeping the local segments") > warnings or t.offset(LOCAL_START) > 4)
        await_kept(s, t)


@contextlib.contextmanager
def server_with_a_damaged_copy() -> Iterator[tuple[Server, Partition, str, bytes]]:
    """Also yields the object's key and its former contents."""
    with server() as s:
        t = s.topic(configs=KEEP_LOCAL, records=5)
        await_verified(s, 4)
        assert s.node.stop(120) == 0
        verified_file(s).unlink()
        (key,) = (key for key in s.store.objects("t") if key.endswith(".log"))
        intact = s.store.read(key)
        s.store.write(key, intact[:400] + bytes([intact[400] ^ 1]) + intact[401:])
        s.node.start(120)
        s.configure("t", {"local.retention.bytes": 1})
        wait_for("the warning", lambda: "because this broker cannot read the remote segment" in s.node.said())
        assert t.offset(LOCAL_START) == 0
        t.await_problem("a remote segment is unreadable or has other records")
        yield s, t, key, intact
        t.await_offset(LOCAL_START, 4)
        wait_for("the end of the problem", lambda: not t.status()["failing"])
        t.verify(0, 5)


def a_damaged_copy_keeps_its_segment_until_it_is_restored() -> None:
    with server_with_a_damaged_copy() as (s, _, key, intact):
        s.store.write(key, intact)


def a_damaged_copy_that_is_deleted_is_uploaded_again() -> None:
    with server_with_a_damaged_copy() as (s, _, key, _):
        s.store.delete(key)
        assert s.node.stop(120) == 0
        s.node.start(120)


def a_damaged_copy_whose_records_are_written_again_keeps_its_segment() -> None:
    with server_with_a_damaged_copy() as (s, t, key, intact):
        s.configure("t", KEEP_LOCAL | {"remote.copy.lag.bytes": 1 << 29, "remote.copy.lag.ms": HOUR_MS})
        backup = [value for _, value in Partition(s, METADATA).read(0)]
        s.delete(METADATA)
        wait_for("the empty metadata topic", lambda: t.status()["remoteSegments"] == 0 and Partition(s, METADATA).read(0) == [])
        rounds.wait(s, rounds.TIERING)
        Partition(s, METADATA).send(batches.batch(values=backup, first_ms=now_ms()))
        wait_for("the segment to be known again", lambda: t.status()["remoteSegments"] == 1)
        s.configure("t", {"local.retention.bytes": 1, "remote.copy.lag.bytes": 0, "remote.copy.lag.ms": 0})
        rounds.wait_for_tiered_storage(s)
        assert t.offset(LOCAL_START) == 0
        s.store.write(key, intact)


def verified_file(s: Server) -> Path:
    return Path(s.node.directory) / "t-0/dohle-verified-offset"


def await_verified(s: Server, end: int) -> None:
    wait_for("the verified offset", lambda: verified_file(s).exists() and verified_file(s).read_text().split()[:1] == [str(end)])


def start_and_await_kept(s: Server, t: Partition, reason: str) -> None:
    warning = f"keeping the local segments from offset 4 on, because {reason}"
    before = s.node.said().count(warning)
    s.node.start(120)
    wait_for("the warning", lambda: s.node.said().count(warning) > before or t.offset(LOCAL_START) > 4)
    rounds.wait_for_tiered_storage(s)
    assert [value[:1] for _, value in t.read(5)] == [b"n"] * 8


def a_segment_from_before_a_restore_is_no_copy_of_new_records() -> None:
    """Not even if the clock was set back, so that the new segments seem older than the copies."""
    with restored_server() as (s, t):
        for segment in Path(s.node.directory).glob("t-0/*.log"):
            os.utime(segment, (time.time() - 3600,) * 2)
        start_and_await_kept(s, t, "remote storage has other records")


def a_single_differing_batch_keeps_its_segment() -> None:
    """The last batches of both segments have the same bytes as before the restore."""
    with restored_server(same=(5, 7, 8, 9, 10, 11, 12)) as (s, t):
        start_and_await_kept(s, t, "remote storage has other records")


def an_invalid_verified_offset_is_replaced() -> None:
    """An offset beyond the log end offset must not come to cover new records."""
    with server() as s:
        t = s.topic(configs=KEEP_LOCAL, records=5)
        for text in ("-1 0 0\n", "four", "", "4\n"):
            await_verified(s, 4)
            assert s.node.stop(120) == 0
            verified_file(s).write_text(text)
            s.node.start(120)
            t.verify(0, 5)
        await_verified(s, 4)
        assert s.node.stop(120) == 0
        verified_file(s).write_text("13 0 0\n")
        with s.store.down():  # Otherwise the node verifies the copy again, and writes a new file.
            s.node.start(120)
            t.verify(0, 5)
            rounds.wait(s, rounds.TIERING)
            assert not verified_file(s).exists()
        t.produce(4)
        await_verified(s, 8)


def a_verified_offset_of_replaced_records_is_ignored() -> None:
    """Kafka and earlier releases leave the file as it is when they truncate the log and append other records. The last batch is the same."""
    old_file, timestamp = [], now_ms()

    def write_old(t: Partition) -> int:
        t.broker.configure("t", KEEP_LOCAL)
        send_letters(t, b"oooooono", timestamp)
        await_verified(t.broker, 12)
        old_file.append(verified_file(t.broker).read_bytes())
        t.broker.configure("t", {"local.retention.bytes": 1})
        return 12

    with server_after_a_restore(write_old) as (s, t):
        send_letters(t, b"n" * 8, timestamp)
        await_kept(s, t)
        assert s.node.stop(120) == 0
        verified_file(s).write_bytes(old_file[0])
        start_and_await_kept(s, t, "remote storage has other records")


def send_letters(t: Partition, letters: bytes, timestamp: int) -> None:
    """One batch for each letter. Equal letters at equal offsets give equal batches."""
    for letter in letters:
        t.send(batches.batch(values=[bytes([letter]) * 180], first_ms=timestamp))


@contextlib.contextmanager
def server_after_a_whole_restore(write_old: Callable[[Partition], int]) -> Iterator[tuple[Server, Partition, list[bytes], set[str]]]:
    """As server_after_a_restore(), but the metadata topic is restored too. Also yields the old copies' metadata records and keys."""
    with server() as s, tempfile.TemporaryDirectory() as backup:
        t, directory = s.topic(records=5), Path(s.node.directory)
        t.await_offset(LOCAL_START, 4)
        assert s.node.stop(120) == 0
        shutil.copytree(directory, backup, dirs_exist_ok=True, ignore=shutil.ignore_patterns(".*", "*.sock"))
        known = set(s.store.objects("t"))
        s.node.start(120)
        t.await_offset(LOCAL_START, write_old(t))
        records = [value for _, value in Partition(s, METADATA).read(0)]
        assert s.node.stop(120) == 0
        keys = set(s.store.objects("t")) - known
        for folder in ("t-0", "__cluster_metadata-0", f"{METADATA}-0"):
            shutil.rmtree(directory / folder)
        shutil.copytree(backup, directory, dirs_exist_ok=True)
        s.node.start(120)
        yield s, t, records, keys


@contextlib.contextmanager
def server_with_forgotten_copies(new_ahead_ms: int = 0) -> Iterator[tuple[Server, Partition, list[bytes], set[str]]]:
    """The whole node is restored, and its new records are uploaded and verified."""
    with server_after_a_whole_restore(lambda t: send_sized(t, b"o", *[180] * 8)) as (s, t, records, keys):
        s.configure("t", KEEP_LOCAL)
        send_letters(t, b"n" * 8, now_ms() + new_ahead_ms)
        await_verified(s, 12)
        yield s, t, records, keys


def a_late_copy_without_objects_does_not_stop_local_retention() -> None:
    with server_with_forgotten_copies() as (s, t, records, keys):
        for key in keys:
            s.store.delete(key)
        Partition(s, METADATA).send(batches.batch(values=records, first_ms=now_ms()))
        rounds.wait(s, rounds.TIERING)
        s.configure("t", {"local.retention.bytes": 1})
        t.await_offset(LOCAL_START, 12)
        wait_for("the old copies to be deleted", lambda: t.status()["remoteSegments"] == 3)
        assert [value[:1] for _, value in t.read(5)] == [b"n"] * 8


def a_late_copy_without_its_manifest_keeps_its_records() -> None:
    """Its log object is the only copy of the old records. The operator gives them up by deleting that object."""
    with server_with_forgotten_copies() as (s, t, records, keys):
        logs = {key for key in keys if key.endswith(".log")}
        for key in keys - logs:
            s.store.delete(key)
        Partition(s, METADATA).send(batches.batch(values=records, first_ms=now_ms()))
        wait_for("the check of the objects", lambda: "could not verify a segment" in s.node.said())
        s.configure("t", {"local.retention.bytes": 1})
        await_kept(s, t)
        assert logs and logs <= set(s.store.objects("t"))
        for key in logs:
            s.store.delete(key)
        t.await_offset(LOCAL_START, 12)


def a_stale_copy_without_its_manifest_is_not_replaced() -> None:
    with restored_server() as (s, t):
        logs = {key for key in s.store.objects("t") if key.endswith(".log") and b"o" * 100 in s.store.read(key)}
        for key in logs:
            s.store.delete(key.removesuffix(".log") + ".rsm-manifest")
        s.node.start(120)
        wait_for("the check of the objects", lambda: "could not verify a segment" in s.node.said())
        rounds.wait_for_tiered_storage(s)
        assert logs and logs <= set(s.store.objects("t")) and t.offset(LOCAL_START) == 4
        for key in logs:
            s.store.delete(key)
        t.await_offset(LOCAL_START, 12)
        assert [value[:1] for _, value in t.read(5)] == [b"n"] * 8


def kept_with_a_late_copy(name: str, *, new_topic: bool, restart: bool) -> Callable[[], None]:
    """An operator writes the metadata of the old copies again."""
    def test() -> None:
        with server_with_forgotten_copies() as (s, t, records, _):
            verified = verified_file(s).read_bytes()
            if new_topic:
                s.delete(METADATA)
                t.await_problem("no record of the offsets 0 to 3")
            Partition(s, METADATA).send(batches.batch(values=records, first_ms=now_ms()))
            wait_for("the old copies", lambda: t.status()["remoteSegments"] == (3 if new_topic else 5))
            if restart:  # As if the broker had been down when the records were written.
                assert s.node.stop(120) == 0
                verified_file(s).write_bytes(verified)
                s.node.start(120)
            s.configure("t", {"local.retention.bytes": 1})
            await_kept(s, t)
            assert [value[:1] for _, value in t.read(5)] == [b"n"] * 8
    test.__name__ = f"a_copy_that_appears_below_the_verified_offset_is_compared_{name}"
    return test


LATE_COPY_CASES = (
    kept_with_a_late_copy("at_once", new_topic=False, restart=False),
    kept_with_a_late_copy("after_a_restart", new_topic=False, restart=True),
    kept_with_a_late_copy("in_a_new_topic", new_topic=True, restart=False),
    kept_with_a_late_copy("in_a_new_topic_after_a_restart", new_topic=True, restart=True),
)


def with_event_time(record: bytes, shift_ms: int) -> bytes:
    """The metadata record, as a broker whose clock is ahead would have written it."""
    name = ("RemoteLogSegmentMetadataRecord", "RemoteLogSegmentMetadataUpdateRecord")[record[1]]
    event_ms = kmsg.decode(name, 0, record[3:])["EventTimestampMs"]
    before, _, after = record.rpartition(event_ms.to_bytes(8, "big"))
    return before + (event_ms + shift_ms).to_bytes(8, "big") + after


def a_stale_copy_does_not_make_new_records_expire() -> None:
    with server_after_a_restore(lambda t: send_sized(t, b"o", *[180] * 4)) as (s, t):
        old_ms = now_ms()
        send_letters(t, b"nnnn", old_ms + HOUR_MS // 2)
        await_kept(s, t)
        for configs in ({"retention.ms": now_ms() - old_ms}, {"retention.bytes": 1}):
            s.configure("t", configs)
            wait_for("the total retention", lambda: t.offset(EARLIEST) >= 4)
            rounds.wait_for_tiered_storage(s)
            assert t.offset(EARLIEST) == 4 and [value[:1] for _, value in t.read(5)] == [b"n"] * 4


def the_size_of_a_stale_copy_does_not_count_for_retention() -> None:
    """The stale copy [4, 8) has 1,000 bytes, and the local segment 457. Without [0, 4), the log would be below retention.bytes."""
    with server_after_a_restore(lambda t: send_sized(t, b"o", *[180] * 4)) as (s, t):
        send_sized(t, b"n", 1, 1, 1, 900)
        await_kept(s, t)
        s.configure("t", {"retention.bytes": 1700})
        rounds.wait(s, rounds.TIERING)
        assert t.offset(EARLIEST) == 0
        s.configure("t", {"retention.bytes": 1400})
        t.await_offset(EARLIEST, 4)


def records_that_differ_from_their_copy_expire_by_their_own_time() -> None:
    with restored_server() as (s, t):
        s.node.start(120)
        s.configure("t", {"retention.ms": 1})
        wait_for("the total retention", lambda: t.offset(EARLIEST) >= 12)


def reads_fail_over_only_to_a_copy_with_the_same_records() -> None:
    """The two copies of [4, 8) have the same records, and those of [8, 12) do not."""
    timestamp = now_ms()

    def write_old(t: Partition) -> int:
        send_letters(t, b"sssooooo", timestamp)
        return 12

    with server_after_a_whole_restore(write_old) as (s, t, records, old_keys):
        send_letters(t, b"sssnnnnn", timestamp)
        t.await_offset(LOCAL_START, 12)
        Partition(s, METADATA).send(batches.batch(values=records, first_ms=now_ms()))
        wait_for("the old copies", lambda: t.status()["remoteSegments"] == 5)
        for key in set(s.store.objects("t")) - old_keys:
            s.store.delete(key)

        def first_result(offset: int) -> Any:
            return wait_for("records or an error", lambda: ((result := t.fetch(offset))["Records"] or result["ErrorCode"]) and result)

        assert first_result(5)["Records"].count(b"s" * 100) == 3
        assert first_result(8)["ErrorCode"] == -1


def reads_prefer_the_later_upload_whatever_the_order_of_the_metadata() -> None:
    with server_with_forgotten_copies() as (s, t, records, _):
        s.configure("t", {"local.retention.bytes": 1})
        t.await_offset(LOCAL_START, 12)
        Partition(s, METADATA).send(batches.batch(values=[with_event_time(record, -HOUR_MS) for record in records], first_ms=now_ms()))
        wait_for("the old copies", lambda: t.status()["remoteSegments"] == 5)
        assert [value[:1] for _, value in t.read(5)] == [b"n"] * 8


def a_stale_copy_from_a_clock_that_was_ahead_does_not_make_new_records_expire() -> None:
    """The local segments are gone. After the restart, the broker no longer knows which copies it has uploaded."""
    with server_with_forgotten_copies(HOUR_MS // 2) as (s, t, records, _):
        s.configure("t", {"local.retention.bytes": 1})
        t.await_offset(LOCAL_START, 12)
        Partition(s, METADATA).send(batches.batch(values=[with_event_time(record, HOUR_MS) for record in records], first_ms=now_ms()))
        wait_for("the old copies", lambda: t.status()["remoteSegments"] == 5)
        values = [value[:1] for _, value in t.read(5)]
        assert s.node.stop(120) == 0
        s.node.start(120)
        s.configure("t", {"retention.ms": 1})
        wait_for("the total retention", lambda: t.offset(EARLIEST) >= 4)
        rounds.wait(s, rounds.TIERING)
        assert t.offset(EARLIEST) == 4 and sum(b"n" * 100 in s.store.read(key) for key in s.store.objects("t")) == 2
        assert values == [b"n"] * 8


def a_larger_stale_copy_from_a_clock_that_was_ahead_does_not_count_for_retention() -> None:
    """The log has 3,250 bytes, of which its first segment has 1,000."""
    with server_with_forgotten_copies() as (s, t, records, _):
        s.configure("t", {"local.retention.bytes": 1})
        t.await_offset(LOCAL_START, 12)
        larger = [record.replace((1000).to_bytes(4, "big"), (9000).to_bytes(4, "big")) for record in records]
        assert larger != records
        Partition(s, METADATA).send(batches.batch(values=[with_event_time(record, HOUR_MS) for record in larger], first_ms=now_ms()))
        wait_for("the old copies", lambda: t.status()["remoteSegments"] == 5)
        assert s.node.stop(120) == 0
        s.node.start(120)
        s.configure("t", {"retention.bytes": 2200})
        wait_for("the total retention", lambda: t.offset(EARLIEST) >= 4)
        rounds.wait(s, rounds.TIERING)
        assert t.offset(EARLIEST) == 4


def a_follower_compares_a_stale_copy_whose_records_are_written_again(clock_ahead_ms: int = 0) -> None:
    """The whole cluster is restored, and the stale copies end with the same batches as the new segments."""
    extra, timestamp = {"rlmm.config.remote.log.metadata.topic.replication.factor": 1}, now_ms()
    with (new_store() as store, Cluster(combined=["dohle"], brokers=["dohle"], settings=settings(store) | extra) as cluster,
          tempfile.TemporaryDirectory() as backup):
        def stop() -> None:
            assert cluster[2].stop() == 0 and cluster[1].stop() == 0

        def start_and_send(letters: bytes) -> None:
            cluster.start()
            cluster.wait_in_sync()
            send_letters(leader, letters, timestamp)

        cluster.start()
        leader, follower = (Partition(Broker(cluster[node].port, cluster[node].http), "t") for node in (1, 2))
        cluster.create_topic(METADATA, assignment=[[1]], configs={"retention.ms": -1})
        cluster.create_topic("t", assignment=[[1, 2]], configs=TIERED | KEEP_LOCAL | {"remote.copy.lag.bytes": 1 << 29, "remote.copy.lag.ms": HOUR_MS})
        stop()
        for node in cluster.nodes:
            node.copy_directory(Path(backup, str(node.id)))
        start_and_send(b"ooonooono")
        leader.broker.configure("t", {"remote.copy.lag.bytes": 0, "remote.copy.lag.ms": 0})
        leader.await_offset(HIGHEST_REMOTE, 7)
        records = [with_event_time(value, clock_ahead_ms) for _, value in Partition(leader.broker, METADATA).read(0)]
        stop()
        for node in cluster.nodes:
            node.wipe()
            shutil.copytree(Path(backup, str(node.id)), node.directory)
        start_and_send(b"n" * 9)
        rounds.wait(leader.broker, rounds.TIERING)
        rounds.wait(follower.broker, rounds.TIERING)
        Partition(leader.broker, METADATA).send(batches.batch(values=records, first_ms=now_ms()))
        leader.broker.configure("t", {"local.retention.bytes": 1, "remote.copy.lag.bytes": 0, "remote.copy.lag.ms": 0})
        wait_for("the warning", lambda: "keeping the local segments" in cluster[2].output(10**7) or follower.status()["localStartOffset"] > 0)
        rounds.wait_for_tiered_storage(follower.broker)
        assert follower.status()["localStartOffset"] == 0


def a_follower_compares_a_stale_copy_of_a_leader_whose_clock_was_ahead() -> None:
    a_follower_compares_a_stale_copy_whose_records_are_written_again(HOUR_MS)


def the_advice_for_a_stale_copy_works_below_the_minimum_isr() -> None:
    """The leader's first segment ends at offset 4, and its high watermark stays at 2."""
    extra, timestamp = {"rlmm.config.remote.log.metadata.topic.replication.factor": 1}, now_ms()
    with (new_store() as store, Cluster(combined=["dohle"], brokers=["dohle"], settings=settings(store) | extra) as cluster,
          tempfile.TemporaryDirectory() as backup):
        cluster.start()
        leader = Partition(Broker(cluster[1].port, cluster[1].http), "t")
        cluster.create_topic(METADATA, assignment=[[1]], configs={"retention.ms": -1})
        cluster.create_topic("t", assignment=[[1, 2]], configs=TIERED | {"min.insync.replicas": 2})
        assert cluster[2].stop() == 0 and cluster[1].stop() == 0
        for node in cluster.nodes:
            node.copy_directory(Path(backup, str(node.id)))
        cluster.start()
        cluster.wait_in_sync()
        send_letters(leader, b"ooooo", timestamp)
        leader.await_offset(HIGHEST_REMOTE, 3)
        records = [value for _, value in Partition(leader.broker, METADATA).read(0)]
        assert cluster[2].stop() == 0 and cluster[1].stop() == 0
        for node in cluster.nodes:
            node.wipe()
            shutil.copytree(Path(backup, str(node.id)), node.directory)
        cluster.start()
        cluster.wait_in_sync()
        send_letters(leader, b"nn", timestamp)
        assert cluster[2].stop() == 0
        data = [{"Index": 0, "Records": batches.batch(values=[b"n" * 180], first_ms=timestamp)}]
        for _ in range(3):
            leader.broker.ask("Produce", 9, {"TransactionalId": None, "Acks": 1, "TimeoutMs": 30000, "TopicData": [{"Name": "t", "PartitionData": data}]})
        Partition(leader.broker, METADATA).send(batches.batch(values=records, first_ms=now_ms()))
        lower = "dohle topic alter t --config min.insync.replicas=1"
        delete = "dohle topic delete-records t --partition 0 --before-offset 4"
        wait_for("the warning", lambda: f"`{delete}`" in cluster[1].output(10**7))
        assert len(leader.read(0)) == 2
        assert f"`{lower}`" in cluster[1].output(10**7)
        check_dohle(*lower.split()[1:], "-b", cluster[1].address)
        wait_for("the high watermark", lambda: len(leader.read(0)) == 5)
        check_dohle(*delete.split()[1:], "--yes", "-b", cluster[1].address)
        cluster[2].start()
        cluster.wait_in_sync()
        assert leader.offset(EARLIEST) == 4


@contextlib.contextmanager
def follower_with_other_segments(store: Store) -> Iterator[tuple[Cluster, Partition, Partition]]:
    """Both brokers have the offsets 0 to 59, and nothing is copied yet. Broker 1 leads. Only its first segment ends at offset 50."""
    extra = {"rlmm.config.remote.log.metadata.topic.replication.factor": 1, "replica.fetch.max.bytes": 100000, "dohle.shards": 8}
    configs = {"local.retention.bytes": 1 << 30, "remote.copy.lag.bytes": 1 << 29, "remote.copy.lag.ms": HOUR_MS, "internal.segment.bytes": 5050000}
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 2, settings=settings(store) | extra) as cluster:
        cluster.start()
        first, second = (node.id for node in cluster.brokers)
        cluster.create_topic(METADATA, assignment=[[second]], configs={"retention.ms": -1})
        cluster.create_topic("t", assignment=[[first, second]], configs=TIERED | configs)
        leader, follower = (Partition(Broker(node.port, node.http), "t") for node in cluster.brokers)
        assert cluster[second].stop() == 0
        send_sized(leader, b"v", *[100000] * 60)
        leader.broker.configure("t", {"internal.segment.bytes": 3050000})
        cluster[second].start()
        cluster.wait_in_sync()
        assert not list(cluster[second].directory.rglob(f"t-0/{50:020}.log"))
        yield cluster, leader, follower


def a_follower_verifies_a_new_copy_without_a_download() -> None:
    """The copy spans two of its segments, which are not in the page cache."""
    with new_store() as store, follower_with_other_segments(store) as (cluster, leader, follower):
        for path in cluster.brokers[1].directory.rglob("t-0/*.log"):
            with path.open("rb") as file:
                os.fsync(file.fileno())
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        leader.broker.configure("t", {"local.retention.bytes": 1, "remote.copy.lag.bytes": 0, "remote.copy.lag.ms": 0})
        wait_for("the follower's local retention", lambda: follower.status()["localStartOffset"] == 30)
        assert follower.status()["copiedEndOffset"] == 50 and follower.broker.metric("remote_fetch_bytes_total") == 0


def a_new_leader_deletes_an_unfinished_copy_of_its_own_records() -> None:
    """Its own copies end at other offsets."""
    with mock_store() as store, follower_with_other_segments(store) as (cluster, leader, follower):
        with store.hung(r"^PUT \S+\.rsm-manifest ") as reached:
            leader.broker.configure("t", {"remote.copy.lag.bytes": 0, "remote.copy.lag.ms": 0})
            wait_for("the upload", reached.is_set)
            unfinished, = (key for key in store.objects("t") if key.endswith(".log"))
            cluster.brokers[0].kill()
        wait_for("the election", lambda: cluster.partitions("t")[0]["LeaderId"] == cluster.brokers[1].id)
        send_sized(follower, b"v", 100000)
        wait_for("the deletion", lambda: unfinished not in store.objects("t"))
        assert "keeping the unfinished" not in cluster.brokers[1].output(10**7)


def a_moved_replica_downloads_nothing_after_a_restart() -> None:
    with server(dirs=2) as s:
        t = s.topic(configs=KEEP_LOCAL, records=9)
        source, target = sorted(s.node.dirs, key=lambda directory: not (directory / "t-0").exists())
        wait_for("the verified offset", lambda: read_if_there(source / "t-0/dohle-verified-offset", b"").startswith(b"8 "))
        s.ask("AlterReplicaLogDirs", 2, {"Dirs": [{"Path": str(target), "Topics": [{"Name": "t", "Partitions": [0]}]}]})
        wait_for("the file of the new directory", (target / "t-0/dohle-verified-offset").exists)
        assert s.node.stop(120) == 0
        s.node.start(120)
        s.configure("t", {"local.retention.bytes": 1})
        t.await_offset(LOCAL_START, 8)
        assert s.metric("remote_fetch_bytes_total") == 0


def a_partly_deleted_segment_is_compared_with_its_copy() -> None:
    with restored_server() as (s, t):
        s.node.start(120)
        assert t.read(5)
        t.delete_records(6)
        assert s.node.stop(120) == 0
        warnings = s.node.said().count("keeping the local segments")
        s.node.start(120)
        wait_for("the warning", lambda: s.node.said().count("keeping the local segments") > warnings)
        rounds.wait_for_tiered_storage(s)
        assert [value[:1] for _, value in t.read(6)] == [b"n"] * 7


def a_segment_is_compared_with_each_of_its_copies() -> None:
    """As on a replica that rolls at other offsets, one segment spans a copy from before the restore and a later one."""
    with restored_server(old_end=9) as (s, t):
        folder = Path(s.node.directory) / "t-0"
        first, second = (folder / f"{base:020}.log" for base in (4, 8))
        first.write_bytes(first.read_bytes() + second.read_bytes())
        for path in (*folder.glob(f"{8:020}.*"), *folder.glob(f"{4:020}.*index")):
            path.unlink()
        start_and_await_kept(s, t, "remote storage has other records")


def kept_with_last_batch(name: str, change: Callable[[bytes], bytes]) -> Callable[[], None]:
    """The batch at offset 7 is the last that the new segment and the old copy share. `change` makes its CRC useless."""
    def test() -> None:
        with restored_server() as (s, t):
            segment = Path(s.node.directory) / f"t-0/{4:020}.log"
            *stored, last = batches.split(segment.read_bytes(), 12)
            segment.write_bytes(b"".join(stored) + change(last))
            warnings = s.node.said().count("keeping the local segments from offset 4 on")
            s.node.start(120)
            wait_for("the warning", lambda: s.node.said().count("keeping the local segments from offset 4 on") > warnings or t.offset(LOCAL_START) > 4)
            rounds.wait_for_tiered_storage(s)
            assert t.offset(LOCAL_START) == 4
            assert next(values_of(t.fetch(5)["Records"][:BATCH_BYTES]))[1][:1] == b"n"
    test.__name__ = f"new_records_are_kept_if_the_last_batch_is_{name}"
    return test


def timestamp_of(batch: bytes) -> int:
    return int.from_bytes(batch[27:35], "big")


LAST_BATCH_CASES = (
    kept_with_last_batch("removed", lambda batch: b""),
    kept_with_last_batch("corrupt", lambda batch: batch[:16] + b"\x09" + batch[17:]),
    kept_with_last_batch("compacted", lambda batch: batch[:16] + batches.batch(values=[b"n" * 180], first_ms=timestamp_of(batch), attributes=0x40)[16:]),
    kept_with_last_batch("of_magic_1", lambda batch: batches.message(b"n", ms=timestamp_of(batch), offset=7)),
)


def a_copy_that_cannot_be_compared_lets_no_segment_go() -> None:
    with restored_server() as (s, t):
        for key in s.store.objects("t"):
            if key.endswith(".rsm-manifest"):
                s.store.write(key, json.dumps(json.loads(s.store.read(key)) | {"version": "2"}).encode())
        start_and_await_kept(s, t, "this broker cannot read the remote segment")
        for end in (8, 12):
            command = f"dohle topic delete-records t --partition 0 --before-offset {end}"
            wait_for("the command", lambda command=command: f"`{command}`" in s.node.said())
            check_dohle(*command.split()[1:], "--yes", "-b", f"127.0.0.1:{s.node.port}")
        t.produce(4)
        t.await_offset(LOCAL_START, 16)


class CountedRequests(Hold):
    count = 0

    def wait(self, client: object) -> bool:
        self.count += 1
        return True


def own_copies_are_compared_without_a_download() -> None:
    """The requests for a segment's objects only check that each exists: after the upload, and before the local segment is deleted."""
    with server(default_store=mock_store) as s:
        assert isinstance(s.store, MockBucket)
        s.store.proxy.hold = reads = CountedRequests(r"GET \S+\.log ", response=False)
        s.topic(records=9).await_offset(LOCAL_START, 8)
        assert reads.count == 2 * 2, reads.count


def verified_copies_are_not_downloaded_after_a_restart() -> None:
    with server(default_store=mock_store) as s:
        t = s.topic(configs=KEEP_LOCAL, records=9)
        await_verified(s, 8)
        s.node.kill()
        s.node.start(120)
        s.configure("t", {"local.retention.bytes": 1})
        t.await_offset(LOCAL_START, 8)
        assert s.metric("remote_fetch_bytes_total") == 0


def a_recovery_keeps_the_verified_offset_valid() -> None:
    with server() as s:
        t = s.topic(configs=KEEP_LOCAL, records=9)
        await_verified(s, 8)
        s.node.kill()
        s.node.start(120)
        t.verify(0, 9)
        assert s.node.stop(120) == 0
        s.node.start(120)
        s.configure("t", {"local.retention.bytes": 1})
        t.await_offset(LOCAL_START, 8)
        assert s.metric("remote_fetch_bytes_total") == 0


def unverified_copies_are_downloaded_and_compared() -> None:
    """As after an upgrade. The partitions take turns with a cache of one segment, and the local files are not in the page cache."""
    with server({"dohle.shards": 8, "dohle.tier.cache.bytes": 1 << 20, "dohle.memory.max": 256 << 20}, dirs=2) as s:
        s.create("t", TIERED | {"local.retention.bytes": 1 << 30, "internal.segment.bytes": 1000000}, partitions=16)
        partitions = [Partition(s, "t", index) for index in range(16)]
        batch = batches.batch(values=[b"v" * 30000] * 3, first_ms=now_ms())
        for partition in partitions:
            for _ in range(23):
                partition.send(batch)
        for partition, start in zip(partitions, (0,) * 12 + (1, 32, 33, 65), strict=True):
            partition.await_offset(HIGHEST_REMOTE, 65)
            assert partition.delete_records(start) == 0
        assert s.node.stop(120) == 0
        for path in Path(s.node.directory).rglob("t-*/*"):
            with path.open("rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            if path.name == "dohle-verified-offset":
                path.unlink()
        s.node.start(120)
        s.configure("t", {"local.retention.bytes": 1})
        for partition in partitions:
            partition.await_offset(LOCAL_START, 66)
        assert s.metric("remote_fetch_bytes_total") > 12 * 22 * len(batch) and "keeping the local" not in s.node.said()


def a_follower_of_a_compacted_log_deletes_its_local_segments() -> None:
    """Epoch 1 begins at offset 6, but its first remaining record is in the next segment."""
    extra = {"rlmm.config.remote.log.metadata.topic.replication.factor": 1}
    with new_store() as store, Cluster(combined=["dohle"], brokers=["dohle"], settings=settings(store) | extra) as cluster:
        cluster.start()
        cluster.create_topic(METADATA, assignment=[[1]], configs={"retention.ms": -1})
        cluster.create_topic("t", assignment=[[2]], configs={"internal.segment.bytes": TIERED["internal.segment.bytes"]})
        t = Partition(Broker(cluster[2].port, cluster[2].http), "t")
        for count in (6, 7):
            t.produce(count)
            assert cluster[2].stop() == 0
            if count == 7:
                segment = next(cluster[2].directory.rglob(f"t-0/{4:020}.log"))
                segment.write_bytes(segment.read_bytes()[:2 * BATCH_BYTES])
                segment.with_suffix(".index").unlink()
            cluster[2].start()
        target = {"Name": "t", "Partitions": [{"PartitionIndex": 0, "Replicas": [2, 1]}]}
        cluster.request("AlterPartitionReassignments", 0, {"TimeoutMs": 60000, "Topics": [target]})
        follower = Partition(Broker(cluster[1].port, cluster[1].http), "t")
        wait_for("the new replica", lambda: len(cluster.partitions("t")[0]["IsrNodes"]) == 2)
        t.broker.configure("t", TIERED)
        wait_for("the follower's local retention", lambda: follower.status().get("localStartOffset", 0) >= 8)
        assert cluster[2].stop() == 0
        assert follower.read(0) == [(offset, t.value(offset)) for offset in (*range(6), *range(8, 13))]


def a_batch_that_changed_after_its_verification_keeps_its_segment() -> None:
    """Another server's cleaner has written a delete horizon into the last verified batch."""
    with server() as s:
        t = s.topic(configs=KEEP_LOCAL)
        timestamp = now_ms()
        for offset in range(5):
            t.send(batches.batch(values=[t.value(offset)], first_ms=timestamp))
        s.await_stored([0])
        await_verified(s, 4)
        assert s.node.stop(120) == 0
        segment = Path(s.node.directory) / f"t-0/{0:020}.log"
        stored = segment.read_bytes()
        cleaned = batches.batch(values=[t.value(3)], first_ms=timestamp, attributes=0x40)
        segment.write_bytes(stored[:-len(cleaned)] + stored[-len(cleaned):][:16] + cleaned[16:])
        s.node.start(120)
        s.configure("t", {"local.retention.bytes": 1})
        wait_for("the warning", lambda: "keeping the local segments from offset 0 on" in s.node.said())
        rounds.wait_for_tiered_storage(s)
        assert t.offset(LOCAL_START) == 0


def a_copy_replaces_a_segment_whose_last_batch_is_corrupt() -> None:
    with server() as s:
        t = s.topic(configs={"local.retention.bytes": 1 << 30, "internal.segment.bytes": 450000})
        values = [bytes([offset]) * 100000 for offset in range(5)]
        for value in values:
            t.send(batches.batch(values=[value], first_ms=now_ms()))
        t.await_offset(HIGHEST_REMOTE, 3)
        assert s.node.stop(120) == 0
        verified_file(s).unlink(missing_ok=True)
        with (Path(s.node.directory) / f"t-0/{0:020}.log").open("r+b") as segment:
            segment.seek(segment.seek(0, os.SEEK_END) // 4 * 3 + 16)
            segment.write(b"\x09")
        s.node.start(120)
        s.configure("t", {"local.retention.bytes": 1})
        t.await_offset(LOCAL_START, 4)
        assert t.read(0) == list(enumerate(values))


def a_less_compacted_follower_keeps_its_records_until_it_fetches_again() -> None:
    """Only the leader has removed offset 3. Only the follower has done so in the second topic, and has left an empty batch."""
    extra = {"rlmm.config.remote.log.metadata.topic.replication.factor": 1, "log.cleaner.backoff.ms": 50}
    with new_store() as store, Cluster(combined=["dohle"], brokers=["dohle"], settings=settings(store) | extra) as cluster:
        cluster[2].settings["log.cleaner.enable"] = "false"
        cluster.start()
        first, second = (Broker(cluster[node].port, cluster[node].http) for node in (1, 2))
        cluster.create_topic(METADATA, assignment=[[1]], configs={"retention.ms": -1})
        for name, leader, replicas in (("less", first, [1, 2]), ("more", second, [2, 1])):
            cluster.create_topic(name, assignment=[replicas], configs={"internal.segment.bytes": TIERED["internal.segment.bytes"]})
            t = Partition(leader, name)
            for offset, key in enumerate(b"abcddefgh"):
                producer = {"pid": 7, "producer_epoch": 0, "sequence": 0} if offset == 3 else {}
                t.send(batches.batch([batches.record(t.value(offset), bytes([key]))], first_ms=now_ms(), **producer))
            leader.configure(name, {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0})
            segment, value = next(cluster[1].directory.rglob(f"{name}-0/{0:020}.log")), t.value(3)
            wait_for("compaction", lambda segment=segment, value=value: value not in read_if_there(segment, value))
            leader.configure(name, TIERED | {"cleanup.policy": "delete"})
            t.await_offset(LOCAL_START, 8)
        wait_for("the local retention", lambda: Partition(first, "more").status().get("localStartOffset") == 8)
        command = "dohle repair less 0 --refetch --broker 2"
        wait_for("the command", lambda: f"`{command}`" in cluster[2].output(10**7))
        rounds.wait_for_tiered_storage(second)
        assert Partition(second, "less").status()["localStartOffset"] == 0
        check_dohle(*command.split()[1:], "-b", cluster[1].address)
        wait_for("the new copy", lambda: Partition(second, "less").status().get("localStartOffset") == 8)


def read_if_there(path: Path, otherwise: bytes) -> bytes:
    try:
        return path.read_bytes()
    except FileNotFoundError:
        return otherwise


CASES = (
    a_stale_copy_that_starts_inside_a_new_one_is_compared, a_stale_copy_that_is_longer_than_the_log_is_compared,
    a_stale_copy_whose_records_are_written_again_is_compared, batches_after_a_corrupt_header_are_compared,
    a_damaged_copy_keeps_its_segment_until_it_is_restored, a_damaged_copy_that_is_deleted_is_uploaded_again,
    a_segment_from_before_a_restore_is_no_copy_of_new_records, a_single_differing_batch_keeps_its_segment, an_invalid_verified_offset_is_replaced,
    a_verified_offset_of_replaced_records_is_ignored, a_follower_compares_a_stale_copy_whose_records_are_written_again,
    a_follower_compares_a_stale_copy_of_a_leader_whose_clock_was_ahead, a_follower_verifies_a_new_copy_without_a_download,
    the_advice_for_a_stale_copy_works_below_the_minimum_isr,
    a_new_leader_deletes_an_unfinished_copy_of_its_own_records, a_damaged_copy_whose_records_are_written_again_keeps_its_segment,
    a_stale_copy_does_not_make_new_records_expire, records_that_differ_from_their_copy_expire_by_their_own_time,
    reads_fail_over_only_to_a_copy_with_the_same_records,
    reads_prefer_the_later_upload_whatever_the_order_of_the_metadata, the_size_of_a_stale_copy_does_not_count_for_retention,
    a_stale_copy_from_a_clock_that_was_ahead_does_not_make_new_records_expire,
    a_larger_stale_copy_from_a_clock_that_was_ahead_does_not_count_for_retention,
    a_moved_replica_downloads_nothing_after_a_restart, a_partly_deleted_segment_is_compared_with_its_copy, a_segment_is_compared_with_each_of_its_copies,
    a_copy_that_cannot_be_compared_lets_no_segment_go, own_copies_are_compared_without_a_download, verified_copies_are_not_downloaded_after_a_restart,
    unverified_copies_are_downloaded_and_compared, a_follower_of_a_compacted_log_deletes_its_local_segments,
    a_batch_that_changed_after_its_verification_keeps_its_segment, a_copy_replaces_a_segment_whose_last_batch_is_corrupt,
    a_less_compacted_follower_keeps_its_records_until_it_fetches_again, *LATE_COPY_CASES, *LAST_BATCH_CASES,
    a_late_copy_without_objects_does_not_stop_local_retention, a_recovery_keeps_the_verified_offset_valid,
    a_late_copy_without_its_manifest_keeps_its_records, a_stale_copy_without_its_manifest_is_not_replaced)
