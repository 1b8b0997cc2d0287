"""200 draws, on 40 clusters."""
import pytest
from dohle import SEED
from drawn import run_draws


@pytest.mark.parametrize("number", range(40), ids="cluster{:02}".format)
def test_draws(number):
    run_draws(f"{SEED}/{number}", 5)
