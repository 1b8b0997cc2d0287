"""Damage does not reach the store, and a damaged copy does not replace an intact local segment."""
import tempfile
from collections.abc import Callable
from pathlib import Path

import batches
import holds
import rounds
from dohle import check_dohle, run_dohle
from incomplete import DELETE_LOCAL, await_local_start, keys_of
from nodes import Cluster, wait_for
from tiered_node import first_committed_fetch, server, transactional_producer
from tiering import BATCH_BYTES, HIGHEST_REMOTE, LATEST, LOCAL_START, METADATA, TIERED, Broker, Partition, now_ms, settings
from tier_stores import Folder, new_store
from verifying import KEEP_LOCAL

ONE_COORDINATOR = {"transaction.state.log.num.partitions": 1, "transaction.state.log.replication.factor": 1, "transaction.state.log.min.isr": 1}
NO_COPYING = {"remote.log.copy.disable": "true", "local.retention.bytes": -2}


def write_an_abort(t: Partition) -> list[dict[str, int]]:
    """The transaction begins in the segment [0, 4), and is aborted in [4, 8). Returns it as a Fetch lists it."""
    t.produce(1)
    producer, epoch = transactional_producer(t.broker)
    t.send(batches.batch(values=[t.value(1)], first_ms=now_ms(), attributes=0x10, pid=producer, producer_epoch=epoch, sequence=0), "x")
    t.produce(4)
    assert t.broker.ask("EndTxn", 3, {"TransactionalId": "x", "ProducerId": producer, "ProducerEpoch": epoch, "Committed": False})["ErrorCode"] == 0
    t.await_offset(LATEST, 7)
    t.produce(3)
    return [{"ProducerId": producer, "FirstOffset": 1}]


def corrected_on_upload(name: str, change: Callable[[bytes], bytes], lost_snapshot: bool = False) -> Callable[[], None]:
    def test() -> None:
        with server(ONE_COORDINATOR) as s:
            t = s.topic(configs=NO_COPYING)
            aborted = write_an_abort(t)
            assert s.node.stop(120) == 0
            index = Path(s.node.directory) / f"t-0/{4:020}.txnindex"
            changed = change(index.read_bytes())
            index.unlink()  # With its checksum attribute, loading would already rebuild it.
            index.write_bytes(changed)
            if lost_snapshot:
                index.with_suffix(".snapshot").unlink()
            s.node.start(120)
            s.configure("t", {"remote.log.copy.disable": "false"} | DELETE_LOCAL)
            wait_for("the local retention", lambda: t.offset(LOCAL_START) > 6)
            assert first_committed_fetch(t)["AbortedTransactions"] == aborted
    test.__name__ = f"a_transaction_index_{name}_is_corrected_on_upload"
    return test


def a_copy_that_is_recorded_without_aborts_is_replaced() -> None:
    """So an earlier release recorded a segment whose transaction index was lost. The copy has been verified since."""
    with server(ONE_COORDINATOR) as s:
        t = s.topic(configs=KEEP_LOCAL)
        aborted = write_an_abort(t)
        wait_for("the copies", lambda: t.status()["copiedEndOffset"] > 6)
        wrong, = keys_of(s.store, 4, ".log")
        records = [record | {"TxnIndexEmpty": True} for record in s.remote_metadata()]
        s.configure("t", NO_COPYING)
        s.delete(METADATA)
        wait_for("the empty metadata topic", lambda: t.status()["remoteSegments"] == 0 and Partition(s, METADATA).read(0) == [])
        s.write_metadata(*records)
        t.await_problem("it lacks aborted transactions; the local segments stay until they are copied again")
        s.configure("t", {"remote.log.copy.disable": "false"} | DELETE_LOCAL)
        wait_for("the replacement", lambda: t.offset(LOCAL_START) > 6 and wrong not in s.store.keys())
        assert first_committed_fetch(t)["AbortedTransactions"] == aborted


def a_follower_keeps_the_aborts_that_a_copy_lacks() -> None:
    """The follower has verified the batches, and the leader has deleted its segments. LocalTieredStorage has no checksum of an index."""
    with tempfile.TemporaryDirectory() as directory:
        local = {name: value for name, value in settings(Folder(Path(directory))).items() if name != "dohle.tier.url"} | {
            "remote.log.storage.system.enable": "true", "rsm.config.dir": directory, "rlmm.config.remote.log.metadata.topic.replication.factor": 1,
            "remote.log.storage.manager.class.name": "org.apache.kafka.server.log.remote.storage.LocalTieredStorage"}
        with Cluster(combined=["dohle"], brokers=["dohle"], settings=local | ONE_COORDINATOR) as cluster:
            cluster.start()
            cluster.create_topic(METADATA, assignment=[[1]], configs={"retention.ms": -1})
            cluster.create_topic("__transaction_state", assignment=[[1]], configs={"cleanup.policy": "compact"})
            cluster.create_topic("t", assignment=[[1, 2]], configs=TIERED | KEEP_LOCAL)
            t, follower = (Partition(Broker(cluster[node].port, cluster[node].http), "t") for node in (1, 2))
            aborted = write_an_abort(t)
            wait_for("the follower's comparison", lambda: follower.status().get("copiedEndOffset", 0) > 6)
            assert cluster[2].stop() == 0
            t.broker.configure("t", DELETE_LOCAL)
            end = t.offset(HIGHEST_REMOTE) + 1
            t.await_offset(LOCAL_START, end)
            index, = Path(directory).rglob("*.txnindex")
            index.write_bytes(b"")
            cluster[2].start()
            follower.await_problem("it lacks aborted transactions; restore it, or make this broker the leader")
            rounds.wait_for_tiered_storage(follower.broker)
            assert follower.status()["localStartOffset"] <= 4
            cluster.wait_in_sync()
            check_dohle("cluster", "rebalance", "--topic", "t", "--partition", 0, "--to", "2,1", "-b", cluster[1].address)
            await_local_start(follower, end)
            wait_for("the deletion of the wrong copy", lambda: not index.exists())
            assert first_committed_fetch(follower)["AbortedTransactions"] == aborted


def healed_before_the_upload(name: str, change: Callable[[bytes], bytes]) -> Callable[[], None]:
    """Only the upload reads the leader's damaged segment. The follower's is intact."""
    def test() -> None:
        extra = {"rlmm.config.remote.log.metadata.topic.replication.factor": 1}
        with new_store() as store, Cluster(combined=["dohle"], brokers=["dohle"], settings=settings(store) | extra) as cluster:
            cluster.start()
            cluster.create_topic(METADATA, assignment=[[1]], configs={"retention.ms": -1})
            cluster.create_topic("t", assignment=[[2, 1]], configs=TIERED | NO_COPYING)
            replicas = [Partition(Broker(cluster[node].port, cluster[node].http), "t") for node in (2, 1)]
            replicas[0].produce(13)
            assert cluster[2].stop() == 0
            segment = cluster[2].directory / f"t-0/{4:020}.log"
            segment.write_bytes(change(segment.read_bytes()))
            cluster[2].start()
            cluster.wait_in_sync()
            wait_for("the damaged leader", lambda: cluster.elect_preferred_leaders() and cluster.partitions("t")[0]["LeaderId"] == 2)
            replicas[0].broker.configure("t", {"remote.log.copy.disable": "false"} | DELETE_LOCAL)
            for replica in replicas:
                await_local_start(replica, 12)
            assert "has healed" in cluster[2].output(10**7)
            cluster.wait_in_sync()
            wait_for("the healed leader", lambda: cluster.elect_preferred_leaders() and cluster.partitions("t")[0]["LeaderId"] == 2)
            replicas[0].verify(0, 13)
    test.__name__ = f"a_segment_{name}_is_healed_before_its_upload"
    return test


def a_segment_that_is_damaged_after_its_check_is_not_uploaded() -> None:
    """The upload reads the segment again once its start is recorded. Without the download of the copy, nothing else would notice."""
    extra = {"rlmm.config.remote.log.metadata.topic.replication.factor": 1, "dohle.tier.verify.contents": "false", "dohle.journal.enable": "false"}
    with new_store() as store, Cluster(combined=["dohle"], brokers=["dohle"], settings=settings(store) | extra) as cluster:
        files = holds.Files.of(cluster[1])
        cluster.start()
        cluster.create_topic(METADATA, assignment=[[1]], configs={"retention.ms": -1})
        cluster.create_topic("t", assignment=[[2, 1]], configs=TIERED | KEEP_LOCAL)
        t = Partition(Broker(cluster[2].port, cluster[2].http), "t")
        t.produce(5)
        wait_for("the first copy", lambda: t.status().get("copiedEndOffset") == 4)
        t.broker.configure("t", NO_COPYING)
        t.produce(4)
        with files.syncs(f"*/{METADATA}-0/*.log") as hold:
            t.broker.configure("t", {"remote.log.copy.disable": "false"} | DELETE_LOCAL)
            hold.wait()
            with open(cluster[2].directory / f"t-0/{4:020}.log", "r+b") as segment:
                damaged = segment.read()[400] ^ 1
                segment.seek(400)
                segment.write(bytes([damaged]))
        await_local_start(t, 8)
        cluster.wait_in_sync()
        wait_for("the healed leader", lambda: cluster.elect_preferred_leaders() and cluster.partitions("t")[0]["LeaderId"] == 2)
        t.verify(0, 9)
        assert "has changed since its batches were verified" in cluster[2].output(10**7)


def a_healed_segment_is_compared_with_its_copy_again() -> None:
    """The copy has the hole that the leader had. Broker 2 has had it too, and has verified the copy."""
    extra = {"rlmm.config.remote.log.metadata.topic.replication.factor": 1}
    with new_store() as store, Cluster(combined=["dohle"], brokers=["dohle"], settings=settings(store) | extra) as cluster:
        cluster.start()
        cluster.create_topic(METADATA, assignment=[[1]], configs={"retention.ms": -1})
        cluster.create_topic("t", assignment=[[2, 1]], configs=TIERED | NO_COPYING)
        t, other = (Partition(Broker(cluster[node].port, cluster[node].http), "t") for node in (2, 1))
        t.produce(13)
        paths = [cluster[node].directory / f"t-0/{4:020}.log" for node in (2, 1)]
        intact = paths[0].read_bytes()
        assert cluster[2].stop() == 0 and cluster[1].stop() == 0
        for path in paths:
            path.write_bytes(without_a_batch(intact))
        cluster.start()
        cluster.wait_in_sync()
        t.broker.configure("t", {"remote.log.copy.disable": "false"} | KEEP_LOCAL)
        wait_for("the copies", lambda: t.status().get("copiedEndOffset") == 12)
        assert cluster[2].stop() == 0 and cluster[1].stop() == 0
        paths[1].write_bytes(intact)
        cluster.start()
        cluster.wait_in_sync()
        run_dohle("repair", "--scrub", "-b", cluster[1].address)
        wait_for("the healing", lambda: paths[0].read_bytes() == intact)
        t.broker.configure("t", DELETE_LOCAL)
        for replica in (t, other):
            wait_for("the local retention", lambda replica=replica: replica.status().get("localStartOffset", 0) >= 4)
        rounds.wait_for_tiered_storage(t.broker)
        assert t.status()["localStartOffset"] == 4 and t.status()["failing"]


def without_a_batch(segment: bytes) -> bytes:
    return segment[:BATCH_BYTES] + segment[2 * BATCH_BYTES:]


def replaced_with_a_flipped_bit(name: str, extra: dict[str, object]) -> Callable[[], None]:
    def test() -> None:
        with server({"dohle.tier.verify.contents": "true", "dohle.shards": 8} | extra, dirs=2) as s:
            t = s.topic(configs=KEEP_LOCAL, records=9)
            wait_for("the copies", lambda: t.status()["copiedEndOffset"] == 8)
            key, = keys_of(s.store, 4, ".log")
            data = bytearray(s.store.read(key))
            data[len(data) // 2] ^= 1
            s.store.write(key, bytes(data))
            s.configure("t", DELETE_LOCAL)
            t.await_offset(LOCAL_START, 8)
            t.verify(0, 9)
            wait_for("the deletion of the corrupt copy", lambda: key not in s.store.keys())
            assert "it is corrupt; the local segments stay until they are copied again" in s.node.said()
    test.__name__ = name
    return test


CASES = (
    corrected_on_upload("that_is_empty", lambda index: b""),
    corrected_on_upload("that_is_empty_without_a_snapshot", lambda index: b"", lost_snapshot=True),
    corrected_on_upload("with_a_wrong_offset_and_no_snapshot", lambda index: index[:17] + b"\x03" + index[18:], lost_snapshot=True),
    a_copy_that_is_recorded_without_aborts_is_replaced, a_follower_keeps_the_aborts_that_a_copy_lacks,
    healed_before_the_upload("without_a_batch", without_a_batch),
    healed_before_the_upload("without_its_last_batch", lambda segment: segment[:-BATCH_BYTES]),
    healed_before_the_upload("with_a_flipped_bit", lambda segment: segment[:400] + bytes([segment[400] ^ 1]) + segment[401:]),
    a_segment_that_is_damaged_after_its_check_is_not_uploaded, a_healed_segment_is_compared_with_its_copy_again,
    replaced_with_a_flipped_bit("a_copy_with_a_flipped_bit_is_replaced", {}),
    replaced_with_a_flipped_bit("a_compressed_copy_with_a_flipped_bit_is_replaced", {"rsm.config.compression.enabled": "true"}))
