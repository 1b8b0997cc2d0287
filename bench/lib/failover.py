"""The longest time without an acks=all write and without an offset commit when one of three nodes fails. Needs root.

The method is in docs/performance.md. The exit code is 1 if a measurement fails, if something acknowledged is lost,
or if Dohle misses a target.
"""
import argparse
import contextlib
import enum
import math
import os
import statistics
import subprocess
import sys
import threading
import time
import traceback
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import batches
import builds
import guard
import kafka
import manual
import sasl
import sections
import topic_client
from certificates import Authority
from dohle import ROOT, build_lock, until
from kmsg import Connection
from namespaces import CLIENTS, Namespaces
from nodes import JVM, SMALL, Cluster, Member, wait_for, write_properties
from servers import JVM_OPTIONS, Settings
from steady_traffic import Acknowledgements, Commits, Writes, minimal_client
from topic_calls import errors_of

Setup = enum.Enum("Setup", "DEFAULT QUICK LARGE")
Fault = enum.Enum("Fault", "KILL RESTART VANISH SILENCE")
Victim = enum.Enum("Victim", "BROKER CONTROLLER")
Targets = dict[tuple[str, str], list[Acknowledgements]]  # By client and kind.
Gaps = dict[tuple[str, str], float]  # In seconds. Infinite if the client has not resumed.


class Row(NamedTuple):
    title: str
    setup: Setup
    fault: Fault
    victim: Victim
    target_s: float | None  # For the cluster's own time.
    librdkafka_target_s: float | None = None  # For its writes.


ROWS = {
    "kill": Row("`kill -9` of a broker", Setup.DEFAULT, Fault.KILL, Victim.BROKER, 1.5, 0.7),
    "restart": Row("`kill -9` and restart of a broker", Setup.DEFAULT, Fault.RESTART, Victim.BROKER, 1.5),
    "controller-kill": Row("`kill -9` of the active controller", Setup.DEFAULT, Fault.KILL, Victim.CONTROLLER, 1.5, 0.7),
    "controller-restart": Row("`kill -9` and restart of the active controller", Setup.DEFAULT, Fault.RESTART, Victim.CONTROLLER, 1.5),
    "vanish": Row("`kill -9` of a broker, whose address then vanishes", Setup.DEFAULT, Fault.VANISH, Victim.BROKER, 2.5),
    "broker-silence": Row("Silent loss of a broker", Setup.DEFAULT, Fault.SILENCE, Victim.BROKER, 2.5, 6),
    "silence": Row("Silent loss of the active controller", Setup.DEFAULT, Fault.SILENCE, Victim.CONTROLLER, 2.5, 6),
    "quick-silence": Row("Silent loss of the active controller, with shorter timeouts", Setup.QUICK, Fault.SILENCE, Victim.CONTROLLER, None),
    "large-restart": Row("`kill -9` and restart of the active controller", Setup.LARGE, Fault.RESTART, Victim.CONTROLLER, 3),
    "large-kill": Row("`kill -9` of the active controller", Setup.LARGE, Fault.KILL, Victim.CONTROLLER, 3),
}
SERVERS, KINDS = ("dohle", "kafka"), ("write", "commit")
HERE, VENV, CLASSES = Path(__file__).parent, ROOT / "build/failover-venv", ROOT / "build/failover-classes"
LIBRARIES: dict[str, list[str | Path]] = {
    "Java": ["java", *JVM, "-Dlog4j2.level=OFF", "-cp", f"{CLASSES}:{kafka.LIBS}/*", "FailoverClient"],
    "librdkafka": [VENV / "bin/python", HERE / "failover_client.py"]}
MINIMAL = "Cluster"
COLUMNS = (MINIMAL, *LIBRARIES)  # Each client writes to a topic with its name.
SUBSCRIPTION = "empty"
ASSIGNMENT = [[1, 2, 3], [2, 3, 1], [3, 1, 2]]
MECHANISM, USER, PASSWORD = "SCRAM-SHA-256", "bench", "bench-secret"
SETUP_S = 600
VANISH_AFTER_S = 0.1
REST_S = 15  # Before the failed node returns, so that librdkafka resets its reconnect backoff.


def quick_settings(cluster: Cluster) -> dict[str, Settings]:
    """Applies the manual's settings for nodes, and returns those of each library."""
    page = "docs/reference/failover.md"
    blocks = manual.blocks(page, "properties", "Silence") + manual.blocks(page, "properties", "Clients")[:len(LIBRARIES)]
    nodes, *clients = (dict(line.split("=", 1) for line in block.splitlines()) for block in blocks)
    cluster.settings.update(nodes)
    return dict(zip(LIBRARIES, clients, strict=True))


def secure(cluster: Cluster) -> dict[str, Settings]:
    """Uses TLS on all listeners, and SCRAM on the brokers'. Returns the settings of each library."""
    ca, jaas = Authority(cluster.directory), sasl.jaas(MECHANISM, username=USER, password=PASSWORD)

    def authenticate(connection: Connection, host: str) -> None:
        port = ca.wrap(connection, host).socket.getpeername()[1]
        if any(node.port == port for node in cluster.brokers) and sasl.scram(connection, USER, PASSWORD)["ErrorCode"]:
            raise PermissionError("the SCRAM login failed")

    cluster.protocol, cluster.authenticate = "SASL_SSL", authenticate
    cluster.settings.update({
        "listener.security.protocol.map": "SASL_SSL:SASL_SSL,CONTROLLER:SSL", "inter.broker.listener.name": "SASL_SSL",
        "sasl.enabled.mechanisms": MECHANISM, "sasl.mechanism.inter.broker.protocol": MECHANISM,
        f"listener.name.sasl_ssl.{MECHANISM.lower()}.sasl.jaas.config": jaas,
        **ca.issue("/CN=broker", ",".join(f"IP:{node.host}" for node in cluster.nodes)).keystore(), **ca.truststore()})
    common = {"security.protocol": "SASL_SSL", "sasl.mechanism": MECHANISM}
    return {"Java": {**ca.truststore(), **common, "sasl.jaas.config": jaas},
            "librdkafka": {**ca.librdkafka(), **common, "sasl.username": USER, "sasl.password": PASSWORD}}


def create_filled(cluster: Cluster, topic: str, partitions: int) -> None:
    """Gives each partition a record, so that all its replicas have a log."""
    cluster.create_topic(topic, assignment=[ASSIGNMENT[i % 3] for i in range(partitions)], settle=False)
    records, empty = batches.batch(first_ms=int(time.time() * 1000)), set(range(partitions))

    def fill() -> bool:
        for node in cluster.brokers:
            if empty:
                empty.difference_update(p["Index"] for p in topic_client.try_produce(node, topic, records, empty) if not p["ErrorCode"])
        return not empty

    wait_for(f"a record in each partition of {topic}", fill, SETUP_S)


def group_names(cluster: Cluster, client: str) -> list[str]:
    """One group for each broker to coordinate."""
    def find() -> list[str] | None:
        response = cluster.request("FindCoordinator", 4, {"CoordinatorKeys": [f"{client}-{i}" for i in range(50)]})
        names = {entry["NodeId"]: entry["Key"] for entry in response["Coordinators"]}
        return list(names.values()) if not errors_of(response) and len(names) == len(cluster.brokers) else None

    return wait_for("three coordinators", find, SETUP_S)


@contextlib.contextmanager
def library_client(cluster: Cluster, client: str, settings: Settings, groups: list[str], targets: Targets) -> Iterator[None]:
    properties = cluster.directory / f"{client}.properties"
    write_properties(properties, {"bootstrap.servers": cluster.bootstrap, **settings})

    def read(lines: Iterator[str]) -> None:
        for kind, index, number in map(str.split, lines):
            targets[client, kind][int(index)].add(int(number))

    with subprocess.Popen([*LIBRARIES[client], properties, client, SUBSCRIPTION, *groups], stdout=subprocess.PIPE, text=True) as process:
        reader = threading.Thread(target=read, args=(process.stdout,))
        reader.start()
        try:
            yield
        finally:
            process.kill()
            reader.join()


@contextlib.contextmanager
def cluster_with_clients(server: str, setup: Setup, partitions: int) -> Iterator[tuple[Cluster, Targets]]:
    defaults = dict.fromkeys([*SMALL, "dohle.shards"])
    with contextlib.ExitStack() as stack:
        network = stack.enter_context(contextlib.closing(Namespaces()))
        cluster = stack.enter_context(Cluster(combined=[server] * 3, network=network, settings={**defaults, "min.insync.replicas": 2}))
        cluster.jvm = JVM_OPTIONS
        settings = quick_settings(cluster) if setup is Setup.QUICK else secure(cluster) if setup is Setup.LARGE else {}
        cluster.start(*(["--add-scram", f"{MECHANISM}=[name={USER},password={PASSWORD}]"] if setup is Setup.LARGE else []))
        groups = {client: group_names(cluster, client) for client in COLUMNS}
        targets: Targets = {}
        for topic in (SUBSCRIPTION, *COLUMNS):
            cluster.create_topic(topic, assignment=ASSIGNMENT, settle=False)
        for client in COLUMNS:
            targets[client, "write"] = [Writes(cluster, client, partition) for partition in range(3)]
            targets[client, "commit"] = [Commits(cluster, SUBSCRIPTION, group) for group in groups[client]]
        if setup is Setup.LARGE:
            for i in range(10):
                create_filled(cluster, f"large-{i}", partitions // 10)
            targets[MINIMAL, "write"] += [Writes(cluster, "large-9", partitions // 10 - i) for i in (1, 2, 3)]
        stack.enter_context(minimal_client(targets[MINIMAL, "write"] + targets[MINIMAL, "commit"]))
        for client in LIBRARIES:
            stack.enter_context(library_client(cluster, client, settings.get(client, {}), groups[client], targets))
        yield cluster, targets


def stalled(targets: Targets, since: float) -> list[tuple[str, str]]:
    return [key for key, several in targets.items() if not all(target.is_steady(since) for target in several)]


def restore(cluster: Cluster, targets: Targets) -> None:
    """Afterwards each broker leads and coordinates for every client."""
    for node in cluster.nodes:
        if not node.running:
            node.start()
    cluster.wait_in_sync(seconds=SETUP_S)
    cluster.restore_preferred_leaders()
    restored = time.monotonic()
    until(lambda: not stalled(targets, restored), lambda: f"acknowledgements for {stalled(targets, restored)}")


@contextlib.contextmanager
def failed(cluster: Cluster, victim: Member, fault: Fault) -> Iterator[None]:
    if fault is Fault.SILENCE:
        cluster.network.silence(victim.id)
    victim.kill()
    if fault is Fault.RESTART:
        victim.launch()
    if fault is Fault.VANISH:
        time.sleep(VANISH_AFTER_S)
        cluster.network.ip(CLIENTS, f"link set node{victim.id} down")
    yield
    if fault is Fault.VANISH:
        cluster.network.ip(CLIENTS, f"link set node{victim.id} up")
    if fault is Fault.SILENCE:
        for host in [*(node.id for node in cluster.nodes), CLIENTS]:
            cluster.network.remove_firewall(host)


def measure(cluster: Cluster, targets: Targets, row: Row, limit_s: float, rest_s: float) -> Gaps:
    time.sleep(rest_s)
    restore(cluster, targets)
    active = cluster.active_controller()
    victim = active if row.victim is Victim.CONTROLLER else cluster[active.id % 3 + 1]
    began = time.monotonic()
    with failed(cluster, victim, row.fault):
        since = time.monotonic()
        if row.fault is Fault.RESTART:  # The node's return may cause a second gap.
            victim.wait_ready()
            cluster.wait_in_sync(MINIMAL, SETUP_S)
            since = time.monotonic()
        while stalled(targets, since) and time.monotonic() - since < limit_s:
            time.sleep(0.1)
        gaps = {key: max(target.longest_gap(began) if target.times[-2] > since else math.inf for target in several) for key, several in targets.items()}
    for several in targets.values():
        for target in several:
            target.check_nothing_lost()
    return gaps


def add_row(section: sections.Section, name: str, server: str, rounds: list[Gaps], options: argparse.Namespace) -> None:
    def median(client: str, kind: str) -> str:
        seconds = statistics.median(gaps[client, kind] for gaps in rounds)
        return f"{seconds:.1f}" if math.isfinite(seconds) else f"over {options.limit:g}"

    title = ROWS[name].title + (f", with TLS, SCRAM and {options.partitions:,} partitions" if ROWS[name].setup is Setup.LARGE else "")
    section.add([title, server.title()], [" / ".join(median(client, kind) for kind in KINDS) for client in COLUMNS])


def missed_targets(name: str, gaps: Gaps, limit_s: float) -> list[str]:
    measured = [("the cluster", max(gaps[MINIMAL, kind] for kind in KINDS), ROWS[name].target_s or limit_s),
                ("librdkafka", gaps["librdkafka", "write"], ROWS[name].librdkafka_target_s or math.inf)]
    return [f"{name}: {who} took {seconds:.2f} s, and misses the target of {target_s:g} s" for who, seconds, target_s in measured if seconds > target_s]


def run(options: argparse.Namespace, section: sections.Section) -> list[str]:
    """Returns the problems. The rows of one setup share a cluster."""
    results: dict[tuple[str, str], list[Gaps]] = {}
    problems = []
    for setup, server in ((setup, server) for setup in Setup for server in options.server or SERVERS):
        names = [name for name in options.rows or ROWS if ROWS[name].setup is setup]
        if not names or (setup, server) == (Setup.QUICK, "kafka"):
            continue
        try:
            with cluster_with_clients(server, setup, options.partitions) as (cluster, targets):
                for index, name in enumerate(names * options.rounds):
                    gaps = measure(cluster, targets, ROWS[name], options.limit, REST_S if index else 0)
                    results.setdefault((name, server), []).append(gaps)
                    if len(results[name, server]) == options.rounds:
                        add_row(section, name, server, results[name, server], options)
                    if server == "dohle":
                        problems += missed_targets(name, gaps, options.limit)
        except (AssertionError, OSError, EOFError):
            traceback.print_exc()
            problems.append(f"{server}: the cluster for {', '.join(names)} failed")
    return problems


def prepare() -> None:
    """Downloads and builds, while this process still has the machine's network."""
    if not (VENV / "bin/pip").exists():
        subprocess.run([sys.executable, "-m", "venv", VENV], check=True)
    subprocess.run([VENV / "bin/pip", "install", "--quiet", "--disable-pip-version-check", "confluent-kafka",
                    "--constraint", ROOT / "examples/pytest/requirements.txt"], check=True)
    source, compiled = HERE / "FailoverClient.java", CLASSES / "FailoverClient.class"
    if not compiled.exists() or compiled.stat().st_mtime < source.stat().st_mtime:
        subprocess.run(["javac", "-proc:none", "-cp", f"{kafka.LIBS}/*", "-d", CLASSES, source], check=True)
    builds.make()


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="./dev bench failover", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("rows", nargs="*", metavar="ROW", help=f"{', '.join(ROWS)} (default: all; quick-silence is only for Dohle)")
    parser.add_argument("--server", action="append", choices=SERVERS, help="may be repeated (default: both)")
    parser.add_argument("--rounds", type=int, default=1, help="of each row; the table has their medians (default: 1)")
    parser.add_argument("--partitions", type=int, default=10000, help="of the large rows; a multiple of 100 (default: 10000)")
    parser.add_argument("--limit", type=float, default=70, metavar="SECONDS", help="to wait for the clients to resume (default: 70)")
    sections.add_option(parser)
    options = parser.parse_intermixed_args(words)
    if unknown := set(options.rows) - set(ROWS):
        parser.error(f"unknown row {min(unknown)}; choose from {', '.join(ROWS)}")
    if min(options.rounds, options.partitions, options.limit) <= 0 or options.partitions % 100:
        parser.error("--rounds, --partitions and --limit must be positive, and --partitions a multiple of 100")
    if os.geteuid() != 0:
        parser.error("network namespaces need root")
    if reason := kafka.available():
        parser.error(f"Apache Kafka is not available ({reason})")
    with build_lock("bench-failover"):  # Several commands may run side by side.
        prepare()
    print("Seconds without a write / without a commit")
    section = sections.Section("failover", ["Event", "Server", *COLUMNS], options.publish)
    with guard.Guard():
        problems = run(options, section)
    print("", *problems, sep="\n")
    return int(bool(problems))
