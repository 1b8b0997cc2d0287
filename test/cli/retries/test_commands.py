"""Every command that contacts a cluster survives closed connections, moved leaders and coordinators, and a dead bootstrap address."""
import itertools
import json
import re
import subprocess
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import pytest
from batches import batch
from dohle import DOHLE, check_dohle, free_port, run_dohle, until
from fault_server import Server, started
from kmsg import Connection
from sasl import EXPORTED_USER

APIS = json.loads((Path(__file__).resolve().parents[3] / "schema/apis.json").read_text())
# Group membership is left to librdkafka.
SENT = ["ApiVersions", "Produce", "InitProducerId", *(api["name"] for api in APIS if api["audit"] in ("read", "change") and "broker" in api["listeners"])]
LEADER = "Produce", "Fetch", "ListOffsets", "DeleteRecords", "OffsetForLeaderEpoch", "DescribeProducers"
COORDINATOR = "DescribeGroups", "OffsetFetch", "OffsetCommit", "OffsetDelete", "DeleteGroups", "DescribeTransactions", "InitProducerId"
CONTROLLER = "CreateTopics", "DeleteTopics", "CreatePartitions", "IncrementalAlterConfigs", "CreateAcls", "AlterClientQuotas", "UnregisterBroker"
# What happens to each command's first request of an API.
FAULTS = {
    "dead_bootstrap": {},
    "closed": dict.fromkeys(SENT, "disconnect"),
    "lost_response": dict.fromkeys(SENT, "lose_response"),
    "moved": (dict.fromkeys(LEADER, "error=NOT_LEADER_OR_FOLLOWER") | dict.fromkeys(COORDINATOR, "error=NOT_COORDINATOR")
              | dict.fromkeys(CONTROLLER, "error=NOT_CONTROLLER")),
}
# A second copy could delete what another client has just created, or fence its producer.
AT_MOST_ONCE = "DeleteTopics", "DeleteGroups", "UnregisterBroker", "ElectLeaders", "WriteTxnMarkers"
UNSURE = "may or may not have been made|may never have existed"


class Row(NamedTuple):
    line: str
    output: str = ""  # A pattern for standard output and standard error.
    status: int = 0
    unsure: bool = False  # Without a response, it may fail and say that it does not know the outcome.
    data: str = '{"type":"object"}\n'


# In order: the later rows show that the earlier ones took effect once.
ROWS = [
    Row("topic create t", 'created topic "t"'),
    Row("topic alter t --partitions 2 -c retention.ms=-1", "enlarged"),
    Row("topic list", r"\nt +2 "),
    Row("config describe --topic t", r"retention.ms\W+-1"),
    Row("produce t -p 0", "2 records", data="a\nb\n"),
    Row("produce t -p 0 -f json", "1 record", data='{"value":"c","timestamp":0}\n'),
    Row("consume t", r"\Aa\nb\nc\n(?![abc]\n)"),
    Row("topic describe t", r"\n +0 .* 0 +3\n"),
    Row("group reset-offsets g -t t:0 --to-earliest"),
    Row("group reset-offsets g -t t:0 --shift-by 1"),
    Row("group describe g", "t-0 +1 +3 +2"),
    Row("group list --lag", r"g .* lag 2(, \d+ s)?\n"),
    Row("group alter g -c consumer.session.timeout.ms=50000"),
    Row("topic usage t", r"t: \d+ bytes"),
    Row("top --count 1 --interval 1", "t-0"),
    Row("backup create {folder}/archive --topic t"),
    Row("restore {folder}/archive --topic t --rename t=copy --skip groups --yes"),
    Row("consume copy", r"\Aa\nb\nc\n(?![abc]\n)"),
    Row("mirror run --from {source} --once --topic m"),
    Row("mirror status", "m"),
    Row("mirror promote --from {source} --topic m --yes"),
    Row("mirror demote --from {source} --topic m --yes --force"),
    Row("consume m", r"\Am\n(?!m\n)"),
    Row("topic delete-records t --before-offset 1 -p 0 --yes"),
    Row("topic describe t", r"\n +0 .* 1 +3\n"),
    Row("group reset-offsets g -t copy --to-earliest"),
    Row("group delete-offsets g -t t --yes"),
    Row("group delete g", "deleted", unsure=True),
    Row("topic delete copy", "deleted", unsure=True),
    Row("txn list", "open +Ongoing"),
    Row("txn describe open", "Ongoing"),
    Row("txn abort open", "aborted", unsure=True),
    Row("schema register s - --format json"),
    Row("schema check s - --format json"),
    Row("schema list", "s"),
    Row("schema show s", "object"),
    Row("schema diff s", "version", 1),
    Row("schema level s", "BACKWARD"),
    Row("schema mode s", "READWRITE"),
    Row("schema delete s --yes"),
    Row("user set ann"),
    Row("user list", "ann"),
    Row("user delete ann", "deleted", unsure=True),
    Row("user import -", "imported .*alice", data=EXPORTED_USER),
    Row("user delete alice", "deleted", unsure=True),
    Row("acl add User:ann read topic:t", "added"),
    Row("acl list", r"\A.*User:ann.*\n\Z"),
    Row("topic access t", "User:ann +. +allowed"),
    Row("user whoami", "User:ANONYMOUS"),
    Row("acl remove User:ann read topic:t", "removed", unsure=True),
    Row("quota set --user ann producer_byte_rate=9999"),
    Row("quota list", "9999"),
    Row("quota delete --user ann producer_byte_rate"),
    Row("client list", "ANONYMOUS"),
    Row("client close --user ann", "closed 0"),
    Row("apply -", "applied 4 changes", data="""{topics: {d: {records: [value: a]}}, quotas: [{user: d, producer_byte_rate: 9}],
                                                 acls: [{principal: "User:d", allow: read, topic: d}]}"""),
    Row("consume d", r"\Aa\n(?!a\n)"),
    Row("export", "User:d"),
    Row("tier check --tier file://{folder}/store"),
    Row("tier adopt --tier file://{folder}/store --yes"),
    Row("tier confirm t --yes", "no remote segment", 1),
    Row("tier delete --topic-id AAAAAAAAAAAAAAAAAAAABw --yes", "no remote segment", 1),
    Row("cluster describe", "broker 1 "),
    Row("cluster brokers", "1"),
    Row("cluster quorum", "leader"),
    Row("cluster health", "healthy"),
    Row("cluster features", "metadata.version="),
    Row("cluster set log.retention.ms=-1 --broker 1", "updated"),
    Row("cluster elect t 0", unsure=True),
    Row("repair t"),
    Row("cluster rebalance"),
    Row("cluster decommission 9", "9", 1),
    Row("cluster unregister 9", "BROKER_ID_NOT_REGISTERED", 1, unsure=True),
    Row("cluster add-controller 9 {dead}", "not an observer", 1),
    Row("cluster remove-controller 9", "not a voter", 1),
]


def open_transaction(server: Server) -> None:
    with Connection(int(server.address.rpartition(":")[2])) as connection:
        until(lambda: connection.ask("FindCoordinator", 3, {"Key": "open", "KeyType": 1})["ErrorCode"] == 0)
        request = {"TransactionalId": "open", "TransactionTimeoutMs": 900000}
        producer = until(lambda: not (reply := connection.ask("InitProducerId", 4, request))["ErrorCode"] and reply)
        records = batch(values=[b"x"], attributes=16, pid=producer["ProducerId"], producer_epoch=producer["ProducerEpoch"], sequence=0)
        write = {"TransactionalId": "open", "Acks": -1, "TimeoutMs": 60000, "TopicData": [{"Name": "x", "PartitionData": [{"Index": 0, "Records": records}]}]}
        until(lambda: connection.ask("Produce", 12, write)["Responses"][0]["PartitionResponses"][0]["ErrorCode"] == 0)


def run_row(server: Server, row: Row, fault: str, names: dict[str, object]) -> str:
    """Returns what is wrong."""
    server.control("reset")
    for api, action in FAULTS[fault].items():
        server.control(f"add api={api} {action} times=1")
    servers = f"{names['dead']},{server.address}" if fault == "dead_bootstrap" else server.address
    done = run_dohle(*row.line.format(**names).split(), "-b", servers, "--timeout", 60, input=row.data, seconds=180)
    requests = server.control("requests")["requests"]
    applied = Counter(request["api"] for request in requests if (request["rule"] is None or fault == "lost_response")
                      and (request["api"] in AT_MOST_ONCE or (request["api"] == "InitProducerId" and request["body"]["transactionalId"])))
    assert max(applied.values(), default=0) <= 1, (row.line, applied)
    if fault in ("closed", "lost_response"):
        assert any(request["rule"] for request in requests), row.line
        if row.unsure and done.returncode == 1 and re.search(UNSURE, done.stderr):
            return ""
    expected = done.returncode == row.status and re.search(row.output, done.stdout + done.stderr)
    return "" if expected else f"{fault}: {row.line}: {done.returncode}, {done.stdout[-300:]!r}, {done.stderr[-500:]!r}\n"


def run_table(fault: str, folder: Path) -> str:
    (folder / "store").mkdir(parents=True)
    options = ("--registry --topic x:1 --topic __remote_log_metadata:1 --set super.users=User:ANONYMOUS "
               "--set authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
    with started("--topic m:1") as source, started(options) as server:
        source.dohle("produce m", "m\n")
        open_transaction(server)
        names = {"folder": folder, "source": source.address, "dead": f"127.0.0.1:{free_port()}"}
        return "".join(run_row(server, row, fault, names) for row in ROWS)


def test_every_command_has_a_row() -> None:
    """`doctor` makes single attempts on purpose."""
    pages = check_dohle("man").stdout.replace("\\-", "-").split('.SS "dohle ')[1:]
    names = {page.partition('"')[0] for page in pages if "--bootstrap" in page}
    assert len(names) > 50
    assert {name for name in names if not any(f"{row.line} ".startswith(name + " ") for row in ROWS)} == {"doctor"}


def test_every_command_survives_each_fault(tmp_path: Path) -> None:
    with ThreadPoolExecutor(len(FAULTS)) as pool:
        wrong = "".join(pool.map(lambda fault: run_table(fault, tmp_path / fault), FAULTS))
    if wrong:
        pytest.fail(wrong, pytrace=False)


@pytest.mark.parametrize("line", ["acl remove User:typo read topic:t", "user delete typo", "group delete typo", "topic create t", "topic alter t --partitions 1"])
def test_a_lost_refusal_is_no_success(line: str) -> None:
    with started("--topic t:1 --set super.users=User:ANONYMOUS --set authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer") as server:
        for api in "DeleteAcls", "AlterUserScramCredentials", "DeleteGroups", "CreateTopics", "CreatePartitions":
            server.control(f"add api={api} lose_response times=1")
        assert not check_dohle(*line.split(), "-b", server.address, "--timeout", 60, status=1).stdout
        assert sum(rule["fired"] for rule in server.control("rules")["rules"]) == 1


def test_a_command_follows_a_coordinator_and_a_leader_to_another_broker() -> None:
    with started("--nodes 2 --topic t:1") as server, ThreadPoolExecutor() as pool:
        server.dohle("produce t", "a\n")
        server.dohle("group reset-offsets g -t t --to-earliest")
        other = 3 - server.control("leader t 0")["node"]
        moves = {server.control(f"add api={api} delay_ms=600000 times=1")["id"]: move
                 for api, move in (("OffsetFetch", "move-coordinator group=g"), ("ListOffsets", f"leader t 0 {other}"))}
        described = pool.submit(server.dohle, "group describe g")
        for rule, move in moves.items():
            until(lambda rule=rule: described.done() or server.control(f"rule {rule}")["fired"])
            server.control(move)
            server.control(f"remove {rule}")
        assert re.search("t-0 +0 +1 +1", described.result())
        assert {request["node"] for request in server.control("requests api=OffsetFetch")["requests"]} == {1, 2}


@pytest.mark.parametrize(("options", "idempotent"), [
    ("", True), ("-X max.in.flight.requests.per.connection=1", True), ("-X max.in.flight=6", False),
    ("-X topic.queuing.strategy=lifo", False), ("-X topic.queuing.strategy=fifo", True), ("-X topic.acks=1", False),
    ("--acks 1", False), ("-X retries=0", False), ("-X enable.idempotence=false", False)])
def test_produce_is_idempotent_unless_a_setting_conflicts(options: str, idempotent: bool) -> None:
    with started("--topic t:1") as server:
        if idempotent:
            server.control("add api=Produce lose_response times=1")
        server.dohle(f"produce t {options}", "a\n")
        until(lambda: server.dohle("consume t"))
        assert server.dohle("consume t") == "a\n"
        assert bool(server.control("requests api=InitProducerId")["requests"]) == idempotent


def most_requests_in_flight(debug_log: str) -> int:
    events = re.findall(r"(Sent) ProduceRequest|Received ProduceResponse", debug_log)
    return max(itertools.accumulate(1 if sent else -1 for sent in events), default=0)


def test_produce_writes_to_all_partitions_in_one_round_trip(tmp_path: Path) -> None:
    """No response comes until the rule is removed."""
    lines, log = tmp_path / "lines", tmp_path / "log"
    lines.write_text("".join(f"{n}:value\n" for n in range(20000)))
    with started("--topic t:1000") as server, log.open("w") as errors:
        rule = server.control("add api=Produce delay_ms=3600000")["id"]
        command = [DOHLE, "produce", "t", lines, "-K:", "-b", server.address, "--timeout", "600", "-Xdebug=protocol",
                   "-Xlinger.ms=60000", "-Xsocket.timeout.ms=300000"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=errors, text=True) as producer:
            try:
                until(lambda: most_requests_in_flight(log.read_text()) >= 1000)
            finally:
                server.control(f"remove {rule}")
            assert producer.communicate()[0].startswith("20,000 records")
    assert most_requests_in_flight(log.read_text()) == log.read_text().count("Sent ProduceRequest") == 1000
    assert "Sent InitProducerIdRequest" in log.read_text()


@pytest.mark.parametrize(("option", "limit"), [("-p0", 5), ("-Xmax.in.flight=2", 2)])
def test_produce_keeps_the_in_flight_limits_of_a_partition_and_of_the_user(option: str, limit: int) -> None:
    with started("--topic t:20") as server:
        server.control("add api=Produce delay_ms=200 times=1")
        done = check_dohle("produce", "t", "-K:", option, "-Xdebug=protocol", "-Xbatch.num.messages=1", "-b", server.address, "--timeout", 60,
                           input="".join(f"{n}:value\n" for n in range(100)))
        assert 1 <= most_requests_in_flight(done.stderr) <= limit


# Only librdkafka retries this error. So the server expects no retry, and stores the next batch, as Kafka 4.4 does after any error (KAFKA-15591).
UNEXPECTED_RETRY = "BROKER_NOT_AVAILABLE"


def test_no_batch_overtakes_a_refused_first_one() -> None:
    with started("--topic t:1") as server:
        for _ in range(2):  # Also when the partition has the records of another producer.
            server.control("add api=Produce error=NOT_LEADER_OR_FOLLOWER delay_ms=300 times=1")
            server.dohle("produce t -Xbatch.num.messages=1 -Xenable.idempotence=true", "a\nb\n")
        assert server.dohle("consume t") == "a\nb\n" * 2


def test_produce_does_not_count_a_refused_first_batch_as_stored() -> None:
    """On a slow machine, the refusal may come before the second batch is sent. Then the retry succeeds."""
    def overtaken() -> bool:
        with started("--topic t:1") as server:
            server.control(f"add api=Produce error={UNEXPECTED_RETRY} delay_ms=300 times=1")
            done = run_dohle("produce", "t", "-Xbatch.num.messages=1", "-Xenable.idempotence=true", "-b", server.address, "--timeout", 60, input="a\nb\n")
            assert (done.returncode, server.dohle("consume t")) in ((0, "a\nb\n"), (1, "b\n"))
            return 'partition 0 of "t"' in done.stderr and "first batch failed" in done.stderr

    until(overtaken)


def test_plain_produce_sends_refused_first_batches_again() -> None:
    """The small queue is full when the refusals arrive."""
    lines = ["a:", ":b", *(f"{n}:{n}" for n in range(20))]

    def overtaken() -> bool:
        with started("--topic t:1") as server:
            server.control(f"add api=Produce error={UNEXPECTED_RETRY} delay_ms=100 times=2")
            done = check_dohle("produce", "t", "-K:", "-Hh=1", "-Xbatch.num.messages=1", "-Xqueue.buffering.max.messages=5", "-b", server.address,
                               "--timeout", 60, input="\n".join(lines))
            assert done.stdout.startswith("22 records")
            assert sorted(server.dohle(r"consume t --print %k:%v,%h\n").split()) == sorted(f"{line},h=1" for line in lines)
            return "out of order" in done.stderr

    until(overtaken)


def test_one_request_in_flight_keeps_a_refused_first_batch_in_order() -> None:
    with started("--topic t:1") as server:
        server.control(f"add api=Produce error={UNEXPECTED_RETRY} delay_ms=100 times=1")
        server.dohle("produce t -Xbatch.num.messages=1 -Xmax.in.flight=1", "a\nb\n")
        assert server.dohle("consume t") == "a\nb\n"


@pytest.mark.parametrize("fault", ["lose_response", "error=NOT_LEADER_OR_FOLLOWER", "error=REQUEST_TIMED_OUT apply"])
@pytest.mark.parametrize("batch_records", [1, 7])
def test_produce_to_many_partitions_stores_each_record_once_and_in_order(fault: str, batch_records: int) -> None:
    with started("--topic t:50") as server:
        rules = [server.control(f"add api=Produce {fault} topic=t partition={partition} skip={skip} times=1")["id"]
                 for partition, skip in ((3, 0 if fault == "lose_response" else 1), (20, 1), (40, 2))]
        server.dohle(f"produce t -K: -Xbatch.num.messages={batch_records}", "".join(f"{n}:{n}\n" for n in range(2000)))
        assert all(server.control(f"rule {rule}")["fired"] for rule in rules)
        stored = [tuple(map(int, line.split(","))) for line in server.dohle(r"consume t --print %p,%v\n").split()]
        assert sorted(value for _, value in stored) == list(range(2000))
        assert sorted(stored, key=lambda record: record[0]) == sorted(stored)


def test_only_plain_produce_continues_without_a_producer_id() -> None:
    with started("--topic t:1") as server:
        server.control("add api=InitProducerId error=CLUSTER_AUTHORIZATION_FAILED")
        command = "produce", "t", "-b", server.address, "--timeout", 60
        assert "no producer id (CLUSTER_AUTHORIZATION_FAILED)" in check_dohle(*command, input="a\n").stderr
        check_dohle(*command, "-X", "enable.idempotence=true", input="b\n", status=1)
        check_dohle(*command, "-f", "json", input='{"value":"c"}\n', status=1)
        assert server.dohle("consume t") == "a\n"


@pytest.mark.parametrize("action", ["error=COORDINATOR_LOAD_IN_PROGRESS", "delay_ms=600000"])
def test_produce_stops_waiting_for_a_producer_id(action: str) -> None:
    """The short timeout may end a run early on a slow machine, so any run may be the one that succeeds."""
    with started("--topic t:1") as server:
        server.control(f"add api=InitProducerId {action}")
        done = until(lambda: (run := run_dohle("produce", "t", "-b", server.address, "--timeout", 2, input="a\n")).returncode == 0 and run)
        assert "can store a record twice" in done.stderr


@pytest.mark.parametrize("error", ["REQUEST_TIMED_OUT", "NOT_CONTROLLER"])
def test_a_change_that_was_made_despite_an_error_is_a_success(error: str) -> None:
    with started("") as server:
        for api, line in ("CreateTopics", "create t"), ("CreatePartitions", "alter t --partitions 2"), ("DeleteTopics", "delete t"):
            server.control(f"add api={api} error={error} apply times=1")
            assert "the cluster shows the change" in check_dohle("topic", *line.split(), "-b", server.address, "--timeout", 60).stderr


def test_an_error_that_may_hide_a_change_says_so() -> None:
    with started("--topic t:1") as server:
        server.dohle("group reset-offsets g -t t --to-earliest")
        server.control("add api=DeleteGroups error=NOT_COORDINATOR apply times=1")
        server.control("add api=CreateTopics error=REQUEST_TIMED_OUT")
        for line in "group delete g", "topic create u":
            assert re.search(UNSURE, check_dohle(*line.split(), "-b", server.address, "--timeout", 60, status=1).stderr)


def test_access_is_not_guessed_without_the_brokers_settings() -> None:
    with started("--topic t:1 --set authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer --set super.users=User:ANONYMOUS") as server:
        server.control("add api=DescribeConfigs disconnect")
        options = "-b", server.address, "--timeout", 2
        assert check_dohle("topic", "access", "t", *options, status=1).stdout == ""
        assert "could not check" in check_dohle("acl", "add", "Group:g", "read", "topic:t", "--deny", "--dry-run", *options).stderr


def test_features_are_read_again_after_a_lost_response() -> None:
    with started("") as server:
        rule = server.control("add api=ApiVersions lose_response skip=1 times=1")["id"]
        assert "metadata.version=" in server.dohle("cluster features")
        assert server.control(f"rule {rule}")["fired"] == 1


def test_surveys_ask_all_brokers_before_any_responds() -> None:
    surveys = [("cluster health", "api=DescribeLogDirs"), ("cluster health", "api=DescribeLogDirs skip=2"), ("repair", "api=DescribeLogDirs"),
               ("cluster rebalance --dry-run", "api=DescribeLogDirs"), ("cluster rebalance -t t -r 2", "api=DescribeLogDirs topic=t")]
    with started("--nodes 2 --set default.replication.factor=1 --topic t:1") as server:
        for number, (line, matcher) in enumerate(surveys):
            rules = [server.control(f"add {matcher} client=c{number} node={node} delay_ms=3600000")["id"] for node in (1, 2)]
            with subprocess.Popen([DOHLE, *line.split(), "-b", server.address, "--timeout", "3600", "-X", f"client.id=c{number}"],
                                  stdout=subprocess.DEVNULL) as command:
                try:
                    until(lambda rules=rules: all(server.control(f"rule {rule}")["fired"] for rule in rules), lambda line=line: line)
                finally:
                    command.kill()


def test_surveys_name_a_broker_that_does_not_respond() -> None:
    """The short timeout may end a run before its survey on a slow machine."""
    with started("--topic t:1") as server:
        server.control("add api=DescribeLogDirs delay_ms=3600000")
        options = "-b", server.address, "--timeout", 1
        until(lambda: "t-0 is offline: its leader does not respond" in run_dohle("repair", *options).stdout)
        until(lambda: "warning: DescribeLogDirs: broker 1 " in run_dohle("cluster", "rebalance", "--dry-run", *options).stderr)
