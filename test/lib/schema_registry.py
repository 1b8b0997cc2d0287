"""A schema registry on loopback, with the part of Confluent's REST API that serializers use.

    with Registry() as registry:
        schema_id = registry.add("orders-value", text, "AVRO")     # clients use registry.url
        value = framed(schema_id, payload)
"""
from __future__ import annotations

import hashlib
import json
import ssl
import threading
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import unquote, urlsplit


def framed(schema_id: int, payload: bytes) -> bytes:
    return b"\0" + schema_id.to_bytes(4, "big") + payload


def guid_of(schema: dict[str, Any]) -> str:
    return str(uuid.UUID(bytes=hashlib.sha256(schema["schema"].encode()).digest()[:16]))


class Handler(BaseHTTPRequestHandler):
    server: Registry

    def respond(self) -> None:
        registry = self.server
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "{}")
        path = urlsplit(self.path).path
        registry.requests.append(path)
        registry.responding.wait()
        if registry.authorization not in (None, self.headers.get("Authorization")):
            status, result = 401, {"error_code": 401, "message": "Unauthorized"}
        elif found := registry.route([unquote(part) for part in path.split("/")[1:]], body):
            status, result = 200, found
        else:
            status, result = 404, {"error_code": 40403 if path.startswith("/schemas") else 40401, "message": "Not found"}
        data = json.dumps(result).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/vnd.schemaregistry.v1+json")
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    do_GET = do_POST = respond  # noqa: N815

    def log_message(self, *_: object) -> None:
        pass


class Registry(ThreadingHTTPServer):
    """`authorization` is the header that it requires. While `responding` is clear, requests hang."""

    def __init__(self, tls: ssl.SSLContext | None = None, authorization: str | None = None) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.server_port}"
        self.authorization = authorization
        self.schemas: list[dict[str, Any]] = []
        self.subjects: dict[str, list[int]] = {}
        self.requests: list[str] = []
        self.responding = threading.Event()
        self.responding.set()

    def add(self, subject: str, text: str, kind: str = "AVRO", references: list[dict[str, Any]] | None = None) -> int:
        """Returns the id. A reference has a name, a subject and a version."""
        schema = {"schema": text, **({"schemaType": kind} if kind != "AVRO" else {}), **({"references": references} if references else {})}
        if schema not in self.schemas:
            self.schemas.append(schema)
        schema_id = self.schemas.index(schema) + 1
        if schema_id not in self.subjects.setdefault(subject, []):
            self.subjects[subject].append(schema_id)
        return schema_id

    def version(self, subject: str, number: int) -> dict[str, Any] | None:
        ids = self.subjects.get(subject, [])
        if not 1 <= number <= len(ids):
            return None
        schema = self.schemas[ids[number - 1] - 1]
        return {"subject": subject, "version": number, "id": ids[number - 1], "guid": guid_of(schema), **schema}

    def route(self, parts: list[str], body: dict[str, Any]) -> object:
        match parts:
            case ["subjects"]:
                return list(self.subjects)
            case ["subjects", subject, "versions"] if not body:
                return list(range(1, len(self.subjects.get(subject, [])) + 1))
            case ["config", _]:
                return {"compatibilityLevel": "BACKWARD"}
            case ["schemas", "ids", number] if 1 <= int(number) <= len(self.schemas):
                return self.schemas[int(number) - 1]
            case ["schemas", "guids", guid]:
                return next((schema for schema in self.schemas if guid_of(schema) == guid), None)
            case ["subjects", subject, "versions", number]:
                return self.version(subject, len(self.subjects.get(subject, [])) if number == "latest" else int(number))
            case ["subjects", subject, *_] if body:
                schema_id = self.add(subject, body["schema"], body.get("schemaType", "AVRO"), body.get("references"))
                return self.version(subject, self.subjects[subject].index(schema_id) + 1)
        return None

    def handle_error(self, *_: object) -> None:
        """Tests make clients give up and refuse certificates."""

    def __enter__(self) -> Registry:
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.responding.set()
        self.shutdown()
        self.server_close()
