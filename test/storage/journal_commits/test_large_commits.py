"""Journals of version 4. storage/upgrade replays those of releases."""
from dohle import Node
from large_commits import SETTINGS, crash, expect_records


def test_a_node_with_little_memory_replays_a_large_commit():
    with Node(SETTINGS) as node:
        topic = crash(node)
        node.settings["dohle.memory.max"] = 64 << 20
        node.start()
        expect_records(node, topic)
