"""What files that were written for Confluent's and Bitnami's images rely on. project/compose runs whole files on Docker."""
import re
import socket
import subprocess
import tempfile

import sasl
from certificates import PASSWORD, Authority
from containers import RUN, Container, translated
from dohle import DOHLE, check_dohle, free_port
from kmsg import Connection

CONFIG = "opt/bitnami/kafka/config"


def last_value(text, name):
    return [None, *re.findall(rf"^{re.escape(name)}=(.*)", text, re.M)][-1]


def log_of(variables, files=None, status=0):
    with Container(variables, files, program="echo") as container:
        assert container.start().exit_code() == status, container.log.read_text()
        return container.log.read_text()


def test_the_lines_that_testcontainers_awaits():
    variables = {"KAFKA_BROKER_ID": "0", "KAFKA_ZOOKEEPER_CONNECT": "localhost:2181", "KAFKA_LISTENERS": f"PLAINTEXT://127.0.0.1:{free_port()}"}
    with Container(variables) as container:
        container.start().await_line("[KafkaServer id=0] started").await_line("Transitioning from RECOVERY to RUNNING").await_line()


def test_bitnamis_default_listeners_advertise_the_container():
    name, zookeeper = socket.gethostname(), {"KAFKA_CFG_ZOOKEEPER_CONNECT": "zookeeper:2181"}
    kraft = {"KAFKA_CFG_PROCESS_ROLES": "controller,broker", "KAFKA_CFG_CONTROLLER_LISTENER_NAMES": "CONTROLLER"}
    both = "PLAINTEXT://:9092,CONTROLLER://:9093"
    # With a controller listener, the server advertises its host name by itself.
    for variables, listeners, advertised in (
            ({"ALLOW_PLAINTEXT_LISTENER": "yes"}, both, None), (zookeeper, both, None), (kraft, both, None),
            ({**zookeeper, "KAFKA_CFG_LISTENERS": "PLAINTEXT://:1"}, "PLAINTEXT://:1", f"PLAINTEXT://{name}:1"),
            ({**zookeeper, "KAFKA_CFG_ADVERTISED_LISTENERS": "A://:1,B://b:2"}, "A://0.0.0.0:1,B://0.0.0.0:2", f"A://{name}:1,B://b:2"),
            ({**kraft, "KAFKA_CFG_ADVERTISED_LISTENERS": "PLAINTEXT://a:1"}, "PLAINTEXT://0.0.0.0:1,CONTROLLER://:9093", "PLAINTEXT://a:1"),
            ({"KAFKA_CFG_NUM_PARTITIONS": "3"}, both, "PLAINTEXT://localhost:9092")):
        text = translated(variables)
        assert (last_value(text, "listeners"), last_value(text, "advertised.listeners")) == (listeners, advertised), text


def test_a_dropped_variable_gets_a_warning():
    for name, others in (("KAFKA_HEAP_OPTS", {}), ("JMX_PORT", {}), ("KAFKA_CFG_NUM_PARTITIONS", {"KAFKA_NUM_PARTITIONS": "2"}),
                         ("KAFKA_KRAFT_CLUSTER_ID", {"CLUSTER_ID": "a"}), ("KAFKA_SSL_KEYSTORE_FILENAME", {"KAFKA_SSL_KEYSTORE_LOCATION": "/k"})):
        assert re.search(f"ignoring.* {name}", log_of({name: "1", **others})), name
    assert "KAFKA_LOG.DIRS" in log_of({"KAFKA_LOG.DIRS": "/data"}) or "log.dirs=/data" in translated({"KAFKA_LOG.DIRS": "/data"})
    assert "ignoring" not in log_of({"KAFKA_CFG_NUM_PARTITIONS": "2", "KAFKA_NUM_PARTITIONS": "2", "KAFKA_KRAFT_CLUSTER_ID": "a", "KAFKA_HOME": "/"})
    text = translated({"KAFKA_LISTENER_NAME_A_SCRAM-SHA-256_SASL_JAAS_CONFIG": "one \\\ntwo"})
    assert "listener.name.a.scram-sha-256.sasl.jaas.config=one \\\ntwo\n" in text, text


def test_bitnamis_logins_and_stores():
    port, controller = free_port(), free_port()
    variables = {
        "KAFKA_CFG_PROCESS_ROLES": "controller,broker", "KAFKA_CFG_NODE_ID": "0", "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS": f"0@localhost:{controller}",
        "KAFKA_CFG_LISTENERS": f"CLIENT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller}", "KAFKA_CFG_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
        "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP": "CLIENT:SASL_SSL,CONTROLLER:SASL_PLAINTEXT", "KAFKA_CFG_INTER_BROKER_LISTENER_NAME": "CLIENT",
        "KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL": "PLAIN", "KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL": "PLAIN",
        "KAFKA_CLIENT_USERS": "alice,bob", "KAFKA_CLIENT_PASSWORDS": 'a"\\$x,b', "KAFKA_CONTROLLER_PASSWORD": "c d", "KAFKA_TLS_TYPE": "PEM",
        "KAFKA_CLIENT_SASL_MECHANISM": "SCRAM-SHA-512"}
    with tempfile.TemporaryDirectory() as folder:
        authority = Authority(folder)
        identity = authority.issue("/CN=node")
        stores = {"keystore.pem": identity.chain, "keystore.key": identity.key, "truststore.pem": authority.certificate}
        with Container(variables, {f"{CONFIG}/certs/kafka.{name}": path.read_text() for name, path in stores.items()}) as container:
            container.start().await_line("log in to listener client as alice").await_line()
            for user, password, accepted in (("alice", 'a"\\$x', True), ("bob", "b", True), ("bob", "c", False), ("user", "bitnami", False),
                                             ("controller_user", "c d", False)):
                with authority.wrap(Connection(port)) as link:
                    assert (sasl.plain(link, user, password)["ErrorCode"] == 0) == accepted, user
            with Connection(controller) as link:
                assert sasl.plain(link, "controller_user", "c d")["ErrorCode"] == 0
            check_dohle("topic", "list", "-b", f"127.0.0.1:{port}", "--client-config", container.root / CONFIG / "consumer.properties")


def test_bitnamis_stores_require_client_certificates_by_default():
    files = {f"bitnami/kafka/config/certs/kafka.{name}.jks": "" for name in ("keystore", "truststore")}
    variables = {"KAFKA_CFG_LISTENERS": "SSL://:1", "KAFKA_CERTIFICATE_PASSWORD": PASSWORD}
    text = translated(variables, files)
    assert (last_value(text, "ssl.client.auth"), last_value(text, "ssl.truststore.password")) == ("required", PASSWORD), text
    assert last_value(translated({**variables, "KAFKA_TLS_CLIENT_AUTH": "none"}, files), "ssl.client.auth") == "none"
    assert last_value(translated({**variables, "KAFKA_TLS_SSL_CLIENT_AUTH": "none"}, files), "listener.name.ssl.ssl.client.auth") == "none"


def test_bitnamis_jaas_file():
    port = free_port()
    variables = {"ALLOW_PLAINTEXT_LISTENER": "yes", "KAFKA_CFG_LISTENERS": f"SASL_PLAINTEXT://127.0.0.1:{port}", "KAFKA_CFG_SASL_ENABLED_MECHANISMS": "PLAIN",
                 "KAFKA_CFG_INTER_BROKER_LISTENER_NAME": "SASL_PLAINTEXT", "KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL": "PLAIN"}
    jaas = f'KafkaServer {{ {sasl.MODULES["PLAIN"]} required username="alice" password="a" user_alice="a"; }};'
    with Container(variables, {f"{CONFIG}/kafka_jaas.conf": jaas}) as container:
        container.start().await_line()
        with Connection(port) as link:
            assert sasl.plain(link, "alice", "a")["ErrorCode"] == 0


def test_bitnamis_init_scripts_run_once():
    with Container({}, {"docker-entrypoint-initdb.d/a.sh": "echo the script ran", "bitnami/kafka/data/.keep": ""}, program="true") as container:
        for first in (True, False):
            assert container.start().exit_code() == 0
            assert ("the script ran" in container.log.read_text()) == first
    assert "a.sh failed" in log_of({}, {"docker-entrypoint-initdb.d/a.sh": "false"}, status=2)


def test_kafka_server_start_takes_overrides():
    with tempfile.NamedTemporaryFile("w") as file, tempfile.TemporaryDirectory() as data:
        print("node.id=4\ndohle.http.listener=", file=file, flush=True)
        command = [RUN.with_name("kafka-server-start"), file.name, "--override", f"log.dirs={data}", "--override", "listeners=PLAINTEXT://127.0.0.1:0"]
        with subprocess.Popen(command, env={"DOHLE": DOHLE, "PATH": "/usr/bin:/bin"}, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as server:
            started = any("[KafkaServer id=4] started" in line for line in server.stdout)
            server.terminate()
        assert started
