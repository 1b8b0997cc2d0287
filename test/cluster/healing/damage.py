"""Damages the files of replicas, and waits for what the brokers do about it."""
import os
import time
from pathlib import Path

from batches import Batch, batch, record, split
from dohle import check_dohle, retry_if_deleted, segment_bytes
from nodes import wait_for
from replicas import Partition, produced

BATCH_BYTES = 1070
PER_SEGMENT = 20
SMALL_SEGMENTS = {"internal.segment.bytes": BATCH_BYTES * PER_SEGMENT}
CORRUPT_MESSAGE, STORAGE_ERROR = 2, 56

# Bytes of a batch.
BASE_OFFSET, LENGTH, EPOCH, MAGIC, CRC, VALUE = 6, 10, 14, 16, 18, 500
LAST_OFFSET_DELTA = 23  # Its sign.
MAX_TIMESTAMP = 37  # Its lowest bit stands for 35 years.


def value(offset):
    return (b"%06d " % offset).ljust(1000, b".")


def now_ms():
    return int(time.time() * 1000)


def append(partition, leader, batches):
    """Only the last request waits for the followers."""
    partition.produce(leader, batches[0])
    with partition.cluster[leader].connect() as link:
        for data in batches[1:]:
            request = partition.produce_request(data, -1 if data is batches[-1] else 1)
            assert produced(link.ask("Produce", 11, request))["ErrorCode"] == 0


def filled(cluster, name, replicas, count=70, configs=None):
    partition = Partition(cluster, name, replicas, {**SMALL_SEGMENTS, **(configs or {})})
    append(partition, replicas[0], [batch([record(value(offset))], first_ms=now_ms()) for offset in range(count)])
    return partition


def log_dirs(node):
    return [Path(path) for path in str(node.settings.get("log.dirs", node.directory)).split(",")]


def folder(partition, node):
    """A new replica has no directory at first. wait_for() takes that error for false."""
    paths = [path for directory in log_dirs(partition.cluster[node]) for path in directory.glob(f"{partition.name}-0")]
    if not paths:
        raise FileNotFoundError(f"broker {node} has no {partition.name}-0")
    (path,) = paths
    return path


def strays(partition, node):
    return [path for directory in log_dirs(partition.cluster[node]) for path in directory.glob(f"{partition.name}-0.*-stray")]


def stored(partition, node):
    return segment_bytes(folder(partition, node))


@retry_if_deleted
def locate(directory, offset):
    """The segment and the position of the batch with this offset. The batches before it must have their lengths."""
    path = max(path for path in directory.glob("*.log") if int(path.stem) <= offset)
    position = 0
    for data in split(path.read_bytes()):
        if Batch(data).last == offset:
            return path, position
        position += len(data)
    raise AssertionError(f"no batch ends at {offset} in {path}")


def flip_at(path, position, bits=1):
    with open(path, "r+b", buffering=0) as file:
        os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, position)[0] ^ bits]), position)


def flip(partition, node, offset, field=VALUE):
    path, position = locate(folder(partition, node), offset)
    flip_at(path, position + field)


def remove_segment(partition, node, base):
    paths = list(folder(partition, node).glob(f"{base:020}.*"))
    assert paths
    for path in paths:
        path.unlink()


def repair(cluster, *words, status=0):
    return check_dohle("repair", *words, "-b", cluster.bootstrap, "--timeout", 60, status=status).stdout


def values(cluster, topic, *options):
    return check_dohle("consume", topic, *options, "-b", cluster.bootstrap, "--timeout", 60).stdout.encode().splitlines()


def await_bytes(partition, nodes, expected):
    wait_for(f"{partition.name} to be whole on {nodes}", lambda: all(stored(partition, node) == expected for node in nodes))
