"""A node whose segments are full: its private memory with 300 such partitions, and the CPU of one consumer that replays 10 or 100.
The partitions share a closed and an active segment of 1 GiB by hard links, so all records are in the page cache. Prints a Markdown table."""
import argparse
import os
import shutil
import socket
import struct
from pathlib import Path

import builds
import cpu
import guard
import servers
import tables
from cloud import each_server
from nodes import Member, wait_for
from workloads import PROGRAMS, TIMEOUT_S, replay

PARTITIONS, RECORDS, BATCHES, REPLAYED_BYTES = 300, 16, 130_000, 1_000_000_000
# replay.c gives all records one timestamp.
SETTINGS: servers.Settings = {"log.segment.bytes": 1 << 30, "log.retention.bytes": -1, "log.message.timestamp.type": "LogAppendTime"}
PARTITION_HEADER = struct.Struct(">ihqqii")
HEADER = ["Server", "Private memory, MiB", "Replay of 10, CPU s/GB", "Replay of 100, CPU s/GB"]


def fill(node: Member) -> None:
    replay("create", node, topic="t", partitions=PARTITIONS)
    replay("produce", node, topic="t", partitions=PARTITIONS, connections=PARTITIONS, records=RECORDS, size=1000, requests=2 * PARTITIONS)
    replay("produce", node, topic="t", connections=16, depth=32, records=RECORDS, size=1000, requests=BATCHES, seconds=TIMEOUT_S)
    node.stop()
    for index in range(1, PARTITIONS):
        directory: Path = node.directory / f"t-{index}"
        for path in directory.glob("0*"):
            path.unlink()
        for path in (node.directory / "t-0").glob("0*"):
            if path.suffix == ".log":
                os.link(path, directory / path.name)
            else:
                shutil.copy(path, directory)
    (node.directory / ".dohle-shutdown-checksum").unlink(missing_ok=True)
    for name in "recovery-point-offset-checkpoint", "replication-offset-checkpoint":
        path = node.directory / name
        end = next(line.split()[2] for line in path.read_text().splitlines() if line.startswith("t 0 "))
        path.unlink()
        path.write_text(f"0\n{PARTITIONS}\n" + "".join(f"t {index} {end}\n" for index in range(PARTITIONS)))
    node.start()
    request = {"ReplicaId": -1, "Topics": [{"Name": "t", "Partitions": [{"PartitionIndex": i, "Timestamp": -1} for i in range(PARTITIONS)]}]}
    wait_for("the logs", lambda: all(p["Offset"] >= BATCHES * RECORDS for p in node.request("ListOffsets", 7, request)["Topics"][0]["Partitions"]))


def replay_cpu_s_per_gb(node: Member, count: int) -> float:
    """With the Java consumer's limits. As there, a partition that was served goes last."""
    offsets, size_bytes, before_s = dict.fromkeys(range(count), 0), 0, cpu.process_s([node.process.pid])
    response = memoryview(bytearray(64 << 20))
    with socket.create_connection(("127.0.0.1", node.port), TIMEOUT_S) as connection, connection.makefile("rb") as stream:
        while size_bytes < REPLAYED_BYTES:
            # Fetch version 4, by hand: the test client's decoding would take minutes.
            request = struct.pack(">hhihiiiibih1si", 1, 4, 0, 0, -1, 500, 1, 50 << 20, 0, 1, 1, b"t", count)
            request += b"".join(struct.pack(">iqi", index, offset, 1 << 20) for index, offset in offsets.items())
            connection.sendall(struct.pack(">i", len(request)) + request)
            stream.readinto(response[:int.from_bytes(stream.read(4), "big")])
            at = struct.calcsize(">iiih1si")
            for _ in range(count):
                index, error, _, _, _, size = PARTITION_HEADER.unpack_from(response, at)
                at += PARTITION_HEADER.size
                if error:
                    raise RuntimeError(f"Fetch failed with error {error}")
                if size > 12 and (batches := size // (12 + int.from_bytes(response[at + 8:at + 12], "big"))):
                    size_bytes += size
                    offsets[index] = offsets.pop(index) + batches * RECORDS
                at += max(size, 0)
    return (cpu.process_s([node.process.pid]) - before_s) * 1e9 / size_bytes


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="./dev bench full", description=__doc__)
    parser.add_argument("--servers", nargs="+", default=["default", "kafka"], help="default, replicated, kafka, or the path of another release's program")
    options = parser.parse_args(words)
    builds.make(PROGRAMS[0])
    print(tables.table(HEADER, []), flush=True)
    with guard.Guard():
        for title, mode in each_server(options.servers):
            with servers.new_cluster(mode, 1, SETTINGS) as cluster:
                node = cluster.start()[1]
                fill(node)
                memory_mib = servers.memory_mib(node.process.pid, "RssAnon")
                costs = [min(replay_cpu_s_per_gb(node, count) for _ in range(2)) for count in (10, 100)]
                print(f"| {title} | {' | '.join(map(tables.number, (memory_mib, *costs)))} |", flush=True)
    return 0
