"""A mirror takes back the ACLs that it has copied, and no others. Its standby admits the source's users."""
import json
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "cli/backup"))
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "security/acls"))
from dohle import DOHLE, Node, check_dohle
from secured import ANY_ACL, AUTHORIZER, acl
from support import SMALL, accepted, dohle, mirror, scram_node
from topic_calls import values_of
from topic_client import create, delete

SETTINGS = {**SMALL, "dohle.shards": 1, "authorizer.class.name": AUTHORIZER, "super.users": "User:ANONYMOUS"}


@pytest.fixture
def prod():
    with Node(SETTINGS) as node:
        for topic in ("audit", "orders"):
            create(node, topic)
        yield node


@pytest.fixture
def standby():
    with Node(SETTINGS) as node:
        yield node


def grant(node, *acls):
    accepted(node, "CreateAcls", 3, {"Creations": list(acls)})


def revoke(node, user=None):
    accepted(node, "DeleteAcls", 3, {"Filters": [{**ANY_ACL, "PrincipalFilter": user and f"User:{user}"}]})


def users(node):
    return {name.removeprefix("User:") for name in values_of(accepted(node, "DescribeAcls", 3, ANY_ACL), "Principal")}


@pytest.mark.parametrize("count", [1, 1000])
def test_revoked_acls_go_and_own_ones_stay(prod, standby, count):
    grant(standby, acl("earlier", "Read Topic orders"))
    grant(prod, *(acl(f"user-{index}", "Read Topic orders") for index in range(count)), acl("bob", "Read Group g"), acl("bob", "Read Topic o", deny=True))
    mirror("run", prod, standby, "--once")
    grant(standby, acl("later", "Read Topic orders"))
    revoke(prod)
    mirror("run", prod, standby, "--once")
    assert users(standby) == {"earlier", "later"}
    assert "does not have 2 of this cluster's ACLs" in mirror("status", prod, standby, status=1)


def test_a_revoked_acl_goes_although_a_quota_is_refused(prod):
    command = [DOHLE, "start", "--test", "--set", f"authorizer.class.name={AUTHORIZER}", "--set", "super.users=User:ANONYMOUS"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as server:
        ready = json.loads(server.stdout.readline())
        standby = SimpleNamespace(address=ready["bootstrap"], port=ready["port"])
        mirror("run", prod, standby, "--once")
        dohle("fault", "--control", ready["control"], "add", "api=AlterClientQuotas", "error=CLUSTER_AUTHORIZATION_FAILED")
        dohle("quota", "set", "consumer_byte_rate=1000", "--user", "alice", "-b", prod.address)
        grant(prod, acl("bob", "Read Group g"))
        mirror("run", prod, standby, "--once", status=1)
        assert users(standby) == {"bob"}
        revoke(prod)
        mirror("run", prod, standby, "--once", status=1)
        assert not users(standby)


def test_the_list_outlasts_a_deleted_copy_and_a_mirror_of_one_topic(prod, standby):
    grant(prod, acl("bob", "Read Topic orders"))
    mirror("run", prod, standby, "--once")
    mirror("run", prod, standby, "--once", "--topic", "orders")
    delete(standby, "audit")
    revoke(prod, "bob")
    mirror("run", prod, standby, "--once")
    assert not users(standby)


def test_the_acls_of_a_drill_leave_the_standby_ready(prod, standby):
    mirror("run", prod, standby, "--once")
    grant(standby, acl("app", "Read Topic drill.", prefixed=True), acl("app", "Read Group drill"))
    for _ in range(2):
        mirror("status", prod, standby)
        mirror("run", prod, standby, "--once")
        dohle("mirror", "status", "-b", standby.address)
    assert users(standby) == {"app"}


def test_an_acl_from_before_a_demotion_stays_a_difference(prod, standby):
    grant(prod, acl("bob", "Read Group g"))
    mirror("run", prod, standby, "--once")
    mirror("promote", prod, standby, "--yes")
    revoke(standby, "bob")
    mirror("demote", standby, prod, "--yes")
    for _ in range(2):
        mirror("run", standby, prod, "--once")
        assert "acl remove" in mirror("status", standby, prod, status=1)


@pytest.mark.parametrize("is_deleted", [False, True])
def test_applications_that_have_moved_keep_their_acls(prod, standby, is_deleted):
    grant(prod, acl("moved", "Read Group g"), acl("moved", "Read Topic ord", prefixed=True), acl("bob", "Read Topic audit"))
    mirror("run", prod, standby, "--once")
    mirror("promote", prod, standby, "--yes", "--topic", "orders")
    if is_deleted:
        delete(prod, "orders")
    revoke(prod)
    mirror("run", prod, standby, "--once", "--exclude-topic", "orders")
    assert values_of(accepted(standby, "DescribeAcls", 3, ANY_ACL), "Principal") == ["User:moved"] * 2


@pytest.mark.parametrize("mechanism", ["SCRAM-SHA-256", "SCRAM-SHA-512"])
def test_the_mechanism_of_a_user_must_be_enabled(mechanism):
    with scram_node(SETTINGS, "SCRAM-SHA-512") as prod, scram_node(SETTINGS, mechanism) as standby:
        create(prod, "orders")
        for node in (prod, standby):
            check_dohle("user", "set", "alice", "--mechanism", "SCRAM-SHA-512", "-b", node.address, input="secret\n")
        differs = mechanism != "SCRAM-SHA-512"
        assert ("no user can log in here with SCRAM-SHA-512" in mirror("run", prod, standby, "--once")) == differs
        mirror("status", prod, standby, status=int(differs))
        dohle("mirror", "status", "-b", standby.address, status=int(differs))
        mirror("run", prod, standby, "--once", "--skip", "users")
        mirror("status", prod, standby)
