"""`--without` agrees with what happens when the node stops."""
import pytest
from drawn import run_draws


@pytest.mark.parametrize(("seed", "shape"), [(1, (3, 0, 1)), (2, (0, 1, 4))], ids=["combined", "dedicated"])
def test_draws(seed, shape):
    assert set(run_draws(seed, 4, shape)) == {False, True}
