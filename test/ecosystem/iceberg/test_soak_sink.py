"""Apache Iceberg's sink in a distributed Kafka Connect worker, with a Hadoop catalog in a local directory."""
import contextlib
import json
import random
import subprocess
import time
import urllib.request
from collections import Counter
from pathlib import Path

import batches
import kafka
import pytest
from dohle import DEADLINE_SECONDS, ROOT, SEED, Skip, free_port
from nodes import JVM, Cluster, wait_for, write_properties
from topic_client import list_offsets, produce_errors

HERE, LIBS = Path(__file__).parent, ROOT / "build/test-iceberg/libs"
CONNECT_VERSION = "4.3.2"  # The sink does not start in 4.4.
RECORDS, PARTITIONS, CRASHES = 30_000, 3, 3
CONTROL_TOPIC = "control-iceberg"
# A commit without data is three transactions of one record each: its start, the task's response, and its end.
CONTROL_OFFSETS_PER_COMMIT = 6
WORKER = {
    "group.id": "workers", "plugin.path": LIBS.parent, "plugin.discovery": "service_load",
    "key.converter": "org.apache.kafka.connect.storage.StringConverter",
    "value.converter": "org.apache.kafka.connect.json.JsonConverter", "value.converter.schemas.enable": "false",
    # An idle task reads the control topic only once in this interval. The default of a minute would only slow the test down.
    "offset.flush.interval.ms": 500,
    **{f"{kind}.storage.topic": f"connect-{kind}" for kind in ("config", "offset", "status")},
    **{f"{kind}.storage.replication.factor": 1 for kind in ("config", "offset", "status")},
}
SINK = {
    "connector.class": "org.apache.iceberg.connect.IcebergSinkConnector", "topics": "events",
    "iceberg.tables": "db.events", "iceberg.tables.auto-create-enabled": "true", "iceberg.catalog.type": "hadoop",
    "iceberg.control.commit.interval-ms": "2000", "iceberg.control.commit.timeout-ms": "5000",
}


@pytest.fixture(scope="module", autouse=True)
def jars():
    if reason := kafka.available() or kafka.available(CONNECT_VERSION) or kafka.jars(HERE / "pom.xml", LIBS):
        raise Skip(reason)


class Sink:
    """The connector in a running worker, and its table."""

    def __init__(self, process, url, table):
        self.process, self.url, self.table = process, url, table

    def request(self, path, body=None):
        assert self.process.poll() is None, f"the worker exited with status {self.process.returncode}"
        request = urllib.request.Request(f"{self.url}/connectors/sink/{path}", body and json.dumps(body).encode(),
                                         {"Content-Type": "application/json"}, method="PUT" if body else "GET")
        with urllib.request.urlopen(request, timeout=DEADLINE_SECONDS) as response:
            return json.load(response)

    def failure(self):
        """The stack trace of a failed task, or None."""
        return next((task["trace"] for task in self.request("status")["tasks"] if task["state"] == "FAILED"), None)

    def wait_for(self, what, condition):
        """Like nodes.wait_for(), but fails at once if the task does."""
        def checked():
            trace = self.failure()
            assert not trace, f"the task failed:\n{trace}"
            return condition()
        return wait_for(what, checked)

    def row_count(self):
        """The count in the newest snapshot's summary. Unlike rows(), it needs no JVM."""
        versions = [int(path.name[1:].partition(".")[0]) for path in self.table.glob("metadata/v*.metadata.json")]
        if not versions:
            return 0
        snapshots = json.loads((self.table / f"metadata/v{max(versions)}.metadata.json").read_text())["snapshots"]
        return int(snapshots[-1]["summary"]["total-records"]) if snapshots else 0

    def rows(self):
        done = subprocess.run(["java", *JVM, "-cp", f"{LIBS}/*", HERE / "ReadTable.java", self.table],
                              capture_output=True, text=True, timeout=DEADLINE_SECONDS, check=False)
        assert done.returncode == 0, done.stderr
        return done.stdout.splitlines()


@contextlib.contextmanager
def run_sink(cluster, worker_libs):
    """The worker's files are in the cluster's directory, so a failure keeps them."""
    cluster.create_topic("events", partitions=PARTITIONS, replicas=1)
    cluster.create_topic(CONTROL_TOPIC, replicas=1)
    url, config, warehouse = f"http://127.0.0.1:{free_port()}", cluster.directory / "worker.properties", cluster.directory / "warehouse"
    write_properties(config, {**WORKER, "bootstrap.servers": cluster.bootstrap, "listeners": url})
    command = ["java", *JVM, "-cp", f"{worker_libs}/*", "org.apache.kafka.connect.cli.ConnectDistributed", config]
    with open(cluster.directory / "worker.log", "w") as log, subprocess.Popen(command, stdout=log, stderr=log) as process:
        try:
            sink = Sink(process, url, warehouse / "db/events")
            wait_for("the worker to accept the connector", lambda: sink.request("config", {**SINK, "iceberg.catalog.warehouse": warehouse.as_uri()}))
            yield sink
        finally:
            process.kill()


class Producer:
    """Writes numbered records to random partitions, and remembers the rows that they must become."""

    def __init__(self, cluster, rng):
        self.cluster, self.rng, self.rows = cluster, rng, []

    def write_up_to(self, total):
        while (first := len(self.rows)) < total:
            records = [{"id": number, "payload": self.rng.randbytes(8).hex()} for number in range(first, min(first + 100, total))]
            batch = batches.batch(values=[json.dumps(record).encode() for record in records], first_ms=int(time.time() * 1000))
            assert produce_errors(self.cluster, "events", batch, [self.rng.randrange(PARTITIONS)]) == [0]
            self.rows += [f"{record['id']} {record['payload']}" for record in records]


def control_end_offset(cluster):
    ((error, offset),) = list_offsets(cluster, CONTROL_TOPIC)
    assert error == 0
    return offset


def crash_during_a_commit(cluster, sink, producer, rng):
    """Keeps writing, and kills the node as soon as the control topic has grown by a random number of offsets."""
    target = control_end_offset(cluster) + rng.randint(1, 2 * CONTROL_OFFSETS_PER_COMMIT)
    limit = len(producer.rows) + RECORDS // (CRASHES + 2)

    def write_and_check():
        producer.write_up_to(min(len(producer.rows) + 50, limit))
        return control_end_offset(cluster) >= target
    sink.wait_for("the sink to begin a commit", write_and_check)
    producer.write_up_to(len(producer.rows) + 100)
    cluster[1].kill()


def test_every_row_is_written_once_through_crashes():
    rng = random.Random(SEED)
    with Cluster(combined=["dohle"]) as cluster, run_sink(cluster.start(), kafka.libs_of(CONNECT_VERSION)) as sink:
        producer, pending = Producer(cluster, rng), []
        producer.write_up_to(RECORDS // (CRASHES + 2))
        sink.wait_for("the first rows", sink.row_count)
        for _ in range(CRASHES):
            crash_during_a_commit(cluster, sink, producer, rng)
            pending.append(len(producer.rows) - sink.row_count())
            cluster[1].start()
            sink.wait_for("the partitions to be served", lambda: not any(
                error for error, _ in list_offsets(cluster, "events", range(PARTITIONS)) + list_offsets(cluster, CONTROL_TOPIC)))
        print(f"records that were not yet in the table at each crash: {pending}")
        assert max(pending) > 0

        producer.write_up_to(RECORDS)
        sink.wait_for("all rows", lambda: sink.row_count() >= RECORDS)
        later = control_end_offset(cluster) + 2 * CONTROL_OFFSETS_PER_COMMIT
        sink.wait_for("later commits, which could repeat rows", lambda: control_end_offset(cluster) >= later)

        expected, found = Counter(producer.rows), Counter(sink.rows())
        missing, extra = (expected - found).total(), (found - expected).total()
        assert (found.total(), missing, extra) == (RECORDS, 0, 0)


@pytest.mark.parametrize("broker", ["dohle", "kafka"])
def test_the_sink_does_not_start_in_connect_4_4(broker):
    """When a later sink makes this fail, remove the limit from docs/compatibility.md, and CONNECT_VERSION from this file."""
    with Cluster(combined=[broker]) as cluster, run_sink(cluster.start(), kafka.LIBS) as sink:
        assert "NoClassDefFoundError: org/apache/kafka/common/utils/AppInfoParser" in wait_for("the task to fail", sink.failure)
