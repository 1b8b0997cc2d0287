"""First records are written exactly once."""
from concurrent.futures import ThreadPoolExecutor

import pytest
from applying import HERE, NOTHING, apply, lines, numbered, values
from dohle import check_dohle, until
from fault_server import started
from kmsg import Connection

FILE, NUMBERS = numbered("t")


def interrupt(server, written):
    """The rule stays, because the server may read a request after the command has exited."""
    server.control(f"add api=Produce topic=t client=interrupted skip={written} error=TOPIC_AUTHORIZATION_FAILED")
    assert "again" in apply(server, FILE, "-X", "client.id=interrupted", status=1).stderr
    assert len({record["partition"] for record in lines(server, "consume", "t")}) == written


def test_keys_values_and_headers(server):
    apply(server, HERE / "shop.yaml")
    records = {record["key"]: record for record in lines(server, "consume", "shop.prices")}
    assert {key: record["value"] for key, record in records.items()} == {"tea": '{"cents":250,"code":"007"}', "coffee": "café", "milk": "1.50", "water": None}
    assert records["tea"]["headers"] == [{"name": "source", "value": "file"}]
    assert "retention.ms" in apply(server, "topics: {t: {partitions: 2, records: {value: !!binary /wA=, timestamp: 5, partition: 1}}}").stderr
    [record] = lines(server, "consume", "t")
    assert (record["valueBase64"], record["timestamp"], record["partition"]) == ("/wA=", 5, 1)


@pytest.mark.parametrize("written", range(4))
def test_an_interrupted_apply_is_completed(server, written):
    interrupt(server, written)
    if written:
        server.dohle("produce t -p 0", "later\n")
    apply(server, FILE)
    assert values(server, "t") == NUMBERS + ["later"] * bool(written)


def test_an_offline_partition_names_the_way_to_apply_the_rest(server):
    apply(server, FILE)
    server.control("add api=ListOffsets error=LEADER_NOT_AVAILABLE")
    assert "--skip records" in check_dohle("apply", "-", "-b", server.address, "--timeout", 3, input=FILE, status=1).stderr
    assert apply(server, FILE, "--skip", "records").stdout == NOTHING


def test_refused_records_name_the_way_to_apply_the_later_changes(server):
    file = "topics: {t: {records: [{value: v}]}}\nquotas: [{user: alice, producer_byte_rate: 1000}]"
    server.control("add api=Produce error=TOPIC_AUTHORIZATION_FAILED")
    assert "--skip KIND" in apply(server, file, status=1).stderr
    assert "alice" not in server.dohle("quota list")
    apply(server, file, "--skip", "records")
    assert "alice" in server.dohle("quota list")


def test_it_is_completed_after_the_producer_id_has_expired():
    with started("--set producer.id.expiration.ms=1 --set producer.id.expiration.check.interval.ms=10") as server:
        interrupt(server, 2)
        with Connection(int(server.address.rpartition(":")[2])) as connection:
            request = {"Topics": [{"Name": "t", "PartitionIndexes": [0]}]}
            until(lambda: not connection.ask("DescribeProducers", 0, request)["Topics"][0]["Partitions"][0]["ActiveProducers"])
        apply(server, FILE)
        assert values(server, "t") == NUMBERS


def test_several_processes_that_all_found_the_topic_empty():
    with started("--nodes 3") as server, ThreadPoolExecutor(4) as pool:
        rule = server.control("add api=Produce topic=t delay_ms=60000")["id"]
        runs = [pool.submit(apply, server, numbered("t", replicas=3)[0]) for _ in range(4)]
        until(lambda: any(run.done() for run in runs) or server.control(f"rule {rule}")["fired"] >= 4)
        server.control(f"remove {rule}")
        assert all("count=20" in run.result().stdout for run in runs)
        assert values(server, "t") == NUMBERS


def test_they_do_not_return_after_growth_or_deletion(server):
    apply(server, FILE)
    larger = numbered("t", 9)[0]
    apply(server, larger)
    assert values(server, "t") == NUMBERS
    server.dohle("topic delete-records t --all --yes")
    assert apply(server, larger).stdout.endswith(NOTHING) and values(server, "t") == []


def test_a_topic_in_use_gets_none(server):
    server.dohle("topic create t -p 4")
    server.dohle("produce t -p 0", "own\n")
    assert "keep   records t" in apply(server, FILE).stdout
    assert values(server, "t") == ["own"]


def test_edited_records_are_noted(server):
    apply(server, "topics: {t: {records: [value: a]}}")
    assert "keep   records t" in apply(server, "topics: {t: {records: [value: b]}}", "--check").stdout
    server.control("add api=DescribeProducers error=TOPIC_AUTHORIZATION_FAILED")
    assert apply(server, "topics: {t: {records: [value: a]}}").stdout.endswith(NOTHING)


def test_a_subject_that_is_registered_but_not_declared(server):
    apply(server, "schemas: {t-value: {type: avro, schema: {type: long}}}")
    warnings = apply(server, FILE, "--dry-run").stderr
    assert '"t-value"' in warnings and "t-key" not in warnings


@pytest.mark.parametrize("record", ["{key: tea, value: a}", "{value: a, partition: 5}"])
def test_a_topic_grows_although_its_first_record_belongs_in_a_new_partition(server, record):
    apply(server, "topics: {t: {records: [{key: tea, value: a}]}}")
    assert "applied 1 change" in apply(server, f"topics: {{t: {{partitions: 6, records: [{record}]}}}}").stdout
    assert values(server, "t") == ["a"]
