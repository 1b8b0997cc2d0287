"""A large dohle.memory.max costs no page faults, and still bounds the resident memory."""
import mmap
import statistics
import subprocess
import time
from pathlib import Path

import pytest
import topic_client
from batches import batch
from dohle import Node
from kmsg import Connection

ROOT = Path(__file__).resolve().parents[3]


def page_faults(node):
    return int(Path(f"/proc/{node.process.pid}/stat").read_text().rpartition(")")[2].split()[7])


@pytest.mark.parametrize("limit_mib", [384, 3072])
def test_large_batches_reuse_memory(limit_mib):
    data, faults = batch(values=[bytes(950_000)], first_ms=int(time.time() * 1000)), []
    with Node({"dohle.shards": 1, "dohle.memory.max": limit_mib << 20}) as node:
        topic_client.create(node, "t")
        with Connection(node.port) as connection:
            for _ in range(21):
                before = page_faults(node)
                assert topic_client.produce_errors(connection, "t", data) == [0]
                faults.append(page_faults(node) - before)
    assert statistics.median(faults) < len(data) / mmap.PAGESIZE / 4, faults


def test_free_blocks_of_other_threads_stay_within_the_limit(tmp_path):
    """This is no unit test, because the sanitizers replace malloc."""
    sources = [Path(__file__).with_name("heaps.c"), "src/cli/server/start_memory.c", "src/sys/memory.c",
               "src/sys/platform/linux_process.c", "src/sys/platform/system_linux.c"]
    subprocess.run(["gcc", "-D_GNU_SOURCE", "-Isrc", "-ffunction-sections", "-Wl,--gc-sections", *sources, "-o", tmp_path / "heaps"], cwd=ROOT, check=True)
    for limit_mib, *end_blocks in ((96,), (300,), (500, "12")):
        peak_mib = int(subprocess.check_output([tmp_path / "heaps", str(limit_mib), *end_blocks]))
        assert limit_mib / 2 < peak_mib <= limit_mib
