"""Java and librdkafka clients and a Streams application keep running through a forced failover and a planned switch back."""
import collections
import contextlib
import json
import socket
import subprocess
import threading
import time
from pathlib import Path

import clients
import kafka
import pytest
import sasl
from certificates import Authority
from dohle import ROOT, free_port, run_dohle
from nodes import JVM, wait_for, write_properties
from secured import PASSWORD, Secured, acl
from support import committed, consumed, dohle, new_archive, offset, running
from topic_calls import values_of

HERE, LIBS = Path(__file__).parent, ROOT / "build/test-streams/libs"
PRODUCERS, ASSIGNED, GROUPS = ([f"{library}-{kind}" for library in ("java", "librdkafka") for kind in kinds]
                               for kinds in (["producer"], ["assigned"], ["classic", "consumer"]))
LOGIN = {"security.protocol": "SASL_SSL", "sasl.mechanism": "PLAIN"}


class Address:
    """A load balancer, which both clusters advertise to the applications."""

    def __init__(self):
        self.listener = socket.create_server(("127.0.0.1", free_port()))
        self.text = f"127.0.0.1:{self.listener.getsockname()[1]}"
        self.cluster, self.drops_responses, self.sockets, self.lock = None, False, [], threading.Lock()
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        while True:
            client = self.listener.accept()[0]
            with self.lock:
                if self.cluster is None:
                    client.close()
                    continue
                broker = socket.create_connection(("127.0.0.1", self.cluster[1].sasl_ports[0]))
                self.sockets += [client, broker]
            for arguments in ((client, broker, False), (broker, client, True)):
                threading.Thread(target=self.pump, args=arguments, daemon=True).start()

    def pump(self, source, target, has_responses):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                if not (has_responses and self.drops_responses):
                    target.sendall(data)
            target.shutdown(socket.SHUT_RDWR)

    def switch(self, cluster):
        with self.lock:
            for each in self.sockets:
                with contextlib.suppress(OSError):
                    each.shutdown(socket.SHUT_RDWR)
            self.cluster, self.drops_responses, self.sockets = cluster, False, []


class Site(Secured):
    """The applications and the commands each have a listener with SASL_SSL."""

    def __init__(self, authority, address):
        super().__init__(settings={"group.consumer.session.timeout.ms": 10000, "group.consumer.min.session.timeout.ms": 10000,
                                   "transaction.abort.timed.out.transaction.cleanup.interval.ms": 1000, **authority.issue("/CN=node").pkcs12()})
        node, self.admin = self[1], f"127.0.0.1:{free_port()}"
        protocols = self.settings["listener.security.protocol.map"].replace("CLIENTS:SASL_PLAINTEXT", "CLIENTS:SASL_SSL,ADMIN:SASL_SSL")
        node.settings |= {"listeners": f"{node.settings['listeners']},ADMIN://{self.admin}", "listener.security.protocol.map": protocols,
                          "advertised.listeners": f"PLAINTEXT://{node.address},CLIENTS://{address.text},ADMIN://{self.admin}",
                          "listener.name.admin.plain.sasl.jaas.config": node.settings["listener.name.clients.plain.sasl.jaas.config"]}

    def restart(self):
        assert self[1].stop() == 0
        self[1].start()

    def values(self, topic="t"):
        return collections.Counter(value.decode() for index in (0, 1) for _, value in consumed(self[1], topic, index))


class Applications(contextlib.ExitStack):
    """`seen` has the values that each consumer has read, and those that were acknowledged to each producer."""

    def __init__(self):
        super().__init__()
        self.seen, self.processes = {name: [] for name in PRODUCERS + ASSIGNED + GROUPS}, []

    def start(self, authority, address, folder):
        common = {"bootstrap.servers": address.text, "reconnect.backoff.max.ms": 1000, **LOGIN}
        write_properties(folder / "java", {**authority.truststore(), **common, "sasl.jaas.config": sasl.jaas("PLAIN", username="alice", password=PASSWORD)})
        librdkafka = {**authority.librdkafka(), **common, "sasl.username": "alice", "sasl.password": PASSWORD, "log_level": 2}
        for command in (["java", *JVM, "-cp", f"{LIBS}/*", HERE / "Applications.java", folder / "java", folder / "state"],
                        [clients.BUILD / "venv/bin/python", HERE / "librdkafka_applications.py", json.dumps(librdkafka)]):
            process = self.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE, text=True))
            reader = threading.Thread(target=self.read, args=[process], daemon=True)
            reader.start()
            self.callback(reader.join)
            self.callback(process.kill)
            self.processes.append(process)

    def read(self, process):
        for line in process.stdout:
            name, _, value = line.strip().partition(" ")
            if name in self.seen:
                self.seen[name].append(value)
            else:
                print(line, end="")

    def wait(self, what, condition):
        def check():
            assert all(process.poll() is None for process in self.processes), "an application has ended"
            time.sleep(0.5)  # Some conditions read whole topics.
            return condition()
        wait_for(what, check)

    def acknowledged(self):
        return {value for name in PRODUCERS for value in self.seen[name]}

    def advance(self, site):
        """Returns the site's values after more writes, once every consumer has read them all."""
        goals = {name: len(self.seen[name]) + 30 for name in PRODUCERS}
        self.wait("both producers", lambda: all(len(self.seen[name]) >= goal for name, goal in goals.items()))
        values = site.values()
        assert max(values.values()) == 1
        for name in ASSIGNED + GROUPS:
            self.wait(f"{name} to read all records", lambda name=name: not set(values) - set(self.seen[name]))
        self.wait("the output of Streams", lambda: not set(values) - set(site.values("output")))
        return set(values)


def test_applications_outlive_a_failover_and_the_way_back(tmp_path):
    def command(name, source, target, *options):
        origin = ("--from", source.admin, "--from-config", login) if source else ("--without-source",)
        return ["mirror", name, *origin, "-b", target.admin, "-F", login, *options]

    if reason := kafka.jars(ROOT / "test/ecosystem/streams/pom.xml", LIBS) or clients.install(["python"])["python"]:
        pytest.skip(reason)
    authority, address, login = Authority(tmp_path), Address(), str(tmp_path / "admin")
    write_properties(login, {**authority.librdkafka(), **LOGIN, "sasl.username": "admin", "sasl.password": PASSWORD})
    with Site(authority, address) as prod, Site(authority, address) as standby, Applications() as applications:
        prod.start().grant(*(acl("alice", f"All {kind} *") for kind in ("Topic", "Group", "TransactionalId")))
        standby.start()
        for topic in ("t", "output"):
            prod.create_topic(topic, 2, 1)
        for _ in range(3):  # The source has had more elections than the standby.
            prod.restart()
        address.switch(prod)
        applications.start(authority, address, tmp_path)
        with running(*command("run", prod, standby, "--interval", 1)):
            applications.advance(prod)
            early = {value.decode() for _, value in consumed(prod[1], "t")}
            standby.restart()
            applications.wait("the copied offsets", lambda: all(committed(standby, group, "t") >= len(early) for group in GROUPS))

        # The consumers get ahead of the copy, and the source is lost.
        applications.advance(prod)
        address.switch(None)
        of_source = set(prod.values())
        prod[1].kill()
        dohle(*command("promote", None, standby, "--yes"))
        lost = of_source - set(standby.values())
        assert lost
        address.switch(standby)
        applications.advance(standby)
        assert applications.acknowledged() - lost <= set(standby.values())

        # The way back copies batches whose acknowledgements the producers never get.
        prod[1].start()
        dohle(*command("demote", standby, prod, "--set-aside", new_archive(), "--yes"))
        applications.wait("the old sessions to end", lambda: set(values_of(prod.request("ListGroups", 4, {}), "GroupState")) == {"Empty"})
        end, address.drops_responses = offset(standby, "t"), True
        applications.wait("more writes", lambda: offset(standby, "t") > end)
        address.switch(None)
        applications.wait("the promotion", lambda: run_dohle(*command("promote", standby, prod, "--yes")).returncode == 0)
        retried = set(prod.values()) - applications.acknowledged()
        address.switch(prod)
        values = applications.advance(prod)
        assert applications.acknowledged() - lost <= set(prod.values())

        output = prod.values("output")
        assert {output[value] for value in values - of_source} == {1}
        for name in ASSIGNED + GROUPS:  # A group repeats what follows its copied offsets.
            counts = collections.Counter(applications.seen[name])
            assert {counts[value] for value in (values - lost if name in ASSIGNED else early)} == {1}, name
        print(f"{len(values)} records; {len(lost)} were never copied, and {len(retried)} were retried after their copy")
