"""`dohle schema` against the built-in registry, and against one with an older API."""
import json
import os
import pty
import random
import re
import subprocess
from typing import Any

import schema_registry
from dohle import DOHLE, ROOT, Suite, free_port
from registry_client import RegistryNode, record_schema

AVSC, PROTO = ROOT / "examples/schemas/order.avsc", ROOT / "examples/schemas/order.proto"


def schema(url: str, *words: object, data: str | bytes = "", code: int = 0) -> tuple[str, str]:
    """No broker listens at the bootstrap address."""
    done = subprocess.run([DOHLE, "schema", *map(str, words), "--schema-registry", url, "-b", f"127.0.0.1:{free_port()}", "--timeout", "60"],
                          input=data if isinstance(data, bytes) else data.encode(), capture_output=True, timeout=180, check=False)
    assert done.returncode == code, (words, done.returncode, done.stdout, done.stderr)
    return done.stdout.decode(), done.stderr.decode()


class Subjects:
    def __init__(self, node: RegistryNode) -> None:
        self.registry, self.url = node.registry, f"http://127.0.0.1:{node.registry.port}"

    def run(self, *words: object, data: str | bytes = "", code: int = 0) -> tuple[str, str]:
        return schema(self.url, *words, data=data, code=code)

    def json(self, *words: object, data: str = "", code: int = 0) -> list[Any]:
        return [json.loads(line) for line in self.run(*words, "--json", data=data, code=code)[0].splitlines()]

    def test_schema_register_list_show(self) -> None:
        assert self.run("list") == ("", "no subjects\n")
        for outcome in "registered", "nothing registered: the schema is already":
            assert self.run("register", "orders-value", AVSC)[0] == f'{outcome} "orders-value" version 1 with id 1\n'
        for created in True, False:
            assert self.json("register", "refunds", PROTO) == [{"subject": "refunds", "version": 1, "id": 2, "created": created}]
        assert self.run("list")[0] == "orders-value\nrefunds\n"
        assert self.json("list") == [{"subject": "orders-value"}, {"subject": "refunds"}]
        assert self.run("list", "refunds")[0].split() == ["version", "id", "format", "1", "2", "protobuf"]
        assert self.json("list", "refunds") == [{"subject": "refunds", "version": 1, "id": 2, "format": "protobuf"}]
        assert self.run("show", "orders-value") == (AVSC.read_text(), "version 1, id 1, avro\n")
        assert self.json("register", "refunds", "-", "--format", "protobuf", data=self.run("show", "--id", 2)[0])[0]["id"] == 2
        stored = self.registry.get("/subjects/orders-value/versions/1")
        assert self.json("show", "orders-value", 1) == [{"format": "avro", **{key: stored[key] for key in ("subject", "version", "id", "guid", "schema")}}]

    def test_schema_references_and_contexts(self) -> None:
        nest = json.dumps({"type": "record", "name": "Nest", "fields": [{"name": "at", "type": "Site"}]})
        register = ("register", ":.lab:nests", "-", "--format", "avro")
        self.run("register", ":.lab:sites", "-", "--format", "avro", data=record_schema("Site", "x"))
        assert "Site" in self.run(*register, data=nest, code=1)[1]
        [added] = self.json(*register, "-r", "Site=:.lab:sites:1", data=nest)
        [shown] = self.json("show", ":.lab:nests", "--id", added["id"])
        assert json.loads(shown["schema"]) == json.loads(nest) and shown["references"][0]["name"] == "Site"
        assert 'reference {"name": "Site"' in self.run("show", ":.lab:nests")[1]
        assert "422" in self.run("delete", ":.lab:sites", "--yes", code=1)[1]

    def test_schema_check(self) -> None:
        check = ("check", "checked", "-", "--format", "avro")
        required = json.dumps({"type": "record", "name": "R", "fields": [{"name": "wings", "type": "int"}]})
        output, errors = self.run(*check, data=required)
        assert output == "compatible\n" and "no version" in errors
        assert self.run(*check, data="{", code=1)[0].startswith("not compatible\n  Invalid schema")
        self.registry.register("checked", record_schema("R", "wings"))
        self.registry.register("checked", record_schema("R", "a"))
        assert self.run(*check, data=required, code=1)[0].startswith("not compatible\n")
        [verdict] = self.json(*check, data=required, code=1)
        assert not verdict["compatible"] and "wings" in verdict["messages"][0]
        assert self.json(*check, "--version", 1, data=required) == [{"subject": "checked", "compatible": True, "messages": []}]
        reasons = self.run(*check, data=required, code=1)[0].splitlines()[1:]
        assert f"description:'{reasons[0].strip()}'}}" in verdict["messages"][0]
        assert reasons[1:] == ["  compared with version 2", "  compatibility level BACKWARD"]
        assert self.run("register", *check[1:], data=required, code=1)[1].splitlines()[1:] == reasons
        assert self.run("register", *check[1:], data=record_schema("R", "wings"))[0].endswith("; version 2 stays the latest\n")
        assert self.registry.get("/subjects/checked/versions") == [1, 2]

    def test_schema_diff(self) -> None:
        self.registry.register("changed", record_schema("R", "a", "z"))
        assert "only one version" in self.run("diff", "changed", code=1)[1]
        self.registry.register("changed", record_schema("R", "a", "b", "z"))
        added = '    {"name": "b", "type": "int", "default": 0},'
        output = self.run("diff", "changed")[0]
        assert output.startswith("--- changed version 1\n+++ changed version 2\n@@ -3,6 +3,7 @@\n") and f"\n+{added}\n" in output, output
        assert self.json("diff", "changed", 2, 1) == [{"subject": "changed", "from": 2, "to": 1, "changes": [{"change": "removed", "line": 6, "text": added}]}]
        assert self.run("diff", "changed", 2) == ("", "no differences\n")
        self.registry.register("changed", record_schema("R", "a", "b", "z"), metadata={"properties": {"owner": "ann"}})
        assert re.search(r'^\+metadata .*"ann"', self.run("diff", "changed")[0], re.M)

    def test_schema_delete(self) -> None:
        ids = [self.registry.register("doomed", record_schema("Doomed", field)) for field in "abcd"]
        output, errors = self.run("delete", "doomed", code=2)
        assert output == 'would delete "doomed" versions 1, 2, 3, 4\n' and "--yes" in errors
        assert self.json("delete", "doomed", "latest", "--dry-run", "--yes") == [
            {"subject": "doomed", "versions": [4], "permanent": False, "executed": False}]
        for answer, code, left in (b"n\n", 1, [1, 2, 3, 4]), (b"y\n", 0, [1, 2, 3]):
            master, terminal = pty.openpty()
            os.write(master, answer)
            done = subprocess.run([DOHLE, "schema", "delete", "doomed", "4", "--schema-registry", self.url, "--timeout", "60"], stdin=terminal,
                                  capture_output=True, timeout=180, check=False)
            os.close(master)
            os.close(terminal)
            assert done.returncode == code and self.registry.get("/subjects/doomed/versions") == left, done
        assert "no version 4" in self.run("delete", "doomed", 4, "--yes", code=1)[1]
        assert len(self.json("list", "doomed", "--deleted")) == 4 and self.json("show", "doomed", 4, "--deleted")[0]["id"] == ids[3]
        assert [line.split()[3:] for line in self.run("list", "doomed", "--deleted")[0].splitlines()] == [[]] * 4 + [["deleted"]]
        assert self.run("delete", "doomed", "latest", "--permanent", "--yes")[0] == 'deleted "doomed" version 3 permanently\n'
        self.run("show", "--id", ids[2], code=1)
        self.run("delete", "doomed", 4, "--permanent", "--yes")
        assert self.run("delete", "doomed", "--yes")[0] == 'deleted "doomed" versions 1, 2\n'
        self.run("show", "--id", ids[0])
        assert [version["deleted"] for version in self.json("list", "doomed", "--deleted")] == [True, True]
        assert self.json("delete", "doomed", "--permanent", "--yes") == [{"subject": "doomed", "versions": [1, 2], "permanent": True, "executed": True}]
        assert {"subject": "doomed"} not in self.json("list", "--deleted")

    def test_schema_mistakes(self) -> None:
        stdin = ("register", "s", "-", "--format", "json")
        for words, data, code, error in [
            (["show"], "", 2, "SUBJECT is missing"), (["show", "s", "0"], "", 2, "positive"), (["delete", "", "--yes"], "", 2, "empty"),
            (["delete", "s", "", "--yes"], "", 2, "positive"), (["show", "s", "1", "--id", "1"], "", 2, "--id"), (["show", "absent"], "", 1, "not found"),
            (stdin[:3], "{}", 2, "--format"), ([*stdin, "-r", "a=b"], "{}", 2, "NAME=SUBJECT:VERSION"), (stdin, "", 1, "empty"), (stdin, " \n", 1, "empty"),
            (stdin, b'{"title":"\xe4"}', 1, "UTF-8"), (stdin, "{}".encode("utf-16"), 1, "UTF-16"), (["register", "s", "absent.avsc"], "", 1, "could not open"),
            (stdin, AVSC.read_text(), 1, "--format avro"), (["check", *stdin[1:]], AVSC.read_text(), 1, "--format avro"),
            (["check", "absent", AVSC], "", 0, "dohle schema list"), (["show", "absent"], "", 1, "dohle schema list"),
            (["diff", "absent"], "", 1, "dohle schema list"), (["delete", "absent", "--yes"], "", 1, "dohle schema list"),
        ]:
            assert error in self.run(*words, data=data, code=code)[1], words
        assert "connect" in schema(f"http://127.0.0.1:{free_port()}", "list", code=1)[1]
        for name in "a/b?c#d %2F", "..":
            self.run("register", name, "-", "--format", "json", data="{}")
            assert name in self.registry.get("/subjects")
            self.run("delete", name, "--yes")
            assert name not in self.registry.get("/subjects")

    def test_schema_level_and_mode(self) -> None:
        assert (self.run("level")[0], self.run("mode", "a/b")[0]) == ("BACKWARD\n", "READWRITE\n")
        assert self.json("level", "a/b", "--to", "FULL") == self.json("level", "a/b") == [{"subject": "a/b", "level": "FULL"}]
        self.run("mode", "--to", "READONLY")
        assert self.json("mode") == [{"subject": None, "mode": "READONLY"}]
        assert "read-only" in self.run("level", "--to", "NONE", code=1)[1]
        self.run("mode", "--to", "READWRITE")
        self.run("level", "--to", "SIDEWAYS", code=2)
        self.registry.register("imported", record_schema("Old"))
        self.registry.ok("DELETE", "/subjects/imported")
        assert self.run("mode", "imported", "--to", "IMPORT")[0] == "IMPORT\n"
        assert self.registry.get("/subjects/imported/versions?deleted=true") == [1]


def test_schema_with_an_older_registry() -> None:
    """Its text may hold anything, and it returns only the id of a new schema."""
    class Older(schema_registry.Registry):
        def route(self, parts: list[str], body: dict[str, Any]) -> Any:
            found = list(self.subjects) if parts == ["subjects"] else super().route(parts, body)
            return {"id": found["id"]} if found and body and parts[-1] == "versions" else found

    with Older() as registry:
        name = "red\x1b[31m"
        for text in "\t// \x1b[2J\x9b\r\nmessage A {}", "message B {}":
            output = schema(registry.url, "register", name, "-", "--format", "protobuf", data=text)[0]
        assert output == 'registered "red\\u001b[31m" version 2 with id 2\n'
        assert schema(registry.url, "show", name, 1)[0] == "\t// \\u001b[2J\\u009b\nmessage A {}\n"
        for words, code in (["list"], 0), (["diff", name, 1], 0), (["show", name, 1, "--json"], 0), (["check", name + "x", PROTO], 0):
            assert not re.search("[\x1b\x9b]", "".join(schema(registry.url, *words, code=code))), words


def test_schema_diff_turns_one_version_into_the_other() -> None:
    generator = random.Random(1)
    with schema_registry.Registry() as registry:
        for number in range(20):
            old = [generator.choice("abcd") for _ in range(40)]
            new = [line for kept in old for line in generator.choices([[kept], [], [kept, "e"]], [12, 1, 1])[0]] + ["f"]
            for lines in old, new:
                registry.add(f"s{number}", "\n".join(lines), "PROTOBUF")
            patched, shift = [*old, "format protobuf"], 0
            for hunk in re.split("^@@ ", schema(registry.url, "diff", f"s{number}", 1)[0], flags=re.M)[1:]:
                head, *rows = hunk.splitlines()
                start, count, new_start, new_count = map(int, re.findall(r"\d+", head))
                before, after = ([row[1:] for row in rows if row[0] != sign] for sign in "+-")
                assert (start + shift, patched[new_start - 1:][:count], len(after)) == (new_start, before, new_count), hunk
                patched[new_start - 1:new_start - 1 + count] = after
                shift += new_count - count
            assert patched[:-1] == new


def run(suite: Suite) -> None:
    with RegistryNode() as node:
        subjects = Subjects(node)
        suite.run(*(getattr(subjects, name) for name in vars(Subjects) if name.startswith("test_")))
    suite.run(test_schema_with_an_older_registry, test_schema_diff_turns_one_version_into_the_other)
