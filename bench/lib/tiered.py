"""Reads from tiered storage: from a folder beside Apache Kafka, from a store with latency beside plain range requests, and a producer's
latency beside uploads and remote reads."""
import argparse
import contextlib
import http.client
import multiprocessing
import os
import statistics
import struct
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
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


def produce(link: Any, topic: str, records: bytes) -> None:
    request = {"Acks": -1, "TimeoutMs": 60000, "TopicData": [{"Name": topic, "PartitionData": [{"Index": 0, "Records": records}]}]}
    assert link.ask("Produce", 9, request)["Responses"][0]["PartitionResponses"][0]["ErrorCode"] == 0


def fill(node: Any, mib: int) -> int:
    """Creates the topic "old" and waits until all of it is remote. Returns its end offset."""
    create(node, "old", TIERED)
    records, end = batch(values=[os.urandom(BATCH)]), mib * MIB // BATCH
    with node.connect() as link:
        for _ in range(end):
            produce(link, "old", records)
    change = {"ResourceType": 2, "ResourceName": "old", "Configs": [{"Name": "local.retention.ms", "ConfigOperation": 0, "Value": "1"}]}
    node.request("IncrementalAlterConfigs", 1, {"Resources": [change]})
    wait_for("the copy", lambda: offset_of(node, "old", -4) == end, 600)
    return end


def consume(node: Any, end: int, mib_per_s: float | None = None) -> float:
    """Reads "old" with one 1 MiB Fetch at a time, as a consumer with default settings does. Returns MiB/s."""
    room = memoryview(bytearray(4 * MIB))
    offset, began = 0, time.monotonic()
    with node.connect() as link, link.socket.makefile("rb") as stream:
        while offset < end:
            wanted = [{"Topic": "old", "Partitions": [{"Partition": 0, "FetchOffset": offset, "PartitionMaxBytes": MIB}]}]
            link.send("Fetch", 4, {"MaxWaitMs": 500, "MinBytes": 1, "MaxBytes": 50 * MIB, "Topics": wanted})
            size = stream.readinto(room[:struct.unpack(">i", stream.read(4))[0]])
            assert mib_per_s or time.monotonic() < began + 600, f"no progress at offset {offset}"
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
    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        disable_nagle_algorithm = True

        def log_message(self, *unused: Any) -> None:
            pass

        def do_GET(self) -> None:  # noqa: N802
            time.sleep(latency_ms / 1000)
            with open(root / unquote(self.path).lstrip("/"), "rb") as file:
                size = os.fstat(file.fileno()).st_size
                first, last = (min(int(bound), size - 1) for bound in self.headers["Range"].removeprefix("bytes=").split("-"))
                self.send_response(206)
                self.send_header("Content-Range", f"bytes {first}-{last}/{size}")
                self.send_header("Content-Length", str(last - first + 1))
                self.end_headers()
                self.connection.sendfile(file, first, last - first + 1)

    ThreadingHTTPServer.request_queue_size = 256
    ThreadingHTTPServer(("127.0.0.1", port), Handler).serve_forever()


def range_requests(port: int, bucket: Path) -> float:
    ranges = iter([(path, at) for path in sorted(bucket.rglob("*.log")) for at in range(0, path.stat().st_size, MIB)])

    def download(_: int) -> int:
        total, room = 0, bytearray(MIB)
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port)) as link:
            for path, at in ranges:
                link.request("GET", f"/{path.relative_to(bucket.parent)}", headers={"Range": f"bytes={at}-{at + MIB - 1}"})
                total += link.getresponse().readinto(room)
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
        pairs = [(consume(node, end), range_requests(port, bucket)) for _ in range(options.rounds)]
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
        end = fill(node, options.mib)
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
        print(f"producer's p99: {alone:.2f} ms, and {beside:.2f} ms beside uploads and remote reads of {options.background_mib} MiB/s each")


def main(words: list[str]) -> int:
    parts = {part.__name__: part for part in (folder, latency, producer)}
    parser = argparse.ArgumentParser(prog="./dev bench tiered", description=__doc__)
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"{', '.join(parts)}; default: all")
    for name, default, text in (("mib", 1024, "size of the remote records"), ("rounds", 5, "the median of so many is printed"),
                                ("warm-up", 60, "seconds of reading before Kafka is measured"), ("latency-ms", 30, "of the slow store"),
                                ("seconds", 5, "of each round of the producer"), ("background-mib", 50, "MiB/s beside the producer")):
        parser.add_argument(f"--{name}", type=int, default=default, help=f"{text} ({default})")
    options = parser.parse_args(words)
    if unknown := set(options.parts) - set(parts):
        parser.error(f"unknown part: {', '.join(sorted(unknown))}")
    with guard.Guard():
        for name in options.parts or parts:
            parts[name](options)
    return 0
