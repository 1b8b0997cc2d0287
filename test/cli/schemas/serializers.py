"""What confluent-kafka's serializers write, `consume` reads; what `produce` writes, its deserializers read."""
import base64
import importlib
import json
import pkgutil
import sys
from decimal import Decimal
from pathlib import Path

import google.type
import jsonschema
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory, struct_pb2, text_format, timestamp_pb2, wrappers_pb2

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "lib"))
import broker_verdicts
import properties
from dohle import Node, Suite
from schema_commands import Commands
from schema_registry import Registry

GENERATED_SCHEMAS = int(sys.argv[1]) if sys.argv[1:] else 8
BY_TOPIC = {"subject.name.strategy.type": "TOPIC"}


def context(name, field=MessageField.VALUE):
    return SerializationContext(name, field)


def both_ways(name, serializer, deserializer, values, *options):
    """Returns the lines that `consume` prints for the values, after `produce` has turned them into the same values."""
    written = [serializer(value, context(name)) for value in values]
    lines, copy = dohle.run("consume", dohle.topic(*written), *USE)[0], dohle.topic()
    dohle.run("produce", copy, *USE, "--value-schema", f"{name}-value", *options, data=lines)
    stored = dohle.stored(copy)
    assert [deserializer(data, context(name)) for data in stored] == values
    assert stored == written
    return lines.splitlines()


def test_avro():
    registry.add("address", json.dumps({"type": "record", "name": "geo.Address", "fields": [{"name": "city", "type": "string"}]}))
    decimal = {"logicalType": "decimal", "precision": 30, "scale": 2}
    types = {
        "flag": "boolean", "small": "int", "big": "long", "ratio": "float", "exact": "double", "raw": "bytes", "home": "geo.Address",
        "state": {"type": "enum", "name": "State", "symbols": ["NEW", "DONE"]}, "hash": {"type": "fixed", "name": "Hash", "size": 2},
        "tags": {"type": "map", "values": {"type": "array", "items": "string"}}, "either": ["null", "int", "long", "geo.Address"],
        "price": {"type": "bytes", **decimal}, "total": {"type": "fixed", "name": "Total", "size": 16, **decimal}, "next": ["null", "All"],
    }
    fields = [{"name": name, "type": kind} for name, kind in types.items()]
    fields.append({"name": "fee", "type": {"type": "bytes", **decimal}, "default": "\0"})
    schema = Schema(json.dumps({"type": "record", "name": "All", "namespace": "test", "fields": fields}), "AVRO",
                    [SchemaReference("geo.Address", "address", 1)])
    first = {"flag": True, "small": -2**31, "big": 2**63 - 1, "ratio": 0.5, "exact": 0.1, "raw": b'\0"\xff', "home": {"city": "Köln"}, "state": "DONE",
             "hash": b"ab", "tags": {"a": ["x", ""], "b": []}, "either": 2**40, "price": Decimal("-0.05"),
             "total": Decimal("123456789012345678901234.56"), "next": None, "fee": Decimal("0.00")}
    second = first | {"big": -2**63, "exact": float("-inf"), "either": {"city": ""}, "price": Decimal("1.28"), "total": Decimal("-1.28"), "next": first}
    deserializer = AvroDeserializer(client, conf=BY_TOPIC)
    lines = both_ways("avro", AvroSerializer(client, schema, conf=BY_TOPIC), deserializer, [first, second])
    assert lines[0] == (
        '{"flag":true,"small":-2147483648,"big":9223372036854775807,"ratio":0.5,"exact":0.1,"raw":"\\u0000\\u0022\\u00ff","home":{"city":"Köln"},'
        '"state":"DONE","hash":"ab","tags":{"a":["x",""],"b":[]},"either":{"long":1099511627776},"price":-0.05,'
        '"total":123456789012345678901234.56,"next":null,"fee":0.00}')
    topic = dohle.topic()
    typed = lines[0].replace('{"long":1099511627776}', "1099511627776").replace(',"fee":0.00', "").replace('"next":null', f'"next":{{"test.All":{lines[0]}}}')
    dohle.run("produce", topic, *USE, "--value-schema", "avro-value:1", data=typed)
    assert deserializer(dohle.stored(topic)[0], context("avro")) == first | {"next": first}


def test_avro_keys():
    key = AvroSerializer(client, '"string"', conf=BY_TOPIC)("Dohle", context("keyed", MessageField.KEY))
    assert dohle.records(dohle.topic(b"v", key=key), *USE)[0]["keyDecoded"] == "Dohle"
    topic = dohle.topic()
    dohle.run("produce", topic, *USE, "--key-schema", "keyed-key", "-K", "=", data='"Dohle"=v')
    assert (dohle.stored(topic, "key"), dohle.stored(topic)) == ([key], [b"v"])


def test_avro_bytes_as_the_whole_value():
    lines = both_ways("bytes", AvroSerializer(client, '"bytes"', conf=BY_TOPIC), AvroDeserializer(client, conf=BY_TOPIC), [b"abc", b"\x02a"])
    assert lines == ['"abc"', '"\\u0002a"']


def test_a_well_known_type_as_the_whole_value():
    for value in (wrappers_pb2.StringValue(value="k"), timestamp_pb2.Timestamp(seconds=5), struct_pb2.Struct(fields={"a": {"bool_value": True}})):
        kind = type(value)
        (line,) = both_ways(kind.__name__, ProtobufSerializer(kind, client, BY_TOPIC), ProtobufDeserializer(kind, BY_TOPIC), [value],
                            "--value-message", kind.__name__)
        assert json.loads(line) == json_format.MessageToDict(value)


def fill(message):
    """Sets each field; of a oneof, the last."""
    for field in message.DESCRIPTOR.fields:
        value = field.name if field.type == field.TYPE_STRING else field.number
        if field.message_type:
            fill(getattr(message, field.name))
        elif field.is_repeated:
            getattr(message, field.name).append(value)
        else:
            setattr(message, field.name, value)
    return message


def test_google_types_need_no_reference():
    files = [importlib.import_module(f"google.type.{module.name}").DESCRIPTOR for module in pkgutil.iter_modules(google.type.__path__)]
    source = descriptor_pb2.FileDescriptorProto(name="common.proto", syntax="proto3", dependency=[file.name for file in files])
    fields, expected = source.message_type.add(name="Common").field, {}
    for file in files:
        for kind in file.message_types_by_name.values():
            fields.add(name=kind.name.lower(), number=len(fields) + 1, type_name=kind.full_name)
            expected[kind.name.lower()] = json_format.MessageToDict(fill(message_factory.GetMessageClass(kind)()))
        for kind in file.enum_types_by_name.values():
            fields.add(name=kind.name.lower(), number=len(fields) + 1, type_name=kind.full_name, label="LABEL_REPEATED")
            expected[kind.name.lower()] = [value.name for value in kind.values]
    descriptor_pool.Default().Add(source)
    kind = message_factory.GetMessageClass(descriptor_pool.Default().FindMessageTypeByName("Common"))
    (line,) = both_ways("common", ProtobufSerializer(kind, client, BY_TOPIC), ProtobufDeserializer(kind, BY_TOPIC), [json_format.ParseDict(expected, kind())])
    assert json.loads(line) == expected


def test_protobuf():
    pool = descriptor_pool.Default()
    for text in (
        'name: "geo/address.proto" package: "geo" syntax: "proto3" message_type { name: "Address" field { name: "city" number: 1 type: TYPE_STRING } }',
        f"""name: "shop.proto" package: "shop" syntax: "proto3" dependency: ["geo/address.proto", "{timestamp_pb2.DESCRIPTOR.name}"]
        message_type {{ name: "First" field {{ name: "raw" number: 1 type: TYPE_BYTES }} }}
        message_type {{
          name: "Outer"
          field {{ name: "counts" number: 1 label: LABEL_REPEATED type_name: "CountsEntry" }}
          nested_type {{ name: "CountsEntry" options {{ map_entry: true }}
                        field {{ name: "key" number: 1 type: TYPE_STRING }} field {{ name: "value" number: 2 type: TYPE_SINT32 }} }}
          nested_type {{ name: "Inner" field {{ name: "big_id" number: 1 type: TYPE_INT64 }} field {{ name: "home" number: 2 type_name: ".geo.Address" }}
                        field {{ name: "at" number: 3 type_name: ".google.protobuf.Timestamp" }} }} }}""",
    ):
        pool.Add(text_format.Parse(text, descriptor_pb2.FileDescriptorProto()))
    for name, value in (("First", {"raw": "AP8="}), ("First", {}), ("Outer", {"counts": {"a": -1}}),
                        ("Outer.Inner", {"bigId": "9223372036854775807", "home": {"city": "Köln"}, "at": "2026-01-02T03:04:05Z"})):
        kind = message_factory.GetMessageClass(pool.FindMessageTypeByName(f"shop.{name}"))
        lines = both_ways("proto", ProtobufSerializer(kind, client, BY_TOPIC), ProtobufDeserializer(kind, BY_TOPIC),
                          [json_format.ParseDict(value, kind())], "--value-message", name)
        assert json.loads(lines[0]) == value


def test_json_schema():
    registry.add("city", json.dumps({"definitions": {"name": {"type": "string"}}, "$ref": "#/definitions/name"}), "JSON")
    schema = Schema(json.dumps({"title": "Person", "type": "object", "properties": {"city": {"$ref": "city.json"}}}), "JSON",
                    [SchemaReference("city.json", "city", 1)])
    value, topic = {"city": "Köln", "id": 2**70}, dohle.topic()
    (record,) = dohle.records(dohle.topic(JSONSerializer(schema, client, conf=BY_TOPIC)(value, context(topic))), *USE)
    assert (record["valueDecoded"], record["valueSchemaName"]) == (value, "Person")
    assert "city: the value violates" in dohle.run("produce", topic, *USE, data=json.dumps(value) + '\n{"city": 1}', code=1)[1]
    assert [JSONDeserializer(None, schema_registry_client=client, conf=BY_TOPIC)(data, context(topic)) for data in dohle.stored(topic)] == [value]


def test_validation_agrees_with_jsonschema():
    """Each rule gets all values in one record, with "not" around those that jsonschema refuses."""
    values = [None, True, 0, 1, 1.0, 2.5, -3, 10, "", "ab", "äöü", [], [1, 1.0], [1, "a"], [1, 2, 3], {}, {"a": 1}, {"a": "x", "b1": 2}, {"c": None}]
    rules = [
        *({"type": name} for name in ("null", "boolean", "integer", "number", "string", "array", "object", ["null", "string"])),
        {"enum": [1, "ab", None, {"a": 1}]}, {"const": None}, {"minimum": 1}, {"maximum": 1}, {"exclusiveMinimum": 1}, {"exclusiveMaximum": 1},
        {"multipleOf": 2.5}, {"minLength": 3}, {"maxLength": 2}, {"pattern": "b"}, {"pattern": "^.{3}$"}, {"items": {"type": "number"}},
        {"prefixItems": [True, {"type": "string"}], "items": False}, {"minItems": 1, "maxItems": 2}, {"uniqueItems": True}, {"required": ["a"]},
        {"properties": {"a": {"type": "integer"}}}, {"properties": {"a": {}}, "patternProperties": {r"^b\d": {"minimum": 2}}, "additionalProperties": False},
        {"minProperties": 1, "maxProperties": 1}, {"allOf": [{"minimum": 0}, {"maximum": 2}]}, {"anyOf": [{"type": "string"}, {"type": "null"}]},
        {"oneOf": [{"type": "integer"}, {"minimum": 1}]}, {"if": {"type": "string"}, "then": {"minLength": 1}, "else": {"type": "array"}},
        {"contains": {"const": 1}}, {"contains": {"type": "number"}, "minContains": 2, "maxContains": 2}, {"enum": [[1.0, 1]]},
        {"propertyNames": {"maxLength": 1}}, {"dependentRequired": {"a": ["b1"]}}, {"dependentSchemas": {"a": {"minProperties": 2}}},
        {"anyOf": [{"properties": {"a": {"type": "integer"}}}, True], "unevaluatedProperties": False},
        {"allOf": [{"prefixItems": [True]}], "unevaluatedItems": {"type": "string"}},
    ]
    schema = {"prefixItems": [{"prefixItems": [rule if jsonschema.Draft202012Validator(rule).is_valid(value) else {"not": rule} for value in values]}
                              for rule in rules]}
    number = registry.add("rules", json.dumps(schema), "JSON")
    assert "not checked" not in dohle.run("produce", dohle.topic(), *USE, "--value-schema", number, data=json.dumps([values] * len(rules)))[1]


def test_a_guid_in_a_header():
    conf = BY_TOPIC | {"schema.id.serializer": header_schema_id_serializer}
    for name, serializer, value, shown in (
        ("avro-guid", AvroSerializer(client, '{"type": "array", "items": "int"}', conf=conf), [0, 0, 0, 0, 1], [0, 0, 0, 0, 1]),
        ("proto-guid", ProtobufSerializer(wrappers_pb2.BoolValue, client, conf), wrappers_pb2.BoolValue(value=True), True),
        ("json-guid", JSONSerializer('{"title": "T"}', client, conf=conf), {"a": 1}, {"a": 1}),
    ):
        topic, headers = dohle.topic(), []
        data = serializer(value, SerializationContext(name, MessageField.VALUE, headers))
        dohle.run("produce", topic, "--format", "json", data=json.dumps({"valueBase64": base64.b64encode(data).decode(), "headers": [
            {"name": key, "valueBase64": base64.b64encode(header).decode()} for key, header in headers]}))
        (record,) = dohle.records(topic, *USE)
        assert record["valueDecoded"] == shown and record["valueSchemaGuid"].replace("-", "") == headers[0][1][1:17].hex(), record


def test_generated_avro():
    properties.check_avro(dohle, registry, GENERATED_SCHEMAS)


def test_generated_protobuf():
    properties.check_protobuf(dohle, registry, GENERATED_SCHEMAS)


def test_the_broker_agrees_with_jsonschema():
    broker_verdicts.check(max(GENERATED_SCHEMAS // 2, 1))


with Registry() as registry, Node() as node:
    dohle, client, USE = Commands(node), SchemaRegistryClient({"url": registry.url, "timeout": 120}), ("--schema-registry", registry.url)
    suite = Suite()
    suite.run(test_avro, test_avro_keys, test_avro_bytes_as_the_whole_value, test_a_well_known_type_as_the_whole_value,
              test_google_types_need_no_reference, test_protobuf, test_json_schema, test_validation_agrees_with_jsonschema,
              test_a_guid_in_a_header, test_generated_avro, test_generated_protobuf, test_the_broker_agrees_with_jsonschema)
suite.end()
