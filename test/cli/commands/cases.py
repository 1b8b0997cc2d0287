"""The everyday commands as scenarios that hold for any broker; both suites run them."""
import json
import os
import select
import subprocess
import time

import kmsg
from batches import batch
from dohle import DEADLINE_SECONDS, DOHLE
from nodes import wait_for

BROKER = {"address": None}


def dohle(*arguments, data=None, code=0, env=None, seconds=180):
    """Run a command against the broker; standard output as text. Standard error goes into `dohle.errors`."""
    timeout = () if "--timeout" in arguments else ("--timeout", "60")
    done = subprocess.run([DOHLE, *arguments, "-b", BROKER["address"], *timeout], input=data, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE, timeout=seconds, env={**os.environ, **(env or {})})
    dohle.errors = done.stderr.decode(errors="replace")
    assert done.returncode == code, f"{arguments}: exit {done.returncode}, not {code}: {done.stdout!r} {dohle.errors}"
    return done.stdout.decode()


def lines(text):
    return [json.loads(line) for line in text.splitlines()]


# ---- topics -----------------------------------------------------------------------------------

def test_topics():
    dohle("topic", "create", "t-words", "t-lines", "--partitions", "3", "--config", "retention.ms=3600000")

    def listed():
        return {t["topic"]: t for t in lines(dohle("topic", "list", "--json"))}

    def described():
        [topic] = lines(dohle("topic", "describe", "t-words", "--json"))
        return [p["partition"] for p in topic["partitions"]], topic["settings"]

    # A Kafka broker responds before its own metadata has the change.
    wait_for("the topics", lambda: {"t-words", "t-lines"} <= set(listed()))
    assert listed()["t-words"] == {"topic": "t-words", "partitions": 3, "replicas": 1, "underReplicated": 0}, listed()
    assert "t-lines " in dohle("topic", "list")
    dohle("topic", "alter", "t-words", "--partitions", "5", "--config", "cleanup.policy=compact")
    wait_for("the changes", lambda: described() == ([0, 1, 2, 3, 4], {"retention.ms": "3600000", "cleanup.policy": "compact"}))
    dohle("topic", "alter", "t-words", "--unset", "retention.ms")
    wait_for("the removal", lambda: described()[1] == {"cleanup.policy": "compact"})
    assert "  cleanup.policy=compact\n" in dohle("topic", "describe", "t-words")
    dohle("topic", "delete", "t-words", "t-lines")
    wait_for("the deletion", lambda: not {"t-words", "t-lines"} & set(listed()))


def test_topic_errors():
    dohle("topic", "create", "t-there")
    dohle("topic", "create", "t-there", code=1)
    assert "TOPIC_ALREADY_EXISTS" in dohle.errors, dohle.errors
    assert "already exists" in dohle("topic", "create", "t-there", "--if-not-exists")
    dohle("topic", "create", "not good", code=1)
    assert "INVALID_TOPIC_EXCEPTION" in dohle.errors, dohle.errors
    dohle("topic", "create", "t-other", "--config", "no.such.setting=1", code=1)
    assert "INVALID_CONFIG" in dohle.errors, dohle.errors
    dohle("topic", "delete", "t-there", "t-thera", code=1)
    assert 'did you mean "t-there"?' in dohle.errors, dohle.errors
    dohle("topic", "describe", "__remote_log_metadata", code=1)
    assert "the brokers create this topic" in dohle.errors and "topic create" not in dohle.errors, dohle.errors
    dohle("topic", "alter", "t-there", code=2)
    assert "no change specified" in dohle.errors, dohle.errors
    dohle("topic", "delete", "t-there")


def test_cluster_brokers_and_quorum():
    brokers = json.loads(dohle("cluster", "brokers", "--json"))["brokers"]
    assert [(broker["id"], broker["fenced"]) for broker in brokers] == [(1, False)], brokers
    assert f"broker 1      {brokers[0]['host']}:{brokers[0]['port']}  alive" in dohle("cluster", "brokers")
    quorum = json.loads(dohle("cluster", "quorum", "--json"))
    assert quorum["leader"] == 1 and [voter["id"] for voter in quorum["voters"]] == [1], quorum
    assert 0 < quorum["highWatermark"] <= quorum["voters"][0]["logEndOffset"], quorum
    said = dohle("cluster", "quorum")
    assert said.startswith(f"leader 1 in epoch {quorum['epoch']}, high watermark ") and ", leads\n" in said, said


def test_cluster():
    said = json.loads(dohle("cluster", "describe", "--json"))
    host, port = BROKER["address"].split(":")
    assert [(b["host"], b["port"]) for b in said["brokers"]] == [(host, int(port))], said
    assert said["notInSync"] == said["withoutLeader"] == 0 and said["cluster"], said
    assert dohle("cluster", "describe").startswith(f"cluster {said['cluster']}\n  broker ")


def test_nobody_there():
    address, BROKER["address"] = BROKER["address"], "127.0.0.1:1"
    try:
        dohle("topic", "list", "--timeout", "1", code=1)
    finally:
        BROKER["address"] = address
    assert "no response from 127.0.0.1:1 in 1 s: " in dohle.errors and "Connection refused" in dohle.errors, dohle.errors
    assert "`dohle doctor 127.0.0.1:1`" in dohle.errors, dohle.errors


def test_settings():
    dohle("cluster", "describe", "--set", "no.such.setting=1", code=2)
    assert 'No such configuration property: "no.such.setting"' in dohle.errors, dohle.errors
    dohle("cluster", "describe", "--client-config", "/no/such/file", code=1)
    read, write = os.pipe()
    os.write(write, b"# mine\n client.id = me \n\nsocket.keepalive.enable=true\n")
    os.close(write)
    done = subprocess.run([DOHLE, "cluster", "describe", "--client-config", f"/dev/fd/{read}"], pass_fds=[read],
                          stdout=subprocess.PIPE, env={**os.environ, "DOHLE_BOOTSTRAP": BROKER["address"]})
    os.close(read)
    assert done.returncode == 0 and done.stdout.startswith(b"cluster "), done


# ---- records ----------------------------------------------------------------------------------

def values(topic, *more):
    return dohle("consume", topic, *more).splitlines()


def test_lines_there_and_back():
    dohle("topic", "create", "r-lines", "--partitions", "1")
    said = dohle("produce", "r-lines", data=b"one\ntwo\n\nfour")
    assert said.startswith("4 records, 10 bytes, in "), said
    assert values("r-lines") == ["one", "two", "", "four"]
    assert values("r-lines", "--from", "1", "--count", "2") == ["two", ""]
    assert values("r-lines", "--tail", "1") == values("r-lines", "--from", "-1") == ["four"]
    assert values("r-lines", "--from", "end") == values("r-lines", "--from", "99") == []
    assert values("r-lines", "--print", "%t/%p/%o:%v;%V\\n")[:2] == ["r-lines/0/0:one;3", "r-lines/0/1:two;3"]
    assert values("r-lines", "--format", "hex")[0] == b"one".hex()
    assert dohle("produce", "r-lines", "--json", data=b"").startswith('{"topic":"r-lines","records":0,"failed":0,')


def test_many_records():
    dohle("topic", "create", "r-many", "--partitions", "3")
    # This waits for the leaders. If Kafka's starts between two pipelined batches, it takes the second and rejects the first for good.
    dohle("topic", "describe", "r-many")
    wanted = [f"record {i}" for i in range(100000)]
    dohle("produce", "r-many", "--compression", "lz4", data="\n".join(wanted).encode())
    assert sorted(values("r-many")) == sorted(wanted)
    by_partition = [values("r-many", "--partition", str(p)) for p in range(3)]
    assert sum(map(len, by_partition)) == 100000, list(map(len, by_partition))


def test_keys_and_headers():
    dohle("topic", "create", "r-keys", "--partitions", "1")
    dohle("produce", "r-keys", "-K", ":", "-H", "a=1", "-H", "b=", data=b"de:Dohle\nplain\n")
    dohle("produce", "r-keys", "-K", ":", "-Z", "-k", "mine", data=b"gone:\nalone\n")
    found = [(r["key"], r["value"], r.get("headers")) for r in lines(dohle("consume", "r-keys", "--json"))]
    headers = [{"name": "a", "value": "1"}, {"name": "b", "value": ""}]
    assert found == [("de", "Dohle", headers), (None, "plain", headers), ("gone", None, None), ("mine", "alone", None)], found
    full = values("r-keys", "--format", "full")
    assert full[0].startswith("r-keys-0@0  20") and full[0].endswith('Z  "de" = "Dohle"  a="1"  b=""'), full


def test_keys_go_where_kafkas_producer_puts_them():
    dohle("topic", "create", "r-murmur", "--partitions", "8")
    dohle("produce", "r-murmur", "-K", ":", data=b"21:a\nfoobar:b\n")
    found = {r["key"]: r["partition"] for r in lines(dohle("consume", "r-murmur", "--json"))}
    # murmur2("21") = -973932308, murmur2("foobar") = -790332482, each without its sign modulo 8.
    assert found == {"21": (-973932308 & 0x7fffffff) % 8, "foobar": (-790332482 & 0x7fffffff) % 8}, found


def test_json_is_copied_as_it_is():
    dohle("topic", "create", "r-json", "r-copy", "--partitions", "2")
    dohle("produce", "r-json", "--format", "json", data=b"""
{"key":"k","value":{"a":[1,2]},"headers":[{"name":"h","value":"1"},{"name":"n","value":null}],"timestamp":1234567890123,"partition":1}
{"valueBase64":"AP/+","keyBase64":"gA==","partition":0}
{"value":null,"key":"\u00e4","partition":0}
""")
    wanted = dohle("consume", "r-json", "--json")
    dohle("produce", "r-copy", "--format", "json", data=wanted.encode())
    copied = dohle("consume", "r-copy", "--json")
    assert sorted(lines(copied.replace("r-copy", "r-json")), key=str) == sorted(lines(wanted), key=str)
    by_key = {r.get("key"): r for r in lines(wanted)}
    assert by_key["k"]["value"] == '{"a":[1,2]}' and by_key["k"]["timestamp"] == 1234567890123, by_key
    dohle("produce", "r-copy", "--format", "json", data=b'{"value":1}\nnope\n', code=1)
    assert "line 2: expected a JSON object" in dohle.errors, dohle.errors


def test_from_a_time():
    dohle("topic", "create", "r-time", "--partitions", "1")
    records = "".join(f'{{"value":"{i}","timestamp":{1700000000000 + i * 60000}}}\n' for i in range(10))
    dohle("produce", "r-time", "--format", "json", data=records.encode())
    assert values("r-time", "--from", "@1700000420000") == ["7", "8", "9"]
    assert values("r-time", "--from", "@2023-11-14T22:20:20Z") == ["7", "8", "9"]
    assert values("r-time", "--from", "@-1h") == []
    dohle("consume", "r-time", "--from", "soon", code=2)
    assert 'invalid --from "soon"' in dohle.errors, dohle.errors


def test_whole_file():
    dohle("topic", "create", "r-whole", "--partitions", "1")
    dohle("produce", "r-whole", "--format", "whole", data=bytes(range(256)) * 100)
    assert values("r-whole", "--format", "hex") == [(bytes(range(256)) * 100).hex()]


def test_follow():
    dohle("topic", "create", "r-follow", "--partitions", "2")
    command = [DOHLE, "consume", "r-follow", "--follow", "--count", "3", "-b", BROKER["address"]]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as reader:
        try:
            for word in b"one\n", b"two\n", b"three\n":
                dohle("produce", "r-follow", data=word)
                assert reader.stdout.readline() == word
            assert reader.wait(timeout=DEADLINE_SECONDS) == 0
        finally:
            reader.kill()


def test_progress_is_told_on_a_terminal():
    dohle("topic", "create", "r-slow")
    ours, theirs = os.openpty()
    command = [DOHLE, "produce", "r-slow", "-b", BROKER["address"]]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=theirs) as writer:
        def reports():
            writer.stdin.write(b"x\n")
            writer.stdin.flush()
            return select.select([ours], [], [], 0)[0]
        wait_for("a progress line", reports)
        writer.stdin.close()
        assert writer.wait(timeout=120) == 0
    os.close(theirs)
    told = ""
    try:
        while more := os.read(ours, 4096).decode():
            told += more
    except OSError:  # The end of a terminal whose other side is closed.
        pass
    os.close(ours)
    assert " records, " in told and "bytes/s" in told and told.endswith("\r\x1b[K"), repr(told)


def test_record_errors():
    dohle("produce", "r-none", data=b"x\n", code=1)
    assert 'topic "r-none" does not exist' in dohle.errors, dohle.errors
    dohle("produce", "r-made", "--create", data=b"x\n")
    dohle("consume", "r-made", "--partition", "x", code=2)
    dohle("consume", "r-made", "--partition", "99", code=1)
    assert '"r-made" has partitions 0 to 0' in dohle.errors, dohle.errors
    dohle("consume", "r-made", "--print", "%q", code=2)
    dohle("topic", "create", "r-small", "--config", "max.message.bytes=1000")
    dohle("produce", "r-small", "--format", "whole", data=b"x" * 5000, code=1)
    assert "1 record was not written" in dohle.errors and "MESSAGE_TOO_LARGE" in dohle.errors, dohle.errors


# ---- groups -----------------------------------------------------------------------------------

def member(*topics):
    """A consumer of librdkafka in group g-read that has what it wants."""
    made = subprocess.Popen(["kcat", "-b", BROKER["address"], "-X", "auto.offset.reset=earliest", "-G", "g-read", *topics],
                            stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    limit = time.monotonic() + DEADLINE_SECONDS
    while time.monotonic() < limit:
        groups = {g["group"]: g for g in lines(dohle("group", "list", "--json"))}
        if groups.get("g-read", {}).get("state") == "Stable":
            return made
        time.sleep(0.2)
    made.kill()
    raise AssertionError("no stable group")


def test_consume_in_a_group():
    """What was printed is committed: the next run goes on behind it, whatever ended the last."""
    dohle("topic", "create", "g-share", "--partitions", "2")
    dohle("produce", "g-share", data=b"".join(b"%d\n" % i for i in range(20)))
    assert sorted(map(int, dohle("consume", "g-share", "--group", "g-mine").split())) == list(range(20))
    assert dohle("consume", "g-share", "--group", "g-mine") == ""
    dohle("produce", "g-share", data=b"20\n21\n22\n23\n24\n")
    some = dohle("consume", "g-share", "--group", "g-mine", "--count", "3").split()
    rest = dohle("consume", "g-share", "--group", "g-mine").split()
    assert len(some) == 3 and sorted(map(int, some + rest)) == list(range(20, 25)), (some, rest)
    assert dohle("consume", "g-share", "--group", "g-new", "--from", "end") == ""
    dohle("consume", "g-share", "--group", "g-new", "--tail", "3", code=2)
    dohle("consume", "g-share", "--group", "g-new", "--from", "12", code=2)
    dohle("consume", "g-none", "--group", "g-new", code=1)


def test_groups():
    dohle("topic", "create", "g-words", "--partitions", "1")
    dohle("produce", "g-words", data=b"a\nb\nc\nd\n")
    reader = member("g-words")
    try:
        said = json.loads(dohle("group", "describe", "g-read", "--json"))
        assert (said["type"], said["state"], len(said["members"])) == ("classic", "Stable", 1), said
        assert said["members"][0]["partitions"] == [{"topic": "g-words", "partition": 0}], said
        assert " holds g-words-0\n" in dohle("group", "describe", "g-read")
        dohle("group", "delete", "g-read", code=1)
        assert "NON_EMPTY_GROUP" in dohle.errors, dohle.errors
        dohle("group", "reset-offsets", "g-read", "--to-earliest", "--topic", "g-words", code=1)
        assert "UNKNOWN_MEMBER_ID" in dohle.errors and "has active members" in dohle.errors, dohle.errors
    finally:
        reader.terminate()
        reader.wait()
    dohle("group", "reset-offsets", "g-read", "--to-offset", "3", "--topic", "g-words", "--dry-run")
    assert lines(dohle("group", "reset-offsets", "g-read", "--to-offset", "3", "--topic", "g-words", "--json")) == [
        {"topic": "g-words", "partition": 0, "offset": 3, "executed": True}]
    said = json.loads(dohle("group", "describe", "g-read", "--json"))
    assert said["state"] == "Empty", said
    assert said["offsets"][0].pop("lagSeconds") >= 0
    assert said["offsets"] == [{"topic": "g-words", "partition": 0, "committed": 3, "end": 4, "lag": 1}], said
    for way, offset in (("--to-earliest", 0), ("--to-latest", 4)):
        dohle("group", "reset-offsets", "g-read", way)
        assert json.loads(dohle("group", "describe", "g-read", "--json"))["offsets"][0]["committed"] == offset
    dohle("group", "reset-offsets", "g-read", "--to-time", "99999999999999")
    assert "  4  4  0\n" in dohle("group", "describe", "g-read")
    assert dohle("group", "delete", "g-read") == 'deleted group "g-read"\n'
    dohle("group", "describe", "g-read", code=1)
    assert 'consumer group "g-read" does not exist' in dohle.errors, dohle.errors


def test_group_errors():
    dohle("group", "reset-offsets", "g-none", code=2)
    dohle("group", "reset-offsets", "g-none", "--to-earliest", "--to-latest", code=2)
    dohle("group", "reset-offsets", "g-none", "--to-latest", code=1)
    assert "specify topics with --topic" in dohle.errors, dohle.errors
    dohle("group", "reset-offsets", "g-none", "--to-latest", "--topic", "g-nothing", code=1)
    assert 'topic "g-nothing" does not exist' in dohle.errors, dohle.errors
    dohle("group", "delete", "g-none", code=1)
    assert "GROUP_ID_NOT_FOUND" in dohle.errors, dohle.errors


def test_several_topics_and_an_upper_bound():
    dohle("topic", "create", "s-one", "s-two", "-p", "1", "-c", "retention.ms=-1")
    for topic in "s-one", "s-two":
        records = [{"value": f"{topic}{i}", "timestamp": 1700000000000 + i, "headers": [{"name": "\0", "value": topic}]} for i in range(4)]
        dohle("produce", topic, "-f", "json", data="\n".join(map(json.dumps, records)).encode())
    assert sorted(values("s-one", "s-two", "s-one", "--from", "1", "--until", "3")) == ["s-one1", "s-one2", "s-two1", "s-two2"]
    assert values("s-one", "--until", "@1700000000001") == values("s-one", "--until", "1", "--follow") == ["s-one0"]
    assert len(values("s-one", "--until", "99")) == 4 and values("s-one", "--from", "2", "--until", "2") == []
    for more in (), ("--group", "s-both"):
        records = lines(dohle("consume", "s-one", "s-two", "--json", *more))
        assert len(records) == 8 and all(r["value"][:5] == r["topic"] == r["headers"][0]["value"] for r in records), records
    dohle("consume", "s-one", "--until", "1", "--group", "s-both", code=2)


def open_transaction(topic):
    """Writes the record "open" to partition 0 in a transaction with the topic's name as its id."""
    with kmsg.Connection(int(BROKER["address"].partition(":")[2]), 60) as connection:
        def retried(api, version, request, error):
            return wait_for(api, lambda: error(response := connection.ask(api, version, request)) == 0 and response)

        retried("FindCoordinator", 3, {"Key": topic, "KeyType": 1}, lambda r: r["ErrorCode"])
        producer = retried("InitProducerId", 2, {"TransactionalId": topic, "TransactionTimeoutMs": 600000}, lambda r: r["ErrorCode"])
        request = {"V3AndBelowTransactionalId": topic, "V3AndBelowProducerId": producer["ProducerId"],
                   "V3AndBelowProducerEpoch": producer["ProducerEpoch"], "V3AndBelowTopics": [{"Name": topic, "Partitions": [0]}]}
        retried("AddPartitionsToTxn", 3, request, lambda r: r["ResultsByTopicV3AndBelow"][0]["ResultsByPartition"][0]["PartitionErrorCode"])
        records = batch(values=[b"open"], attributes=0x10, pid=producer["ProducerId"], producer_epoch=producer["ProducerEpoch"], sequence=0)
        request = {"TransactionalId": topic, "Acks": -1, "TimeoutMs": 30000,
                   "TopicData": [{"Name": topic, "PartitionData": [{"Index": 0, "Records": records}]}]}
        retried("Produce", 9, request, lambda r: r["Responses"][0]["PartitionResponses"][0]["ErrorCode"])


def test_the_last_records_beside_transactions():
    dohle("topic", "create", "x-tail", "-p", "1")
    dohle("produce", "x-tail", data=b"a\nb\nc\n")
    for _ in range(4):  # Each aborts the transaction before it.
        open_transaction("x-tail")
    for data in (b"d\n", b"e\n"):
        subprocess.run(["kcat", "-m", "60", "-b", BROKER["address"], "-P", "-t", "x-tail", "-X", "transactional.id=x-tail"], input=data,
                       capture_output=True, timeout=120, check=True)
    wait_for("the commit", lambda: values("x-tail") == list("abcde"))
    for count in range(7):
        assert values("x-tail", "--tail", str(count)) == list("abcde")[max(5 - count, 0):], count
    assert values("x-tail", "--from", "-4", "--until", "-1") == list("bcd")
    assert values("x-tail", "--tail", "3", "--isolation-level", "read_uncommitted") == ["open", "d", "e"]


def test_an_open_transaction_and_a_partition_without_a_commit():
    dohle("topic", "create", "x-open", "-p", "2")
    dohle("produce", "x-open", "-p", "0", data=b"a\nb\n")
    open_transaction("x-open")
    dohle("produce", "x-open", "-p", "0", data=b"later\n")
    for more in (), ("--group", "x-read"):
        assert values("x-open", *more) == ["a", "b"] and "x-open-0: stopped at an open transaction at offset 2" in dohle.errors, dohle.errors
    assert values("x-open", "--until", "2") == ["a", "b"] and not dohle.errors, dohle.errors
    assert values("x-open", "--isolation-level", "read_uncommitted") == ["a", "b", "open", "later"] and not dohle.errors, dohle.errors
    assert json.loads(dohle("topic", "describe", "x-open", "--json"))["partitions"][0]["nextOffset"] == 4
    dohle("produce", "x-open", "-p", "1", data=b"unread\n")
    reader = subprocess.Popen(["kcat", "-b", BROKER["address"], "-X", "enable.auto.offset.store=false", "-G", "x-read", "x-open"],
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        wait_for("an assignment", lambda: " holds x-open-0" in dohle("group", "describe", "x-read"))
        group = json.loads(dohle("group", "describe", "x-read", "--json"))
        assert [(row["committed"], row["end"], row.get("lag")) for row in group["offsets"]] == [(2, 4, 2), (-1, 1, None)], group
        assert group["totalLag"] == 2 and "total lag: 2, not counting 1 partition" in dohle("group", "describe", "x-read")
        assert [(g["group"], g["lag"]) for g in json.loads(dohle("topic", "usage", "x-open", "--json"))["groups"]] == [("x-read", 2)]
        dohle("group", "delete-offsets", "x-read", "--all-topics", "--yes", code=1)
        assert "GROUP_SUBSCRIBED_TO_TOPIC" in dohle.errors, dohle.errors
    finally:
        reader.kill()
        reader.wait()


def answer(reply, *arguments):
    """The exit code of a command that asks on a terminal."""
    ours, theirs = os.openpty()
    os.write(ours, reply)
    done = subprocess.run([DOHLE, *arguments, "-b", BROKER["address"]], stdin=theirs, capture_output=True, timeout=60, check=False)
    os.close(ours)
    os.close(theirs)
    assert b"would delete" in done.stdout and b"[y/N]" in done.stderr, done
    return done.returncode


def test_deleting_asks_first():
    dohle("topic", "create", "d-log", "-p", "2", "-c", "retention.ms=-1")
    records = [{"value": str(i), "timestamp": 1700000000000 + i, "partition": 0} for i in range(4)]
    dohle("produce", "d-log", "-f", "json", data="\n".join(map(json.dumps, records)).encode())
    dohle("group", "reset-offsets", "d-group", "-t", "d-log", "--to-latest")
    delete, forget = ("topic", "delete-records", "d-log"), ("group", "delete-offsets", "d-group", "-t", "d-log:0")
    for command in (*delete, "--all"), forget:
        dohle(*command, data=b"y\n", code=2)
        dohle(*command, "--dry-run", "--yes")
        assert answer(b"\n", *command) == 1
    dohle(*delete, "--before-offset", "2", "--yes", code=1)
    assert 'partition 1 of "d-log": the offset is beyond the end' in dohle.errors, dohle.errors
    dohle(*delete, "--before-time", "1700000000000000", "--yes", code=2)
    assert len(values("d-log")) == 4
    assert answer(b"y\n", *delete, "--before-time", "1700000000003") == 0 and values("d-log") == ["3"]
    assert answer(b"yes\n", *forget) == 0
    assert [row["partition"] for row in json.loads(dohle("group", "describe", "d-group", "--json"))["offsets"]] == [1]
    dohle(*forget, "--yes", code=1)
    dohle("group", "reset-offsets", "d-group", "-t", "d-log", "--shift-by", "1", code=1)
    assert "d-log-0 has no committed offset" in dohle.errors, dohle.errors


def test_offset_files():
    dohle("topic", "create", "f-log", "-p", "2")
    dohle("produce", "f-log", "-p", "1", data=b"a\nb\n")
    reset = ("group", "reset-offsets", "f-group", "--from-file", "-", "--export")
    assert dohle(*reset, data=b'\xef\xbb\xbf"f-log", 1 ,1\r\n\r\nf-log,0,9') == "f-log,0,0\nf-log,1,1\n"
    for data in (b"f-log;1;1", b"f-log\t1\t1\t\n", b"f-log,1,1,\n,,,\n", b"Topic;Partition;Offset\r'f-log';1.0;1.0\r", b"# saved\nf-log  1  1"):
        assert dohle(*reset, data=data) == "f-log,1,1\n", data
    for data in (b"f-log;1;1,000", b"f-log,1,1.000", b"f-log,1,1.2E+11", b"f-log,,1,1", b"f-log 1 1 000", b"topic,offset,partition\nf-log,1,0"):
        assert dohle(*reset, data=data, code=2) == "", data
    for data, code in ((b"", 2), (b"f-log,0", 2), (b"f-log,0,1,2", 2), (b"f-log,0,-1", 2), (b"f-log,0,0\nf-log,0,0", 2), (b"f-log,2,0", 1)):
        dohle(*reset, data=data, code=code)
    dohle("group", "describe", "f-group", code=1)


def test_quotas():
    dohle("quota", "set", "--user", "q\x1b", "--client-defaults", "request_percentage=12.5", "consumer_byte_rate=1e9")
    dohle("quota", "set", "--ip", "192.0.2.1", "connection_creation_rate=7")
    wait_for("the quotas", lambda: len(lines(dohle("quota", "list", "--json"))) == 2)
    assert dohle("quota", "list", "--client-defaults") == 'user "q\\u001b", default client-id: consumer_byte_rate=1000000000 request_percentage=12.5\n'
    assert lines(dohle("quota", "list", "--ip", "192.0.2.1", "--json")) == [{"entity": {"ip": "192.0.2.1"}, "quotas": {"connection_creation_rate": 7}}]
    dohle("quota", "set", "--user", "q", "no_such_rate=1", code=1)
    dohle("quota", "set", "--user", "q", "producer_byte_rate=1M", code=2)
    dohle("quota", "delete", "--user", "q\x1b", code=1)
    dohle("quota", "delete", "--user", "q\x1b", "--client-defaults")
    dohle("quota", "delete", "--ip", "192.0.2.1")
    wait_for("the removal", lambda: dohle("quota", "list") == "")


ALL = [test for name, test in list(globals().items()) if name.startswith("test_")]
