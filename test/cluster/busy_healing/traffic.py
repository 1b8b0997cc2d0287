"""Idempotent, keyed and transactional writes, and a check of every acknowledged record."""
import collections
import random
import threading
import time

from batches import batch, record
from dohle import SEED
from nodes import wait_for

PARTITIONS = {"plain": 180, "table": 24, "txn": 24}
LARGE_PARTITIONS = 9
# Timeouts, leader and coordinator changes, a short ISR, concurrent transactions and storage errors.
RETRIABLE = {3, 5, 6, 7, 13, 14, 15, 16, 19, 20, 51, 56}
TRANSACTIONAL = 0x10
CONFIGS = {"internal.segment.bytes": 4096, "min.insync.replicas": 2}
COMPACTED = {"cleanup.policy": "compact", "delete.retention.ms": 4000, "min.cleanable.dirty.ratio": 0.1}


def succeeded(result):
    assert result["ErrorCode"] == 0 or result["ErrorCode"] in RETRIABLE, result
    return result["ErrorCode"] == 0


class Traffic(threading.Thread):
    """Repeats each request until it succeeds, so the outcome of every record is known."""

    def __init__(self, cluster):
        super().__init__()
        self.cluster, self.chance, self.stopping = cluster, random.Random(SEED), threading.Event()
        self.sequences = collections.Counter()
        self.committed = {topic: [] for topic in (*PARTITIONS, "large")}
        self.rounds = 0
        for topic, count in PARTITIONS.items():
            cluster.create_topic(topic, count, configs=CONFIGS | (COMPACTED if topic == "table" else {}))
        self.producer = {"TransactionalId": "busy"}
        response = self.ask_coordinator("InitProducerId", self.producer | {"TransactionTimeoutMs": 900000})
        self.producer |= {name: response[name] for name in ("ProducerId", "ProducerEpoch")}

    def ask_coordinator(self, api, values, results=lambda response: [response]):
        def attempt():
            found = random.choice(self.cluster.brokers).request("FindCoordinator", 3, {"Key": "busy", "KeyType": 1})
            response = succeeded(found) and self.cluster[found["NodeId"]].request(api, 3, values)
            return response and all(map(succeeded, results(response))) and response
        return wait_for(api, attempt)

    def next_batch(self, topic, index):
        sequence = self.sequences[topic, index]
        self.sequences[topic, index] += 1
        key = b"%d" % self.chance.randrange(12)
        value = None if topic == "table" and self.chance.random() < 0.2 else (b"%d" % sequence).ljust(900_000 if topic == "large" else 600, b".")
        producer = {"pid": 10**9, "producer_epoch": 0}
        if topic == "txn":
            producer = {"pid": self.producer["ProducerId"], "producer_epoch": self.producer["ProducerEpoch"], "attributes": TRANSACTIONAL}
        return key, value or b"", batch([record(value, key)], first_ms=int(time.time() * 1000), sequence=sequence, **producer)

    def produce(self, topic, indexes):
        pending, written = {index: self.next_batch(topic, index) for index in indexes}, []

        def attempt():
            for node in (node for node in self.cluster.brokers if node.running and pending):
                data = [{"Name": topic, "PartitionData": [{"Index": index, "Records": each[2]} for index, each in pending.items()]}]
                request = {"TransactionalId": "busy" if topic == "txn" else None, "Acks": -1, "TimeoutMs": 2000, "TopicData": data}
                results = node.request("Produce", 11, request)["Responses"][0]["PartitionResponses"]
                written.extend((each["Index"], each["BaseOffset"], *pending.pop(each["Index"])[:2]) for each in results if succeeded(each))
            return not pending
        wait_for(f"a write to {topic}", attempt)
        return written

    def write_round(self, width):
        chosen = {topic: self.chance.sample(range(count), min(width, count)) for topic, count in PARTITIONS.items()}
        self.ask_coordinator("AddPartitionsToTxn", {
            "V3AndBelowTopics": [{"Name": "txn", "Partitions": chosen["txn"]}], **{f"V3AndBelow{name}": value for name, value in self.producer.items()},
        }, lambda response: [{"ErrorCode": each["PartitionErrorCode"]} for each in response["ResultsByTopicV3AndBelow"][0]["ResultsByPartition"]])
        commits = self.chance.random() < 0.7
        for topic in reversed(PARTITIONS):
            written = self.produce(topic, chosen[topic])
            self.committed[topic] += written if commits or topic != "txn" else []
        self.ask_coordinator("EndTxn", self.producer | {"Committed": commits})
        self.rounds += 1

    def write_large_batches(self):
        self.cluster.create_topic("large", LARGE_PARTITIONS, configs={"min.insync.replicas": 2})
        for index in list(range(LARGE_PARTITIONS)) * 4:
            self.committed["large"] += self.produce("large", [index])

    def run(self):
        while not self.stopping.wait(0.2):
            self.write_round(8)

    def await_progress(self):
        rounds = self.rounds
        wait_for("more writes", lambda: self.rounds > rounds + 1)

    def check(self):
        for topic, committed in self.committed.items():
            lines = self.cluster.kcat("-Ceq", "-t", topic, "-X", "check.crcs=true", "-f", "%p,%o,%k,%s\n").splitlines()
            read = sorted((int(index), int(offset), key, value) for index, offset, key, value in (line.split(b",") for line in lines))
            if topic == "table":
                assert set(read) <= set(committed) and latest_values(read) == latest_values(committed)
            else:
                assert read == sorted(committed)


def latest_values(rows):
    latest = {(index, key): value for index, _, key, value in rows}
    return {key: value for key, value in latest.items() if value}
