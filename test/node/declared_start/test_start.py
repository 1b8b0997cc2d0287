"""A server starts with declared resources."""
import json
import os
import socket
import subprocess
import urllib.request

import holds
import pytest
from dohle import DOHLE, Node, check_dohle, free_port, run_dohle, until
from ipv6 import has_ipv6
from kmsg import Connection
from nodes import Cluster
from starts import (
    FILE, PRICES, SHAPES, Container, Server, ask_to_create, await_in_sync, containers, partitions, race_a_test_cluster, race_containers, shapes,
    values, write)

ALONE = {name: (partitions, 1) for name, (partitions, _) in SHAPES.items()}
SECURED = """\
  birds:
    records:
      - {value: {name: jackdaw}}
schemas:
  birds-value: {type: avro, schema: '{"type": "record", "name": "Bird", "fields": [{"name": "name", "type": "string"}]}'}
users:
  alice: {password-env: ALICE_PASSWORD}
acls:
  - {principal: "User:alice", allow: [read], topic: prices}
quotas:
  - {user: alice, producer_byte_rate: 1048576}
"""
ALICE = ["-X", "sasl.mechanism=SCRAM-SHA-512", "-X", "sasl.username=alice", "-X", "sasl.password=secret"]


def readiness(container):
    return run_dohle("ready", env={"DOHLE_CONTAINER_ROOT": str(container.root)}, cwd=container.root)


@pytest.mark.parametrize("race", [race_a_test_cluster] * 3 + [race_containers])
def test_no_client_creates_a_declared_topic_first(tmp_path, race):
    race(write(tmp_path))


def test_a_restart_creates_only_what_is_missing(tmp_path):
    with Node(options=("--declare", write(tmp_path), "--topic", "a:3:1:compact")) as node:
        assert shapes(node.port) == ALONE | {"a": (3, 1)}
        assert "compact" in check_dohle("topic", "describe", "a", "-b", node.address).stdout
        assert node.stop() == 0
        write(tmp_path, FILE.replace("partitions: 6", "partitions: 9").replace("86400000", "5000000").replace("clicks", "views"))
        node.start()
        assert shapes(node.port) == ALONE | {"a": (3, 1), "views": (3, 1)}
        assert "86400000" in check_dohle("topic", "describe", "orders", "-b", node.address).stdout
        assert values(node.port) == PRICES


@pytest.mark.parametrize("partition", range(3))
def test_a_crash_during_the_first_records(tmp_path, partition):
    files, port = holds.Files(tmp_path / "holds"), free_port()
    with Container({"KAFKA_LISTENERS": f"PLAINTEXT://127.0.0.1:{port}", "DOHLE_DECLARE": write(tmp_path), **files.environment}) as node:
        with files.writes(f"*/prices-{partition}/*.log") as hold:
            node.start()
            hold.wait()
            assert "Kafka Server started" not in node.log.read_text()
            with pytest.raises(ConnectionRefusedError):
                socket.create_connection(("127.0.0.1", port))
            node.stop()
        for _ in range(2):
            node.start().await_line()
            assert values(port) == PRICES
            node.stop()


def test_an_early_producer_writes_after_the_first_records(tmp_path):
    files, port = holds.Files(tmp_path / "holds"), free_port()
    variables = {"KAFKA_LISTENERS": f"PLAINTEXT://127.0.0.1:{port}", "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "2",
                 "DOHLE_DECLARE": write(tmp_path, FILE.replace("replicas: 3", "replicas: 1"))}
    log, at = tmp_path / "producer", ["-b", f"127.0.0.1:{port}", "--timeout", "60"]
    (tmp_path / "input").write_text("early\n")
    with Container(variables | files.environment) as node, log.open("w") as errors, files.syncs("*/prices-0/*.log") as hold:
        node.start()
        hold.wait()
        leaders = {name: {partition["LeaderId"] for partition in found} for name, found in partitions(port).items()}
        assert leaders["prices"] == {-1} and -1 not in leaders["orders"]
        options = "-Xdebug=metadata", "-Xenable.idempotence=false"  # A producer id needs a sync too.
        with subprocess.Popen([DOHLE, "produce", "prices", tmp_path / "input", "-p", "1", *options, *at], stdout=errors, stderr=errors) as producer:
            until(lambda: "prices with 3 partitions" in log.read_text() or producer.poll() is not None)
            hold.release()
            assert producer.wait() == 0, log.read_text()
        node.await_line()
        assert check_dohle("consume", "prices", "-p", "1", *at).stdout.split() == ["milk", "early"]


def test_a_start_that_is_stuck_shows_the_leaders_of_an_older_topic(tmp_path):
    port = free_port()
    with Cluster(combined=["dohle"]) as cluster:
        cluster.start().create_topic("prices", assignment=[[1]] * 3)
        cluster_id = cluster.request("Metadata", 12, {"Topics": []})["ClusterId"]
        with Container({"KAFKA_PROCESS_ROLES": "broker", "KAFKA_NODE_ID": "9", "KAFKA_LISTENERS": f"PLAINTEXT://127.0.0.1:{port}",
                        "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS": cluster[1].controller_address,
                        "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER", "CLUSTER_ID": cluster_id, "DOHLE_DECLARE": write(tmp_path)}) as node:
            node.start()
            until(lambda: "orders" in readiness(node).stdout)
            assert {partition["LeaderId"] for partition in partitions(port)["prices"]} == {1}


def test_a_node_that_lacks_brokers_serves_but_is_not_ready(tmp_path):
    port = free_port()
    with Container({"KAFKA_LISTENERS": f"PLAINTEXT://127.0.0.1:{port}", "DOHLE_DECLARE": write(tmp_path),
                    "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "3"}) as node:
        node.start()
        until(lambda: "creating the declared resources" in readiness(node).stdout)
        with Connection(port) as connection:
            ask_to_create(connection, ["orders", "other"])
        until(lambda: "other" in shapes(port))
        until(lambda: "orders" in readiness(node).stdout)
        assert "orders" not in shapes(port) and readiness(node).returncode == 1
        node.process.terminate()
        assert node.exit_code() == 0 and "Kafka Server started" not in node.log.read_text()


def test_restarts_do_not_wait_for_a_broker_that_is_down(tmp_path):
    ports = [free_port() for _ in range(3)]
    with containers(ports, {"DOHLE_DECLARE": write(tmp_path)}) as nodes:
        for node in [node.start() for node in nodes]:
            node.await_line()
        for node in nodes:
            node.process.terminate()
            assert node.exit_code() == 0
            node.start().await_line()
            await_in_sync(ports)
        nodes[2].process.terminate()
        assert nodes[2].exit_code() == 0
        write(tmp_path, FILE + "  added: {partitions: 2, replicas: 3}\n")
        nodes[0].process.terminate()
        assert nodes[0].exit_code() == 0
        nodes[0].start().await_line()
        assert shapes(ports[0]) == SHAPES | {"added": (2, 3)}
        assert values(ports[0]) == PRICES


def test_a_broker_with_a_dedicated_controller(tmp_path):
    port = free_port()
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 2) as cluster:
        cluster_id = cluster.start().request("Metadata", 12, {"Topics": []})["ClusterId"]
        with Container({"KAFKA_PROCESS_ROLES": "broker", "KAFKA_NODE_ID": "9", "KAFKA_LISTENERS": f"PLAINTEXT://127.0.0.1:{port}",
                        "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS": f"127.0.0.1:{cluster.controllers[0].controller_port}",
                        "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER", "CLUSTER_ID": cluster_id, "DOHLE_DECLARE": write(tmp_path)}) as node:
            node.start().await_line()
            assert shapes(port) == SHAPES and values(port) == PRICES


@pytest.mark.parametrize("nodes", [(), ("--nodes", "3")], ids=["single", "cluster"])
def test_a_secured_test_server(tmp_path, monkeypatch, nodes):
    monkeypatch.setenv("ALICE_PASSWORD", "secret")
    with Server("--secure", "--registry", "--declare", write(tmp_path, FILE + SECURED), *nodes) as server:
        security = server.ready["security"]
        alice = ["-b", server.bootstrap, "-X", "security.protocol=SASL_SSL", "-X", f"ssl.ca.location={security['ca']}", *ALICE]
        assert sorted(check_dohle("consume", "prices", *alice).stdout.split()) == PRICES
        assert run_dohle("consume", "orders", *alice).returncode == 1
        assert "1048576" in check_dohle("quota", "list", "--json", "-F", security["client_config"]).stdout
        assert json.loads(check_dohle("consume", "birds", "--decode", "-F", security["client_config"]).stdout) == {"name": "jackdaw"}
        assert server.ready["topics"] == {"orders": 6, "clicks": 3, "prices": 3, "birds": 1}


def test_the_first_user_of_a_node_comes_from_the_file(tmp_path, monkeypatch):
    monkeypatch.setenv("ALICE_PASSWORD", "secret")
    address = f"127.0.0.1:{free_port()}"
    settings = {"listeners": f"SASL_PLAINTEXT://{address}", "sasl.enabled.mechanisms": "SCRAM-SHA-512",
                "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512",
                "listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config": "ScramLoginModule required username=nobody password=none;",
                "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
    with Node(settings, options=("--declare", write(tmp_path, FILE + SECURED), "--registry-port", "0")) as node:
        assert "Node:1" in node.said()
        assert sorted(check_dohle("consume", "prices", "-b", address, "-X", "security.protocol=SASL_PLAINTEXT", *ALICE).stdout.split()) == PRICES


@pytest.mark.parametrize("text, message", [("topics:\n  a: {partitons: 3}\n", "kafka.yaml:2"), (FILE + SECURED, "add --registry")], ids=["typo", "schemas"])
def test_a_mistake_in_the_file_changes_nothing(tmp_path, text, message):
    done = check_dohle("start", "--port", "0", "--data", tmp_path / "data", "--declare", write(tmp_path, text), status=2,
                       env={**os.environ, "ALICE_PASSWORD": "secret"})
    assert message in done.stderr and not (tmp_path / "data").exists()


@pytest.mark.parametrize("nodes", [(), ("--nodes", "2")], ids=["single", "cluster"])
def test_a_refused_resource_ends_the_start(tmp_path, nodes):
    file = write(tmp_path, "topics:\n  a: {config: {remote.storage.enable: true}}\n")
    done = check_dohle("run", "--port", "0", *nodes, "--declare", file, "--", "echo", "ran", status=1)
    assert "could not create the declared resources" in done.stderr and done.stdout == ""


def test_a_test_server_does_not_wait_for_more_brokers():
    done = check_dohle("run", "--port", "0", "--set", "default.replication.factor=3", "--topic", "a", "--", "true", status=1)
    assert "INVALID_REPLICATION_FACTOR" in done.stderr and "still creating" not in done.stderr


def test_the_released_forms_of_the_topic_option():
    with Server("--topic", "a", "--topic", "__consumer_offsets:2", settings={"num.partitions": 4}) as server:
        assert shapes(server.ready["port"]) == {"a": (1, 1), "__consumer_offsets": (2, 1)}


@pytest.mark.parametrize("topics, status", [("a/b", 1), ("a:b:1", 1), ("a a:2", 1), ("a:x", 2), (":1", 2), ("a:10001", 2), ("a/b c:0", 2)])
def test_the_released_exit_codes_of_the_topic_option(topics, status):
    check_dohle("start", "--test", *(f"--topic={topic}" for topic in topics.split()), status=status)


def test_a_list_in_the_topic_option_gets_a_hint():
    assert "once for each" in check_dohle("start", "--test", "--topic", "a:1:1,b:1:1", status=1).stderr


def test_a_restarted_test_node_does_not_bring_a_topic_back():
    with Server("--nodes", "1", "--topic", "a:2") as server:
        check_dohle("topic", "delete", "a", "--yes", "-b", server.bootstrap)
        server("restart 1")
        assert shapes(server.ready["nodes"][0]["port"]) == {}


@pytest.mark.parametrize("topics, separator", [
    ("a:3:1, b:2:3:compact,c", ""), ("a:3:1\nb:2:3:compact\nc\n", "$'\\n'"), ('"a:3:1;b:2:3:compact,delete;c"', ";"),
    ("a:3:1,a:5:1,x:many,y/z:1:1,w:1:1:never,,b:2:3:compact,c", "")], ids=["commas", "lines", "quotes", "mistakes"])
def test_kafka_create_topics(tmp_path, topics, separator):
    port = free_port()
    with Container({"KAFKA_LISTENERS": f"PLAINTEXT://127.0.0.1:{port}", "KAFKA_LOG_DIRS": f"{tmp_path}/one,{tmp_path}/two",
                    "KAFKA_CREATE_TOPICS": topics, "KAFKA_CREATE_TOPICS_SEPARATOR": separator}) as node:
        node.start().await_line()
        assert shapes(port) == {"a": (3, 1), "b": (2, 1), "c": (1, 1)}
        assert "compact" in check_dohle("topic", "describe", "b", "-b", f"127.0.0.1:{port}").stdout
        assert node.log.read_text().count("starting without") == 3 * ("many" in topics)
        assert "create.topics" not in node.settings_text() and readiness(node).returncode == 0


def test_a_container_starts_although_kafka_create_topics_needs_more_brokers():
    ports = [free_port(), free_port()]
    with containers(ports, {"KAFKA_CREATE_TOPICS": "a:2:3,b:2:2"}) as nodes:
        for node in [node.start() for node in nodes]:
            node.await_line("starting without topic a").await_line()
        assert shapes(ports[0]) == {"b": (2, 2)}
        with Connection(ports[0]) as connection:
            ask_to_create(connection, ["a"])
        until(lambda: "a" in shapes(ports[0]))


def test_chosen_ports_are_open_on_both_addresses_of_localhost():
    port, registry = free_port(), free_port()
    hosts = ["127.0.0.1", *["[::1]"] * has_ipv6()]
    with Node({"listeners": None}, options=("--port", str(port), "--registry-port", str(registry), "--topic", "words")):
        for host in hosts:
            assert "words" in check_dohle("topic", "list", "-b", f"{host}:{port}").stdout
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{host}:{registry}/subjects") as response:
                assert json.load(response) == []
    check_dohle("run", "--port", "0", "--nodes", "2", "--registry-port", registry, "--",
                DOHLE, "schema", "list", "--schema-registry", f"http://{hosts[-1]}:{registry}")


def test_a_port_with_a_settings_file(tmp_path):
    file, port = tmp_path / "s.properties", free_port()
    file.write_text("num.partitions=2\n")
    with Node({"listeners": None}, options=(str(file), "--port", str(port))):
        check_dohle("topic", "create", "t", "-b", f"127.0.0.1:{port}", "--timeout", 60)
        assert shapes(port) == {"t": (2, 1)}
    for name in "listeners", "advertised.listeners":
        file.write_text(f"{name}=PLAINTEXT://localhost:{port}\n")
        assert "would replace" in check_dohle("start", file, "--port", "0", "--data", tmp_path / "data", status=2).stderr


def test_errors_name_the_missing_option(tmp_path):
    file = write(tmp_path, "schemas: {s: {type: avro, schema: {type: long}}}")
    assert f"--declare {file}" in check_dohle("start", "--test", "--strict", file, status=1).stderr
    assert "`registry`" in check_dohle("start", "--test", "--declare", file, status=2).stderr


@pytest.mark.parametrize("text", [FILE, json.dumps({"topics": {"orders": {}}}), "kind: KafkaTopic\nmetadata: {name: orders}"], ids=["yaml", "json", "strimzi"])
def test_a_declared_file_is_refused_as_the_settings_file(tmp_path, text):
    errors = check_dohle("start", write(tmp_path, text), "--port", "0", "--data", tmp_path / "data", status=1).stderr
    assert not (tmp_path / "data").exists()
    with Node(options=errors.split("`")[1].split()[2:]) as node:
        assert "orders" in shapes(node.port)


def test_settings_in_a_yaml_file_still_work(tmp_path):
    with Node(options=(write(tmp_path, "num.partitions: 2\n"), )) as node:
        check_dohle("topic", "create", "t", "-b", node.address, "--timeout", 60)
        assert shapes(node.port) == {"t": (2, 1)}


def test_ready_names_the_option_for_another_directory(tmp_path):
    with Node() as node:
        assert "--data DIR" in check_dohle("ready", cwd=tmp_path, status=1).stdout
        check_dohle("ready", "--data", node.directory)
