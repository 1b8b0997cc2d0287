"""A secured cluster, a client of the console's API, and the browser's tools."""
from __future__ import annotations

import contextlib
import http.client
import http.server
import json
import shutil
import ssl
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
sys.path.insert(0, str(ROOT / "test/lib"))
import sasl  # noqa: E402
from dohle import build_lock  # noqa: E402
from nodes import Cluster, wait_for  # noqa: E402

PASSWORD = "password-16bytes"  # Leaves no padding in an arena, so a missing terminator shows.
SECURED = {
    "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256", "sasl.mechanism.inter.broker.protocol": "PLAIN",
    "inter.broker.listener.name": "CLIENT", "listener.security.protocol.map": "CLIENT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
    "listener.name.client.plain.sasl.jaas.config":
        sasl.jaas("PLAIN", username="admin", password=PASSWORD, user_admin=PASSWORD, user_guest=PASSWORD),
    "listener.name.client.scram-sha-256.sasl.jaas.config": sasl.jaas("SCRAM-SHA-256"),
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:admin;User:ANONYMOUS",
}


class SecuredCluster(Cluster):
    protocol = "CLIENT"

    def authenticate(self, connection: Any, host: str) -> None:  # type: ignore[override]
        if connection.socket.getpeername()[1] in [node.port for node in self.nodes]:
            assert sasl.plain(connection, "admin", PASSWORD)["ErrorCode"] == 0


class Client:
    def __init__(self, address: str, tls: ssl.SSLContext | None = None) -> None:
        self.address, self.tls = address, tls
        self.headers = {"Origin": f"{'https' if tls else 'http'}://{address}"}

    def send(self, path: str, body: str | None = None, **headers: str) -> tuple[int, str]:
        connection = (http.client.HTTPSConnection(self.address, timeout=60, context=self.tls) if self.tls
                      else http.client.HTTPConnection(self.address, timeout=60))
        try:
            connection.request("GET" if body is None else "POST", path, body, self.headers | headers)
            response = connection.getresponse()
            return response.status, response.read().decode(errors="replace")
        finally:
            connection.close()

    def call(self, name: str, /, status: int = 200, **body: object) -> Any:
        code, text = self.send(f"/console/api/{name}", json.dumps(body))
        assert code == status, (name, code, text)
        return json.loads(text) if code == 200 else text

    def kafka(self, api: str, version: int, request: object, **options: Any) -> Any:
        return self.call("kafka", api=api, version=version, request=json.dumps(request), **options)

    def login(self, user: str, mechanism: str = "PLAIN") -> Client:
        self.headers["Authorization"] = self.call("login", user=user, password=PASSWORD, mechanism=mechanism)["authorization"]
        return self


def coordinator(cluster: Any, key: str, kind: int = 0) -> Any:
    return cluster[wait_for("a coordinator", lambda: max(0, cluster.request("FindCoordinator", 3, {"Key": key, "KeyType": kind})["NodeId"]))]


def commit(cluster: Any, group: str, topic: str, offsets: list[int]) -> None:
    partitions = [{"PartitionIndex": index, "CommittedOffset": offset} for index, offset in enumerate(offsets)]
    request = {"GroupId": group, "GenerationIdOrMemberEpoch": -1, "Topics": [{"Name": topic, "Partitions": partitions}]}
    wait_for("a commit", lambda: coordinator(cluster, group).request("OffsetCommit", 8, request)["Topics"][0]["Partitions"][0]["ErrorCode"] == 0)


def prepare_sign_on(cluster: Any) -> None:
    """The topics and the ACL that sso.js expects."""
    describe = {"ResourceType": 2, "ResourceName": "orders", "Principal": "User:alice", "Host": "*", "Operation": 8, "PermissionType": 3}
    assert cluster.request("CreateAcls", 3, {"Creations": [describe]})["Results"][0]["ErrorCode"] == 0
    for topic in "orders", "payroll":
        cluster.create_topic(topic, replicas=1)


def install() -> None:
    """Installs Node.js, Chromium and the locked packages, or exits with the status of a skipped suite."""
    for toolchain in ("node", "chromium"):
        if status := subprocess.call([ROOT / "test/toolchains/need", toolchain]):
            sys.exit(status)
    stamp, lock = HERE / "node_modules/.installed", (HERE / "package-lock.json").read_text()
    with build_lock("console"):
        if not stamp.exists() or stamp.read_text() != lock:
            subprocess.run(["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund"], cwd=HERE, check=True)
            stamp.write_text(lock)


@contextlib.contextmanager
def actions(**functions: Callable[..., object]) -> Iterator[str]:
    """Lets a browser script call the functions, with a POST to /NAME/NUMBER... Yields the address."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            name, *numbers = self.path[1:].split("/")
            functions[name](*map(int, numbers))
            self.send_response_only(204)
            self.end_headers()

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield f"127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


def browse(script: str, **options: object) -> None:
    options |= {"chromium": shutil.which("chromium"), "screenshots": str(ROOT / "build/console"), "password": PASSWORD}
    assert subprocess.call(["node", HERE / script, json.dumps(options)], timeout=1400) == 0, f"{script} failed"
