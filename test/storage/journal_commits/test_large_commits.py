"""Journals of version 4. The fixture is a log directory that large_commits.crash() left. Never regenerate it."""
import subprocess
from pathlib import Path

import pytest
from dohle import Node
from large_commits import SETTINGS, crash, expect_records, replay


def test_a_node_with_little_memory_replays_a_large_commit():
    with Node(SETTINGS) as node:
        topic = crash(node)
        node.settings["dohle.memory.max"] = 64 << 20
        node.start()
        expect_records(node, topic)


@pytest.mark.parametrize("by_command", [False, True])
def test_the_fixture_is_replayed(tmp_path, by_command):
    subprocess.run(["tar", "-xzf", Path(__file__).with_name("version-4.tar.gz"), "-C", tmp_path], check=True)
    assert (tmp_path / ".dohle-journal.0").read_bytes()[4:16] == b"DOHLEJNL\0\0\0\4"
    if by_command:
        replay(tmp_path)
    with Node(data=str(tmp_path)) as node:
        expect_records(node, "t0")
