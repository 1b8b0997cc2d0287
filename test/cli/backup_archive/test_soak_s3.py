"""An archive in a real S3 server is continued, damaged, pruned, and restored to a cluster with TLS, logins and ACLs."""
import random
import subprocess

import handmade
import pytest
from secured import PASSWORD, Secured, acl
from support import SMALL, Producer, accepted, backup, commit, committed, dohle, listed, log, moment, offset, running, write

# isort: split
import tier_stores
import topic_calls
from certificates import Authority, as_options
from dohle import DEADLINE_SECONDS, SEED, Node, until
from registry_client import EAGER_COMPACTION, QUICK_CLEANER
from topic_client import create, delete

PARTITIONS = {"events": 3, "orders": 2, "table": 1, "expiring": 1, "recreated": 1}
TABLE = {**EAGER_COMPACTION, "delete.retention.ms": 86400000}
TURNS = 25  # Enough for a renewal.
OLD_POINTS = 1100  # More than a page of a listing.


def records_of(connection, prefix=""):
    """All that a read_committed consumer gets, by topic. Of the compacted topic, only the live record of each key counts."""
    found = {}
    for topic in PARTITIONS:
        command = ["kcat", *connection, "-Ceq", "-t", prefix + topic, "-f", "%k %S %p %o %T %h %s\n", "-Xcheck.crcs=true", "-Xfetch.wait.max.ms=10"]
        rows = [line.split(b" ", 2) for line in subprocess.check_output(command, timeout=DEADLINE_SECONDS).splitlines()]
        if topic == "table":
            rows = [row for row in {row[0]: row for row in rows}.values() if row[1] != b"-1"]
        assert rows, topic
        found[topic] = sorted(rows)
    return found


class History:
    """A source with its applications, and its archive."""

    def __init__(self, node, store):
        self.node, self.store, self.random = node, store, random.Random(SEED)
        self.archive = (f"s3://{store.bucket}/prod", "--s3-endpoint", store.endpoint)
        self.expected = {}  # The records of some restore points, by number.
        for topic, count in PARTITIONS.items():
            create(node, topic, count, TABLE if topic == "table" else {})
        self.producer = Producer(node, "payments")
        self.producer.write("orders", b"first", (0, 1))
        self.producer.end(True)
        self.producer.write("orders", b"open", (0, 1))
        write(node, "table", b"never overwritten", key=b"quiet")
        data = b"".join(self.value(10000) + b"\n" for _ in range(2000))
        node.kcat("-P", "-t", "events", "-p", "2", "-z", "zstd", "-H", "origin=soak", data=data)

    def value(self, size):
        return self.random.randbytes(size // 2).hex().encode()

    def change(self):
        """Leaves a transaction open."""
        node, rng = self.node, self.random
        self.producer.end(rng.random() < 0.7)
        self.producer.write("orders", self.value(100), (0, 1))
        write(node, "events", self.value(100), self.value(2000), partition=rng.randrange(2))
        commit(node, "readers", "events", offset(node, "events"))
        write(node, "table", self.value(20000) if rng.random() < 0.8 else None, key=b"%d" % rng.randrange(5))
        last = write(node, "expiring", self.value(20000))
        if rng.random() < 0.2:
            accepted(node, *topic_calls.delete_records("expiring", [0], last))
        if rng.random() < 0.1:
            delete(node, "recreated")
            create(node, "recreated")
        write(node, "recreated", self.value(10))

    def back_up(self):
        return backup(self.archive[0], self.node, *self.archive[1:])

    def prune(self, before):
        dohle("backup", "prune", *self.archive, "--before", before, "--yes")

    def remember(self, point):
        self.expected[point["point"]] = records_of(("-b", self.node.address))
        return point

    def keys(self, folder):
        return sorted(key for key in self.store.keys() if key.startswith(f"prod/{folder}"))


def begin_the_archive(history, directory):
    """Returns its last restore point with new records."""
    for _ in range(TURNS):
        history.change()
        point = history.back_up()
    latest = history.keys("manifests/")[-1]
    handmade.put(directory, latest, history.store.read(latest))
    handmade.add_idle_points(directory / "prod", OLD_POINTS)
    history.store.write_tree(directory)
    until(lambda: moment() > point["timeMs"] + OLD_POINTS)
    return history.remember(point)


def continue_the_archive(history):
    before, points = {key: history.store.read(key) for key in history.keys("data/")}, []
    for _ in range(TURNS):
        history.change()
        points.append(history.back_up())
    history.remember(points[-1])
    assert points[0]["point"] > OLD_POINTS and any(point["renewedPartitions"] for point in points) and history.keys("latest/")
    assert sum(point["addedBytes"] for point in points) < sum(map(len, before.values())), "the large partition is not copied again"
    assert all(history.store.read(key) == data for key, data in before.items())


def survive_failures(history):
    create_command = ("backup", "create", *history.archive, "-b", history.node.address)
    history.change()
    with history.store.hung("PUT .*manifests/") as reached, running(*create_command):
        assert reached.wait(DEADLINE_SECONDS)
    with history.store.hung("DELETE .*manifests/") as reached, running("backup", "prune", *history.archive, "--before", "now", "--yes"):
        assert reached.wait(DEADLINE_SECONDS)
    dohle("backup", "verify", *history.archive)
    with running(*create_command, "--follow", "--interval", 1) as process:
        for _ in range(5):
            history.change()
            assert any(line.startswith("restore point") for line in process.stdout)
            history.prune("now")
        process.terminate()
        output = process.communicate(timeout=DEADLINE_SECONDS)[0]
        assert process.returncode == 0 and "damaged" not in output, output
    history.store.write(max(history.keys("data/"), key=lambda key: len(history.store.read(key))), b"")
    assert "the next backup copies" in dohle("backup", "verify", *history.archive, status=1)
    assert "is damaged" in history.back_up()["warnings"]


@pytest.fixture
def secured(tmp_path):
    """A cluster of three nodes, and the options for a user who has only the permissions that a restore needs."""
    authority = Authority(tmp_path)
    protocols = {"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENTS:SASL_SSL,OPERATORS:SASL_SSL"}
    with Secured(settings=SMALL | protocols | authority.issue("/CN=broker").keystore(), combined=["dohle"] * 3) as cluster:
        cluster.start().grant(*(acl("alice", each) for each in ("Alter Cluster", "AlterConfigs Cluster", "All Topic *", "Read Group *")))
        cluster.settle()
        login = authority.librdkafka() | {"security.protocol": "SASL_SSL", "sasl.mechanism": "PLAIN", "sasl.username": "alice", "sasl.password": PASSWORD}
        yield cluster, ("-b", f"127.0.0.1:{cluster.brokers[0].sasl_ports[0]}", *as_options(login))


@pytest.mark.parametrize("server", [tier_stores.seaweedfs, tier_stores.minio])
def test_an_archive_is_continued_and_restored(server, secured, tmp_path):
    def restore_and_compare():
        while history.expected:
            number, expected = history.expected.popitem()
            dohle("restore", *history.archive, *connection, "--point", number, "--rename", f"*={number}-*", "--replication-factor", 3, "--yes")
            assert records_of(connection, f"{number}-") == expected

    cluster, connection = secured
    with server() as new_bucket, new_bucket() as store, Node(SMALL | QUICK_CLEANER) as node:
        history = History(node, store)
        oldest = begin_the_archive(history, tmp_path / "idle")
        continue_the_archive(history)
        history.prune(oldest["timeMs"])
        assert listed(*history.archive)[0]["point"] == oldest["point"]
        restore_and_compare()

        survive_failures(history)
        history.change()
        last = history.remember(history.back_up())["point"]
        history.prune("now")
        assert [row["point"] for row in listed(*history.archive)] == [last]
        source_bytes = sum(len(each.body) for topic, count in PARTITIONS.items() for index in range(count) for each in log(node, topic, index))
        assert sum(len(store.read(key)) for key in store.keys()) < 3 * source_bytes
        dohle("backup", "verify", *history.archive)
        restore_and_compare()
        coordinator = cluster[accepted(cluster.brokers[0], "FindCoordinator", 3, {"Key": "readers"})["NodeId"]]
        assert committed(coordinator, "readers", f"{last}-events") == committed(node, "readers", "events")
