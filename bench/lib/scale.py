"""Single measurements of clusters, transactions and security at scale. They are printed, not published."""
import argparse
import contextlib
import json
import os
import resource
import statistics
import subprocess
import time

import batches
import guard
import kafka
import kmsg
import workloads
from dohle import DOHLE, ROOT, Node
from java_workloads import CLIENT
from nodes import Cluster, wait_for
from servers import enable_tls, memory_mib, new_cluster


def produce(port: int, topic: str, indexes: list[int]) -> bool:
    batch = batches.batch(values=(bytes(1024),), first_ms=int(time.time() * 1000))
    request = {"Acks": -1, "TimeoutMs": 60000, "TopicData": [{"Name": topic, "PartitionData": [{"Index": i, "Records": batch} for i in indexes]}]}
    with kmsg.Connection(port, 90) as connection:
        return not any(result["ErrorCode"] for result in connection.ask("Produce", 9, request)["Responses"][0]["PartitionResponses"])


def partitions() -> str:
    with new_cluster("default", 3) as cluster:
        cluster.start().create_topic("load", 1000)
        for node in cluster.nodes * 10:
            assert produce(node.port, "load", [p["PartitionIndex"] for p in cluster.partitions("load") if p["LeaderId"] == node.id])
        return f"peak RSS with 1,000 written replicas per node: {max(memory_mib(node.process.pid, 'VmHWM') for node in cluster.nodes):.1f} MiB"


def restart() -> str:
    seconds = 15
    with new_cluster("default", 3) as cluster:
        cluster.start().create_topic("load", 100)
        with CLIENT.connected(cluster, "load"):
            CLIENT.run("stream", 4, 1000)
            CLIENT.send("stream", seconds, 1000)
            deadline = time.monotonic() + seconds
            for node in cluster.nodes:
                time.sleep(1)
                node.stop()
                node.start()
                cluster.restore_preferred_leaders()
            assert time.monotonic() < deadline, "the restarts outlasted the load"
            return f"longest delay from producer to consumer in a rolling restart: {CLIENT.result()['max_ms']:.0f} ms"


def failover_s(cluster: Cluster) -> float:
    """Until the new leader has committed a record of its own epoch."""
    leader = cluster.active_controller()
    started = time.monotonic()
    leader.kill()
    wait_for("a new leader", lambda: (quorum := cluster.quorum()) and quorum["HighWatermark"] >= 0)
    elapsed_s = time.monotonic() - started
    leader.start()
    time.sleep(1)
    return elapsed_s


def failover() -> str:
    results = []
    for kind in ("dohle", "kafka"):
        with Cluster(controllers=[kind] * 3) as cluster:
            cluster.start()
            results.append(f"{kind} {statistics.median(failover_s(cluster) for _ in range(5)):.1f} s")
    return "controller failover after kill -9, median of 5: " + ", ".join(results)


def start() -> str:
    times_ms, sizes_mib = [], []
    for _ in range(9):
        started = time.monotonic()
        with subprocess.Popen([DOHLE, "start", "--test", "--nodes", "3", "--topic", "load:1"], stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as parent:
            assert parent.stdout is not None
            nodes = json.loads(parent.stdout.readline())["nodes"]
            assert any(produce(node["port"], "load", [0]) for node in nodes)
            times_ms.append((time.monotonic() - started) * 1e3)
            sizes_mib.append(sum(memory_mib(pid, "VmRSS") for pid in (parent.pid, *(node["pid"] for node in nodes))))
    return f"--test --nodes 3, exec to a replicated acknowledgement, median of 9: {statistics.median(times_ms):.0f} ms, RSS {max(sizes_mib):.1f} MiB"


def ids() -> str:
    def initialize(numbers: range) -> bool:
        for number in numbers:
            connection.send("InitProducerId", 4, {"TransactionalId": f"application-{number:024}", "TransactionTimeoutMs": 60000})
        return not any([connection.receive()["ErrorCode"] for _ in numbers])

    with new_cluster("replicated", 1) as cluster, cluster.start()[1].connect() as connection:
        cluster.request("FindCoordinator", 3, {"KeyType": 1, "Key": "any"})
        for first in range(0, 100_000, 200):
            wait_for("producer ids", lambda first=first: initialize(range(first, first + 200)))
        return f"peak RSS with 100,000 transactional ids: {memory_mib(cluster[1].process.pid, 'VmHWM'):.1f} MiB"


def tls() -> str:
    count, limit = 1000, resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    with new_cluster("default", 1) as cluster, contextlib.ExitStack() as connections:
        enable_tls(cluster)
        node = cluster.start()[1]
        before_mib = memory_mib(node.process.pid, "VmRSS")
        for _ in range(count):
            connections.enter_context(node.connect()).ask("ApiVersions", 0, {})
        return f"RSS per idle TLS connection: {(memory_mib(node.process.pid, 'VmRSS') - before_mib) * 1024 / count:.1f} KiB"


def add_acls(node: Node) -> None:
    """100,000 for other users, on literal and prefixed topic names, and one that allows the producer."""
    def acl(topic: str, pattern: int, user: str) -> dict[str, object]:
        return {"ResourceType": 2, "ResourceName": topic, "ResourcePatternType": pattern, "Principal": f"User:{user}", "Host": "*",
                "Operation": 2, "PermissionType": 3}

    entries = [acl(f"team-{i // 4}", 3 + i % 2, f"user-{i}") for i in range(100_000)] + [acl("team-load", 3, "ANONYMOUS")]
    with kmsg.Connection(node.port) as connection:
        for first in range(0, len(entries), 5000):
            assert not any(result["ErrorCode"] for result in connection.ask("CreateAcls", 3, {"Creations": entries[first:first + 5000]})["Results"])


def acls() -> str:
    def cpu_s(node: Node) -> float:
        result = workloads.replay("produce", node, topic="team-load", seconds=0.3, records=1, size=100, connections=64)
        return result["server_cpu_s"] / result["requests"]

    common = {"dohle.ack.durability": "replicated", "allow.everyone.if.no.acl.found": "true"}
    with Node(common) as plain, Node({**common, "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}) as secured:
        add_acls(secured)
        for node in (plain, secured):
            workloads.replay("create", node, topic="team-load")
        ratio = statistics.median(cpu_s(secured) / cpu_s(plain) for _ in range(15))
    return f"CPU of a small Produce with 100,000 ACLs, against no authorizer, median of 15 pairs: {ratio - 1:+.1%}"


def main(words: list[str]) -> int:
    known = {function.__name__: function for function in (partitions, restart, failover, start, ids, tls, acls)}
    parser = argparse.ArgumentParser(prog="./dev bench scale", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help=" ".join(known))
    names = parser.parse_args(words).names or list(known)
    if unknown := set(names) - set(known):
        parser.error(f"unknown measurement {min(unknown)}; choose from {', '.join(known)}")
    if reason := kafka.available():
        parser.error(f"Apache Kafka is not available ({reason})")
    subprocess.run(["make", "-s", f"-j{os.cpu_count()}", "build/dohle", *workloads.PROGRAMS], cwd=ROOT, check=True)
    with guard.Guard():
        for name in names:
            print(f"{name}: {known[name]()}", flush=True)
    return 0
