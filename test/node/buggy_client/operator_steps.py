"""The cluster of a trial, and its operator, who prepares it and undoes what an administrator may rightly break."""
import base64
import contextlib
import time

import batches
import kmsg
import topic_calls
from dohle import DEADLINE_SECONDS, free_port, until
from messages import brief, decode_response, error_codes, request_bytes
from registry_client import Registry
from registry_player import login
from secured import Secured
from usual_values import BROKER, TOPIC

MEMORY_MAX_BYTES = 256 << 20
SHORT_SEGMENTS = {"internal.segment.bytes": 200000, "segment.ms": 300, "file.delete.delay.ms": 0}
COMPACTED = {**SHORT_SEGMENTS, "cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0, "delete.retention.ms": 100}
VALIDATED = "own-validated"
TOPICS = {
    "own-plain": {},
    "own-compacted": COMPACTED,
    "own-recompressed": {**COMPACTED, "compression.type": "gzip"},
    "own-stamped": {**SHORT_SEGMENTS, "message.timestamp.type": "LogAppendTime", "retention.ms": 2000},
    "own-tiered": {**SHORT_SEGMENTS, "remote.storage.enable": "true", "local.retention.bytes": 1, "message.timestamp.after.max.ms": 2**63 - 1},
    VALIDATED: {"confluent.value.schema.validation": "true", "dohle.schema.payload.validation": "true"},
}
# Background work and time-outs happen within a trial.
SETTINGS = {
    "dohle.memory.max": MEMORY_MAX_BYTES, "delegation.token.secret.key": "key", "dohle.journal.bytes": 8 << 20, "num.partitions": 2,
    "unstable.api.versions.enable": "true",
    "log.initial.task.delay.ms": 0, "log.cleaner.backoff.ms": 100, "log.retention.check.interval.ms": 200, "log.segment.delete.delay.ms": 0,
    "remote.log.manager.task.interval.ms": 200, "rlmm.config.remote.log.metadata.topic.num.partitions": 1,
    "offsets.topic.segment.bytes": 1 << 20, "offsets.retention.check.interval.ms": 1000, "metadata.log.max.record.bytes.between.snapshots": 50000,
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": 200, "group.min.session.timeout.ms": 100,
    "group.share.min.record.lock.duration.ms": 1000, "group.share.record.lock.duration.ms": 1000, "group.streams.initial.rebalance.delay.ms": 0,
    **{f"group.{kind}.{name}": ms for kind in ("consumer", "share", "streams") for name, ms in (
        ("min.heartbeat.interval.ms", 100), ("heartbeat.interval.ms", 500), ("min.session.timeout.ms", 200), ("session.timeout.ms", 3000),
        ("assignment.interval.ms", 0))},
}


class TrialCluster(Secured):
    def __init__(self, nodes, shards, dynamic):
        super().__init__(combined=["dohle"] * nodes, dynamic=dynamic, settings=SETTINGS)
        self.registry_ports = [free_port() for _ in self.nodes]
        self.settings |= {"dohle.tier.url": f"file://{self.directory}/store", "rlmm.config.remote.log.metadata.topic.replication.factor": nodes}
        for node, port in zip(self.nodes, self.registry_ports, strict=True):
            node.log_dirs = [node.directory, node.directory.with_suffix(".second")]
            node.settings |= {"dohle.registry.listener": f"127.0.0.1:{port}", "log.dirs": ",".join(map(str, node.log_dirs))}
            node.settings |= {"dohle.shards": shards} if shards else {}
            node.environment["ASAN_OPTIONS"] = "handle_sigill=1:handle_abort=1"  # A failed assertion prints its stack.
            node.environment["UBSAN_OPTIONS"] = "print_stacktrace=1"


class Operator:
    def __init__(self, cluster, world):
        self.cluster, self.world, self.last, self.seconds = cluster, world, None, DEADLINE_SECONDS
        self.undo = None  # Called when a step is stuck, because a request of the client can take effect late.
        self.registry = Registry(cluster.registry_ports[0], login("admin"))

    def check_nodes(self):
        for node in self.cluster.nodes:
            assert node.running, f"node {node.id} has stopped with status {node.process.returncode}"

    def retry(self, what, attempt):
        undo_time = time.monotonic() + 3

        def checked():
            nonlocal undo_time
            self.check_nodes()
            if self.undo and time.monotonic() > undo_time:
                undo, self.undo = self.undo, None
                undo()
                self.undo, undo_time = undo, time.monotonic() + 3
            with contextlib.suppress(OSError, EOFError):
                return attempt()
        return until(checked, lambda: f"{what}; the last response was {brief(self.last)}", self.seconds)

    def once(self, node, api, version, request):
        """Like node.request(), for names that need not be UTF-8."""
        with kmsg.Connection(node.port, self.seconds) as connection:
            data = request_bytes(api, version, request, 1, "operator")
            connection.socket.sendall(len(data).to_bytes(4, "big") + data)
            self.last, defects = decode_response(api, version, connection.exactly(int.from_bytes(connection.exactly(4), "big")))
        assert not defects, f"malformed {api} response to a correct client: {defects[0]}"
        return self.last

    def ask(self, api, version, request, tolerated=(), nodes=None):
        """Tries each node in turn, until one responds without an error."""
        def attempt():
            responses = (self.once(node, api, version, request) for node in nodes or self.cluster.nodes)
            return next((response for response in responses if set(error_codes(response)) <= set(tolerated)), None)
        return self.retry(f"a {api} request to succeed", attempt)

    def topics(self):
        topics = self.ask("Metadata", 12, {"Topics": None}, tolerated=(5, 9, 72))["Topics"]
        self.world.topic_ids |= {topic["Name"]: topic["TopicId"] for topic in topics}
        return {topic["Name"]: topic["Partitions"] for topic in topics}

    def features(self):
        response = self.ask("ApiVersions", 3, {"ClientSoftwareName": "a", "ClientSoftwareVersion": "1"})
        return {feature["Name"]: feature["MaxVersionLevel"] for feature in response["FinalizedFeatures"]}

    def create(self, name, configs, partitions=2):
        self.ask(*topic_calls.create(name, partitions, configs, replicas=len(self.cluster.nodes)), tolerated=(36,))

    def delete(self, names):
        if names:
            self.ask("DeleteTopics", 5, {"TopicNames": list(names), "TimeoutMs": 30000}, tolerated=(3,))

    def configure(self, name, configs, kind=TOPIC, nodes=None):
        """Replaces all configs. Returns the errors, because not every change is allowed."""
        entries = [{"Name": key, "Value": str(value)} for key, value in configs.items()]
        request = {"Resources": [{"ResourceType": kind, "ResourceName": name, "Configs": entries}]}
        return error_codes(self.ask("AlterConfigs", 2, request, tolerated=(3, 40, 42, 44), nodes=nodes))

    def read_only(self, names):
        """The topics that the client has marked as being restored or mirrored."""
        resources = [{"ResourceType": TOPIC, "ResourceName": name, "ConfigurationKeys": ["dohle.restore.id"]} for name in names]
        results = self.ask("DescribeConfigs", 1, {"Resources": resources}, tolerated=(3,))["Results"]
        return {result["ResourceName"] for result in results if any(config["Value"] for config in result["Configs"])}

    def prepare_topics(self, rng, kept):
        """Deletes topics that have become large or unusable, and now and then resets the configs of one."""
        topics = self.topics()
        broken = {name for name, partitions in topics.items() if len(partitions) > 8 or any(
            not set(partition["ReplicaNodes"]) <= set(self.world.real_nodes) or partition["LeaderId"] < 0 for partition in partitions)}
        broken |= self.read_only(topics) | {name for name, configs in TOPICS.items() if rng.random() < 0.2 and self.configure(name, configs)}
        others = sorted(set(topics) - set(TOPICS))
        doomed = {name for name in [*broken, *others * (len(others) > 25)] if not name.startswith("_")} - set(kept)
        self.delete(sorted(doomed & set(topics)))
        for name, configs in TOPICS.items():
            if name in doomed or name not in topics:
                self.create(name, configs)
                self.topics()
        snapshots = sorted(self.cluster[1].directory.glob("__cluster_metadata-0/*.checkpoint"))
        for path in snapshots[-1:]:
            self.world.snapshot = dict(zip(("EndOffset", "Epoch"), map(int, path.stem.split("-")), strict=True))

    def undo_cluster_changes(self, made_up_brokers):
        """Removes what applies to everybody: broker configs, quotas, lowered features, made-up brokers and the registry's global settings."""
        assert not self.configure("", {"min.insync.replicas": 1}, BROKER), f"the operator could not reset the configs: {brief(self.last)}"
        for node in self.cluster.nodes:
            self.configure(str(node.id), {}, BROKER, [node])
        for entry in self.ask("DescribeClientQuotas", 1, {})["Entries"]:
            operations = [{"Key": value["Key"], "Remove": True} for value in entry["Values"]]
            self.ask("AlterClientQuotas", 1, {"Entries": [{"Entity": entry["Entity"], "Ops": operations}]})
        self.world.has_quotas = False
        levels = self.features()
        while made_up_brokers:
            self.ask("UnregisterBroker", 0, {"BrokerId": made_up_brokers.pop()}, tolerated=(102,))
        for name, level in self.world.features.items():
            if levels.get(name, 0) < level:
                self.ask("UpdateFeatures", 1, {"FeatureUpdates": [{"Feature": name, "MaxVersionLevel": level}]}, tolerated=(95,))

    def undo_registry_changes(self):
        for path, body in (("/mode?force=true", {"mode": "READWRITE"}), ("/config", None)):
            self.retry(f"the registry's {path}", lambda path=path, body=body: self.registry.raw("PUT" if body else "DELETE", path, body)[0] < 500)

    def abort_transactions(self, topic, partition):
        """An open transaction holds back compaction."""
        response = self.ask("DescribeProducers", 0, {"Topics": [{"Name": topic, "PartitionIndexes": [partition]}]})
        for producer in response["Topics"][0]["Partitions"][0]["ActiveProducers"]:
            if producer["CurrentTxnStartOffset"] >= 0:
                marker = {name: producer[name] for name in ("ProducerId", "ProducerEpoch", "CoordinatorEpoch")}
                self.ask("WriteTxnMarkers", 1, {"Markers": [marker | {"Topics": [{"Name": topic, "PartitionIndexes": [partition]}]}]})

    def write(self, topic, partition, value, key):
        batch = batches.batch([batches.record(value, key)], first_ms=int(time.time() * 1000))
        return self.ask(*topic_calls.produce(topic, {partition: batch}, acks=-1))["Responses"][0]["PartitionResponses"][0]["BaseOffset"]

    def log_start(self, topic, partition):
        return self.ask(*topic_calls.list_offsets(topic, [partition], -2))["Topics"][0]["Partitions"][0]["Offset"]

    def is_compacted(self, topic, partition, offset):
        """Whether the record at this offset is gone. The write rolls the segment by size, because its timestamps may lie ahead."""
        self.abort_transactions(topic, partition)
        self.write(topic, partition, bytes(600), b"operator")
        data = self.ask(*topic_calls.fetch(topic, [partition], offset, 11))["Responses"][0]["Partitions"][0]["Records"]
        first = next(map(batches.Batch, batches.split(data, 61)), None)
        return first is not None and (first.first > offset or first.count == 0)


def directory_id(node):
    text = (node.directory / "meta.properties").read_text().partition("directory.id=")[2].split()[0]
    return base64.urlsafe_b64decode(text + "==")
