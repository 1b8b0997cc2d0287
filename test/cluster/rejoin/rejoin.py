"""A replica returns to a partition that was compacted or shortened meanwhile. The returning broker is always Dohle."""
import contextlib
import itertools
import re
import struct
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "lib"))
from batches import batch, record
from dohle import run_dohle
from nodes import wait_for
from replicas import BROKER, EARLIEST, TOPIC, Partition, batches_of, configure, produced

COMPACTED = {"cleanup.policy": "compact", "segment.ms": 1, "min.cleanable.dirty.ratio": 0}
EXPIRING = {**COMPACTED, "delete.retention.ms": 0}
TRANSACTIONAL = 0x10
FETCH_MAX_BYTES = 1 << 20  # The default of replica.fetch.max.bytes.
REFETCH = "fetching the whole log again"
counter = itertools.count()


def keyed(key, value=b"v", **header):
    return batch([record(value, key)], first_ms=int(time.time() * 1000), **header)


def stored(partition, node):
    """Compaction renames segments while they are read, and one may be missing from a listing."""
    previous = None
    while True:
        with contextlib.suppress(FileNotFoundError):
            paths = sorted(path for path in partition.directory(node).glob("*.log*") if path.suffix in (".log", ".swap"))
            if paths == previous and all(path.suffix == ".log" for path in paths):
                return b"".join(path.read_bytes() for path in paths)
            previous = paths


def compact_until(partition, node, condition):
    def step():
        partition.produce(node, keyed(b"filler", str(next(counter)).encode()))
        return condition(stored(partition, node))
    wait_for(f"compaction of {partition.name}", step)


def begin_transaction(partition, node, key, acks=-1):
    request = partition.produce_request(keyed(key, attributes=TRANSACTIONAL, pid=8, producer_epoch=0, sequence=0), acks)
    assert produced(partition.cluster[node].request("Produce", 11, {**request, "TransactionalId": "t"}))["ErrorCode"] == 0


def abort_transaction(partition, node):
    marker = {"ProducerId": 8, "TransactionResult": False, "Topics": [{"Name": partition.name, "PartitionIndexes": [0]}]}
    (result,) = partition.cluster[node].request("WriteTxnMarkers", 1, {"Markers": [marker]})["Markers"]
    assert result["Topics"][0]["Partitions"][0]["ErrorCode"] == 0, result


def has_marker(data):
    return any(struct.unpack_from(">h", found, 21)[0] & 0x20 and struct.unpack_from(">i", found, 57)[0] for found in batches_of(data).values())


def kept_copies(partition, node):
    return list(partition.cluster[node].directory.glob(f"{partition.name}-0.*-stray"))


def refetches(partition, node):
    return partition.cluster[node].output(10**7).count(f"{partition.name}-0: {REFETCH}")


def keys(partition, node):
    partition.lead(node, node)
    lines = partition.cluster.kcat("-C", "-t", partition.name, "-e", "-q", "-X", "isolation.level=read_committed", "-f", "%k %S\n")
    return {key for key, size in dict(line.split() for line in lines.decode().splitlines()).items() if size != "-1"} - {"filler"}


def miss_a_deletion(cluster, name, away, leader, configs=None):
    """`away` has the key "deleted" and is stopped; the leader has neither the key nor its tombstone."""
    partition = Partition(cluster, name, [leader, away], {**EXPIRING, **(configs or {})})
    partition.produce(leader, keyed(b"kept"))
    partition.produce(leader, keyed(b"deleted"))
    assert cluster[away].stop() == 0
    partition.produce(leader, keyed(b"deleted", None))
    compact_until(partition, leader, lambda data: b"deleted" not in data)
    return partition


def expired_tombstone_does_not_revive_its_key(cluster, away, leader):
    partition = miss_a_deletion(cluster, "tombstone", away, leader)
    cluster[away].start()
    partition.wait_state(away, leader, {away, leader})
    assert keys(partition, away) == {"kept"}
    assert refetches(partition, away) == 1
    wait_for("the previous copy to be deleted", lambda: not kept_copies(partition, away))


def expired_marker_does_not_revive_its_transaction(cluster, away, leader):
    partition = Partition(cluster, "marker", [leader, away], EXPIRING)
    partition.produce(leader, keyed(b"kept"))
    begin_transaction(partition, leader, b"aborted")
    assert cluster[away].stop() == 0
    abort_transaction(partition, leader)
    partition.produce(leader, keyed(b"later", pid=8, producer_epoch=0, sequence=1))
    compact_until(partition, leader, lambda data: b"aborted" not in data and not has_marker(data))
    cluster[away].start()
    partition.wait_state(away, leader, {away, leader})
    assert keys(partition, away) == {"kept", "later"}


def future_timestamp_does_not_hide_an_absence(cluster, away, leader):
    """The first response has no gap. Appending it renews the modification time of the follower's segment."""
    partition = Partition(cluster, "future", [leader, away], {**COMPACTED, "delete.retention.ms": 4000})
    partition.produce(leader, keyed(b"deleted"))
    assert cluster[away].stop() == 0
    for key in (b"first", b"second"):
        partition.produce(leader, batch([record(b"x" * 700000, key)], first_ms=int(time.time() * 1000) + 1800000))
    configure(cluster[leader], TOPIC, partition.name, {"segment.bytes": "1048576"})
    partition.produce(leader, keyed(b"deleted", None))
    partition.produce(leader, keyed(b"third", b"x" * 700000))
    compact_until(partition, leader, lambda data: b"deleted" not in data)
    cluster[away].start()
    partition.wait_state(away, leader, {away, leader})
    assert keys(partition, away) == {"first", "second", "third"}


def expire_a_tombstone(partition, leader):
    configure(partition.cluster[leader], TOPIC, partition.name, {"delete.retention.ms": "0"})
    partition.produce(leader, keyed(b"deleted", None))
    compact_until(partition, leader, lambda data: b"deleted" not in data)


def retention_is_lowered_and_raised_meanwhile(cluster, away, leader):
    partition = Partition(cluster, "raised", [leader, away], COMPACTED)
    partition.produce(leader, keyed(b"kept"))
    partition.produce(leader, keyed(b"deleted"))
    assert cluster[away].stop() == 0
    expire_a_tombstone(partition, leader)
    configure(cluster[leader], TOPIC, partition.name, {"delete.retention.ms": None})
    cluster[away].start()
    partition.wait_state(away, leader, {away, leader})
    assert keys(partition, away) == {"kept"}


def snapshot_hides_a_lower_retention(cluster, away, leader):
    """The controller takes a snapshot after every change, so the returning broker sees neither change of the setting."""
    partition = Partition(cluster, "hidden", [leader, away], COMPACTED)
    partition.produce(leader, keyed(b"kept"))
    partition.produce(leader, keyed(b"deleted"))
    assert cluster[away].stop() == 0
    expire_a_tombstone(partition, leader)
    configure(cluster[leader], TOPIC, partition.name, {"delete.retention.ms": None})
    end = cluster.active_quorum()["HighWatermark"]

    def replaced():
        configure(cluster[leader], TOPIC, partition.name, {"retention.bytes": str(10**9 + next(counter))})
        return min(int(path.name[:20]) for path in cluster.controllers[0].directory.glob("__cluster_metadata-0/*.checkpoint")) > end
    wait_for("the snapshots", replaced)
    cluster[away].start()
    partition.wait_state(away, leader, {away, leader})
    assert keys(partition, away) == {"kept"}
    assert refetches(partition, away) == 1


def paused_follower_waits_for_current_metadata(cluster, away, leader):
    """It resumes while the controller is paused, so it still has the old delete.retention.ms."""
    partition = Partition(cluster, "paused", [leader, away], COMPACTED)
    partition.produce(leader, keyed(b"kept"))
    partition.produce(leader, keyed(b"deleted"))
    (controller,) = cluster.controllers
    cluster[away].pause()
    try:
        partition.wait_state(leader, leader, {leader})
        expire_a_tombstone(partition, leader)
        controller.pause()
        cluster[away].resume()
        wait_for("a fetch", lambda: b"filler" in stored(partition, away) or "paused-0: cannot replicate" in cluster[away].output(10**7))
    finally:
        cluster[away].resume()
        controller.resume()
    partition.wait_state(away, leader, {away, leader})
    assert keys(partition, away) == {"kept"}


def short_absence_keeps_the_log(cluster, away, leader):
    partition = Partition(cluster, "brief", [leader, away], COMPACTED)
    partition.produce(leader, keyed(b"kept"))
    assert cluster[away].stop() == 0
    (cluster[away].directory / "replication-offset-checkpoint").unlink()
    partition.produce(leader, keyed(b"key", b"superseded"))
    partition.produce(leader, keyed(b"key"))
    compact_until(partition, leader, lambda data: b"superseded" not in data)
    cluster[away].start()
    partition.wait_state(away, leader, {away, leader})
    assert all("(compaction)" in line for line in cluster[away].output(10**7).splitlines() if "partition brief-0: " in line)
    assert keys(partition, away) == {"kept", "key"}


def write_unacknowledged(partition, former, others, write):
    """The first record may complete a fetch that was waiting when its follower paused, and leaves no room in it for the next."""
    cluster = partition.cluster
    filler = keyed(b"filler", b"x" * (FETCH_MAX_BYTES - 100))  # Its CRC is slow, and the pause must be shorter than a session.
    for node in others:
        cluster[node].pause()
    try:
        partition.produce(former, filler, acks=1)
        write()
        wait_for("the append", lambda: b"ghost" in stored(partition, former))
        cluster[former].kill()
    finally:
        for node in others:
            cluster[node].resume()
    cluster.wait_fenced(former)


def former_leader_drops_records_in_a_compacted_epoch(cluster, former, second, third):
    partition = Partition(cluster, "diverged", [former, second], COMPACTED)
    partition.produce(former, keyed(b"kept"))
    write_unacknowledged(partition, former, [second], lambda: partition.produce(former, keyed(b"ghost"), acks=1))
    partition.wait_state(second, second)
    for _ in range(3):
        partition.produce(second, keyed(b"key", b"superseded"))
    partition.produce(second, keyed(b"key"))
    compact_until(partition, second, lambda data: b"superseded" not in data)
    partition.reassign(second, [third, second, former])
    partition.wait_state(third, second, {second, third})
    partition.lead(third, third)
    cluster[former].start()
    partition.wait_state(former, third, {former, second, third})
    assert keys(partition, former) == {"kept", "key"}
    assert refetches(partition, former) == 0


def former_leader_drops_a_transaction_below_the_log_start(cluster, former, second):
    partition = Partition(cluster, "deleted-start", [former, second])
    partition.produce(former, keyed(b"first"))

    def write():
        begin_transaction(partition, former, b"ghost", acks=1)
        for _ in range(3):
            partition.produce(former, keyed(b"filler"), acks=1)
    write_unacknowledged(partition, former, [second], write)
    partition.wait_state(second, second)
    while partition.produce(second, keyed(b"kept")) < 4:
        pass
    partition.delete_records(second, 4)
    cluster[former].start()
    partition.wait_state(former, second, {former, second})
    assert keys(partition, former) == {"kept"}


def former_leader_leaves_the_isr_before_its_first_fetch(cluster, former, second, files, log_start):
    """It becomes a follower in the ISR, with its log ending at 4. A held sync delays its first fetch."""
    partition = Partition(cluster, f"late-{log_start}", [former, second])
    partition.produce(former, keyed(b"first"))
    filler = keyed(b"filler", b"x" * (FETCH_MAX_BYTES - 100))  # See write_unacknowledged().
    with contextlib.ExitStack() as held:
        cluster[second].pause()
        try:
            partition.produce(former, filler, acks=1)
            begin_transaction(partition, former, b"ghost", acks=1)
            hold = held.enter_context(files.syncs(f"*/{partition.name}-0/*.log"))
            held.enter_context(cluster[former].connect()).send("Produce", 11, partition.produce_request(keyed(b"unsynced")))
            hold.wait()
            partition.lead(former, second)
        finally:
            cluster[second].resume()
        while partition.produce(second, keyed(b"deleted")) < log_start - 1:
            pass
        held.enter_context(cluster[second].connect()).send("DeleteRecords", 2, partition.delete_request(log_start))  # It waits for `former`.
        wait_for("the deletion", lambda: partition.offset(second, EARLIEST) == (0, log_start))
        partition.produce(second, keyed(b"kept"))
    partition.wait_state(second, second, {former, second})
    wait_for("the high watermark", lambda: partition.fetch(former, log_start)["HighWatermark"] == log_start + 1)
    assert partition.fetch(former, log_start)["LastStableOffset"] == log_start + 1


def throttle(partition, leader, rate):
    configure(partition.cluster[leader], BROKER, str(leader), {"leader.replication.throttled.rate": rate})


def previous_copy_outlives_an_unclean_election(cluster, away, leader):
    partition = miss_a_deletion(cluster, "overwritten", away, leader)
    for index in range(20):
        partition.produce(leader, keyed(b"large%d" % index, b"x" * 50000))
    configure(cluster[leader], TOPIC, partition.name, {"leader.replication.throttled.replicas": "*"})
    throttle(partition, leader, "1000")
    cluster[away].start()
    wait_for("the previous copy", lambda: kept_copies(partition, away))
    cluster[leader].stop()
    wait_for("an unclean election", lambda: run_dohle("repair", partition.name, 0, "--accept-loss", "-b", cluster[away].address).returncode == 0)
    wait_for("the copy to be kept", lambda: "the previous copy of a replica, because" in cluster[away].output(10**7))
    (copy,) = kept_copies(partition, away)
    assert b"kept" in b"".join(path.read_bytes() for path in copy.glob("*.log"))


def previous_copy_outlives_the_leader(cluster, away, leader):
    partition = miss_a_deletion(cluster, "last-copy", away, leader)
    for index in range(20):
        partition.produce(leader, keyed(b"large%d" % index, b"x" * 50000))
    configure(cluster[leader], TOPIC, partition.name, {"leader.replication.throttled.replicas": "*"})
    throttle(partition, leader, "20000")
    before = stored(partition, away)
    cluster[leader].pause()
    cluster[away].start()
    assert stored(partition, away) == before and not refetches(partition, away)
    cluster[leader].resume()
    (copy,) = wait_for("the previous copy", lambda: kept_copies(partition, away))
    cluster[away].kill()
    cluster[away].start()
    assert kept_copies(partition, away) == [copy]
    assert b"kept" in b"".join(path.read_bytes() for path in copy.glob("*.log"))
    throttle(partition, leader, None)
    partition.wait_state(away, leader, {away, leader})
    wait_for("the previous copy to be deleted", lambda: not kept_copies(partition, away))
    assert "deleted" not in keys(partition, away)


def refetch_completes_a_move(cluster, away, leader):
    """`away` has two log directories."""
    partition = Partition(cluster, "moving", [leader, away], EXPIRING)
    partition.produce(leader, keyed(b"deleted"))
    for index in range(30):
        partition.produce(leader, keyed(b"large%d" % index, b"x" * 100000))
    directories = [Path(path) for path in cluster[away].settings["log.dirs"].split(",")]
    (target,) = (path for path in directories if not (path / "moving-0").exists())
    configure(cluster[away], BROKER, str(away), {"replica.alter.log.dirs.io.max.bytes.per.second": "1000"})
    cluster.create_topic("after-the-throttle", assignment=[[leader]])
    cluster[away].request("AlterReplicaLogDirs", 2, {"Dirs": [{"Path": str(target), "Topics": [{"Name": "moving", "Partitions": [0]}]}]})
    wait_for("the move", lambda: list(target.glob("moving-0.*-future")))
    assert cluster[away].stop() == 0
    partition.produce(leader, keyed(b"deleted", None))
    compact_until(partition, leader, lambda data: b"deleted" not in data)
    cluster[away].start()
    partition.wait_state(away, leader, {away, leader})
    assert [path for path in directories if (path / "moving-0").exists()] == [target]
    assert keys(partition, away) == {f"large{index}" for index in range(30)}


def full_disk_keeps_the_last_copy(cluster, away, leader, disk):
    partition = miss_a_deletion(cluster, "full", away, leader, {"leader.replication.throttled.replicas": "*"})
    for index in range(20):
        partition.produce(leader, keyed(b"large%d" % index, b"x" * 50000))
    throttle(partition, leader, "20000")
    cluster[away].start()
    (copy,) = wait_for("the previous copy", lambda: kept_copies(partition, away))
    assert cluster[leader].stop() == 0
    disk.fill()
    wait_for("a full disk", lambda: "is full" in cluster[away].output(10**7))
    time.sleep(2.5)  # Previous copies are reviewed every second.
    assert b"kept" in b"".join(path.read_bytes() for path in copy.glob("*.log"))
    cluster[leader].start()
    wait_for("its files to be deleted", lambda: not list(copy.glob("*.log")))
    disk.heal()  # The empty directory stays until a checkpoint can be written.
    wait_for("the previous copy to be deleted", lambda: not kept_copies(partition, away))


def leader_keeps_tombstones_for_a_slow_copy(cluster, new, leader):
    partition = Partition(cluster, "slow", [leader], {**EXPIRING, "leader.replication.throttled.replicas": "*"})
    partition.produce(leader, keyed(b"deleted"))
    for index in range(100):
        partition.produce(leader, keyed(b"large%d" % index, b"x" * 20000))
    throttle(partition, leader, "20000")
    partition.reassign(leader, [leader, new])
    wait_for("the first record", lambda: b"deleted" in stored(partition, new))
    partition.produce(leader, keyed(b"deleted", None))
    for _ in range(3):
        mark = b"mark%d" % next(counter)
        partition.produce(leader, keyed(b"filler", mark))
        compact_until(partition, leader, lambda data, mark=mark: mark not in data)
    assert stored(partition, leader).count(b"deleted") == 1
    throttle(partition, leader, None)
    partition.wait_state(new, leader, {new, leader})
    compact_until(partition, leader, lambda data: b"deleted" not in data)
    assert "deleted" not in keys(partition, new) and not refetches(partition, new)


def unclean_election_restores_compacted_values(cluster, former, second):
    partition = Partition(cluster, "unclean", [former, second], COMPACTED)
    partition.produce(former, keyed(b"key", b"older"))
    partition.produce(former, keyed(b"kept"))
    assert cluster[second].stop() == 0
    partition.produce(former, keyed(b"key", b"lost"))
    compact_until(partition, former, lambda data: b"older" not in data)
    assert cluster[former].stop() == 0
    cluster[second].start()
    assert partition.elect(second, unclean=True) == 0
    partition.produce(second, keyed(b"new"))
    cluster[former].start()
    partition.wait_state(former, second, {former, second})
    assert keys(partition, former) == {"key", "kept", "new"}


def reassignment_ended_by_an_unclean_election_keeps_the_source(cluster, source, target):
    """The target is stopped, so it has no records when it is elected."""
    assert cluster[target].stop() == 0
    verified, partition = (Partition(cluster, name, [source]) for name in ("verified", "unverified"))
    for each in (verified, partition):
        each.produce(source, keyed(b"acknowledged"))
    partition.reassign(source, [target])
    wait_for("the reassignment", lambda: len(partition.state(source)["ReplicaNodes"]) == 2)
    cluster[source].pause()
    try:
        cluster[target].start()
        partition.wait_state(target, -1)
        assert partition.elect(target, unclean=True) == 0
    finally:
        cluster[source].resume()
    verified.wait_state(source, source)
    verified.reassign(source, [target])
    wait_for("the removals", lambda: not partition.directory(source).exists() and not verified.directory(source).exists())
    (copy,) = kept_copies(partition, source)
    assert b"acknowledged" in b"".join(path.read_bytes() for path in copy.glob("*.log"))
    assert not kept_copies(verified, source) and b"acknowledged" in stored(verified, target)


def three_segments(cluster, name, replicas):
    partition = Partition(cluster, name, replicas, {"segment.bytes": 1 << 20})
    for key in (b"oldest", b"middle", b"newest"):
        partition.produce(replicas[0], keyed(key, b"x" * 600000))
    partition.wait_identical(*replicas)
    return partition


def remove_oldest_segment(partition, node):
    for path in partition.directory(node).glob("0" * 20 + ".*"):
        path.unlink()


def removed_segment_is_fetched_again(cluster, away, leader):
    for name, crashes in (("removed-stopped", False), ("removed-killed", True)):
        partition = three_segments(cluster, name, [leader, away])
        assert cluster[away].stop() == 0  # This stores the leader epochs.
        if crashes:
            cluster[away].start()
            partition.wait_state(away, leader, {away, leader})
            cluster[away].kill()
        partition.wait_state(leader, leader, {leader})
        remove_oldest_segment(partition, away)
        cluster[away].start()
        partition.wait_state(away, leader, {away, leader})
        assert keys(partition, away) == {"oldest", "middle", "newest"}
        assert refetches(partition, away) == 1
        if crashes:
            wait_for("the previous copy to be deleted", lambda partition=partition: not kept_copies(partition, away))
        else:
            assert f"{name}-0: set offsets 1 to 2 aside" in (log := cluster[away].output(10**7)) and "(damaged)" in log, log


def last_leader_without_its_oldest_segment_does_not_lead(cluster, last, other):
    """There are two ways out: electing the other replica, and accepting the loss. The follower's records survive both."""
    elected, accepted = (three_segments(cluster, name, [last, other]) for name in ("head-elected", "head-accepted"))
    assert cluster[other].stop() == 0
    assert cluster[last].stop() == 0
    for partition in (elected, accepted):
        remove_oldest_segment(partition, last)
    cluster[last].start()
    cluster[other].start()
    for partition in (elected, accepted):
        wait_for("the report", lambda name=partition.name: f"{name}-0 has lost offsets 0 to 0" in cluster[last].output(10**7))
    assert cluster[last].stop() == 0
    assert b"oldest" in stored(accepted, other)
    elected.wait_state(other, -1)
    assert elected.elect(other, unclean=True) == 0
    checkpoint = cluster[last].directory / "recovery-point-offset-checkpoint"
    checkpoint.write_text(re.sub(r"(?m)^head-accepted 0 .*", "head-accepted 0 0", checkpoint.read_text()))
    cluster[last].start()
    elected.wait_state(last, other, {last, other})
    assert keys(elected, last) == {"oldest", "middle", "newest"}
    # The comparison of logs prefers a Dohle follower at once. Otherwise this replica leads until the follower shows that it has more.
    proof = re.compile(f"head-accepted-0(: proposing broker {other} as the leader| lacks offsets 0 to 0)")
    wait_for("the follower's proof", lambda: proof.search(cluster[last].output(10**7)))
    accepted.wait_state(last, other, {last, other})
    assert keys(accepted, last) == keys(accepted, other) == {"oldest", "middle", "newest"}


def damaged_copy_goes_with_its_topic(cluster, away, leader):
    """The second copy is found by a restart."""
    partitions = [three_segments(cluster, name, [leader, away]) for name in ("damaged-first", "damaged-second")]
    assert cluster[away].stop() == 0
    for partition in partitions:
        min(partition.directory(away).glob("*.log")).unlink()
    cluster[away].start()
    for partition in partitions:
        partition.wait_state(away, leader, {away, leader})
        assert kept_copies(partition, away)
        cluster[away].request("DeleteTopics", 4, {"TopicNames": [partition.name], "TimeoutMs": 60000})
        wait_for("the copy to be deleted", lambda partition=partition: not kept_copies(partition, away))
        assert cluster[away].stop() == 0
        cluster[away].start()
