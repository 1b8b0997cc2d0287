"""Groups at known distances from records with known timestamps, and the scenarios that hold for Dohle and for Kafka."""
import json
import struct
import time

import topic_calls
from batches import batch, record
from dohle import check_dohle
from fixture import Client
from nodes import wait_for
from scrapes import commit, coordinator, produce, scrape
from secured import PASSWORD, acl
from topic_client import produce_errors

TOLERANCE_SECONDS = 2
TRANSACTIONAL = 0x10
START_MS = int(time.time() * 1000)
SETTINGS = {"offsets.topic.num.partitions": 2, "group.initial.rebalance.delay.ms": 0, "transaction.partition.verification.enable": "false",
            "log.cleaner.backoff.ms": 100}


def aged(*ages, keys=None, size=1, **header):
    """A batch whose records were so many seconds old at START_MS."""
    records = [record(bytes(size), keys and keys[i].encode(), offset=i, ms=(ages[0] - age) * 1000) for i, age in enumerate(ages)]
    return batch(records, first_ms=START_MS - ages[0] * 1000, max_ms=START_MS - min(ages) * 1000, **header)


def write(cluster, topic, *batches, partition=0):
    for records in batches:
        produce(cluster.leader(topic, partition), topic, partition, records)


def write_transactional(cluster, topic, age, producer, sequence=0):
    records = aged(age, attributes=TRANSACTIONAL, pid=producer, producer_epoch=0, sequence=sequence)
    wait_for("a write", lambda: produce_errors(cluster.leader(topic), topic, records, [0], version=11, TransactionalId="t") == [0])


def end_transaction(cluster, topic, producer, committed):
    marker = {"ProducerId": producer, "TransactionResult": committed, "Topics": [{"Name": topic, "PartitionIndexes": [0]}]}
    assert not topic_calls.errors_of(cluster.leader(topic).request("WriteTxnMarkers", 1, {"Markers": [marker]}))


def join(cluster, group, topic, partitions):
    """A classic member that holds the partitions, and neither fetches nor commits."""
    node, name = coordinator(cluster, group), struct.pack(">hih", 0, 1, len(topic)) + topic.encode()
    request = {"GroupId": group, "SessionTimeoutMs": 1800000, "RebalanceTimeoutMs": 60000, "ProtocolType": "consumer",
               "Protocols": [{"Name": "range", "Metadata": name + struct.pack(">i", -1)}]}
    joined = wait_for("a member", lambda: not (reply := node.request("JoinGroup", 3, request))["ErrorCode"] and reply)
    assignment = name + struct.pack(f">{len(partitions) + 2}i", len(partitions), *partitions, -1)
    member = {"MemberId": joined["MemberId"], "Assignment": assignment}
    assert not node.request("SyncGroup", 2, {"GroupId": group, "GenerationId": joined["GenerationId"], "MemberId": joined["MemberId"],
                                             "Assignments": [member]})["ErrorCode"]


def dohle(cluster, *words, user=None, **options):
    node = cluster.any_broker()
    login = ["-b", node.address] if user is None else ["-b", f"127.0.0.1:{node.sasl_ports[0]}", *(f"-X{setting}" for setting in (
        "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", f"sasl.username={user}", f"sasl.password={PASSWORD}"))]
    return check_dohle(*words, *login, "--timeout", 60, **options)


def describe(cluster, group, **options):
    return json.loads(dohle(cluster, "group", "describe", group, "--json", **options).stdout)


def from_describe(cluster, groups):
    return {group["group"]: group.get("lagSeconds") for group in map(json.loads, dohle(cluster, "group", "describe", *groups, "--json").stdout.splitlines())}


def from_list(cluster, _groups):
    return {group["group"]: group.get("lagSeconds") for group in map(json.loads, dohle(cluster, "group", "list", "--lag", "--json").stdout.splitlines())}


def from_top(cluster, _groups):
    return {group["group"]: group["lagSeconds"] for group in json.loads(dohle(cluster, "top", "--json", "--count", 1, "--interval", 1).stdout)["groups"]}


def console_groups(cluster, groups):
    """As the list of groups asks for them."""
    listed = [{"groupId": group["GroupId"], "type": group["GroupType"], "coordinator": node.id}
              for node in cluster.brokers if node.running for group in node.request("ListGroups", 5, {})["Groups"] if group["GroupId"] in groups]
    return dict(zip((group["groupId"] for group in listed), Client(cluster.any_broker().http).call("task", name="groups", groups=listed)["result"], strict=True))


def from_console(cluster, groups):
    return {name: group["lag"]["ageMs"] and group["lag"]["ageMs"] / 1000 for name, group in console_groups(cluster, groups).items()}


def from_metrics(cluster, _groups):
    return {name.split('"')[1]: value for node in cluster.brokers if node.running for name, value in scrape(node).items() if name.startswith("group_lag_seconds{")}


def expect_ages(cluster, ages, sources=None):
    """`ages` has each group's age at START_MS, or None if it has read everything.

    A view that is refreshed leaves out what is slow to read, so it is asked again. A wrong figure fails at once."""
    if sources is None:
        sources = (from_describe, from_list, from_top) + (from_console, from_metrics) * (cluster[1].kind == "dohle")
    for source in sources:
        def has_all(source=source):
            earliest, found, latest = time.time(), source(cluster, ages), time.time()
            for group, age in ages.items():
                bounds = (0, 0) if age is None else (earliest - START_MS / 1000 + age - TOLERANCE_SECONDS, latest - START_MS / 1000 + age + TOLERANCE_SECONDS)
                assert found.get(group) is None or bounds[0] <= found[group] <= bounds[1], (source.__name__, group, found[group], bounds)
            return all(found.get(group) is not None for group in ages)
        wait_for(f"{source.__name__} to have {list(ages)}", has_all)


def stuck_slow_and_idle_consumers(cluster):
    cluster.create_topic("plain", 2, 1)
    write(cluster, "plain", aged(9000), aged(8000, 7000, 7500, 6000), aged(5000, 4000, 3000, compress="gzip"))
    write(cluster, "plain", aged(8500, size=100000), aged(2000, 1000, size=100000), partition=1)
    cluster.create_topic("ahead", 1, 1)
    write(cluster, "ahead", aged(-3000))
    positions = {"stuck": ([0, 3], 9000), "second": ([1, 0], 8500), "inside": ([2, 3], 7000), "unordered": ([3, 3], 7500), "zipped": ([6, 2], 4000),
                 "large": ([8, 2], 1000), "idle": ([8, 3], None), "beyond": ([99, 3], None), "slow": ([4, 3], 6000)}
    for group, (offsets, _) in positions.items():
        commit(cluster, group, {"plain": offsets})
    commit(cluster, "early", {"ahead": [0]})
    expect_ages(cluster, {"early": None} | {group: age for group, (_, age) in positions.items()})
    commit(cluster, "slow", {"plain": [5, 3]})
    expect_ages(cluster, {"slow": 5000})
    text = dohle(cluster, "group", "describe", "stuck").stdout
    assert "total lag: 8\nlag in seconds: 9" in text and "(2 hours and " in text and ", in plain-0\n" in text, text
    text = dohle(cluster, "top", "--count", 1, "--interval", 1, "--limit", 99).stdout
    assert " stuck\n" in text and " idle\n" not in text, text


def transactional_consumers(cluster):
    """They commit the offset after their last record, which is before its marker."""
    cluster.create_topic("txn", 1, 1)
    for age, sequence, committed in (9000, 0, True), (8000, 1, False), (7000, 2, True), (6000, 3, False):
        write_transactional(cluster, "txn", age, 7, sequence)
        end_transaction(cluster, "txn", 7, committed)
    for group, offset in ("before-all", 0), ("before-abort", 1), ("after-all", 5):
        commit(cluster, group, {"txn": [offset]})
    expect_ages(cluster, {"before-all": 9000, "before-abort": 7000, "after-all": None})
    write_transactional(cluster, "txn", 5000, 8)
    write(cluster, "txn", aged(4000))
    expect_ages(cluster, {"after-all": 5000})
    end_transaction(cluster, "txn", 8, False)
    expect_ages(cluster, {"after-all": 4000})


def expired_records(cluster):
    cluster.create_topic("brief", 1, 1)
    write(cluster, "brief", aged(9000, 8000, 7000), aged(6000))
    commit(cluster, "overtaken", {"brief": [0]})
    expect_ages(cluster, {"overtaken": 9000})
    for start, age in (2, 7000), (4, None):
        assert not topic_calls.errors_of(cluster.leader("brief").request(*topic_calls.delete_records("brief", [0], start)))
        expect_ages(cluster, {"overtaken": age})
        group = describe(cluster, "overtaken")
        assert (group["totalLag"], group["expiredRecords"], group["offsets"][0]["expiredRecords"]) == (4 - start, start, start), group
        assert f"expired unread: up to {start} records of brief-0, offsets 0 to {start - 1}\n" in dohle(cluster, "group", "describe", "overtaken").stdout


def an_expired_marker(cluster):
    """The group has read every record, but the log no longer shows that."""
    cluster.create_topic("marked", 1, 1)
    write_transactional(cluster, "marked", 9000, 9)
    end_transaction(cluster, "marked", 9, True)
    commit(cluster, "before-marker", {"marked": [1]})
    assert not topic_calls.errors_of(cluster.leader("marked").request(*topic_calls.delete_records("marked", [0], 2)))
    assert "expired unread: up to 1 record of marked-0" in dohle(cluster, "group", "describe", "before-marker").stdout
    assert "lag 0, up to 1 expired unread\n" in dohle(cluster, "group", "list", "--lag").stdout


def a_group_without_a_commit(cluster):
    cluster.create_topic("poison", 2, 1)
    write(cluster, "poison", aged(*[9000] * 500))
    join(cluster, "first-record", "poison", [0, 1])
    expect_ages(cluster, {"first-record": 9000}, (from_describe, from_list, from_top) + (from_console,) * (cluster[1].kind == "dohle"))
    group = describe(cluster, "first-record")
    assert (group.get("totalLag"), group["uncommittedPartitions"], group["uncommittedRecords"]) == (None, 2, 500), group
    assert "total lag: up to 500; the group has committed no offset\n" in dohle(cluster, "group", "describe", "first-record").stdout
    assert "no commit, lag up to 500, 9" in dohle(cluster, "group", "list", "--lag").stdout


def watch_without_read(cluster):
    """The user alice may describe one group, and one of its two topics. Returns what she gets."""
    for topic in "open", "secret":
        cluster.create_topic(topic, 1, 1)
        write(cluster, topic, aged(100 if topic == "open" else 90000))
    commit(cluster, "watched", {"open": [0], "secret": [0]})
    commit(cluster, "secret-group", {"open": [0]})
    cluster.grant(acl("alice", "Describe Topic open"), acl("alice", "Describe Group watched"))
    commands = ("group", "describe", "watched"), ("group", "list", "--lag"), ("top", "--count", 1, "--interval", 1)
    results = [dohle(cluster, *command, "--json", user="alice") for command in commands]
    assert not any("secret" in done.stdout + done.stderr for done in results), results
    return results[0]
