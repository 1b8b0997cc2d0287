"""A million requests under the sanitizers, and more for the ordinary program's memory. BUGGY_REQUESTS sets another number."""
import itertools
import os

import pytest
from dohle import SEED
from messages import APIS
from trial import ADMINISTRATOR, IMPOSTOR, RESTRICTED, Setup

TRIAL_REQUESTS = 15000
SETUPS = [Setup(ADMINISTRATOR, shards=1), Setup(ADMINISTRATOR, shards=4, dynamic=True), Setup(ADMINISTRATOR, shards=8), Setup(ADMINISTRATOR, nodes=3),
          Setup(ADMINISTRATOR, nodes=3, dynamic=True), Setup(RESTRICTED, shards=1), Setup(RESTRICTED, shards=8), Setup(RESTRICTED, nodes=3),
          Setup(IMPOSTOR, shards=1), Setup(IMPOSTOR, shards=4, dynamic=True), Setup(IMPOSTOR, nodes=3), Setup(IMPOSTOR, nodes=3, dynamic=True)]
COUNT = -(-int(os.environ.get("BUGGY_REQUESTS", "1000000")) // TRIAL_REQUESTS)
TRIALS = [*itertools.islice(itertools.cycle(SETUPS), COUNT), *(Setup(ADMINISTRATOR, shards=shards, sanitized=False) for shards in (1, 8) * (COUNT // 20))]
# A player logs in before its first request, and no topology description plugin exists.
NEVER_SUCCEED = {"SaslHandshake", "SaslAuthenticate", "StreamsGroupTopologyDescriptionUpdate"}
MIN_SUCCESS_SHARE = 0.15  # Usually it is 0.3 to 0.6. Below this, the requests reach no deep state.


def logged_errors(setup):
    """A node rightly logs an error if a made-up node claims to lead its quorum."""
    return pytest.mark.logs_errors(*{IMPOSTOR: [""], ADMINISTRATOR: ["leads another quorum with this cluster id"], RESTRICTED: []}[setup.role])


@pytest.mark.parametrize("number, setup", [pytest.param(*trial, id=f"{trial[0]}-{trial[1]}", marks=logged_errors(trial[1])) for trial in enumerate(TRIALS)])
def test_trial(play, number, setup):
    report = play(setup, f"{SEED} {number}", TRIAL_REQUESTS, only_certain=False)
    assert report.share() > MIN_SUCCESS_SHARE, report.table()


def test_every_api_has_succeeded(totals):
    assert {api for api in APIS if not totals.successes[api]} <= NEVER_SUCCEED
