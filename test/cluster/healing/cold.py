"""Damage that a broker meets in the middle of a large response, while it reads the records from its disk."""
import os
import shutil
import struct

from batches import batch
from certificates import as_options
from damage import append, await_bytes, folder, locate, now_ms, stored
from dohle import Skip
from fixture import CA, SERVER, tls_cluster
from nodes import Cluster
from replicas import Partition

DOCUMENTS = [(b"document %03d " % number).ljust(20000, b".") for number in range(200)]
VICTIM = 121  # The last offset of the damaged batch.


def lose_a_sector(file, position):
    os.pwrite(file, bytes(4096), (position // 4096 + 2) * 4096)


def raise_the_base_offset(file, position):
    os.pwrite(file, struct.pack(">q", VICTIM + 15), position)


def change_the_leader_epoch(file, position):
    os.pwrite(file, struct.pack(">i", 9), position + 12)


def filled_with_documents(cluster, name, replicas):
    partition = Partition(cluster, name, replicas)
    append(partition, replicas[0], [batch(values=DOCUMENTS[at:at + 2], first_ms=now_ms()) for at in range(0, len(DOCUMENTS), 2)])
    return partition


def damage_on_disk(partition, node, change, *, read_again=False):
    """The node must be stopped. With `read_again`, another program brings the damage into the page cache."""
    path, position = locate(folder(partition, node), VICTIM)
    with open(path, "r+b") as file:
        change(file.fileno(), position)
        os.fsync(file.fileno())
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    if read_again:
        path.read_bytes()


def consume_from_a_damaged_leader(cluster, cases, options=()):
    """librdkafka checks no CRCs by default."""
    if not shutil.which("kcat"):
        raise Skip("needs kcat")
    partitions = {name: filled_with_documents(cluster, name, [1, 2]) for name in cases}
    intact = {name: stored(partition, 1) for name, partition in partitions.items()}
    assert cluster[1].stop() == 0
    for name, (change, read_again) in cases.items():
        damage_on_disk(partitions[name], 1, change, read_again=read_again)
    cluster[1].start()
    cluster.restore_preferred_leaders()
    for name, partition in partitions.items():
        assert cluster.kcat("-C", "-t", name, "-e", "-q", *options).splitlines() == DOCUMENTS, name
        await_bytes(partition, [1], intact[name])


def a_consumer_gets_no_record_that_the_disk_has_changed():
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 2) as cluster:
        cluster.start()
        consume_from_a_damaged_leader(cluster, {"sector": (lose_a_sector, False), "offset": (raise_the_base_offset, False),
                                                "sector-cached": (lose_a_sector, True), "offset-cached": (raise_the_base_offset, True)})


def a_consumer_with_tls_gets_no_record_that_the_disk_has_changed():
    with tls_cluster({}, controllers=["dohle"], brokers=["dohle"] * 2) as cluster:
        cluster.start()
        consume_from_a_damaged_leader(cluster, {"sector": (lose_a_sector, False)}, as_options(CA.librdkafka(SERVER)))


def a_follower_catches_up_from_a_damaged_leader():
    changes = (lose_a_sector, raise_the_base_offset, change_the_leader_epoch)
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 3) as cluster:
        cluster.start()
        partitions = [filled_with_documents(cluster, change.__name__, [1, 2]) for change in changes]
        intact = [stored(partition, 1) for partition in partitions]
        assert cluster[1].stop() == 0
        for partition, change in zip(partitions, changes, strict=True):
            damage_on_disk(partition, 1, change)
        cluster[1].start()
        cluster.restore_preferred_leaders()
        for partition, expected in zip(partitions, intact, strict=True):
            partition.reassign(3, [1, 2, 3])
            await_bytes(partition, [1, 3], expected)
