"""`dohle mirror` beside MirrorMaker 2, and the memory and idle cost of a mirror and a backup with many partitions.

Both copiers run between the same two Dohle nodes. In each round, the copier is paused while an idempotent producer writes a backlog in
batches of 16 KiB. The round lasts until the destination has it all, and counts the CPU time of the copier alone. MirrorMaker has large
batches and buffers, and warms up until its JIT compilers are nearly idle; their time is subtracted. The destination syncs what it
gets, so the disk's own throughput is printed too.

Exits with 1 if MirrorMaker is not warm, below twice its throughput, above a fifth of its CPU, or from 128 MiB of memory."""
import argparse
import contextlib
import os
import random
import signal
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import batches
import kafka
import topic_calls
from cpu import Compilers, process_s
from dohle import DOHLE, ROOT, Node, process_status, until
from topic_client import ask, create, list_offsets, produce_errors

LIBS = ROOT / "build/mirror-maker-libs"
PARTITIONS, WARM_JIT_SHARE, MEMORY_MAX_MIB = range(8), 0.03, 128
SETTINGS = {"offsets.topic.num.partitions": 1, "group.initial.rebalance.delay.ms": 0, "log.segment.delete.delay.ms": 0, "log.initial.task.delay.ms": 0,
            "log.retention.check.interval.ms": 1000}
MIRROR_MAKER = {
    "clusters": "a,b", "a->b.enabled": "true", "a->b.topics": "java", "tasks.max": min(os.cpu_count() or 1, len(PARTITIONS)),
    "replication.policy.class": "org.apache.kafka.connect.mirror.IdentityReplicationPolicy", "emit.heartbeats.enabled": "false",
    "emit.checkpoints.enabled": "false", "sync.topic.acls.enabled": "false", "offset.lag.max": 100000, "b.session.timeout.ms": 120000,
    "b.producer.batch.size": 512 << 10, "b.producer.send.buffer.bytes": -1, "a.consumer.receive.buffer.bytes": -1, "a.consumer.max.poll.records": 5000,
    **{f"{name}replication.factor": 1 for name in ("", "offset-syncs.topic.", "config.storage.", "offset.storage.", "status.storage.",
                                                   "checkpoints.topic.", "heartbeats.topic.")}}


class Round(NamedTuple):
    mb_per_s: float
    cpu_s_per_gb: float
    jit_share: float


@contextlib.contextmanager
def running(*command: str | Path) -> Iterator[subprocess.Popen[str]]:
    with subprocess.Popen(command, stdout=subprocess.PIPE if command[0] == DOHLE else subprocess.DEVNULL, text=True) as process:
        try:
            yield process
        finally:
            process.kill()


def record_count(node: Node, topic: str) -> int:
    return sum(offset for _, offset in list_offsets(node, topic, PARTITIONS))


def copy_backlog(copier: subprocess.Popen[str], source: Node, target: Node, topic: str, backlog: Path) -> Round:
    copier.send_signal(signal.SIGSTOP)
    source.kcat("-P", "-t", topic, "-X", "enable.idempotence=true", "-X", "batch.size=16384", "-l", str(backlog))
    count, compilers = record_count(source, topic), Compilers([copier.pid])
    began, cpu_s, jit_s = time.monotonic(), process_s([copier.pid]), compilers.cpu_s()
    copier.send_signal(signal.SIGCONT)
    while record_count(target, topic) < count:
        if copier.poll() is not None or time.monotonic() - began > 120:
            raise RuntimeError(f"the copier of topic {topic} has failed")
        time.sleep(0.02)
    seconds, cpu_s, jit_s = time.monotonic() - began, process_s([copier.pid]) - cpu_s, compilers.cpu_s() - jit_s
    for node in (source, target):
        ask(node, *topic_calls.delete_records(topic, PARTITIONS, -1))
    return Round(backlog.stat().st_size / 1e6 / seconds, (cpu_s - jit_s) * 1e9 / backlog.stat().st_size, jit_s / cpu_s)


def is_warm(rounds: list[Round]) -> bool:
    return len(rounds) >= 3 and statistics.mean(each.jit_share for each in rounds[-3:]) <= WARM_JIT_SHARE


def disk_mb_per_s(work: Path, megabytes: int) -> float:
    """Syncs after as many bytes as a mirror has in flight."""
    block, began = random.randbytes(16 << 20), time.monotonic()
    with tempfile.TemporaryFile(dir=work, buffering=0) as file:
        while file.tell() < megabytes * 10**6:
            file.write(block)
            os.fdatasync(file)
        return file.tell() / 1e6 / (time.monotonic() - began)


def throughput(options: argparse.Namespace, work: Path) -> bool:
    backlog, properties, medians = work / "backlog", work / "mirror.properties", []
    with backlog.open("w") as file:
        megabyte = "".join(random.randbytes(options.size // 2).hex() + "\n" for _ in range(10**6 // options.size))
        file.writelines([megabyte] * options.megabytes)
        os.fsync(file)
    print(f"disk: {disk_mb_per_s(work, options.megabytes):.0f} MB/s", flush=True)
    with Node(SETTINGS) as source, Node(SETTINGS) as target:
        settings = MIRROR_MAKER | {"a.bootstrap.servers": source.address, "b.bootstrap.servers": target.address}
        properties.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        java = ("java", "-Xms1g", "-Xmx1g", "-XX:+UseParallelGC", "-XX:-UseDynamicNumberOfCompilerThreads", "-cp", f"{LIBS}/*",
                "org.apache.kafka.connect.mirror.MirrorMaker", str(properties))
        dohle = (DOHLE, "mirror", "run", "--from", source.address, "-b", target.address, "-t", "dohle")
        for name, topic, command in (("dohle mirror", "dohle", dohle), ("MirrorMaker 2", "java", java)):
            create(source, topic, len(PARTITIONS))
            with running(*command) as copier:
                deadline = time.monotonic() + options.warm_up
                warm_up: list[Round] = []
                while not is_warm(warm_up) and time.monotonic() < deadline:
                    warm_up.append(copy_backlog(copier, source, target, topic, backlog))
                print(f"{name}, warm-up in MB/s (JIT):", ", ".join(f"{each.mb_per_s:.0f} ({each.jit_share:.0%})" for each in warm_up), flush=True)
                rounds = [copy_backlog(copier, source, target, topic, backlog) for _ in range(options.rounds)]
                medians.append(median := Round(*map(statistics.median, zip(*rounds, strict=True))))
                print(f"{name}: {median.mb_per_s:.0f} MB/s ({min(rounds).mb_per_s:.0f} to {max(rounds).mb_per_s:.0f}), {median.cpu_s_per_gb:.2f} CPU s/GB, "
                      f"JIT {median.jit_share:.0%}, peak memory {process_status(copier, 'VmHWM') >> 10} MiB", flush=True)
    speed, cpu = medians[0].mb_per_s / medians[1].mb_per_s, medians[0].cpu_s_per_gb / medians[1].cpu_s_per_gb
    warm = medians[1].jit_share <= WARM_JIT_SHARE
    print(f"{speed:.2f} times the throughput, at {cpu:.2f} times the CPU; MirrorMaker is {'warm' if warm else 'not warm, so raise --warm-up'}", flush=True)
    return warm and speed >= 2 and cpu <= 0.2


def wait_for_line(process: subprocess.Popen[str], start: str) -> None:
    if not any(line.startswith(start) for line in process.stdout or ()):
        raise RuntimeError(f"{process.args!r} has failed")


def write_record(node: Node, topic: str, partitions: int) -> None:
    batch = batches.batch([batches.record(random.randbytes(100))], first_ms=int(time.time() * 1000))
    until(lambda: not any(produce_errors(node, topic, batch, range(partitions))), f"a write to {topic}")


def idle_backup(source: Node, archive: Path) -> int:
    """Returns the peak memory in MiB."""
    size, cpu_s = 0, 0.0
    with running(DOHLE, "backup", "create", archive, "-b", source.address, "--follow", "--interval", "5") as process:
        for name in ("first", "second", "idle", "one new record"):
            if name == "one new record":
                write_record(source, "t0", 1)
            wait_for_line(process, "restore point ")
            before, size, cpu_s = (size, cpu_s), sum(path.stat().st_size for path in archive.glob("*/*")), process_s([process.pid])
            print(f"backup, {name}: {size - before[0]:,} bytes written, {(cpu_s - before[1]) * 1000:.0f} ms of CPU", flush=True)
        return int(process_status(process, "VmHWM")) >> 10


def idle_mirror(source: Node, target: Node, interval_s: int, seconds: float) -> int:
    """Returns the peak memory in MiB."""
    with running(DOHLE, "mirror", "run", "--from", source.address, "-b", target.address, "--interval", str(interval_s), "--timeout", "60") as process:
        wait_for_line(process, "mirrored: ")
        time.sleep(2)  # The fetch sessions begin.
        cpu_s = process_s([process.pid])
        time.sleep(seconds)
        print(f"idle mirror, --interval {interval_s}: {(process_s([process.pid]) - cpu_s) / seconds:.2%} of a core", flush=True)
        return int(process_status(process, "VmHWM")) >> 10


def many_partitions(options: argparse.Namespace, work: Path) -> bool:
    with Node({"offsets.topic.num.partitions": 1}) as source, Node({"offsets.topic.num.partitions": 1}) as target:
        for first in range(0, options.partitions, options.per_topic):
            count = min(options.per_topic, options.partitions - first)
            create(source, f"t{first}", count)
            write_record(source, f"t{first}", count)
        print(f"{options.partitions:,} partitions:", flush=True)
        backup_mib = idle_backup(source, work / "archive")
        mirror_mib = max(idle_mirror(source, target, 10, 10), idle_mirror(source, target, 3600, 3))
    print(f"peak memory: backup {backup_mib} MiB, mirror {mirror_mib} MiB")
    return max(backup_mib, mirror_mib) < MEMORY_MAX_MIB


def main(words: list[str]) -> int:
    parts = {"throughput": throughput, "partitions": many_partitions}
    parser = argparse.ArgumentParser(prog="./dev bench mirror", description=__doc__)
    parser.add_argument("--only", choices=parts)
    parser.add_argument("--megabytes", type=int, default=300, help="of each backlog (default: 300)")
    parser.add_argument("--size", type=int, default=1000, help="of a record, in bytes (default: 1000)")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--warm-up", type=float, default=210, help="at most so many seconds (default: 210)")
    parser.add_argument("--partitions", type=int, default=10000)
    parser.add_argument("--per-topic", type=int, default=100, help="partitions of each of those topics (default: 100)")
    options = parser.parse_args(words)
    if "DOHLE" not in os.environ:
        subprocess.run(["make", "-s", "-C", ROOT, "build/dohle"], check=True)
    if options.only != "partitions" and (reason := kafka.jars(ROOT / "test/ecosystem/mirror_maker/pom.xml", LIBS)):
        raise RuntimeError(reason)
    with tempfile.TemporaryDirectory() as work:
        met = [part(options, Path(work)) for name, part in parts.items() if options.only in (None, name)]
    return int(not all(met))
