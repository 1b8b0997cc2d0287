"""100 sequences of sequences.py, or DOHLE_SOAK_SEQUENCES. A failing one is shrunk."""
import collections
import concurrent.futures
import multiprocessing
import os
import traceback

import kafka
import pytest
from dohle import SEED
from hypothesis import Phase
from sequences import run_sequences

SEQUENCES = int(os.environ.get("DOHLE_SOAK_SEQUENCES", "100"))
PROCESSES = 2  # Each has a JVM.


def run_share(seed):
    """An exception would lose its steps on the way to the parent process."""
    try:
        return run_sequences(SEQUENCES // PROCESSES, seed, [Phase.generate, *[Phase.shrink] * ("DOHLE_NO_SHRINK" not in os.environ)])
    except Exception:  # noqa: BLE001
        return f"seed {seed}: {traceback.format_exc()}"


def test_sequences_have_the_same_effects():
    if reason := kafka.available():
        pytest.skip(reason)
    with concurrent.futures.ProcessPoolExecutor(PROCESSES, multiprocessing.get_context("spawn")) as pool:
        results = list(pool.map(run_share, range(SEED * PROCESSES, (SEED + 1) * PROCESSES)))
    assert not (failures := [result for result in results if isinstance(result, str)]), "\n".join(failures)
    print(dict(sorted(sum(results, collections.Counter()).items())))
