"""Tiered storage: reads from a folder beside Apache Kafka, reads from a store with latency beside plain range requests, a producer's
latency beside uploads and remote reads, and the memory of 100,000 remote segments. bench/tiered.md has the method."""
import argparse
import contextlib
import multiprocessing
import os
import re
import socket
import socketserver
import statistics
import struct
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from urllib.parse import unquote

import guard
import kafka
from batches import batch
from dohle import ROOT, free_port
from nodes import Cluster, wait_for
from servers import JVM_OPTIONS

MIB = 1 << 20
BATCH = 64 << 10
CONNECTIONS = 32  # Of the plain range requests, 1 MiB each.
FETCH = struct.Struct(">ihhih iiiib ih3s iiqi")  # Version 4. The client shares the cores, so it does as little as it can.
PLUGIN = ROOT / "build/kafka-tiered-plugin"
SETTINGS = {"remote.log.manager.task.interval.ms": 200, "log.retention.check.interval.ms": 200, "log.initial.task.delay.ms": 0,
            **{f"rlmm.config.remote.log.metadata.topic.{name}": 1 for name in ("num.partitions", "replication.factor", "min.isr")}}
TIERED = {"remote.storage.enable": "true", "segment.bytes": 64 * MIB, "retention.ms": -1}


def create(node: Any, topic: str, configs: dict[str, object]) -> None:
    entries = [{"Name": name, "Value": str(value)} for name, value in configs.items()]
    request = {"timeoutMs": 60000, "Topics": [{"Name": topic, "NumPartitions": 1, "ReplicationFactor": 1, "Configs": entries}]}
    assert node.request("CreateTopics", 7, request)["Topics"][0]["ErrorCode"] == 0
    wait_for("a leader", lambda: offset_of(node, topic, -1) == 0)


def offset_of(node: Any, topic: str, timestamp: int) -> int:
    request = {"ReplicaId": -1, "Topics": [{"Name": topic, "Partitions": [{"PartitionIndex": 0, "Timestamp": timestamp}]}]}
    return int(node.request("ListOffsets", 9, request)["Topics"][0]["Partitions"][0]["Offset"])


def produce(link: Any, topic: str, records: bytes, count: int = 1) -> None:
    """Sends `count` requests before it waits for a response."""
    request = {"Acks": -1, "TimeoutMs": 60000, "TopicData": [{"Name": topic, "PartitionData": [{"Index": 0, "Records": records}]}]}
    for _ in range(count):
        link.send("Produce", 9, request)
    for _ in range(count):
        assert link.receive()["Responses"][0]["PartitionResponses"][0]["ErrorCode"] == 0


def fill(node: Any, mib: int) -> int:
    """Creates the topic "old" and waits until all of it is remote. Returns its end offset."""
    create(node, "old", TIERED)
    records, end = batch(values=[os.urandom(BATCH)]), mib * MIB // BATCH
    with node.connect() as link:
        for _ in range(mib):
            produce(link, "old", records, MIB // BATCH)
    change = {"ResourceType": 2, "ResourceName": "old", "Configs": [{"Name": "local.retention.ms", "ConfigOperation": 0, "Value": "1"}]}
    node.request("IncrementalAlterConfigs", 1, {"Resources": [change]})
    wait_for("the copy", lambda: offset_of(node, "old", -4) == end, 600)
    return end


def receive(link: socket.socket, room: memoryview) -> None:
    while room:
        size = link.recv_into(room, 0, socket.MSG_WAITALL)
        assert size > 0, "the connection was closed"
        room = room[size:]


def consume(node: Any, end: int, mib_per_s: float | None = None) -> float:
    """Reads "old" with one 1 MiB Fetch at a time, as a consumer with default settings does. Returns MiB/s."""
    room = memoryview(bytearray(4 * MIB))
    offset, began = 0, time.monotonic()
    with socket.create_connection((node.host, node.port)) as link:
        while offset < end:
            link.sendall(FETCH.pack(FETCH.size - 4, 1, 4, 0, 0, -1, 500, 1, 50 * MIB, 0, 1, 3, b"old", 1, 0, offset, MIB))
            receive(link, room[:4])
            (size,) = struct.unpack_from(">i", room)
            receive(link, room[:size])
            assert mib_per_s or time.monotonic() < began + 120, f"no progress at offset {offset}"
            at = 51  # Where the records of the only partition begin.
            while at + 12 <= size and (at := at + 12 + struct.unpack_from(">i", room, at + 8)[0]) <= size:
                offset += 1
            if mib_per_s:
                time.sleep(max(0.0, began + offset * BATCH / MIB / mib_per_s - time.monotonic()))
    return end * BATCH / MIB / (time.monotonic() - began)


def median_of(rounds: int, measure: Callable[[], float]) -> float:
    return statistics.median(measure() for _ in range(rounds))


@contextlib.contextmanager
def single_node(settings: Callable[[Path], dict[str, object]]) -> Iterator[tuple[Any, Path]]:
    with Cluster(combined=["dohle"], settings=SETTINGS) as cluster:
        bucket = cluster.directory / "bucket"
        bucket.mkdir()
        cluster.jvm = JVM_OPTIONS
        cluster.settings.update(settings(bucket))
        cluster.start()
        yield cluster.brokers[0], bucket


def folder(options: argparse.Namespace) -> None:
    """Both servers read the same files of Kafka's LocalTieredStorage, from the page cache."""
    if reason := kafka.available() or kafka.jars(ROOT / "test/cluster/tiering/pom.xml", PLUGIN):
        raise SystemExit(reason)
    with single_node(lambda bucket: {
            "remote.log.storage.system.enable": "true", "rsm.config.dir": bucket, "remote.log.metadata.manager.listener.name": "PLAINTEXT",
            "remote.log.storage.manager.class.name": "org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
            "remote.log.storage.manager.class.path": f"{PLUGIN}/*"}) as (node, _):
        end = fill(node, options.mib)
        for kind in ("dohle", "kafka"):
            node.stop()
            node.start(kind)
            consume(node, end)
            warm_at = time.monotonic() + options.warm_up
            while kind == "kafka" and time.monotonic() < warm_at:
                consume(node, end)
            print(f"folder, {kind}: {median_of(options.rounds, lambda: consume(node, end)):.0f} MiB/s", flush=True)


def serve_slowly(port: int, root: Path, latency_ms: int) -> None:
    """Answers range requests for the files below `root`, after a delay. It checks no signature."""
    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            self.request.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            with contextlib.suppress(ConnectionError):
                while found := re.match(rb"GET /(\S+) .*range: ?bytes=(\d+)-(\d+)", self.request.recv(8192), re.DOTALL | re.IGNORECASE):
                    time.sleep(latency_ms / 1000)
                    self.respond(f"{root}/{unquote(found[1].decode())}", int(found[2]), int(found[3]))

        def respond(self, path: str, first: int, last: int) -> None:
            with open(path, "rb", buffering=0) as file:
                size = os.fstat(file.fileno()).st_size
                last = min(last, size - 1)
                head = f"HTTP/1.1 206 Partial Content\r\nContent-Range: bytes {first}-{last}/{size}\r\nContent-Length: {last - first + 1}\r\n\r\n"
                self.request.sendall(head.encode(), socket.MSG_MORE)
                while first <= last:
                    first += os.sendfile(self.request.fileno(), file.fileno(), first, last - first + 1)

    socketserver.ThreadingTCPServer.request_queue_size = 256
    socketserver.ThreadingTCPServer(("127.0.0.1", port), Handler).serve_forever()


def range_requests(port: int, bucket: Path) -> float:
    ranges = iter([(path.relative_to(bucket.parent), at, min(MIB, size - at))
                   for path in sorted(bucket.rglob("*.log")) for size in [path.stat().st_size] for at in range(0, size, MIB)])

    def download(_: int) -> int:
        total, room = 0, memoryview(bytearray(MIB))
        with socket.create_connection(("127.0.0.1", port)) as link:
            for path, at, size in ranges:
                link.sendall(f"GET /{path} HTTP/1.1\r\nRange: bytes={at}-{at + size - 1}\r\n\r\n".encode())
                body = link.recv(4096).partition(b"\r\n\r\n")[2]
                receive(link, room[:size - len(body)])
                total += size
        return total
    began = time.monotonic()
    with ThreadPoolExecutor(CONNECTIONS) as pool:
        return sum(pool.map(download, range(CONNECTIONS))) / MIB / (time.monotonic() - began)


def latency(options: argparse.Namespace) -> None:
    port = free_port()
    with single_node(lambda bucket: {"dohle.tier.url": f"file://{bucket}"}) as (node, bucket):
        end = fill(node, options.mib)
        node.stop()
        store = multiprocessing.get_context("fork").Process(target=serve_slowly, args=(port, bucket.parent, options.latency_ms), daemon=True)
        store.start()
        node.settings = {"dohle.tier.url": f"s3://{bucket.name}", "dohle.tier.s3.endpoint": f"http://127.0.0.1:{port}",
                         "dohle.tier.s3.region": "us-east-1", "dohle.tier.s3.access.key.id": "bench", "dohle.tier.s3.secret.access.key": "bench"}
        node.environment = {"no_proxy": "*"}
        node.start()
        consume(node, end)
        pairs = []
        for _ in range(options.rounds):
            time.sleep(2)  # For so long, the previous reader keeps its share of the read-ahead.
            pairs.append((consume(node, end), range_requests(port, bucket)))
        ours, plain = map(statistics.median, zip(*pairs, strict=True))
        print(f"store with {options.latency_ms} ms of latency: Dohle {ours:.0f} MiB/s, {CONNECTIONS} parallel range requests {plain:.0f} MiB/s "
              f"({ours / plain:.0%})", flush=True)
        store.terminate()


def background(node: Any, topic: str, end: int, mib_per_s: float) -> None:
    """Writes to `topic`, and reads the remote records below `end`, each at the given rate, until it is terminated."""
    def read() -> None:
        while end:
            consume(node, end, mib_per_s)
    threading.Thread(target=read, daemon=True).start()
    records = batch(values=[os.urandom(BATCH)])
    with node.connect() as link:
        due = time.monotonic()
        while True:
            produce(link, topic, records)
            due += BATCH / MIB / mib_per_s
            time.sleep(max(0.0, due - time.monotonic()))


def p99_ms(node: Any, seconds: float) -> float:
    records, waits, until = batch(values=[bytes(1000)]), [], time.monotonic() + seconds
    with node.connect() as link:
        while (began := time.monotonic()) < until:
            produce(link, "probe", records)
            waits.append(time.monotonic() - began)
            time.sleep(0.002)
    return statistics.quantiles(waits, n=100)[98] * 1000


def producer(options: argparse.Namespace) -> None:
    """The other producer runs in both cases, so only the uploads and the remote reads differ."""
    with single_node(lambda bucket: {"dohle.tier.url": f"file://{bucket}"}) as (node, _):
        end = fill(node, min(options.mib, 256))  # Four times the cache.
        limits: dict[str, object] = {"segment.bytes": 16 * MIB, "retention.bytes": 128 * MIB, "retention.ms": -1}
        for topic, configs in (("probe", {}), ("untiered", limits), ("tiered", TIERED | limits)):
            create(node, topic, configs)
        found: dict[str, list[float]] = {"untiered": [], "tiered": []}
        for topic in [*found] * options.rounds:
            arguments = (node, topic, end if topic == "tiered" else 0, options.background_mib)
            load = multiprocessing.get_context("fork").Process(target=background, args=arguments, daemon=True)
            load.start()
            found[topic].append(p99_ms(node, options.seconds))
            assert load.is_alive()
            load.terminate()
            load.join()
        alone, beside = map(statistics.median, found.values())
        print(f"producer's p99: {alone:.2f} ms, and {beside:.2f} ms beside uploads and remote reads of {options.background_mib} MiB/s each "
              f"({beside / alone:.2f} times)", flush=True)


def memory(_: argparse.Namespace) -> None:
    """A test does the measuring, because the result does not depend on the machine's load."""
    done = subprocess.run([ROOT / "test/storage/tiering/run-test"], env=os.environ | {"DOHLE_CASE": "a_hundred_thousand_segments_*"},
                          stdout=subprocess.PIPE, text=True, check=False)
    found = re.search(r"100,000 remote segments: .*", done.stdout)
    assert found, done.stdout
    print(found[0], flush=True)


def main(words: list[str]) -> int:
    parts = {part.__name__: part for part in (folder, latency, producer, memory)}
    parser = argparse.ArgumentParser(prog="./dev bench tiered", description=__doc__)
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"{', '.join(parts)}; default: all")
    for name, default, text in (("mib", 1024, "size of the remote records"), ("rounds", 5, "the median of so many is printed"),
                                ("warm-up", 45, "seconds of reading before Kafka is measured"), ("latency-ms", 30, "of the slow store"),
                                ("seconds", 4, "of each round of the producer"), ("background-mib", 50, "MiB/s beside the producer")):
        parser.add_argument(f"--{name}", type=int, default=default, help=f"{text} ({default})")
    options = parser.parse_args(words)
    if unknown := set(options.parts) - set(parts):
        parser.error(f"unknown part: {', '.join(sorted(unknown))}")
    with guard.Guard():
        for name in options.parts or parts:
            parts[name](options)
    return 0
