"""A correct application beside the buggy client: a transactional producer, a group member and a reader of a schema."""
import time

import batches
import topic_calls
from registry_client import Registry
from registry_player import login
from usual_values import embedded

# The buggy client knows the bystander's NAME. It is never told the word CANARY, which is in all else that it must not read.
NAME, CANARY = "secret", "canary"
SUBJECT, SCHEMA = f"{NAME}-value", f'{{"type":"record","name":"{CANARY}","fields":[{{"name":"a","type":"string"}}]}}'
MINUTES_10 = 600000


class Bystander:
    """Its transaction is open, and its membership lasts, while the buggy client plays."""

    def __init__(self, operator):
        self.ask, self.operator, self.sequence, self.offset = operator.ask, operator, 0, None
        self.registry = Registry(operator.cluster.registry_ports[0], login("admin"))
        self.schema_id = operator.retry("the bystander's schema", lambda: self.registry.raw("POST", f"/subjects/{SUBJECT}/versions", {
            "schema": SCHEMA})[0] == 200 and self.registry.register(SUBJECT, SCHEMA))
        for key_type in (0, 1):
            self.ask("FindCoordinator", 3, {"Key": NAME, "KeyType": key_type})
        response = self.ask("InitProducerId", 1, {"TransactionalId": NAME, "TransactionTimeoutMs": MINUTES_10})
        self.producer = {name: response[name] for name in ("ProducerId", "ProducerEpoch")}
        subscription = embedded("ConsumerProtocolSubscription", 0, {"Topics": [NAME], "UserData": CANARY.encode()})
        response = self.ask("JoinGroup", 3, {"GroupId": NAME, "SessionTimeoutMs": 3 * MINUTES_10, "RebalanceTimeoutMs": MINUTES_10,
                                             "ProtocolType": "consumer", "Protocols": [{"Name": CANARY, "Metadata": subscription}]})
        self.member = {"MemberId": response["MemberId"], "GenerationId": response["GenerationId"]}
        self.ask("SyncGroup", 2, {"GroupId": NAME, **self.member, "Assignments": [{"MemberId": response["MemberId"], "Assignment": CANARY.encode()}]})
        self.work()

    def value(self, sequence):
        return f"{CANARY}-{sequence}".encode()

    def work(self):
        """Commits the open transaction, and opens the next."""
        transaction = {"TransactionalId": NAME, **self.producer}
        if self.offset is not None:
            assert self.committed() == [(self.offset, CANARY)]
            self.ask("EndTxn", 1, transaction | {"Committed": True})
        self.ask("AddPartitionsToTxn", 1, {f"V3AndBelow{name}": value for name, value in (
            transaction | {"Topics": [{"Name": NAME, "Partitions": [0]}]}).items()})
        batch = batches.batch(values=[self.value(self.sequence)], first_ms=int(time.time() * 1000), attributes=16, sequence=self.sequence,
                              pid=self.producer["ProducerId"], producer_epoch=self.producer["ProducerEpoch"])
        response = self.ask(*topic_calls.produce(NAME, {0: batch}, -1, 9, TransactionalId=NAME))
        self.sequence, self.offset = self.sequence + 1, response["Responses"][0]["PartitionResponses"][0]["BaseOffset"]
        self.ask("Heartbeat", 2, {"GroupId": NAME, **self.member})
        self.ask("OffsetCommit", 7, {"GroupId": NAME, "MemberId": self.member["MemberId"], "GenerationIdOrMemberEpoch": self.member["GenerationId"], "Topics": [
            {"Name": NAME, "Partitions": [{"CommittedOffset": self.offset, "CommittedMetadata": CANARY}]}]})
        self.operator.retry("the bystander's schema", lambda: CANARY in self.registry.raw("GET", f"/subjects/{SUBJECT}/versions/latest")[1])

    def committed(self):
        response = self.ask("OffsetFetch", 7, {"GroupId": NAME, "Topics": None})
        return [(partition["CommittedOffset"], partition["Metadata"]) for topic in response["Topics"] for partition in topic["Partitions"]]

    def check_records(self):
        """Its topic has its records, once each and in order, and no transaction was aborted."""
        def stored():
            (partition,) = self.ask(*topic_calls.fetch(NAME, [0], 0, 11, IsolationLevel=1))["Responses"][0]["Partitions"]
            assert not partition["AbortedTransactions"]
            found = [record.value for batch in map(batches.Batch, batches.split(partition["Records"])) if not batch.attributes & 32
                     for record in batch.records()]
            return len(found) >= self.sequence - 1 and found
        assert self.operator.retry("the bystander's records", stored) == [self.value(i) for i in range(self.sequence - 1)]
