"""Three nodes, one of which has every file of schema/files.json when another program gets its directory."""
import contextlib
import os
import re
import stat
import sys
from pathlib import Path

import problems
from dohle import ROOT, check_dohle
from nodes import FAST_FAILOVER, Cluster, wait_for
from replicas import Partition, produced, records

sys.path.insert(0, str(ROOT / "tools"))
import doc_tables

ROWS = doc_tables.load(ROOT / "schema/files.json")
PLACES = {"log directory": ".", "partition": "orders-0", "metadata log": "__cluster_metadata-0"}
SETTINGS = {**FAST_FAILOVER, "broker.session.timeout.ms": 6000, "replica.lag.time.max.ms": 30000, "dohle.shards": 1, "dohle.scrub.interval.ms": 0,
            "transaction.partition.verification.enable": "false", "auto.leader.rebalance.enable": "false",
            "replica.high.watermark.checkpoint.interval.ms": 200, "dohle.journal.enable": "true"}
RUNNING = {".dohle-journal.0", ".dohle-journal-0.*-delete", "dohle-journal.0.in-use", "dohle-sync-durability"}  # A clean shutdown removes them.
GROWN_BYTES = 20_000_000
STRAY = f"gone-0.{1:032x}-stray"
# The files that only a rare event leaves, by row: a name and the content. None is a directory.
PLANTED = {
    ".dohle-journal.0.tmp": (None, b""), ".dohle-journal.0.stray*": (".dohle-journal.0.stray", b""), "dohle-formatted-at-startup": (None, b""),
    ".dohle-new-directory": (None, b""), "dohle-repair-audit": (None, b"\n"), "dohle.sock": (None, b""), ".+TOPIC-N": (".+deleted-0", b""),
    "*-stray": (STRAY, None), ".dohle-test": (None, b""), "dohle-lost-records": (None, b"0 1\n"), "dohle-missing-segments": (None, b"0 1\n"),
    "dohle-missing-segments.copy": (None, b"0 1\n"), "dohle-verified-offset": (None, b"1 1 1\n"), "dohle-incomplete": (None, b""),
    "dohle-first-start": (None, b""), "dohle-unregistered": (None, b""), "dohle-console-listener": (None, b"CLIENTS"),
}
# What the operator must still decide about, whoever has had the directory.
SET_ASIDE = re.compile(rf"{STRAY}|dohle-journal\.0\.stray")


def files_of(node, row):
    return sorted((node.directory / PLACES[row["place"]]).glob(row["name"].replace("TOPIC-N", "*")))


def snapshot(node, afterwards):
    return {path.relative_to(node.directory): path.is_file() and path.read_bytes()
            for row in ROWS if row["afterwards"] == afterwards for path in files_of(node, row)}


class Trial:
    """`node` follows the partition `orders`, whose first segment has an aborted transaction."""

    def __init__(self, cluster):
        self.cluster, self.node, self.producer = cluster, cluster[3], 0
        self.orders = Partition(cluster, "orders", [1, 2, 3], {"segment.bytes": 1 << 20})
        for _ in range(2):
            self.orders.produce(1, records(bytes(600000)))
        self.abort()
        assert self.node.stop() == 0
        self.node.start()
        cluster.wait_in_sync()
        self.orders.produce(1, records(b"for the journal"))

    def abort(self):
        self.producer += 1
        request = self.orders.produce_request(records(b"aborted", attributes=0x10, pid=self.producer, producer_epoch=0, sequence=0))
        assert produced(self.cluster[1].request("Produce", 11, {**request, "TransactionalId": "t"}))["ErrorCode"] == 0
        marker = {"ProducerId": self.producer, "Topics": [{"Name": "orders", "PartitionIndexes": [0]}]}
        self.cluster[1].request("WriteTxnMarkers", 1, {"Markers": [marker]})

    def grow(self):
        """Appends to the transaction index, and writes GROWN_BYTES after it."""
        self.cluster.wait_in_sync()
        self.abort()
        for _ in range(40):
            self.orders.produce(1, records(bytes(GROWN_BYTES // 40)))

    def hand_over(self, ending, omit=()):
        """Ends the node's run by "stop" or "kill", and completes its files."""
        wait_for("the high watermarks", lambda: "orders 0" in (self.node.directory / "replication-offset-checkpoint").read_text())
        wait_for("the broker epoch", (self.node.directory / "__cluster_metadata-0/dohle-broker-epoch").exists)
        getattr(self.node, ending)()
        for row in ROWS:
            if row["name"] in PLANTED and row["name"] not in omit:
                name, content = PLANTED[row["name"]]
                path = self.node.directory / PLACES[row["place"]] / (name or row["name"])
                if content is None:
                    path.mkdir()
                elif path.suffix == ".sock" and not path.exists():
                    os.mknod(path, stat.S_IFSOCK)
                elif not path.exists():
                    path.write_bytes(content)
        absent = {row["name"] for row in ROWS if not files_of(self.node, row)}
        assert absent == {*omit, *(RUNNING if ending == "stop" else ())}, "add the new file to PLANTED"

    def lose_committed_tail(self, replay=False):
        """Kills the node, and removes a batch below its high watermark, as a power failure under Kafka can."""
        self.cluster.wait_in_sync()
        self.orders.wait_identical(1, 3)
        segment = max(self.orders.directory(3).glob("*.log"))
        size, end = segment.stat().st_size, self.orders.produce(1, records(b"not synced")) + 1
        wait_for("the high watermark", lambda: f"orders 0 {end}\n" in (self.node.directory / "replication-offset-checkpoint").read_text())
        self.node.kill()
        if replay:
            check_dohle("log", "replay", self.node.directory)
        os.truncate(segment, size)

    def take_back(self, expected=()):
        """Starts today's build, and checks each row. It may log the warnings that match `expected`. Returns the bytes that it has read."""
        node = self.node
        kept, position = snapshot(node, "kept"), node.log.stat().st_size
        node.start("dohle")
        self.cluster.wait_in_sync()
        self.orders.wait_identical(1, 3)
        read = int(re.search(r"rchar: (\d+)", Path(f"/proc/{node.process.pid}/io").read_text())[1])
        assert [each for each in problems.findings("-b", node.address) if not SET_ASIDE.search(str(each))] == []
        reserve = [path.stat().st_blocks for path in node.directory.glob(".dohle-ballast-start*")]
        assert reserve and all(reserve)
        assert node.stop() == 0
        warnings = [line for line in node.log.read_bytes()[position:].decode().splitlines() if re.search(" (warn|error) (log|node|console):", line)]
        assert [line for line in warnings if not any(re.search(pattern, line) for pattern in expected)] == []
        assert kept.items() <= snapshot(node, "kept").items()
        assert snapshot(node, "discarded") == snapshot(node, "journal") == {}
        assert not (node.directory / ".dohle-journal.0.tmp").exists()
        check_dohle("log", "check", node.directory)
        return read


@contextlib.contextmanager
def trial():
    with Cluster(combined=["dohle"] * 3, settings=SETTINGS) as cluster:
        yield Trial(cluster.start())
