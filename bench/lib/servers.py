"""The servers that are compared: Dohle in its two durability modes, and Apache Kafka."""
import contextlib
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import kafka
from dohle import ROOT, Node

NAMES = ("default", "replicated", "kafka")
RETENTION_BYTES = 512 << 20
SETTINGS = {
    # Retention by size bounds the disk use. The records have a fixed, old timestamp.
    "log.retention.bytes": RETENTION_BYTES, "log.retention.ms": -1, "log.segment.bytes": 128 << 20,
    "log.retention.check.interval.ms": 500, "log.segment.delete.delay.ms": 0,
    # Groups form without delay.
    "group.initial.rebalance.delay.ms": 0, "offsets.topic.num.partitions": 1,
}
# By default Kafka applies no retention in its first 30 s, and a burst of over 50 connections has to repeat SYNs.
KAFKA_SETTINGS = {"log.initial.task.delay.ms": 0, "socket.listen.backlog.size": 1024}
# The heap and collector options of kafka-server-start.sh.
JVM_OPTIONS = ("-Xms1G", "-Xmx1G", "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
               "-XX:+ExplicitGCInvokesConcurrent")


def memory_mib(pid: int, field: str) -> float:
    """A field of /proc/PID/status."""
    for line in Path(f"/proc/{pid}/status").read_text().splitlines():
        if line.startswith(field + ":"):
            return int(line.split()[1]) / 1024
    raise RuntimeError("the server has exited")


class Floor(Node):
    """bench/floor.c."""

    def launch(self) -> None:
        command = [ROOT / "build/bench/floor", self.port, self.directory, SETTINGS["log.segment.bytes"], RETENTION_BYTES, *self.options]
        self.process = subprocess.Popen([str(word) for word in command], stdout=subprocess.PIPE)


class Server:
    """A server that is ready to be launched with `node.launch()`."""

    def __init__(self, node: Node | kafka.Kafka, initial_data: str) -> None:
        self.node, self.initial_data = node, initial_data
        shutil.copytree(node.directory, initial_data, dirs_exist_ok=True)

    @property
    def pid(self) -> int:
        return self.node.process.pid

    def reset(self) -> None:
        """Kill the process and restore the data directory to its state before the first launch."""
        self.node.kill()
        shutil.rmtree(self.node.directory)
        shutil.copytree(self.initial_data, self.node.directory)

    def memory_mib(self, field: str) -> float:
        return memory_mib(self.pid, field)

    def disk_bytes(self) -> int:
        total = 0
        for path in Path(self.node.directory).glob("*/*"):
            with contextlib.suppress(FileNotFoundError):  # Deleted by retention.
                total += path.stat().st_blocks * 512
        return total


@contextlib.contextmanager
def prepared(name: str) -> Iterator[Server]:
    """A new server of one of NAMES. Its process and its data are removed on exit."""
    node: Node | kafka.Kafka
    with contextlib.ExitStack() as stack:
        if name == "kafka":
            node = stack.push(kafka.Kafka(settings={**SETTINGS, **KAFKA_SETTINGS}, options=JVM_OPTIONS))
            node.format()
        else:
            node = stack.push(Node(SETTINGS if name == "default" else {**SETTINGS, "dohle.ack.durability": name}))
        yield Server(node, stack.enter_context(tempfile.TemporaryDirectory()))
