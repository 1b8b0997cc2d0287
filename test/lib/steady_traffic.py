"""A minimal client that keeps writing or committing through failures, and remembers what was acknowledged.

It uses no metadata. When acknowledgements stop, it tries all brokers in parallel, so its pauses are those of the cluster.
"""
import contextlib
import itertools
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

import batches
import topic_client
from kmsg import Connection
from nodes import Cluster, Member, wait_for
from topic_calls import errors_of, values_of

INTERVAL_S = 0.05
STOPPED_S = 0.25  # A shorter gap is no reason to load the other brokers.
TIMEOUT_S = 10


class Acknowledgements:
    """Of one client's numbered writes to a partition, or of its commits to a group."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.times: list[float] = []
        self.numbers: list[int] = []

    def add(self, number: int) -> None:
        self.numbers.append(number)
        self.times.append(time.monotonic())

    def longest_gap(self, since: float) -> float:
        """In seconds, of the gaps that ended after `since` or still last."""
        return max(end - start for start, end in itertools.pairwise([*self.times, time.monotonic()]) if end > since)

    def is_steady(self, since: float) -> bool:
        """Whether ten have come after `since`."""
        return len(self.times) >= 10 and self.times[-10] > since

    def from_any_broker(self, what: str, read: Callable[[Member], Any]) -> Any:
        return wait_for(what, lambda: next(filter(None, (read(node) for node in self.cluster.brokers if node.running)), None))

    def send(self, connection: Connection, number: int, is_retry: bool) -> bool:
        """Returns whether the broker has acknowledged."""
        raise NotImplementedError

    def check_nothing_lost(self) -> None:
        raise NotImplementedError


class Writes(Acknowledgements):
    """Each record's value is its number."""

    def __init__(self, cluster: Cluster, topic: str, partition: int) -> None:
        super().__init__(cluster)
        self.topic, self.partition = topic, partition

    def send(self, connection: Connection, number: int, is_retry: bool) -> bool:
        records = batches.batch(values=[b"%d" % number], first_ms=int(time.time() * 1000))
        return topic_client.produce_errors(connection, self.topic, records, [self.partition]) == [0]

    def check_nothing_lost(self) -> None:
        missing, offset = {b"%d" % number for number in self.numbers}, 0
        assert missing, f"{self.topic}-{self.partition} has acknowledged nothing"

        def fetch(node: Member) -> Any:
            return topic_client.fetch(node, self.topic, self.partition, offset, version=10)["Records"]  # Only a leader serves this version.

        while missing:
            data = self.from_any_broker(f"{len(missing)} acknowledged records that {self.topic}-{self.partition} lacks", fetch)
            for whole in (part for part in batches.split(data, 12) if len(part) == 12 + int.from_bytes(part[8:12], "big")):
                batch = batches.Batch(whole)
                missing -= {record.value for record in batch.records()}
                offset = batch.last + 1


class Commits(Acknowledgements):
    """Each commit sets the offset of partition 0 to its number."""

    def __init__(self, cluster: Cluster, topic: str, group: str) -> None:
        super().__init__(cluster)
        self.topic, self.group = topic, group
        self.lost: list[int] = []

    def compare(self, server: Connection | Member) -> bool:
        """Compares the stored offset with the last acknowledged one. False: this broker does not serve the group."""
        last = self.numbers[-1] if self.numbers else -1
        response = topic_client.ask(server, "OffsetFetch", 7, {
            "GroupId": self.group, "Topics": [{"Name": self.topic, "PartitionIndexes": [0]}], "RequireStable": True})
        if not errors_of(response) and values_of(response, "CommittedOffset")[0] < last:
            self.lost.append(last)
        return not errors_of(response)

    def send(self, connection: Connection, number: int, is_retry: bool) -> bool:
        if is_retry and not self.compare(connection):  # The next commit would hide a loss.
            return False
        return not errors_of(connection.ask("OffsetCommit", 8, {
            "GroupId": self.group, "Topics": [{"Name": self.topic, "Partitions": [{"PartitionIndex": 0, "CommittedOffset": number}]}]}))

    def check_nothing_lost(self) -> None:
        self.from_any_broker(f"the offset of group {self.group}", self.compare)
        assert not self.lost, f"group {self.group} has lost the acknowledged offsets {self.lost}"


@contextlib.contextmanager
def minimal_client(targets: list[Acknowledgements]) -> Iterator[None]:
    """Sends to each target until the block ends. Requests that are in flight then may still be acknowledged."""
    stopped, numbers = threading.Event(), itertools.count(1)

    def run(target: Acknowledgements, node: Member) -> None:
        while not stopped.wait(INTERVAL_S):
            with contextlib.suppress(OSError, EOFError), node.connect(seconds=TIMEOUT_S) as connection:
                acknowledged = False
                while not stopped.wait(INTERVAL_S):
                    if acknowledged or not target.times or time.monotonic() - target.times[-1] > STOPPED_S:
                        number = next(numbers)
                        if acknowledged := target.send(connection, number, not acknowledged):
                            target.add(number)

    for target in targets:
        for node in target.cluster.brokers:
            threading.Thread(target=run, args=(target, node), daemon=True).start()
    try:
        yield
    finally:
        stopped.set()
