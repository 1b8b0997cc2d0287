"""Neither a user nor a visitor without a login can keep others out of the console."""
import base64
from concurrent.futures import ThreadPoolExecutor

import pytest
from fixture import SECURED, SecuredCluster
from logins import METADATA, at, log_in, status_at, wait_for_consoles
from nodes import wait_for

SESSIONS_PER_USER = 16
THREADS = 12


@pytest.fixture(scope="module")
def cluster():
    with SecuredCluster(controllers=["dohle"], brokers=["dohle"], settings=SECURED | {"delegation.token.secret.key": "key"}) as running:
        wait_for_consoles(running.start().nodes)
        yield running


def test_delegation_tokens_share_the_limit_of_their_owner(cluster):
    broker = cluster[1]
    other, oldest = log_in(broker), log_in(broker, "admin")
    tokens = [cluster.request("CreateDelegationToken", 3, {"MaxLifetimeMs": -1}) for _ in range(2)]
    cluster.settle()
    for token in tokens * (SESSIONS_PER_USER // 2):
        at(broker).call("login", user=token["TokenId"], password=base64.b64encode(token["Hmac"]).decode(), mechanism="SCRAM-SHA-256", token="on")
    cluster.settle()
    assert [status_at(broker, token) for token in (other, oldest)] == [200, 401]


@pytest.mark.parametrize("name", ["status", "logout"])
def test_unknown_sessions_leave_threads_for_others_while_no_controller_responds(cluster, name):
    user, visitor = at(cluster[1], log_in(cluster[1])), at(cluster[1], "Bearer " + "x" * 43)
    cluster.settle()
    calls = []

    def visitors_are_refused():
        done = [call.result() for call in calls if call.done()]
        if any(status == 429 and "unknown logins" in text for status, text in done):
            return True
        if len(calls) - len(done) < THREADS // 2:
            calls.append(pool.submit(visitor.send, f"/console/api/{name}", "{}"))
        return False

    with ThreadPoolExecutor(THREADS) as pool:
        cluster[101].pause()
        try:
            wait_for("a refusal before half of the threads wait", visitors_are_refused)
            assert user.send(*METADATA)[0] == 200
        finally:
            cluster[101].resume()
