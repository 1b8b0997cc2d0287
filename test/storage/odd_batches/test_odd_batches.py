"""Whatever a node has acknowledged or finds on disk, it can compact, check, search, copy and load again."""
import gzip
import json
import sys
import time
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "cli/backup"))
import batches
import tiering
from batches import record
from config_client import TOPIC, alter
from dohle import Node, check_dohle, until
from nodes import Cluster
from support import SMALL, TRANSACTIONAL, backup, contents, log, mirror, new_archive, offset, restore, write
from tier_stores import folder_store
from topic_calls import delete_records, errors_of
from topic_client import ask, create, delete, fetch, list_offsets, try_produce

LONG_MAX, INT_MAX = 2**63 - 1, 2**31 - 1
GZIP, APPEND_TIME, DELETE_HORIZON = 1, 0x08, 0x40
MAX_TIMESTAMP, EARLIEST, EARLIEST_LOCAL = -3, -2, -4
CORRUPT_MESSAGE, INVALID_RECORD = 2, 87
NOW = int(time.time() * 1000)
SETTINGS = {**SMALL, "offsets.topic.replication.factor": 1, "log.cleaner.backoff.ms": 50, "log.initial.task.delay.ms": 0,
            "log.retention.check.interval.ms": 50, "producer.id.expiration.check.interval.ms": 50,
            "transaction.partition.verification.enable": "false", "log.message.timestamp.after.max.ms": LONG_MAX, "log.retention.ms": -1}
HEADER_ONLY = {**SETTINGS, "dohle.produce.validation": "header"}
ONE_BATCH_PER_SEGMENT = {"segment.index.bytes": 4}
COMPACTED = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0}


def odd(*records, **fields):
    return batches.batch(list(records or with_deltas(0, 1)), **{"first_ms": NOW, **fields})


def with_deltas(*deltas):
    return [record(b"v", b"key%d" % i, delta) for i, delta in enumerate(deltas)]


# Kafka 4.4.0 and earlier releases have stored these. Now they need dohle.produce.validation=header.
WRONG_OFFSETS = {
    "repeated deltas": odd(*with_deltas(0, 0, 0)),
    "falling deltas": odd(*with_deltas(2, 1, 0)),
    "negative deltas": odd(*with_deltas(-2**31, -1)),
    "deltas from one": odd(*with_deltas(1, 2)),
    "a huge delta": odd(*with_deltas(0, INT_MAX)),
}
# Kafka acknowledges these, and so does a node with full validation.
ODD_FIELDS = {
    "the largest timestamp": odd(first_ms=LONG_MAX, pid=1, producer_epoch=0, sequence=0),
    "the smallest timestamp": odd(first_ms=-2**63, pid=2, producer_epoch=0, sequence=0),
    "wrapping timestamps": odd(record(b"v", b"a", ms=LONG_MAX), record(None, b"b", 1, ms=-2**63)),
    "a maximum that is too small": odd(max_ms=0),
    "a maximum that is too large": odd(max_ms=NOW + 10**6),
    "a delete horizon": odd(attributes=DELETE_HORIZON),
    "a negative delete horizon": odd(attributes=DELETE_HORIZON, first_ms=-5),
    "marked as LogAppendTime": odd(attributes=APPEND_TIME),
    "unknown attributes": odd(attributes=-0x80),
    "transactional without a producer": odd(attributes=TRANSACTIONAL),
    "a negative producer id": odd(pid=-2**63, producer_epoch=-7, sequence=-7),
    "the largest producer fields": odd(pid=LONG_MAX, producer_epoch=2**15 - 1, sequence=INT_MAX),
    "empty and long keys": odd(record(b"v", b""), record(b"v", b"k" * 100000, 1)),
}
# These need dohle.produce.validation=header. Kafka acknowledges the null header key too.
UNREADABLE = {
    "not gzip": odd(attributes=GZIP, compress=b"not gzip"),
    "a wrong gzip trailer": odd(attributes=GZIP, compress=gzip.compress(b"".join(with_deltas(0, 1)))[:-8] + bytes(8)),
    "too few records": odd(count=3, last=2),
    "trailing bytes": odd(tail=b"more"),
    "a null header key": odd(record(b"v", b"key0", headers=[(None, b"v")]), compress="gzip"),
}
MALFORMED = {**WRONG_OFFSETS, **UNREADABLE, "compressed with repeated deltas": odd(*with_deltas(0, 0), compress="gzip")}
ACKNOWLEDGED = {**ODD_FIELDS, **MALFORMED}
ONLY_KAFKA_ACKNOWLEDGES = {"a producer without an epoch": odd(pid=7, producer_epoch=-1, sequence=0)}


def produce(server, topic, kinds):
    for name, data in kinds.items():
        (result,) = try_produce(server, topic, data, TransactionalId="id")
        assert result["ErrorCode"] == 0, (name, result)


def store(node, topic, kinds):
    """Writes the first segment of an empty topic, and restarts the node as after a crash."""
    write(node, topic, b"replaced")
    assert node.stop() == 0
    (folder,) = Path(node.directory).rglob(f"{topic}-0")
    for path in [*folder.glob("0*"), *folder.parent.glob("*shutdown*")]:
        path.unlink()
    segment, end = b"", 0
    for data in kinds.values():
        segment += end.to_bytes(8, "big") + data[8:12] + bytes(4) + data[16:]
        end += batches.Batch(data).last + 1
    (folder / f"{0:020}.log").write_bytes(segment)
    node.start()
    assert offset(node, topic) == end


def move(node, topic):
    """Moves partition 0 to the other log directory, and returns the former one."""
    target, source = sorted(node.dirs, key=lambda each: (each / f"{topic}-0").exists())
    ask(node, "AlterReplicaLogDirs", 1, {"Dirs": [{"Path": str(target), "Topics": [{"Name": topic, "Partitions": [0]}]}]})
    until(lambda: (target / f"{topic}-0").exists() and list_offsets(node, topic)[0][0] == 0, "the move")
    return source


def notes_of_log_check(*directories):
    lines = map(json.loads, check_dohle("log", "check", "--json", *map(str, directories)).stdout.splitlines())
    return [line["text"] for line in lines if line["type"] == "note" and "as its producer sent it" in line["text"]]


def compact(server, topic):
    """Replaces a record of each key that most odd batches have, and waits until compaction has removed the older ones."""
    first = write(server, topic, b"old", key=b"key0")
    write(server, topic, b"new", key=b"key0")
    write(server, topic, b"rolls the segment", key=b"other")
    until(lambda: first not in [each.first for each in log(server, topic)], "compaction")


def bodies(server, topic):
    return {each.body for each in log(server, topic)}


@pytest.mark.parametrize("settings, configs, kinds", [
    (SETTINGS, {}, ODD_FIELDS),
    (HEADER_ONLY, {"message.timestamp.type": "LogAppendTime"}, WRONG_OFFSETS),
    (HEADER_ONLY, {}, ACKNOWLEDGED),
], ids=["full", "append_time", "header"])
def test_acknowledged_batches_are_compacted_checked_and_recovered(settings, configs, kinds):
    with Node(settings) as node:
        create(node, "t", configs={**COMPACTED, **ONE_BATCH_PER_SEGMENT, **configs})
        produce(node, "t", kinds)
        compact(node, "t")
        malformed = [data for name, data in kinds.items() if name in MALFORMED]
        assert bodies(node, "t") >= {batches.Batch(data).body for data in malformed}
        before = contents(node, "t")[-2:]
        node.kill()
        node.start()
        assert contents(node, "t")[-2:] == before
        assert node.stop() == 0
        assert len(notes_of_log_check(node.directory)) == len(malformed)


def test_wrong_offset_deltas_are_refused():
    """As from Kafka 4.4.1 on. A consumer would commit beyond such a batch, and skip the records of other producers."""
    with Node(SETTINGS) as node:
        for codec in ("producer", "lz4"):
            create(node, codec, configs={"compression.type": codec})
            for data in (*WRONG_OFFSETS.values(), MALFORMED["compressed with repeated deltas"]):
                assert [result["ErrorCode"] for result in try_produce(node, codec, data)] == [INVALID_RECORD]
            (result,) = try_produce(node, codec, odd(*with_deltas(*range(50), 500, *range(51, 100))))
            assert ([error["BatchIndex"] for error in result["RecordErrors"]], offset(node, codec)) == ([50], 0)


def test_stored_batches_are_loaded_scrubbed_moved_and_compacted():
    kinds = {**ACKNOWLEDGED, **ONLY_KAFKA_ACKNOWLEDGES}
    with Node(SETTINGS, dirs=2) as node:
        create(node, "t", configs=ONE_BATCH_PER_SEGMENT)
        store(node, "t", kinds)
        stored = contents(node, "t")
        assert len(stored) == len(kinds)
        check_dohle("repair", "--scrub", "-b", node.address)
        (other,) = set(node.dirs) - {move(node, "t")}
        assert contents(node, "t") == stored
        assert check_dohle("log", "dump", str(other / "t-0" / f"{0:020}.log")).stdout.count("NOTE") == len(MALFORMED)
        alter(node, TOPIC, "t", COMPACTED)
        compact(node, "t")
        assert bodies(node, "t") >= {batches.Batch(data).body for data in MALFORMED.values()}
        assert node.stop() == 0
        assert len(notes_of_log_check(*node.dirs)) == len(MALFORMED)


def test_a_record_that_is_too_large_to_rewrite_does_not_stop_compaction():
    with Node(SETTINGS) as node:
        create(node, "t", configs={**COMPACTED, **ONE_BATCH_PER_SEGMENT})
        body = gzip.compress(record(bytes(129 << 20), b"key0"), 1)
        produce(node, "t", {"large": odd(record(), attributes=GZIP, compress=body)})
        compact(node, "t")
        assert body in bodies(node, "t")


def test_backup_restore_and_mirror():
    with Node(SETTINGS) as source, Node(SETTINGS) as restored, Node(SETTINGS) as mirrored:
        create(source, "t")
        store(source, "t", {**ACKNOWLEDGED, **ONLY_KAFKA_ACKNOWLEDGES})
        archive = new_archive()
        backup(archive, source)
        check_dohle("backup", "verify", str(archive))
        restore(archive, restored)
        assert contents(restored, "t") == contents(source, "t")
        for _ in range(2):
            write(source, "t", b"v")
            mirror("run", source, mirrored, "--once")
            assert contents(mirrored, "t") == contents(source, "t")


def test_followers():
    with Cluster(combined=["dohle"], brokers=["dohle"], settings=HEADER_ONLY) as cluster:
        cluster.start().create_topic("t", assignment=[[2, 1]])
        produce(cluster[2], "t", ACKNOWLEDGED)
        stored = contents(cluster[2], "t")
        cluster[2].stop()
        assert contents(cluster[1], "t") == stored


@pytest.mark.parametrize("configs", [{}, ONE_BATCH_PER_SEGMENT], ids=["one_segment", "many_segments"])
def test_lookups_by_timestamp_ignore_deleted_records(configs):
    """KAFKA-21317. Each deletion leaves a segment whose largest timestamp may be gone."""
    groups = [(90, 10, 80, 20), (70, 5, 30, 60), (40, 65, 1, 2), (50, 3, 7, 7)]
    times = [ms for group in groups for ms in group]
    with Node(SETTINGS) as node:
        create(node, "t", configs=configs)
        produce(node, "t", {group: odd(*(record(offset=i, ms=ms) for i, ms in enumerate(group)), max_ms=NOW + max(group), compress="gzip" if n % 2 else None)
                            for n, group in enumerate(groups)})
        for start in range(len(times) + 1):
            assert not errors_of(ask(node, *delete_records("t", [0], start)))
            for wanted in (*times, MAX_TIMESTAMP):
                least = max(times[start:], default=0) if wanted == MAX_TIMESTAMP else wanted
                expected = next((at for at in range(start, len(times)) if times[at] >= least), -1)
                assert list_offsets(node, "t", timestamp=wanted if wanted < 0 else NOW + wanted) == [(0, expected)], (start, wanted)


@pytest.mark.parametrize("tiered", [False, True], ids=["local", "tiered"])
def test_lookups_by_timestamp(tiered):
    with folder_store() as remote, Node({**HEADER_ONLY, **(tiering.settings(remote) if tiered else {})}) as node:
        configs = {**ONE_BATCH_PER_SEGMENT, **({"remote.storage.enable": "true", "local.retention.bytes": 1} if tiered else {})}
        create(node, "t", configs=configs)
        produce(node, "t", {
            "0 to 1": odd(first_ms=NOW),
            "2 to 3": odd(*with_deltas(-3, INT_MAX), first_ms=NOW + 10),
            "4 to 5": odd(attributes=GZIP, compress=b"not gzip", first_ms=NOW + 20),
            "6 to 7": odd(first_ms=NOW, max_ms=NOW + 30),
            "8 to 9": odd(first_ms=NOW + 30),
            "10 to 11": odd(attributes=GZIP, compress=b"not gzip", first_ms=NOW + 40),
            "12 to 13": odd(first_ms=NOW),
        })
        if tiered:
            until(lambda: list_offsets(node, "t", timestamp=EARLIEST_LOCAL, version=9)[0][1] >= 12, "local retention")
        for timestamp, expected in ((NOW + 10, 2), (NOW + 20, 4), (NOW + 30, 8), (NOW + 40, 10), (NOW + 41, -1)):
            assert list_offsets(node, "t", timestamp=timestamp) == [(0, expected)], timestamp - NOW
        assert tiered or list_offsets(node, "t", timestamp=MAX_TIMESTAMP) == [(0, 10)]


def test_tiered_storage_and_retention():
    kinds = {name: data for name, data in ACKNOWLEDGED.items() if name != "the largest timestamp"}
    with folder_store() as remote, Node({**HEADER_ONLY, **tiering.settings(remote)}) as node:
        create(node, "t", configs={**ONE_BATCH_PER_SEGMENT, "remote.storage.enable": "true"})
        produce(node, "t", kinds)
        last = write(node, "t", b"v")
        stored = contents(node, "t")
        alter(node, TOPIC, "t", {"local.retention.bytes": 1})
        until(lambda: list_offsets(node, "t", timestamp=EARLIEST_LOCAL, version=9)[0][1] >= last, "local retention")
        assert contents(node, "t") == stored
        alter(node, TOPIC, "t", {"retention.bytes": 1})
        until(lambda: offset(node, "t", timestamp=EARLIEST) >= last, "retention")


def test_old_consumers_get_batches_with_odd_fields():
    with Node(HEADER_ONLY) as node:
        create(node, "t")
        produce(node, "t", {**ODD_FIELDS, **WRONG_OFFSETS})
        for version in (0, 2):
            for each in log(node, "t"):
                result = fetch(node, "t", offset=each.first, version=version)
                assert result["ErrorCode"] == 0 and result["Records"], (version, each.first)


def test_old_consumers_get_the_records_before_an_unreadable_batch():
    with Node(HEADER_ONLY) as node:
        create(node, "t")
        for name, data in UNREADABLE.items():
            first = write(node, "t", b"before")
            produce(node, "t", {name: data})
            for version in (0, 2):
                result = fetch(node, "t", offset=first, version=version)
                assert result["ErrorCode"] == 0 and result["Records"].endswith(b"before"), (name, result)
                assert fetch(node, "t", offset=first + 1, version=version)["ErrorCode"] == CORRUPT_MESSAGE, name


@pytest.mark.parametrize("name", WRONG_OFFSETS)
def test_dohle_consume_reads_past_wrong_offsets(name):
    with Node(HEADER_ONLY) as node:
        create(node, "t")
        write(node, "t", b"before")
        produce(node, "t", {name: WRONG_OFFSETS[name]})
        write(node, "t", b"after", b"last")
        done = check_dohle("consume", "t", "-b", node.address)
        values = done.stdout.split()
        assert values[0] == "before" and values[-2:] == ["after", "last"] and "wrong offsets" in done.stderr, done


def test_log_check_accepts_an_epoch_whose_only_marker_was_compacted():
    """A producer is fenced between two transactions. Compaction empties that marker, and leaves no gap before it."""
    def mark(epoch, committed):
        marker = {"ProducerId": 2, "ProducerEpoch": epoch, "TransactionResult": committed, "Topics": [{"Name": "t", "PartitionIndexes": [0]}]}
        assert not errors_of(ask(node, "WriteTxnMarkers", 1, {"Markers": [marker]}))

    def is_emptied():
        try_produce(node, "t", odd(record(b"v", b"unique%d" % time.monotonic_ns())))
        return batches.Batch(fetch(node, "t", offset=2)["Records"]).count == 0

    with Node(SETTINGS) as node:
        create(node, "t", configs={**COMPACTED, **ONE_BATCH_PER_SEGMENT, "delete.retention.ms": 0})
        transactional = odd(record(b"v", b"k"), attributes=TRANSACTIONAL, pid=2, producer_epoch=0, sequence=0)
        assert try_produce(node, "t", transactional, TransactionalId="id")[0]["ErrorCode"] == 0
        mark(0, True)
        mark(1, False)
        until(is_emptied)
        assert node.stop() == 0
        check_dohle("log", "check", node.directory)


def test_the_longest_delay_keeps_deleted_files():
    with Node({**SETTINGS, "log.segment.delete.delay.ms": LONG_MAX}, dirs=2) as node:
        for topic, configs in (("kept", {}), ("removed", {"file.delete.delay.ms": 0})):
            create(node, topic, configs=configs)
            write(node, topic, b"v")
            source = move(node, topic)
            if topic == "kept":
                delete(node, topic)
                until(lambda: not any((each / "kept-0").exists() for each in node.dirs), "the deletion")
        until(lambda: not list(source.glob("removed-0*")), "the removal")
        assert all(list(each.glob("kept-0*-delete")) for each in node.dirs)
