#!/usr/bin/env python3
"""The named problems of schema/problems.json: see that one is present, and end it with the command of its row.

    problems.await_present("partition-offline", "-b", address)
    problems.end("partition-offline", "-b", address, TOPIC="orders", PARTITION=0)
    problems.await_ended("partition-offline", "-b", address)

From a shell: problems.py present|ended NAME [OPTION...]."""
import json
import re
import subprocess
import sys
from typing import Any

from dohle import DEADLINE_SECONDS, ROOT, check_dohle, run_dohle, until

ROWS: dict[str, dict[str, str]] = {row["name"]: row for row in json.loads((ROOT / "schema/problems.json").read_text())["problems"]}


def see(name: str) -> str:
    """The end of a log line about the problem."""
    assert name in ROWS, name
    return f"; see `dohle help {name}`"


def findings(*options: object) -> list[dict[str, Any]] | None:
    """What `dohle repair` lists with these options, or None if it cannot reach the cluster."""
    output = run_dohle("repair", "--json", *options).stdout
    return json.loads(output)["findings"] if output else None


def await_present(name: str, *options: object, seconds: int = DEADLINE_SECONDS) -> dict[str, Any]:
    """Waits until `dohle repair` with these options lists the problem, and returns the finding."""
    assert name in ROWS, name
    found: dict[str, Any] = until(lambda: next((each for each in findings(*options) or [] if each.get("name") == name), None),
                                  lambda: f"{name} in {findings(*options)}", seconds)
    return found


def await_ended(name: str, *options: object, seconds: int = DEADLINE_SECONDS) -> None:
    assert name in ROWS, name
    until(lambda: (found := findings(*options)) is not None and all(each.get("name") != name for each in found),
          lambda: f"the end of {name} in {findings(*options)}", seconds)


def command(name: str, **values: object) -> list[str]:
    """The arguments of the row's command, with a value for each of its placeholders."""
    words = ROWS[name]["command"].split()[1:]
    assert {word for word in words if re.fullmatch("[A-Z_]+", word)} == set(values), (words, values)
    return [str(values.get(word, word)) for word in words]


def end(name: str, *options: object, **values: object) -> subprocess.CompletedProcess[str]:
    """Runs the row's command with these further options. It must succeed."""
    done: subprocess.CompletedProcess[str] = check_dohle(*command(name, **values), *options)
    return done


if __name__ == "__main__":
    action, problem, *rest = sys.argv[1:]
    {"present": await_present, "ended": await_ended}[action](problem, *rest)
