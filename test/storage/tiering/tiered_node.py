"""A single node with a store, which most cases use."""
import contextlib
from collections.abc import Iterator

from dohle import Node, free_port
from nodes import wait_for
from tier_stores import Factory, Store, folder_store, new_store
from tiering import (
    TIERED,
    Broker,
    Partition,
    settings,
)

SEVERAL_REVIEWS = 0.4  # Seconds in which something must not happen.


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
