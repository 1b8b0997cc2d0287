"""Follows docs/from-zookeeper.md, while Java applications of the old cluster's release run."""
import contextlib
import os
import shlex
import subprocess
from pathlib import Path

import manual
import sasl
from dohle import DOHLE, Skip, check_dohle, free_port, need_toolchain
from nodes import READY_SECONDS, Cluster, wait_for, write_properties
from old_kafka import MECHANISM, OldKafka, secured_listener

PASSWORDS = {"app": "app-secret", "admin": "old-admin"}
NEW_ADMIN_PASSWORD = "new-admin"
PATIENT = ("--timeout", 100)


def client_settings(user, password):
    return {"security.protocol": "SASL_SSL", "sasl.mechanism": MECHANISM, "sasl.jaas.config": sasl.jaas(MECHANISM, username=user, password=password)}


def java_17():
    """The SASL clients of Kafka before 3.9.1 call Subject.getSubject, which fails on Java 25."""
    if reason := need_toolchain("java17"):
        raise Skip(reason)
    return next(Path("/usr/lib/jvm").glob("java-17-openjdk-*/bin/java"))


class Applications:
    def __init__(self, old):
        self.old, self.output, self.process = old, old.folder / "applications.txt", None
        self.output.touch()
        store = old.folder / "trusted.jks"
        subprocess.run(["keytool", "-importcert", "-noprompt", "-storetype", "JKS", "-storepass", "secret", "-keystore", store, "-file", old.ca.certificate],
                       check=True, capture_output=True)
        self.settings = client_settings("app", PASSWORDS["app"]) | {"ssl.truststore.location": store, "ssl.truststore.password": "secret"}

    def printed(self, word):
        assert self.process is None or self.process.poll() in (None, 0), self.output.with_suffix(".log").read_text()[-3000:]
        return [line.split()[1] for line in self.output.read_text().rpartition("\n")[0].splitlines() if line.startswith(word + " ")]

    def start(self, address):
        config = self.output.with_suffix(".properties")
        write_properties(config, self.settings | {"bootstrap.servers": address})
        java = [java_17(), *self.old.java[1:]]
        with self.output.open("a") as output, self.output.with_suffix(".log").open("a") as log:
            self.process = subprocess.Popen([*java, Path(__file__).with_name("Applications.java"), config, ["0", *self.printed("next")][-1]],
                                            stdin=subprocess.PIPE, stdout=output, stderr=log, bufsize=0)
        self.old.callback(self.process.kill)

    def wait_for_more(self, count=300):
        before = len(self.printed("read"))
        wait_for("more records", lambda: len(self.printed("read")) >= before + count, READY_SECONDS)

    def expected(self):
        return sorted(f"{number}/{partition}" for number in self.printed("wrote") for partition in range(3))

    def drain(self):
        stops = len(self.printed("next"))
        self.process.stdin.write(b"\n")
        wait_for("the last record", lambda: len(self.printed("next")) > stops and set(self.printed("read")) >= set(self.expected()), READY_SECONDS)

    def stop(self):
        self.process.stdin.close()
        assert self.process.wait(READY_SECONDS) == 0


def new_cluster(old, stack):
    count = len(old.brokers)
    cluster = stack.enter_context(Cluster(combined=["dohle"] * count, settings={
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "transaction.state.log.min.isr": 1,
        "offsets.topic.replication.factor": count, "transaction.state.log.replication.factor": count}))
    ports = [free_port() for _ in cluster.brokers]
    for node, port in zip(cluster.brokers, ports, strict=True):
        node.settings |= secured_listener(old.ca, port) | {
            "listeners": f"PLAINTEXT://{node.address},CONTROLLER://127.0.0.1:{node.controller_port},SASL_SSL://127.0.0.1:{port}",
            "advertised.listeners": f"PLAINTEXT://{node.address},SASL_SSL://127.0.0.1:{port}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL"}
    cluster.start(f"--add-scram={MECHANISM}=[name=admin,password={NEW_ADMIN_PASSWORD}]")
    return f"127.0.0.1:{ports[0]}"


def set_up(old):
    for user, password in PASSWORDS.items():
        old.add_user(user, password)
    check_dohle("topic", "create", "app-input", "app-output", "--partitions", 3, "--replicas", len(old.brokers), "-b", old.address, *PATIENT)
    for resource in ("topic", "group", "transactional-id"):
        check_dohle("acl", "add", "User:app", "all", f"{resource}:app-", "--prefixed", "-b", old.address, *PATIENT)


def steps_for(old, old_address, new_address):
    for name, password in (("old", PASSWORDS["admin"]), ("new", NEW_ADMIN_PASSWORD)):
        write_properties(old.folder / f"{name}.properties", client_settings("admin", password) | old.ca.truststore())
    words = {"old:9093": old_address, "new:9093": new_address, "zookeeper:2181": old.zookeeper,
             "kafka-configs.sh": shlex.join([*old.java, "kafka.admin.ConfigCommand"])}
    for block in manual.blocks("docs/from-zookeeper.md", "sh"):
        for word, replacement in words.items():
            block = block.replace(word, replacement)
        yield block


def follow(version, folder, count):
    with OldKafka(version, folder, count) as old, contextlib.ExitStack() as stack:
        set_up(old.start())
        old_address, new_address = f"127.0.0.1:{old.brokers[0].secured_port}", new_cluster(old, stack)
        check, import_users, mirror, status, promote, check_old = steps_for(old, old_address, new_address)
        options = {"cwd": folder, "env": os.environ | {"PATH": f"{Path(DOHLE).parent}:{os.environ['PATH']}"}, "text": True, "stdout": subprocess.PIPE,
                   "stderr": subprocess.STDOUT}

        def run(block, code=0):
            result = subprocess.run(["sh", "-ec", block], check=False, **options)
            assert code is None or result.returncode == code, result.stdout
            return result

        applications = Applications(old)
        applications.start(old_address)
        applications.wait_for_more()
        assert "dohle user import" in run(check).stdout
        assert f'imported the {MECHANISM} credential of "app"' in run(import_users).stdout
        with (folder / "mirror.log").open("w") as log:
            running = stack.enter_context(subprocess.Popen(["sh", "-c", f"exec {mirror.strip()}"], **options | {"stdout": log}))
        stack.callback(running.kill)
        for broker in old.brokers if count > 1 else ():
            applications.wait_for_more()
            broker.stop()
            applications.wait_for_more()
            broker.launch()
            old.wait_ready()
            check_dohle("cluster", "health", "--wait", READY_SECONDS, "-b", old.address)
        wait_for("a ready standby", lambda: run(status, None).returncode == 0, READY_SECONDS)
        applications.stop()
        running.terminate()
        assert running.wait() == 0, (folder / "mirror.log").read_text()
        run(promote)
        applications.start(new_address)
        applications.wait_for_more()
        assert "Stable" not in run(check_old).stdout
        for broker in old.brokers:
            broker.kill()
        old.zookeeper_process.kill()
        applications.wait_for_more()
        applications.drain()
        applications.stop()
        assert sorted(applications.printed("read")) == applications.expected()
        print(f"Kafka {version}: {len(applications.expected())} records, each read once")
