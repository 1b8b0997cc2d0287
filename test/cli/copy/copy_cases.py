"""Copies of unusual records. Each case takes a started cluster."""
import functools
import itertools
import json
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "lib"))
import batches
import sasl
from certificates import Authority, as_options
from dohle import DOHLE, Suite
from nodes import Cluster, wait_for
from topic_client import produce_errors

DIRECTORY = tempfile.TemporaryDirectory()
CA = Authority(DIRECTORY.name)
SETTINGS = {
    **CA.issue("/CN=broker").keystore(), **CA.truststore(), "inter.broker.listener.name": "CLIENT",
    "listener.security.protocol.map": "CLIENT:SASL_SSL,CONTROLLER:PLAINTEXT", "sasl.enabled.mechanisms": "PLAIN",
    "sasl.mechanism.inter.broker.protocol": "PLAIN", "log.retention.ms": -1, "log.message.timestamp.after.max.ms": 2**63 - 1,
    "listener.name.client.plain.sasl.jaas.config": sasl.jaas("PLAIN", username="ann", password="secret", user_ann="secret")}
CLIENT = as_options({**CA.librdkafka(), "security.protocol": "SASL_SSL", "sasl.mechanisms": "PLAIN", "sasl.username": "ann",
                     "sasl.password": "secret", "fetch.wait.max.ms": "10"})
FIELDS = (None, b"", bytes(range(256)), "\ufeff\0\r\n\u2028\U0001f426".encode(), b"\xed\xa0\x80")
HEADERS = ([], [(b"h", value) for value in FIELDS], [(name, b"v") for name in FIELDS[1:]], [(b"h\0i", None), (b"h", None)],
           [(b"", b""), (b"\0", b"")], [(b"\xff", b""), (b"", None)])


class SecuredCluster(Cluster):
    protocol = "CLIENT"

    def authenticate(self, connection, host):
        if connection.socket.getpeername()[1] in [node.port for node in self.nodes]:
            assert sasl.plain(CA.wrap(connection, host), "ann", "secret")["ErrorCode"] == 0


def command(cluster, *words):
    return [DOHLE, *words, "-b", cluster.bootstrap, *CLIENT]


def dohle(cluster, *words, data=b"", code=0):
    done = subprocess.run(command(cluster, *words), input=data, capture_output=True, timeout=120, check=False)
    assert done.returncode == code, (words, done.returncode, done.stderr)
    return done


def produce(cluster, topic, records, *options, code=0):
    return dohle(cluster, "produce", topic, "-f", "json", *options, data="\n".join(map(json.dumps, records)).encode(), code=code)


def create(cluster, topic, partitions, configs=None):
    """Returns when the leaders serve the topic, which on Kafka is later than its Metadata names them."""
    def served(partition):
        request = {"Topics": [{"Topic": topic, "Partitions": [{"Partition": partition}]}]}
        return cluster.leader(topic, partition).request("Fetch", 12, request)["Responses"][0]["Partitions"][0]["ErrorCode"] == 0

    cluster.create_topic(topic, partitions, 1, configs)
    wait_for(f"the leaders of {topic}", lambda: all(map(served, range(partitions))))


def write(cluster, topic, partition, records, compress=None):
    encoded = [batches.record(value, key, i, ms, headers) for i, (ms, key, value, headers) in enumerate(records)]
    data, leader = batches.batch(encoded, first_ms=0, compress=compress), cluster.leader(topic, partition)
    wait_for("a write", lambda: produce_errors(leader, topic, data, [partition], TimeoutMs=30000) == [0])


def read_batches(cluster, topic, partition=0):
    """Yields (codec, producer id, records)."""
    request = {"Topics": [{"Topic": topic, "Partitions": [{"Partition": partition, "PartitionMaxBytes": 1 << 24}]}]}
    while data := cluster.leader(topic, partition).request("Fetch", 12, request)["Responses"][0]["Partitions"][0]["Records"]:
        batch = batches.Batch(next(batches.split(data)))
        yield batch.attributes, batch.producer, [(each.timestamp, each.key, each.value, each.headers) for each in batch.records()]
        request["Topics"][0]["Partitions"][0]["FetchOffset"] = batch.first + batch.count


def read(cluster, topic, partition=0):
    return [record for _, _, records in read_batches(cluster, topic, partition) for record in records]


def every_byte_is_copied_in_order(cluster):
    times = (1700000000000, -1, 2**63 - 1, -2, 1, -2**63, 2**53 + 1)
    records = [(ms, *rest) for ms, rest in zip(itertools.cycle(times), itertools.product(FIELDS, FIELDS, HEADERS))]
    records = [*records, (0, None, None, []), *records, (0, b"k", b"v", HEADERS[2])]
    create(cluster, "source", 2)
    write(cluster, "source", 0, records)
    write(cluster, "source", 1, records[::-1], "gzip")
    for topic, reading, writing in (("copy", (), ()), ("grouped", ("--group", "g"), ("-z", "gzip"))):
        create(cluster, topic, 2)
        lines = dohle(cluster, "consume", "source", "--json", *reading).stdout.splitlines()
        lines.sort(key=lambda line: json.loads(line)["partition"], reverse=bool(reading))
        dohle(cluster, "produce", topic, "-f", "json", *writing, data=b"\n".join(lines))
        assert read(cluster, topic, 0) == records and read(cluster, topic, 1) == records[::-1], topic
        assert all(producer >= 0 for _, producer, _ in read_batches(cluster, topic))


def more_headers_than_librdkafka_reads(cluster):
    headers = [{"name": "", "value": None}] * 100001
    create(cluster, "many", 1)
    produce(cluster, "many", [{"headers": headers}])
    assert json.loads(dohle(cluster, "consume", "many", "--json").stdout).get("headers") == headers


def settings_apply_after_timestamp_0(cluster):
    create(cluster, "acks-0", 1)  # With acks=0, records that reach a leader too early are lost.
    for acks in "all", "1", "0":
        topic = f"acks-{acks}"
        produce(cluster, topic, [{"timestamp": "1970-01-01T00:00Z"}] * 3, "--create", "--acks", acks, "-z", "gzip", "-k", "k", "-H", "h=v",
                "-X", "batch.num.messages=2", "-X", "linger.ms=60000")
        wait_for("the records", lambda topic=topic: read(cluster, topic) == [(0, b"k", None, [(b"h", b"v")])] * 3)
        assert [(codec, producer >= 0, len(records)) for codec, producer, records in read_batches(cluster, topic)] == [
            (1, acks == "all", 2), (1, acks == "all", 1)]
    for name in "murmur2_random", "consistent", "fnv1a":
        create(cluster, name, 3)
        produce(cluster, name, [{"timestamp": ms, "key": "k" * i} for ms in (1, 0) for i in range(20)], "-X", f"partitioner={name}")
        stored = [json.loads(line) for line in dohle(cluster, "consume", name, "--json").stdout.splitlines()]
        assert len(stored) == 40 and len({(record["key"], record["partition"]) for record in stored}) == 20, name


def failures_are_counted(cluster):
    create(cluster, "small", 1, {"max.message.bytes": 1000})
    for record, error in ({"value": "x" * 2000}, b"MESSAGE_TOO_LARGE"), ({"partition": 1}, b"Unknown partition"):
        done = produce(cluster, "small", [{"timestamp": 0}, record, {}], "--json", "-X", "batch.num.messages=1", code=1)
        assert json.loads(done.stdout)["records"] == 1 and error in done.stderr, done
    assert read(cluster, "small") == [(0, None, None, [])] * 2


def a_stream_survives_a_leader_change(cluster):
    cluster.create_topic("stream", assignment=[[2, 1]])
    with subprocess.Popen(command(cluster, "produce", "stream", "-f", "json"), stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as process:
        process.stdin.write(b'{"timestamp":0,"value":"a"}\n{"timestamp":0,')
        wait_for("the first record, while the input is open", lambda: read(cluster, "stream"))
        assert cluster[2].stop() == 0
        process.communicate(b'"value":"b"}\n', timeout=120)
    assert process.returncode == 0 and read(cluster, "stream") == [(0, None, b"a", []), (0, None, b"b", [])]


def run(*more, **nodes):
    suite = Suite()
    with SecuredCluster(settings=SETTINGS, **nodes) as cluster:
        cluster.start()
        for case in (every_byte_is_copied_in_order, more_headers_than_librdkafka_reads, settings_apply_after_timestamp_0, failures_are_counted, *more):
            suite.run(functools.update_wrapper(functools.partial(case, cluster), case))
    suite.end()
