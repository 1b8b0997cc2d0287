"""`dohle user import` with the output of Kafka's tool."""
import base64
import hashlib
import hmac
import json
import sys
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "security/acls"))
import kmsg
import sasl
from dohle import check_dohle, until
from secured import PASSWORD, Secured

REAL = sasl.EXPORTED_USER
OTHER_LINES = ("Warning: --zookeeper is deprecated and will be removed in a future version of Kafka.\n"
               "Configs for default user-principal are consumer_byte_rate=5\nConfigs for user-principal 'idle' are \n"
               "Configs for user-principal 'alice', client-id 'c' are request_percentage=5\n")


def credential(password, bits=256, iterations=4096):
    salted = hashlib.pbkdf2_hmac(f"sha{bits}", password.encode(), b"salt", iterations)
    stored = hashlib.new(f"sha{bits}", hmac.digest(salted, b"Client Key", f"sha{bits}")).digest()
    salt, stored, server = (base64.b64encode(part).decode() for part in (b"salt", stored, hmac.digest(salted, b"Server Key", f"sha{bits}")))
    return f"SCRAM-SHA-{bits}=salt={salt},stored_key={stored},server_key={server},iterations={iterations}"


def line(user, *configs):
    return f"Configs for user-principal '{user}' are {','.join(configs)}\n"


@pytest.fixture(scope="module")
def node():
    settings = {"listener.name.clients.sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"}
    with Secured(controllers=["dohle"], brokers=["dohle"], settings=settings) as cluster:
        yield cluster.start().brokers[0]


def run(node, text, *options, status=0):
    done = check_dohle("user", "import", "-", "-b", node.address, *options, input=text, status=status)
    node.cluster.settle()
    assert "_key" not in done.stdout + done.stderr
    assert "BlhOp0" not in done.stdout + done.stderr
    return done


def logs_in(node, user, password, bits=256):
    with kmsg.Connection(node.sasl_ports[0], 60) as connection:
        return sasl.scram(connection, user, password, bits=bits)["ErrorCode"] == 0


def test_users_keep_their_passwords_through_a_restart(node):
    odd = "CN=a b,O=x' are y"
    done = run(node, (OTHER_LINES + REAL + "kafka-1  | " + line(odd, credential("p", 512, 8192), "consumer_byte_rate=1", credential("q"))).replace("\n", "\r\n"))
    assert "quotas are not imported" in done.stderr
    until(lambda: "user=alice import=SCRAM-SHA-512" in "".join(member.log.read_text() for member in node.cluster.nodes), "the audit line")
    node.stop()
    node.start()
    assert logs_in(node, "alice", "secret", 512)
    assert not logs_in(node, "alice", "wrong", 512)
    assert logs_in(node, odd, "p", 512)
    assert logs_in(node, odd, "q")


def test_an_existing_credential_changes_only_by_name(node):
    check_dohle("user", "set", "node", "-m", "SCRAM-SHA-512", "-b", node.address, input="ours")
    node.cluster.settle()
    text = line("node", credential("theirs"), credential("theirs", 512)) + line("new", credential("n"))
    done = run(node, text, "--json")
    assert [(row["user"], row["done"]) for row in map(json.loads, done.stdout.splitlines())] == [("new", "imported"), ("node", "imported"), ("node", "skipped")]
    assert "--replace NAME" in done.stderr
    assert logs_in(node, "node", "ours", 512)
    assert logs_in(node, "node", "theirs") and not logs_in(node, "node", "theirs", 512)
    assert 'no user "nod"' in run(node, text, "--replace", "nod", status=2).stderr
    run(node, text, "--replace", "node")
    assert logs_in(node, "node", "theirs", 512)


def test_a_second_import_adds_a_mechanism_and_deletes_none(node):
    run(node, line("growing", credential("p")))
    assert "skipped" not in run(node, line("growing", credential("p", 512))).stdout
    assert logs_in(node, "growing", "p") and logs_in(node, "growing", "p", 512)


def test_a_replaced_user_loses_the_password_of_another_mechanism(node):
    check_dohle("user", "set", "app", "-b", node.address, input="temporary")
    node.cluster.settle()
    assert logs_in(node, "app", "temporary")
    assert 'deleted the SCRAM-SHA-256 credential of "app"' in run(node, line("app", credential("real", 512)), "--replace", "app").stdout
    assert logs_in(node, "app", "real", 512)
    assert not logs_in(node, "app", "temporary")


def test_a_second_import_names_a_user_that_the_file_has_lost(node):
    assert '"leaver"' not in run(node, line("leaver", credential("p")) + line("stayer", credential("p"))).stderr
    warnings = run(node, line("stayer", credential("p"))).stderr
    assert 'user "leaver" is not in the file' in warnings and "`dohle user delete NAME`" in warnings and '"stayer"' not in warnings
    check_dohle("user", "delete", "leaver", "-b", node.address)
    node.cluster.settle()
    assert not logs_in(node, "leaver", "p")


@pytest.mark.parametrize(("text", "message"), [
    (REAL[:100] + "\n" + REAL[100:], ":2: the credential is incomplete"),
    (REAL.partition(" are ")[2], ":2: the credential is incomplete"),
    (REAL.replace("512", "256"), ":2: the credential is incomplete"),
    (REAL.replace("512", "1"), ":2: the credential is incomplete"),
    ("SCRAM credential configs for user-principal 'alice' are SCRAM-SHA-512=iterations=4096\n", "not with --bootstrap-server"),
    (REAL + REAL, "a user twice"),
    (REAL.strip() + " " + line("bob", credential("p")), ":2: the line has several users"),
], ids=["wrapped", "no name", "key size", "mechanism", "bootstrap", "twice", "joined"])
def test_a_damaged_file_imports_nothing(node, text, message):
    assert message in run(node, line("first", credential("p")) + text, status=1).stderr
    assert not logs_in(node, "first", "p")


def test_a_file_without_credentials_names_the_command(node):
    assert "kafka-configs.sh --zookeeper" in run(node, OTHER_LINES, status=1).stderr


def test_an_unusable_credential_does_not_stop_the_others(node):
    assert 'user "heavy" was not imported' in run(node, line("heavy", credential("p", iterations=20000)) + line("light", credential("p")), status=1).stderr
    assert logs_in(node, "light", "p")


def test_it_needs_alter_on_the_cluster(node):
    login = ["-b", f"127.0.0.1:{node.sasl_ports[0]}", "-Xsecurity.protocol=SASL_PLAINTEXT", "-Xsasl.mechanism=PLAIN", "-Xsasl.username=bob",
             f"-Xsasl.password={PASSWORD}"]
    for operation, status in (("describe", 1), ("alter", 0)):
        check_dohle("acl", "add", "User:bob", operation, "cluster", "-b", node.address)
        node.cluster.settle()
        check_dohle("user", "import", "-", *login, input=line("guest", credential("p")), status=status)
        node.cluster.settle()
        assert logs_in(node, "guest", "p") == (status == 0)


@pytest.mark.parametrize("keys", [b"", bytes(63), bytes(128)], ids=len)
def test_the_controller_checks_the_size_of_the_keys(node, keys):
    upsertion = {"Name": "raw", "Mechanism": 1, "Iterations": -1, "Salt": b"s", "SaltedPassword": b"", "_tags": {10088: (4096).to_bytes(4, "big") + keys}}
    assert node.request("AlterUserScramCredentials", 0, {"Upsertions": [upsertion]})["Results"][0]["ErrorCode"] == 93
