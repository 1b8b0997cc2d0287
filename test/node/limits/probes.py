"""The probes of run-test. Each takes the number of shards.

A slow machine cannot fail a probe of a rate, because only the upper bound of the rate is checked.
"""
import contextlib
import json
import select
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import kmsg
import tiering
import topic_calls
from batches import batch
from config_client import BROKER, TOPIC, alter
from dohle import Node, check_dohle, find_files, process_status, retry_if_deleted, until
from node_http import metric_sum, metrics
from nodes import Cluster
from registry_client import RegistryNode
from tier_stores import Hold, folder_store, mock_store
from topic_client import ask, create, fetch, list_offsets, produce_errors, try_create

MIB = 1 << 20
ALL = range(8)  # Partitions, or connections: one for each shard.
QUIET_S = 0.5  # How long to watch for something that must not happen.


def node_with(shards, settings, **options):
    return Node({"dohle.shards": shards, **settings}, http=True, **options)


def between(low, value, high):
    return "within the limit" if low <= value <= high else f"{value} is not between {low} and {high}"


def fill(server, topic, records, count=1, partitions=ALL):
    for _ in range(count):
        assert not any(produce_errors(server, topic, records, partitions))


def sized_batch(size):
    return batch(values=[bytes(size)], first_ms=tiering.now_ms())


@retry_if_deleted
def size_of(directory, pattern):
    return sum(path.stat().st_size for path in find_files(directory, pattern))


@contextlib.contextmanager
def connections_to(node, count=8):
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(kmsg.Connection(node.port)) for _ in range(count)]


# ---- compaction and moves


def compact(shards, settings, lines):
    """Compacts eight partitions with these lines. Returns the growth of the resident memory, and the seconds taken."""
    with node_with(shards, {"log.cleaner.backoff.ms": 20, "log.initial.task.delay.ms": 0, **settings}) as node:
        create(node, "t", 8, {"min.cleanable.dirty.ratio": 0})
        for partition in ALL:
            node.kcat("-P", "-t", "t", "-p", str(partition), "-K:", data=b"0:first\n" + lines)
        alter(node, TOPIC, "t", {"segment.ms": 1})
        for partition in ALL:
            node.kcat("-P", "-t", "t", "-p", str(partition), "-K:", data=b"closes:the segment\n")
        Path(f"/proc/{node.process.pid}/clear_refs").write_text("5")  # Resets the peak.
        before, began = process_status(node.process, "VmRSS"), time.monotonic()
        alter(node, TOPIC, "t", {"cleanup.policy": "compact"})
        until(lambda: len(find_files(node.directory, "t-*/00000000000000000000.log.deleted")) == 8, "the compactions")
        return (process_status(node.process, "VmHWM") - before) * 1024, time.monotonic() - began


def compaction_buffer(shards, threads=1):
    """So many keys fill the offset map. The throttle would make the compactions of different shards overlap."""
    settings = {"log.cleaner.dedupe.buffer.size": 6 * MIB, "log.cleaner.threads": threads, "log.cleaner.io.max.bytes.per.second": 4 * MIB}
    grown, _ = compact(shards, settings, b"".join(b"%d:v\n" % key for key in range(16000)))
    return between(0, grown, 18 * MIB)


def compaction_threads(shards):
    return compaction_buffer(shards, threads=8)


def compaction_rate(shards):
    """Each segment is read twice. Each partition's last slice may be paid for afterwards."""
    settings = {"log.cleaner.io.max.bytes.per.second": 1_000_000, "log.cleaner.threads": 8}
    _, seconds = compact(shards, settings, (b"0:" + b"v" * 1000 + b"\n") * 100)
    return between(0, 800_000 / seconds, 1_000_000)


def scrub_rate(shards):
    with node_with(shards, {"dohle.scrub.max.bytes.per.second": 1_000_000}) as node:
        create(node, "t", 8)
        fill(node, "t", sized_batch(20_000), 10)
        began = time.monotonic()
        check_dohle("repair", "t", "--scrub", "-b", node.address)
        return between(0, 800_000 / (time.monotonic() - began), 1_000_000)  # The first half may be read at once.


def move_rate(shards):
    with node_with(shards, {}, dirs=2) as node:
        create(node, "t", 8)
        fill(node, "t", sized_batch(20_000), 10)
        alter(node, BROKER, "", {"replica.alter.log.dirs.io.max.bytes.per.second": 1_000_000})
        targets = [node.dirs[(node.dirs[0] / f"t-{partition}").is_dir()] for partition in ALL]
        began = time.monotonic()
        ask(node, "AlterReplicaLogDirs", 2, {"Dirs": [
            {"Path": str(path), "Topics": [{"Name": "t", "Partitions": [p for p in ALL if targets[p] == path]}]} for path in node.dirs]})
        until(lambda: all((targets[partition] / f"t-{partition}").is_dir() for partition in ALL), "the moves")
        return between(0, 800_000 / (time.monotonic() - began), 1_000_000)  # The first half may be copied at once.


# ---- replication


def replication_rate(shards, side):
    """A new replica may first fetch a second's worth from each partition."""
    settings = {"dohle.shards": shards, "replication.quota.window.num": 2, "replication.quota.window.size.seconds": 1}
    with Cluster(combined=["dohle"], brokers=["dohle"], settings=settings) as cluster:
        leader, follower = cluster.start().nodes
        cluster.create_topic("t", assignment=[[1]] * 8, configs={f"{side}.replication.throttled.replicas": "*"})
        alter(leader, BROKER, "", {f"{side}.replication.throttled.rate": 20_000})
        fill(leader, "t", sized_batch(5000), 30)
        began = time.monotonic()
        ask(leader, "AlterPartitionReassignments", 0, {"TimeoutMs": 60000, "Topics": [
            {"Name": "t", "Partitions": [{"PartitionIndex": partition, "Replicas": [1, 2]} for partition in ALL]}]})
        until(lambda: size_of(follower.directory, "t-*/*.log"), "the first records")
        time.sleep(2)
        return between(1, size_of(follower.directory, "t-*/*.log"), 20_000 * (8 + 2 + time.monotonic() - began))


def leader_rate(shards):
    return replication_rate(shards, "leader")


def follower_rate(shards):
    return replication_rate(shards, "follower")


# ---- tiered storage


def tiered_node(shards, store, settings):
    return node_with(shards, {**tiering.settings(store), **settings})


def fill_tiered(node):
    """Closes one segment in each partition."""
    create(node, "limited", 8, tiering.TIERED)
    fill(node, "limited", sized_batch(800), 2)


def await_remote(node):
    until(lambda: all(offset > 0 for _, offset in list_offsets(node, "limited", ALL, tiering.LOCAL_START, version=9)), "the copies")


def concurrent_remote_copies(shards):
    with mock_store() as store, tiered_node(shards, store, {"remote.log.manager.copier.thread.pool.size": 2}) as node:
        hold = store.proxy.hold = Hold("PUT .*limited", response=False)
        fill_tiered(node)
        assert hold.reached.wait(120)
        broker = tiering.Broker(node.port, node.http)
        until(lambda: len(broker.states()) >= 2, "two copies")
        time.sleep(QUIET_S)
        started = len(broker.states())
        hold.released.set()
        await_remote(node)
        return started


def remote_copy_rate(shards):
    with folder_store() as store, tiered_node(shards, store, {"remote.log.manager.copy.max.bytes.per.second": 1}) as node:
        fill_tiered(node)
        until(lambda: metric_sum(node, "remote_copy_requests_total"), "a copy")
        time.sleep(QUIET_S)
        return metric_sum(node, "remote_copy_requests_total")


def remote_fetch_rate(shards):
    with folder_store() as store, tiered_node(shards, store, {}) as node:
        fill_tiered(node)
        await_remote(node)
        until(lambda: all(fetch(node, "limited", partition, MaxWaitMs=500)["Records"] for partition in ALL), "the cache")
        alter(node, BROKER, "", {"remote.log.manager.fetch.max.bytes.per.second": 1})
        until(lambda: not fetch(node, "limited", MaxWaitMs=200)["Records"], "the throttle")
        return 1 + sum(bool(fetch(node, "limited", partition, MaxWaitMs=50)["Records"]) for partition in ALL[1:])


def remote_bytes_beyond_the_response(shards):
    """Each shard reads its partitions, but MaxBytes has room for one batch. Only that one may count against the rate."""
    with folder_store() as store, tiered_node(shards, store, {}) as node:
        fill_tiered(node)
        await_remote(node)
        sent = sum(len(until(lambda p=p: fetch(node, "limited", p, MaxWaitMs=500)["Records"], "the cache")) for p in ALL)
        partitions = ask(node, *topic_calls.fetch("limited", ALL, ReplicaId=-1, MaxBytes=1000))["Responses"][0]["Partitions"]
        assert any(partition["Records"] for partition in partitions)
        sent += sum(len(partition["Records"] or b"") for partition in partitions)
        until(lambda: metric_sum(node, "remote_fetch_bytes_total") >= sent, "the count")
        return metric_sum(node, "remote_fetch_bytes_total") - sent


def remote_cache(shards):
    with folder_store() as store, tiered_node(shards, store, {"dohle.tier.cache.bytes": 8 * MIB}) as node:
        create(node, "limited", 8, {**tiering.TIERED, "internal.segment.bytes": 6 * MIB})
        fill(node, "limited", sized_batch(200_000), 32)
        await_remote(node)
        before = until(lambda: (used := metric_sum(node, "memory_bytes")) < 24 * MIB and used, "the receive buffers to be freed")
        node.kcat("-C", "-t", "limited", "-e", "-q", "-f", "")
        time.sleep(2 * QUIET_S)  # The shards review their shares.
        return between(-24 * MIB, metric_sum(node, "memory_bytes") - before, 24 * MIB)


# ---- disk and memory


def disk_limit(shards):
    """One partition may take most of the limit, and the oldest segments go, whichever shard has them."""
    with node_with(shards, {"dohle.disk.max.bytes": 16 * MIB}) as node:
        records = sized_batch(100_000)
        create(node, "old", 8, {"internal.segment.bytes": 150_000})
        create(node, "new")
        fill(node, "old", records, 10)
        fill(node, "new", records, 100, partitions=[0])
        shortened = [topic for topic in ("old", "new") if list_offsets(node, topic, timestamp=tiering.EARLIEST)[0][1] > 0]
        return {"shortened": shortened, "usage": between(13 * MIB, size_of(node.directory, "*/*.log"), 16 * MIB)}


def journal_mib(shards):
    with node_with(shards, {"dohle.journal.enable": "true", "dohle.journal.bytes": 8 * MIB}) as node:
        return size_of(node.directory, "*dohle-journal*") // MIB


def journal_after_syncs_on_all_shards(shards):
    """One request causes 256 syncs, and 150 are the limit. A segment's first sync does not count. Other file systems get no journal."""
    with node_with(shards, {"dohle.journal.auto.syncs.per.second": 50, "dohle.journal.bytes": MIB}) as node:
        kind = subprocess.check_output(["stat", "-f", "-c", "%T", node.directory], text=True).strip()
        create(node, "t", 256)
        fill(node, "t", sized_batch(100), count=2, partitions=range(256))
        if kind in ("ext2/ext3", "xfs"):
            until(lambda: Path(node.directory, "dohle-journal.0.in-use").exists(), "the journal")
        return "within the limit"


def with_unfinished_requests(node, count, size, measure):
    """Calls measure() while so many clients have sent all but the end of a request. Then each must get its response."""
    frame = kmsg.request_bytes(*topic_calls.produce("none", {0: bytes(size)}))
    frame, measured = len(frame).to_bytes(4, "big") + frame, threading.Event()

    def client(connection):
        connection.socket.sendall(frame[:-1])
        measured.wait()
        connection.socket.sendall(frame[-1:])
        return connection.exactly(4)

    with ThreadPoolExecutor(count) as pool, connections_to(node, count) as links:
        responses = pool.map(client, links)
        try:
            until(lambda: metric_sum(node, "held_budget_total"), "a connection to wait")
            time.sleep(QUIET_S)
            result = measure()
        finally:
            measured.set()
        assert len(list(responses)) == count
        return result


def receive_budget(shards):
    """Small requests get a quarter more and room for one request. Each shard may be reading 256 KiB when the limit is reached."""
    with node_with(shards, {"queued.max.request.bytes": 4 * MIB, "socket.request.max.bytes": 2 * MIB}) as node:
        return between(4 * MIB, with_unfinished_requests(node, 32, MIB, lambda: metric_sum(node, "receive_budget_bytes")), 12 * MIB)


def memory_limit(shards):
    with node_with(shards, {"dohle.memory.max": 128 * MIB}) as node:
        with_unfinished_requests(node, 32, 5 * MIB, lambda: None)
        return between(32 * MIB, process_status(node.process, "VmHWM") * 1024, 128 * MIB)


def schemas_that_fit(shards):
    with RegistryNode({"dohle.shards": shards, "dohle.registry.schemas.max.bytes": 800_000}) as node:
        schemas = (json.dumps({"type": "record", "name": f"R{n}", "doc": "x" * 50_000, "fields": []}) for n in range(20))
        return [node.registry.raw("POST", f"/subjects/s{n}/versions", {"schema": text})[0] for n, text in enumerate(schemas)].count(200)


# ---- connections


def served_connections(shards, settings):
    with node_with(shards, settings) as node, connections_to(node, 12) as links:
        def responds(link, seconds):
            with contextlib.suppress(OSError):
                link.send("ApiVersions", 0, {})
                return bool(select.select([link.socket], [], [], seconds)[0] and link.socket.recv(1))
            return False
        return sum(responds(link, 60 if i < 5 else 0.1) for i, link in enumerate(links))


def connections(shards):
    return served_connections(shards, {"max.connections": 5})


def connections_per_ip(shards):
    return served_connections(shards, {"max.connections.per.ip": 5})


def connections_of_one_address(shards):
    return served_connections(shards, {"max.connections.per.ip": 2, "max.connections.per.ip.overrides": "127.0.0.1:5"})


def connection_rate(shards):
    """The window of 10 s admits 20 at once."""
    with node_with(shards, {"max.connection.creation.rate": 2}) as node, connections_to(node, 22) as links:
        assert all(link.ask("ApiVersions", 0, {})["ErrorCode"] == 0 for link in links)
        return between(1, metric_sum(node, "connections_delayed_total"), 2)


# ---- client quotas

WINDOW_S = 200
WINDOWS = {"quota.window.num": 3, "quota.window.size.seconds": WINDOW_S // 2}


def set_quota(node, key, value):
    entry = {"Entity": [{"EntityType": "client-id", "EntityName": "test"}], "Ops": [{"Key": key, "Value": value}]}
    assert ask(node, "AlterClientQuotas", 1, {"Entries": [entry]})["Entries"][0]["ErrorCode"] == 0


def produce_quota(shards):
    """Which requests are throttled, if each has its own connection and partition."""
    with node_with(shards, WINDOWS) as node, connections_to(node) as links:
        create(node, "t", 8)
        set_quota(node, "producer_byte_rate", 200_000 // WINDOW_S)
        records = sized_batch(45_000)
        return [link.ask(*topic_calls.produce("t", {i: records}))["ThrottleTimeMs"] > 0 for i, link in enumerate(links)]


def request_quota(shards):
    """Most of the node's work is decompression, on the shards that own the partitions."""
    records = batch(values=[b"%d," % (i % 7) * 400 for i in range(3000)], compress="gzip")
    with node_with(shards, WINDOWS) as node, kmsg.Connection(node.port) as link:
        create(link, "t", 8, {"retention.ms": -1})
        fill(link, "t", records)
        set_quota(node, "request_percentage", 1000)
        clock = ~node.process.pid << 3 | 2  # The processor time of that process.
        before = time.clock_gettime(clock)
        fill(link, "t", records, 10)
        used = time.clock_gettime(clock) - before
        charged = metrics(node)['client_quota{quota="request_percentage",value="rate",client="test"}'] / 100 * WINDOW_S
        return "counted" if charged > used * 0.4 else f"{charged:.3f} s of {used:.3f} s"


def mutation_quota(shards):
    """The error of CreateTopics after eight topics were auto-created with a burst of seven."""
    settings = {"controller.quota.window.num": 7, "controller.quota.window.size.seconds": 1000}
    with node_with(shards, settings) as node, connections_to(node) as links:
        set_quota(node, "controller_mutation_rate", 0.001)
        for i, link in enumerate(links):
            request = {"Topics": [{"Name": f"t{i}"}], "AllowAutoTopicCreation": True}
            until(lambda link=link, request=request: link.ask("Metadata", 9, request)["Topics"][0]["ErrorCode"] == 0, "the topic")
        return try_create(node, "refused")["ErrorCode"]


# ---- sessions and responses


def fetch_sessions(shards):
    with node_with(shards, {"max.incremental.fetch.session.cache.slots": 64}) as node, kmsg.Connection(node.port) as link:
        create(link, "t", 8)
        return len({link.ask(*topic_calls.fetch("t", ALL, ReplicaId=-1, SessionEpoch=0))["SessionId"] for _ in range(80)} - {0})


def share_sessions(shards):
    with node_with(shards, {"group.share.max.share.sessions": 3}) as node, connections_to(node) as links:
        requests = ({"GroupId": f"g{i}", "MemberId": f"m{i}", "MaxRecords": 1, "BatchSize": 1} for i in ALL)
        return [link.ask("ShareFetch", 1, request)["ErrorCode"] for link, request in zip(links, requests, strict=True)].count(0)


def batches_in_a_fetch(shards):
    with node_with(shards, {"fetch.max.bytes": 25_000}) as node:
        create(node, "t", 8)
        fill(node, "t", sized_batch(10_000))
        partitions = ask(node, *topic_calls.fetch("t", ALL, ReplicaId=-1))["Responses"][0]["Partitions"]
        return sum(len(partition["Records"] or b"") for partition in partitions) // 10_000


def described_partitions(shards):
    with node_with(shards, {"max.request.partition.size.limit": 3}) as node:
        create(node, "t", 8)
        return len(ask(node, "DescribeTopicPartitions", 0, {"Topics": [{"Name": "t"}]})["Topics"][0]["Partitions"])
