"""Runs `dohle top`, reads a broker's report, and makes load."""
import collections
import contextlib
import io
import json
import queue
import struct
import subprocess
import sys
import threading
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "lib"))
import kmsg
import topic_calls
from batches import batch
from dohle import DEADLINE_SECONDS, DOHLE, check_dohle

TAG = 10006  # schema/tagged_fields.json has the format.
COUNTERS = ("bytes in", "records in", "bytes out", "records out", "requests", "cpu", "throttle")


def records(count, size):
    return batch(values=[bytes(size)] * count, first_ms=int(time.time() * 1000))


def top(address, *options, status=0):
    return json.loads(check_dohle("top", "-b", address, "--json", "--count", 1, "--interval", 1, "--timeout", 60, *options, status=status).stdout)


@contextlib.contextmanager
def watching(address, *options):
    """Yields a function that waits for a sample that meets a condition."""
    command = [DOHLE, "top", "-b", address, "--json", "--interval", "1", *map(str, options)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
        lines = queue.Queue()
        reader = threading.Thread(target=lambda: [lines.put(line) for line in process.stdout])
        reader.start()

        def until(condition):
            deadline, sample = time.monotonic() + DEADLINE_SECONDS, None
            while time.monotonic() < deadline and process.poll() is None:
                with contextlib.suppress(queue.Empty):
                    if condition(sample := json.loads(lines.get(timeout=1))):
                        return sample
            raise AssertionError(f"status {process.poll()}; the last sample was {sample}")
        try:
            yield until
        finally:
            process.kill()
            reader.join()


def report_rows(connection, topic=""):
    """(kind, number, texts, counters) of each row."""
    request = kmsg.request_bytes("DescribeCluster", 0, {}, client="reader")[:-1] + b"\1" + kmsg.uvarint(TAG) + kmsg.uvarint(len(topic)) + topic.encode()
    connection.socket.sendall(struct.pack(">i", len(request)) + request)
    response = connection.exactly(struct.unpack(">i", connection.exactly(4))[0])
    data = io.BytesIO(response.partition(b"\1" + kmsg.uvarint(TAG))[2])
    assert kmsg.read_uvarint(data.read) > 0
    while kind := data.read(1):
        row = io.BytesIO(data.read(struct.unpack(">H", data.read(2))[0]))
        _, number = kmsg.read_uvarint(row.read), kmsg.read_uvarint(row.read)
        counters = [kmsg.read_uvarint(row.read) for _ in range(row.read(1)[0])]
        yield kind[0], number, [row.read(row.read(1)[0]).decode(errors="replace") for _ in range(3)], dict(zip(COUNTERS, counters, strict=True))


def report(connection):
    """The counters of all shards by "total", (topic, partition) and (user, client id, address)."""
    sums = collections.defaultdict(collections.Counter)
    for kind, number, texts, counters in report_rows(connection):
        if kind > 0:
            sums[{1: "total", 2: (texts[0], number), 3: tuple(texts)}[kind]].update(counters)
    return dict(sums)


def topic_clients(connection, topic):
    """The counters of all shards by client id, or None if the broker does not count the topic's clients."""
    rows = list(report_rows(connection, topic))
    sums = collections.defaultdict(collections.Counter)
    for kind, _, texts, counters in rows:
        if kind == 5:
            sums[texts[1]].update(counters)
    return dict(sums) if sums or any(row[0] == 4 for row in rows) else None


@contextlib.contextmanager
def repeating(action, pause=0.02):
    stop = threading.Event()

    def run():
        while not stop.wait(pause):
            action()
    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


def send(connection, client, topic, batches, **options):
    connection.client = client
    assert topic_calls.errors_of(connection.ask(*topic_calls.produce(topic, batches, **options))) <= {0}
