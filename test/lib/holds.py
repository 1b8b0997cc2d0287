"""Holds a server's syncs, reads, writes or requests, so that a test decides the order of events.

    files = holds.Files.of(cluster[1])              # before the node starts
    cluster.start()
    with files.syncs("*/t-0/*.log") as hold:
        connection.send("Produce", 11, request)
        hold.wait()                                 # the node is now blocked in the sync
    connection.receive()

requests() and disks.Disk.hang() also return a Hold.
"""
import abc
import itertools
import json
import socket
from pathlib import Path
from typing import Any, Self

import preload
from dohle import until

LIBRARY = Path(__file__).with_name("sync_delay.c")
HOUR_MS = 3_600_000


class Hold(abc.ABC):
    """In effect from its creation until release(), or the end of its `with` block."""

    subject: str

    @abc.abstractmethod
    def count(self) -> int:
        """How many calls or requests this has held."""

    @abc.abstractmethod
    def release(self) -> None:
        """Lets them continue, without waiting for them. A second call does nothing."""

    def wait(self, count: int = 1) -> None:
        """Returns when at least so many are held."""
        until(lambda: self.count() >= count, lambda: f"{self.count()} of {count} held: {self.subject}")

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *unused: object) -> None:
        self.release()


def replace_link(link: Path, target: str) -> None:
    new = link.with_suffix(".new")
    new.symlink_to(target)
    new.replace(link)


class FileHold(Hold):
    """sync_delay.c describes the links."""

    ids = itertools.count(1)

    def __init__(self, link: Path, pattern: str) -> None:
        self.link, self.id, self.subject = link, next(self.ids), f"{link}, for {pattern}"
        self.target = f"-1 {self.id} {pattern}"
        replace_link(link, self.target)

    @property
    def active(self) -> bool:
        return self.link.is_symlink() and self.link.readlink() == Path(self.target)

    def count(self) -> int:
        return sum(path.name.startswith(f"{self.link.name}.{self.id}.") for path in self.link.parent.iterdir())

    def release(self) -> None:
        if self.active:
            self.link.unlink()


class Files:
    """The file operations of the processes that start with `environment`. `directory` takes the links that control them.

    A pattern is a glob for the whole path, in which * also matches a slash. Each kind of call can have one hold at a time."""

    def __init__(self, directory: Path | str) -> None:
        self.directory = Path(directory)
        self.directory.mkdir(exist_ok=True)
        self.environment = {**preload.environment(LIBRARY), "TEST_HOLDS": str(directory)}

    @classmethod
    def of(cls, node: Any) -> Self:
        """For a member of a nodes.Cluster, from its next start on."""
        files = cls(node.cluster.directory / f"holds-{node.id}")
        node.environment.update(files.environment)
        return files

    def syncs(self, pattern: str = "*") -> Hold:
        """A sync of a whole file system has the path "/"."""
        return self._hold("syncs", pattern)

    def writes(self, pattern: str = "*") -> Hold:
        return self._hold("writes", pattern)

    def reads(self, pattern: str = "*") -> Hold:
        """Meanwhile, the page cache appears empty for all files."""
        return self._hold("reads", pattern)

    def _hold(self, calls: str, pattern: str) -> Hold:
        link = self.directory / calls
        assert not link.is_symlink(), f"{calls} are already held"
        return FileHold(link, pattern)


class RequestHold(Hold):
    def __init__(self, control: str, rule: str) -> None:
        self.control, self.subject = control, rule
        self.id = self._command(f"add {rule} delay_ms={HOUR_MS}")["id"]
        self.removed: dict[str, Any] | None = None

    def _command(self, line: str) -> Any:
        with socket.socket(socket.AF_UNIX) as connection, connection.makefile() as replies:
            connection.connect(self.control)
            connection.sendall(f"{line}\n".encode())
            reply = json.loads(replies.readline())
        assert reply["ok"], (line, reply)
        return reply

    def count(self) -> int:
        return int((self.removed or self._command(f"rule {self.id}"))["fired"])

    def release(self) -> None:
        self.removed = self.removed or self._command(f"remove {self.id}")


def requests(control: str, rule: str) -> Hold:
    """Holds requests to a `dohle start --test` server. `control` is the socket that its ready line names.

    `rule` is a fault rule without an action, such as "api=Produce topic=t times=1"; see docs/reference/faults.md.
    With "apply", the response is held instead, and wait() may return before the request has been applied."""
    return RequestHold(control, rule)
