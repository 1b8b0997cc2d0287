"""Release 0.4.0 takes over after a crash with large commits."""
import sys
from pathlib import Path
from unittest.mock import patch

import dohle
import pytest
from large_commits import SETTINGS, crash, expect_records, replay

sys.path.insert(0, str(dohle.ROOT / "test/project/releases"))
from history import released_program  # noqa: E402


@pytest.mark.logs_errors("unknown format version|could not open the data directories|offline")
def test_the_release_refuses_the_journal_until_it_is_replayed():
    program = released_program("32b6168b")
    with dohle.Node(SETTINGS) as node:
        topic = crash(node)
        journal = Path(node.directory, ".dohle-journal.0")
        before = journal.read_bytes()
        with patch.object(dohle, "DOHLE", program):
            node.launch()
        assert node.process.wait(dohle.DEADLINE_SECONDS) == 1
        assert "replay it with the release that wrote it" in node.said()
        assert journal.read_bytes() == before
        replay(node.directory)
        with patch.object(dohle, "DOHLE", program):
            node.start()
        expect_records(node, topic)
