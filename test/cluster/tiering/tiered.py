"""One tiered partition of a running cluster, and the scenarios that hold for any mix of Dohle and Kafka."""
import time
from typing import Any

from batches import batch
from nodes import Cluster, wait_for
from replicas import BROKER, EARLIEST, STEADY, TOPIC, Partition, batches_of, configure, produced

EARLIEST_LOCAL, LATEST_TIERED = -4, -5
# Only the active segment stays on disk.
TIERED = {"remote.storage.enable": "true", "retention.ms": -1, "local.retention.bytes": 1}
# Consecutive batches are STEP_MS apart, so with this each begins a segment.
STEP_MS = 10000
ROLLING = {"segment.ms": STEP_MS // 2}
SETTINGS = {**STEADY, "remote.log.manager.task.interval.ms": 200, "log.retention.check.interval.ms": 200, "log.initial.task.delay.ms": 200,
            "rlmm.config.remote.log.metadata.topic.num.partitions": 1, "rlmm.config.remote.log.metadata.topic.min.isr": 1}
TRANSACTIONAL, CONTROL = 0x10, 0x20
INVALID_CONFIG = 40


class TieredPartition(Partition):
    def __init__(self, cluster: Cluster, name: str, replicas: list[int], configs: dict[str, object]) -> None:
        super().__init__(cluster, name, replicas, configs)
        self.clock_ms = int(time.time() * 1000) - 3600000

    def next_batch(self, value: bytes, **header: int) -> bytes:
        self.clock_ms += STEP_MS
        return bytes(batch(values=[value], first_ms=self.clock_ms, **header))

    def write(self, node: int, *values: bytes) -> None:
        for value in values:
            self.produce(node, self.next_batch(value))

    def write_transactional(self, node: int, value: bytes, producer: int, sequence: int = 0) -> None:
        data = self.next_batch(value, attributes=TRANSACTIONAL, pid=producer, producer_epoch=0, sequence=sequence)
        result = produced(self.cluster[node].request("Produce", 11, {**self.produce_request(data), "TransactionalId": "t"}))
        assert result["ErrorCode"] == 0, result

    def end_transaction(self, node: int, producer: int, commit: bool) -> None:
        marker = {"ProducerId": producer, "TransactionResult": commit, "Topics": [{"Name": self.name, "PartitionIndexes": [0]}]}
        (result,) = self.cluster[node].request("WriteTxnMarkers", 1, {"Markers": [marker]})["Markers"]
        assert result["Topics"][0]["Partitions"][0]["ErrorCode"] == 0, result

    def listed(self, node: int, timestamp: int) -> int | None:
        topics = [{"Name": self.name, "Partitions": [{"PartitionIndex": 0, "Timestamp": timestamp}]}]
        result = self.cluster[node].request("ListOffsets", 9, {"ReplicaId": -1, "Topics": topics})["Topics"][0]["Partitions"][0]
        return None if result["ErrorCode"] else int(result["Offset"])

    def local_bases(self, node: int) -> list[int]:
        return sorted(int(path.stem) for path in self.directory(node).glob("*.log"))

    def wait_local_start(self, node: int, offset: int) -> None:
        wait_for(f"{self.name} to start at {offset} on the disk of broker {node}", lambda: self.local_bases(node)[:1] == [offset])

    def hand_over(self, leader: int) -> None:
        """Returns when the new leader serves, which Kafka does a moment after its Metadata says so."""
        self.lead(leader, leader)
        wait_for(f"broker {leader} to lead", lambda: self.listed(leader, EARLIEST) is not None)

    def shrink_to(self, node: int, removed: int) -> None:
        self.reassign(node, [node])
        wait_for("the replica to be removed", lambda: self.state(node)["ReplicaNodes"] == [node] and not self.directory(removed).exists())

    def fetch_records(self, node: int, offset: int) -> dict[str, Any]:
        """Repeats the Fetch while the remote metadata is loaded, a download runs or a follower learns the high watermark."""
        last: dict[str, Any] = {}

        def served() -> bool:
            last.update(self.fetch(node, offset, IsolationLevel=1, MaxWaitMs=500))
            return last["ErrorCode"] == 0 and bool(last["Records"])
        try:
            wait_for(f"offset {offset} of {self.name} from broker {node}", served)
        except AssertionError as error:
            raise AssertionError(f"{error}: {last}") from None
        return last

    def read_committed(self, node: int, end: int, offset: int = 0) -> dict[int, bytes]:
        """The values by offset. Each batch has one short record without headers, and each producer one transaction."""
        values = {}
        while offset < end:
            response = self.fetch_records(node, offset)
            aborted = {entry["ProducerId"]: entry["FirstOffset"] for entry in response["AbortedTransactions"] or []}
            for base, data in batches_of(response["Records"]).items():
                assert base >= offset, (base, offset)
                offset = base + 1
                if not data[22] & CONTROL and base < aborted.get(int.from_bytes(data[43:51], "big", signed=True), offset):
                    key_bytes = data[65] // 2 if data[65] % 2 == 0 else 0
                    values[base] = data[67 + key_bytes:-1]
        return values


def invalid_configs_are_refused(cluster: Cluster) -> None:
    def create(configs: dict[str, str]) -> int:
        topic = {"Name": "invalid", "NumPartitions": 1, "ReplicationFactor": 1, "Configs": [{"Name": k, "Value": v} for k, v in configs.items()]}
        return int(cluster.request("CreateTopics", 7, {"Topics": [topic], "timeoutMs": 30000, "validateOnly": True})["Topics"][0]["ErrorCode"])

    for configs in ({"cleanup.policy": "compact"}, {"cleanup.policy": "delete,compact"}, {"local.retention.ms": "-1"},
                    {"retention.bytes": "10", "local.retention.bytes": "11"}, {"local.retention.ms": "10", "remote.copy.lag.ms": "11"},
                    {"local.retention.bytes": "10", "remote.copy.lag.bytes": "11"},
                    {"local.retention.ms": "10", "remote.log.copy.disable": "true"}):
        assert (create(configs), create({**configs, "remote.storage.enable": "true"})) == (0, INVALID_CONFIG), configs
    assert create({"cleanup.policy": "", "remote.storage.enable": "true"}) == 0

    cluster.create_topic("switched", replicas=1, configs={"remote.storage.enable": "true"})
    for api, configs in (("IncrementalAlterConfigs", [{"Name": "remote.storage.enable", "ConfigOperation": 0, "Value": "false"}]),
                         ("IncrementalAlterConfigs", [{"Name": "remote.storage.enable", "ConfigOperation": 1, "Value": None}]),
                         ("AlterConfigs", [])):
        (result,) = cluster.request(api, 1, {"Resources": [{"ResourceType": TOPIC, "ResourceName": "switched", "Configs": configs}]})["Responses"]
        assert result["ErrorCode"] == INVALID_CONFIG and "remote.log.delete.on.disable" in result["ErrorMessage"], result
    configure(cluster.any_broker(), TOPIC, "switched", {"remote.storage.enable": "false", "remote.log.delete.on.disable": "true"})


def new_replica_is_rebuilt(cluster: Cluster, first: int, second: int, name: str = "rebuilt", at_epoch_start: bool = False) -> None:
    """It gets the producers and epochs from a remote segment, at whose end a transaction is open. Some epochs have no records."""
    partition = TieredPartition(cluster, f"{name}-{first}", [first, second], TIERED | ROLLING)
    idempotent = partition.next_batch(b"once", pid=7, producer_epoch=0, sequence=0)
    partition.produce(first, idempotent)
    partition.hand_over(second)
    partition.hand_over(first)
    partition.write_transactional(first, b"aborted", 8)
    partition.shrink_to(first, second)
    partition.write(first, b"plain")
    if at_epoch_start:
        partition.reassign(first, [first, second])
        partition.wait_state(second, first, {first, second})
        partition.hand_over(second)
        partition.hand_over(first)
        partition.shrink_to(first, second)
    partition.end_transaction(first, 8, commit=False)
    partition.wait_local_start(first, 3)

    partition.reassign(first, [first, second])
    partition.wait_state(second, first, {first, second})
    assert partition.local_bases(second) == [3]
    partition.hand_over(second)
    assert partition.listed(second, EARLIEST) == 0
    values = partition.read_committed(second, 4)
    assert (values[0], values[2]) == (b"once", b"plain"), values
    if cluster[second].kind == "dohle":  # Kafka 4.4.0 deletes the snapshot that it has downloaded, before it loads it.
        assert 1 not in values
        assert partition.produce(second, idempotent) == 0


def new_replica_is_rebuilt_at_an_epoch_start(cluster: Cluster, first: int, second: int) -> None:
    new_replica_is_rebuilt(cluster, first, second, "epoch-start", at_epoch_start=True)


def new_replica_starts_after_the_last_tiered_offset(cluster: Cluster, first: int, second: int) -> None:
    """Also when everything is copied, and the leader's disk has no record."""
    configure(cluster[second], BROKER, str(second), {"follower.fetch.last.tiered.offset.enable": "true"})
    for name, local_bytes, local_start, tiered_end in (("last", 200, 3, 5), ("all", 0, 6, 6)):
        partition = TieredPartition(cluster, f"{name}-{first}", [first], TIERED | ROLLING | {"local.retention.bytes": local_bytes})
        partition.write(first, *[b"v"] * 6)
        want = (local_start, tiered_end - 1)
        wait_for("the copies", lambda p=partition, want=want: (p.listed(first, EARLIEST_LOCAL), p.listed(first, LATEST_TIERED)) == want)
        partition.reassign(first, [first, second])
        partition.wait_state(second, first, {first, second})
        assert partition.local_bases(second) == [tiered_end]
        partition.hand_over(second)
        assert list(partition.read_committed(second, 6)) == list(range(6))
    configure(cluster[second], BROKER, str(second), {"follower.fetch.last.tiered.offset.enable": None})


def leaders_take_turns(cluster: Cluster, first: int, second: int) -> tuple[TieredPartition, dict[int, bytes], int]:
    """The brokers must have different values of log.roll.ms, so that their segments overlap. Transactions span the elections.
    Returns the partition, its committed values and its end."""
    partition = TieredPartition(cluster, "turns", [first, second], dict(TIERED))
    expected, end = {}, 0
    for turn, leader in enumerate((first, second, first, second)):
        if turn > 0:
            partition.hand_over(leader)
            partition.end_transaction(leader, turn, commit=turn == 2)
            partition.clock_ms = max(partition.clock_ms, int(time.time() * 1000))  # A marker has the current time.
            end += 1
        values = [b"%d.%d" % (turn, i) for i in range(5)]
        partition.write(leader, *values)
        expected.update(enumerate(values, end))
        end += len(values)
        wait_for(f"broker {leader} to copy", lambda leader=leader, end=end: (partition.listed(leader, LATEST_TIERED) or 0) >= end - 4)
        if turn < 3:
            partition.write_transactional(leader, b"transactional", turn + 1)
            expected.update({end: b"transactional"} if turn + 1 == 2 else {})
            end += 1
    for node in (first, second):
        wait_for("local retention", lambda node=node: min(partition.local_bases(node), default=0) >= end - 6)
        assert partition.read_committed(node, end) == expected
    return partition, expected, end
