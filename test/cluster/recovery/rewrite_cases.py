"""`dohle cluster rewrite-voters` and `remove-controller --unregister`. `kind` says what opens the rewritten directories."""
import itertools
import os
import re
import shutil
import signal
from pathlib import Path

import kafka
import preload
import quorum
from dohle import free_port, run_dohle as dohle
from history_cases import METADATA, QUICK, metadata_files, start_with_a_record
from nodes import Cluster, wait_for
from quorum import create, snapshots, topics, view, voters


def rewrite(node, *arguments, status=0, **options):
    node.write_config()
    done = dohle("cluster", "rewrite-voters", "-c", node.config, *arguments, **options)
    assert status is None or done.returncode == status, done
    return done


def copies(node):
    return sorted(node.directory.glob(f"{METADATA}.*-stray"))


def contents(directory):
    return {path.name: path.read_bytes() for path in directory.iterdir()}


def move(cluster):
    """Returns the argument of --addresses."""
    for node in cluster.controllers:
        node.controller_port = free_port()
        node.controller_address = f"{node.host}:{node.controller_port}"
    cluster.settings["controller.quorum.bootstrap.servers"] = ",".join(node.controller_address for node in cluster.controllers)
    return ",".join(f"{node.id}@localhost:{node.controller_port}" for node in cluster.controllers)


def a_lost_majority_is_replaced(kind="dohle", dynamic=True):
    """The broker keeps running. One of the voters returns after all, and becomes an observer."""
    with Cluster(controllers=["dohle"] * 3, brokers=["dohle"], dynamic=dynamic, settings=QUICK) as cluster:
        start_with_a_record(cluster)
        survivor, returning, lost = cluster.controllers
        quorum.wait_replicated(cluster)
        returning.pause()
        lost.kill()
        assert "is running" in rewrite(survivor, "--only-voter", "--execute", status=1).stderr
        survivor.stop()
        if not dynamic:
            assert "replace controller.quorum.voters" in rewrite(survivor, "--only-voter", "--execute", status=1).stderr
            assert "static quorum" in rewrite(survivor, "--addresses", "101@a:1", status=1).stderr
            cluster.settings |= {"controller.quorum.voters": None,
                                 "controller.quorum.bootstrap.servers": ",".join(node.controller_address for node in cluster.controllers)}
        assert f"running at {returning.controller_address}" in rewrite(survivor, "--only-voter", "--execute", status=1).stderr
        returning.kill()
        before = contents(survivor.directory / METADATA)
        plan = rewrite(survivor, "--only-voter").stdout
        assert re.search(r"Metadata from offset \d+ on is lost", plan) and quorum.meta_property(survivor, "directory.id") in plan, plan
        assert contents(survivor.directory / METADATA) == before and not copies(survivor)
        output = rewrite(survivor, "--only-voter", "--execute").stdout
        (copy,) = copies(survivor)
        assert str(copy) in output and contents(copy) == before
        assert "needs no change" in rewrite(survivor, "--only-voter", "--execute").stdout
        survivor.start(kind)
        create(cluster, "after")
        assert list(voters(cluster)) == [survivor.id] and cluster.kcat("-Ceqt", "t") == b"kept\n"
        if kind != "dohle":
            assert "is running" in rewrite(survivor, status=1).stderr
        returning.launch()
        wait_for("an observer", lambda: view(returning).get("role") == "observer")
        wait_for("the voter", lambda: dohle("cluster", "add-controller", returning.id, returning.controller_address, "-b", cluster.bootstrap).returncode == 0)
        assert contents(copy) == before and topics(cluster[1]) >= {"t", "after"}


def a_static_quorum_becomes_dynamic():
    a_lost_majority_is_replaced(dynamic=False)


def a_cluster_moves(kind="dohle"):
    """Node 101 has the voter set in a snapshot. The bootstrap servers lead nowhere, so only the new entries help."""
    with Cluster(controllers=["dohle"] * 2, brokers=["dohle"], dynamic=True, settings=QUICK) as cluster:
        cluster[101].settings = dict(quorum.SMALL_SNAPSHOTS)
        start_with_a_record(cluster)
        while snapshots(cluster[101])[0] == 0:
            create(cluster, f"t{len(topics(cluster[1]))}", 20)
        for node in cluster.nodes:
            node.stop()
        addresses = move(cluster)
        cluster.settings["controller.quorum.bootstrap.servers"] = f"127.0.0.1:{free_port()}"
        for wrong, status in (("101", 2), ("a:1", 2), ("", 2), ("101@a:1,101@b:1", 2), ("101@a:1,102@a:1", 2), ("7@a:1", 1)):
            rewrite(cluster[101], "--addresses", wrong, "--execute", status=status)
        assert not copies(cluster[101])
        for node in cluster.nodes:
            end = re.search(r"last record in .*", rewrite(node, "--addresses", addresses, "--execute").stdout)[0]
            assert end in rewrite(node).stdout
            problems = [line for line in dohle("log", "check", node.directory).stdout.splitlines() if line.startswith("PROBLEM")]
            assert all("it will be rebuilt at startup" in line for line in problems), problems
        for node in cluster.nodes:
            node.launch(kind if node.is_controller else "dohle")
        cluster[1].wait_ready()
        create(cluster, "after")
        assert cluster.kcat("-Ceqt", "t") == b"kept\n"


def it_can_be_killed_at_any_point():
    """After each kill, the node has the old or the new voter set, and a second run completes the change."""
    with Cluster(controllers=["dohle"] * 2, brokers=["dohle"], dynamic=True, settings=QUICK) as cluster:
        start_with_a_record(cluster)
        quorum.wait_replicated(cluster)
        cluster.kill(cluster.nodes)
        node, preloaded = cluster[101], preload.environment(Path(__file__).with_name("kill_at.c"))
        with open(max((node.directory / METADATA).glob("*.log")), "ab") as segment:
            segment.write(b"\0" * 7 + b"torn write")
        original = node.copy_directory(cluster.directory / "original")
        before, end = contents(original / METADATA), int(re.search(r"log end offset (\d+)", rewrite(node).stdout)[1])
        for options in (("--only-voter",), ("--addresses", "102@localhost:1")):
            results = set()
            for point in itertools.count(1):
                node.wipe()
                shutil.copytree(original, node.directory)
                environment = dict(os.environ, **preloaded, KILL_AT=str(point))
                status = rewrite(node, *options, "--execute", status=None, env=environment).returncode
                assert status in (0, -signal.SIGKILL) and all(contents(copy) == before for copy in copies(node))
                if not copies(node):
                    assert contents(node.directory / METADATA) == before
                    continue
                node.launch()
                state = wait_for("the node", lambda: (state := view(node)).get("voters") and state)
                results.add(tuple(voter["port"] for voter in state["voters"]))
                assert state["logEndOffset"] >= end
                node.kill()
                rewrite(node, *options, "--execute")
                assert "needs no change" in rewrite(node, *options).stdout
                if status == 0:
                    break
            assert len(results) == 2, results


def it_refuses_what_would_lose_the_cluster():
    with Cluster(controllers=["dohle"] * 2, brokers=["dohle"], dynamic=True, settings=QUICK) as cluster:
        start_with_a_record(cluster)
        cluster.kill(cluster.nodes)
        assert "no controller listener" in rewrite(cluster[1], "--only-voter", "--execute", status=1).stderr
        cluster[102].wipe()
        assert "has no meta.properties; mount its disk" in rewrite(cluster[102], "--only-voter", "--execute", status=1).stderr
        cluster[102].format("--no-initial-controllers")
        assert "metadata log is empty" in rewrite(cluster[102], "--only-voter", "--execute", status=1).stderr
        (segment,) = (cluster[101].directory / METADATA).glob("*.log")
        intact = segment.read_bytes()
        length_at = 12 + int.from_bytes(intact[8:12], "big") + 8  # Of the second batch.
        for damaged in (intact.replace(b"metadata.version", b"metadata.VERSION", 1), intact[:length_at] + b"\1" + intact[length_at + 1:]):
            segment.write_bytes(damaged)
            before = metadata_files(cluster[101])
            assert "corrupt" in rewrite(cluster[101], "--only-voter", "--execute", status=1).stderr
            assert metadata_files(cluster[101]) == before
        rewrite(cluster[101], "--execute", status=2)


def fails_for_a_split(*command):
    done = dohle(*command)
    return done.returncode == 1 and "a voter of another quorum" in done.stdout + done.stderr


def a_split_is_refused_and_reported():
    with Cluster(combined=["dohle"] * 3, dynamic=True, settings=QUICK) as cluster:
        node = cluster.start()[3]
        node.stop()
        assert "would split the cluster" in rewrite(node, "--only-voter", "--execute", status=1).stderr and not copies(node)
        rewrite(node, "--only-voter", "--execute", "--ignore-running")
        node.launch()
        wait_for("`ready` to fail", lambda: fails_for_a_split("ready", "--data", node.directory))
        for other in (1, 2):
            cluster[other].kill()
        wait_for("`ready` to pass", lambda: dohle("ready", "--data", node.directory).returncode == 0)


def a_voter_formatted_as_its_own_cluster_is_not_healthy():
    with Cluster(combined=["dohle"] * 3, dynamic=True, settings=QUICK) as cluster:
        node = cluster.start()[3]
        node.stop()
        node.wipe()
        node.format("--initial-controllers", f"3@{node.controller_address}:{kafka.new_uuid()}")
        node.start()
        for command in (("ready", "--data", node.directory), ("cluster", "health", "-b", node.address)):
            wait_for(f"{command} to fail", lambda command=command: fails_for_a_split(*command))


def it_refuses_the_port_of_a_broker_listener():
    with Cluster(combined=["dohle"], dynamic=True, settings=QUICK) as cluster:
        cluster.start()
        (node,) = cluster.nodes
        node.stop()
        assert "is a broker listener" in rewrite(node, "--addresses", f"{node.id}@{node.address}", "--execute", status=2).stderr
        assert not copies(node)
        assert "block those addresses" in rewrite(node, "--addresses", f"{node.id}@localhost:{node.controller_port}").stdout


def a_removed_controller_is_unregistered():
    with Cluster(controllers=["dohle"] * 3, brokers=["dohle"], dynamic=True, settings=QUICK) as cluster:
        def registered():
            return {entry["BrokerId"] for entry in cluster.active_controller().request("DescribeCluster", 1, {"EndpointType": 2})["Brokers"]}

        cluster.start()
        wait_for("three registrations", lambda: len(registered()) == 3)
        for options in (("--unregister",), ()):
            leader = cluster.active_controller()
            node = leader if not options else next(node for node in cluster.controllers if node is not leader)
            if options:
                node.kill()
            done = dohle("cluster", "remove-controller", node.id, *options, "-b", cluster.bootstrap)
            assert done.returncode == 0 and node.id not in voters(cluster), done
        node.kill()
        assert node.id in registered() and len(registered()) == 2
        assert dohle("cluster", "remove-controller", node.id, "--unregister", "-b", cluster.bootstrap).returncode == 0
        assert len(registered()) == 1


TESTS = (a_lost_majority_is_replaced, a_static_quorum_becomes_dynamic, a_cluster_moves, it_can_be_killed_at_any_point,
         it_refuses_what_would_lose_the_cluster, it_refuses_the_port_of_a_broker_listener, a_removed_controller_is_unregistered,
         a_split_is_refused_and_reported, a_voter_formatted_as_its_own_cluster_is_not_healthy)
