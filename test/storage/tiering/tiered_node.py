"""A single node with a store, which most cases use."""
import contextlib
from collections.abc import Iterator
from typing import Any

from dohle import Node, free_port
from nodes import wait_for
from tier_stores import Factory, Store, folder_store, new_store
from tiering import (
    TIERED,
    Broker,
    Partition,
    settings,
)


class Server(Broker):
    def __init__(self, node: Node, store: Store) -> None:
        super().__init__(node.port, node.settings["dohle.http.listener"])
        self.node, self.store = node, store

    def topic(self, name: str = "t", configs: dict[str, object] | None = None, records: int = 0) -> Partition:
        self.create(name, TIERED | (configs or {}))
        partition = Partition(self, name)
        partition.produce(records)
        return partition

    def await_stored(self, expected: list[int], topic: str = "t") -> None:
        wait_for(f"the segments {expected}", lambda: self.store.segments(topic) == expected)


@contextlib.contextmanager
def server(extra: dict[str, object] | None = None, dirs: int = 0, default_store: Factory = folder_store) -> Iterator[Server]:
    own = {"dohle.http.listener": f"127.0.0.1:{free_port()}"}
    with new_store(default_store) as store, Node(settings(store) | own | (extra or {}), dirs=dirs) as node:
        yield Server(node, store)
        assert node.stop(120) == 0, node.said()


def transactional_producer(s: Broker) -> tuple[int, int]:
    """The id and epoch of the producer x, which has added t-0 to its transaction."""
    def init() -> object:
        s.ask("FindCoordinator", 3, {"Key": "x", "KeyType": 1})
        result = s.ask("InitProducerId", 4, {"TransactionalId": "x", "TransactionTimeoutMs": 600000, "ProducerId": -1, "ProducerEpoch": -1})
        return result["ErrorCode"] == 0 and (result["ProducerId"], result["ProducerEpoch"])
    producer, epoch = wait_for("a producer id", init)
    added = s.ask("AddPartitionsToTxn", 3, {"V3AndBelowTransactionalId": "x", "V3AndBelowProducerId": producer,
                                            "V3AndBelowProducerEpoch": epoch, "V3AndBelowTopics": [{"Name": "t", "Partitions": [0]}]})
    assert added["ResultsByTopicV3AndBelow"][0]["ResultsByPartition"][0]["PartitionErrorCode"] == 0
    return producer, epoch


def first_committed_fetch(t: Partition) -> Any:
    """The first response for offset 0 that has records or an error."""
    topic = {"Topic": "t", "Partitions": [{"Partition": 0, "FetchOffset": 0, "PartitionMaxBytes": 1 << 20}]}

    def attempt() -> Any:
        result = t.retried("Fetch", 12, {"MaxWaitMs": 100, "MinBytes": 1, "IsolationLevel": 1, "Topics": [topic]}, "Responses", "Partitions")
        return (result["Records"] or result["ErrorCode"] != 0) and result
    return wait_for("a response with records or an error", attempt)
