"""A scrub, like `dohle log check`, gives no all-clear for a segment that it cannot open."""
from pathlib import Path

import pytest
from batches import batch
from dohle import Node, check_dohle
from topic_client import create, list_offsets, produce_errors


@pytest.mark.logs_errors("records-lost")
def test_a_segment_that_cannot_be_opened():
    with Node() as node:
        create(node, "birds", 1, {"segment.bytes": 1048576, "retention.ms": -1})
        for _ in range(6):
            assert produce_errors(node, "birds", batch(values=[b"x" * 360000])) == [0]
        assert node.stop() == 0
        node.start()
        assert list_offsets(node, "birds") == [(0, 6)]
        first, second, _ = sorted(Path(node.directory).glob("birds-0/*.log"))
        scrub = ["repair", "birds", 0, "--scrub", "-b", node.address, "--timeout", 60]
        kept = first.rename(Path(node.directory, "kept"))
        first.symlink_to(first.name)  # Unlike a permission, this also stops root.
        check_dohle("log", "check", node.directory, status=1)
        assert f"could not read {first.name}" in check_dohle(*scrub, status=1).stdout
        assert "`dohle repair birds 0 --scrub`" in check_dohle("repair", "-b", node.address, status=1).stdout
        kept.replace(first)
        check_dohle(*scrub)

        first.unlink()
        first.symlink_to(first.name)
        with second.open("r+b") as segment:
            segment.seek(1000)
            segment.write(b"y")
        assert "offsets 2 to 2 are corrupt" in check_dohle(*scrub, status=1).stdout
