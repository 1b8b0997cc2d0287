"""A minute of the buggy client, which fails only for a crash, a sanitizer report or a malformed response. README.md describes a trial."""
import pytest
from dohle import SEED
from trial import ADMINISTRATOR, IMPOSTOR, RESTRICTED, Setup

TRIALS = [(Setup(ADMINISTRATOR, shards=1), 8000), (Setup(ADMINISTRATOR, nodes=3), 5000), (Setup(RESTRICTED, shards=4), 8000),
          (Setup(IMPOSTOR, shards=4, dynamic=True), 5000), (Setup(ADMINISTRATOR, shards=8, sanitized=False), 12000)]


@pytest.mark.logs_errors("")
@pytest.mark.parametrize("setup, requests", [pytest.param(*trial, id=str(trial[0])) for trial in TRIALS])
def test_trial(play, setup, requests):
    play(setup, f"{SEED} {setup}", requests, only_certain=True)
