"""The CPU for one record that is produced and then fetched through a session of idle partitions, with eight shards and with one.

Exits with 1 if eight shards cost more than twice as much."""
import argparse
import contextlib
import statistics
import time

import batches
import topic_calls
import topic_client
from dohle import Node
from kmsg import Connection

RATIO_MAX = 2.0
ROUNDS, RECORDS = 9, 500
BUSY_PARTITIONS = 8  # One on each shard.
RECORD = batches.batch()


class Session:
    """A producer, and a consumer whose Fetch is already waiting when the record arrives."""

    def __init__(self, node: Node, partitions: int) -> None:
        self.clock = ~node.process.pid << 3 | 2  # The process's CPU clock.
        self.producer, self.consumer = Connection(node.port), Connection(node.port)
        topic_client.create(self.producer, "t", partitions, {"retention.ms": -1})
        topic_client.list_offsets(self.producer, "t", range(partitions))
        self.id = self.consumer.ask(*topic_calls.fetch("t", range(partitions), SessionEpoch=0))["SessionId"]
        self.epoch = 0
        self.ends = [0] * BUSY_PARTITIONS
        self.served = 0

    def pass_record(self, partition: int) -> None:
        self.epoch += 1
        self.consumer.send(*topic_calls.fetch("t", [self.served], self.ends[self.served], SessionId=self.id, SessionEpoch=self.epoch, MaxWaitMs=10_000))
        assert topic_client.produce_errors(self.producer, "t", RECORD, [partition]) == [0]
        response = self.consumer.receive()
        assert response["ErrorCode"] == 0 and any(topic_calls.values_of(response, "Records")), response
        self.ends[partition] += 1
        self.served = partition

    def cpu_us(self, partitions: int) -> float:
        """For each record, if the records go to this many partitions in turn."""
        before = time.clock_gettime(self.clock)
        for i in range(RECORDS):
            self.pass_record(i % partitions)
        return (time.clock_gettime(self.clock) - before) / RECORDS * 1e6


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="./dev bench sessions", description=__doc__)
    parser.add_argument("--partitions", type=int, default=2000)
    parser.add_argument("--durability", default="default", choices=["default", "replicated"])
    options, worst = parser.parse_args(words), 0.0
    settings = {} if options.durability == "default" else {"dohle.ack.durability": options.durability}
    with contextlib.ExitStack() as stack:
        sessions = [Session(stack.enter_context(Node({**settings, "dohle.shards": shards})), options.partitions) for shards in (1, 8)]
        time.sleep(5)  # Until the new partitions are on disk.
        for busy in (1, BUSY_PARTITIONS):
            rounds = [[session.cpu_us(busy) for session in sessions] for _ in range(1 + ROUNDS)][1:]
            one, eight = (statistics.median(values) for values in zip(*rounds, strict=True))
            print(f"records to {busy} of {options.partitions} partitions: {one:.0f} us with one shard, {eight:.0f} us with eight, ratio {eight / one:.2f}")
            worst = max(worst, eight / one)
    return int(worst > RATIO_MAX)
