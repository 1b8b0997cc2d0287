#!/usr/bin/env python3
"""Run the fixed load that guides the compiler: train.py [EMULATOR...] PROGRAM.

PROGRAM is the Makefile's training/dohle. Its nodes write their counters when they exit. They listen on loopback, and keep their data beside PROGRAM.
"""
import contextlib
import os
import random
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

STEP_SECONDS = 900  # Enough for an emulator on a busy machine.


class Load(NamedTuple):
    """One topic, with a producer and a consumer that run at the same time."""

    partitions: int
    batches: int
    batch_records: int
    record_bytes: int
    producer_options: str


class Layout(NamedTuple):
    shards: list[int]  # Of each node.
    protocol: str
    settings: list[str]


LOADS = [
    Load(12, 1500, 15, 200, "-X enable.idempotence=true -X max.in.flight=1"),
    Load(3, 500, 1, 100, "-X enable.idempotence=false -X max.in.flight=1"),
    Load(3, 500, 15, 100, "-X enable.idempotence=false --acks 1 --header source=training"),
    Load(48, 400, 16, 1000, "-X enable.idempotence=true"),
    Load(3, 100, 100, 200, "--compression lz4"),
    Load(3, 100, 100, 200, "--compression zstd"),
    Load(1, 12, 900, 1000, "-X linger.ms=50"),
]
LAYOUTS = [
    Layout([1, 2, 1], "SSL", ["dohle.journal.enable=true", f"dohle.journal.bytes={32 << 20}", f"dohle.memory.max={3 << 30}"]),
    Layout([1, 1, 2], "PLAINTEXT", ["dohle.ack.durability=replicated"]),
    Layout([2], "PLAINTEXT", ["dohle.journal.enable=false"]),
]


def free_ports() -> Iterator[int]:
    """They are below Linux's default range for outgoing connections, so no such connection takes one before its node has started."""
    for port in random.sample(range(20000, 32768), 1000):
        try:
            socket.create_server(("127.0.0.1", port)).close()
        except OSError:
            continue
        yield port


@contextlib.contextmanager
def running(command: list[str], **options: Any) -> Iterator[subprocess.Popen[bytes]]:
    """The process must exit with 0 by the end of the block, or soon after."""
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, **options) as process:
        try:
            yield process
            if process.wait(STEP_SECONDS) != 0:
                raise subprocess.CalledProcessError(process.returncode, command)
        finally:
            process.kill()


class Cluster:
    def __init__(self, program: list[str], layout: Layout, work: Path, ports: Iterator[int]) -> None:
        self.program, self.layout, self.work = program, layout, work
        self.ports = [next(ports) for _ in layout.shards]
        self.controller_ports = [next(ports) for _ in layout.shards]
        self.certificate, self.keystore = work / "certificate.pem", work / "keystore.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=127.0.0.1",
                        "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", self.keystore, "-out", self.certificate], check=True, capture_output=True)
        self.keystore.write_text(self.keystore.read_text() + self.certificate.read_text())

    def node_command(self, node: int) -> list[str]:
        protocol = self.layout.protocol
        voters = ",".join(f"{voter}@127.0.0.1:{port}" for voter, port in enumerate(self.controller_ports))
        settings = [
            f"node.id={node}", "process.roles=broker,controller", f"controller.quorum.voters={voters}", "controller.listener.names=CONTROLLER",
            f"listeners=DATA://127.0.0.1:{self.ports[node]},CONTROLLER://127.0.0.1:{self.controller_ports[node]}", "dohle.http.listener=",
            f"listener.security.protocol.map=DATA:{protocol},CONTROLLER:{protocol}", "inter.broker.listener.name=DATA",
            "ssl.keystore.type=PEM", f"ssl.keystore.location={self.keystore}", "ssl.truststore.type=PEM", f"ssl.truststore.location={self.certificate}",
            f"offsets.topic.replication.factor={len(self.ports)}", "offsets.topic.num.partitions=3", "group.initial.rebalance.delay.ms=0",
            "controlled.shutdown.enable=false", f"dohle.shards={self.layout.shards[node]}", *self.layout.settings]
        config = self.work / f"{node}.properties"
        config.write_text("\n".join(settings))
        return [*self.program, "start", str(config), "--strict", "--data", str(self.work / str(node)), "--form-cluster", "--cluster-id", "dHJhaW5pbmctY2x1c3Rlcg"]

    def command(self, *arguments: object) -> contextlib.AbstractContextManager[subprocess.Popen[bytes]]:
        """Its counters are written into the temporary directory, so only the nodes guide the compiler."""
        return running([*self.program, *map(str, arguments)], env=os.environ | {"GCOV_PREFIX": str(self.work)})

    def run(self, *arguments: object) -> None:
        with self.command(*arguments):
            pass

    def client_options(self, port: int) -> list[str]:
        tls = ["-X", "security.protocol=SSL", "-X", f"ssl.ca.location={self.certificate}"]
        return ["-b", f"127.0.0.1:{port}", "--timeout", "120", *(tls if self.layout.protocol == "SSL" else [])]

    def await_topic(self, topic: str, port: int) -> None:
        """A consumer fails if it asks a node that does not know its topic yet."""
        describe, deadline = ("topic", "describe", topic, *self.client_options(port)), time.monotonic() + 120
        while time.monotonic() < deadline:
            with contextlib.suppress(subprocess.CalledProcessError):
                self.run(*describe)
                return
            time.sleep(0.5)
        self.run(*describe)

    def run_load(self, topic: str, load: Load) -> None:
        count, records = load.batches * load.batch_records, self.work / "records"
        records.write_text("".join(f"{number:08}:{number ** 7:x<{load.record_bytes}}\n" for number in range(count)))
        common = [topic, *self.client_options(self.ports[0])]
        self.run("topic", "create", *common, "--partitions", load.partitions, "--replication-factor", len(self.ports))
        for port in self.ports:
            self.await_topic(topic, port)
        with self.command("consume", *common, "--group", topic, "--follow", "--count", count, "--isolation-level", "read_uncommitted"):
            self.run("produce", *common, records, "--key-separator", ":", "-X", f"batch.num.messages={load.batch_records}", *load.producer_options.split())
        self.run("consume", *common, "--count", count)

    def train(self, loads: list[Load], log: Path) -> None:
        with log.open("w") as output, contextlib.ExitStack() as stack:
            nodes = [stack.enter_context(running(self.node_command(node), stderr=output)) for node in range(len(self.ports))]
            for node in range(len(nodes)):
                self.run("ready", "--data", self.work / str(node), "--wait", 120)
            for number, load in enumerate(loads):
                self.run_load(f"load-{number}", load)
            for process in nodes:
                process.terminate()


def main(program: list[str]) -> None:
    folder = Path(program[-1]).parent
    log = folder / "nodes.log"
    for layout in LAYOUTS:
        with tempfile.TemporaryDirectory(dir=folder) as work:
            try:
                Cluster(program, layout, Path(work), free_ports()).train(LOADS, log)
            except (OSError, subprocess.SubprocessError) as error:
                sys.exit(f"train: {error}\ntrain: see {log}. To build a package without training, add --unguided to ./dev package")


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    main(sys.argv[1:])
