"""The loads of `./dev bench clients`. Each prepares a server and yields a function that runs one round; see workloads.py.

A round returns its figure as "value", and the number of its operations as "count".
"""
import functools
import json
import random
import re
import subprocess
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import kafka
import topic_calls
from java_workloads import CLIENT
from kmsg import Connection
from servers import Server, Settings
from warmup import Figures, Round
from workloads import TIMEOUT_S, disk_read_bytes, evict, replay

RECORD_BYTES = 280
RECORDS_PER_BATCH = 56  # Of the default batch.size, 16 KiB.
KEPT: Settings = {"retention.bytes": -1, "segment.bytes": 1 << 30}  # Kafka's defaults.
FIRST_RECORDS = 1000
PACED_PER_S = 1000
SEEKERS, SEEK_BYTES, SEEK_BATCHES = 8, 64 << 10, 8000
BULK = {"records": 16, "size": 1000}


@functools.cache
def tools() -> kafka.Tools:
    """One JVM for all servers, so that it warms up once. The guard ends it."""
    return kafka.Tools(heap="1g")


@functools.cache
def payloads() -> Path:
    """Lines of JSON, which compress about as well as typical events."""
    rng = random.Random(1)
    words = ["".join(rng.choices("abcdefghijklmnopqrstuvwxyz", k=6)) for _ in range(200)]
    events = (json.dumps({"id": rng.getrandbits(63), "user": rng.choice(words), "text": " ".join(rng.choices(words, k=50))}) for _ in range(10_000))
    path = Path(tempfile.mkdtemp(), "payloads")
    path.write_text("".join(f'{event[:RECORD_BYTES - 2]}"}}\n' for event in events))
    return path


def run_tool(name: str, server: Server, topic: str, records: int, *options: str) -> str:
    return str(tools()(name, "--bootstrap-server", server.cluster.bootstrap, "--topic", topic, "--num-records", str(records), *options, seconds=TIMEOUT_S))


def found(pattern: str, text: str) -> float:
    if not (matches := re.findall(pattern, text, re.MULTILINE)):
        raise RuntimeError(f"the tool printed no result: {text[-500:]}")
    return float(matches[-1])


def produce(server: Server, topic: str, records: int) -> float:
    """Returns the tool's records per second."""
    text = run_tool("ProducerPerformance", server, topic, records, "--throughput", "-1", "--payload-file", str(payloads()))
    if found(r"^(\d+) records sent", text) != records:
        raise RuntimeError(f"not all records were acknowledged: {text[-500:]}")
    return found(r"([\d.]+) records/sec", text)


@contextmanager
def producer_tool(server: Server, *, partitions: int, codec: str = "producer") -> Iterator[Round]:
    """The tool takes a number of records, which follows from the rate of the previous round."""
    per_s = 0.0

    def run_round(seconds: float) -> Figures:
        nonlocal per_s
        records = max(round(per_s * seconds), FIRST_RECORDS)
        per_s = produce(server, topic, records)
        server.sync()
        return {"value": per_s, "count": records}

    with server.topic(partitions, KEPT | {"compression.type": codec}) as topic:
        run_round(0)
        run_round(0.2)
        yield run_round


@contextmanager
def consumer_tool(server: Server) -> Iterator[Round]:
    """Each round reads the whole topic in a new group. The rate leaves out the time to join it."""
    def run_round(_seconds: float) -> Figures:
        *_, count, _, _, _, _, per_s = run_tool("ConsumerPerformance", server, topic, records, "--group", f"reader-{time.monotonic_ns()}").split(", ")
        if int(count) != records:
            raise RuntimeError(f"the consumer got {count} of {records} records")
        return {"value": float(per_s), "count": records}

    records = FIRST_RECORDS if server.small else 2_000_000
    with server.topic(6, KEPT) as topic:
        produce(server, topic, records)
        yield run_round


@contextmanager
def latency_tool(server: Server) -> Iterator[Round]:
    mean_ms = 1.0

    def run_round(seconds: float) -> Figures:
        nonlocal mean_ms
        records = max(round(seconds * 1000 / mean_ms), 100)
        mean_ms = found(r"Avg latency: ([\d.]+)", run_tool("EndToEndLatency", server, topic, records, "--producer-acks", "all", "--record-size", str(RECORD_BYTES)))
        return {"value": mean_ms, "count": records}

    with server.topic(1, KEPT) as topic:
        yield run_round


@contextmanager
def java_consumer(server: Server, *, command: str) -> Iterator[Round]:
    """`command` is described in Load.java."""
    def run_round(seconds: float) -> Figures:
        with CLIENT.connected(server.cluster, topic):
            CLIENT.run(command, 0.01)  # Connects, and joins the group.
            result = CLIENT.run(command, seconds)
        return {"value": result["count"] / result["seconds"], "count": result["count"]}

    with server.topic(1, KEPT) as topic:
        produce(server, topic, FIRST_RECORDS if server.small else 500_000)
        yield run_round


@contextmanager
def cold_topic(server: Server, partitions: int, batches: int) -> Iterator[str]:
    """Has about this many batches of BULK in each partition."""
    with server.topic(partitions, KEPT) as topic:
        replay("produce", server.node, topic=topic, partitions=partitions, connections=8, depth=16, seconds=TIMEOUT_S, requests=partitions * batches, **BULK)
        yield topic


def evict_topic(server: Server, topic: str) -> None:
    for directory in server.directory.glob(f"{topic}-*"):
        evict(directory)


@contextmanager
def beside_cold_read(server: Server) -> Iterator[Round]:
    """kcat reads a topic from the disk, again and again."""
    def run_round(seconds: float) -> Figures:
        with CLIENT.connected(server.cluster, live, {"linger.ms": 0}):
            CLIENT.run("send", 0.2, PACED_PER_S)
            evict_topic(server, cold)
            before, deadline = disk_read_bytes(), time.monotonic() + seconds
            CLIENT.send("send", seconds, PACED_PER_S)
            while time.monotonic() < deadline:
                subprocess.run(["kcat", "-C", "-b", server.cluster.bootstrap, "-t", cold, "-e", "-q"], stdout=subprocess.DEVNULL, check=True, timeout=TIMEOUT_S)
                evict_topic(server, cold)
            result = CLIENT.result()
        if disk_read_bytes() == before and not server.small:
            raise RuntimeError("the data was not read from a disk; set TMPDIR to a directory on one")
        return {"value": result["p99_ms"], "count": result["count"]}

    with cold_topic(server, 1, 100 if server.small else 32_000) as cold, server.topic(1, KEPT) as live:
        yield run_round


@contextmanager
def cold_seeks(server: Server) -> Iterator[Round]:
    """Each reader has its own partition, and fetches from random offsets, one at a time."""
    def seek(partition: int, deadline: float) -> int:
        count = 0
        with Connection(server.node.port) as connection:
            (end,) = topic_calls.values_of(connection.ask(*topic_calls.list_offsets(topic, [partition], -1)), "Offset")
            while time.monotonic() < deadline:
                response = connection.ask(*topic_calls.fetch(topic, [partition], random.randrange(end), max_bytes=SEEK_BYTES))
                if not all(topic_calls.values_of(response, "Records")):
                    raise RuntimeError(f"a seek returned no records: errors {topic_calls.errors_of(response)}")
                count += 1
        return count

    def run_round(seconds: float) -> Figures:
        evict_topic(server, topic)
        started = time.monotonic()
        count = sum(pool.map(seek, range(SEEKERS), SEEKERS * [started + seconds]))
        return {"value": count / (time.monotonic() - started), "count": count}

    with cold_topic(server, SEEKERS, 200 if server.small else SEEK_BATCHES) as topic, ThreadPoolExecutor(SEEKERS) as pool:
        yield run_round
