"""The schema registry: a lookup by id beside /healthz, and loading 100,000 schemas beside a producer. Exits with 1 if a target is missed."""
import argparse
import http.client
import socket
import statistics
import struct
import threading
import time
from pathlib import Path

import batches
import kmsg
from dohle import free_port
from registry_client import TOPIC, RegistryNode, create_topic, record_schema, schema_record

LOOKUP_RATIO_MAX, LOAD_S_MAX, MEMORY_RATIO_MAX, PRODUCE_MS_MAX = 2.0, 3.0, 3.0, 20.0
ROUNDS, REQUESTS = 20, 250


def fill(node: RegistryNode, count: int, fields: int) -> int:
    """Writes schemas, each under a subject of its own. Returns the size of their texts."""
    texts = [record_schema(f"Record{n}", *(f"field_{i}" for i in range(fields))) for n in range(count)]
    lines = ("\t".join(map(str, schema_record(f"topic-{n}-value", 1, n + 1, text))) + "\n" for n, text in enumerate(texts))
    create_topic(node)
    node.kcat("-P", "-t", TOPIC, "-K", "\t", data="".join(lines).encode())
    node.kcat("-P", "-t", "bystander", data=b"first\n")
    return sum(map(len, texts))


def anonymous_bytes(node: RegistryNode) -> int:
    status = Path(f"/proc/{node.process.pid}/status").read_text()
    return int(status.split("RssAnon:")[1].split()[0]) * 1024


def produce_until(node: RegistryNode, done: threading.Event) -> list[float]:
    """The latencies in ms of single records with acks=1, except the first, which opens the log."""
    frame = kmsg.request_bytes("Produce", 9, {"Acks": 1, "TimeoutMs": 30000, "TopicData": [
        {"Name": "bystander", "PartitionData": [{"Index": 0, "Records": batches.batch(first_ms=int(time.time() * 1000))}]}]}, 1)
    latencies: list[float] = []
    with kmsg.Connection(node.port) as connection:
        while not done.wait(0.001) or len(latencies) < 2:
            began = time.perf_counter()
            connection.socket.sendall(struct.pack(">i", len(frame)) + frame)
            response = connection.exactly(struct.unpack(">i", connection.exactly(4))[0])
            latencies.append((time.perf_counter() - began) * 1000)
    assert kmsg.response_of("Produce", 9, response)[1]["Responses"][0]["PartitionResponses"][0]["ErrorCode"] == 0
    return latencies[1:]


def load(node: RegistryNode, count: int) -> tuple[float, list[float]]:
    """Seconds from the start of the process until the last schema is served, and the producer's latencies meanwhile."""
    done, began, ended = threading.Event(), time.perf_counter(), []

    def wait() -> None:
        try:
            node.registry.get(f"/schemas/ids/{count}")
            ended.append(time.perf_counter())
        finally:
            done.set()

    node.start()
    threading.Thread(target=wait).start()
    latencies = produce_until(node, done)
    return ended[0] - began, latencies


def request_us(connection: socket.socket, path: str) -> float:
    """The median on one connection, with as little work in the client as possible."""
    request, times = f"GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode(), []
    for _ in range(REQUESTS):
        began = time.perf_counter()
        connection.sendall(request)
        head, _, body = connection.recv(65536).partition(b"\r\n\r\n")
        while len(body) < int(head.split(b"Content-Length: ")[1].split()[0]):
            body += connection.recv(65536)
        times.append((time.perf_counter() - began) * 1e6)
        assert int(head.split()[1]) == http.client.OK, head
    return statistics.median(times)


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="./dev bench registry", description=__doc__)
    parser.add_argument("--schemas", type=int, default=100000)
    parser.add_argument("--fields", type=int, default=8, help="of each Avro record")
    options = parser.parse_args(words)
    http_port = free_port()
    node = RegistryNode({"dohle.http.listener": f"127.0.0.1:{http_port}", "log.cleaner.backoff.ms": "15000", "log.initial.task.delay.ms": "30000"})
    listener = node.settings.pop("dohle.registry.listener")
    with node:
        text_bytes = fill(node, options.schemas, options.fields)
        node.stop()
        node.start()
        done = threading.Event()
        threading.Timer(1, done.set).start()
        alone, empty_bytes = produce_until(node, done), anonymous_bytes(node)
        node.stop()
        node.settings["dohle.registry.listener"] = listener
        load_s, beside = load(node, options.schemas)
        memory_ratio = (anonymous_bytes(node) - empty_bytes) / text_bytes
        with socket.create_connection(("127.0.0.1", http_port)) as health, socket.create_connection(("127.0.0.1", node.registry.port)) as lookup:
            rounds = [(request_us(health, "/healthz"), request_us(lookup, f"/schemas/ids/{n % options.schemas + 1}")) for n in range(ROUNDS)]
    health_us, lookup_us = (statistics.median(column) for column in zip(*rounds, strict=True))
    rows = [
        (f"Lookup by id / healthz ({lookup_us:.0f} and {health_us:.0f} µs)", lookup_us / health_us, LOOKUP_RATIO_MAX),
        (f"Start and load {options.schemas:,} schemas, s", load_s, LOAD_S_MAX),
        (f"Memory / text ({text_bytes // options.schemas} bytes each)", memory_ratio, MEMORY_RATIO_MAX),
        (f"Slowest Produce meanwhile, ms (median {statistics.median(beside):.2f}; without a registry {statistics.median(alone):.2f} "
         f"and {max(alone):.2f})", max(beside), PRODUCE_MS_MAX),
    ]
    print("| Measure | Result | Target |\n| --- | --- | --- |")
    for name, value, most in rows:
        print(f"| {name} | {value:.2f} | at most {most:g}{', MISSED' if value > most else ''} |")
    return int(any(value > most for _, value, most in rows))
