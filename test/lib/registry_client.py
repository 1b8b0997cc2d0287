"""A client of the built-in schema registry, and direct access to its topic."""
import contextlib
import http.client
import json
import ssl
import subprocess
import time
from collections.abc import Sequence
from typing import Any

import batches
import kmsg
from dohle import DOHLE, KCAT, Node, free_port
from nodes import wait_for

TOPIC = "_schemas"
MEDIA_TYPE = "application/vnd.schemaregistry.v1+json"
# Rolls at every append, and keeps no tombstone. The node needs QUICK_CLEANER.
EAGER_COMPACTION = {"cleanup.policy": "compact", "segment.ms": "1", "delete.retention.ms": "0", "min.cleanable.dirty.ratio": "0"}
QUICK_CLEANER = {"log.cleaner.backoff.ms": "20", "log.initial.task.delay.ms": "0"}
Pair = tuple[str | None, str | None]


def record_schema(name: str, *fields: str) -> str:
    """An Avro record whose fields all have a default, so that any two of the same name are compatible."""
    return compact({"type": "record", "name": name, "fields": [{"name": field, "type": "int", "default": 0} for field in fields]})


def compact(value: object) -> str:
    return json.dumps(value, separators=(",", ":"))


def schema_record(subject: str, version: int, schema_id: int, text: str, **more: object) -> Pair:
    """As Confluent writes it."""
    return (compact({"keytype": "SCHEMA", "subject": subject, "version": version, "magic": 1}),
            compact({"subject": subject, "version": version, "id": schema_id, "schema": text, "deleted": False, **more}))


class Registry:
    """Each request has a connection of its own, so threads may share it."""

    def __init__(self, port: int, headers: dict[str, str] | None = None, tls: ssl.SSLContext | None = None) -> None:
        self.port, self.headers, self.tls = port, headers or {}, tls

    def connect(self) -> http.client.HTTPConnection:
        if self.tls:
            return http.client.HTTPSConnection("127.0.0.1", self.port, timeout=90, context=self.tls)
        return http.client.HTTPConnection("127.0.0.1", self.port, timeout=90)

    def raw(self, method: str, path: str, body: object = None, headers: dict[str, str] | None = None) -> tuple[int, str]:
        connection = self.connect()
        try:
            data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
            connection.request(method, path, data, {"Content-Type": MEDIA_TYPE, **self.headers, **(headers or {})})
            response = connection.getresponse()
            return response.status, response.read().decode()
        finally:
            connection.close()

    def head_of(self, method: str, target: str, body: object = None, **headers: str) -> tuple[int, http.client.HTTPMessage]:
        """The status and the headers. In the request's header names, _ stands for -."""
        with contextlib.closing(self.connect()) as connection:
            connection.request(method, target, None if body is None else json.dumps(body),
                               {**self.headers, **{name.replace("_", "-"): value for name, value in headers.items()}})
            response = connection.getresponse()
            response.read()
            return response.status, response.headers

    def ok(self, method: str, path: str, body: object = None) -> Any:
        status, text = self.raw(method, path, body)
        assert status == 200, f"{method} {path}: {status} {text}"
        return json.loads(text)

    def get(self, path: str) -> Any:
        return self.ok("GET", path)

    def refused(self, code: int, method: str, path: str, body: object = None, headers: dict[str, str] | None = None) -> str:
        """Returns the message."""
        status, text = self.raw(method, path, body, headers)
        assert status == int(str(code)[:3]) and json.loads(text)["error_code"] == code, f"{method} {path}: {status} {text[:500]}, not {code}"
        return str(json.loads(text)["message"])

    def register(self, subject: str, text: str, **more: object) -> int:
        return int(self.ok("POST", f"/subjects/{subject}/versions", {"schema": text, **more})["id"])

    def erase(self, subject: str) -> None:
        self.ok("DELETE", f"/subjects/{subject}")
        self.ok("DELETE", f"/subjects/{subject}?permanent=true")


def check_formats(registry: Registry) -> None:
    """Registers a schema of each format and reads it back."""
    for kind, text in (("AVRO", '"string"'), ("JSON", '{"type":"string","pattern":"^a+$"}'), ("PROTOBUF", 'syntax = "proto3";\n\nmessage A {}\n')):
        assert registry.get(f"/schemas/ids/{registry.register(kind, text, schemaType=kind)}")["schema"] == text, kind


class RegistryNode(Node):
    def __init__(self, settings: dict[str, str] | None = None, dirs: int = 0, http: bool = False) -> None:
        self.registry = Registry(free_port())
        super().__init__({"dohle.registry.listener": f"127.0.0.1:{self.registry.port}", "offsets.topic.num.partitions": "3",
                          "group.initial.rebalance.delay.ms": "0", **QUICK_CLEANER, **(settings or {})}, dirs=dirs, http=http)

    def request(self, api: str, version: int, values: dict[str, Any]) -> Any:
        with kmsg.Connection(self.port) as connection:
            return connection.ask(api, version, values)

    def restart(self) -> None:
        self.kill()
        self.start()


def create_topic(node: Any, configs: dict[str, str] | None = None, partitions: int = 1) -> None:
    configs = {"cleanup.policy": "compact"} if configs is None else configs
    topic = {"Name": TOPIC, "NumPartitions": partitions, "ReplicationFactor": 1,
             "Configs": [{"Name": name, "Value": value} for name, value in configs.items()]}
    assert node.request("CreateTopics", 7, {"Topics": [topic], "timeoutMs": 30000})["Topics"][0]["ErrorCode"] == 0


def delete_topic(node: Any) -> None:
    assert node.request("DeleteTopics", 5, {"TopicNames": [TOPIC], "TimeoutMs": 30000})["Responses"][0]["ErrorCode"] == 0


def produce(node: Any, pairs: Sequence[Pair]) -> None:
    records = [batches.record(None if value is None else value.encode(), key and key.encode(), offset) for offset, (key, value) in enumerate(pairs)]
    request = {"Acks": -1, "TimeoutMs": 30000, "TopicData": [
        {"Name": TOPIC, "PartitionData": [{"Index": 0, "Records": batches.batch(records, first_ms=int(time.time() * 1000))}]}]}
    wait_for("the leader", lambda: node.request("Produce", 9, request)["Responses"][0]["PartitionResponses"][0]["ErrorCode"] == 0)


def records(node: Any) -> list[Pair]:
    output = subprocess.run([*KCAT, "-b", node.address, "-t", TOPIC, "-C", "-e", "-q", "-J", "-X", "fetch.wait.max.ms=5"],
                            capture_output=True, check=True, timeout=120).stdout
    return [(record["key"], record["payload"]) for record in map(json.loads, output.splitlines())]


def compact_until(node: Any, gone: str) -> None:
    """Until no key or value contains `gone`. The topic needs EAGER_COMPACTION."""
    def compacted() -> bool:
        produce(node, [('{"keytype":"NOOP","magic":0}', None)])
        return not any(gone in (part or "") for pair in records(node) for part in pair)
    wait_for(f"compaction to remove {gone}", compacted)


def join_as_registry(connection: kmsg.Connection, group: str = "schema-registry") -> dict[str, Any]:
    """Joins the group as Confluent's and Karapace's instances do. Returns a LeaveGroup request."""
    wait_for("a coordinator", lambda: connection.ask("FindCoordinator", 3, {"Key": group})["ErrorCode"] == 0)
    join = {"GroupId": group, "SessionTimeoutMs": 300000, "RebalanceTimeoutMs": 300000, "ProtocolType": "sr",
            "Protocols": [{"Name": "v0", "Metadata": b"{}"}]}
    member = wait_for("the group", lambda: connection.ask("JoinGroup", 3, join)["MemberId"])
    return {"GroupId": group, "MemberId": member}


def dohle(*arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([DOHLE, *arguments], capture_output=True, text=True, timeout=120, stdin=subprocess.DEVNULL, check=False)
