"""Records the files that Dohle adds to a partition's directory."""
from pathlib import Path
from typing import Any

import fixture_files
import problems
import state
from batches import batch
from dohle import until
from nodes import FAST_FAILOVER, Cluster, wait_for

# With the scrubber off, a node knows of damage only from its files.
SETTINGS = {**state.SETTINGS, **FAST_FAILOVER, "broker.session.timeout.ms": 6000, "auto.leader.rebalance.enable": "false", "dohle.scrub.interval.ms": 0,
            "unclean.leader.election.enable": "true"}
SEGMENTS = 5  # Of each topic. A segment has one record.


def tiered_settings(store: Path) -> dict[str, Any]:
    return {**SETTINGS, "dohle.tier.url": f"file://{store}", "remote.log.metadata.topic.num.partitions": 1, "remote.log.manager.task.interval.ms": 100,
            "log.retention.check.interval.ms": 100, "log.initial.task.delay.ms": 1}


def write_segments(cluster: Cluster, topic: str, configs: dict[str, Any] | None = None) -> list[str]:
    """Every broker gets a replica, and the first one leads. Returns the records."""
    cluster.create_topic(topic, assignment=[[node.id for node in cluster.brokers]], configs={"internal.segment.bytes": 1000, **(configs or {})})
    with state.connect(cluster) as client:
        for offset in range(SEGMENTS):
            assert state.produce(client, topic, batch(values=[b"record %d " % offset * 60])) == (0, offset)
    return records_of(cluster, topic)


def records_of(cluster: Cluster, topic: str) -> list[str]:
    return [line.decode() for line in state.read(cluster, topic)]


def remove_segment(folder: Path, base: int) -> None:
    for path in list(folder.glob(f"{base:020}.*")):
        path.unlink()


def problems_of(cluster: Cluster, topic: str) -> set[str]:
    """The names of what `dohle repair` finds."""
    return {each["name"] for each in problems.findings(topic, "-b", cluster.bootstrap) or [] if "name" in each}


def record_tiered(name: str) -> None:
    """The node has verified the copies of its sealed segments, and still has those segments."""
    with Cluster(combined=["dohle"]) as cluster:
        store = cluster.directory / "store"
        store.mkdir()
        cluster.settings |= tiered_settings(store)
        records = write_segments(cluster.start(), "t", {"remote.storage.enable": "true"})
        verified = cluster[1].directory / "t-0/dohle-verified-offset"
        until(lambda: verified.exists() and verified.read_text().startswith(f"{SEGMENTS - 1} "), "the verified offset")
        state.shut_down(cluster)
        fixture_files.save(name, {"records": records}, {"node": cluster[1].directory, "store": store})


def record_headless(name: str) -> None:
    """Broker 1 leads without its oldest segment. Broker 2 has that segment, but is down."""
    with Cluster(combined=["dohle"], brokers=["dohle"], settings=SETTINGS) as cluster:
        records, folder = write_segments(cluster.start(), "t"), cluster[1].directory / "t-0"
        assert cluster[2].stop() == 0
        wait_for("the smaller ISR", lambda: cluster.partitions("t")[0]["IsrNodes"] == [1])
        assert cluster[1].stop() == 0
        remove_segment(folder, 0)
        cluster[1].start()
        with cluster[1].connect() as client:
            until(lambda: state.produce(client, "t", batch(values=[b"after the loss"]))[0] == 0, "the unclean election")
        later = records_of(cluster, "t")
        assert later[:-1] == records[1:]
        state.shut_down(cluster)
        fixture_files.save(name, {"records": records + later[-1:]}, {node.directory.name: node.directory for node in cluster.nodes})


def record_damaged(name: str) -> None:
    """A scrub has found a corrupt batch in the only replica of one topic, and a missing segment in that of another."""
    with Cluster(combined=["dohle"], settings=SETTINGS) as cluster:
        node = cluster.start()[1]
        records = {topic: write_segments(cluster, topic) for topic in ("corrupt", "holed")}
        state.shut_down(cluster)
        segment = node.directory / f"corrupt-0/{2:020}.log"
        segment.write_bytes(segment.read_bytes().replace(b"record", b"RECORD", 1))
        remove_segment(node.directory / "holed-0", 2)
        node.start()
        state.dohle_at(cluster, "repair", "--scrub", status=1)
        until(lambda: all("records-lost" in problems_of(cluster, topic) for topic in records), "both losses")
        state.shut_down(cluster)
        fixture_files.save(name, {topic: lines[:2] + lines[3:] for topic, lines in records.items()}, {"node": node.directory})
