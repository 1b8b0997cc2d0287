"""What the recording does not cover: query parameters, inherited settings, bulk deletes, refusals and limits."""
import json

from registry_client import RegistryNode, compact, create_topic, produce, record_schema, records, schema_record

A, B, C = (record_schema("R", field) for field in "abc")
STRICT = compact({"type": "record", "name": "R", "fields": [{"name": "needed", "type": "int"}]})


def test_lists():
    with RegistryNode() as node:
        registry = node.registry
        for subject, text in (("a1", A), ("a1", B), ("a1", C), ("a2", A), ("b", A), (":.lab:a3", B)):
            registry.register(subject, text)
        registry.ok("DELETE", "/subjects/a1/versions/2")
        registry.ok("PUT", "/config/other", {"alias": "b"})
        for path, expected in {
            "/subjects?subjectPrefix=a": ["a1", "a2"], "/subjects?subjectPrefix=:*:a": [":.lab:a3", "a1", "a2"],
            "/subjects/?offset=1&limit=2": ["a1", "a2"], "/contexts/.lab/subjects": [":.lab:a3"], "/contexts?contextPrefix=.l": [".lab"],
            "/subjects/a1/versions?deletedOnly=true": [2], "/subjects/a1/versions?deleted=true&deletedAsNegative=true": [1, -2, 3],
            "/subjects/other/versions": [1], "/schemas/ids/1/subjects?offset=1": ["a2", "b"], "/schemas/ids/2/versions": [],
            "/schemas/ids/2/versions?deleted=true": [{"subject": "a1", "version": 2}],
        }.items():
            assert registry.get(path) == expected, path
        assert [(s["subject"], s["version"]) for s in registry.get("/schemas?deleted=true&offset=1&limit=3")] == [("a1", 2), ("a1", 3), ("a2", 1)]
        assert [s.get("aliases") for s in registry.get("/schemas?aliases=true&latestOnly=true")] == [None, None, ["other"]]
        assert registry.get("/schemas/ids/1?fetchMaxId=true")["maxId"] == 3
        assert registry.get("/schemas/ids/1?subject=a3")["schema"] == B
        registry.refused(42211, "DELETE", "/contexts/.lab")
        registry.erase(":.lab:a3")
        assert registry.raw("DELETE", "/contexts/.lab")[0] == 204 and registry.get("/contexts") == ["."]


def test_a_protobuf_field_must_hold_every_written_value():
    def body(field, syntax):
        return {"schemaType": "PROTOBUF", "schema": f'syntax = "proto{syntax}"; message M {{ {field} a = 1; }} enum E {{ Z = 0; }}'}

    wider = [("int32", "int64"), ("uint32", "int64"), ("uint32", "uint64"), ("sint32", "sint64"), ("bool", "uint32"), ("bool", "E"), ("E", "int64"),
             ("string", "bytes"), ("map<int32, bool>", "map<int64, bool>"), ("string", "repeated string"), ("M", "repeated M"), ("int32", "repeated int32")]
    unrelated = [("int32", "uint32"), ("int32", "uint64"), ("int64", "uint64"), ("fixed32", "sfixed32"), ("fixed64", "sfixed64"), ("E", "uint32")]
    cases = [*((*pair, 3, True, False) for pair in wider), *((*pair, 3, False, False) for pair in unrelated),
             ("E", "int32", 3, True, True), ("optional E", "optional int32", 2, True, False)]
    with RegistryNode() as node:
        registry = node.registry
        for number, (one, other, syntax, *verdicts) in enumerate(cases):
            for side, (old, new) in enumerate([(one, other), (other, one)]):
                path = f"/subjects/s{number}-{side}/versions"
                registry.ok("POST", path, body(old, syntax))
                if verdicts[side]:
                    registry.ok("POST", path, body(new, syntax))
                else:
                    assert "use a new field number" in registry.refused(40901, "POST", path, body(new, syntax)), (old, new)


def test_levels_metadata_and_groups():
    with RegistryNode() as node:
        registry = node.registry
        as_string = A.replace('"int","default":0', '"string","default":""')
        registry.register("t", A)
        registry.register("t", B)
        assert registry.ok("POST", "/compatibility/subjects/t/versions", {"schema": as_string}) == {"is_compatible": True}
        assert registry.ok("POST", "/compatibility/subjects/t/versions/1", {"schema": as_string}) == {"is_compatible": False}
        registry.ok("PUT", "/config", {"compatibility": "backward_transitive"})
        assert "oldSchemaVersion: 1" in registry.refused(40901, "POST", "/subjects/t/versions", {"schema": as_string})
        assert not registry.ok("POST", "/compatibility/subjects/t/versions?verbose=true", {"schema": "{"})["is_compatible"]

        registry.ok("PUT", "/config/g", {"compatibilityGroup": "major", "defaultMetadata": {"properties": {"major": "1"}}})
        registry.ok("PUT", "/config/g", {"overrideMetadata": {"tags": {"R.a": ["PII"]}}})
        first = registry.ok("POST", "/subjects/g/versions", {"schema": A})
        assert first["metadata"] == {"tags": {"R.a": ["PII"]}, "properties": {"major": "1"}} and registry.register("g", A) == first["id"]
        registry.refused(40901, "POST", "/subjects/g/versions", {"schema": STRICT})
        registry.register("g", STRICT, metadata={"properties": {"major": "2"}})
        assert registry.get("/subjects/g/metadata?key=major&value=1")["version"] == 1
        assert registry.ok("POST", "/subjects/g/versions", {"metadata": {"properties": {"major": "2", "x": "y"}}})["schema"] == STRICT
        registry.ok("PUT", "/config/g", {"compatibilityGroup": None})
        assert "compatibilityGroup" not in registry.get("/config/g")

        registry.refused(42201, "POST", "/subjects/v/versions", {"schema": A, "version": 2})
        numbered = registry.ok("POST", "/subjects/v/versions", {"schema": A, "version": 1})
        assert numbered["metadata"] == {"properties": {"confluent:version": "1"}} and registry.register("v", A) == numbered["id"]


def test_bulk_deletes_and_import():
    with RegistryNode() as node:
        registry = node.registry
        create_topic(node)
        produce(node, [schema_record("many", n, n, record_schema("R", f"f{n}")) for n in range(1, 401)] +
                [schema_record("kept", 1, 401, A, future=[1])])
        assert registry.ok("DELETE", "/subjects/many") == registry.ok("DELETE", "/subjects/many?permanent=true") == list(range(1, 401))
        registry.refused(42205, "PUT", "/mode", {"mode": "IMPORT"})
        registry.ok("DELETE", "/subjects/kept/versions/1")
        assert json.loads(records(node)[-1][1])["future"] == [1]
        registry.ok("PUT", "/mode", {"mode": "IMPORT"})
        registry.refused(40403, "GET", "/schemas/ids/401")
        registry.refused(42205, "POST", "/subjects/s/versions", {"schema": B})
        assert registry.register("s", B, id=2**31 - 1, version=7) == 2**31 - 1
        registry.refused(42205, "POST", "/subjects/s/versions", {"schema": C, "id": 1000, "version": 7})
        registry.ok("PUT", "/mode", {"mode": "READWRITE"})
        assert "last id" in registry.refused(42205, "POST", "/subjects/s/versions", {"schema": C})
        registry.ok("PUT", "/mode?force=true", {"mode": "IMPORT"})


def test_references_that_would_dangle():
    with RegistryNode() as node:
        registry = node.registry
        registry.register("site", record_schema("Site"))
        registry.register(":.lab:site", record_schema("Site"))
        nest = compact({"type": "record", "name": "Nest", "fields": [{"name": "at", "type": "Site"}]})

        def body(*subjects):
            return {"schema": nest, "references": [{"name": "Site", "subject": subject, "version": 1} for subject in subjects]}

        # With this spelling, the reference would not keep its target from being deleted.
        registry.refused(42201, "POST", "/subjects/nest/versions", body(":.::.lab:site"))
        # The parser needs only the first reference of a name.
        assert "missing" in registry.refused(42201, "POST", "/subjects/nest/versions", body("site", "missing"))
        registry.ok("POST", "/subjects/nest/versions", body(":.lab:site"))
        registry.refused(42206, "DELETE", "/subjects/:.lab:site")


def test_lookups_by_references_and_by_properties():
    with RegistryNode() as node:
        registry = node.registry
        for name in "XYZ":
            registry.register(name, record_schema(name))

        def body(names):
            return {"schema": A, "references": [{"name": name, "subject": name, "version": 1} for name in names]}

        first = registry.ok("POST", "/subjects/s/versions", body("ZX"))["id"]
        assert registry.ok("POST", "/subjects/s?normalize=true", body("XZ"))["id"] == first
        for names in ("XY", "XX"):
            registry.refused(40403, "POST", "/subjects/s?normalize=true", body(names))

        for properties in ({"a": "1", "b": "1"}, {"a": "1", "b": "2"}, {"a": "2", "b": "1"}):
            registry.register("m", A, metadata={"properties": properties})
        registry.ok("DELETE", "/subjects/m/versions/3")
        for query, version in (("key=a&value=1", 2), ("key=a&key=b&value=1&value=1", 1), ("key=b&value=1&deleted=true", 3)):
            assert registry.get(f"/subjects/m/metadata?{query}")["version"] == version, query
        registry.refused(40403, "GET", "/subjects/m/metadata?key=a&value=2")


def test_refusals_and_limits():
    with RegistryNode() as node:
        registry = node.registry
        register = ("POST", "/subjects/s/versions")
        for code, *request in (
            (400, *register, b"{"), (400, *register, b'{"schema":"\xff"}'), (400, *register, {"schema": {"type": "int"}}),
            (415, *register, {"schema": A}, {"Content-Type": "text/plain"}), (405, "PUT", "/subjects", {}),
            (403, *register, {"schema": A}, {"Origin": "https://site.invalid"}), (403, "GET", "/subjects", None, {"Host": "site.invalid:8081"}),
            (403, "GET", "/subjects", None, {"Sec-Fetch-Site": "cross-site"}), (400, "GET", "/subjects?limit=many"),
            (42208, "POST", "/subjects/a%00b/versions", {"schema": A}), (42208, "POST", "/subjects/:.:%3A.lab:s/versions", {"schema": A}),
            (42208, "POST", "/subjects/:.lab:/versions", {"schema": A}), (42208, "GET", f"/subjects/{'s' * 5000}/versions"),
            (42210, *register, {"schema": A, "ruleSet": {"domainRules": [{"name": "encrypt"}]}}),
            (42205, "PUT", "/config", {"defaultRuleSet": {"domainRules": []}}), (42203, "PUT", "/config", {"compatibilityLevel": "NONE"}),
            (42209, *register, {"schema": " " * (5 << 20)}), (42209, *register, {"schema": A, "unknown": [[]] * 20000}),
            (42209, *register, {"schemaType": "JSON", "schema": '{"not":' * 5000 + "{}" + "}" * 5000}),
            (42209, *register, {"schemaType": "JSON", "schema": compact({"title": '"' * 400000})}),
            (42201, *register, {"schemaType": "JSON", "schema": '{"$ref":"http://site.invalid/s.json"}'}),
        ):
            registry.refused(code, *request)
        assert 'no member "schema"' in registry.refused(42201, *register, json.loads(A))
        assert "empty" in registry.refused(42201, *register, {"schema": ""})
        assert registry.get("/subjects?deleted=true") == [] and records(node) == []


def protobuf_chain(count, backwards=False, last=""):
    messages = [f"message M{n} {{\n  M{n + 1} next = 1;\n}}\n" for n in range(count - 1)] + [f"message M{count - 1} {{{last}}}\n"]
    return 'syntax = "proto3";\n\n' + "".join(reversed(messages) if backwards else messages)


def test_only_new_schemas_are_limited_to_a_chain_of_500_types():
    with RegistryNode() as node:
        registry = node.registry
        for number, shape in enumerate(({}, {"backwards": True}, {"last": "M0 first = 1;"})):
            registry.register(f"s{number}", protobuf_chain(500, **shape), schemaType="PROTOBUF")
            message = registry.refused(42201, "POST", "/subjects/long/versions", {"schemaType": "PROTOBUF", "schema": protobuf_chain(501, **shape)})
            assert "more than 500 types" in message and "validateNewSchemas=false" in message
        long = {"schemaType": "PROTOBUF", "schema": protobuf_chain(5000)}
        registry.ok("PUT", "/config/long", {"validateNewSchemas": False})
        stored = registry.ok("POST", "/subjects/long/versions", long)["id"]
        registry.ok("DELETE", "/config/long")
        node.restart()
        assert "M4999" in registry.get(f"/schemas/ids/{stored}")["schema"]
        respelled = {**long, "schema": long["schema"].replace("\n", " ")}
        for path in ("/subjects/long", "/subjects/long/versions"):
            assert registry.ok("POST", path, respelled)["id"] == stored


def test_a_schema_that_refers_to_a_subject_twice_is_one_referrer():
    with RegistryNode() as node:
        registry = node.registry
        registry.ok("PUT", "/config/common", {"compatibility": "NONE"})
        for name in "XY":
            registry.register("common", record_schema(name))
        x, y = ({"name": name, "subject": "common", "version": version} for version, name in enumerate("XY", 1))
        first, both, last = (registry.register(name, record_schema(name), references=references)
                             for name, references in (("first", [x]), ("both", [x, y]), ("last", [y])))
        assert [registry.get(f"/subjects/common/versions/{version}/referencedby") for version in (1, 2)] == [[first, both], [both, last]]
        for name in ("first", "both", "last"):
            registry.refused(42206, "DELETE", "/subjects/common")
            registry.erase(name)
        registry.erase("common")
