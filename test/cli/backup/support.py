"""What the backup suites share."""
import contextlib
import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "lib"))
import batches
import s3_mock
from dohle import DOHLE, Node, check_dohle, free_port, until
from topic_calls import errors_of, values_of
from topic_client import ask, fetch, list_offsets, try_produce

SHIFT, TRANSACTIONAL, CONTROL = 1 << 48, 0x10, 0x20
SMALL = {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1, "share.coordinator.state.topic.num.partitions": 1,
         "group.initial.rebalance.delay.ms": 0}
SCRATCH = tempfile.TemporaryDirectory(prefix="dohle-backup-")

for variable in [name for name in os.environ if name.startswith("AWS_")]:
    del os.environ[variable]
os.environ.update(AWS_ACCESS_KEY_ID=s3_mock.KEY_ID, AWS_SECRET_ACCESS_KEY=s3_mock.SECRET, AWS_REGION="us-east-1", AWS_EC2_METADATA_DISABLED="true",
                  AWS_CONFIG_FILE=os.devnull, AWS_SHARED_CREDENTIALS_FILE=os.devnull)


def scram_node(settings, mechanism):
    """A node with a second listener, which has that mechanism."""
    node = Node(settings | {"listener.name.sasl_plaintext.sasl.enabled.mechanisms": mechanism})
    node.settings["listeners"] += f",SASL_PLAINTEXT://127.0.0.1:{free_port()}"
    return node


def new_archive():
    return Path(tempfile.mkdtemp(dir=SCRATCH.name)) / "archive"


def dohle(*arguments, status=0):
    """Both outputs."""
    done = check_dohle(*map(str, arguments), status=status, stdin=subprocess.DEVNULL)
    return done.stdout + done.stderr


def backup(archive, server, *options):
    """The JSON of the new restore point, and its "warnings"."""
    line, _, warnings = dohle("backup", "create", archive, "-b", server.address, "--json", *options).partition("\n")
    return {**json.loads(line), "warnings": warnings}


def restore(archive, server, *options, status=0):
    return dohle("restore", archive, "-b", server.address, "--yes", *options, status=status)


def mirror(command, source, target, *options, status=0):
    return dohle("mirror", command, "--from", source.address, "-b", target.address, *options, status=status)


def listed(archive, *options):
    return [json.loads(line) for line in dohle("backup", "list", archive, "--json", *options).splitlines()]


@contextlib.contextmanager
def running(*arguments):
    with subprocess.Popen([DOHLE, *map(str, arguments)], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        try:
            yield process
        finally:
            process.kill()


def accepted(server, *request):
    """Repeats a request until it has no error."""
    responses = []
    until(lambda: responses.append(ask(server, *request)) or errors_of(responses[-1]) <= {0}, lambda: f"{request[0]}: {responses[-1]}")
    return responses[-1]


def batch(*values, key=b"k", **fields):
    return batches.batch([batches.record(value, key, i) for i, value in enumerate(values)], **{"first_ms": int(time.time() * 1000), **fields})


def write(server, topic, *values, partition=0, **fields):
    (result,) = try_produce(server, topic, batch(*values, **fields), [partition])
    assert result["ErrorCode"] == 0, result
    return result["BaseOffset"]


def offset(server, topic, partition=0, timestamp=-1):
    return until(lambda: [value for error, value in list_offsets(server, topic, [partition], timestamp) if error == 0], f"an offset of {topic}")[0]


def log(server, topic, partition=0):
    """The batches that have records."""
    found, at, end = [], offset(server, topic, partition, -2), offset(server, topic, partition)
    while at < end:
        result = fetch(server, topic, partition, at)
        assert result["ErrorCode"] == 0, result
        found += [batches.Batch(data) for data in batches.split(result["Records"], 61) if len(data) == 12 + int.from_bytes(data[8:12], "big")]
        at = found[-1].last + 1
    return [each for each in found if each.count]


def unchanged_part(each):
    """All of a batch that a restore or a mirror must not change."""
    return each.first, each.last, each.attributes, each.first_ms, each.producer % (1 << 32), each.body


def contents(server, topic, partition=0):
    return [unchanged_part(each) for each in log(server, topic, partition)]


def consumed(server, topic, partition=0):
    """The offsets and values that a read_committed consumer of librdkafka gets."""
    command = ["kcat", "-b", server.address, "-Ceq", "-t", topic, "-p", str(partition), "-f", "%o %s\n", "-X", "check.crcs=true", "-X", "fetch.wait.max.ms=10"]
    return [(int(line.split()[0]), line.partition(b" ")[2]) for line in subprocess.check_output(command, timeout=120).splitlines()]


def commit(server, group, topic, at, metadata=""):
    accepted(server, "FindCoordinator", 3, {"Key": group})
    partition = {"PartitionIndex": 0, "CommittedOffset": at, "CommittedLeaderEpoch": 0, "CommittedMetadata": metadata}
    accepted(server, "OffsetCommit", 8, {"GroupId": group, "Topics": [{"Name": topic, "Partitions": [partition]}]})


def committed(server, group, topic, field="CommittedOffset"):
    accepted(server, "FindCoordinator", 3, {"Key": group})
    return values_of(accepted(server, "OffsetFetch", 7, {"GroupId": group, "Topics": [{"Name": topic, "PartitionIndexes": [0]}]}), field)[0]


def checkpoint_fields(text):
    return dict(word.split("=", 1) for word in text.split())


def edit_checkpoint(server, topic, edit):
    """`edit` maps the fields of a mirror's checkpoint for partition 0 to new ones."""
    fields = edit(checkpoint_fields(committed(server, "__dohle_mirror", topic, "Metadata")))
    commit(server, "__dohle_mirror", topic, -1, " ".join(f"{name}={value}" for name, value in fields.items()))


class Producer:
    """Uses transaction version 2 on a single broker. It writes once to a partition in each transaction."""

    def __init__(self, server, name):
        self.server, self.name = server, name
        accepted(server, "FindCoordinator", 3, {"Key": name, "KeyType": 1})
        response = accepted(server, "InitProducerId", 4, {"TransactionalId": name, "TransactionTimeoutMs": 900000})
        self.id, self.epoch = response["ProducerId"], response["ProducerEpoch"]

    def write(self, topic, value, partitions=(0,), error=0):
        data = batch(value, attributes=TRANSACTIONAL, pid=self.id, producer_epoch=self.epoch, sequence=0)
        until(lambda: {each["ErrorCode"] for each in try_produce(self.server, topic, data, partitions, version=12, TransactionalId=self.name)} == {error},
              "a transactional write")

    def end(self, commits):
        request = {"TransactionalId": self.name, "ProducerId": self.id, "ProducerEpoch": self.epoch, "Committed": commits}
        self.epoch = accepted(self.server, "EndTxn", 5, request)["ProducerEpoch"]
        until(lambda: values_of(ask(self.server, "DescribeTransactions", 0, {"TransactionalIds": [self.name]}), "TransactionState")[0].startswith("Complete"),
              "the markers")


def objects_of(archive, pattern="*"):
    """The content of a directory's objects by name, as S3Mock holds them."""
    return {str(path.relative_to(archive)): path.read_bytes() for path in archive.rglob(pattern) if path.is_file()}


def prune_to_one_point(archive):
    """Returns the bytes that remain."""
    dohle("backup", "prune", archive, "--before", "now", "--yes")
    return sum(map(len, objects_of(archive).values()))


def moment():
    """A time in milliseconds that is later than all so far, and has passed."""
    time_ms = int(time.time() * 1000) + 20
    until(lambda: time.time() * 1000 > time_ms + 20, "a later time")
    return time_ms
