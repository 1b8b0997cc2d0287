"""Records that only a journal has are replayed, at startup or by `dohle log replay`."""
import journal_fixture
import large_commits
import pytest
import state
from dohle import Node, check_dohle, find_files, until
from fixture_files import extract, named

# Older journals have other formats, so each way to replay is tested on each of them.
WAYS = [(name, by_command) for index, name in enumerate(named("journal")) for by_command in (False, True) if "." not in name or index % 2 == by_command]


@pytest.mark.parametrize(("name", "by_command"), WAYS)
def test_a_journal(name, by_command, tmp_path):
    served, data = extract(name, tmp_path), tmp_path / "data"
    assert not (data / f"tiered-0/{0:020}.log").exists()
    assert "records that the segments may lack" in check_dohle("log", "check", data, status=1).stdout
    if by_command:
        check_dohle("log", "replay", data)
    with journal_fixture.node_in(tmp_path, shards=3 if by_command else 1) as node:
        state.compare(journal_fixture.observe(node), served)
        with state.connect(node) as client:
            for i in range(6):  # Rolls a segment.
                assert journal_fixture.append(client, "tiered", 0, b"new" * 150) == len(served["tiered"]) + i
        until(lambda: len(find_files(data, "tiered-0/*.log")) == 1, "the next copy")
        extended = journal_fixture.observe(node)
        assert len(extended["tiered"]) == len(served["tiered"]) + 6
        node.kill()
        node.start()
        state.compare(journal_fixture.observe(node), extended)
        assert node.stop() == 0
        assert "lost" not in node.said()
    assert not list(data.glob("*stray*"))
    check_dohle("log", "check", data)


@pytest.mark.parametrize("by_command", [False, True])
@pytest.mark.parametrize("name", named("commit"))
def test_a_large_commit(name, by_command, tmp_path):
    served, data = extract(name, tmp_path), tmp_path / "data"
    assert (data / ".dohle-journal.0").read_bytes()[4:16] == b"DOHLEJNL\0\0\0\4"
    assert b"journaled" not in b"".join(path.read_bytes() for path in data.glob(f"{served['topic']}-*/*.log"))
    if by_command:
        large_commits.replay(data)
    with Node(data=str(data)) as node:
        large_commits.expect_records(node, served["topic"])
