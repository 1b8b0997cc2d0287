"""What a team's files say, what a cluster has, and what an apply should make of both."""
import copy
import dataclasses
import json
import shutil

PREFIX, EXCLUDED = "shop.", "shop.eu."


@dataclasses.dataclass
class Topic:
    partitions: int = 1
    replicas: int = 1
    configs: dict[str, str] = dataclasses.field(default_factory=dict)
    values: list[str] = dataclasses.field(default_factory=list)  # Sorted. In a file, the first records.


@dataclasses.dataclass
class Contents:
    topics: dict[str, Topic] = dataclasses.field(default_factory=dict)
    passwords: dict[str, str] = dataclasses.field(default_factory=dict)
    acls: set[tuple[str, str, str, str]] = dataclasses.field(default_factory=set)  # User, "allow" or "deny", operation, topic.
    quotas: dict[str, int] = dataclasses.field(default_factory=dict)  # By user.


@dataclasses.dataclass
class Files(Contents):
    excludes: bool = False
    uses_strimzi: bool = False

    def owns(self, topic):
        return topic.startswith(PREFIX) and not self.spares(topic)

    def spares(self, topic):
        return self.excludes and topic.startswith(EXCLUDED)

    def variables(self):
        return {f"SCRAM_PASSWORD_{user.upper()}": password for user, password in self.passwords.items()}

    def write(self, folder):
        shutil.rmtree(folder, ignore_errors=True)
        (folder / "topics").mkdir(parents=True)
        (folder / "prefix.yaml").write_text(f"prefix: {PREFIX}\n" + f"exclude: {EXCLUDED}*\n" * self.excludes)
        for name, topic in self.topics.items():
            spec = {"partitions": topic.partitions, "replicas": topic.replicas, "config": topic.configs}
            document = {"topics": {name: spec | {"records": [{"key": value, "value": value} for value in topic.values]}}}
            if self.uses_strimzi and not topic.values:
                document = {"kind": "KafkaTopic", "metadata": {"name": name}, "spec": spec}
            (folder / "topics" / f"{name}.yaml").write_text(json.dumps(document))
        for user in {*self.passwords, *self.quotas, *(acl[0] for acl in self.acls)}:
            is_strimzi = self.uses_strimzi and user in self.passwords
            (folder / f"{user}.yaml").write_text(json.dumps(self.kafka_user(user) if is_strimzi else self.native_user(user)))

    def without(self, section):
        """All in one document, from a template that has lost the section."""
        topics = {name: {"partitions": topic.partitions} | ({} if section == "config" else {"config": topic.configs}) for name, topic in self.topics.items()}
        users = [self.native_user(user) for user in sorted({*self.passwords, *(acl[0] for acl in self.acls)})]
        document = {"prefix": PREFIX, "topics": topics, "users": {name: entry for user in users for name, entry in user["users"].items()},
                    "acls": [acl for user in users for acl in user["acls"]]}
        return json.dumps({key: value for key, value in document.items() if key != section})

    def native_user(self, user):
        return {"users": {user: {"mechanism": "SCRAM-SHA-512"}} if user in self.passwords else {},
                "acls": [{"principal": f"User:{user}", kind: operation, "topic": topic} for who, kind, operation, topic in sorted(self.acls) if who == user],
                "quotas": [{"user": user, "producer_byte_rate": self.quotas[user]}] if user in self.quotas else []}

    def kafka_user(self, user):
        rules = [{"resource": {"type": "topic", "name": topic}, "operations": [operation], "type": kind}
                 for who, kind, operation, topic in sorted(self.acls) if who == user]
        return {"kind": "KafkaUser", "metadata": {"name": user},
                "spec": {"authentication": {"type": "scram-sha-512"}, "authorization": {"type": "simple", "acls": rules},
                         "quotas": {"producerByteRate": self.quotas[user]} if user in self.quotas else {}}}


def after_start(cluster, files):
    """Only what is missing is added."""
    result = Contents(copy.deepcopy(files.topics | cluster.topics), files.passwords | cluster.passwords, files.acls | cluster.acls, files.quotas | cluster.quotas)
    for name, topic in files.topics.items():
        result.topics[name].values = result.topics[name].values or list(topic.values)
    return result


def after_apply(cluster, files, options):
    result = after_start(cluster, files)
    result.quotas |= files.quotas
    if "--set-passwords" in options:
        result.passwords |= files.passwords
    for name, topic in list(result.topics.items()):
        if wanted := files.topics.get(name):
            topic.partitions, topic.replicas = wanted.partitions, wanted.replicas
            topic.configs = ({} if "configs" in options and files.owns(name) else topic.configs) | wanted.configs
        elif "topics" in options and files.owns(name):
            del result.topics[name]
    result.acls -= {(user, kind, operation, topic) for user, kind, operation, topic in cluster.acls - files.acls
                    if kind == "allow" and not files.spares(topic)
                    and (("acls" in options and files.owns(topic)) or ("user-acls" in options and user in files.passwords))}
    return result


def leaves_nothing(cluster, files, wanted, options):
    """Whether an apply deletes topics, configs or ACLs of the prefix, or ACLs of a user, of which the files declare none."""
    declared = [topic for name, topic in files.topics.items() if name.startswith(PREFIX)]
    if not declared and cluster.topics.keys() - wanted.topics.keys():
        return True
    if not any(topic.configs for topic in declared) and any(cluster.topics[name].configs.keys() - wanted.topics[name].configs.keys()
                                                            for name in files.topics.keys() & cluster.topics.keys()):
        return True
    users, has_acls = {acl[0] for acl in files.acls}, any(acl[3].startswith(PREFIX) for acl in files.acls)
    return any((user in files.passwords and user not in users) or not (has_acls or (user in files.passwords and "user-acls" in options))
               for user, *_ in cluster.acls - wanted.acls)


def extras(cluster, files):
    """What the cluster has beyond the files, among the things that they name. Each is a tuple of words for one line of a plan."""
    return [*(("topic", name) for name in cluster.topics if name.startswith(PREFIX) and name not in files.topics),
            *((name, key) for name, topic in files.topics.items() for key in cluster.topics[name].configs if key not in topic.configs),
            *((f"User:{user}", f"{kind}={operation}", f"topic={topic}") for user, kind, operation, topic in cluster.acls - files.acls
              if user in files.passwords or topic.startswith(PREFIX)),
            *(("quota", f"user={user}") for user in cluster.quotas if user in files.passwords and user not in files.quotas)]
