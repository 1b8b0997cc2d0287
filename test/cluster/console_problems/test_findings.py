"""The console has the findings of `dohle repair`, and names only what its user may describe."""
import json
import shlex

import problems
import pytest
from dohle import Node, check_dohle, until
from incident import ALTER_CONFIGS, CREATE, NAMES, SECURED, TOPIC, WRITE, Client, SecuredCluster, accepted, acl, by_name, check, incident, options
from openid import OpenIdProvider
from services import LOGIN_TIMEOUTS, Key
from topic_client import create

pytestmark = pytest.mark.logs_errors("records-lost")


@pytest.fixture(scope="module")
def cluster():
    with incident() as running:
        yield running


def test_a_healthy_node_has_no_finding_and_no_gap():
    with Node(http=True) as node:
        create(node, "t")
        client = Client(node.http)
        clear = {"denied": False, "mirrors": [], "problems": [], "replicasChecked": True}
        until(lambda: client.call("task", name="problems")["result"] == clear, "a complete check")
        assert client.call("permissions") == {}


def test_each_topic_of_an_unfinished_restore_is_marked():
    with Node(http=True) as node:
        for topic in "a", "b":
            create(node, topic, 1, {"dohle.restore.id": "--backup 1/archive"})
        client = Client(node.http)
        for topic, expected in (None, ["a", "b"]), ("a", ["a"]):
            problem = by_name(client.call("task", name="problems", topic=topic)["result"])["restore-unfinished"]
            assert sorted(name for name, _, _ in problem["affected"]) == expected


def test_permissions_follow_the_groups_of_a_token():
    with SecuredCluster(combined=["dohle"], settings=SECURED) as own, OpenIdProvider(Key(own.directory / "key"), f"http://{own[1].http}/") as provider:
        own[1].settings = {**provider.settings(), **LOGIN_TIMEOUTS, "sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER", "dohle.oauthbearer.groups.claim": "groups"}
        accepted(own.start()[1], "CreateAcls", 3, {"Creations": [acl("", CREATE, TOPIC, "t", Principal="Group:developers")]})
        own.settle()
        for group, expected in ("developers", 1 << CREATE), ("readers", 0):
            provider.changes, client = {"access": {"groups": [group]}}, Client(own[1].http)
            begun = client.call("sso-begin")
            client.headers["Authorization"] = client.call("sso-finish", ticket=begun["ticket"], **provider.authorize(begun["url"]))["authorization"]
            assert client.call("permissions") == {"cluster": 0, "anyTopic": expected}


def test_problems_are_those_of_the_command_worst_first(cluster):
    result, listed = check(cluster), problems.findings(*options(cluster))
    found = by_name(result)
    assert [name for name in found if name in NAMES] == NAMES
    for finding in listed:
        assert found[finding["name"]]["severity"] == {"problem": "error", "note": "note"}[finding["kind"]]
    offline = found["partition-offline"]
    assert (offline["count"], len(offline["examples"]), offline["affected"]) == (12, 10, [["clicks", i, "error"] for i in range(12)])
    assert offline["examples"][0].items() <= listed[0].items()
    assert not result["replicasChecked"] and "broker 2" in str(result["notChecked"])


def test_a_topic_has_only_its_own_problems(cluster):
    assert [(each["name"], each["affected"]) for each in check(cluster, topic="payments")["problems"]] == [("records-lost", [["payments", 0, "error"]])]
    assert check(cluster, topic="users") == {"denied": False, "mirrors": [], "problems": [], "replicasChecked": True}


def test_a_dead_mirror_has_an_age_and_no_lag(cluster):
    mirrors = {each["topic"]: each for each in check(cluster)["mirrors"]}
    assert {name: (each["state"], each["ready"]) for name, each in mirrors.items()} == {
        "invoices": ("mirror", False), "rates": ("mirror", True), "secret-missing": ("not-mirrored", False)}
    assert mirrors["invoices"]["ageMs"]["records"] >= 3600000 and mirrors["secret-missing"]["ageMs"] == {"records": None}
    (group,) = Client(cluster[1].http).login("admin").call("task", name="groups", groups=[{"groupId": "__dohle_mirror", "coordinator": 1}])["result"]
    assert group["lag"]["records"] is None


def test_hidden_topics_are_never_named(cluster):
    hidden = "secret-pay", "secret-old", "secret-missing"
    everything = json.dumps(check(cluster))
    assert all(name in everything for name in hidden)
    for user in "viewer", "guest":
        client = Client(cluster[1].http).login(user)
        assert "secret" not in json.dumps(client.call("task", name="problems"))
        for topic in hidden:
            assert check(cluster, user, topic=topic) == check(cluster, user, topic="secret-absent")
    assert by_name(check(cluster, "viewer"))[""]["severity"] == "error"


def test_without_describe_on_the_cluster_nothing_counts_as_checked(cluster):
    result = check(cluster, "guest")
    assert (result["denied"], result["replicasChecked"], result["mirrors"], list(by_name(result))) == (True, False, None, ["partition-offline"])
    assert check(cluster, "guest", denied=True) == result


def test_permissions_include_prefixes_and_need_no_describe(cluster):
    admin, viewer, guest = (Client(cluster[1].http).login(user).call("permissions") for user in ("admin", "viewer", "guest"))
    assert admin["cluster"] & 1 << CREATE and admin["anyTopic"] & 1 << WRITE
    assert (viewer, guest) == ({"cluster": 0, "anyTopic": 0}, {"cluster": 1 << ALTER_CONFIGS, "anyTopic": 1 << CREATE})
    Client(cluster[1].http).call("permissions", 401)


@pytest.mark.parametrize("topic", ["payments", "ledger"])
def test_the_command_ends_the_problem(cluster, topic):
    (problem,) = check(cluster, topic=topic)["problems"]
    values = {"FILE": options(cluster)[-1], "OFFSET": 0}
    check_dohle(*(values.get(word, word) for word in shlex.split(problem["examples"][0]["choices"][0]["command"])[1:]))
    until(lambda: not check(cluster, topic=topic)["problems"], "the end of the problem")
