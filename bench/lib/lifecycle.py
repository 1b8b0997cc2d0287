"""The loads that start and stop their own nodes. See workloads.py."""
import shutil
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import partial

import batches
import bystander
import servers
from dohle import Node
from kafka import Kafka
from nodes import Member, wait_for
from servers import Server
from warmup import Figures, Round
from workloads import TIMEOUT_S, replay

PHASE_TIMEOUT_S = 180


def first_record_s(node: Node | Kafka) -> float:
    """Starts the node. Returns the time until it has created a topic and acknowledged a record."""
    started = time.monotonic()
    node.launch()
    while True:
        try:
            replay("first", node)
            return time.monotonic() - started
        except RuntimeError:  # A starting server may close the connection.
            if node.process.poll() is not None or time.monotonic() > started + TIMEOUT_S:
                raise


@contextmanager
def start(server: Server) -> Iterator[Round]:
    def run_round(seconds: float) -> Figures:
        shutil.rmtree(node.directory)
        shutil.copytree(initial_data, node.directory)
        start_s = first_record_s(node)
        time.sleep(seconds)
        private_mib = servers.memory_mib(node.process.pid, "RssAnon")
        if replay("verify", node, requests=1)["records"] < 1:
            raise RuntimeError("the first record is missing")
        node.kill()
        return {"start_ms": start_s * 1e3, "private_mib": private_mib}

    settings = {**servers.SETTINGS, **servers.OWN_SETTINGS[server.name], **server.settings}
    node: Node | Kafka = Kafka(settings=settings, options=servers.JVM_OPTIONS) if server.name == "kafka" else Node(settings)
    with ExitStack() as stack, tempfile.TemporaryDirectory() as initial_data:
        stack.push(node)
        if isinstance(node, Kafka):
            node.format()
        shutil.copytree(node.directory, initial_data, dirs_exist_ok=True)
        yield run_round


def write(node: Member, topic: str, indexes: list[int]) -> dict[int, int]:
    """Produces one record to each partition. Returns its offset for the partitions that accepted it."""
    if not node.running:
        raise RuntimeError("the server has exited")
    batch = batches.batch(values=(b"v" * 100,), first_ms=int(time.time() * 1e3))
    response = node.request("Produce", 7, {"Acks": -1, "TimeoutMs": PHASE_TIMEOUT_S * 1000, "TopicData": [
        {"Name": topic, "PartitionData": [{"Index": i, "Records": batch} for i in indexes]}]}, seconds=PHASE_TIMEOUT_S)
    return {result["Index"]: result["BaseOffset"] for result in response["Responses"][0]["PartitionResponses"] if not result["ErrorCode"]}


def write_all(node: Member, topics: list[str], count: int) -> list[int]:
    """Returns the offset of a new record in every partition. Polls a single partition, to leave the cores to the server."""
    deadline, offsets = time.monotonic() + PHASE_TIMEOUT_S, []
    for topic in topics:
        written: dict[int, int] = {}
        while missing := [i for i in range(count) if i not in written]:
            written |= wait_for("writable partitions", partial(write, node, topic, [missing.pop()]), deadline - time.monotonic())
            written |= write(node, topic, missing) if missing else {}
        offsets += [written[i] for i in range(count)]
    return offsets


@contextmanager
def partitions(server: Server) -> Iterator[Round]:
    topics, count = [f"many{i}" for i in range(10)], 5 if server.small else 1000

    def run_round(_: float) -> Figures:
        # Without the frequent retention checks of the other loads.
        with servers.new_cluster(server.name, 1, {**dict.fromkeys(servers.SETTINGS), **server.settings}) as cluster:
            node, started = cluster.start()[1], time.monotonic()
            for topic in topics:
                cluster.create_topic(topic, count, 1, settle=False)
            before = write_all(node, topics, count)
            node.kill()
            killed = time.monotonic()
            print(f"  created and written after {killed - started:.1f} s", flush=True)
            node.launch()
            after = write_all(node, topics, count)
            recovered = time.monotonic()
            print(f"  writable {recovered - killed:.1f} s after kill -9", flush=True)
            if any(new <= old for old, new in zip(before, after, strict=True)):
                raise RuntimeError("an acknowledged record was lost")
            if (status := node.stop(PHASE_TIMEOUT_S)) not in (0, 143):  # A JVM exits with 128 + SIGTERM.
                raise RuntimeError(f"the server stopped with status {status}")
            return {"create_s": killed - started, "recover_s": recovered - killed, "stop_s": time.monotonic() - recovered}
    yield run_round


@contextmanager
def waits(server: Server) -> Iterator[Round]:
    def run_round(_: float) -> Figures:
        steps, failures = bystander.run(["partitions"] if server.small else list(bystander.SCENARIOS))
        if failures:
            raise RuntimeError("; ".join(failures))
        longest = {step: result.longest_ms for step, result in steps.items()}
        return {"longest_ms": max(longest.values()), **longest}
    yield run_round
