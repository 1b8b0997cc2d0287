"""Java and librdkafka clients that keep a cluster under load, and the checks that follow.

    with Workload(cluster) as load:
        ...
        load.wait_for_progress()
        history = load.verify()
"""
import contextlib
import struct
import subprocess
import sys
from pathlib import Path

import kafka
from dohle import ROOT, Skip, build_lock
from history import History, split
from nodes import JVM, wait_for, write_properties

HERE = Path(__file__).resolve().parent
CLASSES = ROOT / "build/test-faults"
TOPIC, PARTITIONS = "history", 6
GROUP, TRANSACTION = 0, 1  # Key types of FindCoordinator.


def prepare():
    """Downloads and compiles the clients."""
    sys.path.append(str(ROOT / "test/ecosystem/clients"))
    import clients
    if reason := kafka.available() or clients.install(["python"])["python"]:
        raise Skip(reason)
    source, compiled = HERE / "Agent.java", CLASSES / "Agent.class"
    with build_lock(CLASSES.name):
        if not compiled.exists() or compiled.stat().st_mtime < source.stat().st_mtime:
            subprocess.run(["javac", "-proc:none", "-cp", f"{kafka.LIBS}/*", "-d", CLASSES, source], check=True)


class Agent:
    def __init__(self, path, command, settings, roles=()):
        self.errors, events = path.with_suffix(".log"), path.with_suffix(".history")
        self.properties = path.with_suffix(".properties")
        write_properties(self.properties, settings)
        with open(events, "w") as output, open(self.errors, "w") as errors:
            self.process = subprocess.Popen([*command, self.properties, str(PARTITIONS), *roles], stdin=subprocess.PIPE, stdout=output, stderr=errors)
        self.events, self.partial, self.lines = open(events), "", []

    def read(self):
        """The events since the last call."""
        assert not self.process.poll(), f"the client failed:\n{self.errors.read_text()[-3000:]}"
        *lines, self.partial = (self.partial + self.events.read()).split("\n")
        self.lines += lines
        return lines


def stored_batches(directory):
    """The bytes of each batch of a replica."""
    for segment in sorted(directory.glob("*.log")):
        data, position = segment.read_bytes(), 0
        while position + 12 <= len(data) and (size := struct.unpack_from(">i", data, position + 8)[0]) > 0:
            yield data[position:position + 12 + size]
            position += 12 + size


class Workload:
    """`java` and `rdkafka` are further client settings."""

    def __init__(self, cluster, transactions=True, java=None, rdkafka=None, replicas=3):
        self.cluster, self.transactions, self.stale_requests = cluster, transactions, 0
        cluster.create_topic(TOPIC, PARTITIONS, replicas, {"min.insync.replicas": min(2, replicas), "segment.ms": 20000})
        common = {"bootstrap.servers": cluster.bootstrap}
        self.agents = [
            Agent(cluster.directory / "java", ["java", *JVM, "-cp", f"{CLASSES}:{kafka.LIBS}/*", "Agent"],
                  {**common, "group.protocol": "consumer", **(java or {})}, ["produce", "consume"] + ["transact"] * transactions),
            Agent(cluster.directory / "rdkafka", [ROOT / "build/clients/venv/bin/python", HERE / "agent.py"], {**common, **(rdkafka or {})})]

    def read(self):
        return [line.split() for agent in self.agents for line in agent.read()]

    def wait_for_progress(self, consumers=False):
        """Waits until each producer has an acknowledgement from each partition; or until each consumer has read a new record of each."""
        self.read()
        producers = ["java", "rdkafka"] + ["txn"] * self.transactions
        readers = ["java", "rdkafka"] if consumers else [None]
        missing = {(reader, producer, f"{TOPIC}-{i}") for reader in readers for producer in producers for i in range(PARTITIONS)}
        new = set()

        def done():
            for event, *fields in self.read():
                if event == "send":
                    new.add(fields[1])
                elif event == "ack":
                    missing.discard((None, split(fields[1])[0], fields[0]))
                elif event == "poll" and fields[2] in new:
                    missing.discard((fields[0], split(fields[2])[0], fields[1]))
            return not missing

        try:
            wait_for(missing, done, 180)
        except AssertionError as error:
            for agent in self.agents:
                error.add_note(f"--- {agent.errors.name}:\n{agent.errors.read_text()[-700:]}")
            raise

    def coordinator_request(self, key_type, api, version, values):
        (found,) = self.cluster.request("FindCoordinator", 4, {"KeyType": key_type, "CoordinatorKeys": ["txn"]})["Coordinators"]
        if found["ErrorCode"]:
            raise ConnectionError(found)
        return self.cluster[found["NodeId"]].request(api, version, values)

    def send_stale_end_txn(self):
        """Sends the EndTxn requests of the producer's two previous epochs, as if delayed. They must not end the open transaction."""
        with contextlib.suppress(OSError, EOFError):
            (state,) = self.coordinator_request(TRANSACTION, "DescribeTransactions", 0, {"TransactionalIds": ["txn"]})["TransactionStates"]
            for epoch in range(max(0, state["ProducerEpoch"] - 2), state["ProducerEpoch"]):
                for committed in (False, True):
                    self.coordinator_request(TRANSACTION, "EndTxn", 5, {
                        "TransactionalId": "txn", "ProducerId": state["ProducerId"], "ProducerEpoch": epoch, "Committed": committed})
                    self.stale_requests += 1

    def transactional_offset(self):
        response = self.coordinator_request(GROUP, "OffsetFetch", 7, {
            "GroupId": "txn", "RequireStable": True, "Topics": [{"Name": TOPIC, "PartitionIndexes": [0]}]})
        return next((p["CommittedOffset"] for topic in response["Topics"] for p in topic["Partitions"] if not p["ErrorCode"]), None)

    def stable(self, partition):
        """Whether the last stable offset has reached the high watermark."""
        if partition["LeaderId"] < 0:
            return False
        topics = [{"Name": TOPIC, "Partitions": [{"PartitionIndex": partition["PartitionIndex"], "Timestamp": -1}]}]
        leader = self.cluster[partition["LeaderId"]]
        responses = [leader.request("ListOffsets", 7, {"ReplicaId": -1, "IsolationLevel": level, "Topics": topics}) for level in (0, 1)]
        high, stable = (response["Topics"][0]["Partitions"][0]["Offset"] for response in responses)
        return high == stable > 0

    def identical(self, partition):
        name = f"{TOPIC}-{partition['PartitionIndex']}"
        first, *others = (list(stored_batches(self.cluster[node].directory / name)) for node in partition["ReplicaNodes"])
        return first and all(other == first for other in others)

    def verify(self):
        """Stops the clients and checks everything that they observed. Returns the History."""
        self.wait_for_progress(consumers=True)
        for agent in self.agents:
            agent.process.stdin.close()
        for agent in self.agents:
            agent.process.wait(timeout=180)
        self.read()
        self.cluster.wait_in_sync()
        wait_for("open transactions to end", lambda: all(map(self.stable, self.cluster.partitions(TOPIC))))
        wait_for("replicas to be identical", lambda: all(map(self.identical, self.cluster.partitions(TOPIC))))
        logs = {}
        records = self.cluster.kcat("-F", self.agents[1].properties, "-X", "check.crcs=true", "-C", "-eq", "-t", TOPIC, "-f", "%t-%p %o %s\n")
        for partition, offset, value in map(str.split, records.decode().splitlines()):
            logs.setdefault(partition, []).append((int(offset), value))
        history = History([line for agent in self.agents for line in agent.lines], logs)
        if self.transactions and (offset := wait_for("a stable offset", self.transactional_offset)) != history.last_transaction:
            history.report("torn transaction", "committed offset", offset, history.last_transaction)
        assert not history.anomalies, {name: (len(cases), cases[:3]) for name, cases in history.anomalies.items()}
        return history

    def __enter__(self):
        return self

    def __exit__(self, *unused):
        for agent in self.agents:
            agent.process.kill()
            agent.process.wait()
            agent.events.close()
