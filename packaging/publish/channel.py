"""What all channels share: the release, a channel's plan, and running tools."""
import base64
import enum
import hashlib
import json
import os
import re
import shutil
import subprocess
import urllib.error
import urllib.request
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

from names import Names

TIMEOUT_S = 1800


class Failure(Exception):
    """A channel cannot go on. The message says what to do."""


@dataclass(frozen=True)
class Release:
    folder: Path
    sha256: Mapping[str, str]  # Of every file, by its name. It has been verified.
    names: Names

    @property
    def version(self) -> str:
        return self.names.version

    def file(self, name: str) -> Path:
        if name not in self.sha256:
            raise Failure(f"the release has no {name}")
        return self.folder / name


class State(enum.Enum):
    ABSENT = enum.auto()
    PUBLISHED = enum.auto()
    CONFLICTS = enum.auto()  # The destination has other content under this name.


class Item(NamedTuple):
    name: str
    state: State
    upload: Callable[[], object]  # Only for an absent item. Raises Failure.


# Making a plan changes nothing at the destination. The items are uploaded in their order.
Plan = list[Item]


def compare(published: object, built: object) -> State:
    """`published` is None if the destination says that it has no such item."""
    return State.ABSENT if published is None else State.PUBLISHED if published == built else State.CONFLICTS


def file_digest(path: Path, algorithm: str = "sha256") -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, algorithm).hexdigest()


def is_newest(version: str, published: Iterable[str]) -> bool:
    """Whether no higher version is published. Names that are not versions do not count."""
    def numbers(name: str) -> list[int]:
        return [int(part) for part in name.removeprefix("v").split(".")]
    return all(numbers(other) <= numbers(version) for other in published if re.fullmatch(r"v?\d+\.\d+\.\d+", other))


def require(*tools: str | Path) -> None:
    for tool in tools:
        if not shutil.which(tool):
            raise Failure(f"{tool} is not installed; docs/reference/publishing.md says how to get it")


def attempt(*command: str | Path, env: Mapping[str, str] | None = None, cwd: Path | None = None, text: str = "") -> subprocess.CompletedProcess[str]:
    """Runs a tool with more variables and with `text` as its input. Raises Failure only if it is missing or hangs."""
    require(command[0])
    try:
        return subprocess.run(command, env=os.environ | dict(env or {}), cwd=cwd, input=text, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
    except subprocess.TimeoutExpired:
        raise Failure(f"{command[0]} did not finish within {TIMEOUT_S} seconds") from None


def output_of(done: subprocess.CompletedProcess[str]) -> str:
    if done.returncode != 0:
        raise Failure(f"{Path(done.args[0]).name} exited with {done.returncode}:\n{(done.stdout + done.stderr).strip()[-3000:]}")
    return done.stdout


def run(*command: str | Path, env: Mapping[str, str] | None = None, cwd: Path | None = None, text: str = "") -> str:
    return output_of(attempt(*command, env=env, cwd=cwd, text=text))


def parse_json(text: str | bytes | None, sender: str) -> Any:
    try:
        return json.loads(text or "")
    except ValueError:
        raise Failure(f"{sender} did not answer with JSON; check the destination") from None


def authorization(scheme: str, user_variable: str, password_variable: str) -> dict[str, str]:
    """The header for a login in the environment. Empty without a password."""
    user, password = os.environ.get(user_variable, ""), os.environ.get(password_variable)
    return {"Authorization": f"{scheme} {base64.b64encode(f'{user}:{password}'.encode()).decode()}"} if password else {}


def fetch(url: str, headers: Mapping[str, str], body: bytes | None = None) -> bytes | None:
    """The response to a GET, or to a POST of `body`. None only if the server or the file system says that there is no such thing."""
    try:
        request = urllib.request.Request(url, body)
        for name, value in headers.items():
            request.add_unredirected_header(name, value)  # A redirect may lead to another host.
        with urllib.request.urlopen(request, timeout=TIMEOUT_S if body else 120) as response:
            return bytes(response.read())
    except urllib.error.HTTPError as error:
        with error:
            if error.code == 404:
                return None
            raise Failure(f"{url}: HTTP status {error.code} {error.read(1000).decode(errors='replace')}") from None
    except (OSError, ValueError) as error:
        if isinstance(getattr(error, "reason", None), FileNotFoundError):
            return None
        raise Failure(f"{url}: {error}") from None
