"""500 sequences, or DOHLE_SOAK_SEQUENCES, and a tenth as many on Kafka. A failing one is shrunk, unless DOHLE_NO_SHRINK is set."""
import collections
import concurrent.futures
import multiprocessing
import os
import traceback

import kafka
import pytest
from dohle import SEED
from sequences import run_sequences

SEQUENCES = int(os.environ.get("DOHLE_SOAK_SEQUENCES", "500"))
SHRINKS = "DOHLE_NO_SHRINK" not in os.environ
PROCESSES = 5  # A sequence mostly waits.


def run_share(seed):
    """An exception would lose its steps on the way to the parent process."""
    try:
        return run_sequences("dohle", SEQUENCES // PROCESSES, seed, SHRINKS)
    except Exception:  # noqa: BLE001
        return f"seed {seed}: {traceback.format_exc()}"


def test_clients_see_what_the_files_say():
    with concurrent.futures.ProcessPoolExecutor(PROCESSES, multiprocessing.get_context("spawn")) as pool:
        results = list(pool.map(run_share, range(SEED * PROCESSES, (SEED + 1) * PROCESSES)))
    assert not (failures := [result for result in results if isinstance(result, str)]), "\n".join(failures)
    print(dict(sorted(sum(results, collections.Counter()).items())))


def test_clients_of_kafka_see_what_the_files_say():
    if reason := kafka.available():
        pytest.skip(reason)
    print(dict(sorted(run_sequences("kafka", SEQUENCES // 10, SEED, SHRINKS, restarts=1).items())))
