"""The commands warn or ask before they harm a topic that the cluster needs, and dohle.protected.topics refuses deletions."""
import json
import os
import subprocess

import config_client
from dohle import DOHLE, Node
from kmsg import Connection
from nodes import Cluster, wait_for

SCRIPT = ("sh", "-c", '"$@"; exit $?', "script")
CONTROLLING_TERMINAL = ("setsid", "--ctty", "--wait")


def run(node, *arguments, answer=None, wrapper=()):
    """With an `answer`, standard input is a terminal on which it has been typed."""
    command = [*wrapper, DOHLE, *arguments, "-b", node.address, "--timeout", "60"]
    if answer is None:
        return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120, check=False)
    ours, theirs = os.openpty()
    try:
        os.write(ours, answer + b"\n")
        return subprocess.run(command, stdin=theirs, capture_output=True, text=True, timeout=120, check=False)
    finally:
        os.close(ours)
        os.close(theirs)


def listed(node):
    return {topic["topic"]: topic.get("internal", False) for topic in map(json.loads, run(node, "topic", "list", "-i", "--json").stdout.splitlines())}


def test_topics_that_the_cluster_needs_are_guarded():
    with Node({"dohle.registry.topic": "catalog"}) as node:
        safe = run(node, "topic", "create", "catalog", "_schemas", "__consumer_offsets", "plain", "-c", "cleanup.policy=compact", answer=b"n")
        assert (safe.returncode, safe.stderr) == (0, ""), safe
        assert run(node, "topic", "create", "__remote_log_metadata", "-c", "retention.ms=-1", answer=b"n").returncode == 0
        everything = {"catalog": True, "_schemas": True, "__consumer_offsets": True, "__remote_log_metadata": True, "plain": False}
        assert listed(node) == everything
        assert [line.split()[0] for line in run(node, "topic", "list").stdout.splitlines() if line.endswith("internal")] == ["_schemas", "catalog"]
        for words, loss in (("delete plain catalog", "all its schemas"), ("delete __consumer_offsets", "committed offsets"),
                            ("alter _schemas -c cleanup.policy=compact,delete", "all its schemas"), ("alter catalog -u cleanup.policy", "all its schemas"),
                            ("alter catalog -p 2", "exactly one partition"), ("alter __remote_log_metadata -c retention.bytes=5", "remote segments"),
                            ("create __transaction_state", "transactional producers"), ("delete-records __remote_log_metadata --all", "remote segments")):
            refused = run(node, "topic", *words.split(), answer=b"n")
            assert refused.returncode == 1 and loss in refused.stderr and "nothing was changed" in refused.stderr, refused
        assert listed(node) == everything and "cleanup.policy=compact\n" in run(node, "topic", "describe", "catalog").stdout
        for words in ("alter _schemas -c retention.ms=5", "alter plain -c cleanup.policy=delete", "delete plain"):
            harmless = run(node, "topic", *words.split(), answer=b"n")
            assert (harmless.returncode, harmless.stderr) == (0, ""), harmless
        for words, answer in (("delete catalog", None), ("delete _schemas", b"y"), ("delete __consumer_offsets --yes", b"n")):
            done = run(node, "topic", *words.split(), answer=answer)
            assert done.returncode == 0 and "warning" in done.stderr and "deleted" in done.stdout, done


def test_a_compacted_topic_is_refused_before_the_question():
    with Node() as node:
        assert run(node, "topic", "create", "accounts", "-c", "cleanup.policy=compact").returncode == 0
        for flags in (), ("--dry-run",), ("--yes",):
            refused = run(node, "topic", "delete-records", "accounts", "--all", *flags, answer=b"y")
            assert (refused.returncode, refused.stdout) == (1, "") and "compacted topic" in refused.stderr and "[y/N]" not in refused.stderr, refused
        assert run(node, *refused.stderr.split("`")[1].split()[1:], "--yes").returncode == 0
        done = run(node, "topic", "delete-records", "accounts", "--all", answer=b"y")
        assert done.returncode == 0 and "[y/N]" in done.stderr and "deleted 0 offsets" in done.stdout, done


def test_a_script_on_a_terminal_is_not_asked():
    with Node() as node:
        for wrapper, asked in ((SCRIPT, False), (CONTROLLING_TERMINAL + SCRIPT, False), (CONTROLLING_TERMINAL, True)):
            assert run(node, "topic", "create", "_schemas").returncode == 0
            done = run(node, "topic", "delete", "_schemas", answer=b"n", wrapper=wrapper)
            assert "all its schemas" in done.stderr and ("[y/N]" in done.stderr) == asked, done
            assert done.returncode == asked and ("_schemas" in listed(node)) == asked, done


def test_protected_topics_cannot_be_deleted():
    with Node({"dohle.protected.topics": "kept, audit-*"}) as node:
        assert run(node, "topic", "create", "kept", "audit-1", "kept2").returncode == 0
        done = run(node, "topic", "delete", "kept", "audit-1", "kept2")
        assert done.returncode == 1 and done.stderr.count("POLICY_VIOLATION") == 2 and "dohle.protected.topics" in done.stderr, done
        with Connection(node.port) as connection:
            (topic,) = connection.ask("Metadata", 12, {"Topics": [{"Name": "kept"}]})["Topics"]
            request = {"Topics": [{"Name": None, "TopicId": topic["TopicId"]}], "TimeoutMs": 30000}
            (result,) = connection.ask("DeleteTopics", 6, request)["Responses"]
        assert result["ErrorCode"] == 44 and "dohle.protected.topics" in result["ErrorMessage"], result
        assert run(node, "cluster", "set", "dohle.protected.topics=audit-*").returncode == 0
        assert run(node, "topic", "delete", "kept").returncode == 0
        assert run(node, "topic", "delete", "audit-1").returncode == 1
        for value, warned in (("*.prod", True), ("kept,payments refunds", True), ("a.b_c-d*, *", False)):
            done = run(node, "cluster", "set", f"dohle.protected.topics={value}")
            assert done.returncode == 0 and ("matches no topic" in done.stderr) == warned, done
        for value, warned in ("audit.*", True), ("audit-*", False):
            assert ("protects none" in run(node, "cluster", "set", f"dohle.protected.topics={value}").stderr) == warned
        assert "set it without --broker" in run(node, "cluster", "set", "--broker", "1", "dohle.protected.topics=kept").stderr


def test_nodes_log_protected_topics_that_protect_nothing():
    name = "dohle.protected.topics"
    with Cluster(controllers=["dohle"], brokers=["dohle"], settings={name: "*.prod"}) as cluster:
        cluster.start()
        assert f"{name}: an entry matches no topic" in cluster.controllers[0].output(1 << 20)
        assert f"{name}: has no effect on a node that is not a controller" in cluster[1].output(1 << 20)
        for resource, value in ("", "kept,audit-*"), ("", "a b"), ("1", "kept"):
            config_client.alter(cluster[1], config_client.BROKER, resource, {name: value})
        wait_for("the warning", lambda: f"broker 1: {name}: has effect only while" in cluster[1].output(1 << 20))
        assert cluster[1].output(1 << 20).count(f"broker default: {name}: an entry matches no topic") == 1
