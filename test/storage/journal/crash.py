"""Crashes a node so that only its journals have some acknowledged records.

The journal is decoded from the comment in src/log/journal/journal_format.h alone.
"""
import os
import re
import struct
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT / "test/lib"))
from batches import batch, crc32c  # noqa: E402
from dohle import DOHLE, Node  # noqa: E402
from kmsg import Connection  # noqa: E402
from topic_client import produce_errors  # noqa: E402

JOURNAL = {"dohle.journal.enable": "true", "dohle.journal.bytes": "4194304"}
TOPIC, PARTITIONS = "birds", 6
SECTOR, PAGE = 512, 4096

Records = dict[int, list[bytes]]


def commits(journal: Path) -> Iterator[bytes]:
    """The payload of each commit."""
    data = journal.read_bytes()

    def sector(at: int) -> bytes:
        assert struct.unpack_from(">I", data, at)[0] == crc32c(data[at + 4:at + SECTOR])
        return data[at:at + SECTOR]

    magic, version, ring, position = struct.unpack_from(">8sIQQ", sector(0), 4)
    assert (magic, len(data)) == (b"DOHLEJNL", PAGE + ring * SECTOR)
    while True:
        commit, size = struct.unpack_from(">QI", sector(PAGE + position % ring * SECTOR), 4)
        count = -(-size // (8 * 496)) * 8
        sectors = [sector(PAGE + (position + i) % ring * SECTOR) for i in range(count)]
        if commit != position or any(struct.unpack_from(">Q", one, 4)[0] != position for one in sectors):
            return
        assert count <= (8192 if version == 4 else 1024)
        yield b"".join(one[16:] for one in sectors)[:size]
        position += count


def entries(journal: Path) -> Iterator[tuple[Path, int, bytes]]:
    """(segment file, byte position, bytes) of each entry."""
    head = {1: 21, 2: 49, 4: 49}[struct.unpack_from(">I", journal.read_bytes(), 12)[0]]
    for commit in commits(journal):
        payload = commit
        while payload:
            partition, base, length = struct.unpack_from(">IQB", payload)
            at, size = struct.unpack_from(">II", payload, 13 + length)
            topic, end = payload[13:13 + length].decode(), head + length + size
            yield journal.parent / f"{topic}-{partition}/{base:020}.log", at, payload[head + length:end]
            payload = payload[end:]


def directories(node: Node) -> list[Path]:
    return list(node.dirs) or [Path(node.directory)]


def journals(directory: Path) -> list[Path]:
    return sorted(path for path in directory.iterdir() if re.fullmatch(r"\.dohle-journal\.\d+", path.name))


def produce(connection: Connection, records: Records, partition: int) -> None:
    value = b"record %d" % len(records[partition])
    data, deadline = batch(values=(value,), first_ms=int(time.time() * 1000)), time.monotonic() + 120
    while (error := produce_errors(connection, TOPIC, data, [partition], TimeoutMs=120000)[0]) != 0:
        assert error in (3, 6) and time.monotonic() < deadline, error  # The node does not lead it yet.
        time.sleep(0.05)
    records[partition].append(value)


def crash(node: Node) -> Records:
    """Produce to a running node, kill it, and cut from the segments what the journals have. Returns what was acknowledged."""
    records: Records = {partition: [] for partition in range(PARTITIONS)}
    assert dohle("topic", "create", TOPIC, "--partitions", PARTITIONS, "-b", node.address).returncode == 0
    for _ in range(10):
        with Connection(node.port, 120) as connection:
            for partition in [*records] * 3:
                produce(connection, records, partition)
        node.kill()
        found = [entry for directory in directories(node) for journal in journals(directory) for entry in entries(journal)]
        if len({segment for segment, _, _ in found}) == PARTITIONS:
            break
        node.start(120)  # The machine is so slow that a checkpoint came first.
    else:
        raise AssertionError("the journals do not have entries of every partition")
    for segment, at, data in found:
        assert segment.read_bytes()[at:at + len(data)] == data
    for segment, at, _ in reversed(found):
        os.truncate(segment, at)
    return records


def consume(node: Node) -> Records:
    records: Records = {partition: [] for partition in range(PARTITIONS)}
    for line in node.kcat("-C", "-t", TOPIC, "-e", "-q", "-m", "60", "-X", "fetch.wait.max.ms=20", "-f", "%p %s\n", seconds=120).splitlines():
        partition, value = line.split(b" ", 1)
        records[int(partition)].append(value)
    return records


def server_log(node: Node) -> str:
    return Path(node.log.name).read_text(errors="replace")


def dohle(*arguments: object) -> subprocess.CompletedProcess[str]:
    return subprocess.run([DOHLE, *map(str, arguments)], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120, check=False)


def manual_steps(section: str, directory: Path) -> list[subprocess.CompletedProcess[str]]:
    """Run the commands of a section of docs/repair/journal.md on this log directory."""
    text = (ROOT / "docs/repair/journal.md").read_text().split(f"\n## {section}\n")[1].split("\n## ")[0]
    commands = re.findall(r"^ *```sh\n *sudo dohle (.*)\n *```", text, re.M)
    assert commands, section
    return [dohle(*command.replace("/var/lib/dohle", str(directory)).split()) for command in commands]
