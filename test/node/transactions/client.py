"""A transactional client made of single requests, for Dohle and Apache Kafka, one node or several."""
import time
from collections.abc import Callable, Iterator
from typing import Any

import batches
import kmsg
from batches import batch, record
from dohle import until
from topic_client import create

SETTINGS = {"transaction.state.log.num.partitions": 3, "offsets.topic.num.partitions": 3, "group.initial.rebalance.delay.ms": 0,
            "transaction.abort.timed.out.transaction.cleanup.interval.ms": 100, "unstable.api.versions.enable": "true"}
OUT_OF_ORDER, OLD_EPOCH, BAD_STATE, BAD_MAPPING, CONCURRENT, UNSTABLE, FENCED, NOT_FOUND, ABORTABLE = 45, 47, 48, 49, 51, 88, 90, 105, 120
RETRIABLE = {5, 6, 14, 15, 16, 19, 78, CONCURRENT}
GROUP, TRANSACTION = 0, 1


def errors(value: Any) -> list[int]:
    """All error codes in a response."""
    if isinstance(value, dict):
        return [code for name, item in value.items() for code in ([item] if name in ("ErrorCode", "PartitionErrorCode") else errors(item))]
    return [code for item in value for code in errors(item)] if isinstance(value, list) else []


def split(data: bytes) -> Iterator[tuple[int, int, str]]:
    """The offset, producer id and content of batches that Producer.send() or a coordinator wrote."""
    for each in map(batches.Batch, batches.split(data or b"")):
        if each.count and each.attributes & 32:
            yield each.first, each.producer, "COMMIT" if each.body[-9] else "ABORT"
        elif each.count:
            yield each.first, each.producer, each.body[each.body.rindex(b"=") + 1:-1].decode()


class Client:
    def __init__(self, port: int) -> None:
        self.port = port
        self.connections: dict[int, kmsg.Connection] = {}
        self.topic_ids: dict[str, bytes] = {}

    def once(self, port: int, api: str, version: int, values: Any) -> Any:
        """None if the connection fails."""
        try:
            if port not in self.connections:
                self.connections[port] = kmsg.Connection(port, 60)
            return self.connections[port].ask(api, version, values)
        except (ConnectionError, EOFError):
            self.connections.pop(port, None)
            return None

    def ask(self, api: str, version: int, values: Any, find: Callable[[], int] | None = None) -> Any:
        """Retries like a real client."""
        def attempt() -> Any:
            response = self.once(find() if find else self.port, api, version, values)
            return None if RETRIABLE & set(errors(response)) else response
        return until(attempt, f"{api} {values}")

    def coordinator(self, kind: int, key: str) -> int:
        return int(self.ask("FindCoordinator", 3, {"Key": key, "KeyType": kind})["Port"])

    def leader(self, topic: str, partition: int) -> int:
        found = self.ask("Metadata", 12, {"Topics": [{"Name": topic}], "AllowAutoTopicCreation": False})
        self.topic_ids[topic] = found["Topics"][0]["TopicId"]
        leaders = [p["LeaderId"] for p in found["Topics"][0]["Partitions"] if p["PartitionIndex"] == partition]
        return next((broker["Port"] for broker in found["Brokers"] if broker["NodeId"] in leaders), self.port)

    def ask_leader(self, topic: str, partition: int, api: str, version: int, values: Any) -> Any:
        return self.ask(api, version, values, lambda: self.leader(topic, partition))

    def create(self, topic: str, configs: dict[str, str] | None = None) -> None:
        create(self, topic, 3, configs)
        until(lambda: all(self.fetch(topic, p)["ErrorCode"] == 0 for p in range(3)), f"topic {topic}")
        self.leader(topic, 0)

    def await_coordinators(self) -> None:
        """Returns when the broker's coordinators have all committed metadata. Kafka hands them an image last, but before it takes the
        next one. The first change may share an image with the earlier metadata, and the second cannot."""
        self.await_new_image()
        self.await_new_image()

    def await_new_image(self) -> None:
        """Makes a change that has no effect, and waits until the broker reports it."""
        resource, value = {"ResourceType": 16, "ResourceName": "barrier"}, f"m{time.monotonic_ns()}"
        change = {"Resources": [{**resource, "Configs": [{"Name": "metrics", "Value": value}]}]}
        assert errors(self.ask("IncrementalAlterConfigs", 1, change)) == [0]
        describe = {"Resources": [{**resource, "ConfigurationKeys": ["metrics"]}]}
        until(lambda: self.ask("DescribeConfigs", 4, describe)["Results"][0]["Configs"][0]["Value"] == value, "a later change")

    def fetch(self, topic: str, partition: int, offset: int = 0) -> Any:
        return self.ask_leader(topic, partition, "Fetch", 12, fetch_request(topic, partition, offset))["Responses"][0]["Partitions"][0]

    def log(self, topic: str, partition: int = 0) -> list[str]:
        """The values and markers below the last stable offset. Values that Fetch reports as aborted are in parentheses."""
        values, offset = [], 0
        while (data := self.fetch(topic, partition, offset))["Records"]:
            aborted = {(entry["ProducerId"], entry["FirstOffset"]) for entry in data["AbortedTransactions"]}
            offset += 1
            for at, producer_id, value in split(data["Records"]):
                begun = {entry for entry in aborted if entry[0] == producer_id and entry[1] <= at}
                if value == "ABORT":
                    aborted -= begun
                values.append(f"({value})" if begun and value != "ABORT" else value)
                offset = at + 1
        return values

    def offset(self, group: str, topic: str, stable: bool = True) -> tuple[int, int]:
        request = {"GroupId": group, "Topics": [{"Name": topic, "PartitionIndexes": [0]}], "RequireStable": stable}
        found = self.ask("OffsetFetch", 7, request, lambda: self.coordinator(GROUP, group))["Topics"][0]["Partitions"][0]
        return found["ErrorCode"], found["CommittedOffset"]

    def level(self) -> int:
        response = self.ask("ApiVersions", 3, {"ClientSoftwareName": "test", "ClientSoftwareVersion": "1"})
        return next((f["MaxVersionLevel"] for f in response["FinalizedFeatures"] if f["Name"] == "transaction.version"), 0)

    def set_level(self, level: int) -> None:
        update = {"Feature": "transaction.version", "MaxVersionLevel": level, "UpgradeType": 2 if level < self.level() else 1}
        assert not any(errors(self.ask("UpdateFeatures", 1, {"FeatureUpdates": [update], "timeoutMs": 60000})))
        until(lambda: self.level() == level, "the feature level")


def fetch_request(topic: str, partition: int, offset: int) -> dict[str, Any]:
    return {"IsolationLevel": 1, "Topics": [
        {"Topic": topic, "Partitions": [{"Partition": partition, "FetchOffset": offset, "PartitionMaxBytes": 1 << 20}]}]}


class Producer:
    """Methods return error codes; keyword arguments replace fields. The topic is also the group. Defaults: transaction version 2."""

    def __init__(self, client: Client, name: str, topic: str = "") -> None:
        self.client, self.name, self.topic = client, name, topic or name
        self.id = self.epoch = -1
        self.sequences: dict[tuple[int, int, int], int] = {}

    def identity(self) -> dict[str, Any]:
        return {"TransactionalId": self.name, "ProducerId": self.id, "ProducerEpoch": self.epoch}

    def ask(self, api: str, version: int, values: Any) -> Any:
        return self.client.ask(api, version, values, lambda: self.client.coordinator(TRANSACTION, self.name))

    def adopt(self, response: Any) -> int:
        if response["ErrorCode"] == 0 and response.get("ProducerId", -1) >= 0:
            self.id, self.epoch = response["ProducerId"], response["ProducerEpoch"]
        return int(response["ErrorCode"])

    def init(self, version: int = 5, **fields: Any) -> int:
        return self.adopt(self.ask("InitProducerId", version, {"TransactionalId": self.name, "TransactionTimeoutMs": 900000, **fields}))

    def add(self, *partitions: int, version: int = 3, **fields: Any) -> list[int]:
        one = {**self.identity(), "Topics": [{"Name": self.topic, "Partitions": list(partitions)}], **fields}
        if version < 4:
            topics = self.ask("AddPartitionsToTxn", version, {f"V3AndBelow{k}": v for k, v in one.items()})["ResultsByTopicV3AndBelow"]
        else:
            topics = self.ask("AddPartitionsToTxn", version, {"Transactions": [one]})["ResultsByTransaction"][0]["TopicResults"]
        return errors(sorted(topics[0]["ResultsByPartition"], key=lambda result: result["PartitionIndex"]))

    def produce_request(self, value: str, partition: int, sequence: int, attributes: int = 16) -> dict[str, Any]:
        data = batch([record(b"=" + value.encode(), key=b"k")], attributes=attributes, pid=self.id, producer_epoch=self.epoch,
                     sequence=sequence, first_ms=int(time.time() * 1000))
        topic = {"Name": self.topic, "TopicId": self.client.topic_ids.get(self.topic), "PartitionData": [{"Index": partition, "Records": data}]}
        return {"TransactionalId": self.name, "Acks": -1, "TimeoutMs": 60000, "TopicData": [topic]}

    def send(self, value: str, partition: int = 0, version: int = 12, skip: int = 0, attributes: int = 16) -> int:
        key = (self.id, self.epoch, partition)
        sequence = self.sequences.get(key, 0) + skip
        request = self.produce_request(value, partition, sequence, attributes)
        (error,) = errors(self.client.ask_leader(self.topic, partition, "Produce", version, request))
        if error == 0:
            self.sequences[key] = sequence + 1
        return error

    def add_offsets(self, version: int = 4) -> int:
        self.client.coordinator(GROUP, self.topic)
        return int(self.ask("AddOffsetsToTxn", version, {**self.identity(), "GroupId": self.topic})["ErrorCode"])

    def commit_offset(self, offset: int, version: int = 5, **fields: Any) -> int:
        topic = {"Name": self.topic, "TopicId": self.client.topic_ids.get(self.topic), "Partitions": [{"PartitionIndex": 0, "CommittedOffset": offset}]}
        request = {**self.identity(), "GroupId": self.topic, "Topics": [topic], **fields}
        return errors(self.client.ask("TxnOffsetCommit", version, request, lambda: self.client.coordinator(GROUP, self.topic)))[0]

    def end(self, commit: bool, version: int = 5, wait: bool = True) -> int:
        error = self.adopt(self.ask("EndTxn", version, {**self.identity(), "Committed": commit}))
        if wait:
            until(lambda: not self.state().startswith("Prepare"), "the markers")
        return error

    def marker(self, epoch: int, transaction_version: int, coordinator_epoch: int = 0, partition: int = 0) -> int:
        marker = {"ProducerId": self.id, "ProducerEpoch": epoch, "TransactionResult": False, "CoordinatorEpoch": coordinator_epoch,
                  "TransactionVersion": transaction_version, "Topics": [{"Name": self.topic, "PartitionIndexes": [partition]}]}
        return errors(self.client.ask_leader(self.topic, partition, "WriteTxnMarkers", max(transaction_version, 1), {"Markers": [marker]}))[0]

    def describe(self) -> Any:
        return self.ask("DescribeTransactions", 0, {"TransactionalIds": [self.name]})["TransactionStates"][0]

    def state(self) -> str:
        return str(self.describe()["TransactionState"])


def begin(client: Client, name: str, topic: str = "", **fields: Any) -> Producer:
    """An initialized producer. Without `topic`, it gets a new topic of three partitions."""
    if not topic:
        client.create(name)
    producer = Producer(client, name, topic)
    assert producer.init(**fields) == 0
    return producer
