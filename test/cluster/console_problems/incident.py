"""A secured standby with lost records, a stopped broker, a hanging transaction and a dead mirror."""
import contextlib
import functools
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "console"))
import sasl
from batches import batch
from dohle import Node, check_dohle, until
from fixture import PASSWORD, SECURED, Client, SecuredCluster, commit
from nodes import wait_for
from topic_calls import values_of
from topic_client import create, produce_errors

TOPIC, GROUP, CLUSTER = 2, 3, 4
READ, WRITE, CREATE, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS = 3, 4, 5, 8, 10, 11
DENY, PREFIXED = 2, 4
USERS = {f"user_{name}": PASSWORD for name in ("admin", "viewer", "guest")}
SMALL = {"offsets.topic.num.partitions": 1, "offsets.topic.replication.factor": 1}
SETTINGS = {**SECURED, **SMALL, "log.retention.ms": -1, "transaction.partition.verification.enable": "false", "transaction.max.timeout.ms": 100,
            "broker.session.timeout.ms": 120000,
            "listener.name.client.plain.sasl.jaas.config": sasl.jaas("PLAIN", username="admin", password=PASSWORD, **USERS)}
NAMES = ["records-lost", "partition-offline", "broker-down", "transaction-hanging", "mirror-not-ready"]


def acl(user, operation, kind, name, **fields):
    return {"Principal": f"User:{user}", "Operation": operation, "ResourceType": kind, "ResourceName": name, "ResourcePatternType": 3, "Host": "*",
            "PermissionType": 3, **fields}


# The viewer may read everything but the secret topics. The guest may not describe the cluster.
ACLS = [acl("viewer", READ, TOPIC, "*"), acl("viewer", DESCRIBE_CONFIGS, TOPIC, "*"), acl("viewer", DESCRIBE, GROUP, "*"),
        acl("viewer", DESCRIBE, CLUSTER, "kafka-cluster"), acl("viewer", DESCRIBE_CONFIGS, CLUSTER, "kafka-cluster"),
        acl("viewer", DESCRIBE, TOPIC, "secret", ResourcePatternType=PREFIXED, PermissionType=DENY),
        acl("guest", READ, TOPIC, "payments"), acl("guest", READ, TOPIC, "clicks"), acl("guest", READ, TOPIC, "invoices"),
        acl("guest", CREATE, TOPIC, "guest-", ResourcePatternType=PREFIXED), acl("guest", ALTER_CONFIGS, CLUSTER, "kafka-cluster")]


def options(cluster):
    path = cluster.directory / "client.properties"
    path.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=admin\nsasl.password={PASSWORD}\n")
    return "-b", cluster[1].address, "--client-config", path


@functools.cache
def session(cluster, user):
    return Client(cluster[1].http).login(user)


def check(cluster, user="admin", **fields):
    return session(cluster, user).call("task", name="problems", **fields)["result"]


def by_name(result):
    return {problem["name"]: problem for problem in result["problems"]}


def accepted(node, api, version, request):
    return wait_for(api, lambda: not any(values_of(response := node.request(api, version, request), "ErrorCode")) and response)


def write(node, topic, records):
    accepted(node, "Produce", 9, {"TransactionalId": "lost", "Acks": -1, "TimeoutMs": 60000,
                                  "TopicData": [{"Name": topic, "PartitionData": [{"Index": 0, "Records": records}]}]})


def mirror_once(cluster):
    """Leaves the checkpoints of one mirror an hour old, and those of another one fresh."""
    with Node({**SMALL, "dohle.shards": 1}) as source:
        for topic in "invoices", "rates":
            create(source, topic)
            assert produce_errors(source, topic, batch()) == [0]
            check_dohle("mirror", "run", "--once", "-t", topic, "--replication-factor", 1, "--from", source.address, *options(cluster))
    stored = accepted(cluster[1], "OffsetFetch", 7, {"GroupId": "__dohle_mirror", "Topics": [{"Name": "invoices", "PartitionIndexes": [0]}]})
    fields = dict(word.split("=", 1) for word in values_of(stored, "Metadata")[0].split())
    fields |= {name: int(fields[name]) - 3600000 for name in ("synced", "since", "followed", "surveyed", "groups")}
    fields |= {"missing-count": 1, "missing": "3:secret-missing"}
    partition = {"PartitionIndex": 0, "CommittedOffset": -1, "CommittedMetadata": " ".join(f"{name}={value}" for name, value in fields.items())}
    accepted(cluster[1], "OffsetCommit", 8, {"GroupId": "__dohle_mirror", "Topics": [{"Name": "invoices", "Partitions": [partition]}]})


@contextlib.contextmanager
def incident():
    with SecuredCluster(combined=["dohle"], brokers=["dohle"], settings=SETTINGS) as cluster:
        node = cluster.start()[1]
        accepted(node, "CreateAcls", 3, {"Creations": ACLS})
        for topic, assignment in {"__consumer_offsets": [[1]], "payments": [[1], [1]], "secret-pay": [[1]], "ledger": [[1]], "users": [[1]],
                                  "clicks": [[2]] * 12, "orders": [[1, 2]] * 3}.items():
            cluster.create_topic(topic, assignment=assignment, configs={"segment.bytes": 1 << 20})
        for topic in ("payments", "secret-pay") * 2:
            write(node, topic, batch(values=[b"x" * 600000]))
        assert (cluster[2].stop(), node.stop()) == (0, 0)
        for topic in "payments", "secret-pay":
            for path in node.directory.glob(f"{topic}-0/{1:020}.*"):
                path.unlink()
        stray = node.directory / f"secret-old-0.{'0' * 32}-stray"
        stray.mkdir()
        (stray / f"{0:020}.log").write_bytes(batch())
        node.start()
        write(node, "ledger", batch(attributes=0x10, pid=999, producer_epoch=0, sequence=0))
        commit(cluster, "billing", "users", [0])
        mirror_once(cluster)

        def is_complete():
            found = by_name(result := check(cluster))
            if len(result["notChecked"]) > 1:  # More than the stopped broker.
                return False
            return {*NAMES, "records-set-aside"} <= set(found) and [found[name]["count"] for name in NAMES[:2]] == [2, 12]

        until(is_complete, lambda: f"all problems in {check(cluster)}")
        yield cluster
