"""The program as Kafka's scripts, without Java. table.txt compares many more command lines with Kafka's tools."""
import contextlib
import os
import pty
import re
import select
import shlex
import socket
import socketserver
import subprocess
import threading
import time
from pathlib import Path

import certificates
import pytest
from comparison import CLASSES, REFUSED_INPUT, SETTINGS, fill, refused_lines, write_files
from dohle import DOHLE, Node, check_dohle, free_port, run_dohle, until
from nodes import Cluster
from server_state import state_of

QUOTED_DOHLE = shlex.quote(str(DOHLE))


@pytest.fixture(scope="module")
def node():
    with Node(SETTINGS) as started:
        yield started


@pytest.fixture
def script(node):
    def run(line, data="", status=0):
        name, *words = shlex.split(line)
        return check_dohle(f"kafka-{name}", "--bootstrap-server", node.address, *words, input=data, status=status)
    return run


def test_a_link_chooses_the_script(node, tmp_path):
    for name in "kafka-cluster", "kafka-cluster.sh":
        (tmp_path / name).symlink_to(DOHLE)
        assert subprocess.check_output([tmp_path / name, "cluster-id", "-b", node.address], text=True).startswith("Cluster ID: ")
    for name in "cub", *(f"kafka-{name}" for name in CLASSES):
        assert check_dohle(name, "--help").stdout.startswith(f"{name}: ")


def test_topics_and_configs(script):
    assert script("topics -create --topic=a.b --partitions 3 --replication-f 1 --config cleanup.policy=compact,delete").stdout == "Created topic a.b.\n"
    assert script("topics --create --topic a.b --if-not-exists").stdout == ""
    assert "already exists" in script("topics --create --topic a.b", status=1).stdout
    script("topics --alter --topic a.b --partitions 4")
    assert script("configs --alter --topic a.b --add-config retention.ms=600000000 --delete-config cleanup.policy").stdout == \
        "Completed updating config for topic a.b.\n"
    assert re.match(r"Topic: a.b\tTopicId: \S{22}\tPartitionCount: 4\tReplicationFactor: 1\tConfigs: \S*retention.ms=600000000\n"
                    r"\tTopic: a.b\tPartition: 0\tLeader: 1\tReplicas: 1\tIsr: 1\tElr: \tLastKnownElr: \n", script("topics --describe --topic a.b").stdout)
    script("topics --delete --topic 'a[.]b'")
    assert script("topics --list --topic a.b").stdout == "\n"


def test_the_minimum_isr_is_at_most_the_replica_count(script):
    """KAFKA-21377."""
    script("topics --create --topic few --partitions 1 --replication-factor 1 --config min.insync.replicas=2")
    assert script("topics --describe --topic few --under-min-isr-partitions").stdout == ""
    assert "Partition: 0" in script("topics --describe --topic few --at-min-isr-partitions").stdout
    script("topics --delete --topic few")


def test_records_and_groups(script):
    assert script("console-producer --topic pairs --property parse.key=true --property key.separator=:", "a:1\nb:2:3\nc:4\n").stdout == ""
    read = "console-consumer --topic pairs --group g --from-beginning --property print.key=true"
    assert script(f"{read} --max-messages 1 --consumer-property enable.auto.commit=false").stdout == "a\t1\n"
    assert script(f"{read} --max-messages 2").stdout == "a\t1\nb\t2:3\n"
    assert script("consumer-groups --describe --group g").stdout.split()[9:15] == ["g", "pairs", "0", "2", "3", "1"]
    script("consumer-groups --reset-offsets --group g --all-topics --to-earliest")
    assert script("consumer-groups --reset-offsets --group g --all-topics --shift-by -1 --execute --export").stdout == "pairs,0,1\n\n"
    assert script("get-offsets --topic pairs").stdout == "pairs:0:3\n"
    done = script("console-consumer --whitelist 'pai.*' --from-beginning --max-messages 9 --timeout-ms 100")
    assert done.stdout == "1\n2:3\n4\n" and "Processed a total of 3 messages" in done.stderr


def test_records_without_keys_stay_together_for_a_batch(script):
    script("topics --create --topic spread --partitions 3")
    script("console-producer --topic spread", "short\n" * 100)
    assert sorted(re.findall(r"\d+$", script("get-offsets --topic spread").stdout, re.M)) == ["0", "0", "100"]
    script("console-producer --topic spread", "long" * 100 + "\n" + "longer input\n" * 5000)
    assert ":0\n" not in script("get-offsets --topic spread").stdout


def test_a_refused_record_fails_the_producer(script):
    script("topics --create --topic compacted --config cleanup.policy=compact")
    assert "not written" in script("console-producer --topic compacted", "no key\n", status=1).stderr


def test_a_closed_pipe_is_no_failure(script, node):
    script("console-producer --topic piped", "line\n" * 50000)
    line = f"{QUOTED_DOHLE} kafka-console-consumer --bootstrap-server {node.address} --topic piped --from-beginning | head -1"
    assert subprocess.check_output(["bash", "-o", "pipefail", "-c", line], stderr=subprocess.DEVNULL) == b"line\n"


def test_a_terminal_gets_no_control_characters(script, node):
    script("console-producer --topic escapes", "\x1b[2J \\ é\n")
    words = "--topic escapes --from-beginning --max-messages 1"
    assert script(f"console-consumer {words}").stdout == "\x1b[2J \\ é\n"
    reader, terminal = pty.openpty()
    with open(reader, "rb", buffering=0) as shown, open(terminal, "wb") as output:
        subprocess.run([DOHLE, "kafka-console-consumer", "--bootstrap-server", node.address, *words.split()], stdout=output, stderr=subprocess.DEVNULL, check=True)
        text = shown.read(100)
    assert b"[2J" in text and b"\x1b" not in text


@pytest.mark.parametrize(("line", "message"), [
    ("topics --list --zookeeper localhost:2181", "there is no ZooKeeper"),
    ("topics --list --partition-size-limit-per-response=5", "--partition-size-limit-per-response is not supported"),
    ("topics --de --topic a", "--de is not supported"),
    ("topics --list --if-exists", "--if-exists cannot be used with --list"),
    ("topics --list --topic '('", "invalid regular expression"),
    ("cluster unregister --id 1", "dohle cluster unregister"),
    ("console-consumer --topic a --formatter my.Formatter", "dohle consume"),
    ("console-consumer --topic 'not valid'", "INVALID_TOPIC"),
    ("acls --remove --topic a --operation Read --force", "--allow-principal or --deny-principal is required"),
    ("acls --remove --topic a", "--force"),
])
def test_refusals(script, line, message):
    assert message in script(line, status=1).stderr


def test_what_has_no_effect_gets_a_warning(script):
    assert "print.epoch has no effect" in script("console-consumer --topic a --max-messages 0 --property print.epoch=true").stderr
    assert "no effect" in script("topics --list stray").stderr


def test_a_script_with_subcommands_takes_the_last_of_repeated_options(node):
    done = check_dohle("kafka-cluster", "cluster-id", "--bootstrap-server", Node().address, "--bootstrap-server", node.address)
    assert "only the last value" in done.stderr


def test_the_topic_option_overrides_the_readers_file(script, tmp_path):
    (tmp_path / "reader").write_text("topic=of-the-file\n")
    script(f"console-producer --topic of-the-option --reader-config {tmp_path}/reader", "one\n")
    assert script("topics --list --topic 'of-the.*'").stdout == "of-the-option\n"


def test_scripts_wait_for_a_broker_that_starts_later():
    late = Node({"auto.create.topics.enable": "false"})
    at = f"--bootstrap-server {late.address}"
    assert "no response" in check_dohle("cub", "kafka-ready", 1, 1, "-b", late.address, status=1).stderr
    lines = (f"cub kafka-ready -b {late.address} 1 60", f"kafka-topics {at} --create --topic late", f"kafka-console-producer {at} --topic late",
             f"kafka-console-consumer {at} --topic late --from-beginning --max-messages 1 --timeout-ms 60000")
    waiting = [subprocess.Popen([DOHLE, *line.split()], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) for line in lines]
    try:
        with late:
            assert [process.communicate("hello\n")[0] for process in waiting] == ["", "Created topic late.\n", "", "hello\n"]
            assert [process.returncode for process in waiting] == [0] * 4
            assert "found only 1" in check_dohle("cub", "kafka-ready", 2, "-b", late.address, 1, status=1).stderr
    finally:
        for process in waiting:
            process.kill()


def test_storage(tmp_path):
    config = tmp_path / "server.properties"
    config.write_text(f"process.roles=broker,controller\nnode.id=1\nlog.dirs={tmp_path}/data\ncontroller.quorum.voters=1@localhost:9093\n"
                      "listeners=PLAINTEXT://:9092,CONTROLLER://:9093\ncontroller.listener.names=CONTROLLER\n")
    cluster_id = check_dohle("kafka-storage", "random-uuid").stdout.strip()
    check_dohle("kafka-storage", "info", "-c", config, status=1)
    for status, *more in (0,), (1,), (0, "--ignore-formatted"):
        check_dohle("kafka-storage", "format", *more, "-t", cluster_id, "-c", config, status=status)
    assert f"cluster.id={cluster_id}" in check_dohle("kafka-storage", "info", "-c", config).stdout


def test_dohle_run_appends_the_scripts_to_the_path(tmp_path):
    (tmp_path / "kafka-acls").write_text("#!/bin/sh\necho installed\n")
    (tmp_path / "kafka-acls").chmod(0o755)
    done = check_dohle("run", "--port", 0, "--topic", "t:1", "--", "sh", "-ec", "kafka-acls; kafka-topics.sh --list; command -v cub",
                       env=os.environ | {"PATH": f"{tmp_path}:/usr/bin:/bin"})
    installed, topic, link = done.stdout.split()
    assert (installed, topic) == ("installed", "t") and not Path(link).parent.exists()


def test_a_new_user_logs_in_with_java_properties(tmp_path):
    suite = r"""
        at="--bootstrap-server $DOHLE_BOOTSTRAP"
        kafka-configs $at --command-config "$DOHLE_CLIENT_CONFIG" --alter --user bob --add-config 'SCRAM-SHA-512=[password=secret]'
        kafka-acls $at --command-config "$DOHLE_CLIENT_CONFIG" --add --allow-principal User:bob --producer --consumer --topic t --group g
        grep -v '^sasl' "$DOHLE_CLIENT_CONFIG" > bob
        echo sasl.mechanism=SCRAM-SHA-512 >> bob
        echo 'sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="bob" password="secret";' >> bob
        cub kafka-ready -c bob 1 30
        echo hello | kafka-console-producer --broker-list "$DOHLE_BOOTSTRAP" --producer.config bob --topic t
        kafka-console-consumer $at --consumer.config bob --topic t --group g --from-beginning --max-messages 1
        ! kafka-console-consumer $at --consumer.config bob --topic forbidden
    """
    assert check_dohle("run", "--port", 0, "--secure", "--topic", "t:1", "--", "sh", "-ec", suite, cwd=tmp_path).stdout.endswith("\nhello\n")


class SlowRelay(socketserver.BaseRequestHandler):
    """Relays a connection to the controller, and delays its responses."""

    def handle(self):
        with contextlib.suppress(OSError), socket.create_connection(self.server.controller) as controller:
            while True:
                source = select.select([self.request, controller], [], [])[0][0]
                if not (data := source.recv(1 << 20)):
                    return
                if source is controller:
                    time.sleep(self.server.delay_seconds)
                (self.request if source is controller else controller).sendall(data)


def test_a_slow_broker_shows_a_change_when_the_script_ends():
    changes = [("topics --create --topic t --replica-assignment 1", "topics --list", "t\n", True),
               ("configs --alter --topic t --add-config retention.ms=777777", "configs --describe --topic t", "777777", True),
               ("configs --alter --broker-defaults --add-config log.retention.ms=888888", "configs --describe --broker-defaults", "888888", True),
               ("configs --alter --user bob --add-config producer_byte_rate=999", "configs --describe --user bob", "999", True),
               ("configs --alter --user bob --add-config SCRAM-SHA-256=[password=secret]", "configs --describe --user bob", "SCRAM", True),
               ("acls --add --allow-principal User:bob --topic t", "acls --list", "User:bob", True),
               ("acls --remove --force --topic t", "acls --list", "User:bob", False),
               ("topics --delete --topic t", "topics --list", "t\n", False)]
    with Cluster(combined=["dohle"], brokers=["dohle"], settings=SETTINGS) as cluster, socketserver.ThreadingTCPServer(("127.0.0.1", 0), SlowRelay) as relay:
        fast, slow = cluster.nodes
        relay.daemon_threads, relay.controller, relay.delay_seconds = True, (fast.host, fast.controller_port), 0
        cluster.settings["controller.quorum.voters"] = f"{fast.id}@127.0.0.1:{relay.server_address[1]}"
        fast.settings["advertised.listeners"] = f"PLAINTEXT://{fast.address},CONTROLLER://127.0.0.1:{relay.server_address[1]}"
        threading.Thread(target=relay.serve_forever, daemon=True).start()
        try:
            cluster.start()
            relay.delay_seconds = 0.15
            for change, question, text, shown in changes:
                check_dohle(*f"kafka-{change} --bootstrap-server {fast.address}".split())
                assert (text in check_dohle(*f"kafka-{question} --bootstrap-server {slow.address}".split()).stdout) == shown, change
        finally:
            relay.delay_seconds = 0
            relay.shutdown()


def test_client_properties_come_from_a_pipe(script, node):
    script("console-producer --topic substituted", "one\ntwo\n")
    line = f"{QUOTED_DOHLE} kafka-console-consumer --topic substituted --from-beginning --max-messages 2 --consumer.config <(echo bootstrap.servers={node.address})"
    assert subprocess.check_output(["bash", "-c", line], env=os.environ | {"DOHLE_BOOTSTRAP": ","}, stderr=subprocess.DEVNULL) == b"one\ntwo\n"


def test_client_properties_apply_or_get_a_warning(script):
    warnings = script("console-producer --topic tuned --producer-property buffer.memory=9999999 --producer-property my.own=1", "x\n").stderr
    assert warnings.count("buffer.memory has no effect") == 1 and "my.own is unknown" in warnings
    done = script("console-consumer --topic tuned --from-beginning --max-messages 1 --consumer-property print.key=true")
    assert done.stdout == "x\n" and "print.key is unknown" in done.stderr
    assert "in 1 s" in check_dohle("kafka-console-producer", "--bootstrap-server", Node().address, "--topic", "t",
                                   "--producer-property", "max.block.ms=500", input="x\n", status=1).stderr


def test_the_wait_for_a_broker_does_not_limit_acknowledgments():
    suite = '"$0" fault add api=Produce delay_ms=1600 times=1; echo x | kafka-console-producer --topic t --max-block-ms 1000'
    check_dohle("run", "--port", 0, "--topic", "t:1", "--", "sh", "-ec", suite, DOHLE)


def test_round_robin_partitioner(script):
    script("topics --create --topic turns --partitions 3")
    produce = "console-producer --topic turns --property parse.key=true --producer-property partitioner.class="
    script(produce + "org.apache.kafka.clients.producer.RoundRobinPartitioner", "key\tvalue\n" * 6)
    assert script("get-offsets --topic turns").stdout == "turns:0:2\nturns:1:2\nturns:2:2\n"
    script(produce + "my.Partitioner", "key\tvalue\n", status=1)


@pytest.mark.parametrize("source", ["true |", "</dev/null"])
def test_empty_input_needs_no_broker(source):
    line = f"{source} {QUOTED_DOHLE} kafka-console-producer --bootstrap-server {Node().address} --topic t --max-block-ms 1000"
    subprocess.run(line, shell=True, check=True)


def committed(script, group):
    """The group's offsets by partition."""
    return {int(row[2]): int(row[3]) for row in map(str.split, script(f"consumer-groups --describe --group {group}").stdout.splitlines())
            if row[:1] == [group] and row[3] != "-"}


@pytest.mark.parametrize("command", ["kafka-console-consumer --max-messages 3 --topic", "consume --from latest --follow --count 3"])
def test_a_group_resumes_in_partitions_that_were_idle(script, node, command):
    name = f"idle-{command.split()[0]}"
    script(f"topics --create --topic {name} --partitions 3")
    check_dohle("produce", name, "-p", 1, "-b", node.address, input="old\n")
    words = [*command.split(), name, "--group", name, "--bootstrap-server", node.address]
    with subprocess.Popen([DOHLE, *words], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as first:
        try:
            until(lambda: committed(script, name) == {0: 0, 1: 1, 2: 0}, "the positions")
        finally:
            first.terminate()
    for partition in range(3):
        check_dohle("produce", name, "-p", partition, "-b", node.address, input=f"new-{partition}\n")
    assert sorted(check_dohle(*words).stdout.split()) == ["new-0", "new-1", "new-2"]


def test_a_group_that_stops_early_keeps_its_unread_records(script, node):
    script("topics --create --topic unread --partitions 3")
    for partition in range(3):
        check_dohle("produce", "unread", "-p", partition, "-b", node.address, input=f"{partition}\n")
    read = "console-consumer --topic unread --group unread --timeout-ms 20000"
    first = script(f"{read} --from-beginning --max-messages 1").stdout
    assert sorted((first + script(f"{read} --max-messages 2").stdout).split()) == ["0", "1", "2"]


def test_a_listeners_name_may_precede_the_address(node, tmp_path):
    (tmp_path / "client").write_text(f"bootstrap.servers=OUTSIDE://{node.address}\n")
    check_dohle("cub", "kafka-ready", "-c", tmp_path / "client", 1, 5)
    at = ("--bootstrap-server", f"PLAINTEXT_HOST://{node.address},in-2.x://{node.address}", "--topic", "named")
    check_dohle("kafka-console-producer", *at, "--max-block-ms", 5000, input="x\n")
    assert check_dohle("kafka-console-consumer", *at, "--from-beginning", "--max-messages", 1).stdout == "x\n"
    check_dohle("kafka-topics", *at, "--delete")


def test_a_cluster_grows_from_a_standalone_controller(tmp_path):
    """The procedure of Kafka's manual, in which all nodes list all controllers from the beginning."""
    ports = {node_id: (free_port(), free_port()) for node_id in (1, 2)}
    nodes, cluster_id = {}, check_dohle("kafka-storage", "random-uuid").stdout.strip()
    for node_id, (port, controller_port) in ports.items():
        settings = {"process.roles": "broker,controller", "node.id": node_id, "log.dirs": tmp_path / f"data{node_id}",
                    "listeners": f"PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller_port}", "controller.listener.names": "CONTROLLER",
                    "controller.quorum.bootstrap.servers": ",".join(f"127.0.0.1:{each}" for _, each in ports.values())}
        (tmp_path / str(node_id)).write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        nodes[node_id] = Node(settings)
    first = ("format", "--cluster-id", cluster_id, "--standalone", "--config", tmp_path / "1")
    assert "names other controllers" in check_dohle(*first, status=2).stderr
    assert "--no-initial-controllers" in check_dohle("kafka-storage", *first).stderr
    check_dohle("kafka-storage", "format", "--cluster-id", cluster_id, "--no-initial-controllers", "--config", tmp_path / "2")
    address = f"127.0.0.1:{ports[1][0]}"
    with nodes[1], nodes[2]:
        until(lambda: run_dohle("cluster", "add-controller", 2, f"127.0.0.1:{ports[2][1]}", "-b", address).returncode == 0, "the second voter")
        status = check_dohle("kafka-metadata-quorum", "--bootstrap-server", address, "describe", "--status").stdout
    assert re.search(r'CurrentVoters: .*"id": 1.*"id": 2', status)


def test_run_class_runs_the_script_of_a_class(script, node):
    script("console-producer --topic counted", "one\ntwo\n")
    for name in "kafka.tools.GetOffsetShell", CLASSES["get-offsets"]:
        done = check_dohle("kafka-run-class.sh", name, "--broker-list", node.address, "--topic", "counted", "--time", -1, "--offsets", 1)
        assert done.stdout == "counted:0:2\n" and "--offsets has no effect" in done.stderr
    for name, class_name in CLASSES.items():
        assert check_dohle("kafka-run-class", class_name, "--help").stdout.startswith(f"kafka-{name}: ")
    for words in (), ("kafka.Kafka",), ("my.own.TopicCommand",):
        assert "--help lists the classes" in check_dohle("kafka-run-class", *words, status=1).stderr
    assert "GetOffsetShell" in check_dohle("kafka-run-class", "--help").stdout


def test_zookeeper_stands_for_the_node_beside_the_script(tmp_path):
    """As in the image, where the inter-broker listener is often not the first, and the others advertise the host's ports."""
    (tmp_path / "opt/kafka").mkdir(parents=True)
    inside, at = free_port(), ("--zookeeper", "zookeeper:2181/kafka")
    beside = {"env": os.environ | {"DOHLE_CONTAINER_ROOT": str(tmp_path), "DOHLE_BOOTSTRAP": Node().address}, "cwd": tmp_path}
    node = Node(SETTINGS)
    node.settings |= {"listeners": f"OUTSIDE://{node.address},INSIDE://127.0.0.1:{inside}", "inter.broker.listener.name": "INSIDE",
                      "listener.security.protocol.map": "OUTSIDE:PLAINTEXT,INSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT"}
    (tmp_path / "opt/kafka/dohle-data").symlink_to(node.directory)
    with node:
        assert f"127.0.0.1:{inside}" in check_dohle("kafka-topics", *at, "--create", "--topic", "old", **beside).stderr
        check_dohle("cub", "kafka-ready", "-z", at[1], 1, 30, **beside)
        check_dohle("kafka-configs", *at, "--alter", "--user", "bob", "--add-config", "SCRAM-SHA-256=[password=a],SCRAM-SHA-512=[password=b]", **beside)
        check_dohle("kafka-acls", "--authorizer-properties", f"zookeeper.connect={at[1]}", "--add", "--allow-principal", "User:bob", "--topic", "old", **beside)
        direct = ("--bootstrap-server", node.address)
        assert "User:bob" in check_dohle("kafka-acls", *direct, "--list").stdout
        assert check_dohle("kafka-configs", *direct, "--describe", "--user", "bob").stdout.count("SCRAM-SHA") == 2
        assert check_dohle("kafka-topics", *direct, "--list").stdout == "old\n"
        check_dohle("kafka-topics", *at, "--delete", "--topic", "old", **beside)
    assert "replace --zookeeper with --bootstrap-server" in check_dohle("kafka-topics", *at, "--list", status=1, **beside).stderr


def test_zookeeper_stands_for_the_server_of_dohle_run():
    assert check_dohle("run", "--port", 0, "--secure", "--topic", "t:1", "--", "kafka-topics", "--zookeeper", "localhost:2181", "--list").stdout == "t\n"


@pytest.fixture(scope="module")
def precious():
    with Node(SETTINGS) as started:
        fill(started)
        yield started


@pytest.mark.parametrize("line", refused_lines())
def test_a_line_that_kafka_refuses_changes_nothing(precious, tmp_path, line):
    write_files(tmp_path)
    before = state_of(precious)
    name, *words = shlex.split(line.replace("FILES", str(tmp_path)))
    done = run_dohle(f"kafka-{name}", "--bootstrap-server", precious.address, *words, input=REFUSED_INPUT)
    assert state_of(precious) == before
    assert done.stderr and done.returncode == 1, done


def test_an_empty_address_does_not_select_the_default_cluster(precious):
    default = os.environ | {"DOHLE_BOOTSTRAP": precious.address}
    assert "is empty" in check_dohle("kafka-topics", "--delete", "--topic", "plain", "--bootstrap-server", "", status=1, env=default).stderr
    assert "plain" in check_dohle("kafka-topics", "--list", "--bootstrap-server", precious.address).stdout


def test_offsets_of_several_groups_come_back_from_their_export(script, tmp_path):
    script("console-producer --topic saved", "one\ntwo\n")
    reset = "consumer-groups --reset-offsets --group saved-1 --group saved-2"
    script(f"{reset} --topic saved --to-offset 1 --to-offset 2 --execute")
    (tmp_path / "saved.csv").write_text(script(f"{reset} --all-topics --to-current --export --dry-run").stdout)
    script(f"{reset} --all-topics --to-offset -1 --execute")
    assert committed(script, "saved-1") == committed(script, "saved-2") == {0: 0}
    assert "Error: " in script(f"{reset} --from-file {tmp_path}/missing.csv --execute", status=1).stdout
    script(f"{reset} --from-file {tmp_path}/saved.csv --execute")
    assert committed(script, "saved-1") == committed(script, "saved-2") == {0: 1}


def test_an_error_of_a_group_fails_the_script(script, node):
    script("console-producer --topic busy", "one\n")
    with subprocess.Popen([DOHLE, "consume", "busy", "--follow", "--group", "busy", "-b", node.address], stdout=subprocess.DEVNULL) as member:
        try:
            until(lambda: committed(script, "busy") == {0: 1})
            for action in ("--reset-offsets --group resting --topic busy --to-earliest --execute", "--reset-offsets --topic busy --to-earliest --dry-run",
                           "--delete-offsets --topic busy", "--delete"):
                assert "Error: " in script(f"consumer-groups --group busy {action}", status=1).stdout
            assert (committed(script, "busy"), committed(script, "resting")) == ({0: 1}, {0: 0})
        finally:
            member.terminate()
    script("consumer-groups --group resting --reset-offsets --topic absent --to-earliest --execute", status=1)
    for action in "--describe", "--delete":
        assert "Error: " in script(f"consumer-groups --group absent {action}").stdout


def test_kafka_opts_names_the_trust_store(tmp_path):
    authority = certificates.Authority(tmp_path)
    secured = Node(authority.issue("/CN=broker").keystore() | authority.truststore())
    secured.settings |= {"listeners": f"SSL://{secured.address}", "inter.broker.listener.name": "SSL"}
    (tmp_path / "client").write_text("security.protocol=SSL\ndefault.api.timeout.ms=5000\n")
    options = f"-Djavax.net.ssl.trustStore={authority.certificate} -Djavax.net.ssl.trustStoreType=PEM -Djdk.tls.client.protocols=TLSv1.2"
    at, env = ("--bootstrap-server", secured.address, "--command-config", tmp_path / "client"), os.environ | {"KAFKA_OPTS": options}
    with secured:
        check_dohle("kafka-topics", *at, "--list", status=1)
        assert "jdk.tls.client.protocols is not supported" in check_dohle("kafka-console-producer", *at, "--topic", "t", input="x\n", env=env).stderr
        assert check_dohle("kafka-topics", *at, "--list", env=env).stdout == "t\n"
