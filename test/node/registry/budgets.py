"""The memory of schemas, requests and connections."""
import contextlib
import json
import select
import urllib.request

from dohle import run_dohle
from nodes import wait_for
from registry_client import TOPIC, RegistryNode, compact, create_topic, record_schema, schema_record

SMALLEST_NODE = {"dohle.memory.max": str(64 << 20)}


def large(name, size):
    return compact({"type": "record", "name": name, "doc": "x" * size, "fields": []})


def fill(registry, request):
    """Sends `request(n)` until it is refused. Returns the number of accepted ones, and the message."""
    for count in range(200):
        status, text = registry.raw(*request(count))
        if status != 200:
            assert json.loads(text)["error_code"] == 42205, text
            return count, json.loads(text)["message"]
    raise AssertionError("nothing was refused")


def assert_kafka_is_served(node, topic):
    assert run_dohle("topic", "create", topic, "-p", 1, "-b", node.address).returncode == 0
    assert run_dohle("produce", topic, "-b", node.address, input="x" * 500000 + "\n").returncode == 0


def test_a_full_registry_refuses_until_schemas_are_deleted():
    with RegistryNode({"dohle.registry.schemas.max.bytes": "800000"}, http=True) as node:
        registry = node.registry
        count, message = fill(registry, lambda n: ("POST", f"/subjects/:.c{n}:greedy-value/versions", {"schema": large("R", 50000)}))
        assert count == 11 and "share" in message, (count, message)
        count, message = fill(registry, lambda n: ("POST", f"/subjects/s{n}/versions", {"schema": large(f"R{n}", 50000)}))
        assert count == 4 and "is full" in message and "dohle.registry.schemas.max.bytes" in message, (count, message)
        fill(registry, lambda n: ("PUT", f"/config/c{n}", {"compatibilityGroup": "x" * 10000}))
        fill(registry, lambda n: ("PUT", f"/mode/{'m' * 4000}{n}", {"mode": "READONLY"}))
        with urllib.request.urlopen(f"http://{node.http}/metrics") as page:
            assert 790000 < int(page.read().decode().split("\ndohle_registry_stored_bytes ")[1].split()[0]) < 810000
        assert registry.register("s0", large("R0", 50000)) == 1
        registry.ok("PUT", "/config/s0", {"compatibility": "NONE"})
        registry.ok("PUT", "/mode", {"mode": "READWRITE"})
        for subject in ("s1", "s2"):
            assert run_dohle("schema", "delete", subject, "--permanent", "--yes", "-b", node.address).returncode == 0
        registry.register("new", large("New", 50000))


def test_stored_schemas_beyond_the_budget_leave_memory_for_kafka():
    with RegistryNode(SMALLEST_NODE) as node:
        def store(numbers):
            lines = ["|".join(schema_record(f"s{n}", 1, n, large(f"R{n}", 900000))) for n in numbers]
            assert run_dohle("produce", TOPIC, "-K", "|", "-b", node.address, input="\n".join(lines)).returncode == 0
            wait_for("the registry to read them", lambda: "Dohle-Stale" not in node.registry.head_of("GET", "/subjects")[1])

        create_topic(node)
        store(range(1, 11))
        with contextlib.closing(node.registry.connect()) as unfinished:
            unfinished.request("POST", "/subjects/s1", headers={"Content-Length": "9", "Expect": "100-continue"})
            assert b" 100 " in unfinished.sock.recv(100)
            for _ in range(3):
                assert len(node.registry.get("/schemas")) == 10  # More than the share of all requests.
        store(range(11, 16))
        assert len(node.registry.get("/subjects")) == 15
        assert "is full" in node.registry.refused(42205, "POST", "/subjects/new/versions", {"schema": record_schema("R")})
        store(range(16, 66))
        node.restart()
        assert len(node.registry.get("/subjects")) == 65 and "the stored schemas take most of dohle.memory.max" in node.said()
        assert node.registry.register("s65", large("R65", 900000)) == 65
        store(range(66, 91))
        assert node.registry.get("/schemas/ids/1")["subject"] == "s1"
        for topic in ("before", "after"):
            assert "raise dohle.memory.max" in node.registry.refused(50001, "GET", "/subjects")
            assert_kafka_is_served(node, topic)
            if topic == "after":
                node.settings["dohle.memory.max"] = str(256 << 20)
            node.restart()
        assert len(node.registry.get("/subjects")) == 90


def test_busy_connections_and_their_bodies_are_limited():
    """The topic cannot be created, so each request waits. The node has room for 64 connections."""
    with RegistryNode({**SMALLEST_NODE, "offsets.topic.replication.factor": "3"}) as node, contextlib.ExitStack() as stack:
        def send(count, body):
            connections = [stack.enter_context(contextlib.closing(node.registry.connect())) for _ in range(count)]
            for connection in connections:
                connection.request("POST", "/subjects/s/versions", json.dumps(body))
            answered = wait_for("a refusal", lambda: select.select([connection.sock for connection in connections], [], [], 1)[0])
            response = next(connection for connection in connections if connection.sock in answered).getresponse()
            return response.status, json.loads(response.read())["message"]

        status, message = send(40, {"schema": large("R", 900000)})
        assert status == 500 and "try again" in message, message
        assert_kafka_is_served(node, "t")
        assert send(70, {"schema": '"int"'}) == (503, "All of the registry's connections are busy; try again")
