"""Starts `dohle start --test`, and sends it fault commands."""
import contextlib
import json
import subprocess
from collections.abc import Iterator
from typing import Any

from dohle import DOHLE, check_dohle


class Server:
    """A test server, and its fault commands."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
        assert process.stdin and process.stdout
        self.input, self.output = process.stdin, process.stdout
        self.address: str = json.loads(self.output.readline())["bootstrap"]

    def reply(self, line: str) -> dict[str, Any]:
        print(line, file=self.input, flush=True)
        reply: dict[str, Any] = json.loads(self.output.readline())
        return reply

    def control(self, line: str) -> dict[str, Any]:
        reply = self.reply(line)
        assert reply["ok"], (line, reply)
        return reply

    def dohle(self, line: str, data: str = "") -> str:
        return str(check_dohle(*line.split(), "-b", self.address, "--timeout", 60, input=data).stdout)


@contextlib.contextmanager
def started(options: str) -> Iterator[Server]:
    command = [str(DOHLE), "start", "--test", "--log-level", "error", *options.split()]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        yield Server(process)
    assert process.returncode == 0
