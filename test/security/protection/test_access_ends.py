"""Access ends with its credential: on open connections, on every shard, in the registry and in the console."""
import base64
import contextlib
import http.client
import struct
import sys

import kmsg
import pytest
import sasl
from certificates import Authority
from config_client import BROKER, try_alter
from dohle import DEADLINE_SECONDS, ROOT, Node, check_dohle, free_port, until

sys.path += [str(ROOT / "test/security/takeover"), str(ROOT / "test/cluster/console")]
from fixture import PASSWORD, Client  # noqa: E402
from issuers import revocation_list  # noqa: E402

JAAS = "listener.name.clients.plain.sasl.jaas.config"
SHARDS = 3


def users(*names, password=PASSWORD):
    return sasl.jaas("PLAIN", **{f"user_{name}": password for name in names})


@contextlib.contextmanager
def running(protocol, settings):
    """The node's own port is open, and `clients` is the port of the protocol."""
    node = Node({"dohle.shards": SHARDS, "listener.security.protocol.map": f"PLAINTEXT:PLAINTEXT,CLIENTS:{protocol}", **settings}, http=True)
    node.clients = free_port()
    node.settings["listeners"] += f",CLIENTS://127.0.0.1:{node.clients}"
    with node:
        yield node


@pytest.fixture
def node():
    with running("SASL_PLAINTEXT", {"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", JAAS: users("carol", "dave"),
                                    "delegation.token.secret.key": "key", "connection.failed.authentication.delay.ms": 0}) as started:
        for user in "alice", "bob":
            dohle(started, f"user set {user}", input=PASSWORD)
        yield started


def dohle(node, command, **options):
    return check_dohle(*command.split(), "-b", node.address, **options).stdout


def connect(node):
    return kmsg.Connection(node.clients, DEADLINE_SECONDS)


def login(node, user, password=PASSWORD, **options):
    def attempt():  # A shard may not have the new user yet.
        link = connect(node)
        return sasl.scram(link, user, password, **options)["ErrorCode"] == 0 and link
    return until(attempt, f"the login of {user}")


def token_login(node, token):
    return login(node, token["TokenId"], base64.b64encode(token["Hmac"]).decode(), extensions=",tokenauth=true")


def create_token(link, owner=None):
    token = link.ask("CreateDelegationToken", 3, {"OwnerPrincipalType": owner and "User", "OwnerPrincipalName": owner, "MaxLifetimeMs": -1})
    assert token["ErrorCode"] == 0, token
    return token


def serves(link):
    return "Brokers" in link.ask("Metadata", 12, {"Topics": []})


def closes(*links):
    """Waits, without a request, until the server closes them."""
    for link in links:
        with contextlib.suppress(ConnectionError):
            if link.socket.recv(1):
                return False
    return True


def test_a_deleted_user_is_disconnected_but_not_one_with_a_new_password(node):
    short, long = ([login(node, "alice", bits=bits) for _ in range(SHARDS)] for bits in (256, 512))
    bob = login(node, "bob")
    dohle(node, "user set bob", input="another")
    dohle(node, "user delete alice --mechanism SCRAM-SHA-256")
    assert closes(*short) and all(map(serves, [*long, bob]))
    dohle(node, "user delete alice")
    assert closes(*long) and serves(bob) and "its SCRAM credential was deleted" in node.said()


def test_a_waiting_fetch_ends(node):
    dohle(node, "topic create orders")
    alice = login(node, "alice")
    fetch = kmsg.request_bytes("Fetch", 12, {"ReplicaId": -1, "MaxWaitMs": 10**8, "MinBytes": 1, "MaxBytes": 10**6, "Topics": [
        {"Topic": "orders", "Partitions": [{"Partition": 0, "FetchOffset": 0, "PartitionMaxBytes": 10**6}]}]})
    alice.socket.sendall(struct.pack(">i", len(fetch)) + fetch)
    dohle(node, "user delete alice")
    assert closes(alice)


def test_a_user_who_is_created_again_at_once_is_disconnected(node):
    links = [login(node, "alice") for _ in range(SHARDS)]
    with kmsg.Connection(node.port) as first, kmsg.Connection(node.port) as second:
        first.ask("AlterUserScramCredentials", 0, {"Deletions": [{"Name": "alice", "Mechanism": 1}]})
        second.ask("AlterUserScramCredentials", 0, {"Upsertions": [
            {"Name": "alice", "Mechanism": 1, "Iterations": 4096, "Salt": b"salt", "SaltedPassword": bytes(32)}]})
    assert closes(*links)


def test_a_login_that_began_before_the_deletion_does_not_complete(node):
    others = [login(node, "alice") for _ in range(2 * SHARDS)]

    def delete_first(nonce):
        dohle(node, "user delete alice")
        assert closes(*others)
        return f"c=biws,r={nonce}"

    with pytest.raises((ConnectionError, EOFError)):
        sasl.scram(connect(node), "alice", PASSWORD, final=delete_first)


@pytest.mark.parametrize("mechanism", ["SCRAM-SHA-256", "SCRAM-SHA-512"])
def test_users_can_delete_themselves(node, mechanism):
    login(node, "alice")
    options = "security.protocol=SASL_PLAINTEXT", f"sasl.mechanism={mechanism}", "sasl.username=alice", f"sasl.password={PASSWORD}"
    check_dohle("user", "delete", "alice", "bob", "-b", f"127.0.0.1:{node.clients}", *(f"-X{option}" for option in options))
    until(lambda: not dohle(node, "user list --json"), "the deletions")


@pytest.mark.parametrize("period_ms", [-1, 0])
def test_an_expired_delegation_token_is_disconnected(node, period_ms):
    alice = login(node, "alice")
    ended, kept = create_token(alice), create_token(alice)
    links, other = [token_login(node, ended) for _ in range(SHARDS)], token_login(node, kept)
    assert alice.ask("RenewDelegationToken", 2, {"Hmac": kept["Hmac"], "RenewPeriodMs": -1})["ErrorCode"] == 0
    assert alice.ask("ExpireDelegationToken", 2, {"Hmac": ended["Hmac"], "ExpiryTimePeriodMs": period_ms})["ErrorCode"] == 0
    assert closes(*links) and serves(other) and serves(alice)


def test_a_deleted_user_loses_the_own_delegation_tokens(node):
    alice = login(node, "alice")
    own, for_bob = create_token(alice), create_token(alice, "bob")
    link, other = token_login(node, own), token_login(node, for_bob)
    dohle(node, "user delete alice --mechanism SCRAM-SHA-256")
    assert closes(alice) and serves(link)
    dohle(node, "user delete alice")
    assert closes(link) and serves(other)
    assert [token["TokenId"] for token in login(node, "bob").ask("DescribeDelegationToken", 3, {"Owners": None})["Tokens"]] == [for_bob["TokenId"]]


def test_a_plain_user_who_is_removed_from_a_dynamic_config(node):
    def plain(user, password=PASSWORD):
        link = connect(node)
        return sasl.plain(link, user, password)["ErrorCode"] == 0 and link

    links, dave = [plain("carol") for _ in range(SHARDS)], plain("dave")
    with kmsg.Connection(node.port) as admin:
        assert try_alter(admin, BROKER, "1", {JAAS: users("dave")}) == 0
        assert closes(*links) and serves(dave) and not plain("carol")
        assert try_alter(admin, BROKER, "1", {JAAS: users("carol", password="another")}) == 0
        assert closes(dave) and not plain("carol"), "the old password stays withdrawn"
        assert try_alter(admin, BROKER, "1", {JAAS: users("carol", "dave")}) == 0
        until(lambda: plain("carol") and plain("dave"), "the users to come back")


def test_console_sessions_end(node):
    dohle(node, "topic create orders")
    clients = Client(node.http).login("alice", "SCRAM-SHA-256"), Client(node.http).login("carol")
    links = [login(node, "alice") for _ in range(SHARDS)]
    for client in clients:
        client.call("task", name="topics")
    with kmsg.Connection(node.port) as admin:
        assert try_alter(admin, BROKER, "1", {JAAS: users("dave")}) == 0
    dohle(node, "user delete alice")
    assert closes(*links)
    for client in clients:
        client.kafka("Metadata", 12, {}, status=401)
        for name in "permissions", "traffic", "broker-timeline":
            client.call(name, status=401)
        client.call("task", name="topics", status=401)


def test_a_revoked_certificate_is_disconnected(tmp_path):
    authority, lists, port = Authority(tmp_path), tmp_path / "lists", free_port()
    alice, bob = authority.issue("/CN=alice"), authority.issue("/CN=bob")

    def publish(content):
        (tmp_path / "next").write_bytes(content)
        (tmp_path / "next").replace(lists)

    def asks(registry):
        with contextlib.suppress(OSError, http.client.HTTPException):
            registry.request("GET", "/subjects")
            return bool(registry.getresponse().read())
        return False

    publish(revocation_list(authority))
    with running("SSL", {**authority.issue("/CN=node").keystore(), **authority.truststore(), "ssl.client.auth": "required",
                         "dohle.ssl.crl.location": lists, "dohle.registry.listener": f"127.0.0.1:{port}"}) as node:
        links, other = [authority.wrap(connect(node), identity=alice) for _ in range(SHARDS)], authority.wrap(connect(node), identity=bob)
        registry = http.client.HTTPSConnection("127.0.0.1", port, timeout=DEADLINE_SECONDS, context=authority.context(alice))
        assert all(map(serves, links)) and serves(other) and asks(registry)
        publish(revocation_list(authority, alice, expired=True))
        assert closes(*links) and serves(other), "an expired list disconnects only those whom it names"
        until(lambda: not asks(registry), "the registry to close the connection")
        assert "its certificate was revoked" in node.said()


def test_a_console_that_a_sidecar_can_reach_needs_a_login():
    client = Client(f"127.0.0.1:{free_port()}")
    with Node({"dohle.http.listener": client.address.replace("127.0.0.1", "0.0.0.0")}) as node:
        assert "dohle.console.listener.name" in client.kafka("Metadata", 12, {}, status=403)
        assert client.send("/metrics", Host="node1:9644")[0] == 200 and node.stop() == 0
        node.settings["dohle.console.listener.name"] = "PLAINTEXT"
        node.start()
        assert client.kafka("Metadata", 12, {})
