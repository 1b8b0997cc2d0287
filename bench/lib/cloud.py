"""One node on XFS on a simulated cloud disk of 3,000 operations and 125 MB a second, with a latency of 1 ms.
300 producers write to a partition each, with acks=all. Prints a Markdown table. Needs root, FUSE, Linux 6.2 and up to 16 GiB of memory."""
import argparse
import contextlib
import os
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from unittest import mock

import builds
import cloud_waits
import cpu
import guard
import kafka
import loop_devices
import nodes
import sections
import servers
import tables
import warmup
from dohle import DOHLE, ROOT
from java_workloads import CLIENT
from java_workloads import RECORD_BYTES as JAVA_RECORD_BYTES
from nodes import Member, wait_for
from workloads import PROGRAMS, replay

DISK = "build/bench/cloud_disk"
DISK_BYTES, OPERATIONS_PER_S, BYTES_PER_S, LATENCY_US = 16 << 30, 3000, 125_000_000, 1000
PARTITIONS, RECORD_BYTES = 300, 1000
# Without a limit, Kafka would fill the page cache while the disk is idle. Dohle limits its unsynced data itself.
KAFKA_DIRTY_BYTES = 256 << 20
KAFKA_WARMUP = warmup.Plan(min_warmup_s=30, max_warmup_s=120, round_s=0, rounds=0)
WARMUP_S, PAUSE_INTERVAL_S = 8, 4
LOAD_S_MAX = 100  # Of all loads together, or else the disk could fill.
HEADER = ["Load", "Server", "MB/s", "Writes/s", "Bytes written per byte", "Cores busy"]
LOADS = {"16k": "16 KiB batches", "4k": "4 KiB batches", "overload": "16 KiB, five times as many in flight", "pause": "The same, paused for 1 s of every 4 s",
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


def run_round(disk: Path, load: Callable[[float], float], seconds: float) -> warmup.Figures:
    """`load` returns the bytes of its records. A round ends when its records are on the disk, so the page cache hides nothing."""
    before, started = loop_devices.written([disk]), time.monotonic()
    size_bytes = load(seconds)
    writes, written_bytes = (after - earlier for after, earlier in zip(loop_devices.written([disk]), before, strict=True))
    elapsed_s = time.monotonic() - started
    return {"mb_per_s": size_bytes / 1e6 / elapsed_s, "writes_per_s": writes / elapsed_s, "amplification": written_bytes / size_bytes}


def warm_up_kafka(node: Member, meter: cpu.Meter) -> None:
    """With small records, which fill little of the disk."""
    def load(seconds: float) -> warmup.Figures:
        result = replay("produce", node, topic="t", partitions=PARTITIONS, connections=PARTITIONS, records=16, size=10, seconds=seconds)
        return {"cpu_us": result["server_cpu_s"] * 1e6 / max(result["requests"], 1)}
    warmup.warm_up(partial(warmup.metered, load, meter), meter.compilers, KAFKA_WARMUP)


def measure_writes(mode: str, disk: Path, options: argparse.Namespace) -> Iterator[tuple[str, list[str]]]:
    def batches(records: int, depth: int, seconds: float) -> float:
        return replay("produce", node, topic="t", partitions=PARTITIONS, connections=PARTITIONS, records=records, size=RECORD_BYTES, depth=depth,
                      seconds=seconds)["all"] * records * RECORD_BYTES

    def java(seconds: float) -> float:
        return CLIENT.run("stream", seconds, 0)["count"] * JAVA_RECORD_BYTES

    def paused(seconds: float) -> float:
        for start_s in range(0, int(seconds) - 1, PAUSE_INTERVAL_S):
            threading.Timer(start_s + 0.5, node.pause).start()
            threading.Timer(start_s + 1.5, node.resume).start()
        return batches(16, 5, seconds)

    loads: dict[str, Callable[[float], float]] = {
        "16k": partial(batches, 16, 1), "4k": partial(batches, 4, 1), "overload": partial(batches, 16, 5), "pause": paused, "java": java}
    limit = loop_devices.dirty_pages_limited(disk, KAFKA_DIRTY_BYTES) if mode == "kafka" else contextlib.nullcontext()
    with limit, servers.new_cluster(mode, 1, {"log.segment.bytes": 1 << 30}) as cluster:
        node = cluster[1]
        node.directory = disk / "data"
        replay("create", cluster.start()[1], topic="t", partitions=PARTITIONS)
        meter = cpu.Meter([node.process.pid], [])
        if mode == "kafka":
            warm_up_kafka(node, meter)
        batches(16, 1, WARMUP_S)
        for name in options.loads:
            with contextlib.ExitStack() as stack:
                if name == "java":
                    replay("create", node, topic="java", partitions=PARTITIONS)
                    stack.enter_context(CLIENT.connected(cluster, "java"))
                    java(WARMUP_S)
                figures = warmup.metered(partial(run_round, disk, loads[name]), meter, options.seconds)
            yield LOADS[name], [*(tables.number(figures[key]) for key in ("mb_per_s", "writes_per_s", "amplification")), f"{figures['busy_share']:.0%}"]


def each_server(names: list[str]) -> Iterator[tuple[str, str]]:
    """Yields a title and a mode, while nodes start with that server's program."""
    for name in names:
        with mock.patch.object(nodes, "DOHLE", DOHLE if name in servers.NAMES else Path(name).resolve()):
            yield tables.SERVER_TITLES.get(name, Path(name).name), name if name in servers.NAMES else "default"


def fill(section: sections.Section, names: list[str], measure: Callable[[str, Path], Iterator[tuple[str, list[str]]]]) -> None:
    """A name may be the path of another program, whose rows are not published."""
    for name, (title, mode) in zip(names, each_server(names), strict=True):
        emit = section.add if name in servers.NAMES else section.show
        with cloud_disk(Path(tempfile.mkdtemp(), "disk")) as disk:
            for row, figures in measure(mode, disk):
                emit([row, title], figures)
    print()


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="./dev bench cloud", description=__doc__)
    parser.add_argument("--servers", nargs="+", default=["default", "kafka"], help="default, replicated, kafka, or the path of another release's program")
    parser.add_argument("--loads", nargs="*", choices=LOADS, default=list(LOADS), help="default: all")
    parser.add_argument("--seconds", type=float, default=20, help="length of each load (default: 20)")
    parser.add_argument("--waits", action="store_true", help="also measure a producer beside a new replica, a cold read and compaction")
    sections.add_option(parser)
    options = parser.parse_args(words)
    if unknown := [name for name in options.servers if name not in servers.NAMES[:3] and not os.access(name, os.X_OK)]:
        parser.error(f"{unknown[0]} is neither a server's name nor a program")
    if not 2 <= options.seconds <= 60 or options.seconds * len(options.loads) > LOAD_S_MAX:
        parser.error(f"--seconds must be from 2 to 60, and at most {LOAD_S_MAX} for all loads together")
    if reason := loop_devices.unavailable(["xfs"]) or (("kafka" in options.servers or "java" in options.loads) and kafka.available()):
        parser.error(reason)
    builds.make(DISK, PROGRAMS[0])
    with guard.Guard():
        loop_devices.make_mounts_private()
        if options.loads:
            fill(sections.Section("cloud", HEADER, options.publish), options.servers, lambda mode, disk: measure_writes(mode, disk, options))
        if options.waits:
            fill(sections.Section("cloud waits", cloud_waits.HEADER, options.publish), options.servers, cloud_waits.measure)
    return 0
