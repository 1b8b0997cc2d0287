"""The ACLs of declared users, names that are excluded from deletion, and the warnings about ACLs."""
import json
import re

import pytest
from applying import AUTHORIZER, NOTHING, apply, export
from dohle import Node, check_dohle, until

ALICE = "users: {alice: {password-env: ALICE_PASSWORD}}\n"
READS = "acls: [{principal: 'User:alice', allow: read, topic: shop.orders}]\n"
OWN = ("--delete-extra", "user-acls", "--yes")


def acls(server):
    return {" ".join(line.split()) for line in server.dohle("acl list").splitlines()}


def warnings(done):
    return [line for line in done.stderr.splitlines() if line.startswith("warning")]


def test_only_the_new_option_deletes_a_users_acls_outside_the_prefix(server):
    server.dohle("acl add User:alice read topic:* group:g cluster")
    server.dohle("acl add User:alice write topic:mail --deny")
    server.dohle("acl add User:bob read topic:mail")
    until(lambda: len(acls(server)) == 5)
    text = f"prefix: shop.\n{ALICE}{READS}"
    shown = apply(server, text, "--delete-extra", "acls", "--yes").stdout
    assert shown.count("see --delete-extra user-acls") == 3 and "deny=write" in shown and "bob" not in shown and len(acls(server)) == 6
    apply(server, ALICE + READS, "--check", *OWN, status=3)
    assert "--yes" in apply(server, ALICE + READS, "--delete-extra", "user-acls", status=2).stderr
    assert "applied 3 changes" in apply(server, ALICE + READS, *OWN).stdout
    assert acls(server) == {"ALLOW User:alice READ TOPIC:shop.orders", "DENY User:alice WRITE TOPIC:mail", "ALLOW User:bob READ TOPIC:mail"}


def test_a_principal_that_only_an_acl_names_is_not_owned(server):
    server.dohle("acl add User:alice read topic:mail")
    assert "dohle acl remove" in apply(server, READS, *OWN, status=2).stderr
    assert "mail" not in apply(server, READS + "users: {bob: {password-env: ALICE_PASSWORD}}", *OWN).stdout


@pytest.mark.parametrize(("spec", "principal"), [("authentication: {type: tls}", "CN=a"), ("authentication: {type: scram-sha-512}", "a"), ("template: {}", "a")])
def test_a_kafka_user_loses_its_last_right_and_its_quota_is_shown(server, spec, principal):
    user = f"kind: KafkaUser\nmetadata: {{name: a}}\nspec: {{{spec}}}"
    apply(server, user[:-1] + ", authorization: {acls: [{resource: {type: group, name: g}, operations: [Read]}]}, quotas: {producerByteRate: 5}}")
    shown = apply(server, user, "--check").stdout
    assert f"keep   acl User:{principal}: allow=read, group=g" in shown and f"keep   quota user={principal}: producer_byte_rate=5" in shown
    assert "--allow-empty" in apply(server, user, *OWN, status=1).stderr
    apply(server, user, *OWN, "--allow-empty")
    assert "acls:" not in export(server)


def test_the_last_acl_of_a_prefix_and_a_second_mechanism_are_shown(server):
    apply(server, ALICE + READS)
    assert "keep   acl User:alice" in apply(server, "prefix: shop.", "--check").stdout
    assert "keep   user alice: credential=SCRAM-SHA-256" in apply(server, "users: {alice: {mechanism: SCRAM-SHA-512}}", "--check").stdout


def test_a_login_that_may_not_list_acls_and_quotas_still_applies_a_file_without_them(server):
    for api in "DescribeAcls", "DescribeClientQuotas":
        server.control(f"add api={api} error=CLUSTER_AUTHORIZATION_FAILED")
    assert not apply(server, "{prefix: shop., topics: {shop.a: }}").stderr
    assert re.findall(r"--skip (\w+)", apply(server, ALICE).stderr) == ["quotas", "acls"]
    assert not apply(server, ALICE, "--skip", "acls", "--skip", "quotas").stderr
    apply(server, ALICE, *OWN, status=1)


def test_excluded_names_are_spared(server, tmp_path):
    server.dohle("topic create hr.a hr.old hr.eu.a hr.eu.declared hr.a-dlq hr.one hr.one2 -c segment.ms=9")
    server.dohle("acl add User:alice read topic:hr.eu.a topic:hr.old group:mail-dlq")
    server.dohle("acl add User:bob read topic:hr.eu. --prefixed")
    until(lambda: len(acls(server)) == 4)
    (tmp_path / "kafka.yaml").write_text("prefix: hr.\ntopics: {hr.a: , hr.eu.declared: }\n" + ALICE)
    (tmp_path / "spared.yaml").write_text("exclude: [hr.eu.*, '*-dlq', hr.one]")
    done = apply(server, tmp_path, *(f"--delete-extra={kind}" for kind in ("topics", "configs", "acls")), *OWN, "--allow-empty")
    assert [line for line in done.stdout.splitlines() if line.startswith(("unset", "delete"))] == [
        "unset  topic hr.a: segment.ms=9", "delete topic hr.old", "delete topic hr.one2", "delete acl User:alice: allow=read, topic=hr.old"]
    assert done.stdout.count("(excluded)") == 7 and export(server).count("segment.ms") == 4 and len(acls(server)) == 3


def test_another_tools_exclude_is_still_skipped(empty, tmp_path):
    (tmp_path / "kafka.yaml").write_text("topics: {}")
    (tmp_path / "tsconfig.json").write_text('{"compilerOptions": {}, "exclude": ["node_modules"]}')
    assert apply(empty, tmp_path).stdout == NOTHING


@pytest.fixture(scope="module")
def open_node():
    with Node(AUTHORIZER | {"allow.everyone.if.no.acl.found": "true"}) as node:
        check_dohle("acl", "add", "User:carol", "read", "topic:closed", "-b", node.address, "--timeout", 60)
        yield node


@pytest.mark.parametrize(("principal", "permission", "topic"), [
    ("User:alice", "allow", "open"), ("User:*", "deny", "closed"), ("Group:staff", "deny", "closed"), ("Group:staff", "allow", "closed"),
    ("User:ANONYMOUS", "deny", "open")])
def test_an_acl_gets_the_warnings_of_acl_add(open_node, principal, permission, topic):
    by_hand = check_dohle("acl", "add", principal, "read,write", f"topic:{topic}", *["--deny"] * (permission == "deny"), "--dry-run", "-b", open_node.address)
    text = json.dumps({"acls": {"principal": principal, permission: ["read", "write"], "topic": topic}})
    assert warnings(apply(open_node, text, "--dry-run", "--skip", "topics")) == warnings(by_hand) != []


def test_a_deletion_that_opens_a_topic_gets_a_warning(open_node, server):
    text = "{prefix: closed, topics: {closed: }, acls: [%s]}"
    [warning] = warnings(apply(open_node, text % "", "--delete-extra", "acls", "--allow-empty", "--dry-run"))
    assert "TOPIC:closed loses its last ACL, which opens it to everyone because" in warning
    assert not warnings(apply(open_node, text % "{principal: 'User:dave', allow: read, topic: closed}", "--delete-extra", "acls", "--dry-run"))
    server.dohle("acl add User:carol read topic:closed")
    done = apply(server, text % "", "--delete-extra", "acls", "--allow-empty", "--dry-run")
    assert "delete acl" in done.stdout and not warnings(done)


def test_users_and_quotas_need_few_requests(server):
    users = {f"u{n}": {"password-env": "ALICE_PASSWORD"} for n in range(30)}
    quotas = [{"user": f"u{n}", "producer_byte_rate": n + 1, "consumer_byte_rate": 7} for n in range(1200)]
    text = json.dumps({"users": users, "quotas": quotas})
    assert "applied 2430 changes" in apply(server, text).stdout
    apis = [request["api"] for request in server.control("requests")["requests"]]
    assert (apis.count("AlterUserScramCredentials"), apis.count("AlterClientQuotas")) == (2, 4)
    assert apply(server, text).stdout == NOTHING
