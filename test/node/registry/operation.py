"""Starting and stopping, other registries on the topic, an operator's mistakes, and slow clients."""
import contextlib
import json
import os
import re
import resource
import select
import socket
import subprocess
import tempfile
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import kmsg
from dohle import DOHLE, ROOT, free_port
from nodes import wait_for
from registry_client import (
    Registry,
    RegistryNode,
    create_topic,
    delete_topic,
    dohle,
    join_as_registry,
    produce,
    record_schema,
    records,
    schema_record,
)

A, B, C = (record_schema("R", field) for field in "abc")


def test_ready_lines_and_bad_settings():
    for options in ((), ("--nodes", "3")):
        with subprocess.Popen([DOHLE, "start", "--test", "--registry", *options], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              stderr=subprocess.DEVNULL) as server:
            ready = json.loads(server.stdout.readline())
            urls = [node["registry"] for node in ready.get("nodes", [ready])]
            assert urls[0] == ready["registry"] and len(set(urls)) == len(urls)
            assert {Registry(int(url.removeprefix("http://127.0.0.1:"))).register("s", A) for url in urls} == {1}
        assert server.returncode == 0
    with socket.create_server(("127.0.0.1", 0)) as taken:
        for setting, hint in ((f"listener=127.0.0.1:{taken.getsockname()[1]}", "another port"), ("listener=8081", "IP-ADDRESS:PORT"),
                              ("topic=a/b", "topic"), ("security.listener.name=NONE", "broker listener")):
            done = dohle("start", "--test", "--registry", "--set", f"dohle.registry.{setting}")
            assert done.returncode != 0 and hint in done.stderr, done.stderr


def test_an_old_http_library_is_refused():
    functions = set(re.findall(r"X\((MHD_\w+)\)", (ROOT / "src/http/library.h").read_text()))
    source = "".join(f'const char *{name}(void) {{ return "0.9.9"; }}\n' for name in functions)
    with tempfile.TemporaryDirectory(dir=ROOT / "build") as folder:  # TMPDIR may be mounted noexec.
        subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-", "-o", f"{folder}/libmicrohttpd.so.12"], input=source, text=True, check=True)
        done = subprocess.run([DOHLE, "start", "--test", "--registry"], env=os.environ | {"LD_LIBRARY_PATH": folder},
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False, timeout=60)
    assert done.returncode == 1 and "0.9.72 or later, but 0.9.9 is installed" in done.stderr, done


def manual_commands(heading, node):
    """The commands of a section of the manual, for this node."""
    pages = "\n## ".join((ROOT / page).read_text() for page in ("docs/registry.md", "docs/registry-migration.md"))
    section = pages.split(f"## {heading}\n")[1].split("\n## ")[0]
    for block in re.findall(r"```sh\n(.*?)```", section, re.S):
        command = block.strip().replace("localhost:8081", f"localhost:{node.registry.port}").replace("localhost:9092", node.address)
        environment = os.environ | {"PATH": f"{os.path.dirname(DOHLE)}:{os.environ['PATH']}"}
        yield lambda command=command, environment=environment: subprocess.run(
            ["sh", "-ec", command], env=environment, capture_output=True, text=True, check=True, timeout=60).stdout


def test_the_manual_sets_a_level():
    with RegistryNode() as node:
        set_level, = manual_commands("Compatibility", node)
        set_level()
        assert node.registry.get("/config/orders-value")["compatibilityLevel"] == "FULL"


def test_taking_over_and_handing_back():
    with RegistryNode({"dohle.shards": "3"}) as node, kmsg.Connection(node.port) as other:
        create_topic(node)
        produce(node, [schema_record("orders-value", 1, 1, A)])
        membership = join_as_registry(other, "any-name")
        describe, list_subjects, write = manual_commands("Taking over from Confluent or Karapace", node)
        assert "compact" in describe() and json.loads(list_subjects()) == ["orders-value"]
        assert "any-name" in write() and node.registry.register("orders-value", A) == 1
        produce(node, [schema_record("orders-value", 2, 2, B)])
        other.ask("LeaveGroup", 1, membership)
        assert json.loads(write()) == {"mode": "READWRITE"} and node.registry.register("orders-value", C) == 3

        highest, = manual_commands("Handing back", node)
        node.registry.erase("orders-value")
        assert [json.loads(line)["retiredId"] for line in highest().splitlines()] == [1, 2, 3]
        known = {"SCHEMA", "CONFIG", "MODE", "DELETE_SUBJECT", "CLEAR_SUBJECT", "CONTEXT", "NOOP"}
        assert {json.loads(key)["keytype"] for key, _ in records(node)} <= known
        join_as_registry(other, "any-name")
        node.registry.refused(42205, "POST", "/subjects/s/versions", {"schema": A})
        node.settings["dohle.registry.other.group.id"] = "schema-registry"
        node.restart()
        assert node.registry.register("s", A) == 4


def test_a_deleted_topic_and_foreign_records():
    http_port = free_port()
    with RegistryNode({"dohle.http.listener": f"127.0.0.1:{http_port}"}) as node:
        registry = node.registry
        assert registry.register("s", A) == 1
        produce(node, [("key", "value"), ('{"keytype":"SCHEMA"}', "[]"), ('{"keytype":"ASSOC","magic":0}', "{}"), schema_record("thief", 1, 1, B)])
        assert registry.get("/subjects") == ["s"] and registry.get("/schemas/ids/1")["schema"] == A
        with urllib.request.urlopen(f"http://127.0.0.1:{http_port}/metrics") as page:
            metrics = page.read().decode()
        for line in ("registry_skipped_records_total 3", "registry_schemas 1", "registry_writes_total 1", "registry_ready 1"):
            assert f"dohle_{line}\n" in metrics, line
        delete_topic(node)
        assert "was deleted" in registry.refused(50001, "POST", "/subjects/s/versions", {"schema": B})
        assert registry.get("/schemas/ids/1")["schema"] == A
        create_topic(node, partitions=2)
        assert "more than one partition" in registry.refused(50001, "GET", "/subjects")
        delete_topic(node)
        create_topic(node)
        assert registry.get("/subjects") == [] and registry.register("s", B) == 2


def test_the_id_of_a_skipped_record_stays_reserved():
    with RegistryNode() as node:
        create_topic(node)
        produce(node, [schema_record("", 1, 1, A), schema_record(":.lab:s", 1, 5, A, references=[{"name": "without a subject"}])])
        assert [node.registry.register("s", B), node.registry.register(":.lab:t", B)] == [2, 6]


def test_an_import_cannot_claim_the_id_of_a_skipped_record():
    with RegistryNode() as node:
        create_topic(node)
        produce(node, [schema_record("old", version, 5 * version, A, references=[{"name": "without a subject"}]) for version in (1, 2)])
        node.registry.ok("PUT", "/mode", {"mode": "IMPORT"})
        assert node.registry.register("s", C, id=7) == 7
        for _ in range(2):
            for taken in (5, 10):
                assert "another schema" in node.registry.refused(42205, "POST", "/subjects/t/versions", {"schema": B, "id": taken})
            node.restart()
        # The highest id is kept in case compaction removes its record. That does not delete a version that can be read after all.
        retired, = [(key, value) for key, value in records(node) if "retiredId" in key]
        produce(node, [schema_record("old", 2, 10, A), retired])
        assert json.loads(retired[0])["retiredId"] == 10 and node.registry.get("/schemas/ids/10")["schema"] == A


def test_an_import_gives_a_deleted_id_only_to_the_same_schema():
    both = '{"type":"string","logicalType":"uuid"}'  # Valid as Avro and as JSON Schema.
    with RegistryNode() as node:
        assert node.registry.register("s", both) == 1
        node.registry.erase("s")
        node.registry.ok("PUT", "/mode", {"mode": "IMPORT"})
        for _ in range(2):
            for other in ({"schema": B}, {"schema": both, "schemaType": "JSON"}):
                assert "another schema" in node.registry.refused(42205, "POST", "/subjects/t/versions", {**other, "id": 1})
            node.restart()
        assert node.registry.register("t", both, id=1) == 1


def test_waiting_requests_have_a_memory_limit():
    """The topic cannot be created, so each request waits with its parsed body, which takes 8 MB."""
    body = b'{"unknown":[' + b"{}," * 9900 + b"{}]}"
    with RegistryNode({"offsets.topic.replication.factor": "3"}) as node, contextlib.ExitStack() as stack:
        connections = [stack.enter_context(contextlib.closing(node.registry.connect())) for _ in range(20)]
        for connection in connections:
            connection.request("POST", "/subjects/s", body)
        answered, _, _ = select.select([connection.sock for connection in connections], [], [], 90)
        first = next(connection for connection in connections if connection.sock in answered)
        assert "Too much data" in first.getresponse().read().decode()


def test_slow_clients_and_a_stop_under_load():
    with RegistryNode() as node, contextlib.ExitStack() as stack:
        resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (512, 512))  # Room for 64 connections.
        for i in range(200):
            slow = stack.enter_context(socket.create_connection(("127.0.0.1", node.registry.port)))
            slow.sendall((b"", b"GET /sub", b"POST /subjects/s HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n{")[i % 3])
        acknowledged = {}

        def register(worker):
            with contextlib.suppress(Exception):  # Until the node stops.
                for i in range(10**6):
                    text = record_schema("R", f"f{worker}_{i}")
                    acknowledged[text] = node.registry.register(f"s{worker % 2}", text)

        with ThreadPoolExecutor(8) as pool:
            pool.map(register, range(8))
            try:
                wait_for("registrations", lambda: len(acknowledged) > 80)
            finally:
                assert node.stop() == 0
        node.start()
        stored = {entry["schema"]: entry["id"] for entry in node.registry.get("/schemas")}
        assert acknowledged.items() <= stored.items() and len(set(stored.values())) == len(stored)
