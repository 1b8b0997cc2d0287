"""A broker restarts with its file, although the cluster has changed since its first start."""
import json
import re
import shlex
import subprocess
from pathlib import Path

import pytest
from dohle import Node, check_dohle
from nodes import Cluster
from starts import FILE, PRICES, values, write

USER = "users: {alice: {password-env: ALICE_PASSWORD}}\n"
SCHEMA = "schemas: {birds-value: {type: avro, schema: {type: string}}}\n"
QUOTA = "quotas: [{user: alice, producer_byte_rate: 1048576}]\n"
INCOMPLETE = "some declared resources may be missing"


def dohle(node, line):
    return check_dohle(*line.split(), "-b", node.address, "--timeout", 60, stdin=subprocess.DEVNULL).stdout


def restart(node):
    assert node.stop() == 0
    node.start()


@pytest.fixture
def node(tmp_path, monkeypatch):
    monkeypatch.setenv("ALICE_PASSWORD", "secret")
    with Node(options=("--declare", write(tmp_path, FILE + USER))) as started:
        yield started


@pytest.mark.parametrize("password", ["", "secret\n"], ids=["missing", "invalid"])
def test_an_existing_user_needs_no_password(node, monkeypatch, password):
    monkeypatch.setenv("ALICE_PASSWORD", password)
    restart(node)
    assert INCOMPLETE not in node.said()


def test_an_edited_file_gets_one_warning(tmp_path):
    text = FILE.replace("config: {", "config: {min.insync.replicas: 2, min.cleanable.dirty.ratio: 0.50, ") + QUOTA + SCHEMA
    with Node(options=("--registry-port", "0", "--declare", write(tmp_path, text))) as node:
        for old, new in ("0.50", "0.5"), ("partitions: 6", "partitions: 7"), ("86400000", "1"), ("1048576", "1"), ("string", "long"):
            write(tmp_path, text.replace(old, new))
            restart(node)
            assert node.said().rpartition("starting dohle")[2].count("run `dohle apply`") == (old != "0.50"), old


def test_a_replaced_user_does_not_get_the_old_password_too(node):
    dohle(node, "user delete alice")
    check_dohle("apply", "-", "-b", node.address, "--timeout", 60, env={"SCRAM_PASSWORD_ALICE": "new"},
                input=json.dumps({"users": {"alice": {"mechanism": "SCRAM-SHA-512"}}}))
    before = dohle(node, "user list")
    restart(node)
    assert dohle(node, "user list") == before


def test_a_deleted_user_without_a_password(node, tmp_path, monkeypatch):
    dohle(node, "user delete alice")
    monkeypatch.delenv("ALICE_PASSWORD")
    write(tmp_path, FILE + USER + QUOTA)
    restart(node)
    assert INCOMPLETE in node.said() and "ALICE_PASSWORD" in node.said()
    assert "1048576" in dohle(node, "quota list --json")


def test_a_first_start_without_a_password_fails_each_time(tmp_path):
    for text in FILE + USER, FILE + USER, USER:
        done = check_dohle("start", "--port", "0", "--set", "dohle.http.listener=", "--data", tmp_path / "data", "--declare", write(tmp_path, text), status=1)
        assert "ALICE_PASSWORD" in done.stderr


def test_a_recreated_topic_that_the_first_records_do_not_fit(node):
    dohle(node, "topic delete prices")
    dohle(node, "topic create prices -p 1")
    restart(node)
    assert INCOMPLETE in node.said() and values(node.port) == []


def test_the_topic_of_the_registry_is_offline(tmp_path):
    with Cluster(combined=["dohle"], brokers=["dohle"]) as cluster:
        cluster.start().create_topic("_schemas", assignment=[[2]], configs={"cleanup.policy": "compact"})
        cluster.create_topic("prices", assignment=[[1]] * 3)
        node, text = cluster[1], FILE.replace("replicas: 3", "replicas: 1") + SCHEMA
        node.start_options = ["--registry-port", "0", "--declare", write(tmp_path, text)]
        restart(node)
        assert "birds-value" in dohle(node, "schema list")
        assert cluster[2].stop() == 0
        cluster.wait_fenced(2)
        write(tmp_path, text + QUOTA)
        restart(node)
        assert INCOMPLETE in node.output() and values(node.port) == PRICES
        assert "1048576" in dohle(node, "quota list --json")


def test_a_start_that_brings_back_a_user_or_an_acl_warns_and_audits(tmp_path, monkeypatch):
    monkeypatch.setenv("ALICE_PASSWORD", "secret")
    file = write(tmp_path, USER + "acls: {principal: 'User:alice', allow: read, topic: shop., prefixed: true, host: 192.0.2.1}")
    settings = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"}
    with Node(settings, options=("--declare", file)) as node:
        restart(node)
        assert "existing cluster" not in Path(node.log.name).read_text()
        dohle(node, "user delete alice")
        dohle(node, "acl remove User:alice read topic:shop. --prefixed --host 192.0.2.1")
        restart(node)
        log = Path(node.log.name).read_text().rpartition("starting dohle")[2]
        assert re.findall(r"audit: principal=Node:1 .*request=(\w+) outcome=OK.*alice", log) == ["AlterUserScramCredentials"] * 2 + ["CreateAcls"]
        user, acl = re.findall(r" warn .*kafka.yaml:\d: .*existing cluster.*`dohle (.*)`", log)
        for command in user, acl:
            check_dohle(*shlex.split(command), "-b", node.address, "--timeout", 60)
        assert "alice" not in dohle(node, "export")


def test_a_start_that_brings_back_one_mechanism_warns(tmp_path, monkeypatch):
    monkeypatch.setenv("ALICE_PASSWORD", "secret")
    with Node(options=("--declare", write(tmp_path, USER))) as node:
        dohle(node, "user delete alice --mechanism SCRAM-SHA-512")
        restart(node)
        assert len(re.findall(r" warn .*SCRAM-SHA-512.*`dohle user set alice`", Path(node.log.name).read_text())) == 1
