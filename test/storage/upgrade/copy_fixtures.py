"""Records backup archives and mirror standbys, each with its source, so that they can be continued."""
import contextlib
import json
import subprocess
from collections.abc import Iterator
from pathlib import Path

import cluster_fixture
import fixture_files
import state
import topic_client
from batches import batch
from dohle import check_dohle
from nodes import Cluster
from old_source import OldSource
from replica_fixtures import records_of
from state import dohle_at

SETTINGS = {**state.CLUSTER_SETTINGS, "dohle.shards": 2}
UNCOPIED = "private"
CHOSEN_CONFIG = ("segment.ms", "123456789")
MIRROR_OPTIONS = ("--exclude-topic", UNCOPIED, "--topic-config", "=".join(CHOSEN_CONFIG))
RENAME = ("--rename", "orders=old-orders")


@contextlib.contextmanager
def source_and_standby() -> Iterator[tuple[Cluster, Cluster]]:
    with Cluster(combined=["dohle"], settings=SETTINGS) as source, Cluster(combined=["dohle"], settings=SETTINGS) as standby:
        yield source, standby.start()


def append(cluster: Cluster, topic: str, *values: bytes) -> None:
    with state.connect(cluster) as client:
        for value in values:
            assert state.produce(client, topic, batch(values=[value]))[0] == 0


def create(cluster: Cluster, topic: str, *values: bytes) -> None:
    cluster.create_topic(topic, replicas=1)
    append(cluster, topic, *values)


def back_up(source: Cluster, archive: Path, *options: object) -> dict[str, int]:
    return dict(json.loads(dohle_at(source, "backup", "create", archive, "--json", *options)))


def make_key(path: Path) -> None:
    private = subprocess.check_output(["openssl", "genpkey", "-quiet", "-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:3072"])
    path.write_bytes(private + subprocess.check_output(["openssl", "pkey", "-pubout"], input=private))


def save(name: str, served: dict[str, object], source: Cluster, standby: Cluster, *paths: Path) -> None:
    state.shut_down(source, standby)
    fixture_files.save(name, served, {"source": source[1].directory, "standby": standby[1].directory} | {path.name: path for path in paths})


def record_copies(name: str) -> None:
    """The archive's first point is pruned. Its second has the topic "departed", and its third all that the source has at the end."""
    with source_and_standby() as (source, standby):
        archive, encrypted, key = (source.directory / each for each in ("archive", "encrypted", "key.pem"))
        create(source.start(), "departed", b"first")
        back_up(source, archive)
        append(source, "departed", b"second")
        served = {"departed": records_of(source, "departed")}
        second = back_up(source, archive)
        topic_client.delete(source, "departed")
        create(source, UNCOPIED, b"not copied")
        served |= cluster_fixture.fill(source)
        back_up(source, archive, "--exclude-topic", UNCOPIED)
        check_dohle("backup", "prune", archive, "--before", second["timeMs"], "--yes")
        make_key(key)
        back_up(source, encrypted, "--topic", "transactions", "--key-file", key)
        dohle_at(standby, "mirror", "run", "--once", "--from", source.bootstrap, *MIRROR_OPTIONS)
        save(name, served | {"standby": state.observe(standby)}, source, standby, archive, encrypted, key)


def record_demoted(name: str) -> None:
    """After a failover, the old source has been demoted, and mirrors the new one. It has set a diverged record aside."""
    with source_and_standby() as (old, new):
        diverged = old.directory / "diverged"
        create(old.start(), "orders", b"first", b"second")
        dohle_at(old, "topic", "alter", "orders", "-c", "retention.ms=-1")
        dohle_at(new, "mirror", "run", "--once", "--from", old.bootstrap, "--topic-config", f"retention.ms={state.FUTURE_MS}")
        dohle_at(new, "mirror", "promote", "--without-source", "--yes")
        append(old, "orders", b"diverged")
        append(new, "orders", b"after the failover")
        served = {"diverged": records_of(old, "orders"), "records": records_of(new, "orders")}
        dohle_at(old, "mirror", "demote", "--yes", "--set-aside", diverged, "--from", new.bootstrap, *["--force"] * fixture_files.is_since(name, "0.8.0"))
        dohle_at(old, "mirror", "run", "--once", "--from", new.bootstrap)
        save(name, served, new, old, diverged)


def record_zookeeper(name: str) -> None:
    """An archive and a renamed mirror of a source that has no topic ids, and cannot list its quotas."""
    with source_and_standby() as (source, standby), OldSource() as link:
        address, archive = link.attach(source[1]), source.directory / "archive"
        create(source.start(), "orders", b"first", b"second")
        check_dohle("backup", "create", archive, "-b", address)
        dohle_at(standby, "mirror", "run", "--once", "--from", address, *RENAME)
        save(name, {"records": records_of(source, "orders")}, source, standby, archive)
