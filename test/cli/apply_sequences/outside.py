"""A cluster that many sequences share, what clients see of it, and changes by hand."""
import contextlib
import time

import batches
import config_client
import kmsg
import rounds
import sasl
import topic_calls
import topic_client
from dohle import free_port, until
from model import Contents, Topic
from nodes import Cluster

PASSWORDS = ("first", "second")
CODES = {"allow": 3, "deny": 2, "read": 3, "write": 4}
ANY_ACL = {"ResourceTypeFilter": 1, "ResourceNameFilter": None, "PatternTypeFilter": 1, "PrincipalFilter": None, "HostFilter": None,
           "Operation": 1, "PermissionType": 1}
DOWN = 3  # A registered broker that is stopped, so that a move to it stays in progress.
SETTINGS = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS", "dohle.shards": 2,
            "offsets.topic.replication.factor": 1, "auto.create.topics.enable": "false", "log.segment.delete.delay.ms": 1000,
            "log.retention.check.interval.ms": 200, "log.initial.task.delay.ms": 0}


@contextlib.contextmanager
def started(kind):
    idle = {"metadata.max.idle.interval.ms": 50} if kind == "kafka" else {}  # Cluster.settle() waits for such a record.
    with Cluster(combined=[kind], brokers=[kind, "dohle"], settings=SETTINGS | idle) as cluster:
        first, login_port = cluster[1], free_port()
        first.settings = {"listeners": f"PLAINTEXT://{first.address},SASL_PLAINTEXT://127.0.0.1:{login_port},CONTROLLER://{first.controller_address}",
                          "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
                          "sasl.enabled.mechanisms": "SCRAM-SHA-512", "connection.failed.authentication.delay.ms": 0,
                          "listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config": sasl.jaas("SCRAM-SHA-512")}
        cluster.start()
        assert cluster[DOWN].stop() == 0
        cluster.wait_fenced(DOWN)
        yield Outside(cluster, login_port)


class Outside:
    def __init__(self, cluster, login_port):
        self.cluster, self.login_port = cluster, login_port

    def ask(self, *request, leader_of=None):
        """Repeats the request until it has no error. A new leader may not lead yet, and the leadership may move at any time."""
        def attempt():
            leader = self.cluster.partitions(leader_of[0], self.cluster[1])[leader_of[1]]["LeaderId"] if leader_of else 1
            responses.append(self.cluster[max(leader, 1)].request(*request))
            return not topic_calls.errors_of(responses[-1])

        responses = []
        until(attempt, lambda: f"{request[0]}: {responses[-1]}")
        return responses[-1]

    def partitions(self):
        def led():
            topics = self.cluster[1].request("Metadata", 12, {"Topics": None})["Topics"]
            return all(partition["LeaderId"] > 0 for topic in topics for partition in topic["Partitions"]) and [topics]
        return {topic["Name"]: topic["Partitions"] for topic in until(led, "all leaders")[0] if not topic["IsInternal"]}

    def moves(self):
        found = self.ask("ListPartitionReassignments", 0, {"TimeoutMs": 60000, "Topics": None})["Topics"]
        return {topic["Name"]: [partition["PartitionIndex"] for partition in topic["Partitions"]] for topic in found}

    def topic(self, name, partitions):
        values = []
        for index in range(len(partitions)):
            [starts] = self.ask(*topic_calls.list_offsets(name, [index], -2), leader_of=(name, index))["Topics"]
            assert not any(start["Offset"] for start in starts["Partitions"]), f"{name} has lost records: {starts}"
            for found in self.ask(*topic_calls.fetch(name, [index]), leader_of=(name, index))["Responses"][0]["Partitions"]:
                values += [record.value.decode() for data in batches.split(found["Records"] or b"") for record in batches.Batch(data).records()]
        configs = {key: entry["Value"] for key, entry in config_client.describe(self.cluster[1], config_client.TOPIC, name).items()
                   if entry["ConfigSource"] == 1 and "throttled" not in key}
        [replicas] = {len(set(partition["ReplicaNodes"]) - {DOWN}) for partition in partitions}
        return Topic(len(partitions), replicas, configs, sorted(values))

    def password_of(self, user, likely):
        for password in sorted(PASSWORDS, key=lambda password: password != likely):
            with kmsg.Connection(self.login_port) as connection:
                if sasl.scram(connection, user, password, bits=512)["ErrorCode"] == 0:
                    return password
        return None

    def users(self):
        return [result["User"] for result in self.ask("DescribeUserScramCredentials", 0, {"Users": []})["Results"]]

    def quotas(self):
        return {entry["Entity"][0]["EntityName"]: entry["Values"][0]["Value"] for entry in self.ask("DescribeClientQuotas", 1, {"Components": []})["Entries"]}

    def contents(self, likely_passwords):
        self.cluster.settle()
        acls = {(acl["Principal"].removeprefix("User:"), {3: "allow", 2: "deny"}[acl["PermissionType"]], {3: "read", 4: "write"}[acl["Operation"]],
                 resource["ResourceName"]) for resource in self.ask("DescribeAcls", 3, ANY_ACL)["Resources"] for acl in resource["Acls"]}
        return Contents({name: self.topic(name, partitions) for name, partitions in self.partitions().items()},
                        {user: self.password_of(user, likely_passwords.get(user)) for user in self.users()}, acls, self.quotas())

    def write(self, name, values):
        """The records are an hour old."""
        self.cluster.settle()
        records = [batches.record(value.encode(), b"key", at) for at, value in enumerate(values)]
        self.ask(*topic_calls.produce(name, {0: batches.batch(records, first_ms=int(time.time() - 3600) * 1000)}, acks=-1), leader_of=(name, 0))

    def await_retention(self):
        """Kafka does not tell when it has checked."""
        self.cluster.settle()
        for node in self.cluster[1], self.cluster[2]:
            if node.kind == "dohle":
                rounds.wait(node, rounds.RETENTION)

    def set_acl(self, acl, exists):
        user, kind, operation, topic = acl
        codes = {"Operation": CODES[operation], "PermissionType": CODES[kind]}
        if exists:
            self.ask("CreateAcls", 3, {"Creations": [{"ResourceType": 2, "ResourceName": topic, "ResourcePatternType": 3, "Principal": f"User:{user}", "Host": "*"} | codes]})
        else:
            self.ask("DeleteAcls", 3, {"Filters": [ANY_ACL | {"ResourceNameFilter": topic, "PrincipalFilter": f"User:{user}"} | codes]})

    def set_quota(self, user, rate):
        change = {"Key": "producer_byte_rate", "Value": rate or 0, "Remove": not rate}
        self.ask("AlterClientQuotas", 1, {"Entries": [{"Entity": [{"EntityType": "user", "EntityName": user}], "Ops": [change]}]})

    def delete_user(self, user):
        self.ask("AlterUserScramCredentials", 0, {"Deletions": [{"Name": user, "Mechanism": 2}], "Upsertions": []})

    def reassign(self, name, targets):
        """`targets` has the replicas of each partition by its index. None cancels a move."""
        wanted = [{"PartitionIndex": index, "Replicas": replicas} for index, replicas in targets.items()]
        self.ask("AlterPartitionReassignments", 0, {"TimeoutMs": 60000, "Topics": [{"Name": name, "Partitions": wanted}]})

    def clear(self):
        self.cluster.settle()
        for name in self.partitions():
            topic_client.delete(self.cluster[1], name, settle=False)
        for user in self.users():
            self.delete_user(user)
        for user in self.quotas():
            self.set_quota(user, None)
        self.ask("DeleteAcls", 3, {"Filters": [ANY_ACL]})
        self.cluster.settle()
