import kafka
import pytest
from dohle import SEED
from sequences import run_sequences


def test_clients_of_kafka_see_what_the_files_say():
    if reason := kafka.available():
        pytest.skip(reason)
    counts = run_sequences("kafka", 4, SEED, restarts=0)
    print(dict(counts))
    assert counts["applies"] > counts["sequences"]
