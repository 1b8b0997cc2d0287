"""`dohle user delete --purge`, `dohle acl remove PRINCIPAL`, and the manual's page for users."""
import os
import subprocess

import manual
import pytest
from dohle import Node, check_dohle
from secured_clients import PASSWORD, Secured, closes, serves

PAGE = "docs/security/users.md"


@pytest.fixture
def cluster():
    with Secured(combined=["dohle"]) as made:
        yield made.start()


def run(cluster, *lines):
    for line in lines:
        cluster.dohle(line, input=PASSWORD)


def state(cluster):
    return [cluster.dohle(f"{kind} list").stdout for kind in ("user", "acl", "quota")]


def acls(cluster):
    return sorted(" ".join(acl[key] for key in ("permission", "principal", "operation", "resourceName")) for acl in cluster.json("acl list"))


def test_a_user_goes_with_all_that_names_it_after_a_preview(cluster):
    run(cluster, "user set alice2", "acl add User:alice2 read topic:orders", "quota set --user alice2 producer_byte_rate=9",
        "quota set --user-defaults producer_byte_rate=9", "quota set --client alice producer_byte_rate=9")
    others = state(cluster)
    run(cluster, "user set alice", "acl add User:alice read,write topic:orders group:g", "acl add User:alice write topic:o --prefixed --host 192.0.2.1",
        "acl add User:alice delete topic:orders --deny", "acl add User:alice2 create-tokens user:User:alice",
        "quota set --user alice producer_byte_rate=1 consumer_byte_rate=2", "quota set --user alice --client c request_percentage=300",
        "quota set --user alice --client-defaults producer_byte_rate=400000")
    alice, bystander = cluster.login("alice"), cluster.login("alice2")
    token = cluster.token(alice)
    with_token, before = cluster.token_login(token), state(cluster)

    [plan] = cluster.json("user delete alice --purge --dry-run")
    assert [len(plan[kind]) for kind in ("credentials", "tokens", "acls", "quotas")] == [2, 1, 7, 3]
    assert plan["tokens"] == [{"tokenId": token["TokenId"], "done": "would remove"}]
    asked = cluster.dohle("user delete alice --purge", input="y\n", status=2)
    assert asked.stdout.count("would remove") == len(asked.stdout.splitlines()) == 13 and "--yes" in asked.stderr
    assert state(cluster) == before and serves(alice)

    done = cluster.dohle("user delete alice --purge --yes")
    assert (done.stdout, done.stderr) == (asked.stdout.replace("would remove", "removed"), "")
    assert state(cluster) == others and closes(alice, with_token) and serves(bystander)
    assert "has no SCRAM credential, ACL or quota" in cluster.dohle("user delete alice --purge --yes", status=1).stderr


def test_deleting_the_own_last_credential_warns_a_script(cluster):
    def warns(options):
        done = subprocess.run(cluster.command(f"user delete {options}", "admin"), input="", capture_output=True, text=True, timeout=120, check=True)
        cluster.settle()
        return "your own last SCRAM credential" in done.stderr

    run(cluster, "user set admin", "user set alice")
    assert not warns("alice") and not warns("admin -m SCRAM-SHA-512") and warns("admin -m SCRAM-SHA-256")
    run(cluster, "user set admin")
    assert not warns("admin -m SCRAM-SHA-256")
    run(cluster, "user set admin")
    assert warns("admin") and not state(cluster)[0]
    run(cluster, "user set admin")
    assert not cluster.dohle("user delete admin").stderr, "a login with PLAIN goes on working"


@pytest.mark.parametrize(("option", "answer", "status"), [("", b"n\n", 1), ("", b"y\n", 0), ("--yes", b"n\n", 0)])
def test_deleting_the_own_last_credential_asks_on_a_terminal(cluster, option, answer, status):
    run(cluster, "user set admin", "user set alice")
    before = state(cluster)[0]
    keyboard, terminal = os.openpty()
    try:
        os.write(keyboard, answer)
        command = cluster.command(f"user delete alice admin {option}", "admin")
        assert subprocess.run(command, stdin=terminal, stdout=subprocess.DEVNULL, stderr=terminal, timeout=120, check=False).returncode == status
    finally:
        os.close(keyboard)
        os.close(terminal)
    cluster.settle()
    assert state(cluster)[0] == (before if status else "")


def test_without_purge_the_acls_remain(cluster):
    run(cluster, "user set alice", "acl add User:alice read topic:orders")
    for options in "--dry-run", "--force", "--purge bob", "--purge --mechanism SCRAM-SHA-256":
        cluster.dohle(f"user delete alice {options}", status=2)
    assert state(cluster)[0]
    run(cluster, "user delete alice")
    assert not state(cluster)[0] and acls(cluster) == ["ALLOW User:alice READ orders"]


@pytest.mark.parametrize("command", ["user delete carol --purge", "acl remove User:carol"])
def test_a_deny_that_overrides_a_wider_allow_is_kept(cluster, command):
    run(cluster, "acl add User:* read topic:pay --prefixed", "acl add Group:staff alter-configs topic:audit", "acl add User:bob read topic:other",
        "acl add User:carol read topic:payroll topic:other --deny", "acl add User:carol write topic:payroll --deny",
        "acl add User:carol describe-configs topic:audit --deny", "acl add User:carol read topic:own")
    assert "a DENY ACL is kept" in cluster.dohle(f"{command} --yes").stderr
    assert [acl for acl in acls(cluster) if "carol" in acl] == ["DENY User:carol DESCRIBE_CONFIGS audit", "DENY User:carol READ payroll"]
    assert "add --force" in cluster.dohle(f"{command} --yes", status=1).stderr
    assert "can gain access" in cluster.dohle(f"{command} --yes --force").stderr
    assert len(acls(cluster)) == 3


def test_a_last_acl_is_kept_if_its_resource_would_be_open():
    with Secured({"allow.everyone.if.no.acl.found": "true"}, combined=["dohle"]) as cluster:
        run(cluster.start(), "user set alice", "acl add User:alice read,write topic:alone topic:shared topic:denied", "acl add User:bob read topic:shared",
            "acl add User:alice all topic:denied --deny")
        assert "open the resource to everyone" in cluster.dohle("user delete alice --purge --yes", status=1).stderr
        assert not state(cluster)[0] and acls(cluster) == ["ALLOW User:alice READ alone", "ALLOW User:bob READ shared", "DENY User:alice ALL denied"]
        run(cluster, "acl add User:bob read topic:alone", "user delete alice --purge --yes")
        assert acls(cluster) == ["ALLOW User:bob READ alone", "ALLOW User:bob READ shared", "DENY User:alice ALL denied"]
        assert "opens it to everyone" in cluster.dohle("acl remove User:bob --force --dry-run").stderr


def test_a_deny_that_restricts_a_kept_allow_is_kept():
    with Secured({"allow.everyone.if.no.acl.found": "true"}, combined=["dohle"]) as cluster:
        run(cluster.start(), "acl add User:bob read topic:pay --prefixed", "acl add User:bob read,write topic:payroll --deny",
            "acl add User:alice read topic:payroll", "acl add User:bob read group:*", "acl add User:alice read group:* --prefixed")
        for command in "acl remove User:bob", "user delete bob --purge":
            assert "a DENY ACL is kept" in cluster.dohle(f"{command} --yes", status=1).stderr
            assert [acl for acl in acls(cluster) if "bob" in acl] == ["ALLOW User:bob READ *", "ALLOW User:bob READ pay", "DENY User:bob READ payroll"]
        run(cluster, "acl add User:alice read topic:pay --prefixed", "acl add User:alice read group:*", "acl remove User:bob --yes")
        assert not any("bob" in acl for acl in acls(cluster))


def test_a_token_that_cannot_be_ended_keeps_the_restrictions(cluster):
    run(cluster, "user set bob", "acl add User:carol read topic:orders", "acl add User:carol write topic:orders --deny",
        "acl add User:carol create-tokens user:User:bob", "quota set --user carol producer_byte_rate=999999")
    carol = cluster.login("carol")
    renewable = cluster.token_login(cluster.token(carol, renewers=["admin"]))
    assert "client close --user User:carol" in cluster.dohle("user delete carol --purge --dry-run").stderr
    own, for_bob = cluster.token_login(cluster.token(carol)), cluster.token(carol, "bob")
    errors = cluster.dohle("user delete carol --purge --yes", status=1).stderr
    assert f"knows the delegation token {for_bob['TokenId']} of User:bob" in errors and "`dohle user set carol`" in errors
    assert acls(cluster) == ["DENY User:carol WRITE orders"] and state(cluster)[2] and serves(own)
    run(cluster, "user set carol", "user delete carol --purge --yes")
    assert closes(own, renewable) and state(cluster)[1:] == ["", ""]


def test_a_renewer_ends_the_token_of_a_user_without_scram(cluster):
    link = cluster.token_login(cluster.token(cluster.login("carol"), renewers=["admin"]))
    assert [token["done"] for token in cluster.json("user delete carol --purge --yes")[0]["tokens"]] == ["removed"] and closes(link)


def test_refusals_change_nothing(cluster):
    run(cluster, "user set alice", "user set node", "acl add User:* read topic:orders", "acl add User:carol describe,describe-configs cluster",
        "acl add User:alice read topic:orders")
    before = state(cluster)
    assert "everyone" in cluster.dohle("user delete * --purge --yes", status=1).stderr
    assert "your own user" in cluster.dohle("user delete carol --purge --yes", user="carol", status=1).stderr
    assert 'without "User:"' in cluster.dohle("user delete User:alice --purge --yes", status=1).stderr
    assert "User:" not in cluster.dohle("user delete alcie --purge --yes", status=1).stderr
    denied = cluster.dohle("user delete alice --purge --yes", user="carol", status=1)
    assert "alter,alter-configs cluster" in denied.stderr and "removed" not in denied.stdout
    assert "stays a super user" in cluster.dohle("user delete node --purge --dry-run").stderr
    assert "has no ACLs" in cluster.dohle("acl remove User:nobody --yes", status=1).stderr
    for line in "User:alice", "alice --yes", "User:alice read --yes", "User:alice --deny --yes", "User:alice read topic:orders --dry-run":
        cluster.dohle(f"acl remove {line}", status=2)
    assert state(cluster) == before


def test_acl_remove_takes_only_the_acls(cluster):
    run(cluster, "user set alice", "acl add User:alice read topic:orders group:g", "acl add User:* read topic:orders")
    listed = cluster.json("acl list --principal User:alice")
    assert cluster.json("acl remove User:alice --yes") == [acl | {"done": "removed"} for acl in listed]
    assert acls(cluster) == ["ALLOW User:* READ orders"] and "alice" in state(cluster)[0]


def test_a_cluster_without_an_authorizer():
    with Node() as node:
        check_dohle("user", "set", "alice", "-b", node.address, input=PASSWORD)
        assert check_dohle("user", "delete", "alice", "--purge", "--yes", "-b", node.address).stdout.count("removed") == 2


def test_the_page_for_users(cluster, tmp_path):
    def follow(heading, password=""):
        outputs = []
        for block in manual.blocks(PAGE, "sh", heading):
            environment = manual.ENVIRONMENT | {"HOME": str(tmp_path), "DOHLE_CLIENT_CONFIG": str(tmp_path / "admin.properties")}
            outputs.append(subprocess.run(["bash", "-eo", "pipefail", "-c", block], input=password, stdout=subprocess.PIPE, text=True, cwd=tmp_path,
                                          env=environment, check=True).stdout)
            cluster.settle()
        return outputs

    run(cluster, "user set admin")
    (tmp_path / "admin.properties").write_text(
        f"bootstrap.servers={cluster[1].address}\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n"
        f'sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="{PASSWORD}";\n')
    before = state(cluster)
    follow("Add a user", "change-me")
    old = cluster.login("shop", client="till", password="change-me")
    whoami, listed = follow("Log in")
    assert whoami.startswith("User:shop\n") and " till " in listed
    _, listed, closed = follow("Change the password", "another")
    assert "old password" in listed and closed == "closed 1 connection\n" and closes(old)
    new = cluster.login("shop", password="another")
    preview, removed = follow("Remove a user")
    assert preview.replace("would remove", "removed") == removed and closes(new) and state(cluster) == before
