"""Share consumers made of single requests, for Dohle and Apache Kafka, one node or several."""
import base64
import sys
import time
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1] / "transactions"))
import kmsg
from batches import batch, record
from client import GROUP, Client, begin, errors
from dohle import until

__all__ = ["Client", "Group", "Member", "begin", "errors", "until"]

STATE_TOPIC = "__share_group_state"
SETTINGS = {"share.coordinator.state.topic.num.partitions": 3, "offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 1,
            "group.share.min.record.lock.duration.ms": 1000, "group.share.assignment.interval.ms": 0,
            "group.share.max.record.lock.duration.ms": 600000, "group.share.record.lock.duration.ms": 600000,
            "group.share.min.heartbeat.interval.ms": 200, "group.share.heartbeat.interval.ms": 200,
            "errors.deadletterqueue.auto.create.topics.enable": "true"}
GAP, ACCEPT, RELEASE, REJECT, RENEW = range(5)
INVALID, BAD_STATE, NO_SESSION, BAD_EPOCH = 42, 121, 122, 123


class Group:
    """A share group on the topic of the same name, which has three partitions. They start at `start` unless it is None."""

    def __init__(self, client: Client, name: str, configs: dict[str, Any] | None = None, start: int | None = 0) -> None:
        self.client, self.name = client, name
        if configs:  # Before the topic, so that the wait for it covers these too.
            entries = [{"Name": key, "Value": str(value)} for key, value in configs.items()]
            response = client.ask("IncrementalAlterConfigs", 1, {"Resources": [{"ResourceType": 32, "ResourceName": name, "Configs": entries}]})
            assert errors(response) == [0], response
        client.leader(name, 0)
        if not any(client.topic_ids[name]):
            client.create(name)
            client.await_coordinators()
        self.topic_id = client.topic_ids[name]
        for partition in range(0 if start is None else 3):
            assert self.state("InitializeShareGroupState", partition, StartOffset=start)["ErrorCode"] == 0

    def state(self, api: str, partition: int = 0, **fields: Any) -> Any:
        """Calls the share coordinator."""
        key = f"{self.name}:{base64.urlsafe_b64encode(self.topic_id).decode().rstrip('=')}:{partition}"
        request = {"GroupId": self.name, "Topics": [{"TopicId": self.topic_id, "Partitions": [{"Partition": partition, **fields}]}]}

        def find() -> int:
            return int(self.client.ask("FindCoordinator", 6, {"KeyType": 2, "CoordinatorKeys": [key]})["Coordinators"][0]["Port"])
        return self.client.ask(api, int("Write" in api or "Summary" in api), request, find)["Results"][0]["Partitions"][0]

    def ask(self, api: str, version: int, **fields: Any) -> Any:
        """Calls the group coordinator."""
        return self.client.ask(api, version, fields, lambda: self.client.coordinator(GROUP, self.name))

    def finished(self, partition: int = 0) -> int:
        summary = self.state("ReadShareGroupStateSummary", partition)
        return int(summary["StartOffset"] + summary["DeliveryCompleteCount"])

    def produce(self, *sizes: int, partition: int = 0, value: bytes = b"v", age_ms: int = 0) -> None:
        """One batch of each size."""
        for size in sizes:
            data = batch([record(value, b"k%d" % i, i) for i in range(size)], first_ms=int(time.time() * 1000) - age_ms)
            request = {"Acks": -1, "TimeoutMs": 60000, "TopicData": [{"Name": self.name, "PartitionData": [{"Index": partition, "Records": data}]}]}
            assert errors(self.client.ask_leader(self.name, partition, "Produce", 9, request)) == [0]


def partitions_of(response: Any) -> list[Any]:
    return [partition for topic in response["Responses"] for partition in topic["Partitions"]]


def acquired(response: Any) -> list[tuple[int, int, int]]:
    """(first offset, last offset, delivery count)."""
    return [(r["FirstOffset"], r["LastOffset"], r["DeliveryCount"]) for p in partitions_of(response) for r in p["AcquiredRecords"]]


class Member:
    """A share session with the leader of the first partition. An acknowledgement is (first, last, type...)."""

    def __init__(self, group: Group, name: str, partitions: tuple[int, ...] = (0,), version: int = 2) -> None:
        self.group, self.name, self.partitions, self.version, self.epoch = group, name, partitions, version, 0
        self.connection = kmsg.Connection(group.client.leader(group.name, partitions[0]), 90)

    def send(self, api: str, *acks: tuple[int, ...], **fields: Any) -> None:
        batches = [{"FirstOffset": first, "LastOffset": last, "AcknowledgeTypes": types} for first, last, *types in acks]
        partitions = [{"PartitionIndex": p, "AcknowledgementBatches": batches} for p in self.partitions]
        request = {"GroupId": self.group.name, "MemberId": self.name, "ShareSessionEpoch": self.epoch,
                   "Topics": [{"TopicId": self.group.topic_id, "Partitions": partitions}] if acks or not self.epoch else []}
        if api == "ShareFetch":
            request |= {"MinBytes": 1, "MaxRecords": 500, "BatchSize": 500}
        self.connection.send(api, self.version, request | fields)

    def receive(self) -> Any:
        response = self.connection.receive()
        self.epoch += response["ErrorCode"] == 0
        return response

    def fetch(self, *acks: tuple[int, ...], **fields: Any) -> Any:
        self.send("ShareFetch", *acks, **fields)
        return self.receive()

    def take(self, **fields: Any) -> Any:
        """Waits for records."""
        return until(lambda: acquired(self.fetch(MaxWaitMs=500, **fields)), "records")

    def ack(self, *acks: tuple[int, ...], **fields: Any) -> int:
        self.send("ShareAcknowledge", *acks, **fields)
        return max(errors(self.receive()), key=abs)
