"""The release is filled until it refuses more. With the same settings, today's build must serve all that it accepted."""
import contextlib
import itertools

import topic_calls
from dohle import Node
from history import released_program
from topic_client import ask, try_create
from upgrade import starting

SETTINGS = {"dohle.memory.max": 64 << 20, "dohle.shards": 1}


def fill(node: Node) -> dict[str, int]:
    """Goes on to smaller topics after a refusal. Returns the number of partitions of each topic."""
    created = {}
    for count in (1000, 50):
        for number in itertools.count():
            assert number < 10000, "the release has refused nothing"
            if try_create(node, topic := f"n{count}_{number}", count)["ErrorCode"] != 0:
                break
            created[topic] = count
    return created


def full_of_partitions() -> None:
    with contextlib.ExitStack() as stack:
        with starting(released_program()):
            node = stack.enter_context(Node(SETTINGS))
        node.kcat("-Pt", "t", data=b"kept\n")
        created = fill(node)
        assert created
        node.stop()
        node.start()
        for topic, count in created.items():
            assert not topic_calls.errors_of(ask(node, *topic_calls.list_offsets(topic, range(count), -1))), topic
        assert node.kcat("-Ceqt", "t") == b"kept\n"
        assert node.stop() == 0, node.said()
