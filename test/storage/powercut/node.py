#!/usr/bin/env python3
"""A real node under `powercut`.

    node.py write DIR SHARDS LOAD   produces until it is killed; prints PARTITION OFFSET VALUE for each acknowledged record
    node.py check DIR SHARDS ACKS   starts the node, and fails unless a consumer gets every one of them

The node creates its journal under load, grows and wraps it, and rolls segments. With the load `small`, it may keep only some of them open.
With `bursts`, it also makes large commits. With `window`, one producer waits for each write of up to 80 kB, which the journal then takes too.
The file $POWERCUT_NOTES gets a line for each kind of commit that a cut has met.
"""
import os
import random
import resource
import sys
import threading
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "lib"))
import io_uring  # noqa: E402
from batches import batch  # noqa: E402
from dohle import Node  # noqa: E402
from kmsg import Connection  # noqa: E402

PARTITIONS, PRODUCERS = 96, 3
SMALL_SIZES, LARGE_SIZE = range(20, 600, 9), 100000  # A record's size identifies its value.
BURST_SIZE, BURST_PAUSE_S = 16000, 0.2
WINDOW_SIZES = range(34000, 81000, 4000)
RETRIABLE = (3, 5, 6)  # The topic or its leader is not known yet.


def node_of(directory: str, shards: str, journal_mib: int = 1, enable: str = "auto") -> Node:
    return Node({"dohle.shards": shards, "dohle.journal.auto.syncs.per.second": "2", "dohle.journal.bytes": journal_mib << 20,
                 "dohle.journal.enable": enable}, data=directory)


def note(text: str) -> None:
    with open(os.environ.get("POWERCUT_NOTES", os.devnull), "a") as notes:
        print(text, file=notes)


def produce(node: Node, batches: dict[int, bytes], load: str = "small") -> None:
    with Connection(node.port) as client:
        while True:
            sizes = {partition: random.choice(SMALL_SIZES) for partition in random.sample(range(PARTITIONS), random.choice((1, 8, 40)))}
            if random.random() < 0.3:
                sizes[random.randrange(2)] = LARGE_SIZE
            if load == "window":
                sizes = {random.randrange(2): random.choice(WINDOW_SIZES)}
            if load == "bursts":
                time.sleep(random.uniform(0, BURST_PAUSE_S))
                sizes = dict.fromkeys(range(PARTITIONS), BURST_SIZE)
            data = [{"Index": partition, "Records": batches[size]} for partition, size in sizes.items()]
            response = client.ask("Produce", 9, {"Acks": -1, "TimeoutMs": 60000, "TopicData": [{"Name": "t", "PartitionData": data}]})
            for part in response["Responses"][0]["PartitionResponses"]:
                if part["ErrorCode"] == 0:
                    os.write(1, b"%d %d %d\n" % (part["Index"], part["BaseOffset"], sizes[part["Index"]]))
                else:
                    assert part["ErrorCode"] in RETRIABLE, part


def write(directory: str, shards: str, load: str) -> None:
    limit = 200 + 40 * int(shards)  # About 30 open segments for one shard, and 8 for each of eight.
    if load == "small":
        resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    batches = {size: batch(values=((b"w" if size in WINDOW_SIZES else b"x") * size,), first_ms=int(time.time() * 1000))
               for size in (*SMALL_SIZES, LARGE_SIZE, BURST_SIZE, *WINDOW_SIZES)}
    node = node_of(directory, shards, {"small": 1, "bursts": 12, "window": 8}[load], "true" if load == "window" else "auto")
    os.unlink(node.log.name)  # This process will be killed.
    node.start()
    with Connection(node.port) as client:
        topic = {"Name": "t", "NumPartitions": PARTITIONS, "ReplicationFactor": 1, "Configs": [{"Name": "segment.bytes", "Value": "1048576"}]}
        client.ask("CreateTopics", 5, {"Topics": [topic], "timeoutMs": 60000})
    if load == "window":
        threading.Thread(target=produce, args=(node, batches, load)).start()
        return
    for _ in range(PRODUCERS):
        threading.Thread(target=produce, args=(node, batches)).start()
    if load == "bursts":
        threading.Thread(target=produce, args=(node, batches, load)).start()
    while io_uring.counts(node)[1] == 0:
        time.sleep(0.02)
    note("cuts after commits through io_uring")


def check(directory: str, shards: str, acks: str) -> None:
    promised = set(Path(acks).read_bytes().splitlines())
    if not promised:
        return
    journal = Path(directory, ".dohle-journal.0")
    if journal.exists():
        note(f"cuts with a journal of version {int.from_bytes(journal.read_bytes()[12:16], 'big')}")
        if b"w" * 400 in journal.read_bytes():
            note("cuts with a large write in the journal")
    with node_of(directory, shards) as node:
        read = node.kcat("-C", "-t", "t", "-e", "-q", "-X", "check.crcs=true", "-X", "fetch.wait.max.ms=10", "-f", "%p %o %S\n")
    if lost := promised - set(read.splitlines()):
        sys.exit(f"{len(lost)} acknowledged records are lost, such as {min(lost)!r}")


if __name__ == "__main__":
    if sys.argv[1] == "write":
        write(*sys.argv[2:])
    else:
        check(*sys.argv[2:])
