"""A console login on every node of a cluster whose nodes share their settings."""
import contextlib
import http.client
import json
import subprocess
from concurrent.futures import ThreadPoolExecutor

import manual
import pytest
from dohle import check_dohle
from fixture import PASSWORD, SECURED, SecuredCluster
from logins import METADATA, REDIRECT_URL, at, log_in, sign_on, status_at, statuses, wait_for_consoles
from nodes import wait_for
from openid import OpenIdProvider
from services import LOGIN_TIMEOUTS, Key


@pytest.fixture(scope="module")
def provider(tmp_path_factory):
    with OpenIdProvider(Key(tmp_path_factory.mktemp("provider") / "key"), REDIRECT_URL) as running:
        yield running


@pytest.fixture(scope="module")
def cluster(provider):
    settings = {**SECURED, **provider.settings(), "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,OAUTHBEARER", "dohle.console.cluster.name": "staging",
                "metadata.log.max.record.bytes.between.snapshots": 4096, **LOGIN_TIMEOUTS}
    with SecuredCluster(controllers=["dohle"], brokers=["dohle"] * 2, settings=settings) as running:
        running[1].settings = {"dohle.console.trusted.proxies": "127.0.0.0/31, 2001:db8:1::/48"}
        running[2].settings = {"dohle.console.trusted.proxies": "127.0.0.2/31", "dohle.console.base.path": "/kafka"}
        running[101].settings = {"dohle.console.https.listener": "127.0.0.1:0", "dohle.console.base.path": "/other/"}
        wait_for_consoles(running.start("--add-scram", f"SCRAM-SHA-256=[name=guest,password={PASSWORD}]").nodes)
        yield running


def test_a_redirect_url_with_another_path_gets_a_warning(cluster):
    assert [node.id for node in cluster.nodes if "single sign-on returns to another path, /kafka/;" in node.output(100000)] == [101]


def test_logins_and_logouts_apply_on_every_node(cluster, provider):
    nodes = cluster.nodes
    for i, node in enumerate(nodes):
        for token in log_in(node), sign_on(provider, nodes[i - 1], node):
            assert statuses(nodes, token) == [200] * 3
            assert [status_at(node, wrong) for wrong in (token[:-1] + "!", f"{token}.{node.id}", token + ".x")] == [401] * 3
            at(nodes[i - 2], token).call("logout")
            cluster.settle()
            assert statuses(nodes, token) == [401] * 3


def test_logins_and_logouts_outlive_restarts_and_no_file_has_a_secret(cluster, provider):
    kept, ended = [log_in(cluster[1]), sign_on(provider, cluster[1], cluster[2])], log_in(cluster[2])
    assert cluster[2].stop() == 0
    at(cluster[1], ended).call("logout")
    cluster[2].start()
    for node in cluster[1], cluster[101]:
        assert node.stop() == 0
        stored = node.log.read_bytes() + b"".join(path.read_bytes() for path in node.directory.glob("__cluster_metadata-0/*"))
        assert not any(secret.encode() in stored for secret in (PASSWORD, "hunter2", *provider.granted, *(token.split()[1] for token in kept)))
        node.start()
    cluster.settle()
    assert [statuses(cluster.nodes, token) for token in (*kept, ended)] == [[200] * 3, [200] * 3, [401] * 3]


def test_a_deleted_credential_ends_its_logins(cluster):
    token = log_in(cluster[1], mechanism="SCRAM-SHA-256")
    assert statuses(cluster.nodes, token) == [200] * 3
    cluster.request("AlterUserScramCredentials", 0, {"Deletions": [{"Name": "guest", "Mechanism": 1}]})
    cluster.settle()
    assert statuses(cluster.nodes, token) == [401] * 3


def test_concurrent_calls_use_each_refresh_token_once(cluster, provider):
    provider.lifetimes = [1, 1, 1]
    token, granted = sign_on(provider, cluster[1], cluster[2]), len(provider.granted)
    with ThreadPoolExecutor(6) as pool:
        def renewed():
            assert set(pool.map(lambda node: status_at(node, token), cluster.nodes * 2)) == {200}
            return len(provider.granted) == granted + 3
        wait_for("three renewals", renewed)
    assert statuses(cluster.nodes, token) == [200] * 3


def test_a_shutdown_during_a_renewal_does_not_lose_the_refresh_token(cluster, provider):
    def is_stopping():
        """A stopping node lets the pages repeat a failed read. This one names a broker that does not exist."""
        with contextlib.closing(http.client.HTTPConnection(node.http, timeout=60)) as connection:
            connection.request("POST", METADATA[0], json.dumps(json.loads(METADATA[1]) | {"broker": 7}), at(node, other).headers)
            return connection.getresponse().getheader("Retry-After") == "0"

    node, provider.lifetimes = cluster[1], [1]
    other, token = log_in(node), sign_on(provider, node, node)
    provider.open.clear()
    provider.requests.clear()
    with ThreadPoolExecutor(1) as pool:
        pool.submit(wait_for, "a renewal", lambda: provider.requests or not at(node, token).send(*METADATA))
        wait_for("the request to the provider", lambda: provider.requests)
        node.process.terminate()
        wait_for("the shutdown", lambda: not node.running or is_stopping())
        provider.open.set()
    assert node.process.wait(60) == 0
    node.start()
    assert statuses(cluster.nodes, token) == [200] * 3


def test_the_console_is_served_with_and_without_its_path(cluster):
    client = at(cluster[2])
    assert client.send("/kafka/") == client.send("/") and '="/' not in client.send("/")[1]
    assert [client.send(path)[0] for path in ("/kafka", "/kafka/console/main.js", "/kafka2/", "/kafka/metrics")] == [308, 200, 404, 404]
    assert json.loads(client.send("/kafka/console/api/status", "{}")[1])["cluster"] == "staging"


@pytest.mark.parametrize(("chain", "user"), [
    ("192.0.2.1", "192.0.2.1"), ("198.51.100.9, 192.0.2.2:4711, 2001:db8:1::5", "192.0.2.2"), ("[2001:db8:2::3]:4711", "2001:db8:2::3"),
    ("2001:db8:1::4,127.0.0.1", "2001:db8:1::4"), ("198.51.100.9, user=admin", "127.0.0.1")])
def test_the_audit_trail_has_the_address_behind_a_trusted_proxy(cluster, chain, user):
    client = at(cluster[1], log_in(cluster[1]))
    client.headers |= {"X-Forwarded-For": chain, "X-Forwarded-Proto": "https", "X-Forwarded-Host": "tools.example", "Origin": "https://tools.example"}
    client.kafka("DeleteTopics", 5, {"topicNames": ["t"]})
    (command,) = manual.blocks("docs/audit.md", "sh", "Changes in the web console")
    search = command.replace("sudo journalctl -u dohle", f"cat '{cluster[1].log}'")
    wait_for("the audit line", lambda: f"User:guest host={user} console-request=DeleteTopics" in subprocess.getoutput(search))
    assert [client.send(path)[0] for path in ("/metrics", "/explain/quorum", "/healthz")] == [404, 404, 200]
    for change in {"Origin": "https://other.example"}, {"X-Forwarded-Proto": "http", "Origin": "http://tools.example"}:
        assert client.send(*METADATA, **change)[0] == 403
    assert at(cluster[2]).send(*METADATA, **client.headers)[0] == 403


@pytest.mark.parametrize("setting", ["base.path=kafka", "base.path=//other.example/", "trusted.proxies=*", "trusted.proxies=192.0.2.0/33"])
def test_a_wrong_setting_stops_the_start(setting):
    errors = check_dohle("start", "--test", "--set", f"dohle.console.{setting}", status=1).stderr
    assert "must be" in errors and setting.partition("=")[0] in errors


def test_the_console_works_without_a_controller(cluster):
    kept, ended = log_in(cluster[1]), log_in(cluster[1])
    cluster.settle()
    assert cluster[101].stop() == 0
    with ThreadPoolExecutor(2) as pool:
        login, logout = pool.submit(log_in, cluster[1]), pool.submit(at(cluster[1], ended).call, "logout", 503)
        assert statuses(cluster.brokers, kept) == [200, 200]
    local = login.result()
    assert "other nodes may still accept" in logout.result() and status_at(cluster[1], ended) == 401
    assert statuses(cluster.brokers, local) == [200, 421]
    at(cluster[2], local).call("logout", 421)
    at(cluster[1], local).call("logout")
    assert status_at(cluster[1], local) == 401
    cluster[101].start()
    wait_for("the logout to be stored", lambda: statuses(cluster.nodes, ended) == [401] * 3)
