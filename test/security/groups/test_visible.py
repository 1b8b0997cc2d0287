"""An operator can see who a login is, who may use a topic, and whom a new ACL stops."""
import json
import shlex

import manual
import pytest
from cases import fetch, produce
from dohle import check_dohle
from grouped import CLAIM, CREATE, Grouped, group_acl, token
from secured import ANY_ACL, PASSWORD, Secured, acl, errors, values


@pytest.fixture(scope="module")
def cluster():
    with Grouped() as made:
        yield made.start_with_policy()
        assert made[1].stop() == 0


def login(cluster, **settings):
    settings = {"security.protocol": "SASL_PLAINTEXT"} | {name.replace("_", "."): value for name, value in settings.items()}
    return "-b", f"127.0.0.1:{cluster[1].sasl_ports[0]}", *(word for pair in settings.items() for word in ("-X", "=".join(pair)))


def with_password(cluster, user):
    return login(cluster, sasl_mechanism="PLAIN", sasl_username=user, sasl_password=PASSWORD)


def with_token(cluster, path, **claims):
    path.write_text(token(**claims))
    return login(cluster, sasl_mechanism="OAUTHBEARER", sasl_oauthbearer_token_endpoint_url=f"file://{path}")


def warnings(cluster, words):
    return check_dohle("acl", "add", *shlex.split(words), "--dry-run", "-b", cluster.bootstrap).stderr


def explain(cluster, words, *options):
    return check_dohle("explain", "access", *words.split(), *options, "--data", cluster[1].directory).stdout


def access(cluster, topic):
    shown = json.loads(check_dohle("topic", "access", topic, "--json", "-b", cluster.bootstrap).stdout)
    return {(row["principal"], row["host"]): (row["read"], row["write"]) for row in shown["access"]}, shown["notes"]


def test_a_user_without_permissions_sees_the_own_name_and_groups(cluster, tmp_path):
    def whoami(*words):
        return check_dohle("user", "whoami", *words).stdout
    member = with_token(cluster, tmp_path / "token", groups=["z\x1b", "/analysts"])
    assert json.loads(whoami("--json", *member)) == {"principal": "User:alice", "access": "acls", "groupsKnown": True, "groups": ["/analysts", "z\x1b"]}
    assert whoami(*member).startswith("User:alice\nGroup:/analysts\nGroup:z") and "\x1b" not in whoami(*member)
    assert "groups unknown" in whoami(*with_token(cluster, tmp_path / "token"))
    assert whoami(*with_password(cluster, "alice")) == "User:alice\nin no group\n"
    assert whoami(*with_password(cluster, "admin")).startswith("User:admin (super user)")


def test_asking_for_the_login_reveals_nothing_else(cluster):
    keys = ["dohle.caller.groups", "dohle.caller.principal", "dohle.super.user", "log.retention.ms"]
    check_dohle("cluster", "set", "log.retention.ms=123456789", "--yes", "-b", cluster.bootstrap)
    cluster.settle()
    request = {"Resources": [{"ResourceType": 4, "ResourceName": name, "ConfigurationKeys": keys} for name in ("", "1", "")]}
    own, *others = cluster.ask("alice", "DescribeConfigs", 4, request)["Results"]
    assert values(own["Configs"], "Value") == ["User:alice", "acls", "known", "a", "of-alice", "z"]
    assert [(other["ErrorCode"], other["Configs"]) for other in others] == [(31, [])] * 2


def test_a_topic_shows_what_the_broker_decides(cluster):
    cluster.grant(acl("bob", "Read Topic t", prefixed=True), acl("bob", "Write Topic t", deny=True),
                  acl("carol", "Read Topic *", host="10.0.0.0/8"), acl("carol", "Read Topic t", deny=True, host="10.0.0.0/24"))
    rows, notes = access(cluster, "t")
    both, writes = ("allowed", "allowed"), ("not allowed", "allowed")
    assert rows == {("Group:guests", "*"): ("not allowed", "denied"), ("Group:staff", "*"): both, ("User:*", "*"): writes,
                    ("User:ANONYMOUS", "*"): both, ("User:admin", "*"): both, ("User:bob", "*"): ("allowed", "denied"),
                    ("User:carol", "10.0.0.0/8"): both, ("User:carol", "10.0.0.0/24"): ("denied", "allowed")}
    assert "lacks the groups claim" in notes[0]
    for user, groups, principal in ("bob", [], "User:bob"), ("x", [], "User:*"), ("x", ["staff"], "Group:staff"), ("x", ["guests"], "Group:guests"):
        with cluster.bearer(token(user, groups=groups)) as connection:
            real = [not errors(connection.ask(*request)) for request in (("Fetch", 12, fetch()), ("Produce", 9, produce()))]
        assert real == [verdict == "allowed" for verdict in rows[principal, "*"]], principal
    assert "CLUSTER_AUTHORIZATION_FAILED" in check_dohle("topic", "access", "t", *with_password(cluster, "alice"), status=1).stderr


def test_the_commands_of_the_manual(cluster):
    for block in manual.blocks("docs/security.md", "sh", "See who may do what"):
        assert "User:ANONYMOUS" in check_dohle(*block.split()[1:], "-b", cluster.bootstrap).stdout


def test_a_denial_names_whom_it_stops(cluster):
    cluster.grant(acl("shop", "Write Topic sales"), acl("audit", "Read Topic sal", prefixed=True), acl("other", "Write Topic else"),
                  acl("admin", "All Topic sales"), group_acl("staff", "Write Topic sales"))
    before = cluster.request("DescribeAcls", 3, ANY_ACL)
    warning = warnings(cluster, "Group:contractors write topic:sales --deny")
    assert "it can stop User:shop\n" in warning and f"{CLAIM}.optional=true" in warning
    assert "it can stop Group:staff, User:shop\n" in warnings(cluster, "User:* write topic:sa --prefixed --deny")
    assert "User:audit" in warnings(cluster, "User:* all topic:sales --deny")
    assert "super user" in warnings(cluster, "User:admin read topic:sales --deny")
    assert warnings(cluster, "User:shop read topic:sales --deny") == warnings(cluster, "Group:staff read topic:sales") == ""
    assert cluster.request("DescribeAcls", 3, ANY_ACL) == before
    cluster.grant(acl("alice", "Alter Cluster"))
    assert "your own login" in check_dohle("acl", "add", "User:alice", "alter", "cluster", "--deny", "-n", *with_password(cluster, "alice")).stderr


def test_an_acl_that_matches_nobody_gets_one_warning(cluster):
    for principal, expected in (("'User:bob '", "space"), ("'User:bob\t'", "space"), ("'User:bob\u00a0'", "space"), ("User:", "no name"),
                                ("User:team-*", "only wildcard"), ("group:staff", "write Group:NAME")):
        (line,) = warnings(cluster, f"{principal} read,write topic:a topic:b").splitlines()
        assert expected in line
    cluster.grant(acl("bob ", "Read Topic spaced", deny=True))
    assert '"User:bob "' in check_dohle("acl", "list", "topic:spaced", "-b", cluster.bootstrap).stdout


def test_explain_access_has_the_verdict_for_a_token_without_groups(cluster):
    text = explain(cluster, "User:shop write topic:t")
    assert text.startswith("allowed") and "but denied" in text and "ACL: Group:guests write topic:t --deny" in text
    assert json.loads(explain(cluster, "User:shop write topic:t", "--json"))["deniedIfGroupsUnknown"]
    assert f"{CLAIM}.optional" in explain(cluster, "User:shop write topic:t --unknown-groups")
    for words in "User:shop write topic:t --member-of staff", "User:admin write topic:t":
        assert "but denied" not in explain(cluster, words)


def test_explain_access_knows_the_permissions_on_the_cluster(cluster):
    cluster.grant(acl("maker", "Create Cluster"), acl("maker", "Delete Cluster"), acl("maker", "Create Topic new", deny=True))
    with cluster.bearer(token("maker", groups=[])) as connection:
        assert not errors(connection.ask(*CREATE))
    assert explain(cluster, "User:maker create topic:new").startswith("allowed")
    assert "Delete on the cluster" in explain(cluster, "User:maker delete topic:new")
    assert "idempotent producer works" in explain(cluster, "User:maker idempotent-write cluster")


def test_the_advised_setting_spares_applications():
    with Grouped(settings={f"{CLAIM}.optional": "true"}) as cluster:
        cluster.start_with_policy()
        assert "write" in cluster.rights(user="shop")
        for text in warnings(cluster, "Group:contractors all topic:t --deny"), explain(cluster, "User:shop write topic:t"):
            assert "delegation token" in text and "optional" not in text


def test_the_first_acl_closes_an_open_topic():
    with Secured(settings={"allow.everyone.if.no.acl.found": "true"}) as cluster:
        cluster.start().create_topic("t", replicas=1)
        assert access(cluster, "t")[0]["User:*", "*"] == ("allowed", "allowed")
        assert warnings(cluster, "User:bob read,write topic:t").count("its first ACL stops every login") == 1
        assert "match nobody" in warnings(cluster, "Group:staff read topic:t")
        cluster.grant(acl("bob", "Read Topic t"))
        assert access(cluster, "t")[0]["User:*", "*"] == ("not allowed", "not allowed")
        assert warnings(cluster, "User:carol read topic:t") == ""


def test_a_reader_that_may_not_describe_the_topic_is_shown_as_denied(cluster):
    cluster.create_topic("unfindable", 1, 1)
    cluster.grant(acl("bob", "Read Topic unfindable"), acl("bob", "Describe Topic unfindable", deny=True))
    assert access(cluster, "unfindable")[0]["User:bob", "*"] == ("denied", "denied")


def test_a_dry_run_says_that_its_user_cannot_check(cluster):
    done = check_dohle("acl", "add", "Group:x", "read", "topic:t", "--deny", "--dry-run", *with_password(cluster, "bob"))
    assert "lacks the permission Describe on the cluster" in done.stderr and "groups.claim" not in done.stderr
