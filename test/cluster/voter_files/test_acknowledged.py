"""What a controller has acknowledged, and under which directory id, outlasts damage to its files."""
import json
import shutil

import pytest

from batches import split
from dohle import check_dohle, run_dohle
from nodes import FAST_FAILOVER, Cluster, wait_for

METADATA = "__cluster_metadata-0"
QUICK = {**FAST_FAILOVER, "controller.quorum.election.timeout.ms": 300, "dohle.shards": 1}


def segment_of(node):
    (segment,) = (node.directory / METADATA).glob("*.log")
    return segment


def wait_caught_up(cluster, count):
    """Returns an offset that so many voters and observers have acknowledged."""
    def reached():
        quorum = cluster.quorum()
        if not quorum or quorum["HighWatermark"] <= 0:
            return None
        ends = [replica["LogEndOffset"] for replica in quorum["CurrentVoters"] + quorum["Observers"]]
        return ends.count(quorum["HighWatermark"]) == count and quorum["HighWatermark"]
    return wait_for("all controllers to catch up", reached)


@pytest.mark.parametrize("damage", ["flipped", "zeroed", "cut", "evidence"])
def test_a_voter_does_not_start_without_the_last_batch_that_it_acknowledged(damage):
    with Cluster(combined=["dohle"] * 3, settings=QUICK) as cluster:
        node = cluster.start()[3]
        synced = node.directory / METADATA / "dohle-synced"
        earlier = wait_for("the synced offset", lambda: synced.exists() and synced.read_bytes())
        cluster.create_topic("latest")
        wait_caught_up(cluster, 3)
        node.kill()
        synced.write_bytes(earlier)  # As if the node had been killed right after the commit.
        head, name, tail = segment_of(node).read_bytes().partition(b"latest")
        segment_of(node).write_bytes(head + {"flipped": b"matest" + tail, "zeroed": bytes(len(name + tail))}.get(damage, b""))
        if damage == "evidence":
            (node.directory / METADATA / "dohle-acknowledged").write_bytes(b"x" * 72)
        for _ in range(2):
            done = run_dohle("start", node.config)
            assert done.returncode == 1 and "--ignore-formatted" in done.stderr, done
        wait_caught_up(cluster, 2)
        node.format("--ignore-formatted")
        node.start()
        assert cluster.partitions("latest", node)


def kill_right_after_the_commit_of_a_topic(node, name):
    """Returns the log before the topic's batch, and that batch."""
    synced = node.directory / METADATA / "dohle-synced"
    earlier = wait_for("the synced offset", lambda: synced.exists() and synced.read_bytes())
    node.cluster.create_topic(name, replicas=1)
    wait_caught_up(node.cluster, len(node.cluster.nodes))
    node.kill()
    synced.write_bytes(earlier)
    data = segment_of(node).read_bytes()
    batch = next(each for each in split(data) if name.encode() in each)
    return data[:data.index(batch)], batch


def elect_after(cluster, epoch):
    """Returns the quorum's description in a later epoch."""
    while (quorum := wait_for("a leader", cluster.quorum))["LeaderEpoch"] <= epoch:
        cluster[quorum["LeaderId"]].kill()
        cluster[quorum["LeaderId"]].launch()
    return quorum


@pytest.mark.parametrize(("writer", "torn_bytes", "starts"),
                         [("other", 0, True), ("other", 30, True), ("self", 0, True), ("self", 30, False), ("self-before-rollback", 30, True)])
def test_a_voter_starts_if_another_server_can_have_truncated_its_log_for_a_new_leader(writer, torn_bytes, starts):
    with Cluster(combined=["dohle"] * 3, settings=QUICK) as cluster:
        node = cluster.start()[3]
        head, batch = kill_right_after_the_commit_of_a_topic(node, "latest")
        segment_of(node).write_bytes(head + batch[:torn_bytes])
        path = node.directory / METADATA / "quorum-state"
        text = path.read_text()
        state = json.loads(text)
        quorum = elect_after(cluster, state["leaderEpoch"])
        state.update(leaderId=quorum["LeaderId"], leaderEpoch=quorum["LeaderEpoch"], votedId=-1)
        path.write_text(json.dumps(state, separators=(",", ":")) + (text.rpartition("}")[2] if writer != "other" else ""))
        if writer == "self-before-rollback":
            path.with_suffix(".tmp").unlink(missing_ok=True)  # Releases up to 0.4.0 do that at startup.
        if starts:
            node.start()
            assert cluster.partitions("latest", node)
            return
        for _ in range(2):
            done = run_dohle("start", node.config)
            assert done.returncode == 1 and "has lost committed records" in done.stderr, done


@pytest.mark.parametrize("voters", [1, 3])
def test_a_voter_without_evidence_says_that_an_invalid_last_batch_may_be_committed(voters):
    with Cluster(combined=["dohle"] * voters, settings=QUICK) as cluster:
        node = cluster.start()[1]
        head, batch = kill_right_after_the_commit_of_a_topic(node, "latest")
        (node.directory / METADATA / "dohle-acknowledged").unlink(missing_ok=True)
        segment_of(node).write_bytes(head + batch.replace(b"latest", b"matest"))
        node.start()
        wait_for("the warning", lambda: "committed metadata may be lost" in node.output(100000))
        assert f"had an invalid batch at offset {int.from_bytes(batch[:8], 'big')}," in node.output(100000)


def test_voters_elect_a_leader_after_a_torn_write_on_all_of_them():
    with Cluster(controllers=["dohle"] * 3, settings=QUICK) as cluster:
        end = wait_caught_up(cluster.start(), 3)
        cluster.kill(cluster.nodes)
        for node in cluster.nodes:
            data = segment_of(node).read_bytes()
            segment_of(node).write_bytes(data + end.to_bytes(8, "big") + data[8:70])
        for node in cluster.nodes[:2]:
            node.launch()
        assert wait_caught_up(cluster, 2) > end


def test_a_voter_that_has_not_stored_its_addition_gets_its_directory_id_back():
    with Cluster(combined=["dohle"], dynamic=True, settings=QUICK) as cluster:
        first = cluster[1]
        voter = f"1@{first.controller_address}:{first.directory_id}"
        added = cluster.add("controller")
        cluster.settings["controller.quorum.bootstrap.servers"] += f",{added.controller_address}"
        first.format("--initial-controllers", voter)
        added.format("--no-initial-controllers")
        wait_caught_up(cluster.start(), 2)
        added.pause()
        as_observer = added.copy_directory(cluster.directory / "observer")
        added.resume()
        check_dohle("cluster", "add-controller", str(added.id), added.controller_address, "-b", first.address)
        for node in cluster.nodes:
            node.kill()
        added.wipe()
        meta = shutil.copytree(as_observer, added.directory) / "meta.properties"
        identity = meta.read_text()
        meta.unlink()
        check_dohle("repair", "--node-config", added.config, "--restore-meta", f"--cluster-id={cluster.id}")
        assert meta.read_text() == identity
        cluster.start().create_topic("t", replicas=1)


def test_a_voter_that_has_run_with_a_corrupt_directory_id_gets_the_right_one_back():
    with Cluster(controllers=["dohle"] * 2, dynamic=True, settings=QUICK) as cluster:
        wait_caught_up(cluster.start(), 2)
        cluster.kill(cluster.nodes)
        node = cluster.nodes[1]
        meta, acknowledged = node.directory / "meta.properties", node.directory / METADATA / "dohle-acknowledged"
        identity, stored_id = meta.read_text(), acknowledged.read_bytes()[16:32]
        at = identity.index("directory.id=") + len("directory.id=") + 5
        meta.write_text(identity[:at] + ("B" if identity[at] == "C" else "C") + identity[at + 1:])
        node.launch()
        wait_for("the corrupt id to be stored", lambda: acknowledged.read_bytes()[16:32] != stored_id)
        node.kill()
        meta.unlink()
        check_dohle("repair", "--node-config", node.config, "--restore-meta", f"--cluster-id={cluster.id}")
        assert meta.read_text() == identity
        wait_caught_up(cluster.start(), 2)


@pytest.mark.parametrize("later_partitions", [1, 300], ids=["copied", "sent-from-file"])
def test_a_node_catches_up_although_a_batch_of_the_leader_is_corrupt(later_partitions):
    with Cluster(combined=["dohle"] * 3, settings=QUICK) as cluster:
        cluster.start().create_topic("damaged")
        cluster.create_topic("later", partitions=later_partitions, replicas=1)
        wait_caught_up(cluster, 3)
        with segment_of(cluster.active_controller()).open("r+b") as segment:
            segment.seek(segment.read().index(b"damaged"))
            segment.write(b"e")
        added = cluster.add("broker")
        added.format()
        added.start()
        assert cluster.partitions("damaged", added)


@pytest.mark.parametrize("name", ["dohle-synced", "dohle-committed"])
def test_a_failed_write_is_logged_and_commits_go_on(name):
    with Cluster(combined=["dohle"] * 2, settings=QUICK) as cluster:
        node = cluster.start()[1]
        path, link = node.directory / METADATA / name, cluster.directory / "link"
        link.symlink_to(cluster.directory)
        link.replace(path)
        cluster.create_topic("t", replicas=2)
        wait_for("the warning", lambda: f'could not write "{path}"' in node.output(100000))
        path.unlink()
        cluster.create_topic("u", replicas=2)
        wait_for("the file", path.exists)
