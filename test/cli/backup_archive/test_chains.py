"""Requests and space follow what a restore point holds, not the archive's age."""
import threading

import handmade
import pytest
from secured import PASSWORD, Secured, acl
from support import (SMALL, Producer, accepted, backup, batch, consumed, contents, dohle, listed, log, moment, objects_of, offset, prune_to_one_point,
                     restore, running, write)

# isort: split
import s3_mock
import topic_calls
from certificates import openssl
from dohle import DEADLINE_SECONDS, Node, segment_bytes, until
from nodes import Cluster
from registry_client import EAGER_COMPACTION, QUICK_CLEANER
from topic_client import create, delete

LINKS = 20  # RENEWAL_LINKS
TABLE = {**EAGER_COMPACTION, "delete.retention.ms": 86400000}


def grow_chain(archive, node, topic, count=LINKS):
    for _ in range(count):
        write(node, topic, b"link")
        assert backup(archive, node, "-t", topic)["addedRecords"] == 1


def compact(node, topic, overwritten):
    until(lambda: write(node, topic, b"new") and all(each.first != overwritten for each in log(node, topic)), "compaction")


def test_a_long_chain_is_renewed_without_changing_any_restore(archive, source, target):
    create(source, "long")
    grow_chain(archive, source, "long")
    handmade.strip_optional_members(archive)
    before, producer = objects_of(archive), Producer(source, "long")
    producer.write("long", b"committed")
    producer.end(True)
    at, expected = moment(), consumed(source, "long")
    producer.write("long", b"open")
    point = backup(archive, source, "-t", "long")
    producer.end(False)
    assert (point["point"], point["renewedPartitions"], point["warnings"]) == (LINKS + 1, 1, "")
    assert before.items() <= objects_of(archive).items()
    assert "warning" not in restore(archive, target, "--at", at, "--rename", "long=long-at")
    prune_to_one_point(archive)
    assert len(list(archive.glob("manifests/*"))) == len(list(archive.glob("data/*"))) == 1
    restore(archive, target)
    assert consumed(target, "long-at") == consumed(target, "long") == expected


def test_short_chains_do_not_add_up(archive, source):
    create(source, "spread", 3)
    for turn in range(LINKS + 1):
        write(source, "spread", b"v", partition=turn % 3)
        backup(archive, source, "-t", "spread")
    prune_to_one_point(archive)
    assert len(list(archive.glob("manifests/*"))) == 1


@pytest.mark.logs_errors("rotten-0")
def test_a_renewal_that_the_source_cannot_serve_is_abandoned(archive, target):
    with Node(SMALL) as node:
        create(node, "rotten")
        grow_chain(archive, node, "rotten")
        write(node, "rotten", b"new")
        expected = contents(node, "rotten")
        with open(f"{node.directory}/rotten-0/{0:020}.log", "r+b") as file:
            file.seek(file.read().index(b"link"))
            file.write(b"rust")
        assert "its earlier copy is continued" in backup(archive, node)["warnings"]
        assert backup(archive, node)["warnings"] == ""
    prune_to_one_point(archive)
    restore(archive, target)
    assert contents(target, "rotten") == expected


@pytest.mark.logs_errors("holed-0")
def test_a_renewal_does_not_drop_records_that_the_source_has_lost(archive, target):
    with Node(SMALL) as node:
        create(node, "holed")
        for value in (b"first", b"precious"):
            write(node, "holed", value)
        backup(archive, node)
        grow_chain(archive, node, "holed", LINKS - 1)
        expected = contents(node, "holed")
        with open(f"{node.directory}/holed-0/{0:020}.log", "r+b") as file:
            file.seek(file.read().index(b"precious"))
            file.write(b"rust")
        dohle("repair", "holed", "--scrub", "-b", node.address, status=1)
        dohle("repair", "holed", 0, "--accept-loss", "-b", node.address)
        assert contents(node, "holed") == expected[:1] + expected[2:]
        warnings = backup(archive, node)["warnings"]
        prune_to_one_point(archive)
        restore(archive, target)
        assert contents(target, "holed") == expected and "--full drops them" in warnings
        backup(archive, node, "--full")
        grow_chain(archive, node, "holed", LINKS - 1)
        assert backup(archive, node)["renewedPartitions"] == 1


def test_a_table_does_not_grow_while_its_renewal_is_postponed(archive, source):
    create(source, "postponed", 1, TABLE)
    write(source, "postponed", b"v")
    backup(archive, source, "-t", "postponed")
    handmade.rewrite(archive, lambda members: members | {"renewAfter": 10} if "chainBytes" in members else members)
    for size, renewed in ((50000, 0), (900000, 1)):
        last = write(source, "postponed", bytes(size))
        backup(archive, source, "-t", "postponed")
        compact(source, "postponed", last)
        assert backup(archive, source, "-t", "postponed")["renewedPartitions"] == renewed


def test_an_interrupted_renewal_resumes(archive, source, target):
    create(source, "resumed", 3)
    for index in range(3):
        write(source, "resumed", bytes(5000), partition=index)
    create(source, "resumed-large")
    write(source, "resumed-large", bytes(200000))
    backup(archive, source, "-t", "resumed*")
    delete(source, "resumed-large")
    with running("backup", "create", archive, "-b", source.address, "-t", "resumed*", "--rate", 1, "-X", "debug=all") as process:
        for _ in ("the comparison", "the copy"):
            assert any("debug: Fetch " in line for line in process.stdout)
        process.terminate()
        process.communicate()
    assert backup(archive, source, "-t", "resumed*")["renewedPartitions"] == 3
    assert prune_to_one_point(archive) < 20000
    restore(archive, target)
    assert all(contents(target, "resumed", index) == contents(source, "resumed", index) for index in range(3))


@pytest.mark.parametrize(("topic", "quiet_bytes", "configs"), [
    ("table", 10000, {}), ("limited", 400000, {"cleanup.policy": "compact,delete", "retention.bytes": 550000})], ids=["table", "limited"])
def test_a_restored_table_lacks_overwritten_values(archive, source, target, topic, quiet_bytes, configs):
    create(source, topic, 1, TABLE | configs)
    write(source, topic, bytes(quiet_bytes), key=b"quiet")
    for _ in range(2):
        last = write(source, topic, bytes(90000))
        backup(archive, source, "-t", topic)
        compact(source, topic, last)
    backup(archive, source, "-t", topic)
    assert prune_to_one_point(archive) < 3 * (quiet_bytes + 10000)
    restore(archive, target)
    assert len(segment_bytes(f"{target.directory}/{topic}-0")) < configs.get("retention.bytes", 3 * quiet_bytes)
    assert {record.key for each in log(target, topic) for record in each.records()} == {b"quiet", b"k"}


def test_an_old_copy_of_a_table_shrinks_although_the_source_hides_its_size(archive):
    with Secured(settings=QUICK_CLEANER) as cluster:
        node = cluster.start()[1]
        cluster.create_topic("table", replicas=1, configs=TABLE)
        cluster.grant(acl("bob", "All Topic *"))
        for size in (1, 200000):
            last = write(node, "table", bytes(size))
            backup(archive, node)
        handmade.strip_optional_members(archive)
        compact(node, "table", last)
        for is_renewed in (True, False):
            output = dohle("backup", "create", archive, "-b", f"127.0.0.1:{node.sasl_ports[0]}", "-Xsecurity.protocol=SASL_PLAINTEXT", "-Xsasl.mechanism=PLAIN",
                           "-Xsasl.username=bob", f"-Xsasl.password={PASSWORD}", "--skip", "acls", "--skip", "quotas", "--skip", "groups")
            assert ("whole copies" in output) == is_renewed
    assert prune_to_one_point(archive) < 200000


def test_a_restart_does_not_copy_a_table_again(archive):
    with Cluster(combined=["dohle"], settings=QUICK_CLEANER) as cluster:
        node = cluster.start()[1]
        cluster.create_topic("table", replicas=1, configs=TABLE)
        write(node, "table", bytes(500000), key=b"quiet")
        last = write(node, "table", b"old")
        backup(archive, node)
        assert node.stop() == 0
        node.start()
        offset(node, "table")
        compact(node, "table", last)
        assert backup(archive, node)["addedBytes"] < 500000


@pytest.mark.parametrize(("prefix", "retention_ms", "renewed"), [("apart", 86400000, 0), ("together", 31536000000, 1)])
def test_a_small_topic_does_not_keep_expired_records(archive, source, prefix, retention_ms, renewed):
    clicks, audit = f"{prefix}-clicks", f"{prefix}-audit"
    create(source, clicks, 1, {"retention.ms": retention_ms})
    create(source, audit, 1, {"retention.ms": 31536000000})
    write(source, clicks, bytes(300000))
    write(source, audit, b"login")
    backup(archive, source, "-t", f"{prefix}-*")
    accepted(source, *topic_calls.delete_records(clicks, [0], 1))
    assert backup(archive, source, "-t", f"{prefix}-*")["renewedPartitions"] == renewed
    assert prune_to_one_point(archive) < 3000


@pytest.mark.parametrize(("folder", "index"), [("data", 0), ("manifests", 0), ("manifests", -1), ("states", -1)])
def test_the_next_backup_replaces_what_is_known_to_be_damaged(archive, source, target, folder, index):
    topic = f"lost-{folder}{index}"
    create(source, topic)
    accepted(source, *topic_calls.delete_records(topic, [0], write(source, topic, b"expired") + 1))
    grow_chain(archive, source, topic, 2)
    sorted((archive / folder).iterdir())[index].write_bytes(b"rot")
    assert "a later --before" in dohle("backup", "prune", archive, "--before", "now", "--yes", status=1)
    assert ("the next backup copies" in dohle("backup", "verify", archive, status=1)) == (index == 0)
    assert [backup(archive, source, "-t", topic)["addedRecords"] for _ in range(2)] == [2, 0]
    prune_to_one_point(archive)
    assert not list(archive.glob("damaged/*")) and listed(archive)[0]["missing"] == []
    restore(archive, target)
    assert contents(target, topic) == contents(source, topic)


@pytest.mark.parametrize("index", [0, -1])
def test_a_damaged_manifest_is_not_taken_for_another_key(archive, source, target, tmp_path, index):
    topic, keyed = f"encrypted{index}", ("--key-file", tmp_path / "key.pem")
    private = openssl("genpkey", "-algorithm", "RSA")
    keyed[1].write_bytes(private + openssl("pkey", "-pubout", data=private))
    create(source, topic)
    for _ in range(2):
        write(source, topic, b"v")
        backup(archive, source, "-t", topic, *keyed)
    sorted(archive.glob("manifests/*"))[index].write_bytes(b"")
    assert "the damage affects" in dohle("backup", "verify", archive, *keyed, status=1)
    backup(archive, source, "-t", topic, *keyed)
    restore(archive, target, *keyed)
    assert contents(target, topic) == contents(source, topic)


def test_a_review_finds_a_lost_manifest(archive, source):
    create(source, "reviewed")
    grow_chain(archive, source, "reviewed", 2)
    handmade.add_idle_points(archive, LINKS)
    min(archive.glob("manifests/*")).unlink()
    assert "its copy in the archive is damaged" in backup(archive, source, "-t", "reviewed")["warnings"]


def test_points_are_found_without_listing_all(archive, source, target):
    create(source, "aged", 1, {"retention.ms": -1})
    grow_chain(archive, source, "aged", 1)
    first_ms = listed(archive)[0]["timeMs"]
    handmade.add_idle_points(archive, 2500)
    until(lambda: moment() > first_ms + 2500)
    grow_chain(archive, source, "aged", 1)
    with s3_mock.S3Mock() as store:
        store.objects, store.page_size, endpoint = objects_of(archive), 100, ("--s3-endpoint", store.url)
        assert "restore point 2501 " in dohle("backup", "list", "s3://bucket", *endpoint, "--max-age", 86400)
        assert len(store.requests) == 9
        restore("s3://bucket", target, *endpoint)
        assert len(store.requests) <= 9 + 10
        restore("s3://bucket", target, *endpoint, "--rename", "aged=kept-one-day", "--topic-config", "retention.ms=86400000")
        assert len(store.requests) <= 9 + 10 + 10 + 2, "the check of the retention reads only the first and the last chunk"
    for point in (1, 999, 1251, 2500):
        assert f"restore point {point} at" in restore(archive, target, "--dry-run", "--rename", "aged=unused", "--at", first_ms + point - 1)
    assert [row["point"] for row in listed(archive)] == list(range(1, 2502))


def hold_until_all_arrive(store, command, parts):
    """Answers the first requests whose paths have these parts only when all are in flight."""
    barrier, waiting = threading.Barrier(len(parts), timeout=DEADLINE_SECONDS), set(parts)

    class Holding(s3_mock.Handler):
        def s3(self, path):
            for part in parts:
                if self.command == command and part in path and part in waiting:
                    waiting.remove(part)
                    barrier.wait()
            return super().s3(path)
    store.RequestHandlerClass = Holding
    return lambda: not waiting and not barrier.broken


def test_reads_of_an_old_chain_overlap(archive, target):
    parent = ""
    for number in range(1, 41):
        parent = handmade.add_point(archive, "old", batch(b"v", base=number - 1), number - 1, number, number, parent=parent,
                                    partition={"start": 0, "lastManifest": number}, previous=number - 1)
    with s3_mock.S3Mock() as store:
        store.objects = objects_of(archive)
        for folder in ("manifests", "data"):
            overlapped = hold_until_all_arrive(store, "GET", [f"{folder}/{number:012}" for number in range(2, 10)])
            restore("s3://bucket", target, "--s3-endpoint", store.url, "--rename", f"old=old-{folder}")
            assert overlapped() and offset(target, f"old-{folder}") == 40
        assert store.requests.count("GetObject") == 2 * 81, "each object is read once"


def test_uploads_overlap(source):
    for days in range(1, 4):
        create(source, f"upload{days}", 1, {"retention.ms": days * 86400000})
        write(source, f"upload{days}", b"v")
    with s3_mock.S3Mock() as store:
        overlapped = hold_until_all_arrive(store, "PUT", ["-000000", "-000001", "-000002", "states/"])
        backup("s3://bucket", source, "--s3-endpoint", store.url, "-t", "upload*")
        assert overlapped()
