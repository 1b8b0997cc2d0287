"""Clients that retry as Kafka's do. A call fails if it has not succeeded when the time limit ends."""
import contextlib
import functools
import time

import batches
import topic_calls
from dohle import until

GROUP, TRANSACTION = 0, 1
NOT_THE_LEADER = {3, 5, 6}


@functools.cache
def batch_of(size):
    return batches.batch(values=[bytes(size)], first_ms=int(time.time() * 1000))


def first(response, name):
    return topic_calls.values_of(response, name)[0]


class Clients:
    def __init__(self, cluster):
        self.cluster = cluster

    def retry(self, what, find_node, call, is_final=lambda response: not topic_calls.errors_of(response)):
        """Returns the first final response."""
        last = None

        def attempt():
            nonlocal last
            with contextlib.suppress(ConnectionError, EOFError):
                if (node_id := find_node()) > 0:
                    last = self.cluster[node_id].request(*call)
                    return is_final(last)
            return False
        try:
            until(attempt, lambda: f"{what}; the last response was {str(last)[:400]}")
        except TimeoutError:
            raise AssertionError(f"no response: {what}") from None
        return last

    def ask_any(self, what, call, **options):
        return self.retry(what, lambda: 1, call, **options)

    def ask_leader(self, what, topic, partition, call, **options):
        def leader():
            partitions = self.cluster.partitions(topic)
            return partitions[partition]["LeaderId"] if partitions else -1
        return self.retry(what, leader, call, **options)

    def ask_coordinator(self, what, key_type, key, *call, **options):
        return self.retry(what, lambda: self.cluster.request("FindCoordinator", 3, {"Key": key, "KeyType": key_type})["NodeId"], call, **options)

    def produce(self, topic, partition, records, must_succeed=False, **fields):
        """Returns the error code and the offset. The request itself never times out, so the broker has to end it."""
        call = topic_calls.produce(topic, {partition: records}, -1, TimeoutMs=3600000, **fields)
        options = {} if must_succeed else {"is_final": lambda response: not topic_calls.errors_of(response) & NOT_THE_LEADER}
        response = self.ask_leader("a producer writes", topic, partition, call, **options)
        return first(response, "ErrorCode"), first(response, "BaseOffset")

    def commit(self, group, offset):
        topics = [{"Name": "ledger", "Partitions": [{"PartitionIndex": 0, "CommittedOffset": offset}]}]
        self.ask_coordinator("a group commits", GROUP, group, "OffsetCommit", 8, {"GroupId": group, "GenerationIdOrMemberEpoch": -1, "Topics": topics})

    def committed(self, group):
        request = {"GroupId": group, "Topics": [{"Name": "ledger", "PartitionIndexes": [0]}], "RequireStable": True}
        return first(self.ask_coordinator("a group fetches its offset", GROUP, group, "OffsetFetch", 7, request), "CommittedOffset")

    def join(self, group):
        """Returns when a member has its partition."""
        request = {"GroupId": group, "MemberId": "member", "MemberEpoch": 0, "RebalanceTimeoutMs": 60000, "SubscribedTopicNames": ["ledger"],
                   "TopicPartitions": []}
        self.ask_coordinator("a group forms", GROUP, group, "ConsumerGroupHeartbeat", 1, request,
                             is_final=lambda response: topic_calls.values_of(response, "Partitions") == [[0]])

    def read(self, topic, partition, offset):
        """Returns when a consumer of committed records gets the one at this offset."""
        call = topic_calls.fetch(topic, [partition], offset, max_bytes=1, IsolationLevel=1)
        self.ask_leader("a consumer reads", topic, partition, call, is_final=lambda response: first(response, "Records"))


class Transaction:
    """Writes a record, if the disk has space, and a group's offset."""

    def __init__(self, clients, topic, group, offset):
        self.clients, self.topic, self.group, self.offset = clients, topic, group, offset
        self.producer = {"TransactionalId": "payments"}
        response = self.ask("InitProducerId", 4, TransactionTimeoutMs=900000, ProducerId=-1, ProducerEpoch=-1)
        self.producer |= {name: response[name] for name in ("ProducerId", "ProducerEpoch")}
        self.ask("AddOffsetsToTxn", 3, GroupId=group)
        topics = [{"Name": "ledger", "Partitions": [{"PartitionIndex": 0, "CommittedOffset": offset}]}]
        clients.ask_coordinator("a transaction commits an offset", GROUP, group, "TxnOffsetCommit", 3, {**self.producer, "GroupId": group, "Topics": topics})
        clients.ask_coordinator("a transaction adds a partition", TRANSACTION, "payments", "AddPartitionsToTxn", 3, {
            **{f"V3AndBelow{name}": value for name, value in self.producer.items()}, "V3AndBelowTopics": [{"Name": topic, "Partitions": [0]}]},
            is_final=lambda response: topic_calls.values_of(response, "PartitionErrorCode") == [0])
        records = batches.batch(attributes=0x10, pid=response["ProducerId"], producer_epoch=response["ProducerEpoch"], sequence=0,
                                first_ms=int(time.time() * 1000))
        self.error, self.record_offset = clients.produce(topic, 0, records, TransactionalId="payments")

    def ask(self, api, version, **fields):
        return self.clients.ask_coordinator(f"a transaction's {api}", TRANSACTION, "payments", api, version, self.producer | fields)

    def end(self, commits):
        """The next transaction can begin only when all markers are written."""
        self.ask("EndTxn", 3, Committed=commits)
        self.ask("InitProducerId", 4, TransactionTimeoutMs=900000, ProducerId=-1, ProducerEpoch=-1)
