"""Random damage on three brokers under load, which one scrub must heal."""
import os
import random
import threading

from batches import Batch, batch, record, split
from damage import filled, flip_at, folder, log_dirs, now_ms, repair, stored, value, values
from dohle import check_dohle
from nodes import wait_for

PLACES = 20
PAGE = 4096


class Writer(threading.Thread):
    """An idempotent producer, so that a retry after a handover adds no record."""

    def __init__(self, partitions, count):
        super().__init__()
        self.partitions, self.first, self.count, self.stopping = partitions, count, count, threading.Event()

    def run(self):
        while not self.stopping.is_set():
            for partition in self.partitions:
                data = batch([record(value(self.count))], first_ms=now_ms(), pid=7, producer_epoch=0, sequence=self.count - self.first)
                wait_for("a write", lambda p=partition, data=data: p.try_produce(p.cluster.leader(p.name).id, data)["ErrorCode"] == 0)
            self.count += 1


def batches_in(data, start, end):
    """The offsets of the batches that have any of these bytes."""
    offsets, position = set(), 0
    for each in split(data):
        if position < end and start < position + len(each):
            offsets.add(Batch(each).first)
        position += len(each)
    return offsets


def damage(files, hit, node, chance):
    """Flips a bit, often in a header, or zeroes a page. `hit` has the nodes on which each batch is damaged."""
    path, data = chance.choice(files)
    start = chance.randrange(len(data))
    if path.suffix != ".log":
        flip_at(path, start, 1 << chance.randrange(8))
        return True
    kind = chance.choice(("bit", "header", "page"))
    if kind == "header":
        size = len(next(split(data)))
        start = start // size * size + chance.randrange(23)
    start, end = (start // PAGE * PAGE, min(start // PAGE * PAGE + PAGE, len(data))) if kind == "page" else (start, start + 1)
    keys = [(path.parent.name, offset) for offset in batches_in(data, start, end)]
    if any(len(hit.get(key, set()) | {node}) == 3 for key in keys):
        return False
    for key in keys:
        hit.setdefault(key, set()).add(node)
    if kind == "page":
        with open(path, "r+b", buffering=0) as file:
            os.pwrite(file.fileno(), bytes(end - start), start)
    else:
        flip_at(path, start, 1 << chance.randrange(8))
    return True


def one_scrub_heals_random_damage(cluster, seed, count=200):
    chance = random.Random(seed)
    partitions = [filled(cluster, f"load-{seed}-{first}", [first, first % 3 + 1, (first + 1) % 3 + 1], count) for first in (1, 2, 3)]
    files = {}
    for node in (1, 2, 3):
        directories = [folder(partition, node) for partition in partitions]
        paths = [path for directory in directories for path in sorted(directory.glob("*.log"))]
        closed = [path for path in paths if int(path.stem) < count - 40]
        others = [path.with_suffix(suffix) for path in closed[::3] for suffix in (".index", ".timeindex")]
        wait_for("the indexes", lambda others=others: all(path.exists() and path.stat().st_size for path in others))
        files[node] = [(path, path.read_bytes()) for path in paths * 3 + others]
    writer, hit = Writer(partitions, count), {}
    writer.start()
    try:
        for node in (1, 2, 3):
            places = 0
            while places < PLACES:
                places += damage(files[node], hit, node, chance)
        repair(cluster, "--scrub")
    finally:
        writer.stopping.set()
        writer.join()
    for partition in partitions:
        wait_for(f"{partition.name} to be identical", lambda p=partition: len({stored(p, node) for node in (1, 2, 3)}) == 1)
        assert values(cluster, partition.name) == [value(offset) for offset in range(writer.count)]
        for node in cluster.brokers:
            check_dohle("log", "check", folder(partition, node.id))
    assert not [path for node in cluster.brokers for directory in log_dirs(node) for path in directory.glob(f"load-{seed}-*-stray")]
    return partitions
