"""Payload validation: costly checks, schemas that cannot be enforced, and Protobuf's message indexes."""
import contextlib
import json
import select
import urllib.request

import batches
import config_client
import kmsg
from dohle import check_dohle
from nodes import wait_for
from registry_client import RegistryNode, compact
from validated import PAYLOAD, VALUES, call, framed, refusals, strategy
from validation import create

CHECKED = {VALUES: "true", PAYLOAD: "true"}


def test_everyday_patterns_are_enforced_in_large_batches():
    cases = [(r"^\S+$", "https://shop.example/" + "a" * 60, "a b"), (r"^[ -~]{1,200}$", "x" * 200, "x" * 201),
             (r"^\S+@\S+\.\S+$", "ada@shop.example", "ada@shop"), (r"^[\p{L} ]{1,30}$", "Žofie Černá", "R2"), (r"^.{1,500}$", "ä" * 100, "")]
    with RegistryNode(http=True) as node:
        for number, (pattern, good, bad) in enumerate(cases):
            create(node, f"t{number}", CHECKED)
            schema_id = node.registry.register(f"t{number}-value", compact({"pattern": pattern}), schemaType="JSON")
            valid, invalid = (framed(schema_id, compact(text).encode()) for text in (good, bad))
            assert not refusals(node, f"t{number}", *[valid] * 2000, compress="gzip"), pattern
            assert list(refusals(node, f"t{number}", valid, invalid, invalid)) == [1, 2], pattern
        assert refusals(node, "t0", b"text")
        with urllib.request.urlopen(f"http://{node.http}/metrics") as page:
            counts = [line.split()[1] for line in page.read().decode().splitlines() if line.startswith('dohle_topic_schema_refusals_total{topic="t')]
        assert counts == ["2", "1", "1", "1", "1"] and "payload validation" not in node.said(), counts
        assert node.stop() == 0


def test_costly_checks_delay_no_other_topic():
    """Each batch of the topic "costly" would take many minutes."""
    with RegistryNode({"dohle.shards": "1"}) as node, contextlib.ExitStack() as stack:
        for topic in ("costly", "other"):
            create(node, topic, CHECKED)
            schema_id = node.registry.register(f"{topic}-value", '{"type":"array","items":"null"}')
        heavy = framed(schema_id, batches.varint(3_200_000) + b"\0")
        request = call("costly", [heavy] * 30000, compress="gzip")
        with contextlib.closing(stack):
            producers = [stack.enter_context(kmsg.Connection(node.port)) for _ in range(6)]
            for producer in producers:
                producer.send(*request)
            for _ in range(2):
                assert not refusals(node, "other", framed(schema_id, b"\0")) and not refusals(node, "other", heavy)
            assert not select.select([producer.socket for producer in producers], [], [], 0)[0]
        assert node.stop() == 0


def test_schemas_that_cannot_be_enforced_are_reported():
    with RegistryNode() as node:
        def register(subject, schema, **more):
            return node.registry.register(subject, compact(schema), schemaType="JSON", **more)

        def reported(topic, version, subject, problem):
            start = f'topic {topic}: payload validation skips a part of version {version} of the subject "{subject}"'
            wait_for(start, lambda: node.registry.get("/subjects") and any(start in line and problem in line for line in node.said().splitlines()))

        node.registry.ok("PUT", "/config", {"compatibility": "NONE"})
        register("t-value", {"properties": {"pattern": {"const": {"pattern": "(?=a)"}}, "name": {"pattern": "^(?!root)"}}})
        create(node, "t", {VALUES: "true"})
        config_client.alter(node, config_client.TOPIC, "t", {PAYLOAD: "true"})
        reported("t", 1, "t-value", "#/properties/name/pattern: RE2 does not support the pattern ^(?!root)")
        register("part", {"patternProperties": {"(?<=a)b": False}})
        register("t-value", {"$ref": "part.json"}, references=[{"name": "part.json", "subject": "part", "version": 1}])
        reported("t", 2, "t-value", "part.json")
        create(node, "named", CHECKED | strategy("TopicRecordName"))
        register("named-A", {"title": "A", "items": {"$ref": "http://json-schema.org/draft-07/schema#"}})
        register("named-B", {"title": "B", "multipleOf": 10**19 + 1})
        reported("named", 1, "named-A", "not among the schema's references")
        reported("named", 1, "named-B", "18 digits")
        corrected = register("t-value", {"not": {"pattern": "^root"}})
        assert refusals(node, "t", framed(corrected, b'"root"')) and node.stop() == 0
        assert "version 3" not in node.said() and node.said().count('"named-A"') == 1


def test_nested_messages_beside_maps_keep_their_type():
    entry = "message {}Entry {{ option map_entry = true; string key = 1; int32 value = 2; }}"
    schema = f"""syntax = "proto3"; message Order {{ repeated TagsEntry tags = 1; repeated NotesEntry notes = 2;
        {entry.format("Tags")} message Line {{ string sku = 1; }} {entry.format("Notes")} message Parcel {{ double kg = 1; }} }}"""
    line, parcel = (b"\x0a\3tea", {"sku": "tea"}), (b"\x09\0\0\0\0\0\0\xf8\x3f", {"kg": 1.5})
    records = [(0, *line), (1, *parcel), (1, *line), (3, *parcel)]  # Without the entries, and with them.
    with RegistryNode() as node:
        for topic in ("false", "true"):
            create(node, topic, CHECKED)
            schema_id = node.registry.ok("POST", f"/subjects/{topic}-value/versions?normalize={topic}", {"schema": schema, "schemaType": "PROTOBUF"})["id"]
            assert not refusals(node, topic, *(framed(schema_id, bytes([4, 0, 2 * index]) + payload) for index, payload, _ in records))
            wrong = (b"\4\0\0" + parcel[0], b"\4\0\6" + line[0], b"\4\0\x08")
            assert list(refusals(node, topic, *(framed(schema_id, data) for data in wrong))) == [0, 1, 2]
            done = check_dohle("consume", topic, "--decode", "-b", node.address)
            assert list(map(json.loads, done.stdout.splitlines())) == [value for _, _, value in records] and "may also" not in done.stderr, done
        assert not refusals(node, "true", framed(schema_id, b"\4\0\2"))
        assert "it may also be a Order.Line" in check_dohle("consume", "true", "--decode", "-b", node.address).stderr
