"""200 sequences, or DOHLE_SOAK_SEQUENCES."""
import os

from dohle import SEED
from test_interop_sequences import run_sequences

SEQUENCES = int(os.environ.get("DOHLE_SOAK_SEQUENCES", "200"))


def test_members_come_and_go_in_any_order(tmp_path):
    run_sequences(range(SEED * 1000, SEED * 1000 + SEQUENCES), tmp_path, side_by_side=16)
