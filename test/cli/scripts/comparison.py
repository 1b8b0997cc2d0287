"""Runs table.txt with Kafka's tools and with Dohle's scripts, and compares standard output and exit codes."""
import contextlib
import re
import shlex
import subprocess
import time
from pathlib import Path

import kafka
from dohle import DOHLE, check_dohle, until
from nodes import Cluster
from server_state import state_of

TOOLS = "org.apache.kafka.tools."
CLASSES = {"topics": TOOLS + "TopicCommand", "configs": TOOLS + "ConfigCommand", "acls": TOOLS + "AclCommand", "cluster": TOOLS + "ClusterTool",
           "console-producer": TOOLS + "ConsoleProducer", "console-consumer": TOOLS + "consumer.ConsoleConsumer",
           "consumer-groups": TOOLS + "consumer.group.ConsumerGroupCommand", "get-offsets": TOOLS + "GetOffsetShell",
           "broker-api-versions": TOOLS + "BrokerApiVersionsCommand", "metadata-quorum": TOOLS + "MetadataQuorumCommand",
           "storage": "kafka.tools.StorageTool"}
SETTINGS = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS",
            "offsets.topic.num.partitions": 1, "group.initial.rebalance.delay.ms": 0}
REFUSED_INPUT = "a:1\tkey\tvalue\n"
KAFKA_NAME, DOHLE_NAME = "side1", "side2"
# The lines of Kafka's output that the scripts leave out.
NOTICES = re.compile(r"^(WARNING: Due to limitations in metric names|(Warning:|Option) --\S+ is deprecated).*\n", re.M)
RULES = {
    "code": lambda text: "",
    "fails": lambda text: text,  # Kafka's tool prints an error but exits with 0. The script exits with 1.
    "ids": lambda text: re.sub(r"[\w-]{22}\b|[\w-]{21}-", "ID", text),
    "numbers": lambda text: re.sub(r"\d+ *", "0", text),
    # Kafka prints lines and lists in the order of its hash tables.
    "lines": lambda text: "\n".join(sorted(line.lstrip(" ") for line in text.split("\n"))),
    "items": lambda text: re.sub(r"(Configs: | are )(.*)", lambda m: m[1] + ",".join(sorted(re.split(", ?", m[2]))), text),
}


def rows():
    """Yields the line, the words, the input and the rules of each row."""
    for line in Path(__file__).with_name("table.txt").read_text().splitlines():
        if not line or line.startswith("#"):
            continue
        command, _, rules = line.partition(" | ")
        command, _, data = command.partition(" < ")
        yield command.strip(), shlex.split(command), "".join(shlex.split(data)).encode().decode("unicode_escape").encode(), rules.split()


def refused_lines():
    return [line for line in Path(__file__).with_name("refused.txt").read_text().splitlines() if line and not line.startswith("#")]


def fill(server):
    """Gives it what the lines of refused.txt would change."""
    for line in ("topics --create --topic plain --partitions 2 --config retention.ms=600000000", "topics --create --topic other",
                 "console-producer --topic plain --property parse.key=true", "acls --add --allow-principal User:a --operation DescribeConfigs --topic plain",
                 "consumer-groups --reset-offsets --group g --group h --topic plain --to-latest --execute",
                 "configs --alter --user a --add-config SCRAM-SHA-256=[password=a]"):
        check_dohle(*f"kafka-{line} --bootstrap-server {server.address}".split(), input="a\t1\nb\t2\nc\t3\nd\t4\n" * 2)


def lines_that_kafka_accepts(kind, folder):
    """Those of refused.txt that Kafka's tools carry out after all, against a server of this kind."""
    found = []
    write_files(folder)
    with Cluster(combined=[kind], settings=SETTINGS) as cluster, contextlib.closing(kafka.Tools()) as tools:
        node = cluster.start()[1]
        fill(node)
        for line in refused_lines():
            before = state_of(node)
            name, *words = shlex.split(line.replace("FILES", str(folder)))
            code, text = tools.run(CLASSES[name], *arguments([name, *words], KAFKA_NAME, node.address, {}), data=REFUSED_INPUT.encode(), seconds=120)
            only_reads = name in ("get-offsets", "cluster") or {"--list", "--describe", "--dry-run"} & set(words)
            found += [line] * (state_of(node) != before or bool(only_reads and code == 0 and "Error" not in text))
    return found


def write_files(folder):
    (folder / "heading.csv").write_text("topic,partition,offset\nplain,0,1\n")
    (folder / "offsets.csv").write_text("plain,0,1\n")
    (folder / "group.properties").write_text("group.id=new\n")
    (folder / "topic.properties").write_text("max.message.bytes = 500000\n")
    (folder / "client.properties").write_text("security.protocol=PLAINTEXT\nrequest.timeout.ms=20000\n")
    for name in KAFKA_NAME, DOHLE_NAME:
        (folder / f"{name}.properties").write_text(
            f"process.roles=broker,controller\nnode.id=1\nlog.dirs={folder}/{name}\nlisteners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093\n"
            "controller.listener.names=CONTROLLER\ncontroller.quorum.bootstrap.servers=localhost:9093\n")


@contextlib.contextmanager
def active_group(address):
    """The group "active", whose member has read the topic "plain"."""
    for partition, data in enumerate(("a\nb\nc\n", "d\n")):
        check_dohle("produce", "plain", "-p", partition, "-b", address, input=data)
    with subprocess.Popen([DOHLE, "consume", "plain", "--follow", "--group", "active", "-b", address], stdout=subprocess.DEVNULL) as member:
        try:
            describe = ("kafka-consumer-groups", "--describe", "--group", "active", "--bootstrap-server", address)
            until(lambda: re.search(r" 3 +3 +0 (.|\n)* 1 +1 +0 ", check_dohle(*describe).stdout), "the group's offsets")
            yield
        finally:
            member.terminate()


def arguments(words, name, address, replacements):
    script, *rest = words
    for old, new in {"@": name, **replacements}.items():
        rest = [word.replace(old, new) for word in rest]
    if script == "storage" or "--bootstrap-controller" in rest:
        return rest
    return [*rest, "--bootstrap-server", address] if script == "cluster" else ["--bootstrap-server", address, *rest]


def normalized(text, words, name, rules):
    if any("@" in word for word in words):
        text = text.replace(name, "@")
    for rule in sorted(rules):
        text = RULES[rule](text)
    return text


def differences(kind, folder, pause_seconds=0):
    """Runs the table against a new server of this kind. After each row, the server gets a pause to apply the changes."""
    found = []
    write_files(folder)
    with Cluster(combined=[kind], settings=SETTINGS) as cluster, contextlib.closing(kafka.Tools()) as tools:
        node = cluster.start()[1]
        topics = ("kafka-topics", "--bootstrap-server", node.address, "--topic", "plain")
        check_dohle(*topics, "--create", "--partitions", 2)
        replacements = {"FILES": str(folder), "CONTROLLER": f"127.0.0.1:{node.controller_port}", "SERIALIZATION": "org.apache.kafka.common.serialization",
                        "PLAIN_ID": re.search(r"TopicId: (\S+)", check_dohle(*topics, "--describe").stdout)[1]}
        with active_group(node.address):
            for line, words, data, rules in rows():
                code, text = tools.run(CLASSES[words[0]], *arguments(words, KAFKA_NAME, node.address, replacements), data=data, seconds=120)
                expected = code + ("fails" in rules), normalized(NOTICES.sub("", text), words, KAFKA_NAME, rules)
                done = subprocess.run([DOHLE, f"kafka-{words[0]}", *arguments(words, DOHLE_NAME, node.address, replacements)],
                                      input=data, capture_output=True, timeout=120, check=False)
                actual = done.returncode, normalized(done.stdout.decode(), words, DOHLE_NAME, rules)
                if actual != expected:
                    found.append(f"{line}\n  Kafka: {expected!r}\n  Dohle: {actual!r}\n  {done.stderr.decode()}")
                time.sleep(pause_seconds)
    return found
