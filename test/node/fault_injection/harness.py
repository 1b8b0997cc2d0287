"""A `dohle start --test` server and its control protocol."""
from __future__ import annotations

import json
import subprocess
import tempfile
from typing import Any

import holds
import kmsg
from dohle import DOHLE


class Server:
    def __init__(self, *options: str, settings: dict[str, object] | None = None) -> None:
        defaults = {"dohle.shards": 3, "group.initial.rebalance.delay.ms": 0, "offsets.topic.num.partitions": 3,
                    "transaction.state.log.num.partitions": 3, "share.coordinator.state.topic.num.partitions": 3}
        if "--nodes" in options:  # A busy machine must not fence a node.
            defaults["broker.session.timeout.ms"] = 9000
        command = [DOHLE, "start", "--test", *options]
        for name, value in {**defaults, **(settings or {})}.items():
            command += ["--set", f"{name}={value}"]
        self.log = tempfile.TemporaryFile("a+")  # noqa: SIM115 (closed in __exit__)
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self.log, text=True)
        assert self.process.stdin and self.process.stdout
        self.input, self.output = self.process.stdin, self.process.stdout
        self.ready = json.loads(self.output.readline())
        self.bootstrap = self.ready["bootstrap"]

    def reply(self, line: str) -> Any:
        print(line, file=self.input, flush=True)
        return json.loads(self.output.readline())

    def __call__(self, line: str) -> Any:
        reply = self.reply(line)
        assert reply["ok"], (line, reply)
        return reply

    def add(self, words: str) -> int:
        return int(self(f"add {words}")["id"])

    def hold(self, rule: str) -> holds.Hold:
        return holds.requests(self.ready["control"], rule)

    def fired(self, rule: int) -> int:
        return int(self(f"rule {rule}")["fired"])

    def requests(self, matchers: str = "") -> Any:
        return self(f"requests {matchers}")["requests"]

    def connect(self, node: int = 1) -> kmsg.Connection:
        return kmsg.Connection(self.ready.get("port") or self.ready["nodes"][node - 1]["port"], seconds=120)

    def said(self) -> str:
        self.log.seek(0)
        return self.log.read()

    def __enter__(self) -> Server:
        return self

    def __exit__(self, failure: object, *unused: object) -> None:
        self.input.close()
        try:
            code = self.process.wait(120)
        finally:
            self.process.kill()
            said = self.said()
            self.log.close()
            self.output.close()
        if failure or code != 0:
            print(said[-3000:])
        assert code == 0, f"the server exited with {code}"
