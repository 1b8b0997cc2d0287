"""A release is filled until it refuses more. With the same settings, today's build must serve all that it accepted."""
import contextlib
import itertools
import json
from collections.abc import Callable, Iterator
from typing import Any

import topic_calls
from history import released_program
from registry_client import RegistryNode, compact
from upgrade import starting

SETTINGS = {"dohle.memory.max": str(64 << 20), "dohle.shards": "1"}


@contextlib.contextmanager
def released_node(commit: str, settings: dict[str, Any]) -> Iterator[RegistryNode]:
    """Its next start is with today's build."""
    with contextlib.ExitStack() as stack:
        with starting(released_program(commit)):
            node = stack.enter_context(RegistryNode(SETTINGS | settings))
        yield node


def fill(add: Callable[[str, int], bool], sizes: tuple[int, ...]) -> None:
    """Calls `add` with new names, and goes on to the next size after each refusal."""
    for size in sizes:
        for number in itertools.count():
            assert number < 10000, "the release has refused nothing"
            if not add(f"n{size}_{number}", size):
                break


def registry(commit: str) -> None:
    stored = {}
    with released_node(commit, {}) as node:
        def add(subject: str, size: int) -> bool:
            text = compact({"type": "object", "title": subject, "description": "x" * size})  # Normalization sorts the keys.
            status, answer = node.registry.raw("POST", f"/subjects/{subject}/versions", {"schemaType": "JSON", "schema": text})
            if status == 200:
                stored[subject] = json.loads(answer)["id"], text
            return status == 200

        node.registry.ok("PUT", "/config", {"normalize": True})
        node.registry.ok("PUT", "/config/own", {"compatibility": "FULL"})
        assert add("own", 1)
        fill(add, (900000, 30000))
        assert sum(len(text) for _, text in stored.values()) > 6 << 20
        node.stop()
        node.start()
        for subject, (schema_id, text) in stored.items():
            assert json.loads(node.registry.get(f"/schemas/ids/{schema_id}")["schema"]) == json.loads(text)
            assert node.registry.register(subject, text, schemaType="JSON") == schema_id
        node.registry.erase("n900000_0")
        node.kcat("-Pt", "t", data=b"served\n")
        assert node.stop() == 0, node.said()


def partitions(commit: str) -> None:
    created = {}
    with released_node(commit, {"dohle.registry.listener": None}) as node:
        def add(topic: str, count: int) -> bool:
            if not topic_calls.errors_of(node.request(*topic_calls.create(topic, count, {}))):
                created[topic] = count
            return topic in created

        node.kcat("-Pt", "t", data=b"kept\n")
        fill(add, (1000, 50))
        assert created
        node.stop()
        node.start()
        for topic, count in created.items():
            assert not topic_calls.errors_of(node.request(*topic_calls.list_offsets(topic, range(count), -1))), topic
        assert node.kcat("-Ceqt", "t") == b"kept\n"
        assert node.stop() == 0, node.said()
