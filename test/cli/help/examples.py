"""Each case prepares what some examples of `dohle help` assume, and runs them. The patterns are what each example must print."""
import contextlib
import json
import re

import kmsg
import tiering
from dohle import Node, free_port, until
from example_shell import SCREEN, Shell
from nodes import Cluster, wait_for
from sasl import EXPORTED_USER
from tier_stores import new_store

SILENT = r"\A\Z"
MEMBER_ID = "fT3kq0xNQ9eWm1ZcY7pLuA"
LONG_SESSIONS = {"group.consumer.session.timeout.ms": 600000, "group.consumer.max.session.timeout.ms": 600000}


def shell_on(node):
    return Shell(node.address, {"/var/lib/dohle": node.directory, "/etc/kafka/server.properties": node.config,
                                "server.properties": node.config, "localhost:9093": node.controller_address})


@contextlib.contextmanager
def one_node(settings=None):
    with Cluster(combined=["dohle"], settings=settings, dynamic=True) as cluster, shell_on(cluster[1]) as shell:
        yield cluster.start()[1], shell


def accepted(port, api, version, request):
    """The first response without an error. A coordinator refuses requests while it loads."""
    with kmsg.Connection(port) as connection:
        return until(lambda: (response := connection.ask(api, version, request))["ErrorCode"] == 0 and response, api)


def join_billing(port):
    port = accepted(port, "FindCoordinator", 3, {"Key": "billing"})["Port"]
    accepted(port, "ConsumerGroupHeartbeat", 1, {"GroupId": "billing", "MemberId": MEMBER_ID, "RebalanceTimeoutMs": 600000,
                                                 "SubscribedTopicNames": ["orders"], "TopicPartitions": []})


def the_first_step():
    [(start, produce, consume)] = re.findall(r"`(dohle start)`.*\n  (.*)\n  (.*)\n", "".join(SCREEN.splitlines(keepends=True)[:10]))
    with Shell() as shell, shell.background(f"{start} --set listeners=PLAINTEXT://{shell.bootstrap} --set dohle.http.listener=", "is ready"):
        shell.run(produce, "1 record")
        shell.run(consume, r"\Ahello\n")


def formatting_and_starting():
    with Cluster(combined=["dohle"], dynamic=True) as cluster, shell_on(cluster[1]) as shell:
        second = cluster.add("broker,controller")
        for node in cluster.nodes:
            node.write_config()
        listener = f"PLAINTEXT://{shell.bootstrap}"
        shell.replacements |= {"node2.properties": second.config, "PLAINTEXT://:9092": listener, "/var/lib/dohle": "data"}
        shell.environment["CLUSTER_ID"] = cluster.id
        shell.example("format", "formatted", "formatted")
        shell.endless_example("start", "is ready.*dohle-data", f"--set listeners={listener} --set dohle.http.listener=")
        shell.endless_example("start", "is ready", "--set dohle.http.listener=")
        shell.endless_example("start", "is ready")
        shell.endless_example("start", '"bootstrap"')


def test_servers():
    with Shell(replacements={"9092,9093,9094": "0,0,0", "run -- ": "run --port 0 -- ", "run --topic": "run --port 0 --topic"}) as shell:
        for program, command in (("pytest", "cluster describe"), ("go", "topic list"), ("mvn", "cluster describe")):
            shell.write(program, f"#!/bin/sh\nexec dohle {command}\n").chmod(0o755)
        shell.example("run", "broker 1 ", "orders +3", "broker 3 ")
        settings = " ".join(f"--set {name}={value}" for name, value in LONG_SESSIONS.items())
        with shell.background(f"dohle start --test --nodes 3 --topic orders:1 {settings}", r'"bootstrap".*\n') as output:
            ready = json.loads(re.search(r'\{.*"bootstrap".*', output)[0])
            shell.environment["DOHLE_CONTROL"] = ready["control"]
            join_billing(int(ready["bootstrap"].rpartition(":")[2]))
            shell.example("fault", *['"ok":true'] * 6)


def topics_and_records():
    with one_node() as (node, shell):
        shell.write("client.properties", "security.protocol=PLAINTEXT\n")
        shell.write("orders.txt", "1 pear\n3 plums\n")
        shell.example("topic create", "orders", "prices")
        shell.example("topic list", "orders +3", "prices")
        node.cluster.create_topic("orders-copy", 3, 1)
        shell.example("produce", "2 records", "1 record", r"[1-9]\d* records")
        shell.example("consume", "3 plums", "alice", '"alice" = "2 apples"', "; 0 matched")
        shell.endless_example("consume", "2 apples")
        shell.example("consume", r"\d:\d alice=2 apples\n")
        shell.example("consume", r"\A.+\n.+\n")
        shell.example("topic alter", "orders", "orders")
        shell.example("export", SILENT)
        shell.example("apply", "nothing to change", "nothing to change")
        shell.example("topic describe", "6 partitions")
        shell.example("config describe", "86400000")
        shell.example("topic usage", r"orders: \d+ bytes")
        shell.example("topic delete-records", "orders")
        shell.example("doctor", "all checks passed", "dohle-doctor.*all checks passed")
        shell.endless_example("top", "(?i)broker", "--interval 1")
        shell.example("top", '"brokers"', options="--interval 1")
        shell.example("topic delete", "deleted")


def groups_and_transactions():
    with one_node(LONG_SESSIONS) as (node, shell):
        node.cluster.create_topic("orders", 1, 1)
        shell.run("echo pear | dohle produce orders")
        shell.run("dohle group reset-offsets billing --topic orders --to-latest")
        shell.example("group reset-offsets", "orders", "orders")
        shell.example("group list", "billing")
        shell.example("group describe", "total lag: [1-9]")
        shell.example("group alter", "workers")
        shell.example("group delete-offsets", "deleted")
        shell.run("dohle group reset-offsets billing --topic orders --to-latest")  # A group without offsets can expire.
        shell.example("group delete", "deleted")
        join_billing(node.port)
        shell.example("explain member", "it is a member")

        accepted(node.port, "FindCoordinator", 3, {"Key": "payments-1", "KeyType": 1})
        producer = accepted(node.port, "InitProducerId", 2, {"TransactionalId": "payments-1", "TransactionTimeoutMs": 600000})
        accepted(node.port, "AddOffsetsToTxn", 3, {"TransactionalId": "payments-1", "GroupId": "billing",
                                                   "ProducerId": producer["ProducerId"], "ProducerEpoch": producer["ProducerEpoch"]})
        shell.example("txn list", "payments-1")
        shell.example("txn describe", "Ongoing")
        shell.example("txn abort", "aborted")


def schemas():
    with one_node({"dohle.registry.listener": f"127.0.0.1:{free_port()}"}) as (_, shell):
        for name, fields in (("first.avsc", []), ("order.avsc", [{"name": "count", "type": "int", "default": 1}])):
            shell.write(name, json.dumps({"type": "record", "name": "Order", "fields": fields}))
        shell.run("dohle schema register orders-value first.avsc")
        shell.example("schema level", "FULL")
        shell.example("schema check", "compatible")
        shell.example("schema register", "version 2")
        shell.example("schema list", "orders-value", "2")
        shell.example("schema show", '"count"', "version 1")
        shell.example("schema diff", r'\+ +\{"name": "count"')
        shell.example("schema delete", "deleted")
        shell.example("schema mode", "READONLY")


def users_acls_and_quotas():
    settings = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"}
    with one_node(settings) as (_, shell):
        shell.write("password.txt", "secret\n")
        shell.example("user set", "alice")
        shell.example("user list", "alice")
        shell.run("dohle quota set --user bob producer_byte_rate=1000")
        shell.example("user delete", "alice", "removed the quotas")
        shell.write("users.txt", EXPORTED_USER)
        shell.example("user import", "imported .*alice")
        shell.example("acl add", "billing", "logs-")
        shell.example("acl list", "User:alice")
        shell.example("user whoami", "User:ANONYMOUS")
        shell.example("topic access", "User:alice")
        shell.example("explain access", "(?i)denied")
        shell.example("acl remove", "billing", "removed .*logs-")
        shell.example("quota set", "set producer_byte_rate")
        shell.example("quota list", "1048576")
        shell.example("quota delete", "deleted")
        shell.example("client list", "ANONYMOUS", "no connections")
        shell.example("client close", "closed 0")


def a_node_and_its_files():
    with one_node() as (node, shell):
        node.cluster.create_topic("orders", 1, 1)
        shell.run("echo pear | dohle produce orders")
        shell.example("ready", "ready")
        shell.example("explain broker", "broker 1")
        shell.example("explain partition", "leader")
        shell.example("explain quorum", "leader")
        # The whole checks take minutes. node/liveness runs them.
        shell.example("check liveness", "T67", options="--only T67")
        shell.example("check broker-liveness", "T8 migration", options="--only 'T8 migration'")
        assert node.stop() == 0
        shell.example("log replay", "journal")
        shell.example("log check", "0 problems")
        shell.example("log dump", "pear")
        shell.example("check migration", "can replace this node")
        shell.replacements["new-host:9093"] = f"127.0.0.1:{free_port()}"
        shell.example("cluster rewrite-voters", "voter 1 at", "rewrote")


def a_cluster():
    with Cluster(combined=["dohle"], settings={"broker.heartbeat.interval.ms": 100}, dynamic=True) as cluster, shell_on(cluster[1]) as shell:
        first, second, third = cluster[1], cluster.add(), cluster.add("broker,controller")
        cluster.settings["controller.quorum.bootstrap.servers"] += f",{third.controller_address}"
        first.format("--initial-controllers", f"1@{first.controller_address}:{first.directory_id}")
        third.format("--no-initial-controllers")
        first.start()
        shell.replacements["node3:9093"] = third.controller_address
        third.start()
        assert third.stop() == 0
        shell.example("cluster unregister", "unregistered")
        second.start()
        third.start()
        shell.example("cluster describe", "(?=.*broker 2 ).*broker 3 ")
        shell.example("cluster brokers", str(third.port))
        shell.example("cluster quorum", "(?i)leader")
        shell.example("cluster features", "metadata.version", "updated")
        shell.example("cluster health", "safe to stop node 2")
        shell.example("cluster set", "updated", "updated")
        cluster.create_topic("orders", assignment=[[3, 2]])
        shell.example("cluster elect", "orders-0")
        shell.example("repair", "controller-not-voter")

        assert second.stop() == 0
        wait_for("broker 2 to leave the ISR", lambda: cluster.partitions("orders")[0]["IsrNodes"] == [3])
        assert third.stop() == 0
        wait_for("an offline partition", lambda: cluster.partitions("orders")[0]["LeaderId"] < 0)
        second.start()
        shell.example("cluster elect", "would elect broker 2")
        shell.example("repair", "broker 2")
        third.start()
        shell.example("cluster health", "healthy")

        shell.example("cluster rebalance", "bytes", "bytes")
        shell.example("cluster add-controller", "added")
        shell.example("cluster remove-controller", "removed")
        shell.example("cluster decommission", "drained", "node 3 is unregistered")
        assert first.stop() == 0
        shell.example("repair", "nothing needs a repair")


def backups():
    with one_node() as (node, shell):
        shell.replacements["/srv/backup"] = shell.directory / "backup"
        node.cluster.create_topic("orders", 1, 1)
        shell.run("echo pear | dohle produce orders")
        shell.example("backup create", "point")
        shell.endless_example("backup create", "point")
        shell.example("backup list", "(?i)point", "point")
        shell.example("backup verify", "intact")
        shell.example("backup prune", "to keep: 1 ")
        shell.run("dohle topic delete orders")
        wait_for("the deletion", lambda: not node.cluster.partitions("orders"))
        shell.example("restore", "orders", "orders-old")
        shell.run("dohle consume orders orders-old", "pear\npear")


def mirroring():
    with one_node() as (node, shell), Node() as standby:
        shell.replacements["standby:9092"] = standby.address
        node.cluster.create_topic("orders", 1, 1)
        shell.run("echo pear | dohle produce orders")
        run = shell.take("mirror run")
        shell.example("mirror run", "nothing was changed")
        with shell.background(run, "mirror"):
            shell.run(f"dohle consume orders -b {standby.address}", "pear")
            shell.example("mirror status", "orders")
        shell.example("mirror promote", "orders")
        shell.example("mirror demote", "orders")


def tiered_storage():
    with new_store() as store, one_node(tiering.settings(store)) as (node, shell):
        node.cluster.create_topic("events", 1, 1, tiering.TIERED)
        node.cluster.create_topic("events-restored", 1, 1)
        partition = tiering.Partition(tiering.Broker(node.port, node.http), "events")
        partition.produce(tiering.PER_SEGMENT + 1)
        until(lambda: partition.offset(tiering.LOCAL_START) > 0, "a remote segment")
        shell.example("tier check", "missing: 0")
        shell.example("tier adopt", "wrote the marker")
        shell.example("tier confirm", "1 partition")
        shell.leave_out("tier delete", "it needs a restored controller, as in storage/tiering")
        shell.run("dohle topic describe events-restored")  # Its log exists once it has offsets.
        assert node.stop() == 0
        shell.example("tier restore", "offsets 0 to", "events-restored-0: restored")


def the_protocol():
    with Shell() as shell:
        with Node(options=("--tap", shell.directory / "traffic.pcapng")) as node:
            port = free_port()
            shell.replacements |= {"9192": port, "localhost:9092": node.address}
            with shell.background(shell.take("wire tap"), str(port)):
                accepted(port, "ApiVersions", 0, {})
            assert node.stop() == 0
        shell.example("wire decode", "ApiVersions.*app", "ApiVersions")
        shell.example("wire list", "Produce")
        shell.example("wire show", "HeartbeatResponse")
        shell.example("wire private", "10000 DiskReport")
        shell.example("wire page", "Fetch")
        shell.example("wire encode", " ?".join(f"{byte:02x}" for byte in b"billing"))
        shell.example("wire diff", "(?i)topic_?id")
        shell.example("wire site", "protocol/index.html")


def commands_without_a_server():
    with Shell(replacements={"/usr/local/share/man/man1/": ""}) as shell:
        shell.example("config list", "retention.ms")
        shell.example("config explain", "min.insync.replicas")
        files = [shell.write(name, "") for name in (".local/share/bash-completion/completions/dohle", ".zfunc/_dohle", "dohle.1")]
        shell.example("completions", SILENT, SILENT, SILENT)
        shell.leave_out("man", "the tests do not install man")
        shell.example("man", SILENT)
        assert all("consume" in file.read_text() for file in files)


CASES = (the_first_step, formatting_and_starting, test_servers, topics_and_records, groups_and_transactions, schemas, users_acls_and_quotas,
         a_node_and_its_files, a_cluster, backups, mirroring, tiered_storage, the_protocol, commands_without_a_server)
