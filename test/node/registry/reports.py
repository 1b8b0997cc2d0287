"""Faults that users have reported in other registries. C: confluentinc/schema-registry, K: Aiven-Open/karapace, P: redpanda-data/redpanda.

The deposed writer (C#858) and the writer that is behind (C#893) are in test/cluster/registry and in the simulator."""
import json

from recorded import golden
from registry_client import (
    EAGER_COMPACTION,
    RegistryNode,
    compact,
    compact_until,
    create_topic,
    produce,
    record_schema,
    records,
    schema_record,
)

A, B, C = (record_schema("R", field) for field in "abc")


def test_another_key_spelling_stays_deleted():
    """C#2961, C#4420, K#347"""
    with RegistryNode() as node:
        create_topic(node, EAGER_COMPACTION)
        value = schema_record("old", 1, 1, A)[1]
        produce(node, [('{"subject":"old","version":1,"magic":1,"keytype":"SCHEMA"}', value),
                       ('{"keytype":"SCHEMA","subject":"old","version":1,"magic":1,"seq":1,"node":0}', value),
                       ('{"subject":"old","magic":0,"keytype":"CONFIG"}', '{"compatibilityLevel":"NONE"}')])
        node.registry.ok("DELETE", "/subjects/old/versions/1")
        node.registry.ok("DELETE", "/subjects/old?permanent=true")
        compact_until(node, '"old"')
        node.restart()
        assert node.registry.get("/subjects?deleted=true") == []
        node.registry.refused(40408, "GET", "/config/old")


def test_what_compaction_leaves():
    """K#170 and C#1056: only the soft delete. P#17091: a tombstone without its soft delete."""
    with RegistryNode() as node:
        create_topic(node)
        gone = schema_record("gone", 1, 8, B)
        produce(node, [schema_record("soft", 1, 7, A, deleted=True), gone, (gone[0], None)])
        assert node.registry.get("/schemas/ids/7")["schema"] == A
        node.registry.refused(40403, "GET", "/schemas/ids/8")
        assert node.registry.get("/subjects?deleted=true") == ["soft"]
        assert node.registry.register("new", C) == 9


def test_a_topic_that_would_lose_records_is_refused():
    """C#299"""
    for policy in ("delete", "compact,delete"):
        with RegistryNode() as node:
            create_topic(node, {"cleanup.policy": policy})
            assert "cleanup.policy" in node.registry.refused(50001, "POST", "/subjects/s/versions", {"schema": A})
            assert records(node) == [] and "cleanup.policy" in node.said()
            node.request("IncrementalAlterConfigs", 1, {"Resources": [
                {"ResourceType": 2, "ResourceName": "_schemas", "Configs": [{"Name": "cleanup.policy", "Value": "compact"}]}]})
            assert node.registry.register("s", A) == 1


def test_spellings_of_one_schema():
    with RegistryNode() as node:
        registry = node.registry
        # C#2956
        unsorted = {"schemaType": "JSON", "schema": '{"type":"object","properties":{"b":{},"a":{}}}'}
        first = registry.ok("POST", "/subjects/json/versions", unsorted)["id"]
        assert registry.ok("POST", "/subjects/json?normalize=true", unsorted)["id"] == first
        # C#3279
        calls = {call["what"]: call.get("body") for call in golden("calls.jsonl")}
        first = registry.ok("POST", "/subjects/map/versions", calls["Protobuf as text"])["id"]
        assert registry.ok("POST", "/subjects/map?normalize=true", calls["the same as a descriptor"])["id"] == first
        # P#11912, P#4970
        inner = {"type": "record", "name": "Inner", "fields": [{"name": "s", "type": "string"}]}
        wordy = {**inner, "namespace": "n", "fields": [{"name": "s", "type": {"type": "string"}}]}
        plain, redundant = (compact({"type": "record", "name": "Outer", "namespace": "n", "fields": [{"name": "i", "type": kind}]})
                            for kind in (inner, wordy))
        assert registry.register("avro", plain) == registry.register("avro", redundant)
        assert registry.get("/subjects/avro/versions") == [1]
        # P#5771
        imports = ("google/protobuf/timestamp.proto", "google/type/money.proto", "confluent/meta.proto")
        registry.register("imports", 'syntax = "proto3";' + "".join(f'import "{name}";' for name in imports) +
                          "message M { google.protobuf.Timestamp at = 1; google.type.Money price = 2; }", schemaType="PROTOBUF")
        # K#1273
        registry.refused(404, "GET", "/subjects/a/b/c")
        # C#1458, C#2927
        wider = {"schemaType": "JSON", "schema": '{"type":"object","properties":{"b":{},"a":{},"added":{"type":"string"}}}'}
        message = registry.refused(40901, "POST", "/subjects/json/versions", wider)
        assert "added" in message and "additionalProperties" in message, message


def test_another_registrys_text_is_found():
    """K#89. Karapace sorts keys, and other registries store texts that Dohle would refuse."""
    avro = {"type": "record", "name": "R", "z": 1, "a": 2, "fields": [{"name": "f", "type": "int"}]}
    json_schema = {"type": "object", "properties": {"b": {}, "a": {}}}
    with RegistryNode() as node:
        create_topic(node)
        produce(node, [schema_record("avro", 1, 1, json.dumps(avro, sort_keys=True)),
                       schema_record("json", 1, 2, json.dumps(json_schema, sort_keys=True), schemaType="JSON"),
                       schema_record("broken", 1, 3, "message {", schemaType="PROTOBUF")])
        for schema_id, (subject, body) in enumerate((("avro", {"schema": compact(avro)}),
                                                     ("json", {"schema": compact(json_schema), "schemaType": "JSON"}),
                                                     ("broken", {"schema": "message {", "schemaType": "PROTOBUF"})), 1):
            assert node.registry.ok("POST", f"/subjects/{subject}", body)["id"] == schema_id
            assert node.registry.ok("POST", f"/subjects/{subject}/versions", body)["id"] == schema_id
        assert len(records(node)) == 3


def test_the_highest_id_survives_compaction():
    """Confluent gives it out again."""
    with RegistryNode() as node:
        registry = node.registry
        create_topic(node, EAGER_COMPACTION)
        assert [registry.register("kept", A), registry.register("erased", B), registry.register(":.lab:erased", B)] == [1, 2, 1]
        registry.erase("erased")
        registry.erase(":.lab:erased")
        compact_until(node, r'\"b\"')
        node.restart()
        assert [registry.register("next", C), registry.register(":.lab:next", C)] == [3, 2]
        registry.ok("PUT", "/mode/imported", {"mode": "IMPORT"})
        registry.refused(42205, "POST", "/subjects/imported/versions", {"schema": record_schema("Other"), "id": 2})
        assert registry.register("imported", B, id=2) == 2
