"""ACLs for the groups that a token lists."""
import base64
import json
import shlex
import subprocess

import manual
import matrix
import problems
import pytest
import sasl
from cases import fetch, produce
from dohle import DOHLE, KCAT, check_dohle, free_port, until
from grouped import CLAIM, CREATE, LOGIN_GROUPS_TAG, NO_GROUP, SPLIT, STAFF, UNKNOWN, Grouped, group_acl, rights, token
from registry_client import Registry
from secured import PASSWORD, acl, errors, values

TOKENS = {"delegation.token.secret.key": "secret"}
STEPS = "Give permissions to a group"


@pytest.fixture(scope="module")
def cluster():
    """The controller lacks the setting."""
    with Grouped(settings={CLAIM: None, "sasl.server.max.receive.size": 524288, **TOKENS}, **SPLIT) as made:
        made.registry_port = free_port()
        made[1].settings |= dict([manual.blocks("docs/security.md", "properties", STEPS)[0].strip().split("=")]) | {
            "dohle.shards": 3, "dohle.registry.listener": f"127.0.0.1:{made.registry_port}", "dohle.registry.security.listener.name": "CLIENTS"}
        yield made.start_with_policy()
        assert [node.stop() for node in made.nodes] == [0, 0]


def delegation_token(cluster, **claims):
    with cluster.bearer(token(**claims)) as connection:
        made = connection.ask("CreateDelegationToken", 3, {"MaxLifetimeMs": -1})
    assert not errors(made)
    cluster.settle()
    return made["TokenId"], base64.b64encode(made["Hmac"]).decode()


def delegated_rights(cluster, **claims):
    credentials = delegation_token(cluster, **claims)
    with cluster.connect() as connection:
        assert sasl.scram(connection, *credentials, extensions=",tokenauth=true")["ErrorCode"] == 0
        return rights(connection)


def explain(node, words):
    return json.loads(check_dohle("explain", "access", *shlex.split(words), "--json", "--data", node.directory).stdout)


@pytest.mark.parametrize("options", [{"settings": {"dohle.shards": 3}}, SPLIT], ids=["three_shards", "separate_controller"])
def test_every_api(options):
    _, failures = matrix.run(cluster_class=Grouped, **options)
    assert not failures, "\n".join(failures)


def test_a_login_has_the_acls_of_its_groups_and_deny_wins(cluster):
    for groups, expected in (([], NO_GROUP), (["staff"], STAFF), ("staff", STAFF), (["staff", "guests", "staff"], {"read"}),
                             (["Staff", "staff ", "staf", "staff,guests", "*", "ü"], NO_GROUP), ([*(f"{i:036}" for i in range(1700)), "staff"], STAFF)):
        assert cluster.rights(groups=groups) == expected, groups
    assert cluster.rights(user="staff", groups=[]) == NO_GROUP
    assert cluster.rights(user="admin", groups=["guests"]) == STAFF
    assert cluster.rights(groups=["staff"], _claim_names={"address": "src1"}) == STAFF
    with cluster.connect() as connection:
        assert sasl.plain(connection, "alice", PASSWORD)["ErrorCode"] == 0
        assert rights(connection) == NO_GROUP


def test_unknown_groups_get_every_deny_and_no_allow(cluster):
    assert cluster.rights(user="nobody-knows") == UNKNOWN
    until(lambda: "the groups of this login are unknown" in cluster[1].output(10**7))
    for groups in None, 7, "", "staff,guests", "staff guests", {"staff": 1}, ["staff", 7], ["staff", ""], ["staff", ["guests"]], ["staff", "x" * 65536]:
        assert cluster.rights(groups=groups) == UNKNOWN, groups
    for sign in {"hasgroups": True}, {"_claim_names": {"groups": "src1"}}, {"groups:src1": "elsewhere"}:
        assert cluster.rights(groups=["staff"], **sign) == UNKNOWN, sign
    cluster.grant(acl("bob", "Read Topic t"))
    cluster.settle()
    assert cluster.rights(user="bob") == {"read"}


def test_a_delegation_token_neither_keeps_an_allow_nor_avoids_a_deny(cluster):
    assert delegated_rights(cluster, groups=["staff", "guests"]) == UNKNOWN


def test_a_request_forwarded_without_valid_groups_has_unknown_ones(cluster):
    for names, expected in (b"", []), (b"a\0staff\0", []), (b"guests\0", [29]), (None, [29]), (b"\0", [29]), (b"b\0a\0", [29]), (b"a\0gue", [29]):
        assert errors(cluster.forward("alice", *CREATE, tags={} if names is None else {LOGIN_GROUPS_TAG: names})) == expected, names


def test_reauthentication_changes_the_rights_of_a_connection_and_its_fetch_session(cluster):
    with cluster.bearer(token(groups=["staff"])) as connection:
        assert rights(connection) == STAFF
        session = connection.ask("Fetch", 12, fetch(SessionEpoch=0))["SessionId"]
        assert sasl.bearer(connection, token(groups=["guests"]))["ErrorCode"] == 0
        cluster.until_accepted("Produce", 9, produce())
        response = connection.ask("Fetch", 12, {"SessionId": session, "SessionEpoch": 1})
        assert errors(response) == [29]
        assert not any(values(response, "Records"))
        assert rights(connection) == set()


def test_automatic_creation_and_regex_subscriptions_follow_groups(cluster):
    cluster.create_topic("auto-hidden", replicas=1)
    cluster.grant(group_acl("makers", "All Topic auto-", prefixed=True), group_acl("makers", "Read Group regex"),
                  group_acl("makers", "Describe Topic auto-hidden", deny=True))
    cluster.until_accepted("FindCoordinator", 3, {"Key": "regex"})
    with cluster.bearer(token(groups=["makers"])) as connection:
        made = until(lambda: not errors(found := connection.ask("Metadata", 12, {"Topics": [{"Name": "auto-made"}]})) and found)
        cluster.settle()
        member = {"GroupId": "regex", "MemberId": "m", "RebalanceTimeoutMs": 300000, "TopicPartitions": [], "SubscribedTopicRegex": "auto-.*"}

        def assigned():
            response = connection.ask("ConsumerGroupHeartbeat", 1, member)
            member["MemberEpoch"] = response["MemberEpoch"]
            return values(response, "TopicId")
        assert until(assigned) == values(made, "TopicId")


def test_the_registry(cluster):
    def status(authorization, subject):
        registry = Registry(cluster.registry_port, {"Authorization": authorization})
        return until(lambda: (code := registry.raw("POST", f"/subjects/{subject}/versions", {"schema": '"int"'})[0]) < 500 and code)
    cluster.grant(group_acl("staff", "Write Topic own"))
    basic = "Basic " + base64.b64encode(":".join(delegation_token(cluster, groups=["staff", "guests"])).encode()).decode()
    for authorization, expected in ((f"Bearer {token(groups=['staff'])}", [200, 200]), (f"Bearer {token(groups=[])}", [200, 403]),
                                    (f"Bearer {token(groups=['guests', 'staff'])}", [403, 200]), (f"Bearer {token()}", [403, 403]), (basic, [403, 403])):
        assert [status(authorization, subject) for subject in ("t-value", "own-value")] == expected


def test_the_steps_of_the_manual(cluster):
    grant, check = (block.replace("/var/lib/dohle", str(cluster[1].directory)).split()[1:] for block in manual.blocks("docs/security.md", "sh", STEPS))
    assert check_dohle(*check).stdout.startswith("denied")
    assert check_dohle(*grant, "-b", cluster[1].address).stderr == ""
    cluster.settle()
    assert "ACL: Group:analysts read topic:orders" in check_dohle(*check).stdout
    assert "ALLOW Group:analysts READ" in " ".join(check_dohle("acl", "list", "--principal", "Group:analysts", "-b", cluster[1].address).stdout.split())
    assert "not a wildcard" in check_dohle("acl", "add", "Group:*", "read", "topic:other", "-b", cluster[1].address).stderr


def test_explain_access(cluster):
    for node in cluster.nodes:
        for login in "User:alice --member-of 'a/b c' --member-of guests", "User:alice --unknown-groups", "Group:guests":
            assert explain(node, f"{login} write topic:t")["fix"] == "dohle acl remove Group:guests write topic:t --deny"
    assert explain(cluster[1], "Group:staff read topic:t")["allowed"]
    assert "--member-of" in explain(cluster[1], "User:alice write topic:t")["note"]


def test_a_mistyped_group_gets_a_warning(cluster):
    def warnings(name):
        return check_dohle("explain", "access", "User:alice", "write", "topic:t", "--member-of", name, "--data", cluster[1].directory).stderr
    assert "without Group:" in warnings("Group:guests")
    assert "repeat --member-of" in warnings("staff,guests")
    assert warnings("guests") == warnings("cn=guests,dc=example") == ""
    assert "write Group:NAME" in check_dohle("acl", "add", "group:staff", "read", "topic:other", "-b", cluster[1].address).stderr


@pytest.mark.parametrize("claim", ['"groups"', "'groups'", "\u201cgroups\u201d", "groups # from the provider", "groups,roles", "$.groups"])
def test_a_mistyped_claim_stops_the_start(claim, tmp_path):
    config = tmp_path / "server.properties"
    config.write_text("listeners=SASL_PLAINTEXT://127.0.0.1:0\ndohle.http.listener=127.0.0.1:0\n"
                      "sasl.enabled.mechanisms=SCRAM-SHA-512,OAUTHBEARER\nsasl.mechanism.inter.broker.protocol=SCRAM-SHA-512\n"
                      f"listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config=OAuthBearerLoginModule required unsecuredLoginStringClaim_sub=node;\n"
                      f"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n{CLAIM}={claim}\n", encoding="utf-8")
    assert f"listener SASL_PLAINTEXT: {CLAIM} " in check_dohle("start", config, "--data", tmp_path / "data", status=1).stderr


def test_the_way_back_to_kafka_names_the_acls():
    with Grouped() as cluster:
        assert cluster.start_with_policy()[1].stop() == 0
        cluster[1].settings[CLAIM] = None  # As in a file for Kafka.
        cluster[1].write_config()
        output = check_dohle("check", "migration", "--config", cluster[1].config).stdout
        assert "warning: only Dohle applies the ACL DENY Group:guests WRITE TOPIC:t; on Kafka" in output
        assert output.count("only Dohle applies") == 3


def test_a_nested_and_optional_claim_of_one_listener():
    prefix = "listener.name.clients."
    with Grouped(settings={CLAIM: None, prefix + CLAIM: "https://example.com/app.roles", f"{prefix}oauthbearer.{CLAIM}.optional": "true"}) as cluster:
        cluster.start_with_policy()
        for claims, expected in (({"https://example.com/app.roles": ["staff"]}, STAFF), ({"https://example.com/app": {"roles": ["staff"]}}, STAFF),
                                 ({"groups": ["staff"]}, NO_GROUP), ({"https://example.com/app": {}}, NO_GROUP),
                                 ({"https://example.com/app": "guests"}, UNKNOWN), ({"_claim_names": {"groups": "src1"}}, UNKNOWN)):
            assert cluster.rights(**claims) == expected, claims
        with cluster.bearer(token(groups=[]), controller=True) as other_listener:
            assert errors(other_listener.ask(*CREATE)) == [29]


def test_a_real_client():
    with Grouped(settings={CLAIM: "scope"}) as cluster:
        def produce_as(groups):
            settings = ("security.protocol=SASL_PLAINTEXT", "sasl.mechanism=OAUTHBEARER", "enable.sasl.oauthbearer.unsecure.jwt=true",
                        f"sasl.oauthbearer.config=principal=alice scope={groups}")
            return subprocess.run([*KCAT, "-b", f"127.0.0.1:{cluster[1].sasl_ports[0]}", *(f"-X{each}" for each in settings), "-P", "-t", "t"],
                                  input="hello\n", capture_output=True, text=True, timeout=120, check=False)
        cluster.start_with_policy()
        assert produce_as("staff").returncode == 0
        assert "Topic authorization failed" in produce_as("staff,guests").stderr


def test_the_acls_match_nobody_until_a_broker_has_the_setting():
    with Grouped(settings={CLAIM: None, **TOKENS}, controllers=["dohle"], brokers=["dohle"] * 2) as cluster:
        def restart(node, claim):
            assert node.stop() == 0
            node.settings[CLAIM] = claim
            node.start()
            cluster.until_accepted("Produce", 9, produce())
            cluster.settle()
        first, second = cluster.start_with_policy().brokers
        assert delegated_rights(cluster, groups=["guests"]) == NO_GROUP
        assert CLAIM in check_dohle("acl", "add", "Group:staff", "read", "topic:t", "-b", first.address).stderr
        explained = explain(first, "Group:staff read topic:t")
        assert (explained["allowed"], CLAIM in explained["note"]) == (False, True)
        with cluster.bearer(token(groups=["staff", "guests"])) as connection:
            assert rights(connection) == NO_GROUP
            for claim, expected in ("groups", UNKNOWN), (None, NO_GROUP), ("groups", UNKNOWN):
                restart(second, claim)
                assert rights(connection) == expected
        assert "broker 1 does not" in str(problems.await_present("groups-claim-missing", "-b", second.address))
        assert first.stop() == 0
        first.settings[CLAIM] = "groups"
        first.write_config()
        with first.log.open("w") as log:
            first.process = subprocess.Popen([DOHLE, *problems.command("groups-claim-missing", FILE=first.config)], stdout=log, stderr=log)
        first.wait_ready()
        cluster.until_accepted("Produce", 9, produce())
        cluster.settle()
        problems.await_ended("groups-claim-missing", "-b", second.address)
        assert cluster.rights(groups=["staff"]) == STAFF
