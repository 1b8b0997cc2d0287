"""Each kind of obstacle to stopping a node, and the commands that its hint names."""
import json
import re
import subprocess
import sys
from pathlib import Path
from unittest.mock import patch

import pytest

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "console"))
import kmsg
from batches import batch
from config_client import BROKER, TOPIC, alter
from disks import FAST_DETECTION, Disks
from dohle import DOHLE, check_dohle, run_dohle
from fixture import PASSWORD, SECURED, Client, SecuredCluster, commit
from nodes import Cluster, wait_for
from stopping import SETTINGS, await_absence, by_partition, follow_hints, predict, reassign, try_writes
from topic_client import produce_errors

MIN_ISR = "min.insync.replicas"
NODE_VERSION = 10111
VERSION = check_dohle("--version").stdout.split()[1]


def refusal(node_id, *at):
    """Only a command removes these obstacles, so it does not wait."""
    text = check_dohle("cluster", "health", "--without", node_id, "--wait", 86400, *at, status=1).stdout
    assert text.endswith(f"\nnot safe to stop node {node_id}\n")
    return text


@pytest.mark.parametrize("options", ["--without 1,2", "--without 1 --without 2"])
def test_several_nodes_are_refused(options):
    done = check_dohle("cluster", "health", *options.split(), status=2)
    assert "--without" in done.stderr and not done.stdout


def test_topics_with_too_few_replicas():
    with Cluster(combined=["dohle"] * 3, settings=SETTINGS | {MIN_ISR: 2, "offsets.topic.replication.factor": 2}) as cluster:
        at = ("-b", cluster.start().bootstrap)
        cluster.create_topic("sturdy")
        assert "note" not in check_dohle("cluster", "health", "--wait", 100, *at).stdout
        cluster.create_topic("orders", assignment=[[1, 2], [2, 3], [3, 1]])
        cluster.create_topic("alone", assignment=[[2]])
        cluster.create_topic("strict", configs={MIN_ISR: 3})
        commit(cluster, "g", "orders", [0])

        health = json.loads(check_dohle("cluster", "health", "--wait", 100, "--json", *at).stdout)
        assert health["topicsWithoutSpare"] == ["__consumer_offsets", "alone", "orders", "strict"]
        [note] = health["notes"]
        assert "4 topics can spare no broker" in note and "__consumer_offsets, alone, orders, strict;" in note
        assert "__consumer_offsets-" in refusal(re.search(r"`dohle cluster health --without (\d)`", note)[1], *at)

        text = refusal(2, *at)
        assert "alone-0 would be offline: the only replica is on node 2\n" in text and "sturdy" not in text
        assert "orders-0 and 1 more of its topic would refuse acks=all writes: 1 in-sync replica would remain, and min.insync.replicas is 2\n" in text
        assert Client(cluster[1].http).call("task", name="health", without=2)["result"]["without"]["obstacles"] == predict(2, *at)
        assert follow_hints(text, *at) == [
            *(f"dohle cluster rebalance --topic {topic} --replication-factor 3" for topic in ("alone", "__consumer_offsets", "orders")),
            "dohle topic alter strict --config min.insync.replicas=2"]
        assert check_dohle("cluster", "health", "--without", 2, "--wait", 100, *at).stdout == "safe to stop node 2\n"
        assert cluster[2].stop() == 0
        await_absence(cluster)
        assert not try_writes(cluster)
        commit(cluster, "g", "orders", [1])

        assert "not healthy" in check_dohle("cluster", "health", "--without", 2, *at).stdout
        text = check_dohle("cluster", "health", "--without", 3, *at, status=1).stdout
        assert text.startswith("the quorum would be offline: 1 of 3 voters would remain, and it needs 2\n  controller 2 is not in sync")
        assert "the replica on broker 2 is not available" in text
        [command] = set(re.findall("`(dohle .* --wait .*)`", text))
        with subprocess.Popen([DOHLE, *command.split()[1:], *at], stdout=subprocess.DEVNULL) as waiting:
            cluster[2].start()
            assert waiting.wait(300) == 0
        assert follow_hints(refusal(9, *at), *at) == ["dohle cluster quorum"]


def test_a_single_node_grows():
    with Cluster(combined=["dohle"], settings=SETTINGS | {MIN_ISR: 2}, dynamic=True) as cluster:
        at = ("-b", cluster.start().bootstrap)
        cluster.create_topic("t", replicas=1)
        assert "note" not in check_dohle("cluster", "health", *at).stdout
        text = refusal(1, *at)
        assert "0 of 1 voter would remain" in text and "node 1 is the only broker" in text
        added = [cluster.add("broker,controller"), cluster.add("controller")]
        cluster.settings["controller.quorum.bootstrap.servers"] = ",".join(node.controller_address for node in cluster.controllers)
        assert cluster[1].stop() == 0
        cluster[1].start()
        for node in added:
            node.format("--no-initial-controllers")
            node.start()
            wait_for("an observer", lambda node=node: not predict(node.id, *at))
            follow_hints(text, *at, ID=node.id, HOST_PORT=node.controller_address)
        wait_for("three voters", lambda: [obstacle["topic"] for obstacle in predict(1, *at)] == ["t"])
        assert len(follow_hints(refusal(1, *at), *at)) == 2  # A second replica, and a lower min.insync.replicas.
        check_dohle("cluster", "health", "--without", 1, "--wait", 100, *at)


def test_a_voter_that_lags():
    with Cluster(controllers=["dohle"] * 3, brokers=["dohle"] * 2, settings=SETTINGS) as cluster:
        at = ("-b", cluster.start().bootstrap)
        leader = cluster.active_controller()
        frozen, other = (node for node in cluster.controllers if node is not leader)
        assert not predict(other.id, *at)
        frozen.pause()
        cluster.create_topic("t", replicas=2)
        assert [obstacle["effect"] for obstacle in predict(other.id, *at)] == ["quorum-offline"]
        assert not predict(frozen.id, *at)
        assert other.stop() == 0
        wait_for("the leader to resign", lambda: leader.request("DescribeQuorum", 2, {"Topics": [
            {"TopicName": "__cluster_metadata", "Partitions": [{"PartitionIndex": 0}]}]})["Topics"][0]["Partitions"][0]["ErrorCode"])
        done = run_dohle("cluster", "health", "--without", 1, "--timeout", 4, *at)
        assert done.returncode == 1 and "safe to stop node 1" not in done.stdout.splitlines()


def test_the_next_leader_has_another_default():
    """Without eligible leader replicas, each broker's settings file counts."""
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 3, settings=SETTINGS) as cluster:
        cluster[2].settings[MIN_ISR] = 2
        cluster.start("--feature", "eligible.leader.replicas.version=0").create_topic("t", assignment=[[1, 2], [1, 3]])
        predicted = by_partition(predict(1, "-b", cluster[3].address))
        assert cluster[1].stop() == 0
        await_absence(cluster)
        assert predicted == try_writes(cluster) == {("t", 0): "no-writes"}


def test_a_reassignment_completes_while_the_node_is_away():
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 5, settings=SETTINGS) as cluster:
        at = ("-b", cluster.start().bootstrap)
        cluster.create_topic("t", assignment=[[1, 2, 3]], configs={MIN_ISR: 3, "follower.replication.throttled.replicas": "0:4"})
        alter(cluster[4], BROKER, "4", {"follower.replication.throttled.rate": 1})
        for _ in range(4):
            assert produce_errors(cluster[1], "t", batch(values=[bytes(900_000)])) == [0]
        reassign(cluster, "t", 0, [3, 4, 5])
        wait_for("one new replica", lambda: all(sorted(cluster.partitions("t", node)[0]["IsrNodes"]) == [1, 2, 3, 5] for node in cluster.brokers))
        assert not predict(1, *at) and not predict(5, *at)  # The reassignment removes the one, and would wait for the other.
        [obstacle] = predict(3, *at)
        assert "because of a reassignment" in obstacle["text"]
        assert cluster[3].stop() == 0
        await_absence(cluster)
        assert not try_writes(cluster)
        alter(cluster[4], BROKER, "4", {"follower.replication.throttled.rate": None})
        wait_for("the reassignment", lambda: len(cluster.partitions("t")[0]["ReplicaNodes"]) == 3)
        cluster.settle()
        assert try_writes(cluster) == by_partition([obstacle])


@pytest.mark.logs_errors("is hung")
def test_an_isr_member_with_a_hung_disk():
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 2, settings=SETTINGS | FAST_DETECTION) as cluster, Disks(cluster) as disks:
        at = ("-b", cluster.start()[1].address)
        cluster.create_topic("t", assignment=[[1, 2]])
        disks[cluster[2]].hang()
        [obstacle] = wait_for("the hung disk", lambda: predict(1, *at))
        assert obstacle["effect"] == "offline" and "broker 2 may be on a full or hung disk" in obstacle["advice"]
        assert not predict(2, *at)


def test_what_a_user_may_not_see():
    with SecuredCluster(controllers=["dohle"], brokers=["dohle"] * 3, settings=SETTINGS | SECURED) as cluster:
        def login(user):
            path = cluster.directory / f"{user}.properties"
            path.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username={user}\nsasl.password={PASSWORD}\n")
            return "-b", cluster[1].address, "-F", path

        def grant(operations, resource):
            check_dohle("acl", "add", "User:guest", operations, resource, *admin)
            cluster.settle()

        admin, guest = login("admin"), login("guest")
        cluster.start().create_topic("orders", assignment=[[1, 2]])
        cluster.create_topic("payroll", assignment=[[2, 3]])
        assert not predict(2, *admin)
        assert {obstacle["effect"] for obstacle in predict(1, *guest)} == {"unknown"}
        grant("describe", "cluster")
        grant("describe", "topic:orders")
        assert "could not read min.insync.replicas of orders" in refusal(1, *guest)
        assert not any("DescribeConfigs" in node.output(10**7) for node in cluster.brokers)  # No denial was logged.
        grant("describe-configs", "topic:orders")
        assert not predict(1, *guest)
        alter(cluster, TOPIC, "payroll", {MIN_ISR: 2})
        text = refusal(2, *guest)
        assert "node 2 has replicas of topics that this user may not describe" in text
        assert "payroll" not in text + json.dumps(predict(2, *guest)) + check_dohle("cluster", "health", "--json", *guest).stdout
        assert cluster[3].stop() == 0
        await_absence(cluster)
        assert "node 3 may have replicas of topics that this user may not describe" in refusal(3, *guest)
        cluster[3].start()
        check_dohle("cluster", "health", "--wait", 100, *admin)
        follow_hints(text, *admin, NAME="guest")
        cluster.settle()
        assert by_partition(predict(2, *guest)) == {("payroll", 0): "no-writes"}

        wait_for("the versions", lambda: check_dohle("cluster", "brokers", *guest).stdout.count(f"alive, dohle {VERSION}\n") == 3)
        request = {"ClientSoftwareName": "a", "ClientSoftwareVersion": "1", "_tags": {NODE_VERSION: b""}}
        with patch.object(kmsg.Form, "keeps_unknown_tags", new=True), kmsg.Connection(cluster[1].port) as stranger:
            assert NODE_VERSION in cluster[1].request("ApiVersions", 3, request)["_tags"]
            assert NODE_VERSION not in stranger.ask("ApiVersions", 3, request).get("_tags", {})


def test_versions_of_brokers_that_are_down():
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 3, settings=SETTINGS | {"broker.session.timeout.ms": 600000}) as cluster:
        def listed():
            return json.loads(check_dohle("cluster", "brokers", "--json", "-b", cluster[1].address).stdout)

        assert cluster.start()[3].stop() == 0
        await_absence(cluster)
        wait_for("the console to agree", lambda: Client(cluster[1].http).call("task", name="brokers")["result"] == listed())
        cluster[2].pause()
        wait_for("the versions", lambda: sorted((b["id"], b["software"], b["version"]) for b in listed()["brokers"]) == [
            (1, "dohle", VERSION), (2, None, None), (3, None, None)])
        assert "fenced, version unknown\n" in check_dohle("cluster", "brokers", "-b", cluster[1].address).stdout


def test_the_dry_run_of_a_mirror():
    with (Cluster(combined=["dohle"], brokers=["dohle"], settings=SETTINGS) as old,
          Cluster(combined=["dohle"], brokers=["dohle"] * 2, settings=SETTINGS | {MIN_ISR: 2}) as new):
        def warnings(*options):
            return dict(re.findall(r"(?m)^topic (\w+): (with .*)", check_dohle("mirror", "run", "--dry-run", *both, *options).stdout))

        both = ("--from", old.start()[1].address, "-b", new.start().bootstrap)
        old.create_topic("orders", replicas=2)
        old.create_topic("relaxed", replicas=2, configs={MIN_ISR: 1})
        old.create_topic("strict", replicas=1, configs={MIN_ISR: 3})
        assert warnings() == {
            "orders": "with 2 replicas and min.insync.replicas=2 here, it refuses acks=all writes while a broker restarts; use --replication-factor 3",
            "strict": "with 1 replica and min.insync.replicas=3 here, it is offline while a broker restarts; "
                      "use --replication-factor 3, and use --topic-config min.insync.replicas=2"}
        assert not warnings("--replication-factor", 3, "--topic-config", f"{MIN_ISR}=2")
        check_dohle("mirror", "run", "--once", "--topic", "orders", *both)
        assert follow_hints(warnings("--topic", "orders", "--replication-factor", 3)["orders"], "-b", new.bootstrap)
        new.settle()
        assert not warnings("--topic", "orders")
