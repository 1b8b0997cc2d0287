"""Stores for tiered storage behind one interface: a folder, the strict S3 mock, SeaweedFS and MinIO.

    with new_store() as store, Node(store.settings()) as node:
        with store.down():
            ...
        assert store.segments("t") == [0, 4]

new_store() gives a folder, except inside `with selected(...)`. So the same case runs against each store.
"""
from __future__ import annotations

import contextlib
import hashlib
import hmac
import json
import os
import re
import select
import shutil
import socket
import socketserver
import subprocess
import tempfile
import threading
import time
import urllib.error
import urllib.request
import uuid
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Any
from urllib.parse import quote
from xml.etree import ElementTree

from dohle import DOHLE, ROOT, Skip, build_lock, free_port
from nodes import wait_for
from s3_mock import BUCKET, KEY_ID, SECRET, S3Mock

SEAWEEDFS, MINIO = "seaweedfs=4.18", "minio-server=2025.01.20.14.49.07"
BACKENDS = "io.aiven.kafka.tieredstorage.storage"
# Before a suite removes the machine's proxies and home directory from its own.
INSTALL_ENVIRONMENT = dict(os.environ)


class Store:
    """The test's own access to the objects also works while the store is down for the nodes."""

    def settings(self) -> dict[str, object]:
        raise NotImplementedError

    def aiven_settings(self) -> dict[str, object]:
        """The same store as a back end of Aiven's plugin."""
        raise NotImplementedError

    def keys(self) -> list[str]:
        raise NotImplementedError

    def read(self, key: str) -> bytes:
        raise NotImplementedError

    def write(self, key: str, data: bytes) -> None:
        raise NotImplementedError

    def delete(self, key: str) -> None:
        raise NotImplementedError

    def down(self) -> AbstractContextManager[None]:
        raise NotImplementedError

    def write_tree(self, root: Path) -> None:
        for path in root.rglob("*"):
            if path.is_file():
                self.write(str(path.relative_to(root)), path.read_bytes())

    def objects(self, topic: str) -> list[str]:
        """The keys of the topic's objects, in Aiven's layout."""
        return [key for key in self.keys() if re.fullmatch(rf"(.*/)?{re.escape(topic)}-[\w-]{{22}}/\d+/\d{{20}}-.*", key)]

    def segments(self, topic: str) -> list[int]:
        """The first offsets of the topic's segments that have any object."""
        return sorted(int(stem[:20]) for stem in {Path(key).name.partition(".")[0] for key in self.objects(topic)})


class Folder(Store):
    def __init__(self, path: Path) -> None:
        self.path = path

    def settings(self) -> dict[str, object]:
        return {"dohle.tier.url": f"file://{self.path}"}

    def aiven_settings(self) -> dict[str, object]:
        return {"rsm.config.storage.backend.class": f"{BACKENDS}.filesystem.FileSystemStorage", "rsm.config.storage.root": self.path}

    def keys(self) -> list[str]:
        # Unlike Path.rglob(), os.walk() tolerates directories that a node removes meanwhile.
        return [os.path.relpath(os.path.join(folder, name), self.path) for folder, _, names in os.walk(self.path) for name in names]

    def read(self, key: str) -> bytes:
        return (self.path / key).read_bytes()

    def write(self, key: str, data: bytes) -> None:
        (self.path / key).parent.mkdir(parents=True, exist_ok=True)
        (self.path / key).write_bytes(data)

    def delete(self, key: str) -> None:
        (self.path / key).unlink()

    @contextlib.contextmanager
    def down(self) -> Iterator[None]:
        """A file takes the folder's place, so that a restart cannot create it."""
        root, self.path = self.path, self.path.rename(self.path.with_name("away"))
        root.touch()
        yield
        root.unlink()
        self.path = self.path.rename(root)


class Hold:
    """Requests whose first line matches `pattern` wait until `released`, and are dropped if their client has gone by then."""

    def __init__(self, pattern: str, response: bool) -> None:
        self.pattern = re.compile(pattern.encode())
        self.response = response  # The store executes the request, and only its response waits.
        self.reached, self.released = threading.Event(), threading.Event()

    def wait(self, client: socket.socket) -> bool:
        self.reached.set()
        self.released.wait()
        hangup = select.poll()
        hangup.register(client, select.POLLRDHUP)
        return not hangup.poll(0)


class Relay(socketserver.BaseRequestHandler):
    """HTTP/1.1 without pipelining, so each request begins a read."""

    server: Proxy

    def handle(self) -> None:
        client, hold = self.request, None
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.server.target)) as store:
            peers, readable = {client.fileno(): (client, store), store.fileno(): (store, client)}, select.poll()
            for end in (client, store):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                readable.register(end, select.POLLIN)
            while True:
                source, target = peers[readable.poll()[0][0]]
                data = source.recv(1 << 20)
                if not data or self.server.refusing:
                    return
                if source is client and (line := re.match(rb"[A-Z]+ /\S* HTTP/1\.1", data)):
                    hold = self.server.hold
                    hold = hold if hold and hold.pattern.search(line[0]) else None
                if hold and hold.response == (source is store) and not hold.wait(client):
                    return
                target.sendall(data)


class Proxy(socketserver.ThreadingTCPServer):
    daemon_threads = True
    request_queue_size = 128

    def __init__(self, target: int) -> None:
        super().__init__(("127.0.0.1", 0), Relay)
        self.target, self.refusing = target, False
        self.hold: Hold | None = None


class S3Store(Store):
    """Nodes reach the server on `port` through a proxy, which injects outages and delays."""

    def __init__(self, port: int, bucket: str) -> None:
        self.bucket, self.proxy = bucket, Proxy(port)
        self.endpoint = f"http://127.0.0.1:{self.proxy.server_address[1]}"
        os.environ["no_proxy"] = "127.0.0.1"

    def settings(self) -> dict[str, object]:
        s3 = {"endpoint": self.endpoint, "region": "us-east-1", "access.key.id": KEY_ID, "secret.access.key": SECRET}
        return {"dohle.tier.url": f"s3://{self.bucket}", **{f"dohle.tier.s3.{name}": value for name, value in s3.items()}}

    def aiven_settings(self) -> dict[str, object]:
        return aiven_s3(self.endpoint, self.bucket)

    @contextlib.contextmanager
    def down(self) -> Iterator[None]:
        self.proxy.refusing = True
        yield
        self.proxy.refusing = False

    @contextlib.contextmanager
    def hung(self, pattern: str = "", response: bool = False) -> Iterator[threading.Event]:
        """See Hold. The event is set once a request waits."""
        hold = self.proxy.hold = Hold(pattern, response)
        try:
            yield hold.reached
        finally:
            self.proxy.hold = None
            hold.released.set()

    def __enter__(self) -> S3Store:
        threading.Thread(target=self.proxy.serve_forever, args=(0.1,), daemon=True).start()
        return self

    def __exit__(self, *unused: object) -> None:
        self.proxy.shutdown()
        self.proxy.server_close()


def aiven_s3(endpoint: str, bucket: str = BUCKET) -> dict[str, object]:
    storage = {"backend.class": f"{BACKENDS}.s3.S3Storage", "s3.bucket.name": bucket, "s3.region": "us-east-1", "s3.endpoint.url": endpoint,
               "s3.path.style.access.enabled": "true", "aws.access.key.id": KEY_ID, "aws.secret.access.key": SECRET}
    return {f"rsm.config.storage.{name}": value for name, value in storage.items()}


class MockBucket(S3Store):
    def __init__(self, mock: S3Mock) -> None:
        super().__init__(mock.server_port, BUCKET)
        self.mock = mock

    def keys(self) -> list[str]:
        with self.mock.lock:
            return list(self.mock.objects)

    def read(self, key: str) -> bytes:
        return bytes(self.mock.objects[key])

    def write(self, key: str, data: bytes) -> None:
        with self.mock.lock:
            self.mock.objects[key] = data

    def delete(self, key: str) -> None:
        with self.mock.lock:
            del self.mock.objects[key]


class SeaweedBucket(S3Store):
    """A new bucket. The test reaches its objects through SeaweedFS's filer, which needs no signature."""

    def __init__(self, s3_port: int, filer_port: int) -> None:
        super().__init__(s3_port, uuid.uuid4().hex)
        self.root = f"http://127.0.0.1:{filer_port}/buckets/{self.bucket}/"
        # The first file creates the bucket and its volume, which may take longer than a node's retries.
        wait_for("SeaweedFS to create a bucket", lambda: self.request("PUT", "first", b"x") is not None, 600)
        self.delete("first")

    def request(self, method: str, path: str, data: bytes | None = None) -> bytes:
        query = "?limit=100000" if method == "GET" else ""
        request = urllib.request.Request(self.root + quote(path) + query, data, {"Accept": "application/json"}, method=method)
        with urllib.request.urlopen(request, timeout=120) as response:
            return bytes(response.read())

    def keys(self, folder: str = "") -> list[str]:
        found: list[str] = []
        try:
            entries = json.loads(self.request("GET", folder))["Entries"] or []
        except urllib.error.HTTPError as error:
            if error.code != 404:  # SeaweedFS removes empty folders.
                raise
            return found
        for entry in entries:
            key = folder + entry["FullPath"].rpartition("/")[2]
            found += self.keys(f"{key}/") if entry["Mode"] >> 31 else [key]
        return found

    def read(self, key: str) -> bytes:
        return self.request("GET", key)

    def write(self, key: str, data: bytes) -> None:
        self.request("PUT", key, data)

    def delete(self, key: str) -> None:
        self.request("DELETE", key)


class SignedBucket(S3Store):
    """A new bucket, whose objects the test reaches through the S3 API."""

    def __init__(self, port: int) -> None:
        super().__init__(port, uuid.uuid4().hex)
        self.host = f"127.0.0.1:{port}"
        wait_for("a new bucket", lambda: self.request("PUT", "") is not None, 600)

    def request(self, method: str, key: str, data: bytes = b"", query: str = "") -> bytes:
        path, stamp = quote(f"/{self.bucket}/{key}"), time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        payload, scope = hashlib.sha256(data).hexdigest(), f"{stamp[:8]}/us-east-1/s3/aws4_request"
        headers = {"host": self.host, "x-amz-content-sha256": payload, "x-amz-date": stamp}
        canonical = "\n".join([method, path, query, *(f"{name}:{value}" for name, value in headers.items()), "", ";".join(headers), payload])
        signature = f"AWS4{SECRET}".encode()
        for part in [*scope.split("/"), "\n".join(["AWS4-HMAC-SHA256", stamp, scope, hashlib.sha256(canonical.encode()).hexdigest()])]:
            signature = hmac.digest(signature, part.encode(), "sha256")
        headers["Authorization"] = f"AWS4-HMAC-SHA256 Credential={KEY_ID}/{scope}, SignedHeaders={';'.join(headers)}, Signature={signature.hex()}"
        request = urllib.request.Request(f"http://{self.host}{path}?{query}", data, headers | {"Content-Type": "application/octet-stream"}, method=method)
        with urllib.request.urlopen(request, timeout=120) as response:
            return bytes(response.read())

    def keys(self) -> list[str]:
        found: list[str] = []
        while True:
            page = ElementTree.fromstring(self.request("GET", "", query="list-type=2&start-after=" + quote("".join(found[-1:]), safe="")))
            found += [key.text or "" for key in page.iterfind("{*}Contents/{*}Key")]
            if page.findtext("{*}IsTruncated") != "true":
                return found

    def read(self, key: str) -> bytes:
        return self.request("GET", key)

    def write(self, key: str, data: bytes) -> None:
        self.request("PUT", key, data)

    def delete(self, key: str) -> None:
        self.request("DELETE", key)


Factory = Callable[[], AbstractContextManager[Any]]


@contextlib.contextmanager
def folder_store() -> Iterator[Folder]:
    with tempfile.TemporaryDirectory(prefix="dohle-store-") as parent:
        (Path(parent) / "bucket").mkdir()
        yield Folder(Path(parent) / "bucket")


@contextlib.contextmanager
def mock_store() -> Iterator[S3Store]:
    with S3Mock() as mock, MockBucket(mock) as store:
        yield store


def install(name: str, package: str) -> Path:
    """Returns the directory of the package's programs."""
    prefix = ROOT / "build" / name
    with build_lock(name):
        if not (prefix / "installed").exists():
            if not shutil.which("micromamba"):
                raise Skip(f"{name} comes from conda-forge, which needs micromamba on PATH; see test/toolchains/README.md")
            shutil.rmtree(prefix, ignore_errors=True)
            subprocess.run(["micromamba", "create", "-y", "-q", "-p", prefix, "--override-channels", "-c", "conda-forge", package],
                           check=True, env=INSTALL_ENVIRONMENT)
            (prefix / "installed").touch()
    return prefix / "bin"


def passes_doctor(store: Store, directory: Path) -> bool:
    config = directory / "doctor.properties"
    config.write_text("".join(f"{name}={value}\n" for name, value in store.settings().items()))
    return subprocess.call([DOHLE, "doctor", "--config", config, "--timeout", "60"], stdout=subprocess.DEVNULL) == 0


@contextlib.contextmanager
def seaweedfs() -> Iterator[Factory]:
    """Runs one server, on loopback and without telemetry. The result gives each store a bucket of its own."""
    program = install("seaweedfs", SEAWEEDFS) / "weed"
    ports = {f"{server}.port{kind}": free_port() for server in ("master", "volume", "filer", "s3") for kind in ("", ".grpc")}
    with tempfile.TemporaryDirectory(prefix="dohle-seaweedfs-") as name:
        directory = Path(name)
        identity = {"name": "dohle", "credentials": [{"accessKey": KEY_ID, "secretKey": SECRET}], "actions": ["Admin"]}
        (directory / "s3.json").write_text(json.dumps({"identities": [identity]}))
        options = {"ip": "127.0.0.1", "dir": directory, "s3": "true", "s3.config": directory / "s3.json", "s3.port.iceberg": 0,
                   "master.telemetry": "false", "master.peers": "none", "master.volumeSizeLimitMB": 100, "volume.max": 1000,
                   "volume.minFreeSpace": "1MiB", "filer.localSocket": directory / "filer.sock", "s3.localSocket": directory / "s3.sock", **ports}
        with open(directory / "log", "w") as log:
            process = subprocess.Popen([program, "-logtostderr", "server", *(f"-{name}={value}" for name, value in options.items())],
                                       cwd=directory, stdout=log, stderr=log, env=os.environ | {"WEED_MASTER_VOLUME_GROWTH_COPY_1": "1"})

        def new_bucket() -> SeaweedBucket:
            return SeaweedBucket(ports["s3.port"], ports["filer.port"])
        try:
            with new_bucket() as store:
                wait_for("SeaweedFS to serve S3", lambda: passes_doctor(store, directory), 600)
            yield new_bucket
        except Exception:
            print((directory / "log").read_text()[-3000:])
            raise
        finally:
            process.kill()
            process.wait()
            for option, port in ports.items():  # No option moves these.
                Path(f"/tmp/seaweedfs-{option.partition('.')[0]}-grpc-{port}.sock").unlink(missing_ok=True)


@contextlib.contextmanager
def minio() -> Iterator[Factory]:
    """As seaweedfs(), without update checks or a console."""
    program, port = install("minio", MINIO) / "minio", free_port()
    with tempfile.TemporaryDirectory(prefix="dohle-minio-") as name:
        directory = Path(name)
        variables = {"HOME": name, "MINIO_ROOT_USER": KEY_ID, "MINIO_ROOT_PASSWORD": SECRET, "MINIO_UPDATE": "off", "MINIO_BROWSER": "off",
                     "MINIO_CALLHOME_ENABLE": "off", "MINIO_CI_CD": "on"}
        with open(directory / "log", "w") as log:
            process = subprocess.Popen([program, "server", "--quiet", "--address", f"127.0.0.1:{port}", "--certs-dir", directory / "certs",
                                        directory / "data"], stdout=log, stderr=log, env=variables)
        try:
            yield lambda: SignedBucket(port)
        except Exception:
            print((directory / "log").read_text()[-3000:])
            raise
        finally:
            process.kill()
            process.wait()


FACTORIES: list[Factory] = []


def new_store(default: Factory = folder_store) -> AbstractContextManager[Any]:
    """An empty store of the selected kind. A case that needs S3 passes mock_store."""
    return (FACTORIES[-1] if FACTORIES else default)()


@contextlib.contextmanager
def selected(factory: Factory) -> Iterator[None]:
    FACTORIES.append(factory)
    try:
        yield
    finally:
        FACTORIES.pop()
