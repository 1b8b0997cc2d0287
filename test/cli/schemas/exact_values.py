"""Cases of run-test: a value is printed and stored as it is, or there is a warning or an error."""
import base64
import json
import os
import struct
import subprocess
from urllib.parse import unquote

import schema_registry
from dohle import DOHLE
from nodes import wait_for
from schema_registry import Registry, framed, guid_of

PROTO3 = 'syntax = "proto3"; '
DRAFT7, DRAFT2020 = {"$schema": "http://json-schema.org/draft-07/schema#"}, {"$schema": "https://json-schema.org/draft/2020-12/schema"}
DECIMAL = {"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": 2}


def record(name, **fields):
    return {"type": "record", "name": name, "fields": [{"name": key, "type": value} for key, value in fields.items()]}


def base64_of(data):
    return base64.b64encode(data).decode()


class Contexts(schema_registry.Handler):
    """Answers from the server's `answers`, by the whole path and query."""

    def do_GET(self):  # noqa: N802
        found = self.server.answers.get(unquote(self.path))
        body = json.dumps(found or {"message": f"no {self.path}"}).encode()
        self.send_response(200 if found else 404)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


class ExactValues:
    def __init__(self, dohle, console, registry, folder):
        self.dohle, self.console, self.registry, self.folder, self.use = dohle, console, registry, folder, ("--schema-registry", registry.url)

    def tests(self):
        return [getattr(self, name) for name in vars(ExactValues) if name.startswith("test_")]

    def file(self, extension, schema):
        path = self.folder / f"exact.{extension}"
        path.write_text(schema if extension == "proto" else json.dumps(schema))
        return "--value-schema", path

    def encode(self, option, line, code=0):
        """The stored values in hex, and the warnings."""
        topic = self.dohle.topic()
        errors = self.dohle.run("produce", topic, *option, data=line, code=code)[1]
        return [value.hex() for value in self.dohle.stored(topic)], errors

    def test_avro_union_rules(self):
        """Each case has a union, a value, and the branch that the rules "exact" and "first" take."""
        code, day = {"type": "fixed", "name": "Code", "size": 2}, {"type": "int", "logicalType": "date"}
        for branches, value, exact, first in [
            (["bytes", "string"], '"abc"', 1, 0), ([code, "string"], '"ab"', 1, 0), ([DECIMAL, "string"], '"1.50"', 1, 0),
            (["float", "double"], "0.1", 1, 0), (["double", "long"], "9007199254740993", 1, 0), (["double", "string"], '"NaN"', 1, 0),
            ([DECIMAL, "double"], "1e2", 0, 1), ([code, "string"], '"abc"', 1, 1), (["long", "double"], "1.0", 1, 1),
            ([day, "long"], '"1970-01-01"', 0, 0), (["string", "bytes"], '"a"', 0, 0),
        ]:
            option, lines = self.file("avsc", {"type": "array", "items": branches}), f"[{value}]\n[{value},{value}]\n"
            stored, errors = self.encode(option, lines)
            assert errors.count("--union-branch") == (exact != first), (branches, errors)
            assert self.encode((*option, "--union-branch", "exact"), lines) == (stored, "") and stored[0][2:4] == f"{2 * exact:02x}", branches
            assert self.encode((*option, "--union-branch", "first"), lines)[0][0][2:4] == f"{2 * first:02x}", branches
        assert "needs a schema" in self.encode(("--union-branch", "first"), "a", code=2)[1]

    def test_avro_input(self):
        stamp, day = {"type": "long", "logicalType": "timestamp-millis"}, {"type": "int", "logicalType": "date"}
        cases = [
            ("long", "1.0", "02"), ("int", "2.5e1", "32"), (["long", "double"], "1.0", "02" + struct.pack("<d", 1).hex()),
            (["double", "long"], "9007199254740993", "028280808080808020"), (["float", "double"], "16777217.0", "020000001000007041"),
            (["float", "double"], "0.5", "000000003f"), (["bytes", "string"], '"ö"', "0204c3b6"), ("string", '"\\ud876\\udc00"', "08f0ada080"),
            ({"type": "map", "values": "int"}, '{"a\\u0000x": 1, "a\\u0000y": 2}', "040661007802066100790400"), ("double", "-Infinity", "000000000000f0ff"),
            (DECIMAL, "1e2", "042710"), (DECIMAL, "100000000000000000000", "14021e19e0c9bab2400000"), ("double", "-0", "0000000000000080"),
            (stamp, '"1970-01-01T01:00:00.001+01:00"', "02"), (day, '"1969-12-31"', "01"), ([day, "string"], '"1970-01-01"', "0214" + b"1970-01-01".hex()),
        ]
        option = self.file("avsc", record("R", **{f"f{i}": case[0] for i, case in enumerate(cases)}))
        line = "{" + ",".join(f'"f{i}": {case[1]}' for i, case in enumerate(cases)) + "}"
        assert self.encode((*option, "--union-branch", "exact"), line) == (["".join(case[2] for case in cases)], "")
        for kind, text, code, message in [
            ("string", '"a\\ud83d"', 1, "surrogate"), ({"type": "array", "items": "long"}, f"[{-2**63}, {-10**20}]", 1, "[1]: out of range"),
            (record("R", a="int"), '{"a": 1, "a": 2}', 1, "twice"), ({"type": "map", "values": "int"}, '{"a": 1, "a": 2}', 1, "twice"),
            (stamp, '"2026-01-02T03:04:05"', 1, "like"), ("long", "9007199254740993.0", 1, "without a fraction"), ("float", "16777217", 0, "rounded"),
            ([record("A", a="int"), record("B", a="int")], '{"a": 1}', 0, "fits A and B"),
        ]:
            assert message in self.encode(self.file("avsc", kind), text, code)[1], text

    def test_avro_data_that_begins_like_a_schema_id(self):
        option, topic = self.file("avsc", record("R", a="int", b="int", text="string")), self.dohle.topic(b"\0\0\x2aDisk check went well.")
        for ambiguous in topic, self.dohle.topic(b"\0\0\x0a\x01\x02\x03\x04\0"):
            (got,) = self.dohle.records(ambiguous, *option)
            assert "valueDecoded" not in got and "--schema-id-prefix" in got["valueError"], got
            assert "--schema-id-prefix" in self.dohle.run("produce", topic, "--format", "json", *option, data=json.dumps(got), code=1)[1]
        assert self.dohle.run("consume", topic, *option, "--schema-id-prefix", "no") == ('{"a":0,"b":0,"text":"Disk check went well."}\n', "")
        assert self.dohle.run("consume", topic, *option, "--schema-id-prefix", "yes") == ('{"a":-58,"b":-54,"text":"check went well."}\n', "")

    def test_a_record_of_another_version(self):
        old = self.registry.add("moves", json.dumps(record("Move", source="string", target="string")))
        self.registry.add("moves", json.dumps(record("Move", target="string", source="string")))
        output, errors = self.dohle.run("consume", self.dohle.topic(framed(old, b"\x02A\x02B")), *self.use, "--value-schema", "moves")
        assert output == '{"source":"A","target":"B"}\n' and "another schema" in errors
        old = self.registry.add("events", PROTO3 + "message In { int32 in = 1; } message Out { int32 out = 1; }", "PROTOBUF")
        self.registry.add("events", PROTO3 + "message Out { int32 out = 1; } message In { int32 in = 1; }", "PROTOBUF")
        assert self.dohle.run("consume", self.dohle.topic(framed(old, b"\0\x08\x01")), *self.use, "--value-schema", "events") == ('{"in":1}\n', "")

    def test_copies_keep_the_bytes(self):
        dohle, registry = self.dohle, self.registry
        source, copy, edited = dohle.topic(), dohle.topic(), dohle.topic()
        text = PROTO3 + "message Created { int64 id = 1; } message Cancelled { int64 id = 1; }"
        old = registry.add(f"{copy}-value", text, "PROTOBUF")
        new = registry.add(f"{copy}-value", text + " message Paid {}", "PROTOBUF")
        header = b"\x01" + bytes.fromhex(guid_of({"schema": text}).replace("-", "")) + b"\x02\x02"
        values = [framed(old, b"\x02\x02\x08\x01"), framed(new, b"\0\x08\x02\x48\x01"), b"\x08\x03", b"\x08\x04"]
        headers = [[], [], *([{"name": "__value_schema_id", "valueBase64": base64_of(data)}] for data in (header, framed(new, b"\0")))]
        dohle.run("produce", source, "--format", "json",
                  data="\n".join(json.dumps({"valueBase64": base64_of(value), "headers": own}) for value, own in zip(values, headers, strict=True)))
        lines = dohle.run("consume", source, "--json", *self.use)[0]
        assert dohle.run("produce", copy, "--format", "json", *self.use, data=lines + dohle.run("consume", source, "--json")[0])[1] == ""
        assert dohle.stored(copy) == values * 2
        assert [r["valueSchemaName"] for r in dohle.records(copy, *self.use)] == ["Cancelled", "Created", "Cancelled", "Created"] * 2
        errors = dohle.run("produce", edited, "--format", "json", *self.use, "--value-schema", new, data=lines.replace('"id":"', '"id":"1'))[1]
        assert dohle.stored(edited) == [framed(new, data) for data in (b"\x02\x02\x08\x0b", b"\0\x08\x0c", b"\x02\x02\x08\x0d", b"\0\x08\x0e")]
        assert "line 2: it was decoded with a warning" in errors and not any("headers" in r for r in dohle.records(edited))
        other = registry.add("unrelated", PROTO3 + "message A { int64 id = 1; } message B {}", "PROTOBUF")
        assert "--value-message" in dohle.run("produce", edited, "--format", "json", *self.use, "--value-schema", other, data=lines, code=1)[1]

    def test_contexts_and_associations(self):
        topic, reference = self.dohle.topic(), {"references": [{"name": "Cents", "subject": "cents", "version": 1}]}
        payment = {"id": 1, "subject": ":.eu:pay", "schema": json.dumps(record("Payment", sum="Cents"))} | reference
        with Registry() as registry:
            registry.RequestHandlerClass, use = Contexts, ("--schema-registry", registry.url)
            registry.answers = {
                f"/associations/resources/-/{topic}?resourceType=topic&associationType=value": [{"subject": ":.eu:pay"}],
                "/subjects/:.eu:pay/versions/latest": payment, f"/schemas/ids/1?subject={topic}-value": payment,
                "/subjects/:.eu:cents/versions/1?deleted=true": {"schema": json.dumps(record("Cents", cents="long"))},
                f"/schemas/ids/1?subject={topic}-key": {"schema": '"string"', "ruleSet": {"domainRules": [{"type": "ENCRYPT"}]}},
            }
            self.dohle.run("produce", topic, *use, "--format", "json", data=json.dumps({"keyBase64": base64_of(framed(1, b"\x02k")), "value": {"sum": {"cents": 2}}}))
            output, errors = self.dohle.run("consume", topic, *use, "--print", "%k %v")
        assert output == '"k" {"sum":{"cents":2}}' and "encryption" in errors, (output, errors)

    def test_no_clear_text_is_written_with_a_schema_that_encrypts(self):
        dohle, line = self.dohle, '{"card":"4111"}'
        avro = {"schema": json.dumps(record("Payment", card="string"))}
        encrypt = {"name": "pii", "kind": "TRANSFORM", "mode": "WRITEREAD", "type": "ENCRYPT", "tags": ["PII"], "disabled": False}
        rule_sets = {
            1: {"domainRules": [encrypt | {"kind": "CONDITION"}, encrypt]}, 2: {"encodingRules": [{"type": "ENCRYPT_PAYLOAD"}]},
            3: {"domainRules": [encrypt | {"mode": "WRITE", "type": "CEL_FIELD"}]},
            4: {"domainRules": [encrypt | {"kind": "CONDITION"}, encrypt | {"mode": "READ"}, encrypt | {"disabled": True}]}, 5: None}
        schemas = {number: avro | {"ruleSet": rules} for number, rules in rule_sets.items()}
        schemas[6] = {"schemaType": "JSON", "schema": "{}", "ruleSet": rule_sets[1]}
        encrypted = {1: framed(1, b"\x08c2Vj"), 6: framed(6, b'{"card":"c2Vj"}')}
        sources = {number: dohle.topic(value) for number, value in (encrypted | {5: framed(5, b"\x084111")}).items()}
        topic = dohle.topic()
        with Registry() as registry:
            registry.RequestHandlerClass, use = Contexts, ("--schema-registry", registry.url)
            registry.answers = {f"/schemas/ids/{number}?subject={name}-{part}": schema for number, schema in schemas.items()
                                for name in (topic, *sources.values()) for part in ("key", "value")}
            registry.answers[f"/subjects/{topic}-value/versions/latest"] = schemas[1] | {"id": 1}
            lines = {number: dohle.run("consume", source, "--json", *use)[0] for number, source in sources.items()}
            for options, data in [((), line), *((("--value-schema", number), line) for number in (2, 3, 6)), (("--format", "json"), lines[5]),
                                  (("--format", "json"), lines[1].replace('{"card":"c2Vj"}', line)),
                                  (("--format", "json", "--key-schema", 1), json.dumps({"key": line}))]:
                assert "--ignore-schema-rules" in dohle.run("produce", topic, *use, *options, data=data, code=1)[1], options
            assert dohle.stored(topic) == []
            for number in encrypted:
                dohle.run("produce", topic, *use, "--value-schema", number, "--format", "json", data=lines[number] + '{"key":"k","value":null}')
            for options in ("--value-schema", 4), ("--ignore-schema-rules",):
                assert "are not applied" in dohle.run("produce", topic, *use, *options, data=line)[1]
        assert dohle.stored(topic) == [encrypted[1], None, encrypted[6], None, framed(4, b"\x084111"), framed(1, b"\x084111")]

    def test_protobuf_groups_that_a_registry_has_turned_into_messages(self):
        option = self.file("proto", 'syntax = "proto2"; message M { required G g = 1; optional M m = 2; extensions 9; '
                           "message G { repeated H h = 3; message H { optional int32 x = 4; } } } extend M { optional E e = 9; } message E {}")
        for data, line in [("0b1b20011c1b20021c0c", '{"g":{"h":[{"x":1},{"x":2}]}}'), ("0a0012020b0c4b4c", '{"g":{},"m":{"g":{}},"[e]":{}}')]:
            assert self.dohle.run("consume", self.dohle.topic(bytes.fromhex(data)), *option) == (line + "\n", ""), data
        assert "1 unknown fields" in self.dohle.run("consume", self.dohle.topic(bytes.fromhex("0b0c2b2c")), *option)[1]

    def test_protobuf_of_current_protoc(self):
        for source, line, data in [
            (PROTO3 + 'import "confluent/type/variant.proto"; message M { string id = 1 [debug_redact = true, (x) = -inf]; string _id = 2; '
             "map<int32, bool> user_id = 3; map<int32, bool> userid = 4; confluent.type.Variant v = 5; }",
             '{"id":"a","Id":"b","userId":{"1":true},"userid":{"2":true},"v":{"value":"AQ=="}}', "0a01611201621a04080110012204080210012a03120101"),
            ('syntax = "proto2"; message M { optional int32 a_b = 1; optional int32 aB = 2; optional group G = 3 { optional bool x = 1; } '
             "extensions 9; } extend M { optional bool e = 9; }", '{"a_b":1,"aB":2,"g":{"x":true},"[e]":true}', "080110021b08011c4801"),
            ('edition = "2023"; message M { int32 a = 1; repeated E es = 2; M m = 3; reserved old; } enum E { Z = 0; }', '{"a":0,"es":["Z",7],"m":{}}',
             "0800120200071a00"),
            ('edition = "2024"; option features.message_encoding = DELIMITED; export message M { M m = 1; repeated int32 a = 2; '
             "repeated int32 b = 3 [features.repeated_field_encoding = EXPANDED]; }", '{"m":{},"a":[1],"b":[1]}', "0b0c1201011801"),
            ('edition = "2024"; import option "absent.proto"; option features = { field_presence: IMPLICIT }; option features.(pb.cpp).string_type = VIEW; '
             "message M { int32 a = 1 [features.field_presence = EXPLICIT]; local l = 2; } local message local {}", '{"a":0,"l":{}}', "08001200"),
            (PROTO3 + 'package p; message M { p\n. /* c */ E e = 1 [(x) = { a < b: "}" > }, json_name = "\\303\\244\\u00f6"]; } enum E { Z = 0; N = - 1; }',
             '{"äö":"N"}', "08ffffffffffffffffff01"),
        ]:
            option = self.file("proto", source)
            assert self.encode(option, line) == ([data], ""), source
            assert self.dohle.run("consume", self.dohle.topic(bytes.fromhex(data)), *option) == (line + "\n", ""), source

    def test_protobuf_output_drops_nothing(self):
        option = self.file("proto", 'syntax = "proto2"; import "google/protobuf/struct.proto"; '
                           "message M { optional google.protobuf.ListValue list = 1; optional string s = 2; map<int32, int32> m = 3; }")
        topic = self.dohle.topic(b"\x0a\x06\x0a\0\x0a\x02\x20\x01", b"\x1a\x04\x08\x01\x10\x01\x1a\x04\x08\x01\x10\x02", b"\x12\x03M\xfcl")
        output, errors = self.dohle.run("consume", topic, *option)
        assert output.splitlines() == ['{"list":[null,true]}', '{"m":{"1":2}}', '{"s":"M\ufffdl"}'] and "@2: a string is not UTF-8" in errors

    def test_json_schema_drafts(self):
        beside = {"definitions": {"n": {"type": "number"}}, "$ref": "#/definitions/n", "maximum": 1}
        tree = {"$id": "tree", "$dynamicAnchor": "node", "properties": {"kids": {"items": {"$dynamicRef": "#node"}}}}
        for rules, valid, invalid in [
            (DRAFT7 | beside, "5", '"a"'), (DRAFT2020 | beside, "1", "5"), (DRAFT7 | {"not": {"contains": {"const": 1}}}, "[2]", "[1.0]"),
            ({"uniqueItems": True}, f"[{2**64}, {2**64 + 1}]", '[{"a": 1, "b": [2]}, {"b": [2.0], "a": 1}]'), ({"multipleOf": 0.01}, "1e308", "0.015"),
            ({"pattern": "^\\u00e4\\s$"}, '"ä\\u00a0"', '"ä"'), ({"$defs": {"a/b%": {"const": 1}}, "$ref": "#/$defs/a~1b%25"}, "1", "2"),
            (DRAFT2020 | {"$id": "urn:x/a/strict", "$dynamicAnchor": "node", "$ref": "../a/tree", "unevaluatedProperties": False, "$defs": {"t": tree}},
             '{"kids": [{}]}', '{"kids": [{"kid": 1}]}'),
        ]:
            stored, errors = self.encode(self.file("json", rules), f"{valid}\n{invalid}", code=1)
            assert len(stored) == 1 and "line 2 does not fit" in errors and "warning" not in errors, (rules, errors)
        assert "draft 7 ignores" in self.encode(self.file("json", beside), "5")[1]
        assert "not a number" in self.encode(self.file("json", {"maximum": "1"}), "5")[1]

    def test_memory_for_3_mb_of_json(self):
        path, topic = self.folder / "large.jsonl", "large"
        path.write_text("[" + ",".join(["{}"] * 1000000) + "]")
        self.dohle.run("topic", "create", topic, "-p", 1, "--config", "max.message.bytes=9000000")
        for extension, schema in (("avsc", {"type": "array", "items": {"type": "map", "values": "int"}}), ("json", {"items": {"type": "object"}}),
                                  ("proto", PROTO3 + 'import "google/protobuf/struct.proto"; message M { google.protobuf.ListValue list = 1; }')):
            message = ["--value-message", "google.protobuf.ListValue"] * (extension == "proto")
            with subprocess.Popen([DOHLE, "produce", topic, path, "-b", self.dohle.node.address, *self.file(extension, schema), *message],
                                  stdout=subprocess.DEVNULL) as process:
                _, status, usage = os.wait4(process.pid, 0)
            assert status == 0 and usage.ru_maxrss < 100 * 1024, (extension, status, usage.ru_maxrss)

    def test_the_console_shows_dates_and_uses_the_topic_schema(self):
        topic = self.dohle.topic()
        # On a busy machine, a call can run out of its time for the registry.
        wait_for("no schemas", lambda: self.console.call("topic-schemas", topic=topic) == {})
        text = json.dumps(record("D", at={"type": "long", "logicalType": "timestamp-micros"}, day={"type": "int", "connect.name": "io.debezium.time.Date"}))
        avro = self.registry.add(f"{topic}-value", text)
        proto = self.registry.add("priced", PROTO3 + 'import "confluent/type/decimal.proto"; message P { confluent.type.Decimal price = 1; }', "PROTOBUF")
        latest = {"value": {"subject": f"{topic}-value", "format": "avro", "schema": text}}
        wait_for("the schema", lambda: self.console.call("topic-schemas", topic=topic) == latest)
        call = json.dumps({"topic": topic, "key": None, "value": '{"at": -1, "day": 1.0}', "valueSchema": {}, "headers": []})
        status, body = wait_for("the batch", lambda: (response := self.console.send("/console/api/batch", call))[0] != 502 and response)
        assert status == 200 and framed(avro, b"\x01\x02") in base64.b64decode(json.loads(body)["records"]), body
        request = {"name": "search", "from": "Oldest"}
        request["topic"] = self.dohle.topic(framed(avro, b"\x01\x02"), framed(proto, b"\0\x0a\x05\x0a\x01\xfb\x18\x02"))

        def readable():
            records = self.console.call("task", **request)["result"]["records"]
            return all("decoded" in r["value"] for r in records) and [r["value"].get("readable") for r in records]

        assert wait_for("decoded records", readable) == ['{"at":"1969-12-31T23:59:59.999999Z","day":"1970-01-02"}', '{"price":-0.05}']
        for field, offset in ("day=1970-01-02", 0), ("day=1", 0), ("price=-0.05", 1):
            wait_for(field, lambda f=field, o=offset: [r["offset"] for r in self.console.call("task", **request, field=f)["result"]["records"]] == [o])
