"""Reads and total retention when several remote segments have the same offsets."""
import contextlib
import re
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

import batches
import rounds
from dohle import Node, check_dohle, free_port
from nodes import Cluster, wait_for
from tier_stores import Store, new_store
from tiered_node import Server
from tiering import EARLIEST, LOCAL_START, METADATA, Broker, Partition, now_ms
from verifying import (
    HOUR_MS,
    follower_with_other_segments,
    send_letters,
    send_sized,
    server_after_a_whole_restore,
    with_event_time,
)

UNKNOWN_SERVER_ERROR = -1


def make_leader(cluster: Cluster, replicas: list[int]) -> None:
    target = {"Name": "t", "Partitions": [{"PartitionIndex": 0, "Replicas": replicas}]}
    cluster.request("AlterPartitionReassignments", 0, {"TimeoutMs": 60000, "Topics": [target]})
    cluster.request("ElectLeaders", 2, {"ElectionType": 0, "TopicPartitions": [{"Topic": "t", "Partitions": [0]}], "TimeoutMs": 60000})
    wait_for("the new leader", lambda: cluster.partitions("t")[0]["LeaderId"] == replicas[0])


def a_restarted_broker_reads_a_later_copy_if_its_own_copy_is_lost() -> None:
    """The first leader uploads [0, 50), and the second [30, 60). A failed read does not fall back to a copy that may have other records."""
    with new_store() as store, follower_with_other_segments(store) as (cluster, first, second):
        ids = [node.id for node in cluster.brokers]
        first.broker.configure("t", {"local.retention.bytes": 1, "remote.copy.lag.bytes": 0, "remote.copy.lag.ms": 0})
        wait_for("local retention", lambda: first.status()["localStartOffset"] == 50 and second.status()["localStartOffset"] == 30)
        (key,) = (key for key in store.objects("t") if key.endswith(".log"))
        store.delete(key)
        make_leader(cluster, ids[::-1])
        send_sized(second, b"v", 100000)
        wait_for("the second copy", lambda: first.status()["remoteSegments"] == 2)
        cluster.wait_in_sync()
        make_leader(cluster, ids)
        wait_for("the read to fail", lambda: first.fetch(35)["ErrorCode"] == UNKNOWN_SERVER_ERROR)
        assert cluster[ids[0]].stop() == 0
        cluster[ids[0]].start()
        cluster.wait_in_sync()
        make_leader(cluster, ids)
        assert [offset for offset, _ in first.read(30)] == list(range(30, 61))


@contextlib.contextmanager
def server_with_stale_copies(write_old: Callable[[Partition], int], write_new: Callable[[Partition], int],
                             ahead_ms: int) -> Iterator[tuple[Server, Partition]]:
    """The old copies were uploaded with a clock that was `ahead_ms` ahead. The node has restarted, and has no local segment that they overlap."""
    with server_after_a_whole_restore(write_old) as (s, t, records, _):
        t.await_offset(LOCAL_START, write_new(t))
        known = t.status()["remoteSegments"]
        Partition(s, METADATA).send(batches.batch(values=[with_event_time(record, ahead_ms) for record in records], first_ms=now_ms()))
        wait_for("the old copies", lambda: t.status()["remoteSegments"] > known)
        assert s.node.stop(120) == 0
        s.node.start(120)
        yield s, t


def write_one_old_segment(t: Partition) -> int:
    return send_sized(t, b"o", *[180] * 4)


def a_stale_copy_that_spans_smaller_copies_does_not_count_for_retention() -> None:
    """The stale copy [4, 8) has 1,000 bytes. From offset 4 on, the log has 1,397 bytes in [4, 5), [5, 105) and [105, 106)."""
    def write_new(t: Partition) -> int:
        t.send(batches.batch(values=[b"n"] * 100, first_ms=now_ms()))
        return send_sized(t, b"n", 180)

    with server_with_stale_copies(write_one_old_segment, write_new, HOUR_MS) as (s, t):
        s.configure("t", {"retention.bytes": 1400})
        rounds.wait(s, rounds.TIERING)
        assert t.offset(EARLIEST) == 0
        s.configure("t", {"retention.bytes": 1390})
        t.await_offset(EARLIEST, 4)


def delete_records_passes_a_stale_copy_with_a_future_timestamp() -> None:
    def write_old(t: Partition) -> int:
        send_letters(t, b"oooo", now_ms() + HOUR_MS // 2)
        return 8

    with server_with_stale_copies(write_old, lambda t: send_sized(t, b"n", *[180] * 12), -HOUR_MS) as (s, t):
        s.configure("t", {"retention.ms": 1})
        t.await_offset(EARLIEST, 4)
        rounds.wait(s, rounds.TIERING)
        assert t.offset(EARLIEST) == 4
        check_dohle("topic", "delete-records", "t", "--partition", "0", "--before-offset", "8", "--yes", "-b", s.node.address)
        t.await_offset(EARLIEST, 17)


def restored_histories(store: Store) -> list[bytes]:
    """For each history, the first bytes of its records from offset 5 on."""
    with tempfile.NamedTemporaryFile("w") as config:
        Path(config.name).write_text("".join(f"{name}={value}\n" for name, value in store.settings().items()))
        restore = ("tier", "restore", "t", "--config", config.name)
        ids = re.findall(r"--history=\S+", check_dohle(*restore, "--list").stdout)
        with Node({"dohle.http.listener": f"127.0.0.1:{free_port()}"}) as node:
            broker = Broker(node.port, node.settings["dohle.http.listener"])
            for index in range(len(ids)):
                broker.create(f"h{index}", {})
            assert node.stop(120) == 0
            for index, history in enumerate(ids):
                check_dohle(*restore, "--to", f"h{index}", history, "--data", node.directory)
            node.start(120)
            return [b"".join(value[:1] for _, value in Partition(broker, f"h{index}").read(5)) for index in range(len(ids))]


def tier_restore_recovers_the_records_that_a_stale_copy_hides() -> None:
    with server_with_stale_copies(write_one_old_segment, lambda t: send_sized(t, b"n", *[180] * 8), HOUR_MS) as (s, _):
        assert sorted(restored_histories(s.store)) == [b"n" * 7, b"o" * 3]


CASES = (
    a_restarted_broker_reads_a_later_copy_if_its_own_copy_is_lost, a_stale_copy_that_spans_smaller_copies_does_not_count_for_retention,
    delete_records_passes_a_stale_copy_with_a_future_timestamp, tier_restore_recovers_the_records_that_a_stale_copy_hides)
