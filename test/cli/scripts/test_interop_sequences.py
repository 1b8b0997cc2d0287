"""A few sequences of sequences.py."""
import kafka
import pytest
from dohle import SEED
from hypothesis import Phase
from sequences import run_sequences


def test_sequences_have_the_same_effects():
    if reason := kafka.available():
        pytest.skip(reason)
    counts = run_sequences(5, SEED, [Phase.generate])
    print(dict(counts))
    assert counts["steps that changed the server"] > 0
