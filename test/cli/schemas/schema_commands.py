"""Runs `dohle` against one node, and moves exact bytes through its topics."""
import base64
import itertools
import json
import subprocess
import sys
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "lib"))
from dohle import DOHLE, Node


class Commands:
    def __init__(self, node: Node) -> None:
        self.node, self.numbers = node, itertools.count()

    def run(self, *words: object, data: str = "", code: int = 0) -> tuple[str, str]:
        timeout = [] if "--timeout" in words else ["--timeout", "60"]
        done = subprocess.run([DOHLE, *map(str, words), "-b", self.node.address, *timeout], input=data.encode(), capture_output=True,
                              timeout=180, check=False)
        assert done.returncode == code, (words, done.returncode, done.stdout[:2000], done.stderr)
        return done.stdout.decode(errors="replace"), done.stderr.decode(errors="replace")

    def topic(self, *values: bytes | None, key: bytes | None = None) -> str:
        """A new topic with these records."""
        name = f"t{next(self.numbers)}"
        self.run("topic", "create", name, "-p", 1)
        lines = [{f"{field}Base64": base64.b64encode(data).decode() for field, data in (("key", key), ("value", value)) if data is not None}
                 for value in values]
        if lines:
            self.run("produce", name, "--format", "json", data="\n".join(map(json.dumps, lines)))
        return name

    def records(self, topic: str, *options: object, code: int = 0) -> list[dict[str, Any]]:
        return [json.loads(line) for line in self.run("consume", topic, "--json", *options, code=code)[0].splitlines()]

    def stored(self, topic: str, field: str = "value") -> list[bytes | None]:
        return [base64.b64decode(record[f"{field}Base64"]) if f"{field}Base64" in record
                else None if record[field] is None else record[field].encode() for record in self.records(topic)]
