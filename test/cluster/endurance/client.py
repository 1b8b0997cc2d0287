"""A small client that routes requests to leaders and coordinators, and retries them."""
import time

import batches
from topic_calls import errors_of

TIMEOUT_SECONDS = 240
TIMEOUT_MS = 120000
GROUP, TRANSACTION = 0, 1  # Coordinator key types.
RETRIABLE = {
    3,  # UNKNOWN_TOPIC_OR_PARTITION
    5,  # LEADER_NOT_AVAILABLE
    6,  # NOT_LEADER_OR_FOLLOWER
    7,  # REQUEST_TIMED_OUT
    14,  # COORDINATOR_LOAD_IN_PROGRESS
    15,  # COORDINATOR_NOT_AVAILABLE
    16,  # NOT_COORDINATOR
    19,  # NOT_ENOUGH_REPLICAS
    41,  # NOT_CONTROLLER
    51,  # CONCURRENT_TRANSACTIONS
    78,  # OFFSET_NOT_AVAILABLE
    88,  # UNSTABLE_OFFSET_COMMIT
    100,  # UNKNOWN_TOPIC_ID
}
TRANSACTIONAL, CONTROL = 0x10, 0x20  # Batch attributes.


def attempts(describe):
    """Yields with exponential backoff, and fails with describe() after the timeout."""
    deadline, delay = time.monotonic() + TIMEOUT_SECONDS, 0.005
    while True:
        yield
        assert time.monotonic() < deadline, f"timed out: {describe()}"
        time.sleep(delay)
        delay = min(2 * delay, 1)


def until(what, condition):
    for _ in attempts(lambda: what):
        if result := condition():
            return result


def decode_records(batch):
    """The (key, value) pairs of a batch without headers."""
    for record in batch.records():
        assert not record.headers
        yield record.key, record.value


def committed_batches(partition):
    """Yields the next offset and the committed records for each batch of a fetched partition."""
    aborting = set()
    aborted = sorted((entry["FirstOffset"], entry["ProducerId"]) for entry in partition["AbortedTransactions"] or ())
    for batch in map(batches.Batch, batches.split(partition["Records"] or b"")):
        while aborted and aborted[0][0] <= batch.last:
            aborting.add(aborted.pop(0)[1])
        visible = not batch.attributes & CONTROL and batch.producer not in aborting
        if batch.attributes & CONTROL:
            aborting.discard(batch.producer)
        yield batch.last + 1, decode_records(batch) if visible else ()


class Client:
    def __init__(self, cluster):
        self.connections = {node.id: node.connect(seconds=TIMEOUT_SECONDS) for node in cluster.nodes}

    def call(self, api, version, request, route=lambda: 1, allowed=()):
        """Sends to the node that route() returns until the response has no errors but the allowed ones."""
        seen = set()
        for _ in attempts(lambda: f"{api} {request}: errors {seen}"):
            response = self.connections[route()].ask(api, version, request)
            errors = errors_of(response) - set(allowed)
            if not errors:
                return response
            assert errors <= RETRIABLE, f"{api} {request}: {response}"
            seen.update(errors)

    def broadcast(self, api, version, request, allowed=()):
        return [self.call(api, version, request, lambda node=node: node, allowed) for node in self.connections]

    def topic_views(self, topic):
        """The topic's Metadata entry on each node."""
        request = {"Topics": [{"Name": topic}], "AllowAutoTopicCreation": False}
        return [response["Topics"][0] for response in self.broadcast("Metadata", 12, request, RETRIABLE)]

    def leader(self, topic, index=0):
        (entry,) = self.call("Metadata", 4, {"Topics": [{"Name": topic}], "AllowAutoTopicCreation": False})["Topics"]
        return next(partition["LeaderId"] for partition in entry["Partitions"] if partition["PartitionIndex"] == index)

    def coordinator(self, key_type, key):
        return self.call("FindCoordinator", 2, {"Key": key, "KeyType": key_type})["NodeId"]

    def group_call(self, api, version, group, request):
        return self.call(api, version, {"GroupId": group, **request}, lambda: self.coordinator(GROUP, group))

    def create_topic(self, name, assignment, configs):
        """Returns the topic id once every node has it."""
        topic = {"Name": name, "NumPartitions": -1, "ReplicationFactor": -1,
                 "Assignments": [{"PartitionIndex": i, "BrokerIds": ids} for i, ids in enumerate(assignment)],
                 "Configs": [{"Name": key, "Value": str(value)} for key, value in configs.items()]}
        topic_id = self.call("CreateTopics", 7, {"Topics": [topic], "timeoutMs": TIMEOUT_MS})["Topics"][0]["TopicId"]
        until(f"topic {name}", lambda: all(view["TopicId"] == topic_id for view in self.topic_views(name)))
        return topic_id

    def read_committed(self, topic, index, offset, end):
        """Reads at least to `end`. Returns the records and the next offset."""
        records = []
        while offset < end:
            def fetch(offset=offset):
                partitions = [{"Partition": index, "FetchOffset": offset, "PartitionMaxBytes": 1 << 24}]
                request = {"MaxWaitMs": 1000, "MinBytes": 1, "IsolationLevel": 1, "Topics": [{"Topic": topic, "Partitions": partitions}]}
                response = self.call("Fetch", 12, request, lambda: self.leader(topic, index))
                return list(committed_batches(response["Responses"][0]["Partitions"][0]))
            fetched = until(f"offset {offset} of {topic}-{index} to become stable", fetch)
            records += [record for _, batch in fetched for record in batch]
            offset = fetched[-1][0]
        return records, offset


class Producer:
    """Transactional, or idempotent if `name` is None. Writes one batch per partition and epoch."""

    def __init__(self, client, name, timeout_ms=TIMEOUT_MS):
        self.client, self.name = client, name
        self.update("InitProducerId", {"TransactionalId": name, "TransactionTimeoutMs": timeout_ms})

    def update(self, api, request):
        response = self.client.call(api, 5, request, lambda: self.client.coordinator(TRANSACTION, self.name) if self.name else 1)
        self.id, self.epoch = response["ProducerId"], response["ProducerEpoch"]

    @property
    def identity(self):
        return {"TransactionalId": self.name, "ProducerId": self.id, "ProducerEpoch": self.epoch}

    def send(self, topic, index, records):
        """Returns the offset after the records."""
        batch = batches.batch([batches.record(value, key, i) for i, (key, value) in enumerate(records)],
                              attributes=TRANSACTIONAL if self.name else 0, first_ms=int(time.time() * 1000),
                              pid=self.id, producer_epoch=self.epoch, sequence=0)
        request = {"TransactionalId": self.name, "Acks": -1, "TimeoutMs": TIMEOUT_MS,
                   "TopicData": [{"Name": topic, "PartitionData": [{"Index": index, "Records": batch}]}]}
        response = self.client.call("Produce", 12, request, lambda: self.client.leader(topic, index))
        return response["Responses"][0]["PartitionResponses"][0]["BaseOffset"] + len(records)

    def end(self, commit):
        self.update("EndTxn", {**self.identity, "Committed": commit})
