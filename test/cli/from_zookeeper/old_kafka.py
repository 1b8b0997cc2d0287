"""A cluster of Apache Kafka in ZooKeeper mode, with ACLs. Clients log in with SCRAM over TLS, and the test's setup uses a plaintext listener."""
import contextlib
import json
import subprocess
from pathlib import Path

import kafka
import sasl
from certificates import Authority
from dohle import ROOT, Skip, free_port
from nodes import JVM, READY_SECONDS, SMALL, wait_for, write_properties
from topic_client import ask

MECHANISM = "SCRAM-SHA-512"


def number_of(version):
    return tuple(map(int, version.split(".")))


def libs_of(version):
    libs = ROOT / f"build/kafka-zookeeper-{version}"
    if reason := kafka.jars(Path(__file__).with_name("pom.xml"), libs, f"-Dkafka={version}"):
        raise Skip(reason)
    return libs


def secured_listener(ca, port):
    """The settings of a broker, of Kafka or Dohle."""
    return {"sasl.enabled.mechanisms": MECHANISM, f"listener.name.sasl_ssl.{MECHANISM.lower()}.sasl.jaas.config": sasl.jaas(MECHANISM),
            "super.users": "User:ANONYMOUS;User:admin", **ca.issue(f"/CN=broker-{port}", "IP:127.0.0.1,DNS:localhost").pkcs12()}


class Broker:
    is_controller = False  # For Link.attach(): it has no controller listener.

    def __init__(self, cluster, number, settings):
        self.cluster, self.port, self.secured_port, self.process = cluster, free_port(), free_port(), None
        self.address, self.config = f"127.0.0.1:{self.port}", cluster.folder / f"broker-{number}.properties"
        authorizer = "auth.SimpleAclAuthorizer" if number_of(cluster.version) < (2, 4) else "authorizer.AclAuthorizer"
        self.settings = {
            **SMALL, "broker.id": number, "zookeeper.connect": cluster.zookeeper, "log.dirs": cluster.folder / f"broker-{number}",
            "zookeeper.connection.timeout.ms": READY_SECONDS * 1000, "zookeeper.session.timeout.ms": 60000,
            "listeners": f"PLAINTEXT://{self.address},SASL_SSL://127.0.0.1:{self.secured_port}", "authorizer.class.name": f"kafka.security.{authorizer}",
            **secured_listener(cluster.ca, self.port), **settings}

    def launch(self):
        write_properties(self.config, self.settings)
        with self.config.with_suffix(".log").open("a") as log:
            self.process = subprocess.Popen([*self.cluster.java, "kafka.Kafka", self.config], stdout=log, stderr=log)

    def stop(self):
        self.process.terminate()
        self.process.wait()

    def kill(self):
        self.process.kill()
        self.process.wait()


class OldKafka(contextlib.ExitStack):
    def __init__(self, version, folder, count=1, settings=None):
        super().__init__()
        self.version, self.folder, self.ca = version, folder, Authority(folder)
        self.java = ["java", *JVM, f"-Dlogback.configurationFile={Path(__file__).with_name('logback.xml')}", "-cp", f"{libs_of(version)}/*"]
        self.zookeeper = f"127.0.0.1:{free_port()}"
        factors = {"offsets.topic.replication.factor": count, "transaction.state.log.replication.factor": count,
                   "transaction.state.log.min.isr": max(count - 1, 1), "min.insync.replicas": max(count - 1, 1)}
        self.brokers = [Broker(self, number, factors | (settings or {})) for number in range(1, count + 1)]
        self.address, self.port = self.brokers[0].address, self.brokers[0].port

    def start(self):
        config = self.folder / "zoo.cfg"
        write_properties(config, {"dataDir": self.folder / "zookeeper", "clientPort": self.zookeeper.partition(":")[2], "clientPortAddress": "127.0.0.1",
                                  "admin.enableServer": "false", "maxSessionTimeout": 60000})
        self.zookeeper_process = self.enter_context(subprocess.Popen(
            [*self.java, "org.apache.zookeeper.server.ZooKeeperServerMain", config], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        self.callback(self.zookeeper_process.kill)
        for broker in self.brokers:
            broker.launch()
            self.callback(broker.kill)
        self.wait_ready()
        return self

    def wait_ready(self):
        wait_for("all brokers", lambda: all(len(ask(broker, "Metadata", 4, {"Topics": []})["Brokers"]) == len(self.brokers) for broker in self.brokers),
                 READY_SECONDS)

    def kafka_configs(self, *words):
        return subprocess.run([*self.java, "kafka.admin.ConfigCommand", "--zookeeper", self.zookeeper, *words], check=True, capture_output=True,
                              text=True).stdout

    def reassign(self, topic, replicas):
        """Gives partition 0 these replicas, with Kafka's own tool."""
        plan = self.folder / "plan.json"
        plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": topic, "partition": 0, "replicas": replicas}]}))
        server = ("--zookeeper", self.zookeeper) if number_of(self.version) < (3, 0) else ("--bootstrap-server", self.address)
        subprocess.run([*self.java, "kafka.admin.ReassignPartitionsCommand", *server, "--execute", "--reassignment-json-file", plan], check=True,
                       capture_output=True)
        wait_for("the reassignment", lambda: all(
            ask(broker, "Metadata", 4, {"Topics": [{"Name": topic}]})["Topics"][0]["Partitions"][0]["ReplicaNodes"] == replicas for broker in self.brokers),
                 READY_SECONDS)

    def add_user(self, name, password, *configs):
        """`configs` are quotas, such as "producer_byte_rate=1000". From 3.0 on, the tool no longer writes those to ZooKeeper."""
        credential, by_tool = f"{MECHANISM}=[password={password}]", number_of(self.version) < (3, 0)
        self.kafka_configs("--alter", "--entity-type", "users", "--entity-name", name, "--add-config", ",".join([credential, *configs * by_tool]))
        if configs and not by_tool:
            changes = [{"Key": key, "Value": float(value)} for key, value in (config.split("=") for config in configs)]
            request = {"Entries": [{"Entity": [{"EntityType": "user", "EntityName": name}], "Ops": changes}]}
            assert ask(self, "AlterClientQuotas", 0, request)["Entries"][0]["ErrorCode"] == 0
