"""Starts Dohle on the directories that old_cluster.py has written, and compares its responses with the segment files."""
import bisect
import contextlib
import gzip
import itertools
import shutil
import struct
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

import batches
import tiering
import topic_client
from config_client import TOPIC, alter
from dohle import run_dohle, segment_bytes
from nodes import Cluster, Member, wait_for
from old_cluster import COMPACT, WITH_ZOOKEEPER, Topics, assign, topics_of
from replicas import STEADY
from tier_stores import Folder
from topic_calls import errors_of

CODEC_MASK, GZIP, APPEND_TIME, CONTROL = 7, 1, 8, 0x20
MAX_TIMESTAMP = -3


class Stored(NamedTuple):
    """A batch, or a message of magic 0 or 1."""
    data: bytes
    last: int
    records: list[tuple[int, int]]  # Each offset and timestamp.


def parse_message(data: bytes, first: int) -> Stored:
    """With snappy or LZ4, the records must share the message's timestamp, and have every offset from `first` on."""
    last, magic, attributes, timestamp = struct.unpack_from(">q8xbbq", data)
    timestamp = timestamp if magic == 1 else -1
    if attributes & CODEC_MASK == 0:
        return Stored(data, last, [(last, timestamp)])
    if attributes & CODEC_MASK != GZIP:
        assert magic == 0 or attributes & APPEND_TIME
        return Stored(data, last, [(offset, timestamp) for offset in range(first, last + 1)])
    inner = [parse_message(message, first).records[0] for message in batches.split(gzip.decompress(data[26 + 8 * magic:]))]
    return Stored(data, last, [(offset + last - inner[-1][0], timestamp if attributes & APPEND_TIME else ms) for offset, ms in inner])


def parse(data: bytes) -> list[Stored]:
    log: list[Stored] = []
    for raw in batches.split(data):
        if raw[16] < 2:
            log.append(parse_message(raw, log[-1].last + 1 if log else 0))
            continue
        batch, (max_ms,) = batches.Batch(raw), struct.unpack_from(">q", raw, 35)
        log.append(Stored(raw, batch.last, [(r.offset, max_ms if batch.attributes & APPEND_TIME else r.timestamp) for r in batch.records()]))
    return log


def log_of(directory: Path, topic: str) -> list[Stored]:
    return parse(segment_bytes(directory / f"{topic}-0"))


def count_entries_for_several_batches(directory: Path) -> int:
    count = 0
    for path in directory.glob("*.index"):
        data = path.with_suffix(".log").read_bytes()
        for relative, position in struct.iter_unpack(">ii", path.read_bytes()):
            raw = next(batches.split(data[position:]))
            count += (batches.Batch(raw).last if raw[16] == 2 else int.from_bytes(raw[:8], "big")) < int(path.stem) + relative
    return count


def check_lookups(node: Member, topic: str, log: list[Stored], step: int = 1, start: int = 0) -> None:
    """Looks up every `step`th offset and timestamp. It goes backwards, so that the broker needs its indexes."""
    lasts, records = [stored.last for stored in log], [record for stored in log for record in stored.records]
    largest = list(itertools.accumulate((ms for _, ms in records), max))
    with node.connect() as connection:
        for offset in range(lasts[-1], start - 1, -step):
            at = bisect.bisect_left(lasts, offset)
            expected = b"".join(stored.data for stored in log[at:at + 1 + offset % 7])
            result = topic_client.fetch(connection, topic, offset=offset, max_bytes=len(expected) + 1, MaxWaitMs=60000)
            assert result["ErrorCode"] == 0 and len(result["Records"]) >= len(log[at].data), (topic, offset, result)
            assert expected.startswith(result["Records"]), (topic, offset)
        wanted = sorted({ms + later for _, ms in records for later in (0, 1)} - {-1})[::-step]
        for ms in wanted + [MAX_TIMESTAMP] * (largest[-1] >= 0):
            at = bisect.bisect_left(largest, largest[-1] if ms == MAX_TIMESTAMP else ms)
            assert topic_client.list_offsets(connection, topic, timestamp=ms) == [(0, records[at][0] if at < len(records) else -1)], (topic, ms)


def check_committed_reads(cluster: Cluster, topic: str, log: list[Stored]) -> None:
    """A real consumer gets exactly the records that are not aborted."""
    expected, pending = [], dict[int, list[int]]()
    for stored in log:
        offsets, batch = [offset for offset, _ in stored.records], batches.Batch(stored.data) if stored.data[16] == 2 else None
        if batch is None or batch.producer < 0:
            expected += offsets
        elif batch.attributes & CONTROL:
            ended = pending.pop(batch.producer, [])
            expected += ended * any(record.key == b"\0\0\0\1" for record in batch.records())
        else:
            pending.setdefault(batch.producer, []).extend(offsets)
    assert [int(offset) for offset in consume(cluster, topic, "%o\n")] == sorted(expected), topic


def consume(cluster: Cluster, topic: str, line: str) -> list[bytes]:
    return cluster.kcat("-C", "-t", topic, "-e", "-q", "-X", "fetch.wait.max.ms=10", "-f", line).splitlines()


def check_scrub(cluster: Cluster) -> None:
    done = run_dohle("repair", "--scrub", "-b", cluster.bootstrap)
    assert (done.returncode, done.stdout) == (0, "nothing needs a repair\n"), done


def check_files(*directories: Path) -> None:
    for directory in directories:
        done = run_dohle("log", "check", directory)
        assert done.returncode == 0, done.stdout + done.stderr


def migrate_from_zookeeper(cluster: Cluster, written: Path, topics: Topics) -> None:
    """As after Kafka's migration, the topics are in KRaft, and their files are still those of the old release."""
    cluster.start()
    for topic in topics:
        cluster.create_topic(topic, assignment=[[1, 2]], configs={"retention.ms": -1, **(COMPACT if "compacted" in topic else {})})
    for node in reversed(cluster.nodes):
        node.stop()
        shutil.copytree(written / node.directory.name, node.directory, dirs_exist_ok=True,
                        ignore=shutil.ignore_patterns("meta.properties", "partition.metadata", ".kafka_cleanshutdown"))


@contextlib.contextmanager
def swapped(version: str, written: Path) -> Iterator[Cluster]:
    """Two nodes of Dohle on copies of Kafka's directories. They do not compact."""
    with Cluster(combined=["dohle"], brokers=["dohle"], settings=STEADY) as cluster:
        store = cluster.directory / "store"
        store.mkdir()
        cluster.settings |= tiering.settings(Folder(store)) | {
            "log.cleaner.enable": "false", "rlmm.config.remote.log.metadata.topic.replication.factor": 1,
            "rlmm.config.remote.log.metadata.topic.min.isr": 1}
        if version == WITH_ZOOKEEPER:
            migrate_from_zookeeper(cluster, written, topics_of(version))
        else:
            shutil.copytree(written, cluster.directory, dirs_exist_ok=True)
            cluster.id = (written / "node-1/meta.properties").read_text().partition("cluster.id=")[2].split()[0]
        cluster.start().wait_in_sync()
        yield cluster


def sealed_files(directory: Path, topic: str) -> dict[str, bytes]:
    logs = sorted((directory / f"{topic}-0").glob("*.log"))[:-1]
    return {path.name: path.read_bytes() for log in logs for path in (log, log.with_suffix(".index"), log.with_suffix(".timeindex"))}


def check_replicas(version: str, written: Path) -> None:
    """Both replicas serve everything, and nothing is reported or rebuilt."""
    topics = topics_of(version)
    for topic in topics:
        assert count_entries_for_several_batches(written / f"node-2/{topic}-0") > 0, topic
    with swapped(version, written) as cluster:
        for node in cluster.nodes:
            assign(cluster, topics, [node.id, 3 - node.id])
            for topic in topics:
                log = log_of(written / node.directory.name, topic)
                wait_for_end(node, topic, log)
                check_lookups(node, topic, log)
                check_committed_reads(cluster, topic, log)
        check_scrub(cluster)
        for node in reversed(cluster.nodes):
            assert node.stop() == 0
            for topic in topics:
                assert sealed_files(node.directory, topic) == sealed_files(written / node.directory.name, topic), (node.id, topic)
            check_files(node.directory)
    check_files(*(written / f"node-{node}/{topic}-0" for node in (1, 2) for topic in topics))


def wait_for_end(node: Member, topic: str, log: list[Stored]) -> None:
    wait_for("the high watermark", lambda: topic_client.list_offsets(node, topic) == [(0, log[-1].last + 1)])


def start_offset(node: Member, topic: str, kind: int) -> Any:
    return topic_client.list_offsets(node, topic, timestamp=kind, version=8)[0][1]


def check_copies(version: str, written: Path, step: int) -> None:
    """A new replica and a move to another log directory copy the former follower's logs."""
    topics = topics_of(version)
    with swapped(version, written) as cluster:
        new, source, target = cluster.add(), cluster[2], cluster.directory / "second"
        new.settings = {"replica.fetch.max.bytes": 1000}
        new.start()
        source.stop()
        source.settings = {"log.dirs": f"{source.directory},{target}"}
        source.format("--ignore-formatted")
        source.start()
        for topic in topics:
            alter(cluster, TOPIC, topic, {"internal.segment.bytes": len(segment_bytes(source.directory / f"{topic}-0")) // 5})
        assign(cluster, topics, [2, 1])
        assign(cluster, topics, [2, 3])
        wanted = [{"Name": topic, "Partitions": [0]} for topic in topics]
        assert not errors_of(source.request("AlterReplicaLogDirs", 1, {"Dirs": [{"Path": str(target), "Topics": wanted}]}))
        wait_for("the moves", lambda: all((target / f"{topic}-0").exists() for topic in topics))
        for node, other in ((source, new), (new, source)):
            assign(cluster, topics, [node.id, other.id])
            for topic in topics:
                log = log_of(written / "node-2", topic)
                wait_for_end(node, topic, log)
                check_lookups(node, topic, log, step)
        check_scrub(cluster)


def delete_segments_without_epochs(node: Member, topic: str, bases: list[int], log: list[Stored], step: int) -> int:
    """A remote segment needs a leader epoch, which only magic 2 has. Returns the new log start offset."""
    first = next(stored.last for stored in log if stored.data[16] == 2)
    start = max(base for base in bases if base <= first)
    if start > 0:
        wait_for("the refusal", lambda: f"{topic}-0: could not copy a segment to remote storage: leader-epoch-checkpoint has no entry" in node.log.read_text())
        check_lookups(node, topic, log, step)
        done = run_dohle("topic", "delete-records", topic, "--partition", 0, "--before-offset", start, "--yes", "-b", node.address)
        assert done.returncode == 0, done
    return start


def check_tiering(node: Member, topic: str, log: list[Stored], step: int) -> None:
    bases = sorted(int(path.stem) for path in (node.directory / f"{topic}-0").glob("*.log"))
    alter(node, TOPIC, topic, {"remote.storage.enable": "true", "local.retention.bytes": 1})
    start = delete_segments_without_epochs(node, topic, bases, log, step)
    wait_for("the uploads", lambda: start_offset(node, topic, tiering.LOCAL_START) == bases[-1])
    node.stop()
    node.start()
    assign(node.cluster, [topic], [2, 1])
    wait_for("remote reads", lambda: topic_client.fetch(node, topic, offset=start)["Records"])
    check_lookups(node, topic, [stored for stored in log if stored.last >= start], step, start)


def check_tiering_and_expiry(node: Member, topic: str, step: int) -> None:
    log = log_of(node.directory, topic)
    if log[-1].data[16] == 2:
        check_tiering(node, topic, log, step)
    alter(node, TOPIC, topic, {"retention.ms": 1})
    wait_for("retention", lambda: start_offset(node, topic, tiering.EARLIEST) == log[-1].last + 1)


def check_compaction(node: Member, topic: str, step: int) -> None:
    latest = dict(line.split() for line in consume(node.cluster, topic, "%k %o\n"))
    alter(node, TOPIC, topic, {"segment.ms": 1})
    data = batches.batch([batches.record(key=b"roll")], first_ms=tiering.now_ms())
    end = topic_client.try_produce(node, topic, data)[0]["BaseOffset"]
    checkpoint = node.directory / "cleaner-offset-checkpoint"
    wait_for("compaction", lambda: f"{topic} 0 {end}" in checkpoint.read_text().splitlines())
    assert sorted(consume(node.cluster, topic, "%o\n")) == sorted([*latest.values(), b"%d" % end])
    check_lookups(node, topic, log_of(node.directory, topic), step)


def check_cleanup(version: str, written: Path, step: int) -> None:
    """The former follower compacts its logs, or moves them to tiered storage until they expire."""
    topics = topics_of(version)
    with swapped(version, written) as cluster:
        node = cluster[2]
        node.stop()
        node.settings = {"log.cleaner.enable": "true", "log.cleaner.delete.retention.ms": 10**13}
        node.start()
        for topic in topics:
            assign(cluster, [topic], [2, 1])
            (check_compaction if "compacted" in topic else check_tiering_and_expiry)(node, topic, step)
        check_scrub(cluster)
