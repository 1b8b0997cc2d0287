"""An exactly-once Kafka Streams application and Confluent's serializers, across a restore and across a failover."""
import collections
import contextlib
import functools
import random
import subprocess
import sys
import time

from support import SMALL, backup, contents, dohle, log, mirror, new_archive, offset, restore, running, write

# isort: split
import kafka
from dohle import ROOT, SEED, Skip, until
from registry_client import QUICK_CLEANER, RegistryNode
from topic_client import create, delete, list_offsets

sys.path += [str(ROOT / "test/ecosystem" / name) for name in ("serializers", "clients")]
from agents import Agents
from schemas import FORMATS, RECORD, descriptors, order

STREAMS, LIBS, PARTITIONS = ROOT / "test/ecosystem/streams", ROOT / "build/test-streams/libs", 2
JAVA = ("-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1")


@functools.cache
def classes():
    if reason := kafka.jars(STREAMS / "pom.xml", LIBS):
        raise Skip(reason)
    subprocess.run(["javac", "-nowarn", "-proc:none", "-cp", f"{LIBS}/*", "-d", folder := new_archive(), STREAMS / "CountWords.java"], check=True, timeout=600)
    return folder


@contextlib.contextmanager
def source_of(kind):
    classes()
    if kind == "kafka" and (reason := kafka.available()):
        raise Skip(reason)
    with RegistryNode(SMALL) if kind == "dohle" else kafka.Kafka(settings=SMALL | QUICK_CLEANER, options=JAVA) as source:
        if kind == "kafka":
            source.format()
            source.start()
        add_topic(source, "lines", PARTITIONS)
        add_topic(source, "counts", PARTITIONS, {"cleanup.policy": "compact", "segment.ms": 500, "min.cleanable.dirty.ratio": 0})
        yield source


def add_topic(server, topic, partitions=1, configs=None):
    create(server, topic, partitions, configs or {})
    until(lambda: all(error == 0 for error, _ in list_offsets(server, topic, range(partitions))), f"a leader of {topic}")


class Words:
    """The application's input, and the counts that it must arrive at. They are wrong if its group or its changelog is off by one record."""

    def __init__(self):
        self.rng, self.expected = random.Random(SEED), collections.Counter()

    def write(self, server):
        for partition in range(PARTITIONS):
            words = [f"word{self.rng.randrange(20)}" for _ in range(50)]
            self.expected.update(words)
            write(server, "lines", *(word.encode() for word in words), partition=partition)

    def settle(self, server):
        def counts():
            time.sleep(0.3)
            lines = subprocess.check_output(["kcat", "-b", server.address, "-Ceq", "-t", "counts", "-s", "value=>q", "-f", "%k %s\n"], text=True, timeout=120)
            return {word: int(count) for word, count in map(str.split, lines.splitlines())}
        until(lambda: counts() == self.expected, lambda: f"the counts {self.expected}, not {counts()}", 180)

    @contextlib.contextmanager
    def application(self, server):
        """Starts without local state, and counts new words first."""
        command = ["java", *JAVA, "-cp", f"{LIBS}/*:{classes()}", "CountWords", server.address, new_archive(), "processing.guarantee=exactly_once_v2"]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
            try:
                self.write(server)
                self.settle(server)
                yield process
                process.terminate()
                process.wait(120)
            finally:
                process.kill()


def serializer(agents, node, kind, **request):
    return agents.ask("confluent-python", {"url": f"http://127.0.0.1:{node.registry.port}", "login": "", "topic": kind, "schema": order(kind, False),
                                           "descriptors": descriptors(False), "record": RECORD, **request})


def write_with_schemas(agents, source):
    """Kafka has no registry, so it gets the records that one has stored."""
    with contextlib.nullcontext(source) if isinstance(source, RegistryNode) else RegistryNode() as node:
        for kind in FORMATS:
            add_topic(source, kind)
            write(source, kind, bytes.fromhex(serializer(agents, node, kind, do="write", mode="register")["value"]))
        if node is not source:
            add_topic(source, "_schemas", 1, {"cleanup.policy": "compact"})
            for _, key, value in sorted(records(node, "_schemas")):
                write(source, "_schemas", value, key=key)


def check_schemas(agents, node):
    for kind in FORMATS:
        ((_, _, value),) = records(node, kind)
        assert serializer(agents, node, kind, do="read", value=value.hex(), headers={}) == {"record": RECORD}
        assert serializer(agents, node, kind, do="write", mode="lookup")["value"] == value.hex()


def records(server, topic, partition=0):
    return {(record.offset, record.key, record.value) for each in log(server, topic, partition) for record in each.records()}


def uncompacted(server):
    return [contents(server, topic, index) for topic in ("lines", "count-words-counted-changelog") for index in range(PARTITIONS)]


def restore_after_a_loss(kind, agents):
    archive, words, points = new_archive(), Words(), 0
    with RegistryNode({**SMALL, "log.cleaner.enable": "false"}) as target:
        with source_of(kind) as source:
            write_with_schemas(agents, source)
            with words.application(source):
                while points < 10 or len(records(source, "counts")) >= offset(source, "counts") // 2:
                    words.write(source)
                    points = backup(archive, source)["point"]
                    assert points < 1000, "the source does not compact"
                words.settle(source)
            backup(archive, source)
            expected, compacted = uncompacted(source), [records(source, "counts", index) for index in range(PARTITIONS)]
        restore(archive, target)
        assert uncompacted(target) == expected and all(each <= records(target, "counts", index) for index, each in enumerate(compacted))
        check_schemas(agents, target)
        with words.application(target):
            pass


def restore_to_a_minute_before_a_deletion(kind, _):
    archive = new_archive()
    with source_of(kind) as source, RegistryNode(SMALL) as other, running("backup", "create", archive, "-b", source.address, "--follow", "--interval", 7) as process:
        assert any(line.startswith("restore point ") for line in process.stdout)
        for _ in range(70):
            write(source, "lines", b"v")
            time.sleep(1)
        before, moment = contents(source, "lines"), int(time.time() * 1000) - 60000
        delete(source, "lines")
        assert any("topics 1," in line for line in process.stdout)
        target = source if kind == "dohle" else other
        restore(archive, target, "--topic", "lines", "--at", moment)
        assert [] != contents(target, "lines") == [each for each in before if each[3] <= moment]


def fail_over(kind, agents):
    """Only a Dohle cluster can be mirrored to, so only that one also gets the application back."""
    archive, words = new_archive(), Words()
    with source_of(kind) as prod, RegistryNode(SMALL) as standby:
        write_with_schemas(agents, prod)
        with words.application(prod) as application:
            with running("mirror", "run", "--from", prod.address, "-b", standby.address, "--interval", 3600) as process:
                assert any(line.startswith("mirrored: ") for line in process.stdout)
                for _ in range(3):
                    words.write(prod)
                    words.settle(standby)
            for _ in range(2):  # The first waits for the last commit, and the second has its group offsets.
                mirror("run", prod, standby, "--once")
            mirrored = words.expected.copy()
            words.write(prod)
            words.settle(prod)
            diverged, words.expected = contents(prod, "lines"), mirrored
            application.kill()
            prod.kill()
        dohle("mirror", "promote", "--without-source", "-b", standby.address, "--yes")
        check_schemas(agents, standby)
        with words.application(standby):
            if kind == "kafka":
                return
            prod.start()
            assert "lines: diverged" in mirror("demote", standby, prod, "--set-aside", archive, "--yes")
            assert contents(prod, "lines") == diverged[:-1]
            with running("mirror", "run", "--from", standby.address, "-b", prod.address):
                words.write(standby)
                words.settle(prod)
        until(lambda: "has members" not in mirror("run", standby, prod, "--once"), "the killed application's session to expire")
        mirror("promote", standby, prod, "--yes")
        assert uncompacted(prod) == uncompacted(standby)
        check_schemas(agents, prod)
        with words.application(prod):
            restore(archive, prod, "--rename", "*=diverged.*", "--skip", "groups")
        assert contents(prod, "diverged.lines") == diverged


def cases():
    for test in (restore_after_a_loss, restore_to_a_minute_before_a_deletion, fail_over):
        for kind in ("dohle", "kafka"):
            def case(test=test, kind=kind):
                with Agents("/etc/ssl/certs/ca-certificates.crt") as agents:
                    test(kind, agents)
            case.__name__ = f"{test.__name__}[{kind}]"
            yield case
