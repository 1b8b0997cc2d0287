"""What clients and operators of Confluent's registry expect: inherited settings, lists, imports, CORS and HTTP itself."""
import json
import os
import subprocess
import sys
from pathlib import Path

from dohle import DOHLE, run_dohle
from registry_client import RegistryNode, compact, create_topic, produce, record_schema, schema_record

A = record_schema("R", "a")


def typed(name, kind):
    return compact({"type": "record", "name": name, "fields": [{"name": "value", "type": kind}]})


def test_the_nearest_config_applies_alone():
    with RegistryNode({"dohle.registry.schema.compatibility.level": "FORWARD"}) as node:
        registry = node.registry
        assert registry.get("/config") == registry.get("/config/:.__GLOBAL:") == {"compatibilityLevel": "FORWARD"}
        shared = {"compatibility": "NONE", "defaultMetadata": {"properties": {"team": "shop"}}}
        registry.ok("PUT", "/config/:.__GLOBAL:", shared)
        for subject in ("own", ":.lab:"):
            registry.ok("PUT", f"/config/{subject}", {"normalize": True})
        for subject, inherits in (("plain", True), (":.other:s", True), ("own", False), (":.lab:s", False)):
            assert registry.get(f"/config/{subject}?defaultToGlobal=true") == (
                {"compatibilityLevel": "NONE", "defaultMetadata": shared["defaultMetadata"]} if inherits else
                {"compatibilityLevel": "FORWARD", "normalize": True})
            assert ("metadata" in registry.ok("POST", f"/subjects/{subject}/versions", {"schema": '"int"'})) == inherits
            assert registry.raw("POST", f"/subjects/{subject}/versions", {"schema": '"long"'})[0] == (200 if inherits else 409)
        node.restart()
        registry.get("/subjects")
        warned = [line.split('"')[1] for line in node.said().splitlines() if 'its level is "FORWARD" and it does not inherit "NONE"' in line]
        assert sorted(warned) == [":.lab:", "own"], node.said()
        assert run_dohle("schema", "level", "own", "--to", "NONE", "-b", node.address).stdout == "NONE\n"
        registry.register("own", '"long"')
        assert registry.ok("PUT", "/config/own", {"validateFields": False}) == {"normalize": True, "compatibility": "NONE", "validateFields": False}


def setting_record(kind, subject, **members):
    return compact({"keytype": kind, "subject": subject, "magic": 0}), compact({"subject": subject, **members})


def test_a_version_is_found_with_the_options_that_it_inherited():
    with RegistryNode() as node:
        registry = node.registry
        registry.ok("PUT", "/config/:.__GLOBAL:", {"normalize": True, "overrideMetadata": {"properties": {"team": "shop"}}})
        for name in "ab":
            registry.register(name, record_schema(name))
        bodies = {"fields": {"schemaType": "PROTOBUF", "schema": 'syntax = "proto3"; message M { string b = 2; int64 a = 1; }'},
                  ":.lab:keys": {"schemaType": "JSON", "schema": '{"type":"object","title":"T"}', "metadata": {"properties": {"own": "1"}}},
                  "references": {"schema": '["a","b"]', "references": [{"name": name, "subject": name, "version": 1} for name in "ba"]}}
        for subject, body in bodies.items():
            stored = registry.ok("POST", f"/subjects/{subject}/versions", body)
            registry.ok("PUT", f"/config/{subject.removesuffix('keys')}", {"compatibility": "NONE"})
            assert registry.ok("POST", f"/subjects/{subject}/versions", body) == stored
            assert registry.ok("POST", f"/subjects/{subject}", {**body, "metadata": stored["metadata"]})["id"] == stored["id"]
        unsorted = '{"type":"string","title":"U"}'
        assert registry.ok("POST", "/subjects/:.lab:keys/versions", {"schemaType": "JSON", "schema": unsorted})["schema"] == unsorted


def test_check_migration_lists_the_subjects_that_cannot_evolve():
    """The registry's own verdict on a changed copy of each latest version must agree."""
    proto, bad_name = 'syntax = "proto3"; ', '{"type":"record","name":"a-b","fields":[]}'
    edition = {"schema": 'edition = "2023"; message M {}', "schemaType": "PROTOBUF"}
    plain = {"schema": proto + "message M {}", "schemaType": "PROTOBUF"}
    uses = {"schema": proto + 'import "m.proto"; message U { M m = 1; }', "schemaType": "PROTOBUF"}
    widened = [{"schema": proto + f"message M {{ {kind} a = 1; }}", "schemaType": "PROTOBUF"} for kind in ("int32", "int64")]
    subjects = {
        "widened": widened, "narrowed": widened[::-1], "full": widened, "narrowed-once": widened[::-1],
        "fine": [plain], "corrected": [edition, plain], "unvalidated": [{"schema": bad_name}], "deleted": [{**edition, "deleted": True}, plain],
        "refers": [{**uses, "references": [{"name": "m.proto", "subject": "fine", "version": 1}]}],
        "edition": [edition], ":.lab:name": [{"schema": bad_name}], "transitive": [edition, plain], "rules": [plain], "forward": [plain],
        "type": [{"schema": "<a/>", "schemaType": "XML"}], "dangling": [{**uses, "references": [{"name": "m.proto", "subject": "gone", "version": 1}]}]}
    versions = [(name, number, dict(body)) for name, bodies in subjects.items() for number, body in enumerate(bodies, 1)]
    with RegistryNode() as node:
        create_topic(node)
        produce(node, [*(schema_record(name, number, index, body.pop("schema"), **body) for index, (name, number, body) in enumerate(versions, 1)),
                       *(setting_record("CONFIG", name, compatibilityLevel="BACKWARD_TRANSITIVE") for name in ("transitive", "deleted", "widened", "narrowed")),
                       setting_record("CONFIG", "full", compatibilityLevel="FULL_TRANSITIVE"),
                       setting_record("CONFIG", "unvalidated", validateNewSchemas=False), setting_record("MODE", "forward", mode="FORWARD"),
                       setting_record("CONFIG", "rules", defaultRuleSet={"domainRules": [{"name": "r"}]}), ("not a", "registry record")])
        node.stop()
        config = Path(node.directory, "server.properties")
        config.write_text(f"log.dirs={node.directory}\n")
        report = run_dohle("check", "migration", "--config", str(config)).stdout
        listed = {line.split('"')[1] for line in report.splitlines() if line.startswith("warning: Dohle's schema registry would refuse")}
        assert listed == {"edition", ":.lab:name", "transitive", "rules", "forward", "type", "dangling", "narrowed", "full"}, report
        assert "Dohle can replace" in report, report
        config.unlink()
        node.start()

        def evolves(name):
            return node.registry.raw("POST", f"/subjects/{name}/versions", {**subjects[name][-1], "metadata": {"properties": {"a": "b"}}})[0] == 200

        assert {name for name in subjects if not evolves(name)} == listed
        assert "not transitive" in report and "`dohle schema mode`" in report
        assert run_dohle("schema", "level", "transitive", "--to", "BACKWARD", "-b", node.address).returncode == 0 and evolves("transitive")
        assert run_dohle("schema", "mode", "forward", "--to", "READWRITE", "-b", node.address).returncode == 0 and evolves("forward")
        node.registry.ok("PUT", "/config/rules", {"defaultRuleSet": None, "overrideRuleSet": None})
        assert evolves("rules")


def test_recursive_deletion_of_modes():
    with RegistryNode() as node:
        registry = node.registry
        create_topic(node)
        subjects = [f":.lab:s{n}" for n in range(300)] + [":.lab:", "outside"]
        produce(node, [(compact({"keytype": "MODE", "subject": name, "magic": 0}), compact({"subject": name, "mode": "READONLY"})) for name in subjects])
        assert registry.ok("DELETE", "/mode/:.lab:?recursive=true") == {"mode": "READONLY"}
        assert [name for name in subjects if registry.raw("GET", f"/mode/{name}")[0] == 200] == ["outside"]
        assert registry.ok("DELETE", "/mode/:.lab:?recursive=true") == {}
        registry.ok("DELETE", "/mode?recursive=true")
        registry.refused(40409, "GET", "/mode/outside")
        for path in "/mode", "/mode/outside":
            registry.ok("PUT", path, {"mode": "READONLY"})
            registry.refused(42204, "PUT", path, {})
            assert registry.ok("PUT", path, {"mode": None}) == {} and registry.get(f"{path}?defaultToGlobal=true") == {"mode": "READWRITE"}


def test_reserved_fields():
    with RegistryNode() as node:
        registry = node.registry
        registry.ok("PUT", "/config", {"compatibility": "NONE", "validateFields": True})
        for kind, template in (("AVRO", record_schema("R", "NAME")), ("JSON", '{"properties":{"NAME":{}}}'),
                               ("PROTOBUF", 'syntax = "proto3"; message A {} message B { int32 NAME = 1; }')):
            def request(field, reserved, kind=kind, template=template):
                return "POST", f"/subjects/{kind}/versions", {"schemaType": kind, "schema": template.replace("NAME", field),
                                                              "metadata": {"properties": {"confluent:reserved": reserved}}}
            assert "field old has a reserved name" in registry.refused(40901, *request("old", "x, old"))
            registry.ok(*request("new", "x, old"))
            assert "reserved field x was removed" in registry.refused(40901, *request("newer", "old"))
            registry.ok(*request("newer", "y,old,,x"))


def test_an_import_that_only_defines_options():
    source = 'syntax = "proto3"; import "buf/validate/validate.proto"; message Order { %s id = 1 [(buf.validate.field).required = true]; }'
    with RegistryNode() as node:
        register = ("POST", "/subjects/orders-value/versions")
        node.registry.ok(*register, {"schemaType": "PROTOBUF", "schema": source % "string"})
        node.registry.refused(40901, *register, {"schemaType": "PROTOBUF", "schema": source % "int64"})
        assert "buf/validate/validate.proto" in node.registry.refused(42201, *register, {"schemaType": "PROTOBUF", "schema": source % "buf.validate.Rule"})
        done = run_dohle("produce", "orders", "--create", "--value-schema", "orders-value", "-b", node.address, input='{"id":"a"}')
        assert done.returncode == 0, done.stderr
        assert run_dohle("consume", "orders", "--decode", "-b", node.address).stdout == '{"id":"a"}\n'


def test_lists_lookups_and_groups():
    with RegistryNode() as node:
        registry = node.registry
        for subject in ("part", "nick-part", ":.lab:part"):
            registry.register(subject, typed("Part", "int"))
        whole = registry.register("whole", typed("Whole", "Part"), references=[{"name": "Part", "subject": "part", "version": "1"}])
        registry.ok("DELETE", "/subjects/whole")
        assert [registry.get(f"/subjects/part/versions/1/referencedby{query}") for query in ("", "?deleted=true")] == [[], [whole]]
        for alias, target in (("nick1", "part"), ("nick2", "part"), ("nick3", "nick-part"), ("nick4", "absent")):
            registry.ok("PUT", f"/config/{alias}", {"alias": target})
        assert [(entry["subject"], entry["aliases"]) for entry in registry.get("/schemas?subjectPrefix=nick&aliases=true")] == [
            ("nick-part", ["nick3"]), ("part", ["nick1", "nick2"])]
        assert registry.get("/contexts/:.:/subjects") == ["nick-part", "part"]
        registry.refused(42201, "POST", "/subjects/part", {"schema": '{"type": "unknown"}'})
        registry.refused(400, "POST", "/subjects/part/versions", {"schema": A, "version": "two"})

        registry.ok("PUT", "/config/g", {"compatibilityGroup": "major"})
        registry.register("g", typed("G", "int"))
        registry.register("g", typed("G", "string"), metadata={"properties": {"major": "2"}})
        registry.refused(40901, "POST", "/subjects/g/versions", {"schema": typed("G", "bytes"), "metadata": {"properties": {}}})
        registry.register("g", typed("G", "long"), metadata={"properties": {}})
        assert registry.get("/v1/metadata/deployment") == {"attributes": []}
        assert registry.get("/v1/metadata/version")["version"] in run_dohle("--version").stdout


def test_http_targets_methods_and_origins():
    page = "https://tools.invalid"
    with RegistryNode({"dohle.registry.access.control.allow.origin": f"https://other.invalid, {page}"}) as node:
        head_of = node.registry.head_of
        assert head_of("GET", "HTTP://localhost:1/subjects?deleted=true", Host="site.invalid")[0] == head_of("GET", "http://localhost")[0] == 200
        assert head_of("GET", "http://site.invalid/subjects", Host="localhost")[0] == 403
        for path, allowed in (("/subjects", "GET, HEAD"), ("/config/s", "GET, HEAD, PUT, DELETE"), ("/subjects/s", "POST, DELETE")):
            status, headers = head_of("PATCH", path)
            assert (status, headers["Allow"]) == (405, allowed)
        status, headers = head_of("OPTIONS", "/config", Origin=page, Access_Control_Request_Headers="content-type")
        assert status == 204 and "PUT" in headers["Access-Control-Allow-Methods"] and headers["Access-Control-Allow-Headers"] == "content-type"
        for path, expected in (("/subjects", 200), ("/subjects/absent/versions", 404)):
            status, headers = head_of("GET", path, Origin=page, Sec_Fetch_Site="cross-site")
            assert (status, headers["Access-Control-Allow-Origin"], headers["Vary"]) == (expected, page, "Origin")
        for method in ("GET", "OPTIONS"):
            status, headers = head_of(method, "/subjects", Origin=f"{page}.example")
            assert (status, headers["Access-Control-Allow-Origin"]) == (403, None)


def test_dohle_run_with_a_registry():
    script = "import os, urllib.request; print(urllib.request.urlopen(os.environ['DOHLE_REGISTRY'] + '/config').read().decode())"
    done = subprocess.run([DOHLE, "run", "--port", "0", "--registry", "--", sys.executable, "-c", script], capture_output=True, text=True,
                          check=True, timeout=120)
    assert json.loads(done.stdout) == {"compatibilityLevel": "BACKWARD"}


def test_dohle_run_without_a_registry_keeps_the_variable():
    done = subprocess.run([DOHLE, "run", "--port", "0", "--", "printenv", "DOHLE_REGISTRY"], env={**os.environ, "DOHLE_REGISTRY": "mine"},
                          capture_output=True, text=True, check=False, timeout=120)
    assert done.stdout == "mine\n", done
