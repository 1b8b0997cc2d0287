"""Situations in which other backup and mirror tools have lost data. Each runs with a backup and a mirror, under seeded kills and store failures."""
import contextlib
import json
import random
import shutil
import socket
import socketserver
import struct
import threading
import time

from kills import SETTINGS
from support import SMALL, accepted, backup, commit, committed, contents, dohle, log, new_archive, offset, restore, running, write

# isort: split
import batches
import topic_calls
from dohle import Node, until
from nodes import Cluster, wait_for
from registry_client import EAGER_COMPACTION, QUICK_CLEANER
from s3_mock import S3Mock
from topic_client import create, delete, produce_errors

KEEP = ("--topic-config", "cleanup.policy=delete", "--topic-config", "retention.ms=-1")
OLD_VERSIONS = {1: 10, 2: 4, 3: 7, 9: 5, 10: 2, 16: 2, 23: 2, 29: 1, 32: 2, 35: 1}  # By API key, as in Kafka 2.1. It has no key above 42.


class Trial:
    """One topic of a single source node, with its archive and its mirror in a replicated cluster."""

    def __init__(self, rng, topic, source, target, store):
        self.rng, self.topic, self.source, self.target, self.store = rng, topic, source, target, store
        self.archive = (f"s3://bucket/{topic}", "--s3-endpoint", store.url)
        self.backup = ("backup", "create", *self.archive, "-b", source.address)
        self.mirror = ("mirror", "run", "--from", source.address, "-b", target.bootstrap, "-t", topic, "--replication-factor", 2)

    def write(self):
        """Returns the new end offset."""
        for _ in range(self.rng.randrange(2, 6)):
            write(self.source, self.topic, *(self.rng.randbytes(20) for _ in range(self.rng.randrange(1, 4))))
        return offset(self.source, self.topic)

    def leader(self):
        return wait_for("a leader", lambda: self.target.leader(self.topic))

    def kill_leader(self):
        leader = self.leader()
        leader.kill()
        wait_for("another leader", lambda: self.leader() is not leader)
        leader.start()
        self.target.wait_in_sync()

    def copy(self, status=0):
        """Runs each command after an attempt that is killed. Returns the outputs of the backups, and of the mirrors."""
        outputs = []
        if self.rng.random() < 0.3:
            self.source.kill()
            self.source.start()
        for command, expected in ((self.backup, 0), ((*self.mirror, "--once"), status)):
            self.store.inject(self.rng.choice(["PutObject", "GetObject", "ListObjects"]), self.rng.choice(["503", "reset"]))
            with running(*command) as process:
                time.sleep(self.rng.random() ** 2 * 0.15)
                process.kill()
                outputs.append(process.stdout.read() + dohle(*command, status=expected))
        return outputs

    def mirrored_offset(self):
        return wait_for("the group", lambda: [each["CommittedOffset"] for each in self.target.leader("__consumer_offsets").request(
            "OffsetFetch", 7, {"GroupId": "g", "Topics": [{"Name": self.topic, "PartitionIndexes": [0]}]})["Topics"][0]["Partitions"]])[0]

    def check(self, read=contents):
        """Both copies have the source's records, log start and group offset, and the next run copies nothing."""
        end = self.write()
        commit(self.source, "g", self.topic, end - 1)
        self.copy()
        assert "new records 0 " in dohle(*self.mirror, "--once") and backup(self.archive[0], self.source, *self.archive[1:])["addedRecords"] == 0
        dohle("backup", "verify", *self.archive)
        with Node(SMALL) as restored:
            restore(self.archive[0], restored, *self.archive[1:], *KEEP)
            expected, *copies = ((read(node, self.topic), offset(node, self.topic, 0, -2)) for node in (self.source, self.leader(), restored))
            assert copies == [expected] * 2 and committed(restored, "g", self.topic) == self.mirrored_offset() == end - 1

    def expect_stop(self, words):
        """The mirror stops and keeps its records, until its topic is deleted."""
        before = contents(self.leader(), self.topic)
        assert words in self.copy(status=1)[1] and contents(self.leader(), self.topic) == before
        dohle("topic", "delete", self.topic, "-b", self.target.bootstrap)
        for node in self.target.brokers:
            wait_for("the deletion", lambda node=node: all(each["Topic"] != self.topic for each in self.target.partitions(node=node)))


def a_trim_after_a_leader_change(trial):
    with running(*trial.mirror, "--interval", 1):
        start = trial.rng.randrange(1, trial.write())
        trial.kill_leader()
        trial.write()
        accepted(trial.source, *topic_calls.delete_records(trial.topic, [0], start))
        until(lambda: offset(trial.leader(), trial.topic, 0, -2) >= start, "the log start offset")
    trial.check()


def a_truncation_under_a_running_mirror(trial):
    source, earlier = trial.source, new_archive()
    assert source.stop() == 0
    shutil.copytree(source.directory, earlier, ignore=shutil.ignore_patterns("*ballast*", "*.sock"))
    source.start()
    end = trial.write()
    trial.copy()
    with running(*trial.mirror, "--interval", 1) as process:
        assert any(line.startswith("mirrored: ") for line in process.stdout)
        source.kill()
        shutil.rmtree(source.directory)
        shutil.move(earlier, source.directory)
        source.start()
        until(lambda: trial.write() > end)
        assert any(f"{trial.topic}-0 has stopped" in line for line in process.stdout)
    assert offset(trial.leader(), trial.topic) == end
    trial.expect_stop("was truncated")
    trial.check()


class OldVersions(socketserver.BaseRequestHandler):
    """A proxy that offers only OLD_VERSIONS, and notes the API and version of each request."""

    def handle(self):
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.server.broker_port)) as broker:
            while len(request := self.frame(self.request)) >= 8:
                self.server.seen.add(struct.unpack_from(">hh", request, 4))
                broker.sendall(request)
                if not (response := self.frame(broker)):
                    return
                for at in range(11, 11 + 7 * (response[10] - 1), 7) if request[5] == 18 else ():
                    key, _, highest = struct.unpack_from(">hhh", response, at)
                    struct.pack_into(">h", response, at + 4, -1 if key > 42 else OLD_VERSIONS.get(key, highest))
                self.request.sendall(response)

    @staticmethod
    def frame(connection):
        size = connection.recv(4, socket.MSG_WAITALL)
        return bytearray(size and size + connection.recv(int.from_bytes(size, "big"), socket.MSG_WAITALL))


def a_source_with_old_api_versions(trial):
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), OldVersions) as proxy:
        address = f"127.0.0.1:{proxy.server_address[1]}"
        with Node({**SMALL, "advertised.listeners": f"PLAINTEXT://{address}"}) as old:
            proxy.daemon_threads, proxy.broker_port, proxy.seen, old.address = True, old.port, set(), address
            threading.Thread(target=proxy.serve_forever, daemon=True).start()
            try:
                create(old, "old")
                trial = Trial(trial.rng, "old", old, trial.target, trial.store)
                trial.check()
                with running(*trial.mirror, "--interval", 3600) as process:
                    assert any(line.startswith("mirrored: ") for line in process.stdout)
                    end = trial.write()
                    until(lambda: offset(trial.leader(), "old") == end, "the new records")
            finally:
                proxy.shutdown()
    assert (9, 5) in proxy.seen and all(key == 18 or version <= OLD_VERSIONS[key] for key, version in proxy.seen), proxy.seen


def an_outage_longer_than_all_retries(trial):
    options = ("--interval", 1, "--retry-for", 2)
    with running(*trial.mirror, *options) as mirror, running(*trial.backup, "--follow", *options) as follower:
        for process in (mirror, follower):
            assert any(line.startswith("not copied: ") for line in process.stdout)
        trial.source.kill()
        for process in (mirror, follower):
            assert any(line.startswith("dohle ") for line in process.stdout)
        trial.source.start()
        commit(trial.source, "g", trial.topic, end := trial.write())
        until(lambda: trial.mirrored_offset() == end, "the group's offset")
        assert any("groups 1" in line for line in follower.stdout)
    trial.check()


def a_recreated_topic(trial):
    end = offset(trial.source, trial.topic)
    delete(trial.source, trial.topic)
    create(trial.source, trial.topic)
    until(lambda: trial.write() > end)
    trial.expect_stop("was recreated")
    trial.check()


def a_missed_tombstone_and_a_batch_without_its_last_record(trial):
    def table(node, topic):
        return {record.key: record.offset for each in log(node, topic) for record in each.records()}
    source, topic = trial.source, trial.topic
    trial.mirror += KEEP
    write(source, topic, b"v", key=b"gone")
    trial.copy()
    write(source, topic, None, key=b"gone")
    assert produce_errors(source, topic, batches.batch([batches.record(key=b"head"), batches.record(key=b"k", offset=1)])) == [0]
    dohle("topic", "alter", topic, *(f"--config={name}={value}" for name, value in EAGER_COMPACTION.items()), "--yes", "-b", source.address)
    until(lambda: trial.write() and b"gone" not in table(source, topic) and log(source, topic)[0].count == 1, "compaction")
    source.settings["log.cleaner.enable"] = "false"
    assert source.stop() == 0
    source.start()
    trial.expect_stop("delete.retention.ms")
    dohle("topic", "alter", topic, "--unset", "delete.retention.ms", "-b", source.address)
    trial.check(table)


def retention_passes_the_last_copied_offset(trial):
    start, end = offset(trial.source, trial.topic), trial.write()
    accepted(trial.source, *topic_calls.delete_records(trial.topic, [0], end))
    assert all(f"offsets {start} to {end - 1} of {trial.topic}-0 are missing" in output for output in trial.copy())
    assert sum(len(json.loads(line)["missing"]) for line in dohle("backup", "list", *trial.archive, "--json").splitlines()) == 1
    trial.check()


def timestamps_far_apart_in_one_batch(trial):
    span = trial.rng.randrange(25, 400) * 86400000
    assert produce_errors(trial.source, trial.topic, batches.batch([batches.record(), batches.record(offset=1, ms=span)], max_ms=1700000000000 + span)) == [0]
    trial.check()


def soak(seed):
    def case():
        rng = random.Random(seed)
        situations = [a_trim_after_a_leader_change, a_truncation_under_a_running_mirror, a_source_with_old_api_versions, an_outage_longer_than_all_retries,
                      a_recreated_topic, a_missed_tombstone_and_a_batch_without_its_last_record, retention_passes_the_last_copied_offset,
                      timestamps_far_apart_in_one_batch]
        rng.shuffle(situations)
        settings = {**SMALL, **SETTINGS, "offsets.topic.replication.factor": 2, "auto.leader.rebalance.enable": "false"}
        with Cluster(controllers=["dohle"], brokers=["dohle"] * 2, settings=settings) as target, S3Mock() as store:
            target.start()
            for situation in situations:
                with Node({**SMALL, **QUICK_CLEANER}) as source:
                    trial = Trial(rng, situation.__name__, source, target, store)
                    create(source, trial.topic, 1, {"retention.ms": -1})
                    trial.write()
                    trial.copy()
                    if rng.random() < 0.2:
                        trial.kill_leader()
                    situation(trial)
    case.__name__ = f"known_bugs[{seed}]"
    return case
