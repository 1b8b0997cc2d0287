"""A node does not start with less protection than its settings, its declared file or its stored ACLs ask for."""
import contextlib

import pytest
import sasl
from certificates import Authority
from dohle import Node, check_dohle, free_port, run_dohle
from nodes import Cluster

pytestmark = pytest.mark.logs_errors("would not (be )?enforce|may be missing|could not create the declared")
UNENFORCED = "dohle.security.allow.unenforced"
AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
PLAIN = sasl.jaas("PLAIN", user_alice="secret")
LOGINS = {"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CLIENTS:SASL_SSL", "sasl.enabled.mechanisms": "PLAIN",
          "listener.name.clients.plain.sasl.jaas.config": PLAIN}
FILE = """topics: {payroll: {records: [{value: a salary}]}}
acls: [{principal: "User:ANONYMOUS", deny: read, topic: payroll}]
"""


@pytest.fixture(scope="module")
def stores(tmp_path_factory):
    authority = Authority(tmp_path_factory.mktemp("stores"))
    return authority.issue("/CN=node").keystore() | authority.truststore()


def refusal(node):
    """The node's errors. It must name the way to start."""
    node.launch()
    assert not node.process.stdout.readline() and node.process.wait() > 0, node.said()
    assert f"set {UNENFORCED}=true" in node.said(), node.said()
    return "\n".join(line for line in node.said().splitlines() if " warn " not in line)


@contextlib.contextmanager
def not_started(*arguments, **options):
    with contextlib.ExitStack() as stack:
        yield stack.push(Node(*arguments, **options))


@pytest.mark.parametrize(("name", "value", "advice"), [
    ("allow.everyone.if.no.acl.found", "false", "authorizer.class.name="), ("super.users", "User:admin", "authorizer.class.name="),
    ("dohle.oauthbearer.groups.claim", "groups", "authorizer.class.name="), ("authoriser.class.name", "a.B", "write authorizer.class.name"),
    ("ssl.client.auth", "required", "no listener uses TLS"), ("dohle.ssl.crl.location", "lists.pem", "no listener uses TLS"),
    ("sasl.enabled.mechanisms", "SCRAM-SHA-512", "no listener uses SASL"), ("listener.name.plaintext.plain.sasl.jaas.config", PLAIN, "has no SASL")])
def test_a_setting_that_an_open_node_would_ignore(name, value, advice):
    with not_started({name: value}) as node:
        errors = refusal(node)
        assert name in errors and advice in errors and "secret" not in errors, errors
        node.settings[UNENFORCED] = "true"
        node.start()


@pytest.mark.parametrize(("name", "value", "repaired"), [
    ("ssl.client.auth", "required", "listener.name.clients.ssl.client.auth"),
    ("listener.name.CLIENTS.ssl.client.auth", "required", "listener.name.clients.ssl.client.auth"),
    ("listener.name.sasl_ssl.ssl.client.auth", "required", "listener.name.clients.ssl.client.auth"),
    ("listener.name.clients.ssl.client.auht", "required", "listener.name.clients.ssl.client.auth"),
    ("listener.name.client.connections.max.reauth.ms", "1000", "listener.name.clients.connections.max.reauth.ms")])
def test_a_setting_that_reaches_no_listener(stores, name, value, repaired):
    with not_started(LOGINS | stores | {name: value}) as node:
        node.settings["listeners"] += f",CLIENTS://127.0.0.1:{free_port()}"
        assert name in refusal(node)
        node.settings |= {name: None, repaired: value}
        node.start()


def test_settings_that_keep_nobody_out_or_are_for_other_nodes():
    with Node(LOGINS | {"sasl.enabled.mechanisms": "GSSAPI", "allow.everyone.if.no.acl.found": "true", "super.users": "", "ssl.client.auth": "none"}) as node:
        assert "would not be enforced" not in node.said()


def reads_payroll(node):
    return "a salary" in run_dohle("consume", "payroll", "-b", node.address).stdout


def test_declared_acls_need_an_authorizer(tmp_path):
    (file := tmp_path / "kafka.yaml").write_text(FILE)
    with not_started(options=("--declare", file), data=tmp_path / "data") as node:
        assert "kafka.yaml:2" in refusal(node) and "authorizer.class.name=" in node.said() and not (tmp_path / "data").exists()
        node.settings[UNENFORCED] = "true"
        node.start()
        assert reads_payroll(node) and node.stop() == 0
        node.settings |= AUTHORIZER | {UNENFORCED: None, "allow.everyone.if.no.acl.found": "true"}
        node.start()
        assert not reads_payroll(node)


def test_only_a_test_server_without_logins_skips_declared_acls(tmp_path):
    (file := tmp_path / "kafka.yaml").write_text(FILE)
    assert "ACLs are left out" in check_dohle("start", "--test", "--declare", file, input="").stderr
    done = check_dohle("start", "--test", "--declare", file, "--set", "listeners=SASL_PLAINTEXT://127.0.0.1:0", input="", status=2)
    assert "would not be enforced" in done.stderr


def test_stored_acls_need_an_authorizer():
    with Node(AUTHORIZER | {"allow.everyone.if.no.acl.found": "true"}) as node:
        check_dohle("topic", "create", "payroll", "-b", node.address)
        check_dohle("produce", "payroll", "-b", node.address, input="a salary\n")
        check_dohle("acl", "add", "User:hr", "read", "topic:payroll", "-b", node.address)
        assert not reads_payroll(node) and node.stop() == 0
        node.settings["authorizer.class.name"] = None
        assert "the cluster has ACLs" in refusal(node)
        node.settings[UNENFORCED] = "true"
        node.start()
        assert reads_payroll(node) and "enforces none" in node.said()


def test_a_restart_needs_the_declared_deny_acls(tmp_path):
    """The controller has no authorizer, so it refuses ACLs."""
    (file := tmp_path / "kafka.yaml").write_text(FILE)
    with Cluster(controllers=["dohle"], brokers=["dohle"]) as cluster:
        cluster.start().create_topic("payroll", replicas=1)
        assert cluster[1].stop() == 0
        cluster[1].settings |= AUTHORIZER | {"super.users": "User:ANONYMOUS"}
        cluster[1].write_config()
        done = check_dohle("start", cluster[1].config, "--declare", file, status=1)
        assert "restricts access may be missing" in done.stderr and UNENFORCED in done.stderr
