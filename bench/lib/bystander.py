"""The longest wait of an uninvolved client while another client makes the server work hard.

    ./dev bench bystander [SCENARIO...]     gzip topics partitions groups offsets producers throttled metrics; default: all

Exits with 1 if a wait exceeds the target or a scenario fails. On a loaded machine, read the CPU columns instead of the wait.
DOHLE=PATH measures another binary.
"""
import contextlib
import os
import subprocess
import sys
import threading
import time
import urllib.request
from collections.abc import Callable, Iterator
from typing import Any

import guard
import probe
from batches import batch, record
from dohle import ROOT, Node, free_port
from kmsg import Connection, request_bytes, response_of

TARGET_MS = 25
SCRAPE_TARGET_MS = 200
TOPICS, PARTITIONS, GROUPS, OFFSETS, PRODUCERS = 20_000, 9_999, 50_000, 100_000, 100_000
TIMEOUT_MS = 60_000
TOPIC_RESOURCE, BROKER_RESOURCE = 2, 4
SETTINGS = {"dohle.shards": 1, "group.initial.rebalance.delay.ms": 0}

Message = dict[str, Any]
Steps = Iterator[tuple[str, probe.Waits]]


def require(condition: bool, problem: str) -> None:
    """A rejected request stalls nobody, so every step checks that the server did the work."""
    if not condition:
        raise RuntimeError(problem)


def error_codes(value: object) -> set[int]:
    """All error codes in a response, at any depth, except NONE."""
    if isinstance(value, dict):
        return ({value.get("ErrorCode", 0)} - {0}) | error_codes(list(value.values()))
    if isinstance(value, list):
        return {code for item in value if isinstance(item, (dict, list)) for code in error_codes(item)}
    return set()


def frame(api: str, version: int, request: Message, client: str = "load") -> bytes:
    data = request_bytes(api, version, request, client=client)
    return len(data).to_bytes(4, "big") + data


def exchange(node: Node, frames: list[bytes], depth: int = 1) -> list[bytes]:
    """Send the frames, `depth` at a time, and return the undecoded responses."""
    responses = []
    with Connection(node.port, probe.TIMEOUT_S) as connection, connection.socket.makefile("rb") as stream:
        for first in range(0, len(frames), depth):
            window = frames[first:first + depth]
            connection.socket.sendall(b"".join(window))
            for _ in window:
                size = int.from_bytes(stream.read(4), "big")
                responses.append(stream.read(size))
                require(0 < size == len(responses[-1]), "the server closed the connection")
    return responses


def call(node: Node, api: str, version: int, request: Message) -> Message:
    response = response_of(api, version, exchange(node, [frame(api, version, request)])[0])[1]
    codes = error_codes(response)
    require(not codes, f"{api} failed with error codes {sorted(codes)}")
    return response


def retry(action: Callable[[], object]) -> None:
    """Repeat `action` until it raises no RuntimeError, for example until the coordinator has loaded."""
    deadline = time.monotonic() + TIMEOUT_MS / 1e3
    while True:
        try:
            action()
            return
        except RuntimeError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.02)


def watch(node: Node, action: Callable[[], object]) -> probe.Waits:
    return probe.during(node.port, node.process.pid, action)


def watch_listing(node: Node, api: str, version: int, request: Message, marker: bytes, count: int) -> probe.Waits:
    """The response must contain `marker` at least `count` times: decoding it in Python would take seconds."""
    frames = [frame(api, version, request)]

    def action() -> None:
        found = exchange(node, frames)[0].count(marker)
        require(found >= count, f"{api} returned {found:,} entries, expected {count:,}")
    return watch(node, action)


def restart(node: Node) -> None:
    require(node.stop(probe.TIMEOUT_S) == 0, "the server did not stop cleanly")
    node.process.stdout.close()
    node.start(probe.TIMEOUT_S)


def create(node: Node, names: list[str], partition_count: int = 1) -> Message:
    return call(node, "CreateTopics", 4, {"timeoutMs": TIMEOUT_MS, "Topics": [
        {"Name": name, "NumPartitions": partition_count, "ReplicationFactor": 1} for name in names]})


def delete(node: Node, names: list[str]) -> Message:
    return call(node, "DeleteTopics", 3, {"TopicNames": names, "TimeoutMs": TIMEOUT_MS})


def set_broker_config(node: Node, name: str, value: str) -> None:
    call(node, "IncrementalAlterConfigs", 0, {"Resources": [
        {"ResourceType": BROKER_RESOURCE, "ResourceName": "", "Configs": [{"Name": name, "Value": value}]}]})


def produce_request(records: bytes, partition_count: int = 1, acks: int = 1) -> Message:
    return {"Acks": acks, "TimeoutMs": TIMEOUT_MS, "TopicData": [
        {"Name": "t", "PartitionData": [{"Index": index, "Records": records} for index in range(partition_count)]}]}


def commit_request(group: str, topic: str, partition_count: int = 1) -> Message:
    return {"GroupId": group, "Topics": [{"Name": topic, "Partitions": [
        {"PartitionIndex": index, "CommittedOffset": 1, "CommittedMetadata": "mark"} for index in range(partition_count)]}]}


def wait_for_coordinator(node: Node) -> None:
    retry(lambda: call(node, "FindCoordinator", 1, {"Key": "g"}))
    retry(lambda: call(node, "ListGroups", 4, {"StatesFilter": ["Stable"]}))


def gzip(node: Node) -> Steps:
    records = batch([record(bytes(1_000_000), offset=index) for index in range(200)], compress="gzip")
    count = round(3e6 / len(records))
    create(node, ["t"], count)
    request = produce_request(records, count, acks=-1)
    yield "Produce, 3 MB of gzip that expands to 3 GB", watch(node, lambda: call(node, "Produce", 8, request))


def topics(node: Node) -> Steps:
    names = [f"topic-{index:05}" for index in range(TOPICS)]
    chunks = [names[first:first + 1000] for first in range(0, TOPICS, 1000)]
    configs = {"Resources": [{"ResourceType": TOPIC_RESOURCE, "ResourceName": name, "ConfigurationKeys": None} for name in names]}
    size = f"{TOPICS:,} topics"
    yield f"CreateTopics, {size}, 1,000 per request", watch(node, lambda: [create(node, chunk) for chunk in chunks])
    yield f"Metadata, {size}", watch_listing(node, "Metadata", 12, {"Topics": None}, b"topic-", TOPICS)
    yield f"DescribeConfigs, {size}", watch_listing(node, "DescribeConfigs", 4, configs, b"cleanup.policy", TOPICS)
    yield f"DescribeLogDirs, {size}", watch_listing(node, "DescribeLogDirs", 4, {"Topics": None}, b"topic-", TOPICS)
    yield f"Broker config change, {size}", watch(node, lambda: set_broker_config(node, "log.retention.ms", "86400000"))
    yield f"DeleteTopics, {size}, 1,000 per request", watch(node, lambda: [delete(node, chunk) for chunk in chunks])


def partitions(node: Node) -> Steps:
    size = f"one topic of {PARTITIONS:,} partitions"
    yield f"CreateTopics, {size}", watch(node, lambda: create(node, ["t"], PARTITIONS))
    yield f"Metadata, {size}", watch(node, lambda: call(node, "Metadata", 12, {"Topics": [{"Name": "t"}]}))
    yield f"DeleteTopics, {size}", watch(node, lambda: delete(node, ["t"]))


def groups(node: Node) -> Steps:
    create(node, ["t"])
    wait_for_coordinator(node)
    template = frame("OffsetCommit", 7, commit_request("group-#####", "t"))
    exchange(node, [template.replace(b"#####", b"%05d" % index) for index in range(GROUPS)], depth=500)
    node.settings.pop("dohle.ack.durability")
    restart(node)
    yield f"Loading {GROUPS:,} groups", watch(node, lambda: wait_for_coordinator(node))
    yield f"ListGroups, {GROUPS:,} groups", watch_listing(node, "ListGroups", 4, {}, b"group-", GROUPS)


def offsets(node: Node) -> Steps:
    per_topic = 2000
    names = [f"topic-{index}" for index in range(OFFSETS // per_topic)]
    for name in names:
        create(node, [name], per_topic)
    wait_for_coordinator(node)
    commits = [frame("OffsetCommit", 7, commit_request("g", name, per_topic)) for name in names]
    size = f"{OFFSETS:,} offsets of one group"
    yield f"OffsetCommit, {size}, {per_topic:,} per request", watch(node, lambda: exchange(node, commits))
    restart(node)
    yield f"Loading {size}", watch(node, lambda: wait_for_coordinator(node))
    yield f"OffsetFetch, {size}", watch_listing(node, "OffsetFetch", 7, {"GroupId": "g", "Topics": None}, b"mark", OFFSETS)
    yield f"DeleteTopics, one topic, {size}", watch(node, lambda: delete(node, names[:1]))
    yield f"DeleteGroups, {size}", watch(node, lambda: call(node, "DeleteGroups", 1, {"GroupsNames": ["g"]}))


def producers(node: Node) -> Steps:
    create(node, ["t"])
    now_ms = int(time.time() * 1e3)
    batches = [batch(pid=index, producer_epoch=0, sequence=0, first_ms=now_ms) for index in range(PRODUCERS)]
    head = frame("Produce", 8, produce_request(batches[0])).removesuffix(batches[0])
    frames = [head + records for records in batches]
    describe = {"Topics": [{"Name": "t", "PartitionIndexes": [0]}]}
    timestamp, size = now_ms.to_bytes(8, "big"), f"{PRODUCERS:,} producer ids"
    yield f"Produce, {size}", watch(node, lambda: exchange(node, frames, depth=100))
    restart(node)
    yield f"Loading {size}", watch(node, lambda: retry(lambda: call(node, "Produce", 8, produce_request(batch(first_ms=now_ms)))))
    yield f"DescribeProducers, {size}", watch_listing(node, "DescribeProducers", 0, describe, timestamp, PRODUCERS)


def produce_until_closed(port: int, was_throttled: threading.Event) -> None:
    """Keep four requests in flight, so that the server always has unread input from this client."""
    request = frame("Produce", 8, produce_request(batch(values=[bytes(100)])), client="limited")
    with contextlib.suppress(OSError, EOFError), Connection(port, probe.TIMEOUT_S) as connection:
        connection.socket.sendall(request * 3)
        while True:
            connection.socket.sendall(request)
            response = connection.exactly(int.from_bytes(connection.exactly(4), "big"))
            if response_of("Produce", 8, response)[1]["ThrottleTimeMs"] > 0:
                was_throttled.set()


def throttled(node: Node) -> Steps:
    """Here the bystander is the member that joins."""
    create(node, ["t"])
    wait_for_coordinator(node)
    call(node, "AlterClientQuotas", 0, {"Entries": [{"Entity": [{"EntityType": "client-id", "EntityName": "limited"}],
                                                     "Ops": [{"Key": "request_percentage", "Value": 0.0001}]}]})
    was_throttled, waits = threading.Event(), probe.Waits()
    for _ in range(8):  # Staggered, so that the throttle periods overlap.
        threading.Thread(target=produce_until_closed, args=(node.port, was_throttled), daemon=True).start()
        time.sleep(0.11)
    require(was_throttled.wait(10), "the producer was not throttled")
    with Connection(node.port, 10) as connection:
        for index in range(5):
            time.sleep(0.3)
            with waits.timing(node.process.pid):
                response = connection.ask("JoinGroup", 3, {"GroupId": f"g{index}", "SessionTimeoutMs": 6000, "RebalanceTimeoutMs": 6000,
                                                           "ProtocolType": "bench", "Protocols": [{"Name": "bench"}]})
            require(response["ErrorCode"] == 0, f"JoinGroup failed with error code {response['ErrorCode']}")
    yield "JoinGroup beside a throttled producer", waits


def metrics(node: Node) -> Steps:
    """1,000 topics of 10 partitions with two records each; each of 1,000 groups has committed offsets in 10 topics."""
    address = node.settings["dohle.http.listener"] = f"127.0.0.1:{free_port()}"
    restart(node)
    names = [f"topic-{index:03}" for index in range(1000)]
    create(node, names[:500], 10)
    create(node, names[500:], 10)
    wait_for_coordinator(node)
    request = produce_request(batch(values=[b"a", b"b"], first_ms=int(time.time() * 1e3)), 10, acks=-1)
    commits = []
    for first in range(0, len(names), 10):
        chunk = names[first:first + 10]
        call(node, "Produce", 8, {**request, "TopicData": [{**request["TopicData"][0], "Name": name} for name in chunk]})
        template = frame("OffsetCommit", 7, {"GroupId": "group-###", "Topics": [commit_request("", name, 10)["Topics"][0] for name in chunk]})
        commits += [template.replace(b"###", b"%03d" % index) for index in range(first, first + 10)]
    exchange(node, commits, depth=100)
    durations: list[float] = []

    def scrape() -> float:
        started = time.monotonic()
        with urllib.request.urlopen(f"http://{address}/metrics", timeout=probe.TIMEOUT_S) as response:
            text = response.read()
        duration_ms = (time.monotonic() - started) * 1e3
        require(text.count(b"\ndohle_group_members{") == 1000 and b"\ndohle_group_lag_max 10\n" in text, "the scrape is incomplete")
        return duration_ms
    yield "/metrics, 10,000 partitions, 1,000 groups, 100,000 offsets", watch(node, lambda: durations.extend(scrape() for _ in range(5)))
    print(f"  longest of {len(durations)} scrapes: {max(durations):.0f} ms", flush=True)
    require(max(durations) < SCRAPE_TARGET_MS, f"a scrape took more than {SCRAPE_TARGET_MS} ms")


SCENARIOS = {scenario.__name__: scenario for scenario in (gzip, topics, partitions, groups, offsets, producers, throttled, metrics)}
# Only while the groups are created, which is not measured: a sync per commit would take most of the run.
SETUP = {"groups": {"dohle.ack.durability": "replicated"}}


def run(names: list[str]) -> tuple[dict[str, probe.Waits], list[str]]:
    """Run each scenario on a new server. Returns the waits by step, and the failures."""
    steps, failures = {}, []
    print(f"{'ms (CPU: of the event loop)':66}{'longest wait':>13}{'CPU in it':>11}{'most CPU in any wait':>22}", flush=True)
    for name in names:
        with Node({**SETTINGS, **SETUP.get(name, {})}) as node:
            try:
                for step, waits in SCENARIOS[name](node):
                    steps[step] = waits
                    print(f"{step:66}{waits.longest_ms:13.1f}{waits.cpu_ms:11.1f}{waits.max_cpu_ms:22.1f}"
                          + (f"  over {TARGET_MS} ms" if waits.longest_ms > TARGET_MS else ""), flush=True)
            except (RuntimeError, OSError, EOFError, subprocess.TimeoutExpired) as error:
                failures.append(f"{name}: {error}")
                print(f"FAILED {failures[-1]}", flush=True)
                if node.process.poll() is not None:
                    print(node.said())
    return steps, failures


def main(words: list[str]) -> int:
    if not set(words) <= set(SCENARIOS):
        print(__doc__, file=sys.stderr)
        return 0 if words == ["--help"] else 2
    if "DOHLE" not in os.environ:
        subprocess.run(["make", "-s", "build"], cwd=ROOT, check=True)
    with guard.Guard():
        steps, failures = run(words or list(SCENARIOS))
    return 1 if failures or any(waits.longest_ms > TARGET_MS for waits in steps.values()) else 0
