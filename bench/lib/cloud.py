"""One node on XFS on a simulated cloud disk of 3,000 operations and 125 MB a second, with a latency of 1 ms.
300 producers write to a partition each, with acks=all. Prints a Markdown table. Needs root, FUSE and up to 12 GiB of memory."""
import argparse
import contextlib
import os
import statistics
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from unittest import mock

import cloud_waits
import guard
import loop_devices
import nodes
import servers
import tables
from dohle import DOHLE, ROOT
from java_workloads import CLIENT
from java_workloads import RECORD_BYTES as JAVA_RECORD_BYTES
from nodes import wait_for
from workloads import PROGRAMS, replay

DISK = "build/bench/cloud_disk"
DISK_BYTES, OPERATIONS_PER_S, BYTES_PER_S, LATENCY_US = 16 << 30, 3000, 125_000_000, 1000
PARTITIONS, RECORD_BYTES, ROUND_BYTES_MAX = 300, 1000, 500_000_000
HEADER = ["Load", "Server", "MB/s", "Range, MB/s", "Writes/s", "Bytes written per byte"]
LOADS = {"16k": "16 KiB batches", "4k": "4 KiB batches", "overload": "16 KiB, five times as many in flight", "pause": "The same, paused for 1 s",
         "java": "The Java producer"}


@contextlib.contextmanager
def cloud_disk(path: Path) -> Iterator[Path]:
    """Mounts the file system at `path`. The mounts must be private."""
    image = path.with_suffix(".img")
    image.touch()
    path.mkdir()
    with contextlib.ExitStack() as undo:
        server = undo.enter_context(subprocess.Popen([ROOT / DISK, image, *map(str, (DISK_BYTES, OPERATIONS_PER_S, BYTES_PER_S, LATENCY_US))]))
        undo.callback(server.terminate)
        wait_for("the simulated disk", lambda: image.stat().st_size)
        subprocess.run([*loop_devices.MKFS["xfs"], image], check=True)
        subprocess.run(["mount", "-o", "loop", image, path], check=True)
        undo.callback(subprocess.check_call, ["umount", str(path)])
        subprocess.run(["losetup", "--direct-io=on", subprocess.check_output(["findmnt", "-no", "SOURCE", path], text=True).strip()], check=True)
        yield path


def run_round(disk: Path, load: Callable[[], float]) -> tuple[float, float, float]:
    """MB/s, writes per second and amplification. A round ends when its records are on the disk, so the page cache hides nothing."""
    before, started = loop_devices.written([disk]), time.monotonic()
    size_bytes = load()
    writes, written_bytes = (after - earlier for after, earlier in zip(loop_devices.written([disk]), before, strict=True))
    elapsed_s = time.monotonic() - started
    return size_bytes / 1e6 / elapsed_s, writes / elapsed_s, written_bytes / size_bytes


def measure_writes(mode: str, disk: Path, options: argparse.Namespace) -> Iterator[tuple[str, list[str]]]:
    def batches(records: int, depth: int = 1) -> float:
        return replay("produce", node, topic="t", partitions=PARTITIONS, connections=PARTITIONS, records=records, size=RECORD_BYTES, depth=depth,
                      seconds=options.seconds, requests=ROUND_BYTES_MAX // (records * RECORD_BYTES))["all"] * records * RECORD_BYTES

    def java() -> float:
        return CLIENT.run("stream", options.seconds, 0)["count"] * JAVA_RECORD_BYTES

    def paused() -> float:
        threading.Timer(0.5, node.pause).start()
        threading.Timer(1.5, node.resume).start()
        return batches(16, 5)

    loads: dict[str, Callable[[], float]] = {
        "16k": lambda: batches(16), "4k": lambda: batches(4), "overload": lambda: batches(16, 5), "pause": paused, "java": java}
    with servers.new_cluster(mode, 1, {"log.segment.bytes": 1 << 30}) as cluster:
        node = cluster[1]
        node.directory = disk / "data"
        replay("create", cluster.start()[1], topic="t", partitions=PARTITIONS)
        run_round(disk, loads["4k"])
        for name in options.loads:
            with contextlib.ExitStack() as stack:
                if name == "java":
                    replay("create", node, topic="java", partitions=PARTITIONS)
                    stack.enter_context(CLIENT.connected(cluster, "java"))
                    run_round(disk, java)
                rates, writes, amplifications = zip(*(run_round(disk, loads[name]) for _ in range(options.rounds)), strict=True)
            medians = [tables.number(statistics.median(values)) for values in (rates, writes, amplifications)]
            yield LOADS[name], [medians[0], f"{min(rates):.0f} to {max(rates):.0f}", *medians[1:]]


def each_server(names: list[str]) -> Iterator[tuple[str, str]]:
    """Yields a title and a mode, while nodes start with that server's program."""
    for name in names:
        with mock.patch.object(nodes, "DOHLE", DOHLE if name in servers.NAMES else Path(name).resolve()):
            yield tables.SERVER_TITLES.get(name, Path(name).name), name if name in servers.NAMES else "default"


def print_table(header: list[str], names: list[str], measure: Callable[[str, Path], Iterator[tuple[str, list[str]]]]) -> None:
    print("\n" + tables.table(header, []), flush=True)
    for title, mode in each_server(names):
        with cloud_disk(Path(tempfile.mkdtemp(), "disk")) as disk:
            for row, figures in measure(mode, disk):
                print(f"| {row} | {title} | {' | '.join(figures)} |", flush=True)


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="./dev bench cloud", description=__doc__)
    parser.add_argument("--servers", nargs="+", default=["default", "kafka"], help="default, replicated, kafka, or the path of another release's program")
    parser.add_argument("--loads", nargs="*", choices=LOADS, default=list(LOADS), help="default: all")
    parser.add_argument("--seconds", type=float, default=5, help="length of a round (default: 5)")
    parser.add_argument("--rounds", type=int, choices=range(1, 5), default=3, help="default: 3")
    parser.add_argument("--waits", action="store_true", help="also measure a producer beside a new replica, a cold read and compaction")
    options = parser.parse_args(words)
    if unknown := [name for name in options.servers if name not in servers.NAMES[:3] and not os.access(name, os.X_OK)]:
        parser.error(f"{unknown[0]} is neither a server's name nor a program")
    if options.seconds < 2:
        parser.error("--seconds must be at least 2")
    if reason := loop_devices.unavailable(["xfs"]):
        parser.error(reason)
    subprocess.run(["make", "-s", "build/dohle", DISK, PROGRAMS[0]], cwd=ROOT, check=True)
    with guard.Guard():
        loop_devices.make_mounts_private()
        if options.loads:
            print_table(HEADER, options.servers, lambda mode, disk: measure_writes(mode, disk, options))
        if options.waits:
            print_table(cloud_waits.HEADER, options.servers, cloud_waits.measure)
    return 0
