"""Old Kafka releases write larger logs, and Dohle takes them over."""
from pathlib import Path

import kafka
import pytest
import swap
from dohle import SEED
from old_cluster import VERSIONS, Load, write

LOAD = Load(batches=600, value_bytes=2000, fetch_bytes=128 << 10, segment_bytes=1 << 20, index_interval_bytes=4096)
STEP = 5


@pytest.mark.parametrize("version", VERSIONS)
def test_swap(version: str, tmp_path: Path) -> None:
    if reason := kafka.available(version):
        pytest.skip(reason)
    write(version, LOAD, tmp_path, SEED)
    swap.check_replicas(version, tmp_path)
    if version != "3.3.2":  # Its metadata version allows only one log directory.
        swap.check_copies(version, tmp_path, STEP)
    swap.check_cleanup(version, tmp_path, STEP)
