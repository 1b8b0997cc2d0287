"""The time of the commands and of a scrape that report lag in seconds, when every group is behind in every partition of its topic.

In the first phase the groups are stuck at old records. In the second they commit new offsets before each measurement, so that the node
has to look up every record's timestamp. Exits with 1 if a median misses its target, or if a scrape of stuck groups reads the logs.
"""
import argparse
import json
import statistics
import time
import urllib.request
from collections.abc import Callable
from pathlib import Path

from batches import batch
from bystander import TIMEOUT_MS, call, create, exchange, frame, produce_request, require, wait_for_coordinator
from dohle import Node, check_dohle, free_port

COMMAND_TARGET_MS, SCRAPE_TARGET_MS = 2000, 200
AGE_SECONDS, BATCH_RECORDS, ROUNDS = 3600, 10, 5
READ_CALLS_MAX = 100  # Of a scrape of stuck groups, for its request and the files in /proc.


def read_calls(node: Node) -> int:
    return int(dict(line.split(": ") for line in Path(f"/proc/{node.process.pid}/io").read_text().splitlines())["syscr"])


def prepare(node: Node, names: list[str], partitions: int, batches: int) -> None:
    for first in range(0, len(names), 100):
        create(node, names[first:first + 100], partitions)
    wait_for_coordinator(node)
    records = batch(values=[bytes(100)] * BATCH_RECORDS, first_ms=int(time.time() - AGE_SECONDS) * 1000)
    request = produce_request(records, partitions, acks=-1)
    for first in list(range(0, len(names), 10)) * batches:
        call(node, "Produce", 8, {**request, "TopicData": [{**request["TopicData"][0], "Name": name} for name in names[first:first + 10]]})


def commit(node: Node, names: list[str], partitions: int, offset: int) -> None:
    """Each topic has a group of the same name."""
    offsets = [{"PartitionIndex": index, "CommittedOffset": offset} for index in range(partitions)]
    exchange(node, [frame("OffsetCommit", 7, {"GroupId": name, "Topics": [{"Name": name, "Partitions": offsets}]}) for name in names], depth=100)


def actions(node: Node, http: str, names: list[str]) -> dict[str, Callable[[], list[float | None]]]:
    """Each returns the lag of all groups that it covers."""
    def scrape() -> list[float | None]:
        with urllib.request.urlopen(f"http://{http}/metrics", timeout=TIMEOUT_MS / 1e3) as response:
            lines = [line for line in response.read().splitlines() if line.startswith(b"dohle_group_lag_seconds{")]
        return [float(line.split()[-1]) for line in lines] + [None] * (len(names) - len(lines))

    def command(*words: object) -> list[dict]:
        return [json.loads(line) for line in check_dohle(*words, "--json", "-b", node.address).stdout.splitlines()]
    return {"/metrics": scrape,
            "group describe": lambda: [group.get("lagSeconds") for group in command("group", "describe", names[0])],
            "group list --lag": lambda: [group.get("lagSeconds") for group in command("group", "list", "--lag")],
            "top --count 1 --interval 1": lambda: [group["lagSeconds"] for group in command("top", "--count", 1, "--interval", 1)[0]["groups"]]}


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="./dev bench lag", description=__doc__)
    parser.add_argument("--groups", type=int, default=1000, help="each has a topic (default: 1000)")
    parser.add_argument("--partitions", type=int, default=10, help="of each topic (default: 10)")
    options = parser.parse_args(words)
    names, http, missed = [f"load-{index}" for index in range(options.groups)], f"127.0.0.1:{free_port()}", False
    offsets = iter(range(1, BATCH_RECORDS * 3))
    with Node({"dohle.http.listener": http, "dohle.ack.durability": "replicated"}) as node:
        prepare(node, names, options.partitions, 3)
        commit(node, names, options.partitions, 0)
        print(f"{'':36}{'median ms':>10}{'longest ms':>12}{'read calls':>12}{'omitted':>9}")
        for phase in "stuck", "moving":
            for name, action in actions(node, http, names).items():
                durations, reads, omitted = [], [], 0
                for _ in range(ROUNDS):
                    if phase == "moving":
                        commit(node, names, options.partitions, next(offsets))
                    before, started = read_calls(node), time.monotonic()
                    found = action()
                    durations.append((time.monotonic() - started) * 1e3)
                    reads.append(read_calls(node) - before)
                    require(all(seconds is None or seconds >= AGE_SECONDS for seconds in found), f"{name} reports too little lag")
                    omitted = found.count(None)
                median, calls = statistics.median(durations), statistics.median(reads)
                is_scrape = name == "/metrics"
                failed = omitted > 0 or median > (SCRAPE_TARGET_MS if is_scrape else COMMAND_TARGET_MS) or (
                    is_scrape and phase == "stuck" and calls > READ_CALLS_MAX)
                missed |= failed
                print(f"{phase + ': ' + name:36}{median:10.0f}{max(durations):12.0f}{calls:12.0f}{omitted:9}" + "  missed" * failed, flush=True)
    return int(missed)
