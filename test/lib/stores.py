"""What the tests of the object stores and of `dohle tier` share."""
import contextlib
import json
import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from dohle import DOHLE, ROOT, Node, free_port
from nodes import wait_for
from s3_mock import BUCKET, KEY_ID, SECRET, S3Mock
from tiering import LOCAL_START, TIERED, Broker, Partition

GOLDEN = ROOT / "test/golden/tiered"
URL = f"s3://{BUCKET}/a b+ü=&"  # Characters that a path and a query must encode.
STATIC_KEY = {"AWS_ACCESS_KEY_ID": KEY_ID, "AWS_SECRET_ACCESS_KEY": SECRET}
ALL_REMOTE = TIERED | {"local.retention.bytes": 0}  # Even the active segment is rolled and copied.
QUICK = {"remote.log.manager.task.interval.ms": 100, "log.retention.check.interval.ms": 50, "log.initial.task.delay.ms": 0,
         "rlmm.config.remote.log.metadata.topic.num.partitions": 2}

# No test may use the credentials, endpoints or proxies of the machine.
WORK = tempfile.TemporaryDirectory(prefix="dohle-stores-")
for name in [name for name in os.environ if name.startswith("AWS_") or name.lower().endswith("_proxy")]:
    del os.environ[name]
os.environ["HOME"] = WORK.name


def new_directory() -> Path:
    return Path(tempfile.mkdtemp(dir=WORK.name))


def new_file(text: str) -> Path:
    path = new_directory() / "file"
    path.write_text(text)
    return path


def properties(settings: dict[str, Any]) -> Path:
    return new_file("".join(f"{name}={value}\n" for name, value in settings.items()))


@contextlib.contextmanager
def environment(variables: dict[str, Any]) -> Iterator[None]:
    before = dict(os.environ)
    os.environ.update({name: str(value) for name, value in variables.items()})
    try:
        yield
    finally:
        os.environ.clear()
        os.environ.update(before)


@contextlib.contextmanager
def mocked(variables: dict[str, Any] = STATIC_KEY, **options: Any) -> Iterator[S3Mock]:
    with S3Mock(**options) as s3, environment(s3.environment() | variables):
        yield s3


def dohle(*arguments: object, code: int = 0) -> subprocess.CompletedProcess[str]:
    done = subprocess.run([DOHLE, *map(str, arguments)], capture_output=True, text=True, stdin=subprocess.DEVNULL, timeout=600)
    assert done.returncode == code, (arguments, done.returncode, done.stdout, done.stderr)
    return done


def doctor(settings: dict[str, Any] | None = None, code: int = 0) -> Any:
    config = properties({"dohle.tier.url": URL} | (settings or {}))
    return json.loads(dohle("doctor", "--config", config, "--json", "--timeout", 120, code=code).stdout)


def check(node: Node, *options: object, code: int = 0) -> Any:
    return json.loads(dohle("tier", "check", "-b", node.address, "--timeout", 120, "--json", *options, code=code).stdout)


def findings(report: Any) -> list[tuple[str, str]]:
    return sorted((finding["kind"], finding["key"]) for finding in report["findings"])


def golden_objects() -> dict[str, bytes]:
    return {str(path.relative_to(GOLDEN / "bucket")): path.read_bytes() for path in (GOLDEN / "bucket").rglob("*") if path.is_file()}


def golden_records(topic: str, *outcomes: str) -> list[str]:
    """Lines of offset, timestamp, key and value."""
    rows = [line.split("\t") for line in (GOLDEN / "records.txt").read_text().splitlines()]
    return [" ".join([row[2], row[4], *row[6:]]) for row in rows if row[0] == topic and row[5] in outcomes]


def consume(node: Node, topic: str, isolation: str = "read_committed") -> list[str]:
    return node.kcat("-C", "-t", topic, "-e", "-X", f"isolation.level={isolation}", "-X", "fetch.wait.max.ms=10",
                     "-X", "check.crcs=true", "-f", "%o %T %k %s\n").decode().splitlines()


def golden_node(store: dict[str, Any]) -> Node:
    """Kafka's data directory, with `store` in place of the settings of its directory back end."""
    node = Node()
    shutil.copytree(GOLDEN / "data", node.directory, dirs_exist_ok=True)
    lines = (GOLDEN / "server.properties").read_text().replace("61601", str(node.port)).replace("61602", str(free_port())).splitlines()
    node.settings |= dict(line.split("=", 1) for line in lines if not line.startswith(("#", "rsm.config.storage."))) | store
    node.settings["log.dirs"] = node.directory
    return node


def tiered_node(url: str, shards: int = 1) -> Node:
    return Node({"dohle.tier.url": url, "dohle.shards": shards, "dohle.http.listener": f"127.0.0.1:{free_port()}", **QUICK})


def partition_of(node: Node, topic: str = "t", index: int = 0) -> Partition:
    return Partition(Broker(node.port, node.settings["dohle.http.listener"]), topic, index)


def copy_a_large_segment(node: Node) -> None:
    """Produces a segment of several parts, and reads it after its local copy is gone."""
    partition = partition_of(node, "large")
    partition.broker.create("large", {"remote.storage.enable": "true", "segment.bytes": 12 << 20, "local.retention.bytes": 1})
    data = b"".join(b"%099d\n" % number for number in range(120000))
    node.kcat("-P", "-t", "large", data=data, seconds=600)
    wait_for("the first segment to be remote", lambda: partition.offset(LOCAL_START) > 50000, 600)
    assert node.kcat("-C", "-t", "large", "-e", seconds=600) == data
