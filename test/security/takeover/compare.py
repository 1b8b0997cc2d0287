"""Runs set-ups on Apache Kafka, checks each with `dohle check migration`, and runs them on Dohle in Kafka's directory.

Each set-up is one listener, so that one Kafka process serves many."""
import contextlib
import os
import re
import socket
import subprocess
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from unittest.mock import patch

import kafka
from clients import Client
from dohle import DOHLE, Node, Suite, free_port
from nodes import wait_for

Principals = dict[str, str | None]
SCRAM_USER = "sam"  # Also the password.


@dataclass
class Setup:
    name: str
    protocol: str
    settings: Mapping[str, object]  # Without the listener prefix. Bytes are written as they are.
    clients: Mapping[str, tuple[Client, str | None]]  # With the principal on Kafka; None: rejected.
    objection: str | None = None  # What the check must say, with exit code 1. None: exit code 0, and Dohle agrees with Kafka.
    starts: bool = True  # Whether Dohle starts despite the objection.
    port: int = field(default_factory=free_port)

    @property
    def listener(self) -> str:
        return f"L{self.port}"

    def log_in(self) -> Principals:
        return {label: client(self.port) for label, (client, _) in self.clients.items()}


class Comparison:
    def __init__(self, directory: Path, java_options: list[str], setups: list[Setup]) -> None:
        self.directory, self.java_options, self.setups = directory, java_options, setups
        self.ports = free_port(), free_port()
        self.checks: dict[str, subprocess.CompletedProcess[str]] = {}
        self.on_kafka: dict[str, Principals] = {}
        self.on_dohle: dict[str, Principals] = {}

    def write_config(self, name: str, setups: list[Setup]) -> Path:
        listeners = {"PLAINTEXT": ("PLAINTEXT", self.ports[0]), "CONTROLLER": ("PLAINTEXT", self.ports[1]),
                     **{setup.listener: (setup.protocol, setup.port) for setup in setups}}
        settings: dict[str, object] = {
            "process.roles": "broker,controller", "node.id": 1, "log.dirs": self.directory / "data", "num.network.threads": 1,
            "listeners": ",".join(f"{listener}://127.0.0.1:{port}" for listener, (_, port) in listeners.items()),
            "listener.security.protocol.map": ",".join(f"{listener}:{protocol}" for listener, (protocol, _) in listeners.items()),
            "controller.listener.names": "CONTROLLER", "controller.quorum.bootstrap.servers": f"127.0.0.1:{self.ports[1]}",
            "delegation.token.secret.key": "key", "log.cleaner.dedupe.buffer.size": 1 << 22, "dohle.http.listener": ""}
        for setup in setups:
            settings.update({f"listener.name.{setup.listener.lower()}.{key}": value for key, value in setup.settings.items()})
        path = self.directory / name
        path.write_bytes(b"".join(key.encode() + b"=" + (value if isinstance(value, bytes) else str(value).replace("\\", "\\\\").encode()) + b"\n"
                                  for key, value in settings.items()))
        return path

    def check(self, setups: list[Setup]) -> subprocess.CompletedProcess[str]:
        return subprocess.run([DOHLE, "check", "migration", "--config", self.write_config("one.properties", setups)],
                              capture_output=True, text=True, timeout=120, check=False)

    def run_kafka(self) -> None:
        config = self.write_config("kafka.properties", self.setups)
        subprocess.run([DOHLE, "format", "-c", self.write_config("format.properties", []), f"-t={kafka.new_uuid()}==", "-gs",
                        "--add-scram", f"SCRAM-SHA-256=[name={SCRAM_USER},password={SCRAM_USER}]"], check=True, capture_output=True)
        options = ("-Xmx256m", "-XX:+UseSerialGC", *self.java_options)
        with kafka.Kafka(str(self.directory / "data"), *self.ports, options=options) as server:  # type: ignore[no-untyped-call]
            Path(server.config.name).write_bytes(config.read_bytes())
            server.start(600)
            for setup in self.setups:
                # Kafka opens its listeners one by one.
                wait_for(setup.listener, lambda port=setup.port: socket.create_connection(("127.0.0.1", port))).close()  # type: ignore[no-untyped-call]
                self.on_kafka[setup.name], self.checks[setup.name] = setup.log_in(), self.check([setup])
            with patch.dict(os.environ, KAFKA_OPTS=""):
                self.checks["no options"] = self.check(self.setups[:1])
            server.stop(300)

    def start_dohle(self, setups: list[Setup], stack: contextlib.ExitStack) -> bool:
        node = stack.push(Node(options=("--config", self.write_config("dohle.properties", setups)),  # type: ignore[no-untyped-call]
                               data=str(self.directory / "data")))
        node.settings = {"log.dirs": self.directory / "data"}
        node.launch()
        started = bool(node.process.stdout.readline())
        assert started or not all(setup.starts for setup in setups), node.said()
        return started

    def run_dohle(self) -> None:
        together = [setup for setup in self.setups if setup.starts]
        for setups in (together, *([setup] for setup in self.setups if not setup.starts)):
            with contextlib.ExitStack() as stack:
                if self.start_dohle(setups, stack):
                    self.on_dohle.update({setup.name: setup.log_in() for setup in setups})

    def judge(self, setup: Setup) -> None:
        check, on_kafka, on_dohle = self.checks[setup.name], self.on_kafka[setup.name], self.on_dohle.get(setup.name)
        assert on_kafka == {label: name for label, (_, name) in setup.clients.items()}, f"Kafka: {on_kafka}"
        assert (on_dohle is not None) == setup.starts, f"Dohle: {on_dohle}"
        if setup.objection is None:
            assert check.returncode == 0 and on_dohle == on_kafka, f"Dohle: {on_dohle}\n{check.stdout}"
        else:
            assert check.returncode == 1 and re.search(rf"error: .*\w:\d+: .*{setup.objection}", check.stdout), check.stdout
            assert on_dohle != on_kafka, "the objection is needless"

    def judge_missing_options(self) -> None:
        check = self.checks["no options"]
        assert check.returncode == 1 and "the running Kafka has -D" in check.stdout, check.stdout

    def run(self, suite: Suite) -> None:
        with patch.dict(os.environ, KAFKA_OPTS=" ".join(self.java_options)):
            self.run_kafka()
            self.run_dohle()
        for setup in self.setups:
            suite.run(named(setup.name, lambda setup=setup: self.judge(setup)))  # type: ignore[no-untyped-call, misc]
        suite.run(named(f"{self.directory.name}: a check without Kafka's JVM options", self.judge_missing_options))  # type: ignore[no-untyped-call]


def named(name: str, function: Callable[[], None]) -> Callable[[], None]:
    def test() -> None:
        function()
    test.__name__ = name
    return test
