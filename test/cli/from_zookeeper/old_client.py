"""A client that uses only the request versions of Kafka 2.0, so that it sees an old cluster and its copy in the same way."""
import contextlib
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "backup"))
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "security/acls"))
import batches
import topic_calls
from dohle import until
from secured import ANY_ACL
from support import TRANSACTIONAL, accepted, batch, moment
from topic_calls import values_of
from topic_client import ask

TOPIC, BROKER, READ, ALLOW, LITERAL, PREFIXED = 2, 4, 3, 3, 3, 4
TOPIC_EXISTS, GZIP, DESCRIBE, DESCRIBE_CONFIGS = 36, 1, 8, 10


def topics(server):
    """The number of partitions by name, also of internal topics."""
    return {topic["Name"]: len(topic["Partitions"]) for topic in ask(server, "Metadata", 4, {"Topics": None})["Topics"]}


def offset(server, topic, partition=0, timestamp=-1, **fields):
    return values_of(accepted(server, *topic_calls.list_offsets(topic, [partition], timestamp, version=3, **fields)), "Offset")[0]


def create(server, topic, partitions=1, wanted=None):
    """It waits until an earlier topic of that name is gone. The end of that deletion can still remove the new topic's configs from ZooKeeper."""
    def error():
        return values_of(ask(server, *topic_calls.create(topic, partitions, wanted, version=3)), "ErrorCode")[0]
    until(lambda: error() != TOPIC_EXISTS, f"the deletion of {topic}")
    for partition in range(partitions):
        assert offset(server, topic, partition) == 0
    found = configs(server, topic)
    if any(found[name] != str(value) for name, value in (wanted or {}).items()):
        delete(server, topic)
        create(server, topic, partitions, wanted)


def create_on(server, topic, broker_id, wanted):
    accepted(server, "CreateTopics", 3, {"timeoutMs": 60000, "Topics": [{
        "Name": topic, "NumPartitions": -1, "ReplicationFactor": -1, "Assignments": [{"PartitionIndex": 0, "BrokerIds": [broker_id]}],
        "Configs": [{"Name": name, "Value": str(value)} for name, value in wanted.items()]}]})


def delete(server, topic):
    accepted(server, "DeleteTopics", 2, {"TopicNames": [topic], "TimeoutMs": 60000})
    until(lambda: topic not in topics(server), f"the deletion of {topic}")


def write(server, topic, *values, partition=0, **fields):
    """A broker converts the batch to the topic's message format."""
    accepted(server, *topic_calls.produce(topic, {partition: batch(*values, **fields)}, -1, 6))


def write_keys(server, topic, *keys):
    """One compressed batch."""
    data = batches.batch([batches.record(b"v", key, i) for i, key in enumerate(keys)], first_ms=moment(), compress="gzip")
    accepted(server, *topic_calls.produce(topic, {0: data}, -1, 6))


def delete_records(server, topic, below):
    accepted(server, "DeleteRecords", 1, topic_calls.delete_records(topic, [0], below)[2])


def magics(server, topic):
    """The magic and the codec of each message that the log begins with."""
    data = values_of(accepted(server, *topic_calls.fetch(topic, [0], offset(server, topic, 0, -2), 8)), "Records")[0]
    return {(each[16], (each[17] if each[16] < 2 else each[22]) & 7) for each in batches.split(data, 23)}


def records(server, topic):
    """What a read_committed consumer of librdkafka gets: the partition, offset, key and value, and the timestamp if there is one."""
    command = ["kcat", "-b", server.address, "-Ceq", "-t", topic, "-f", "%p %o %k %s %T\n", "-X", "check.crcs=true", "-X", "fetch.wait.max.ms=10"]
    rows = [line.split(b" ") for line in subprocess.check_output(command, timeout=120).splitlines()]
    return sorted((int(partition), int(at), key, value, max(int(ms), 0)) for partition, at, key, value, ms in rows)


def values(server, topic):
    return [record[3] for record in records(server, topic)]


def commit(server, group, topic, at):
    accepted(server, "FindCoordinator", 2, {"Key": group})
    partition = {"PartitionIndex": 0, "CommittedOffset": at, "CommittedMetadata": "note"}
    accepted(server, "OffsetCommit", 4, {"GroupId": group, "Topics": [{"Name": topic, "Partitions": [partition]}]})


def group_offsets(server):
    found = {}
    for group in set(values_of(accepted(server, "ListGroups", 2, {}), "GroupId")) - {"__dohle_mirror"}:
        for topic in accepted(server, "OffsetFetch", 4, {"GroupId": group, "Topics": None})["Topics"]:
            found |= {(group, topic["Name"], each["PartitionIndex"]): (each["CommittedOffset"], each["Metadata"]) for each in topic["Partitions"]}
    return found


def configs(server, name, kind=TOPIC):
    response = accepted(server, "DescribeConfigs", 2, {"Resources": [{"ResourceType": kind, "ResourceName": name, "ConfigurationKeys": None}]})
    return {config["Name"]: config["Value"] for config in response["Results"][0]["Configs"]}


def replace_configs(server, name, wanted, kind=TOPIC):
    listed = [{"Name": key, "Value": str(value)} for key, value in wanted.items()]
    accepted(server, "AlterConfigs", 1, {"Resources": [{"ResourceType": kind, "ResourceName": name, "Configs": listed}]})


def acls(server):
    return {(resource["ResourceType"], resource["ResourceName"], resource["PatternType"], acl["Principal"], acl["Host"], acl["Operation"],
             acl["PermissionType"]) for resource in accepted(server, "DescribeAcls", 1, ANY_ACL)["Resources"] for acl in resource["Acls"]}


def allow_reading(server, user, topic, pattern=LITERAL):
    allow(server, user, READ, topic, pattern)


def allow(server, user, operation, topic, pattern=LITERAL):
    acl = {"ResourceType": TOPIC, "ResourceName": topic, "ResourcePatternType": pattern, "Principal": f"User:{user}", "Host": "*", "Operation": operation,
           "PermissionType": ALLOW}
    accepted(server, "CreateAcls", 1, {"Creations": [acl]})
    until(lambda: tuple(acl.values()) in acls(server), "the ACL")


@contextlib.contextmanager
def acl_with_host(server, topic, host):
    before = acls(server)
    acl = {"ResourceType": TOPIC, "ResourceName": topic, "ResourcePatternType": LITERAL, "Principal": "User:odd", "Host": host, "Operation": READ,
           "PermissionType": ALLOW}
    accepted(server, "CreateAcls", 1, {"Creations": [acl]})
    try:
        until(lambda: acls(server) != before, "the ACL")
        yield
    finally:
        accepted(server, "DeleteAcls", 1, {"Filters": [{**ANY_ACL, "PrincipalFilter": "User:odd"}]})
        until(lambda: acls(server) == before, "the end of the ACL")


class Transaction:
    """One that has written a record to partition 0."""

    def __init__(self, server, name, topic, value):
        accepted(server, "FindCoordinator", 2, {"Key": name, "KeyType": 1})
        response = accepted(server, "InitProducerId", 1, {"TransactionalId": name, "TransactionTimeoutMs": 900000})
        producer, epoch = response["ProducerId"], response["ProducerEpoch"]
        self.server, self.topic, self.fields = server, topic, {"TransactionalId": name, "ProducerId": producer, "ProducerEpoch": epoch}
        added = {f"V3AndBelow{key}": value for key, value in {**self.fields, "Topics": [{"Name": topic, "Partitions": [0]}]}.items()}
        until(lambda: values_of(ask(server, "AddPartitionsToTxn", 1, added), "PartitionErrorCode") == [0], "the partition to be added")
        data = batch(value, attributes=TRANSACTIONAL, pid=producer, producer_epoch=epoch, sequence=0)
        accepted(server, *topic_calls.produce(topic, {0: data}, -1, 6, TransactionalId=name))

    def end(self, commits):
        accepted(self.server, "EndTxn", 1, {**self.fields, "Committed": commits})
        until(lambda: offset(self.server, self.topic, IsolationLevel=1) == offset(self.server, self.topic), "the marker")
