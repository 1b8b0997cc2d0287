"""Mirrors and backups of a single broker of Kafka in ZooKeeper mode. A test file imports these cases, and gives them the fixture `version`."""
import itertools
import re
import shlex
import signal
import time

import old_client as client
import pytest
from dohle import Node, check_dohle, run_dohle, until
from old_client import BROKER, GZIP, PREFIXED
from old_kafka import MECHANISM, OldKafka, number_of
from secured import AUTHORIZER
from support import SMALL, backup, dohle, mirror, new_archive, restore, running, scram_node

YEAR_MS, RETENTION_BYTES = 8760 * 3600000, 1 << 40
SETTINGS = {**SMALL, "dohle.shards": 1, "authorizer.class.name": AUTHORIZER, "super.users": "User:ANONYMOUS"}
USERS = ("alice", "bob@example.com")
REMOVED = {"message.timestamp.difference.max.ms": 3600000, "message.downconversion.enable": "false"}
NUMBERS = itertools.count()
FORMATS = {"v0": "0.9.0", "v1": "0.10.2"}
KEPT = ("retention.ms", "retention.bytes", "cleanup.policy", "max.message.bytes", "message.timestamp.type", "compression.type", "delete.retention.ms")


def format_of(name):
    return {"message.format.version": FORMATS[name]} if name in FORMATS else {}


def fill(kafka):
    client.replace_configs(kafka, "", {"log.retention.bytes": RETENTION_BYTES}, BROKER)
    client.create(kafka, "orders", 2, REMOVED)
    for partition in (0, 1):
        client.write(kafka, "orders", b"a", b"b", partition=partition)
    client.Transaction(kafka, "committed", "orders", b"committed").end(True)
    client.Transaction(kafka, "aborted", "orders", b"aborted").end(False)
    for name in FORMATS:
        client.create(kafka, name, 1, format_of(name))
        client.write(kafka, name, b"deleted", b"first", b"second", compress="gzip")
        client.write(kafka, name, b"plain", b"also-plain")
        client.write(kafka, name, *[b"x" * 500000] * 3, compress="gzip")  # Uncompressed, it exceeds max.message.bytes.
        client.delete_records(kafka, name, 1)
        if number_of(kafka.version) < (3, 0):  # Later releases ignore the config.
            assert client.magics(kafka, name) == {(int(name[1]), 0), (int(name[1]), GZIP)}
    client.commit(kafka, "billing", "orders", 2)
    client.commit(kafka, "billing", "v0", 2)
    client.allow_reading(kafka, "alice", "orders")
    client.allow_reading(kafka, "bob@example.com", "v", PREFIXED)
    until(lambda: client.configs(kafka, "orders")["retention.bytes"] == str(RETENTION_BYTES), "the dynamic default")


@pytest.fixture(scope="module", name="kafka")
def filled_kafka(version, tmp_path_factory):
    settings = {"log.retention.hours": 8760, "auto.create.topics.enable": "false", "log.cleaner.backoff.ms": 200}
    with OldKafka(version, tmp_path_factory.mktemp("kafka"), settings=settings) as kafka:
        kafka.start()
        kafka.add_user(USERS[0], "secret", "producer_byte_rate=1000000")
        kafka.add_user(USERS[1], "secret")
        fill(kafka)
        yield kafka


@pytest.fixture(name="node")
def empty_node():
    with scram_node(SETTINGS, MECHANISM) as node:
        yield node


@pytest.fixture(name="topic")
def own_topic(kafka):
    """The name of a topic that only this case has."""
    yield (name := f"own-{next(NUMBERS)}")
    if name in client.topics(kafka):
        client.delete(kafka, name)


def is_before(kafka, *release):
    return number_of(kafka.version) < release


def contents(server):
    names = {name: count for name, count in client.topics(server).items() if not name.startswith("_")}
    return {"partitions": names, "records": {name: client.records(server, name) for name in names},
            "offsets": {(name, index): [client.offset(server, name, index, at) for at in (-2, -1)] for name in names for index in range(names[name])},
            "configs": {name: [client.configs(server, name)[key] for key in KEPT] for name in names},
            "groups": client.group_offsets(server), "acls": client.acls(server)}


def check_copy(kafka, node):
    wanted, found = contents(kafka), contents(node)
    assert [len(wanted["records"][name]) for name in ("orders", "v0", "v1")] == [5, 7, 7] and len(wanted["groups"]) == len(wanted["acls"]) == 2
    for part in wanted:
        assert found[part] == wanted[part], part
    configs = client.configs(node, "orders")
    assert (configs["retention.ms"], configs["retention.bytes"]) == (str(YEAR_MS), str(RETENTION_BYTES))
    assert configs["message.timestamp.before.max.ms"] == configs["message.timestamp.after.max.ms"] == "3600000"
    assert ("producer_byte_rate" in dohle("quota", "list", "-b", node.address)) != is_before(kafka, 2, 6)
    client.write(node, "orders", b"new")


def not_visible(kafka):
    names = [name for name, since in {"quotas": (2, 6), "SCRAM users": (2, 7), "topic ids": (2, 8), "transactions": (3, 0)}.items() if is_before(kafka, *since)]
    return [", ".join(names)] if names else []


def named_as_not_visible(output):
    return re.findall("not visible in the source's release of Kafka: (.*)", output)


def add_user(node, name):
    check_dohle("user", "set", name, "--mechanism", MECHANISM, "-b", node.address, input="secret\n")


def run_hint(output, beginning):
    return dohle(*shlex.split(re.search(f"`dohle ({beginning}[^`]*)`", output)[1]))


def test_a_mirror_has_all_that_the_source_shows(kafka, node):
    for name in USERS:
        add_user(node, name)
    output = mirror("run", kafka, node, "--once")
    assert named_as_not_visible(output) == not_visible(kafka)
    assert "without its config message.downconversion.enable" in output and "without its config message.format.version" in output
    assert "warning" not in mirror("run", kafka, node, "--once")
    assert named_as_not_visible(mirror("status", kafka, node, "--max-lag", 300)) == not_visible(kafka)
    assert named_as_not_visible(mirror("promote", kafka, node, "--yes")) == not_visible(kafka)
    check_copy(kafka, node)


def test_a_backup_has_all_that_the_source_shows(kafka, node):
    archive = new_archive()
    point = backup(archive, kafka)
    assert named_as_not_visible(point["warnings"]) == not_visible(kafka) and point["quotasVisible"] != is_before(kafka, 2, 6)
    output = dohle("backup", "create", archive, "-b", kafka.address)
    assert "new records 0 " in output and "again" not in output and ("quotas not visible" in output) == is_before(kafka, 2, 6)
    assert ("not visible" in restore(archive, node)) == is_before(kafka, 2, 6)
    check_copy(kafka, node)


@pytest.mark.parametrize("kind", FORMATS)
def test_the_records_of_a_compressed_old_message_are_counted(kafka, node, topic, kind):
    client.create(kafka, topic, 1, format_of(kind))
    client.write(kafka, topic, b"a", b"b", b"c", compress="gzip")
    client.write(kafka, topic, b"d")
    assert "new records 4 " in mirror("run", kafka, node, "--once", "--topic", topic)
    assert backup(new_archive(), kafka, "--topic", topic)["addedRecords"] == 4


def test_what_is_not_visible_is_neither_deleted_nor_a_leftover(kafka, node):
    for name in (*USERS, "carol"):
        add_user(node, name)
    dohle("quota", "set", "consumer_byte_rate=5000000", "--user", "carol", "-b", node.address)
    output = mirror("run", kafka, node, "--once", "--delete-extra", "quotas")
    assert ("carol" in dohle("quota", "list", "-b", node.address)) == is_before(kafka, 2, 6)
    assert re.findall("does not have user (\\S+);", output) == ([] if is_before(kafka, 2, 7) else ["carol"])
    mirror("status", kafka, node, "--max-lag", 300, status=0 if is_before(kafka, 2, 7) else 1)


def test_removing_an_extra_acl_makes_the_standby_ready(kafka, node):
    client.allow_reading(node, "carol", "orders")
    mirror("run", kafka, node, "--once", "--skip", "users")
    run_hint(mirror("status", kafka, node, "--max-lag", 300, status=1), "acl remove")
    mirror("status", kafka, node, "--max-lag", 300)


def test_a_dry_run_says_what_will_not_carry_over(kafka, node):
    before = contents(kafka), client.topics(kafka), client.topics(node)
    output = mirror("run", kafka, node, "--dry-run")
    assert (contents(kafka), client.topics(kafka), client.topics(node)) == before
    assert not client.acls(node) and "producer_byte_rate" not in dohle("quota", "list", "-b", node.address)
    assert re.findall("^user (.*?): ", output, re.MULTILINE) == list(USERS) and f"`dohle user import FILE -b {node.address}`" in output
    assert ("users: not visible" in output, "quotas: not visible" in output) == (is_before(kafka, 2, 7), is_before(kafka, 2, 6))
    assert named_as_not_visible(output) == not_visible(kafka)
    for line in ("topic orders: message.downconversion.enable=false is left out", "topic orders: message.timestamp.difference.max.ms=3600000 becomes",
                 "topic v0: messages of format 0.9.0", f"log.retention.ms: {YEAR_MS} in the source, 604800000 here",
                 f"log.retention.bytes: {RETENTION_BYTES} in the source, -1 here", "auto.create.topics.enable: false in the source, true here",
                 f"zookeeper-shell.sh {kafka.zookeeper} ls /consumers"):
        assert line in output, output
    assert re.findall("topic (.*): no copied group", output) == ["v1"]
    for name in USERS:
        add_user(node, name)
    assert not re.findall("^user .*", mirror("run", kafka, node, "--dry-run"), re.MULTILINE)


def test_a_dry_run_fails_if_the_mirror_would(kafka):
    with Node(SMALL) as node:
        assert "this cluster has none" in mirror("run", kafka, node, "--dry-run", status=1)
        assert "topic v0: this cluster refuses" in mirror("run", kafka, node, "--dry-run", "--skip", "acls", "--replication-factor", 2, status=1)
        mirror("run", kafka, node, "--dry-run", "--skip", "acls")
        mirror("run", kafka, node, "--once", "--skip", "acls")
        mirror("run", kafka, node, "--dry-run", "--skip", "acls")


def test_values_that_only_the_source_accepts_change_nothing_else(kafka, node, topic):
    client.create(kafka, topic, 1, {"segment.bytes": 100000})
    with client.acl_with_host(kafka, topic, ""):
        assert f'topic "{topic}" has segment.bytes=100000, which is copied as 1048576' in mirror("run", kafka, node, "--dry-run")
        mirror("run", kafka, node, "--once")
    assert [client.configs(node, name)["segment.bytes"] for name in (topic, "orders")] == [str(2**20), str(2**30)]
    assert [acl[4] for acl in client.acls(node) if acl[1] == topic] == ["none"]


@pytest.mark.parametrize("entity", [("--entity-name", "blocked"), ("--entity-default",)])
def test_a_quota_of_zero_is_translated_or_named(kafka, node, entity):
    if is_before(kafka, 2, 6) or not is_before(kafka, 3, 0):  # The quota is not visible, or the tool does not set it.
        return
    alter = "--alter", "--entity-type", "clients", *entity
    kafka.kafka_configs(*alter, "--add-config", "producer_byte_rate=0")
    try:
        for mode in ("--dry-run", "--once"):
            assert "the quota producer_byte_rate=0 of" in mirror("run", kafka, node, mode, status=int(len(entity) == 1))
        mirror("run", kafka, node, "--once", "--skip", "quotas")
    finally:
        kafka.kafka_configs(*alter, "--delete-config", "producer_byte_rate")


def test_missing_users_name_the_import(kafka, node):
    output = mirror("run", kafka, node, "--once")
    assert re.findall("user (\\S+) cannot log in", output) == ([] if is_before(kafka, 2, 7) else list(USERS))
    assert ("dohle user import FILE" in output) != is_before(kafka, 2, 7)


def test_a_percent_sign_stays_in_the_name_of_a_user(kafka):
    if is_before(kafka, 2, 7):
        return
    add_user(kafka, "a%41")
    try:
        assert {line.split()[0] for line in dohle("user", "list", "-b", kafka.address).splitlines()} == {"a%41", *USERS}
    finally:
        dohle("user", "delete", "a%41", "-b", kafka.address)


def test_an_open_transaction_delays_a_promotion(kafka, node, topic):
    client.create(kafka, topic)
    transaction, archive = client.Transaction(kafka, "open", topic, b"late"), new_archive()
    assert f"topic {topic}: partition 0 has an open transaction from offset 0" in mirror("run", kafka, node, "--dry-run")
    backup(archive, kafka, "--topic", topic)
    mirror("run", kafka, node, "--once", "--topic", topic)
    output = mirror("promote", kafka, node, "--yes", status=1)
    if is_before(kafka, 3, 0):
        assert "transaction.timeout.ms" in output
    else:
        assert "open" in run_hint(output, "txn list")
    transaction.end(True)
    mirror("promote", kafka, node, "--yes")
    assert client.values(node, topic) == [b"late"]
    restore(archive, node, "--rename", f"{topic}=restored")
    client.write(node, "restored", b"next")
    assert client.values(node, "restored") == [b"next"]


def recreate(kafka, topic, values, partitions=1, configs=None):
    client.delete(kafka, topic)
    client.create(kafka, topic, partitions, configs)
    for value in values:
        client.write(kafka, topic, value)


@pytest.mark.parametrize("count", [1, 2, 3])
@pytest.mark.parametrize("kind", ["v0", "v2"])
def test_a_mirror_stops_at_a_topic_that_was_recreated_while_it_did_not_run(kafka, node, topic, kind, count):
    client.create(kafka, topic, 2, format_of(kind))
    client.write(kafka, topic, b"old", b"old")
    mirror("run", kafka, node, "--once", "--topic", topic)
    recreate(kafka, topic, [b"new"] * count, 2, {**format_of(kind), "retention.ms": 60000})
    client.write(kafka, topic, b"new", partition=1)
    assert "recreated" in mirror("status", kafka, node, status=1)
    mirror("promote", kafka, node, "--yes", status=1)
    output = mirror("run", kafka, node, "--once", "--topic", topic, status=1)
    assert client.values(node, topic) == [b"old"] * 2 and client.configs(node, topic)["retention.ms"] == str(YEAR_MS)
    run_hint(output, "topic delete")
    mirror("run", kafka, node, "--once", "--topic", topic)
    assert client.records(node, topic) == client.records(kafka, topic) and client.configs(node, topic)["retention.ms"] == "60000"


def test_a_mirror_stops_at_a_topic_that_was_recreated_with_fewer_partitions(kafka, node, topic):
    client.create(kafka, topic, 2)
    client.write(kafka, topic, b"old", partition=1)
    mirror("run", kafka, node, "--once", "--topic", topic)
    dohle("topic", "alter", topic, "--partitions", 3, "-b", node.address)
    client.offset(node, topic, 2)
    for _ in range(2):  # A partition that only the copy has ever had is no sign of a new topic.
        mirror("run", kafka, node, "--once", "--topic", topic)
    recreate(kafka, topic, [b"new"], 1, {"retention.ms": 60000})
    for _ in range(2):
        output = mirror("run", kafka, node, "--once", "--topic", topic, status=1)
        assert "recreated" in output
    mirror("promote", kafka, node, "--yes", status=1)
    assert client.values(node, topic) == [b"old"] and client.configs(node, topic)["retention.ms"] == str(YEAR_MS)
    run_hint(output, "topic delete")
    mirror("run", kafka, node, "--once", "--topic", topic)
    assert client.records(node, topic) == client.records(kafka, topic)


def test_only_the_copied_topic_adds_partitions(kafka, node, topic):
    client.create(kafka, topic)
    client.write(kafka, topic, b"old")
    mirror("run", kafka, node, "--once", "--topic", topic)
    dohle("topic", "alter", topic, "--partitions", 2, "-b", kafka.address)
    client.write(kafka, topic, b"old", partition=1)
    mirror("run", kafka, node, "--once", "--topic", topic)
    recreate(kafka, topic, [b"new"], 3)
    assert "recreated" in mirror("run", kafka, node, "--once", "--topic", topic, status=1)
    mirror("status", kafka, node, "--max-lag", 300, status=1)
    mirror("promote", kafka, node, "--yes", status=1)
    assert client.topics(node)[topic] == 2 and client.values(node, topic) == [b"old"] * 2


@pytest.mark.parametrize(("kind", "count", "configs"), [("v1", 20, {}), ("v2", 20, {}), ("v2", 1, {"retention.ms": 60000})])
def test_a_running_mirror_stops_at_a_topic_that_was_recreated_between_two_fetches(kafka, node, topic, kind, count, configs):
    client.create(kafka, topic, 1, format_of(kind))
    client.write(kafka, topic, b"old")
    with running("mirror", "run", "--from", kafka.address, "-b", node.address, "--topic", topic, "--interval", 1) as process:
        assert any(line.startswith("mirrored:") for line in process.stdout)
        until(lambda: "ready for a failover" in run_dohle("mirror", "status", "-b", node.address).stdout, "a ready standby")
        for limit in ("2000001", "2000002"):  # A whole survey must have compared the running stream. Each copies a config.
            client.replace_configs(kafka, topic, format_of(kind) | {"max.message.bytes": limit})
            until(lambda limit=limit: client.configs(node, topic)["max.message.bytes"] == limit, "a survey")
        process.send_signal(signal.SIGSTOP)
        time.sleep(1)  # The fetch that is in flight must end before the deletion.
        recreate(kafka, topic, [b"new"] * count, 1, format_of(kind) | configs)
        process.send_signal(signal.SIGCONT)
        until(lambda: re.search("has stopped|recreated", run_dohle("mirror", "status", "-b", node.address).stderr), "the topic to stop")
    mirror("run", kafka, node, "--once", "--topic", topic, status=1)
    mirror("promote", kafka, node, "--yes", status=1)
    assert client.values(node, topic)[0] == b"old" and client.configs(node, topic)["retention.ms"] == str(YEAR_MS)


@pytest.mark.parametrize("kind", ["v1", "v2"])
def test_a_running_mirror_follows_a_topic_that_the_source_compacts(kafka, node, topic, kind):
    """Compaction shrinks the offset range of a compressed old message, so the oldest batches of the two clusters differ."""
    configs = {**format_of(kind), "segment.ms": 1}
    client.create(kafka, topic, 1, configs)
    client.write_keys(kafka, topic, b"kept", b"replaced")
    options = "--topic", topic, "--topic-config", "cleanup.policy=delete"
    with running("mirror", "run", "--from", kafka.address, "-b", node.address, *options, "--interval", 1) as process:
        assert any(line.startswith("mirrored:") for line in process.stdout)
        for key in (b"replaced", b"next", b"last"):
            client.write_keys(kafka, topic, key)
        until(lambda: client.offset(node, topic) == 5, "the records")
        client.replace_configs(kafka, topic, {**configs, "cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0.01})
        until(lambda: len(client.records(kafka, topic)) == 4, "the compaction")
        client.write_keys(kafka, topic, b"later")
        until(lambda: client.offset(node, topic) == 6 and client.configs(node, topic)["min.cleanable.dirty.ratio"] == "0.01", "the record and the config")
    mirror("promote", kafka, node, "--yes")
    assert [record[2] for record in client.records(node, topic)] == [b"kept", b"replaced", b"replaced", b"next", b"last", b"later"]


def test_a_deleted_topic_does_not_continue_without_a_comparison(kafka, node, topic):
    client.create(kafka, topic)
    client.write(kafka, topic, b"old")
    mirror("run", kafka, node, "--once", "--topic", topic + "*")
    client.delete(kafka, topic)
    mirror("run", kafka, node, "--once", "--topic", topic + "*", status=1)
    client.create(kafka, topic)
    for value in (b"deleted", b"new"):
        client.write(kafka, topic, value)
    client.delete_records(kafka, topic, 1)
    for _ in range(2):
        assert "recreated" in mirror("run", kafka, node, "--once", "--topic", topic + "*", status=1)
    assert client.values(node, topic) == [b"old"]
    archive = new_archive()
    dohle("mirror", "promote", "--without-source", "-b", node.address, "--topic", topic, "--yes")
    mirror("demote", kafka, node, "--topic", topic, "--set-aside", archive, "--yes")
    mirror("run", kafka, node, "--once", "--topic", topic + "*")
    assert client.records(node, topic) == client.records(kafka, topic)


@pytest.mark.parametrize("count", [2, 3])
@pytest.mark.parametrize(("kind", "policy"), [("v2", "delete"), ("v0", "compact")])
def test_a_backup_copies_a_recreated_topic_from_its_start(kafka, node, topic, kind, policy, count):
    archive, configs = new_archive(), {**format_of(kind), "cleanup.policy": policy}
    client.create(kafka, topic, 1, configs)
    client.write(kafka, topic, b"old", b"old")
    backup(archive, kafka, "--topic", topic)
    recreate(kafka, topic, [b"new"] * count, 1, configs)
    backup(archive, kafka, "--topic", topic)
    restore(archive, node)
    assert client.values(node, topic) == [b"new"] * count


def test_a_drill_leaves_the_standby_ready(kafka, node):
    for name in USERS:
        add_user(node, name)
    drill = "--once", "--topic", "orders", "--rename", "orders=drill.orders", "--skip", "groups"
    mirror("run", kafka, node, "--once")
    for _ in range(2):
        mirror("run", kafka, node, *drill)
    mirror("run", kafka, node, "--once")
    assert "deleted" not in mirror("status", kafka, node, "--max-lag", 300)
    assert client.records(node, "drill.orders") == client.records(kafka, "orders")


def test_there_is_no_way_back_to_kafka(kafka, node):
    archive = new_archive()
    mirror("run", kafka, node, "--once")
    for words in (["demote", "--set-aside", archive, "--yes"], ["run", "--once"]):
        output = mirror(words[0], node, kafka, *words[1:], status=1)
        assert "a mirror cannot copy back to Apache Kafka" in output
    dohle(*shlex.split(re.search("`dohle (mirror run[^`]*)`", output)[1]), "--once")
    mirror("promote", kafka, node, "--yes")
    assert "demote" not in mirror("run", kafka, node, "--once", status=1)
    backup(archive, node)
    assert "is not a Dohle cluster" in restore(archive, kafka, "--rename", "*=back.*", status=1)
