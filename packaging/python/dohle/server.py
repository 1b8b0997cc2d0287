"""Runs `dohle start --test` and speaks its control protocol (docs/faults.md)."""
import contextlib
import json
import os
import subprocess
import tempfile
import threading
from collections.abc import Mapping, Sequence
from typing import Any, Unpack

from .options import Fault, Matchers, Security
from .program import DohleError, bundled_program

EXIT_SECONDS = 30
running: set[Dohle] = set()  # Keeps the garbage collector from closing their pipes, which ends them.


def _word(value: object) -> str:
    return json.dumps(value, ensure_ascii=False)


class Rule:
    """A fault rule. As a context manager, it is removed at the end of the block."""

    def __init__(self, dohle: Dohle, number: int) -> None:
        self.id = number
        self._dohle = dohle
        self._final: int | None = None

    def fired(self) -> int:
        """How often the rule has fired."""
        return self._dohle.command("rule", self.id)["fired"] if self._final is None else self._final

    def remove(self) -> None:
        if self._final is None:
            self._final = self._dohle.command("remove", self.id)["fired"]

    def __enter__(self) -> Rule:
        return self

    def __exit__(self, *exception: object) -> None:
        self.remove()


class Dohle:
    """A running server. It ends with close(), with its `with` block, or with this process. Thread-safe.

    nodes:     1 to 9 nodes that can be killed, paused and restarted. By default, one node that cannot.
    ports:     The ports on localhost of the first nodes. The others, and those with 0, get free ones.
    node_ids:  The ids of the first nodes, instead of 1, 2 and so on.
    topics:    The partition count of each topic to create.
    declare:   A file or folder with the topics, schemas, users, ACLs and quotas to create, or a list of them.
    settings:  Broker settings.
    secure:    Require SASL_SSL and check ACLs; `security` and client_config() then have the credentials.
    registry:  Serve a schema registry on a free port; `registry_url` then has the first node's URL.
    arguments: More arguments for `dohle start`.

    The environment variable DOHLE names a program to run instead of the bundled one.
    """

    def __init__(self, *, nodes: int | None = None, topics: Mapping[str, int] | None = None,
                 settings: Mapping[str, str | int | float | bool] | None = None, secure: bool = False,
                 arguments: Sequence[str] = (), ports: Sequence[int] = (), node_ids: Sequence[int] = (),
                 registry: bool = False, declare: str | os.PathLike[str] | Sequence[str | os.PathLike[str]] | None = None) -> None:
        if not isinstance(topics or {}, Mapping):
            raise TypeError('topics must map names to partition counts, such as {"orders": 1}')
        if isinstance(arguments, str):
            raise TypeError('arguments must be a list, such as ["--log-level", "warn"]')
        if isinstance(ports, (int, str)) or isinstance(node_ids, (int, str)):
            raise TypeError("ports and node_ids must be lists, such as [9092]")
        command = [os.environ.get("DOHLE") or bundled_program(), "start", "--test", "--strict"]
        if nodes is not None:
            command += ["--nodes", str(nodes)]
        for option, numbers in (("--port", ports), ("--node-id", node_ids)):
            for number in numbers:
                command += [option, str(number)]
        for path in [declare] if isinstance(declare, (str, os.PathLike)) else declare or ():
            command += ["--declare", os.fspath(path)]
        for name, partitions in (topics or {}).items():
            command += ["--topic", f"{name}:{partitions}"]
        for name, value in {"group.initial.rebalance.delay.ms": 0, **(settings or {})}.items():
            command += ["--set", f"{name}={value if isinstance(value, str) else _word(value)}"]
        command += ["--secure"] * secure + ["--registry"] * registry + list(arguments)
        self._lock = threading.Lock()
        self._unread = 0  # Replies to commands that were interrupted.
        self._final_log: str | None = None
        self._log = tempfile.TemporaryFile("a+b")
        try:
            self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self._log,
                                             env={**os.environ, "DOHLE_NEW_SESSION": "1"})  # Ctrl-C must not end it before the teardown.
        except OSError as error:
            self._log.close()
            raise DohleError(f"could not run {command[0]}: {error.strerror}") from error
        try:
            self.ready: dict[str, Any] = self._read("dohle did not start")
        except BaseException:
            self._end()
            raise
        self.bootstrap: str = self.ready["bootstrap"]
        self.security: Security | None = self.ready.get("security")
        self.registry_url: str | None = self.ready.get("registry")
        running.add(self)

    def client_config(self) -> dict[str, str]:
        """A new dict of what confluent-kafka needs to connect: the address, and the credentials of a secure server."""
        config = {"bootstrap.servers": self.bootstrap}
        if security := self.security:
            config |= {"security.protocol": security["protocol"], "ssl.ca.location": security["ca"], "sasl.mechanism": security["mechanism"],
                       "sasl.username": security["username"], "sasl.password": security["password"]}
        return config

    def log(self) -> str:
        """What the server has logged so far."""
        if self._final_log is not None:
            return self._final_log
        descriptor = self._log.fileno()
        return os.pread(descriptor, os.fstat(descriptor).st_size, 0).decode(errors="replace")

    def command(self, name: str, /, *words: object, **options: object) -> dict[str, Any]:
        """Sends any command and returns its reply. Options that are None are left out."""
        pairs = [f"{key.rstrip('_')}={_word(value)}" for key, value in options.items() if value is not None]
        line = " ".join([name, *map(_word, words), *pairs])
        if "\n" in line:
            raise DohleError("a command's name and keys cannot contain a line break")
        with self._lock:
            if self._final_log is not None:
                raise DohleError("dohle is closed")
            assert self._process.stdin
            with contextlib.suppress(BrokenPipeError):  # Reading reports it, with the log.
                self._process.stdin.write(f"{line}\n".encode())
                self._process.stdin.flush()
            self._unread += 1
            while self._unread:
                reply = self._read("dohle has exited")
                self._unread -= 1
        if not reply["ok"]:
            raise DohleError(f"{name}: {reply['error']}")
        return reply

    def fault(self, api: str, **rule: Unpack[Fault]) -> Rule:
        """Adds a rule, such as fault("Produce", error="NOT_LEADER_OR_FOLLOWER", times=2)."""
        return Rule(self, self.command("add", api=api, **rule)["id"])

    def requests(self, api: str | None = None, **matchers: Unpack[Matchers]) -> list[dict[str, Any]]:
        """The matching requests that the server still keeps, decoded, oldest first. A Produce request has `records`."""
        return self.command("requests", api=api, limit=16384, **matchers)["requests"]

    def reset(self) -> None:
        """Removes all rules, forgets the received requests, and restores killed, stopped, paused, fenced and full nodes."""
        self.command("reset")

    def expire_member(self, group: str, *, member: str | None = None, client: str | None = None) -> int:
        """Removes members as if their sessions had timed out, and returns their number."""
        return self.command("expire-member", group=group, member=member, client=client)["members"]

    def rebalance(self, group: str) -> None:
        self.command("rebalance", group=group)

    def move_coordinator(self, *, group: str | None = None, transactional_id: str | None = None, node: int | None = None) -> int:
        """Returns the new coordinator."""
        return self.command("move-coordinator", group=group, transactional_id=transactional_id, node=node)["node"]

    def expire_transaction(self, transactional_id: str) -> None:
        self.command("expire-transaction", transactional_id=transactional_id)

    def leader(self, topic: str, partition: int) -> int:
        """The partition's leader, or -1."""
        return self.command("leader", topic, partition)["node"]

    def move_leader(self, topic: str, partition: int, node: int) -> None:
        self.command("leader", topic, partition, node)

    def kill(self, *nodes: int) -> None:
        self.command("kill", *nodes)

    def stop(self, *nodes: int) -> None:
        self.command("stop", *nodes)

    def start(self, *nodes: int) -> None:
        self.command("start", *nodes)

    def restart(self, *nodes: int) -> None:
        self.command("restart", *nodes)

    def pause(self, *nodes: int) -> None:
        self.command("pause", *nodes)

    def resume(self, *nodes: int) -> None:
        self.command("resume", *nodes)

    def fence(self, *nodes: int) -> None:
        self.command("fence", *nodes)

    def unfence(self, *nodes: int) -> None:
        self.command("unfence", *nodes)

    def fill_disk(self, *nodes: int) -> None:
        self.command("fill-disk", *nodes)

    def free_disk(self, *nodes: int) -> None:
        self.command("free-disk", *nodes)

    def close(self) -> None:
        """Ends the server and removes its data. Raises DohleError if it had failed."""
        if self._final_log is None and (code := self._end()) != 0:
            raise DohleError(f"dohle exited with code {code}. Its log:\n{self.log()}")

    def __enter__(self) -> Dohle:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def _read(self, failure: str) -> dict[str, Any]:
        assert self._process.stdout
        line = self._process.stdout.readline()
        if not line.endswith(b"\n"):
            raise DohleError(f"{failure}. Its log:\n{self.log()}")
        return json.loads(line)

    def _end(self) -> int:
        assert self._process.stdin and self._process.stdout
        running.discard(self)
        self._process.terminate()  # Closing its input is not enough if a forked child holds the pipe too.
        killer = threading.Timer(EXIT_SECONDS, self._process.kill)  # wait() with a timeout would poll, and so take longer.
        killer.daemon = True
        killer.start()
        self._process.wait()
        killer.cancel()
        with self._lock:
            self._final_log = self.log()
            for file in (self._process.stdin, self._process.stdout, self._log):
                with contextlib.suppress(BrokenPipeError):
                    file.close()
        return self._process.returncode
