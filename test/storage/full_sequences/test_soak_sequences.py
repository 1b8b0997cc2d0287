"""300 sequences, or DOHLE_SOAK_SEQUENCES. A failing one is shrunk, unless DOHLE_NO_SHRINK is set."""
import collections
import concurrent.futures
import multiprocessing
import os
import traceback

import pytest
import small_disks
from dohle import SEED
from hypothesis import Phase
from test_sequences import run_sequences

SEQUENCES = int(os.environ.get("DOHLE_SOAK_SEQUENCES", "300"))
PROCESSES = 6  # A sequence mostly waits.


def run_share(seed):
    """An exception would lose its steps on the way to the parent process."""
    try:
        return run_sequences(SEQUENCES // PROCESSES, seed, [Phase.generate, *[Phase.shrink] * ("DOHLE_NO_SHRINK" not in os.environ)])
    except Exception:  # noqa: BLE001
        return f"seed {seed}: {traceback.format_exc()}"


def test_no_order_of_filling_freeing_and_restarting_stops_the_clients():
    if not small_disks.available():
        pytest.skip("mounting needs root")
    with concurrent.futures.ProcessPoolExecutor(PROCESSES, multiprocessing.get_context("spawn")) as pool:
        results = list(pool.map(run_share, range(SEED * PROCESSES, (SEED + 1) * PROCESSES)))
    assert not (failures := [result for result in results if isinstance(result, str)]), "\n".join(failures)
    print(dict(sorted(sum(results, collections.Counter()).items())))
