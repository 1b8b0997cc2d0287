"""The broker refuses records that have no schema id of their subject, or that do not decode."""
import json
import uuid

import batches
import config_client
import kmsg
import manual
import topic_calls
from config_client import TOPIC
from dohle import run_dohle
from nodes import wait_for
from registry_client import RegistryNode, compact, create_topic, produce, record_schema, schema_record
from validated import INVALID_RECORD, KEYS, PAYLOAD, VALUES, batch, call, framed, refusals, results, strategy

A, B = record_schema("shop.A", "a"), record_schema("shop.B", "b")
PROTO = 'syntax = "proto3"; package shop; message P { string s = 1; } message Q { map<int32, P> m = 1; message R { int32 i = 1; } }'
INVALID_CONFIG = 40


def create(node, topic, configs, partitions=1):
    assert not topic_calls.errors_of(node.request(*topic_calls.create(topic, partitions, configs)))
    wait_for("the leaders", lambda: not topic_calls.errors_of(node.request(*topic_calls.list_offsets(topic, range(partitions), -1))))


def by_guid(node, schema_id):
    return b"\1" + uuid.UUID(node.registry.get(f"/schemas/ids/{schema_id}")["guid"]).bytes


def in_header(source, value=b"\2"):
    return {"value": value, "headers": [(b"other", None), (b"__value_schema_id", source)]}


def test_validation_of_ids():
    with RegistryNode({"dohle.legacy.protocols": "true"}) as node:
        registry = node.registry
        create(node, "t", {VALUES: "true"})
        assert refusals(node, "t", framed(1)) == {0: "the value's schema id 1 is not registered under the subject 't-value'"}
        own, foreign = registry.register("t-value", A), registry.register("other-value", B)
        good = [framed(own), None, in_header(by_guid(node, own)), in_header(framed(own), b""), by_guid(node, own), in_header(None, framed(own))]
        bad = [b"text", b"", b"\0\0\0\0", framed(foreign), framed(-1), in_header(by_guid(node, foreign), framed(own)), in_header(b"", framed(own))]
        for compress in (None, "gzip", None):  # The first time, no id is cached.
            assert not refusals(node, "t", *good, compress=compress)
            reasons = refusals(node, "t", *good, *bad, framed(own), compress=compress)
            assert list(reasons) == list(range(len(good), len(good) + len(bad))), reasons
        for record in bad:
            assert list(refusals(node, "t", framed(own), record)) == [1], record
        assert "has no schema id" in reasons[6] and "header __value_schema_id" in reasons[12]
        assert "refused a batch of client" in node.said()
        assert topic_calls.values_of(node.request(*topic_calls.list_offsets("t", [0], -1)), "Offset") == [3 * len(good)]
        for value, error in ((framed(own), 0), (b"text", INVALID_RECORD)):
            assert results(node.request(*topic_calls.produce("t", {0: batches.message(value)}, version=2)))[0]["ErrorCode"] == error

        create(node, "other", {VALUES: "true", "compression.type": "lz4"})
        assert refusals(node, "other", framed(own)) and not refusals(node, "other", framed(foreign), compress="zstd")
        config_client.alter(node, TOPIC, "t", {KEYS: "true"})
        wait_for("the config", lambda: refusals(node, "t", {"key": framed(own), "value": None}))
        key = registry.register("t-key", '"string"')
        assert list(refusals(node, "t", {"key": framed(key), "value": None}, framed(own), {"key": framed(key), "value": framed(key)},
                             {"key": b"k", "value": None, "headers": [(b"__key_schema_id", framed(key))]})) == [2]

        registry.ok("DELETE", "/subjects/t-value")
        assert not refusals(node, "t", framed(own)) and not refusals(node, "t", framed(own))
        registry.ok("DELETE", "/subjects/t-value?permanent=true")
        registry.get("/subjects")
        assert refusals(node, "t", framed(own))
        registry.ok("PUT", "/config/t-value", {"alias": "other-value"})
        assert not refusals(node, "t", framed(foreign))
        lab = registry.register(":.lab:t-value", A)
        assert lab != foreign and refusals(node, "t", framed(lab))
        config_client.alter(node, TOPIC, "t", {"confluent.schema.validation.context.name": ".lab"})
        wait_for("the context", lambda: not refusals(node, "t", framed(lab), in_header(by_guid(node, f"{lab}?subject=:.lab:"))))
        assert "':.lab:t-value'" in refusals(node, "t", framed(foreign))[0]
        config_client.alter(node, TOPIC, "t", {VALUES: None})
        wait_for("the deletion of the config", lambda: not refusals(node, "t", b"text"))
        assert {name for name in config_client.describe(node, TOPIC, "t") if "validation" in name} == {KEYS, "confluent.schema.validation.context.name"}
        assert node.stop() == 0


def test_validation_with_record_names():
    with RegistryNode() as node:
        register = node.registry.register
        for topic, name, prefix in (("any", "RecordName", ""), ("own", "TopicRecordName", "own-")):
            create(node, topic, {VALUES: "true", **strategy(name)})
            avro, titled = register(prefix + "shop.A", A), register(prefix + "Titled", '{"title":"Titled"}', schemaType="JSON")
            proto = register(prefix + "shop.P", PROTO, schemaType="PROTOBUF")
            assert register(prefix + "shop.Q.R", PROTO, schemaType="PROTOBUF") == proto
            misplaced, nameless = register(f"{topic}-value", B), register(prefix + "int", '"int"')
            # Some serializers count the map field as Q's first nested message.
            good = [framed(avro), framed(titled), framed(proto, b"\0"), framed(proto, b"\4\2\0"), framed(proto, b"\4\2\2"),
                    in_header(by_guid(node, proto) + b"\0")]
            for _ in range(2):
                assert not refusals(node, topic, *good)
                for record, reason in ((framed(misplaced), f"the subject '{prefix}shop.B'"), (framed(proto, b"\2\2"), f"the subject '{prefix}shop.Q'"),
                                       (framed(nameless), "not an Avro record"), (framed(proto), "message indexes"),
                                       (framed(proto, b"\2\4"), "select no message"), (framed(999), "not registered")):
                    assert reason in refusals(node, topic, *good, record)[len(good)]
        assert config_client.try_alter(node, TOPIC, "any", strategy("Custom")) == INVALID_CONFIG
        assert node.stop() == 0


def test_validation_of_payloads():
    with RegistryNode({"dohle.memory.max": str(256 << 20), "dohle.produce.validation": "header"}) as node:
        registry = node.registry
        create_topic(node)
        produce(node, [schema_record("t-value", 1, 1, 'edition = "2023"; message M {}', schemaType="PROTOBUF")])
        registry.ok("PUT", "/config", {"compatibility": "NONE"})
        create(node, "t", {VALUES: "true", PAYLOAD: "true"})
        registry.register("part", A)
        avro = registry.register("t-value", compact({"type": "record", "name": "Whole", "fields": [{"name": "part", "type": "shop.A"}]}),
                                 references=[{"name": "shop.A", "subject": "part", "version": 1}])
        proto = registry.register("t-value", PROTO, schemaType="PROTOBUF")
        closed = registry.register("t-value", '{"properties":{"n":{"minimum":1}},"additionalProperties":false}', schemaType="JSON")
        nulls = registry.register("t-value", '{"type":"array","items":"null"}')
        good = [framed(avro, b"\2"), in_header(by_guid(node, avro)), framed(proto, b"\0\x0a\1x"), in_header(framed(proto, b"\0"), b""),
                framed(proto, b"\4\2\2\x08\1"), framed(closed, b'{"n":1}'), None]
        assert not refusals(node, "t", *good) and not refusals(node, "t", *good, compress="gzip")
        assert list(refusals(node, "t", framed(avro), framed(proto, b"\0\x08\1"), framed(closed, b'{"n":0}'), framed(closed, b'{"\\u001b":0}')).values()) == [
            f"the value's schema id {avro} does not match the payload: field part.a: the data is truncated or corrupt",
            f"the value's schema id {proto} does not match the payload: field s: its wire type is not that of its type",
            f"the value's schema id {closed} does not match the payload: n: the value violates \"minimum\": 1",
            f"the value's schema id {closed} does not match the payload: ?: the schema allows no value here"]
        assert "cannot parse" in refusals(node, "t", framed(1, b"\0"))[0]
        truncated = batches.batch([batches.record(good[0])[:-1]])
        assert results(node.request(*topic_calls.produce("t", {0: truncated})))[0]["ErrorCode"] == INVALID_RECORD

        # The first takes more steps than the short lane allows, and the others reach a limit.
        assert not refusals(node, "t", framed(nulls, batches.varint(4_000_000) + b"\0"))
        assert "too many steps" in refusals(node, "t", framed(nulls, batches.varint(1 << 60) + b"\0"))[0]
        assert "too large to check" in refusals(node, "t", framed(closed, b"[" + b"0," * 500_000 + b"0]"), compress="gzip")[0]
        assert "after decompression" in refusals(node, "t", good[0], framed(avro, bytes(17 << 20)), compress="gzip")[1]
        assert 1 < len(refusals(node, "t", *[b"text"] * 1000, compress="gzip")) <= 100
        assert not refusals(node, "t", *good)
        assert node.stop() == 0


def test_validation_keeps_the_order_of_a_producer():
    """On each shard, batches for the event loop alternate with batches for a worker and with ids that need a sync."""
    partitions = range(8)
    with RegistryNode({"dohle.shards": "8", "transaction.state.log.num.partitions": "1"}) as node, kmsg.Connection(node.port) as connection:
        create(node, "t", {VALUES: "true"}, len(partitions))
        ids = [node.registry.register("t-value", record_schema("R", f"f{i}")) for i in range(6)]
        producer = connection.ask("InitProducerId", 4, {"TransactionalId": None, "ProducerId": -1, "ProducerEpoch": -1})["ProducerId"]
        sent = [ids[i // 2 if i % 2 else 0] for i in range(12)]
        for sequence, schema_id in enumerate(sent):
            if sequence % 4 == 0:
                connection.send(*topic_calls.produce("t", dict.fromkeys(partitions, batch([framed(999)]))))
            connection.send(*topic_calls.produce("t", dict.fromkeys(partitions, batch([framed(schema_id)], pid=producer, producer_epoch=0, sequence=sequence))))
        for sequence in range(len(sent)):
            if sequence % 4 == 0:
                assert topic_calls.values_of(connection.receive(), "ErrorCode") == [INVALID_RECORD] * len(partitions)
            assert topic_calls.values_of(connection.receive(), "BaseOffset") == [sequence] * len(partitions)

        create(node, "txn", {VALUES: "true", PAYLOAD: "true"})
        value = framed(node.registry.register("txn-value", A), b"\2")
        transaction = ["-P", "-t", "txn", "-z", "snappy", "-X", "transactional.id=x", "-X", "retry.backoff.ms=10"]
        node.kcat(*transaction, data=value + b"\n")
        node.kcat(*transaction, data=value + b"\ntext\n", check=False)
        node.kcat(*transaction, data=value + b"\n")
        assert node.kcat("-C", "-t", "txn", "-e", "-q", "-X", "fetch.wait.max.ms=5") == (value + b"\n") * 2

        for _ in range(20):
            connection.send(*call("t", [framed(999)]))
        assert node.stop() == 0


def test_validation_without_a_registry():
    with RegistryNode() as node:
        create(node, "t", {VALUES: "true"})
        create(node, "idle", {PAYLOAD: "true"})
        wait_for("the warning", lambda: f"topic idle: {PAYLOAD}: accepted but ignored: also set" in node.said())
        assert refusals(node, "t", b"text") and not refusals(node, "idle", b"text") and f"topic t: {VALUES}" not in node.said()
        node.settings["dohle.registry.listener"] = None
        node.restart()
        assert not refusals(node, "t", b"text")
        assert f"topic t: {VALUES}: accepted but ignored: this node has no schema registry" in node.said()
        (result,) = node.request(*topic_calls.create("new", 1, {VALUES: "true"}))["Topics"]
        assert result["ErrorCode"] == INVALID_CONFIG and "dohle.registry.listener" in result["ErrorMessage"]
        config_client.alter(node, TOPIC, "t", {VALUES: "true", "retention.ms": 1000000})
        config_client.alter(node, TOPIC, "t", {VALUES: None})


def test_validation_as_in_the_manual():
    with RegistryNode() as node:
        manual.check_output(manual.commands("docs/registry.md"), node.address)
        assert json.loads(run_dohle("consume", "orders", "--decode", "--count", "1", "-b", node.address).stdout)["item"] == "tea"
