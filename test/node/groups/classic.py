"""Classic groups with real clients: Kafka's Java consumer (range, cooperative-sticky, static members), ConsoleConsumer, kafkajs,
@platformatic/kafka, ConsumerGroupCommand; an Apache Kafka broker that goes on with our groups, and we with its."""
import contextlib
import functools
import os
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[1] / "lib"))
sys.path.insert(0, str(HERE.parents[1] / "ecosystem/clients"))
import clients  # noqa: E402
import consumer_protocol  # noqa: E402
import kafka  # noqa: E402
from dohle import DEADLINE_SECONDS, Node  # noqa: E402
from nodes import wait_for  # noqa: E402

QUICK = {"offsets.topic.num.partitions": "2", "group.initial.rebalance.delay.ms": "100", "num.partitions": "2"}


def java_consumer(suite):
    consumer_protocol.compile_java()
    consumer_protocol.compile_java("ClassicProtocol")
    with Node(QUICK) as node:
        done = subprocess.run(consumer_protocol.command(node.address, name="ClassicProtocol"), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=200)
    lines = [line.split(" ", 2) for line in done.stdout.splitlines() if line.startswith(("ok ", "FAIL "))]
    if len(lines) != 3:
        raise RuntimeError(done.stdout + done.stderr[-800:])
    for word, name, rest in lines:
        def test(word=word, rest=rest):
            assert word == "ok", rest
        test.__name__ = "java_classic_" + name
        suite.run(test)


def console(address, group, count):
    """Lines that ConsoleConsumer reads in the group, from where it stands."""
    text = kafka.tool("consumer.ConsoleConsumer", "--bootstrap-server", address, "--topic", "words", "--group", group, "--max-messages",
                      str(count), "--timeout-ms", "100000", "--command-property", "auto.offset.reset=earliest")
    return text.split()


def groups(address, *arguments):
    return kafka.tool("consumer.group.ConsumerGroupCommand", "--bootstrap-server", address, *arguments)


def fill(node, count=10):
    node.kcat("-P", "-t", "words", "-p", "0", data=b"".join(b"w%d\n" % i for i in range(count)))


def test_consumer_group_command():
    with Node(QUICK) as node, contextlib.closing(kafka.Tools()) as tools:
        command = functools.partial(tools, "consumer.group.ConsumerGroupCommand", "--bootstrap-server", node.address)
        fill(node)
        assert console(node.address, "tools", 4) == ["w0", "w1", "w2", "w3"]
        assert command("--list").split() == ["tools"]
        described = command("--describe", "--group", "tools").split("\n")
        row = next(line.split() for line in described if line.startswith("tools") and line.split()[2] == "0")
        assert row[3:6] == ["4", "10", "6"], described
        with subprocess.Popen(["kcat", "-b", node.address, "-G", "tools", "words"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as member:
            state = wait_for("a stable group", lambda: "Stable" in (text := command("--describe", "--group", "tools", "--state")) and text)
            members = command("--describe", "--group", "tools", "--members", "--verbose")
            assert "rdkafka-" in members and "words" in members and " range " in state, (members, state)
            refused = command("--delete", "--group", "tools", check=False)
            assert "GroupNotEmptyException" in refused or "not empty" in refused, refused
            member.terminate()
        command("--reset-offsets", "--group", "tools", "--topic", "words:0", "--to-offset", "7", "--execute")
        assert console(node.address, "tools", 3) == ["w7", "w8", "w9"]
        command("--delete", "--group", "tools")
        assert command("--list").split() == []


def test_kafka_goes_on_with_our_classic_group_and_we_with_its():
    with Node(QUICK) as node:
        fill(node)
        assert console(node.address, "resumed", 4) == ["w0", "w1", "w2", "w3"]
        node.stop()
        with kafka.Kafka(data=node.directory) as broker:
            broker.start()
            assert console(broker.address, "resumed", 3) == ["w4", "w5", "w6"]
            broker.stop()
        node.start()
        assert console(node.address, "resumed", 3) == ["w7", "w8", "w9"]


def reader(library):
    def test():
        with Node(QUICK) as node:
            fill(node, 100)
            done = subprocess.run(["node", str(HERE / "readers.mjs"), library, node.address, "words", library, "100"], text=True, timeout=DEADLINE_SECONDS,
                                  stdout=subprocess.PIPE, stderr=subprocess.PIPE, env={**os.environ, "CLIENTS_NODE": str(clients.BUILD / "node")})
            assert done.returncode == 0 and done.stdout.strip() == "100", (done.stdout, done.stderr[-500:])
            row = next(line.split() for line in groups(node.address, "--describe", "--group", library).split("\n")
                       if line.startswith(library) and line.split()[2] == "0")
            assert row[3:6] == ["100", "100", "0"], row
    test.__name__ = f"{library}_reads_in_a_group"
    return test


def node_clients(suite):
    lacks = clients.install(["node"])["node"]
    if lacks:
        suite.skip("kafkajs_and_platformatic_read_in_groups", lacks)
        return
    suite.run(reader("kafkajs"), reader("platformatic"))


def run(suite):
    why = kafka.available()
    if why is not None:
        suite.skip("classic", why)
        return
    java_consumer(suite)
    suite.run(test_consumer_group_command, test_kafka_goes_on_with_our_classic_group_and_we_with_its)
    node_clients(suite)
