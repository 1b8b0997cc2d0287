"""What the libraries' tests expect around them: SASL listeners, users, certificates and Kafka's scripts."""
import contextlib
import hashlib
import json
import subprocess

import kafka
import kmsg
from certificates import PASSWORD, Authority, openssl
from dohle import DOHLE, Node
from nodes import Cluster

MODULES = "org.apache.kafka.common.security"
SCRAM_USERS = (("adminscram256", "admin-secret-256", 1, "sha256"), ("adminscram512", "admin-secret-512", 2, "sha512"))
# Some tests produce records with timestamps from 1970, and wait for them forever if a retention check deletes them first.
NO_RETENTION_CHECKS = {"log.initial.task.delay.ms": "86400000", "log.retention.check.interval.ms": "86400000"}


def secured_node(directory):
    """The settings of the node, and the variables that tell librdkafka's tests about the client certificate."""
    ca = Authority(directory)
    # With ssl.client.auth=required, librdkafka's test expects the alert of Java 17 instead of the one that TLS 1.3 specifies.
    settings = {
        "listeners": "PLAINTEXT://localhost:9092,SASL_PLAINTEXT://localhost:9093,SASL_SSL://localhost:9094",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found": "true",
        "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER", "listener.name.sasl_ssl.ssl.client.auth": "requested",
        "dohle.security.allow.unenforced": "true",  # Some suites replace the listeners.
        **ca.issue("/CN=localhost").keystore(), **ca.truststore()}
    for prefix in ("listener.name.sasl_plaintext", "listener.name.sasl_ssl"):
        settings |= {
            f"{prefix}.plain.sasl.jaas.config": f'{MODULES}.plain.PlainLoginModule required user_admin="admin-secret" user_adminplain="admin-secret";',
            f"{prefix}.scram-sha-256.sasl.jaas.config": f"{MODULES}.scram.ScramLoginModule required;",
            f"{prefix}.scram-sha-512.sasl.jaas.config": f"{MODULES}.scram.ScramLoginModule required;",
            f"{prefix}.oauthbearer.sasl.jaas.config": f'{MODULES}.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="node";'}
    environment = {"SSL_client_auth": "requested", "SSL_password": PASSWORD, "SSL_ca_pem": ca.certificate, "SSL_all_cas_pem": ca.certificate, "SSL_ca_der": der(ca)}
    client = ca.issue("/CN=client", rsa=True)
    key, store = client.directory / "key.der", client.directory / "client.p12"
    openssl("rsa", "-in", client.key, "-traditional", "-outform", "DER", "-out", key)
    openssl("pkcs12", "-export", "-in", client.pem, "-certfile", ca.certificate, "-out", store, "-passout", f"pass:{PASSWORD}")
    environment |= {"SSL_pub_pem": client.chain, "SSL_pub_der": der(client), "SSL_priv_pem": client.key, "SSL_priv_der": key, "SSL_pkcs": store}
    return settings, {name: str(value) for name, value in environment.items()}


def der(identity):
    path = identity.directory / "certificate.der"
    path.write_bytes(identity.der)
    return path


def add_scram_users(port):
    users = [{"Name": name, "Mechanism": mechanism, "Iterations": 4096, "Salt": b"salt",
              "SaltedPassword": hashlib.pbkdf2_hmac(digest, password.encode(), b"salt", 4096)} for name, password, mechanism, digest in SCRAM_USERS]
    with kmsg.Connection(port) as connection:
        results = connection.ask("AlterUserScramCredentials", 0, {"Upsertions": users})["Results"]
    assert not any(result["ErrorCode"] for result in results), results


@contextlib.contextmanager
def brokers(count, security, settings, fault=""):
    """Yields the bootstrap servers of the plaintext listeners. SASL_SSL is on port 9094 of the first node. `fault` has rules for a single node."""
    settings = NO_RETENTION_CHECKS | settings
    if count > 1:
        with Cluster(combined=["dohle"] * count, settings={**security, **settings}) as cluster:
            for node in cluster.nodes:
                node.settings = {"listeners": f"PLAINTEXT://{node.address},SASL_SSL://127.0.0.1:{9093 + node.id},CONTROLLER://{node.controller_address}",
                                 "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT",
                                 "super.users": "User:ANONYMOUS"}
            add_scram_users(cluster.start()[1].port)
            cluster.create_topic("ready")  # Every node that has this topic has the users too.
            yield cluster.bootstrap
        return
    node = Node({**security, **settings}, options=("--test",) if fault else ())
    with contextlib.ExitStack() as stack:
        stack.push(node)
        ready = node.start()
        for rule in filter(None, fault.split(";")):
            subprocess.run([DOHLE, "fault", "--control", json.loads(ready)["control"], "add", *rule.split()], check=True, stdout=subprocess.DEVNULL)
        add_scram_users(9092)
        yield "localhost:9092"


def install_kafka_scripts(directory):
    """Makes `directory` usable as KAFKA_PATH."""
    (directory / "bin").mkdir()
    (directory / "libs").symlink_to(kafka.LIBS)
    for name, main in (("run-class", ""), ("acls", "org.apache.kafka.tools.AclCommand"), ("topics", "org.apache.kafka.tools.TopicCommand")):
        script = directory / f"bin/kafka-{name}.sh"
        script.write_text(f'#!/bin/sh\nexec java -cp "$CLASSPATH:{kafka.LIBS}/*" {main} "$@"\n')
        script.chmod(0o755)
