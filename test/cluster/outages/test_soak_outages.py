"""Real producers during an outage of one broker's network, with fast failover and without it. Both clusters run side by side.

Each library runs twice: on the broker's machine, where the outage cuts it off too, and elsewhere. Each case prints rows of one table.
The broker may be the active controller. Its acks=1 writers are steady, or begin as the outage does.
"""
import collections
import concurrent.futures
import contextlib
import itertools
import math
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import NamedTuple

import kafka
import pytest
from dohle import ROOT, Skip, check_dohle
from namespaces import CLIENTS, Namespaces
from nodes import JVM, Cluster, wait_for

HERE, BUILD = Path(__file__).parent, ROOT / "build/test-outages"
LIBRDKAFKA = ("2.0.2", "2.17.0")
PLACES, ACKS = ("elsewhere", "cut-off"), ("1", "all")
ASSIGNMENT = [[1, 2, 3], [2, 3, 1], [3, 1, 2]]
FOR_GOOD_S = 75  # Longer than every client's timeout.
SESSION_S = 9
RECORDS_PER_S = 20  # In each partition.


class Outcome(NamedTuple):
    lost: int
    repeated: int
    reordered: int
    gap_s: float  # The longest time without an acknowledgement in one partition; infinite if it has not ended.


@pytest.fixture(scope="module")
def libraries():
    """The command of each producer."""
    if reason := kafka.available():
        raise Skip(reason)
    subprocess.run(["javac", "-proc:none", "-cp", f"{kafka.LIBS}/*", "-d", BUILD, HERE / "OutageProducer.java"], check=True)
    commands = {"Java": ["java", *JVM, "-Dlog4j2.level=OFF", "-cp", f"{BUILD}:{kafka.LIBS}/*", "OutageProducer"]}
    for version in LIBRDKAFKA:
        python = BUILD / version / "bin/python"
        if not python.exists():
            # 2.0.2 has no wheel for a Python after Debian 12's.
            subprocess.run(["/usr/bin/python3" if version == "2.0.2" else sys.executable, "-m", "venv", BUILD / version], check=True)
        subprocess.run([python, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", f"confluent-kafka=={version}"], check=True)
        commands[f"librdkafka-{version}"] = [python, HERE / "producer.py"]
    return commands


@contextlib.contextmanager
def producing(command):
    """Yields the time and the number of each acknowledgement so far, by acks and partition."""
    acknowledged = {(acks, partition): [] for acks in ACKS for partition in range(len(ASSIGNMENT))}

    def read(lines):
        for acks, partition, number in map(str.split, lines):
            acknowledged[acks, int(partition)].append((time.monotonic(), int(number)))

    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        reader = threading.Thread(target=read, args=(process.stdout,))
        reader.start()
        try:
            yield acknowledged
        finally:
            process.kill()
            reader.join()


def wait_current(clients, seconds):
    """Waits until all partitions of all clients get acknowledgements at the rate of sending. False: not within that time."""
    deadline = time.monotonic() + seconds
    since = time.monotonic()
    while time.monotonic() < deadline:
        if all(len(acks) > RECORDS_PER_S and acks[-1][0] - acks[-RECORDS_PER_S][0] > 0.5 and acks[-RECORDS_PER_S][0] > since
               for client in clients for acks in client.values()):
            return True
        time.sleep(0.2)
    return False


def outcome_of(cluster, topic, acknowledged, began, ended):
    stored = collections.defaultdict(list)
    for line in cluster.kcat("-C", "-t", topic, "-e", "-q", "-f", "%p %s\n", "-b", ",".join(n.address for n in cluster.nodes if n.running)).splitlines():
        stored[int(line.split()[0])].append(int(line.split()[1]))
    lost = repeated = reordered = gap_s = 0
    for partition, acks in enumerate(acknowledged):
        first = list(dict.fromkeys(stored[partition]))
        lost += len({number for _, number in acks} - set(first))
        repeated += len(stored[partition]) - len(first)
        reordered += sum(number < highest for number, highest in zip(first, itertools.accumulate(first, max), strict=True))
        gaps = (after - max(before, began) for (before, _), (after, _) in itertools.pairwise(acks) if after > began)
        gap_s = max(gap_s, *gaps, math.inf if acks[-1][0] < ended - 5 else 0)
    return Outcome(lost, repeated, reordered, gap_s)


def wait_for_acks_all_only(cluster, victim):
    def is_withdrawn():
        return "takes acks=1" not in check_dohle("explain", "broker", victim.id, "--data", cluster.active_controller().directory).stdout

    wait_for("the broker to forget its acks=1 writers", is_withdrawn)


def run(libraries, outage_s, role, writers, is_fast, ready):
    settings = {"min.insync.replicas": 2, "dohle.shards": 1, "dohle.fast.failover.enable": str(is_fast).lower()}
    with contextlib.closing(Namespaces()) as network, Cluster(combined=["dohle"] * 3, network=network, settings=settings) as cluster:
        cluster.start()
        active, pause = cluster.active_controller(), cluster.directory / "pause"
        victim = active if role == "controller" else cluster[active.id % 3 + 1]
        for library, place, acks in itertools.product(libraries, PLACES, ACKS):
            cluster.create_topic(f"{library}-{place}-{acks}", assignment=ASSIGNMENT)
        with contextlib.ExitStack() as stack:
            clients = {(library, place): stack.enter_context(producing(
                [*network.enter(victim.id if place == "cut-off" else CLIENTS), *command, cluster.bootstrap, f"{library}-{place}", pause]))
                for library, command in libraries.items() for place in PLACES}
            assert wait_current(clients.values(), 120)
            if writers == "first":
                pause.touch()
                wait_for_acks_all_only(cluster, victim)
            ready.wait(180)
            time.sleep(3)
            assert cluster.active_controller() is active, "an election before the outage has changed the broker's role"
            began = time.monotonic()
            network.ip(CLIENTS, f"link set node{victim.id} nomaster")
            pause.unlink(missing_ok=True)
            if math.isinf(outage_s):
                wait_current([client for (_, place), client in clients.items() if place == "elsewhere"], FOR_GOOD_S)
            else:
                time.sleep(outage_s)
                network.ip(CLIENTS, f"link set node{victim.id} master hub")
                assert wait_current(clients.values(), 120)
            ended = time.monotonic()
        if math.isinf(outage_s):
            victim.kill()
        else:
            cluster.wait_in_sync()
        time.sleep(1)  # The high watermark passes the last acks=1 records.
        return {(library, place, acks): outcome_of(cluster, f"{library}-{place}-{acks}", [client[acks, p] for p in range(len(ASSIGNMENT))], began, ended)
                for (library, place), client in clients.items() for acks in ACKS}


@pytest.mark.parametrize("writers", ["steady", "first"])
@pytest.mark.parametrize("role", ["broker", "controller"])
@pytest.mark.parametrize("outage_s", [1, 3, 6, 15, math.inf])
def test_fast_failover_loses_no_more(libraries, outage_s, role, writers):
    ready = threading.Barrier(2)
    with concurrent.futures.ThreadPoolExecutor(2) as pool:  # A network namespace belongs to a thread.
        on, off = pool.map(lambda is_fast: run(libraries, outage_s, role, writers, is_fast, ready), (True, False))
    print(f"\nOutage of {outage_s} s, {role}, {writers} acks=1 writes. With and without fast failover: lost, repeated and reordered records, and the longest gap")
    for cell in on:
        print("{:18} {:9} acks={:3} ".format(*cell), *(f"| {a:4.0f} {b:4.0f}" for a, b in zip(on[cell][:3], off[cell][:3], strict=True)),
              f"| {on[cell].gap_s:5.1f} {off[cell].gap_s:5.1f}")
    # Where the broker is replaced in both clusters, chance decides whether the outage begins between a record and its replication.
    in_flight = int(outage_s > SESSION_S and writers == "steady")
    for cell in on:
        library, _, acks = cell
        assert on[cell].lost <= (0 if acks == "all" else max(off[cell].lost, in_flight)), cell
        assert on[cell].reordered <= off[cell].reordered, cell
        if acks == "all":
            assert off[cell].lost == 0, cell
        if (library, acks) == ("Java", "all"):
            assert on[cell][:3] == off[cell][:3] == (0, 0, 0), cell
