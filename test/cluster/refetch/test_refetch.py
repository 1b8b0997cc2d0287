"""A replica is fetched again only with room, an ISR that can spare it, and the controller's agreement."""
import base64
import os
import re
import shlex
import shutil
import time

import holds
import pytest
from batches import batch, record
from disks import Disks
from dohle import check_dohle, run_dohle
from nodes import TIMEOUTS_ONLY, Cluster, wait_for
from replicas import BROKER, STEADY, TOPIC, Partition, batches_of, configure, records

MIB = 1 << 20
FIRST_SEGMENT = f"{0:020}.log"
SETTINGS = {**STEADY, "dohle.shards": 2, "log.segment.delete.delay.ms": 0}


@pytest.fixture(scope="module", name="cluster")
def three_brokers():
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 3, settings=SETTINGS) as cluster:
        yield cluster.start()


def old_copies(partition, node):
    return list(partition.cluster[node].directory.glob(f"{partition.name}-0.*-stray"))


def refetch(partition, node):
    check_dohle("repair", partition.name, 0, "--refetch", "--broker", node, "-b", partition.cluster.bootstrap)


def listing(partition):
    return " ".join(run_dohle("repair", partition.name, "-b", partition.cluster.bootstrap).stdout.split())


def await_wait(partition, node, reason):
    """Both the log and `dohle repair` give the reason. Returns the commands in the log's line."""
    line = wait_for(reason, lambda: re.search(f"{partition.name}-0: the replica waits.*{reason}.*", partition.cluster[node].output(10**6)))[0]
    wait_for("the report", lambda: reason in listing(partition))
    return [shlex.split(command) for command in re.findall("`dohle ([^`]*)`", line)]


def await_replaced(partition, *nodes):
    wait_for("the old copies", lambda: all(old_copies(partition, node) for node in nodes))
    wait_for("the ISR", lambda: not any(partition.state(node)["OfflineReplicas"] for node in nodes) and not partition.cluster.out_of_sync(partition.name))


def overwrite(partition, node, text, new, shift=0):
    with open(partition.directory(node) / FIRST_SEGMENT, "r+b") as segment:
        os.pwrite(segment.fileno(), new, segment.read().index(text) + shift)


def fill(partition, megabytes):
    partition.cluster.kcat("-P", "-t", partition.name, "-K:", data=b"".join(b"%d:%s\n" % (i, b"x" * (MIB // 8)) for i in range(8 * megabytes)))


def throttle(partition, leader, rate):
    configure(partition.cluster[leader], TOPIC, partition.name, {"leader.replication.throttled.replicas": "*"})
    configure(partition.cluster[leader], BROKER, str(leader), {"leader.replication.throttled.rate": rate})


def leave_free(disk, megabytes):
    disk.take(shutil.disk_usage(disk.path).free - megabytes * MIB)


def test_the_only_replica_is_refused_until_it_has_a_copy(cluster):
    partition, at = Partition(cluster, "sole", [1]), ("-b", cluster.bootstrap)
    partition.produce(1, records(b"kept"))
    refusal = check_dohle("repair", "sole", "--refetch", "--broker", 1, *at, status=1).stderr
    [command] = re.findall(r"`dohle (.+?)`", refusal)
    check_dohle(*({"TOPIC": "sole", "N": 3}.get(word, word) for word in command.split()), *at)
    cluster.settle()
    refetch(partition, 1)
    await_replaced(partition, 1)
    assert b"kept" in partition.wait_identical(1, 2, 3)


@pytest.mark.parametrize(("replicas", "min_insync"), [([1, 2], 1), ([1, 2, 3], 2), ([1, 2, 3], 1)], ids=["two", "three", "three-min-1"])
def test_all_replicas_at_once_take_turns(cluster, replicas, min_insync):
    least = len(replicas) - 1
    partition = Partition(cluster, f"all-{least}-{min_insync}", replicas, {"min.insync.replicas": min_insync})
    partition.produce(1, records(b"before"))
    cluster[101].pause()
    try:
        for node in replicas:
            refetch(partition, node)
        wait_for("the report", lambda: listing(partition).count("the controller has not confirmed") == len(replicas))
        partition.produce(1, records(b"meanwhile"))
        assert not any(old_copies(partition, node) for node in replicas)
    finally:
        cluster[101].resume()
    states = []

    def all_replaced():
        states.append(partition.state(3))
        return all(old_copies(partition, node) for node in replicas)
    wait_for("every replica", all_replaced)
    await_replaced(partition, *replicas)
    assert all(state["LeaderId"] >= 0 and len(state["IsrNodes"]) >= least for state in states)
    assert re.findall(b"before|meanwhile", partition.wait_identical(*replicas)) == [b"before", b"meanwhile"]


def test_a_replica_that_the_isr_needs_stays_until_the_printed_command(cluster):
    partition = Partition(cluster, "needed", [1, 2], {"min.insync.replicas": 2})
    partition.produce(1, records(b"before"))
    refetch(partition, 2)
    command = await_wait(partition, 2, "min.insync.replicas=2 needs every replica")[0]
    partition.produce(1, records(b"meanwhile"))
    assert not old_copies(partition, 2)
    check_dohle(*command, "-b", cluster.bootstrap)
    await_replaced(partition, 2)


def test_the_wait_ends_when_another_replica_returns(cluster):
    partition = Partition(cluster, "returns", [1, 2, 3], {"min.insync.replicas": 2})
    assert cluster[3].stop() == 0
    try:
        partition.wait_state(1, 1, {1, 2})
        refetch(partition, 1)
        command = await_wait(partition, 1, "too few other replicas are in sync")[0]
        partition.produce(1, records(b"meanwhile"))
    finally:
        cluster[3].start()
    check_dohle(*command, "-b", cluster.bootstrap)
    await_replaced(partition, 1)


def test_a_leader_does_not_resign_for_a_follower_that_is_dead_but_not_fenced():
    with Cluster(combined=["dohle"], brokers=["dohle"] * 2, settings=SETTINGS | TIMEOUTS_ONLY) as cluster:
        partition = Partition(cluster.start(), "t", [1, 2, 3], {"min.insync.replicas": 1})
        partition.produce(1, records(b"served"))
        cluster[2].kill()
        refetch(partition, 1)
        await_wait(partition, 1, "another in-sync replica has not responded")
        assert partition.state(1)["LeaderId"] == 1 and b"served" in partition.fetch(1)["Records"]


@pytest.mark.parametrize("min_insync", [1, 2])
def test_a_leader_hands_over_if_its_damage_stops_the_follower_that_it_waits_for(min_insync):
    """Broker 2 has compacted the damaged offset, so the leader needs a refetch. The ISR cannot spare it without broker 3."""
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 3, settings=STEADY) as cluster:
        cluster[1].settings["log.cleaner.backoff.ms"] = 3600000
        configs = {"cleanup.policy": "compact", "segment.ms": 1000, "min.cleanable.dirty.ratio": 0, "min.insync.replicas": min_insync}
        partition = Partition(cluster.start(), "once-compacted", [1, 2, 3], configs)
        cluster[3].stop()
        partition.wait_state(1, 1, {1, 2})
        first_ms = int(time.time() * 1000) - 60000
        for number, key in enumerate(b"abbbbcd"):
            partition.produce(1, batch([record(b"value%d" % number, bytes([key]))], first_ms=first_ms + 2000 * number))
        wait_for("the compaction", lambda: list(batches_of(partition.stored(2))) == [0, 4, 5, 6])
        configure(cluster[1], TOPIC, partition.name, {"cleanup.policy": "delete"})
        cluster.settle()
        corrupt(partition, 1, b"value2")
        cluster[3].start()
        await_replaced(partition, 1)
        assert all(batches_of(partition.stored(node)).keys() >= {0, 4, 5, 6} for node in (1, 2, 3))
        assert b"XXXXXX" not in partition.stored(1)


def test_an_empty_replica_stays_online_beside_the_directory_of_an_earlier_assignment():
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 2, settings=STEADY) as cluster:
        partition = Partition(cluster.start(), "returned", [1])
        [topic] = cluster[1].request("Metadata", 12, {"Topics": [{"Name": partition.name}]})["Topics"]
        topic_id = base64.urlsafe_b64encode(topic["TopicId"]).decode().rstrip("=")
        cluster[2].stop()
        earlier = cluster[2].directory / f"returned-0.{b'unassg'.hex():1<32}-stray"
        earlier.mkdir()
        (earlier / "partition.metadata").write_text(f"version: 0\ntopic_id: {topic_id}")
        cluster[2].start()
        partition.reassign(1, [1, 2])
        wait_for("the new directory", partition.directory(2).exists)
        partition.reassign(1, [2])
        partition.wait_state(2, 2, {2})
        cluster[2].stop()
        cluster[2].start()
        wait_for("the partition", lambda: partition.fetch(2)["ErrorCode"] == 0)
        assert earlier.exists()


def test_a_log_that_cannot_be_truncated_leaves_the_elr_before_it_is_emptied(cluster):
    partition = Partition(cluster, "truncated", [1, 2], {"min.insync.replicas": 2})
    fill(partition, 4)
    throttle(partition, 2, "1")
    filler, uncommitted = records(b"may answer a waiting fetch" * 40000), records(b"uncommitted" * 2000)
    cluster[2].pause()
    try:
        for data in (filler, uncommitted):
            partition.produce(1, data, acks=1)
        wait_for("the append", lambda: partition.stored(1).endswith(uncommitted[16:]))
        for data in (filler, uncommitted):
            overwrite(partition, 1, data[16:100], b"\xff" * 4, -8)  # The batch's length.
        partition.lead(1, 2)
    finally:
        cluster[2].resume()
    wait_for("the old copy", lambda: old_copies(partition, 1))
    assert "truncated-0 cannot be truncated" in cluster[1].output(10**6)
    cluster.settle()
    (state,) = cluster[1].request("DescribeTopicPartitions", 0, {"Topics": [{"Name": "truncated"}], "Cursor": None})["Topics"][0]["Partitions"]
    throttle(partition, 2, None)
    assert (state["IsrNodes"], state["EligibleLeaderReplicas"] or []) == ([2], [])
    await_replaced(partition, 1)
    assert b"uncommitted" not in partition.wait_identical(1, 2)


def test_healing_a_compacted_log_waits_for_room():
    with Cluster(combined=["dohle"], brokers=["dohle"], settings=SETTINGS) as cluster, Disks(cluster, 128, [cluster[2]]) as disks:
        cluster[2].settings["log.cleaner.backoff.ms"] = 3600000
        table = Partition(cluster.start(), "table", [1, 2], {"cleanup.policy": "compact", "segment.bytes": MIB})
        for value in (b"old value", b"new value"):
            table.produce(1, batch([record(value, b"key")], first_ms=1))
        fill(table, 12)
        wait_for("the leader's compaction", lambda: b"old value" not in (table.directory(1) / FIRST_SEGMENT).read_bytes())
        leave_free(disks[cluster[2]], 8)
        overwrite(table, 2, b"old value", b"?")
        assert table.fetch(2, 0)["ErrorCode"] != 0
        await_wait(table, 2, "its log directory has no room")
        assert b"new value" in table.fetch(2, 1)["Records"] and not old_copies(table, 2) and not cluster.out_of_sync("table")
        disks[cluster[2]].heal()
        await_replaced(table, 2)


@pytest.mark.parametrize("limit", ["its log directory", "dohle.disk.max.bytes"], ids=["disk", "limit"])
def test_two_copies_do_not_count_on_the_same_room(limit):
    with Cluster(combined=["dohle"], brokers=["dohle"], settings=SETTINGS) as cluster, Disks(cluster, 128, [cluster[2]]) as disks:
        if limit == "dohle.disk.max.bytes":
            cluster[2].settings[limit] = 44 * MIB
        cluster.start()
        first, second = (Partition(cluster, name, [1, 2], {"segment.bytes": MIB}) for name in ("first", "second"))
        fill(first, 10)
        fill(second, 10)
        if limit == "its log directory":
            leave_free(disks[cluster[2]], 17)
        throttle(first, 1, "1")
        refetch(first, 2)
        wait_for("the first old copy", lambda: old_copies(first, 2))
        refetch(second, 2)
        command = await_wait(second, 2, f"{limit} has no room")[1]
        throttle(first, 1, None)
        await_replaced(first, 2)
        assert "has no room" in listing(second) and not old_copies(second, 2)
        wait_for("the deletion", lambda: run_dohle(*(word.replace("TOPIC", "first") for word in command), "-b", cluster.bootstrap).returncode == 0)
        await_replaced(second, 2)


def test_a_copy_still_waits_for_room_after_a_crash():
    settings = {**SETTINGS, "broker.session.timeout.ms": 3000}
    with Cluster(combined=["dohle"], brokers=["dohle"], settings=settings) as cluster, Disks(cluster, 128, [cluster[2]]) as disks:
        partition = Partition(cluster.start(), "t", [1, 2], {"segment.bytes": MIB})
        fill(partition, 16)
        throttle(partition, 1, "1")
        refetch(partition, 2)
        wait_for("the old copy", lambda: old_copies(partition, 2))
        cluster[2].kill()
        leave_free(disks[cluster[2]], 4)
        throttle(partition, 1, None)
        cluster[2].start()
        command = await_wait(partition, 2, "its log directory has no room")[1]
        assert partition.state(1)["OfflineReplicas"] == [2] and "is full" not in cluster[2].output(10**6)
        refusal = check_dohle(*command, "-b", cluster.bootstrap, status=1).stdout
        check_dohle(*shlex.split(re.findall("dohle (.*--name.*)", refusal)[0]))
        partition.wait_state(1, 1, {1, 2})
        partition.wait_identical(1, 2)


def corrupt(partition, node, text):
    segment = next(path for path in partition.directory(node).glob("*.log") if text in path.read_bytes())
    with open(segment, "r+b") as file:
        os.pwrite(file.fileno(), b"?", file.read().index(text))


@pytest.mark.parametrize("damaged", [[1, 3], [1]], ids=["all", "leader"])
def test_a_damaged_copy_is_deleted_only_for_a_verified_one(damaged):
    settings = {**SETTINGS, "dohle.scrub.max.bytes.per.second": MIB // 8}
    with Cluster(combined=["dohle"], brokers=["dohle"] * 2, settings=settings) as cluster, Disks(cluster, 128, [cluster[2]]) as disks:
        partition = Partition(cluster.start(), "t", [1, 2, 3], {"segment.bytes": MIB})
        fill(partition, 12)
        partition.produce(1, records(b"precious"))
        fill(partition, 3)
        assert cluster[2].stop() == 0
        os.truncate(max(partition.directory(2).glob("*.log")), 1000)
        for node in damaged:
            corrupt(partition, node, b"precious")
        leave_free(disks[cluster[2]], 24)
        cluster[2].start()
        check_dohle(*await_wait(partition, 2, "the leader first scrubs its log")[0], "-b", cluster.bootstrap)
        wait_for("the leader's healing", lambda: "t-0 has healed" in cluster[1].output(10**6))
        assert b"precious" in cluster.kcat("-Ceq", "-t", "t")
        wait_for("the new copy", lambda: "t-0 is fetched again" in cluster[2].output(10**6))
        disks[cluster[2]].heal()
        cluster.wait_in_sync()
        assert bool(old_copies(partition, 2)) == (3 in damaged)


def test_healing_waits_for_a_copy_that_is_being_set_aside():
    with Cluster(combined=["dohle"], brokers=["dohle"], settings={**SETTINGS, "dohle.disk.hung.ms": 600000}) as cluster:
        files = holds.Files.of(cluster[2])
        partition = Partition(cluster.start(), "t", [1, 2])
        for value in (b"precious", b"last"):
            partition.produce(1, records(value))
        with files.syncs(str(cluster[2].directory)):
            refetch(partition, 2)
            wait_for("the new log", lambda: "t-0 is fetched again" in cluster[2].output(10**6))
            corrupt(partition, 1, b"precious")
            run_dohle("repair", "t", 0, "--scrub", "--broker", 1, "-b", cluster.bootstrap)
            wait_for("the search", lambda: "a replica that may have them" in listing(partition) or "no intact copy" in cluster[1].output(10**6))
            assert not old_copies(partition, 2)
            assert "no intact copy" not in cluster[1].output(10**6)
        wait_for("the leader's healing", lambda: "t-0 has healed" in cluster[1].output(10**6))
        assert cluster.kcat("-Ceq", "-t", "t").split() == [b"precious", b"last"]


def test_an_outdated_copy_is_not_deleted_for_a_leader_with_undetected_damage():
    settings = {**SETTINGS, "dohle.disk.max.bytes": 512 * MIB, "broker.session.timeout.ms": 3000}
    with Cluster(combined=["dohle"], brokers=["dohle"], settings=settings) as cluster:
        partition = Partition(cluster.start(), "t", [1, 2])
        for value in (b"deleted", b"precious", b"last"):
            partition.produce(1, records(value))
        cluster[2].kill()
        partition.wait_state(1, 1, {1})
        partition.delete_records(1, 1)
        assert cluster[1].stop() == 0  # Records of an earlier leader epoch must be verified.
        cluster[1].start()
        (cluster[2].directory / "replication-offset-checkpoint").unlink(missing_ok=True)
        corrupt(partition, 1, b"precious")
        cluster[2].start()
        wait_for("the leader's healing", lambda: "t-0 has healed" in cluster[1].output(10**6))
        cluster.wait_in_sync()
        assert "has yet to verify" in cluster[2].output(10**6)
        assert cluster.kcat("-Ceq", "-t", "t").split() == [b"precious", b"last"]


def test_a_full_disk_does_not_delete_an_outdated_copy_for_a_leader_with_undetected_damage():
    settings = {**SETTINGS, "dohle.disk.recovery.ms": 200, "broker.session.timeout.ms": 3000, "dohle.scrub.max.bytes.per.second": 100 * MIB}
    with Cluster(combined=["dohle"], brokers=["dohle"], settings=settings) as cluster, Disks(cluster, 128, [cluster[2]]) as disks:
        partition = Partition(cluster.start(), "t", [1, 2], {"segment.bytes": MIB})
        fill(partition, 8)
        partition.produce(1, records(b"precious"))
        fill(partition, 2)
        partition.wait_identical(1, 2)
        throttle(partition, 1, "1")
        cluster[2].kill()
        partition.wait_state(1, 1, {1})
        partition.delete_records(1, 1)
        assert cluster[1].stop() == 0
        corrupt(partition, 1, b"precious")
        cluster[1].start()
        (cluster[2].directory / "replication-offset-checkpoint").unlink(missing_ok=True)
        cluster[2].start()
        wait_for("the old copy", lambda: old_copies(partition, 2))
        other = Partition(cluster, "other", [2])
        disks[cluster[2]].fill()
        other.try_produce(2, records(b"finds the disk full"), acks=1)
        wait_for("the leader's healing", lambda: "t-0 has healed" in cluster[1].output(10**6))
        assert b"precious" in partition.stored(1)
        disks[cluster[2]].heal()


def test_healing_refuses_a_diverged_batch_of_the_same_size():
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 2, settings=SETTINGS) as cluster:
        partition = Partition(cluster.start(), "t", [1, 2])
        partition.produce(1, records(b"first"))
        assert cluster[2].stop() == 0
        partition.wait_state(1, 1, {1})
        partition.produce(1, records(b"wrong"))
        assert cluster[1].stop() == 0
        cluster[2].start()
        assert partition.elect(2, unclean=True) == 0
        for value in (b"right", b"last"):
            partition.produce(2, records(value))
        cluster[1].start()
        partition.wait_state(2, 2, {1, 2})
        assert old_copies(partition, 1)
        partition.reassign(2, [2])
        wait_for("the reassignment", lambda: not partition.directory(1).exists())
        assert cluster[2].stop() == 0
        corrupt(partition, 2, b"right")
        # A recovery that skips the first batch of a leader epoch lets that epoch begin at the next one.
        epochs = partition.directory(2) / "leader-epoch-checkpoint"
        epochs.write_text(epochs.read_text().replace(" 1\n", " 2\n"))
        cluster[2].start()

        def decided():
            partition.fetch(2, 1)
            return "t-0 has healed" in cluster[2].output(10**6) or "may never have been committed" in listing(partition)
        wait_for("the healer's decision", decided)
        assert b"wrong" not in partition.stored(2)
        run_dohle("repair", "t", 0, "--accept-loss", "-b", cluster.bootstrap)
        wait_for("the accepted copy", lambda: b"wrong" in partition.fetch(2, 1)["Records"])


def test_repair_advises_waiting_for_an_election_before_accepting_a_loss():
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 2, settings={**SETTINGS, "broker.session.timeout.ms": 3000}) as cluster:
        partition = Partition(cluster.start(), "t", [1, 2])
        partition.produce(1, records(b"kept"))
        assert cluster[2].stop() == 0
        partition.wait_state(1, 1, {1})
        cluster[1].kill()
        cluster[2].start()
        with holds.Files.of(cluster[1]).reads("*/t-0/*.log") as hold:
            cluster[1].start()
            hold.wait()
            cluster.settle()
            cluster[101].pause()
        report = wait_for("the recovery", lambda: (text := listing(partition)).count("has an intact log") == 2 and text)
        assert re.search("wait for them to elect a leader.*--accept-loss", report)
        cluster[101].resume()
        partition.wait_state(1, 1, {1, 2})
