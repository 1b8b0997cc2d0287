"""`dohle client list` and `close`, on two nodes with three shards each."""
import json
import struct
import subprocess
from unittest.mock import patch

import kmsg
import pytest
import sasl
from dohle import Node, check_dohle, until
from secured_clients import PASSWORD, Secured, closes, serves

SHARDS = 3
LIST, CLOSE = 10095, 10096
HOSTILE = "\x1b[2J\u202eid\nnext"


@pytest.fixture(scope="module")
def started():
    with Secured({"dohle.shards": SHARDS}, combined=["dohle"], brokers=["dohle"]) as made:
        made.start().create_topic("orders", assignment=[[1, 2]])
        yield made


@pytest.fixture
def cluster(started):
    for user in "alice", "bob":
        started.dohle(f"user set {user}", input=PASSWORD)
    yield started
    started.links.close()
    until(lambda: {row["user"] for row in started.json("client list")} <= {"admin", "node", "ANONYMOUS"}, "the connections to end")


def everywhere(cluster, user, **options):
    return [cluster.login(user, node, **options) for node in (1, 2) for _ in range(SHARDS)]


def port(link):
    return link.socket.getsockname()[1]


def trail(node):
    return [line.partition(" audit: ")[2] for line in node.log.read_text().splitlines() if " close=clients" in line]


def test_every_connection_is_listed_once(cluster):
    links = everywhere(cluster, "alice")
    rows = cluster.json("client list --user User:alice")
    assert sorted((row["broker"], row["port"]) for row in rows) == sorted((1 + i // SHARDS, port(link)) for i, link in enumerate(links))


def test_a_row_has_the_facts(cluster):
    link = cluster.link(client="till-7")
    link.ask("ApiVersions", 3, {"ClientSoftwareName": "lib-x", "ClientSoftwareVersion": "1.2"})
    assert sasl.scram(link, "alice", PASSWORD, bits=512)["ErrorCode"] == 0 and serves(link)
    [row] = until(lambda: [row for row in cluster.json("client list --user alice") if row["idleSeconds"] >= 2], "the connection to age")
    assert row["idleSeconds"] <= row["ageSeconds"] < 600
    assert row | {"ageSeconds": 0, "idleSeconds": 0} == {
        "broker": 1, "listener": "CLIENT", "user": "alice", "address": "127.0.0.1", "port": port(link), "clientId": "till-7", "software": "lib-x",
        "version": "1.2", "mechanism": "SCRAM-SHA-512", "ageSeconds": 0, "idleSeconds": 0, "lastRequest": "Metadata", "oldPassword": False,
        "delegationToken": False, "node": False}
    link.ask("ListGroups", 4, {})
    [later] = cluster.json("client list --user alice")
    assert later["lastRequest"] == "ListGroups" and later["ageSeconds"] - later["idleSeconds"] >= 1
    words = cluster.dohle("client list --user alice").stdout.splitlines()[1].split()
    assert words[:6] + words[8:] == ["1", "alice", f"127.0.0.1:{port(link)}", "till-7", "lib-x", "1.2", "ListGroups"]


def test_a_connection_without_a_login_has_no_user(cluster):
    link = cluster.link()
    [row] = until(lambda: [row for row in cluster.json("client list") if (row["broker"], row["port"]) == (1, port(link))], "the connection")
    assert (row["user"], row["clientId"], row["lastRequest"]) == (None, None, None)
    assert "not logged in" in cluster.dohle("client list").stdout


def test_a_client_id_stays_text(cluster):
    cluster.login("alice", client=HOSTILE)
    cluster.login("bob", client="x" * 5000)
    text = cluster.dohle("client list --user alice").stdout
    assert len(text.splitlines()) == 2 and text.replace("\n", "").isprintable() and text.isascii()
    assert [cluster.json(f"client list --user {user}")[0]["clientId"] for user in ("alice", "bob")] == [HOSTILE, "x" * 255]


def test_logins_with_an_old_password_are_marked_and_closed(cluster):
    old, bob = everywhere(cluster, "alice"), cluster.login("bob")
    others = [bob, cluster.login("carol"), cluster.token_login(cluster.token(old[0]))]
    cluster.dohle("user set alice", input="another")
    others.append(cluster.login("alice", password="another"))
    marked = [row["port"] for row in cluster.json("client list") if row["oldPassword"]]
    assert sorted(marked) == sorted(map(port, old)) == sorted(row["port"] for row in cluster.json("client list --old-password"))
    assert cluster.dohle("client list --user alice").stdout.count("old password") == len(old)
    assert cluster.dohle("client close --old-password").stdout == f"closed {len(old)} connections\n"
    assert closes(*old) and all(map(serves, others))


def test_a_following_consumer_ends_when_its_password_is_rejected(cluster):
    cluster.create_topic("followed", assignment=[[1]])
    cluster.dohle("acl add User:alice read topic:followed")
    cluster.dohle("produce followed", input="first\n")
    command = cluster.command("consume followed --from beginning --follow", "alice")
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as consumer:
        try:
            assert consumer.stdout.readline() == "first\n"
            cluster.dohle("client close --user alice")
            cluster.dohle("produce followed", input="second\n")
            assert consumer.stdout.readline() == "second\n", "it logs in again"
            cluster.dohle("user set alice", input="another")
            cluster.dohle("client close --old-password")
            errors = consumer.communicate(timeout=120)[1]
        finally:
            consumer.kill()
    print(errors)
    assert consumer.returncode == 1 and any(line.startswith("dohle consume: ") and "rejected the SASL login" in line for line in errors.splitlines()), errors


def test_closing_warns_if_the_user_matches_nothing(cluster):
    link = cluster.login("alice")
    done = cluster.dohle("client close --user alcie")
    assert done.stdout == "closed 0 connections\n" and done.stderr.startswith('warning: no connection of user "alcie" matched')
    assert not cluster.dohle("client close --user alice").stderr and closes(link)


@pytest.mark.parametrize("command", ["list", "close"])
@pytest.mark.parametrize("options", ["--user a --user b", "--address 127.0.0.1 --address 127.0.0.2"])
def test_a_repeated_selector_is_refused(command, options):
    assert "only once" in check_dohle("client", command, *options.split(), status=2).stderr


def test_closing_a_user_ends_a_waiting_fetch_and_is_audited_once_per_broker(cluster):
    cluster.dohle("acl add User:alice read topic:orders")
    links, bob = everywhere(cluster, "alice"), everywhere(cluster, "bob")
    links[0].send("Fetch", 12, {"ReplicaId": -1, "MaxWaitMs": 10**8, "MinBytes": 1, "MaxBytes": 10**6, "Topics": [
        {"Topic": "orders", "Partitions": [{"Partition": 0, "FetchOffset": 0, "PartitionMaxBytes": 10**6}]}]})
    links[0].wait_until_read()
    before = [len(trail(node)) for node in cluster.nodes]
    assert cluster.json("client close --user alice") == [{"closed": len(links), "kept": 0, "complete": True}]
    assert closes(*links) and all(map(serves, bob))
    for node, count in zip(cluster.nodes, before, strict=True):
        [line] = until(lambda node=node, count=count: trail(node)[count:], "the audit line")
        assert line.startswith("principal=User:admin host=127.0.0.1 request=DescribeCluster outcome=OK ") and line.endswith(" close=clients user=alice")


def test_closing_an_address_spares_the_nodes_unless_they_are_included(cluster):
    def of_nodes():
        return {(row["broker"], row["port"]) for row in cluster.json("client list") if row["node"]}

    links = [*everywhere(cluster, "alice"), cluster.login("bob", client="broker-2-fetcher-0")]
    [fetcher] = until(lambda: [row for row in cluster.json("client list --user node") if "fetcher" in (row["clientId"] or "")], "a follower")
    assert cluster.json("client close --address 192.0.2.0/24") == [{"closed": 0, "kept": 0, "complete": True}]
    assert cluster.json("client close --address 192.0.2.1 --user alice")[0]["closed"] == 0 and all(map(serves, links))
    assert "--include-nodes" in cluster.dohle("client close --address 127.0.0.0/8").stderr
    assert closes(*links) and (1, fetcher["port"]) in of_nodes()
    assert cluster.json("client close --user node --include-nodes")[0]["closed"] > 0
    assert (1, fetcher["port"]) not in of_nodes()
    until(lambda: "close=clients-and-nodes user=node" in trail(cluster[1])[-1], "the audit line")


def test_both_need_a_permission_on_the_cluster(cluster):
    alice = cluster.login("alice")
    done = cluster.dohle("client list", user="carol", status=1)
    assert not done.stdout and "User:NAME describe cluster" in done.stderr
    cluster.dohle("acl add User:carol describe cluster")
    assert "alice" in cluster.dohle("client list", user="carol").stdout
    done = cluster.dohle("client close --user alice", user="carol", status=1)
    assert not done.stdout and "User:NAME alter cluster" in done.stderr and serves(alice)
    until(lambda: [line for line in trail(cluster[2]) if "User:carol " in line and "outcome=CLUSTER_AUTHORIZATION_FAILED" in line], "the audit line")
    cluster.dohle("acl add User:carol alter cluster")
    cluster.dohle("client close --user alice", user="carol")
    assert closes(alice)


@pytest.mark.parametrize("options", [(), ("--user", ""), ("--user", "User:"), ("--address", "*"), ("--address", ""), ("--address", "host"),
                                     ("--user", "a", "--user", "b"), ("--include-nodes",)])
def test_a_selection_that_could_mean_everyone_is_refused(options):
    check_dohle("client", "close", *options, status=2)


@pytest.mark.parametrize("address", [b"", b"*", b"host"])
def test_a_broker_refuses_it_too(cluster, address):
    alice, order = cluster.login("alice"), bytes(4) + struct.pack(">h", len(address)) + address
    with patch.object(kmsg.Form, "keeps_unknown_tags", new=True):
        assert cluster[1].request("DescribeCluster", 0, {"_tags": {CLOSE: order}})["ErrorCode"] == 42
    assert serves(alice)


@pytest.mark.parametrize("shards", [1, SHARDS])
def test_many_connections_while_others_come_and_go(shards):
    """A shard needs several slices for them. Some listings lose their client halfway."""
    with Node({"dohle.shards": shards}) as node, patch.object(kmsg.Form, "keeps_unknown_tags", new=True):
        links = [kmsg.Connection(node.port) for _ in range(900)]
        assert all(map(serves, links))
        while len(links) > 800:
            with kmsg.Connection(node.port) as leaving, kmsg.Connection(node.port) as staying:
                for link in leaving, staying:
                    link.send("DescribeCluster", 0, {"_tags": {LIST: bytes(5)}})
                leaving.close()
                for _ in range(20):
                    links.pop(490).close()
                assert staying.receive()["_tags"][LIST]
        rows = map(json.loads, check_dohle("client", "list", "--json", "-b", node.address).stdout.splitlines())
        assert set(map(port, links)) <= {row["port"] for row in rows}
        check_dohle("client", "close", "--user", "ANONYMOUS", "-b", node.address)
        assert closes(*links) and node.stop() == 0
        for link in links:
            link.close()


def test_a_stopped_broker_is_named():
    with Secured(combined=["dohle"], brokers=["dohle"]) as cluster:
        link = cluster.start().login("carol")
        assert cluster[2].stop() == 0
        cluster.wait_fenced(2)
        done = cluster.dohle("client list", status=1)
        assert "carol" in done.stdout and "could not list the connections of broker 2" in done.stderr
        assert cluster.json("client close --user carol", status=1) == [{"closed": 1, "kept": 0, "complete": False}] and closes(link)
