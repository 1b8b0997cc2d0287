"""Leaders that lack committed metadata, and voters that have moved."""
import shutil
import struct
import subprocess

import kafka
import quorum
from batches import crc32c
from dohle import DOHLE, free_port, retry_if_deleted
from nodes import FAST_FAILOVER, Cluster, wait_for
from quorum import create, snapshots, topics, view
from replicas import BROKER, configure

QUICK = {**FAST_FAILOVER, "controller.quorum.election.timeout.ms": 300, "controller.quorum.fetch.timeout.ms": 1000,
         "metadata.max.idle.interval.ms": 0}
METADATA = "__cluster_metadata-0"


@retry_if_deleted
def metadata_files(node):
    return {path.name: path.read_bytes() for pattern in ("*.log", "*.checkpoint") for path in (node.directory / METADATA).glob(pattern)}


def wait_refusing(node, leader):
    wait_for(f"node {node.id} to refuse node {leader.id}", lambda: view(node).get("refusedLeader") == leader.id)
    assert "lacks metadata that this node has committed" in quorum.explain(node).stdout


def start_with_a_record(cluster):
    cluster.start().create_topic("t", replicas=len(cluster.brokers))
    cluster.kcat("-Pt", "t", data=b"kept\n")


def standalone_is_refused_where_other_controllers_are_named():
    with Cluster(controllers=["dohle"] * 3, dynamic=True) as cluster:
        node = cluster[101]
        node.write_config()

        def attempt(*options):
            return subprocess.run([DOHLE, "format", "-c", node.config, *options], capture_output=True, text=True, check=False)

        for options in (("-t", cluster.id, "-s"), ("-t", cluster.id, "-s", "-g"), ("-t", cluster.id), ("-N",), ("-N", "-g"), ()):
            done = attempt(*options)
            assert done.returncode == 2 and not node.directory.exists(), done
            assert "--random-uuid" not in done.stderr and ("--standalone" in done.stderr) == ("-s" in options), done
        node.format("--initial-controllers", f"101@{node.controller_address}:{node.directory_id}")
        assert attempt("-t", cluster.id, "-s", "-g").returncode == 0  # It changes nothing.
        node.start()
        assert cluster.active_controller() is node
        node.stop()
        shutil.rmtree(node.directory / METADATA)
        assert attempt("-t", cluster.id, "-s", "-g").returncode == 2


def a_voter_that_leads_a_quorum_of_its_own_is_ignored(same_directory_id=False):
    with Cluster(controllers=["dohle"] * 3, brokers=["dohle"], dynamic=True, settings=QUICK) as cluster:
        start_with_a_record(cluster)
        wiped = next(node for node in cluster.controllers if node is not cluster.active_controller())
        others = [node for node in cluster.nodes if node is not wiped]
        wiped.kill()
        wiped.wipe()
        directory_id = wiped.directory_id if same_directory_id else kafka.new_uuid()
        wiped.format("--initial-controllers", f"{wiped.id}@{wiped.controller_address}:{directory_id}")
        (wiped.directory / METADATA / "quorum-state").write_text('{"leaderId":-1,"leaderEpoch":50,"votedId":-1,"data_version":0}')
        wiped.start()
        wait_for("the error", lambda: "leads another quorum with this cluster id" in wiped.output())
        create(cluster, "before")
        cluster.kill(others)
        cluster[1].launch()
        wait_refusing(cluster[1], wiped)
        for node in others[1:]:
            node.launch()
        cluster[1].wait_ready()
        create(cluster, "after")
        assert topics(cluster[1]) >= {"t", "before"} and cluster.kcat("-Ceqt", "t") == b"kept\n"
        assert all(node.running for node in others)


def so_is_one_with_its_former_directory_id():
    a_voter_that_leads_a_quorum_of_its_own_is_ignored(True)


def a_broker_refuses_a_controller_that_was_formatted_again():
    """The new log is shorter, then longer in the same epoch, and then begins at a snapshot."""
    with Cluster(controllers=["dohle"], brokers=["dohle"], dynamic=True, settings=QUICK) as cluster:
        broker, controller = cluster.nodes[:2]
        start_with_a_record(cluster)
        controller.kill()
        original = controller.directory.rename(cluster.directory / "original")
        controller.format("--standalone")
        controller.start()
        wait_refusing(broker, controller)
        assert cluster.kcat("-Ceqt", "t") == b"kept\n"
        before, end = metadata_files(broker), view(broker)["logEndOffset"]
        other = cluster.add()
        other.start()
        for step, snapshot_bytes in enumerate((None, 500)):
            broker.kill()
            (broker.directory / METADATA / "dohle-committed").unlink(missing_ok=True)  # As Kafka leaves the directory.
            if snapshot_bytes:
                controller.stop()
                controller.settings["metadata.log.max.record.bytes.between.snapshots"] = snapshot_bytes
                controller.start()
            create(cluster, f"new-{step}", end)
            while snapshot_bytes and snapshots(controller)[0] == 0:
                create(cluster, f"more-{len(topics(other))}", 20)
            broker.launch()
            wait_refusing(broker, controller)
            assert metadata_files(broker) == before and (broker.directory / "t-0").exists()
        other.kill()
        controller.kill()
        controller.wipe()
        original.rename(controller.directory)
        controller.start()
        broker.wait_ready()
        assert cluster.kcat("-Ceqt", "t") == b"kept\n"


def a_broker_with_a_corrupt_tail_fetches_the_snapshot():
    with Cluster(controllers=["dohle"], brokers=["dohle"], settings=QUICK) as cluster:
        controller, broker = cluster[101], cluster[1]
        cluster.start().create_topic("damaged", replicas=1)
        assert broker.stop() == 0
        (segment,) = (broker.directory / METADATA).glob("*.log")
        (broker.directory / METADATA / "dohle-committed").unlink(missing_ok=True)  # The topic's record becomes part of the tail.
        controller.stop()
        controller.settings["metadata.log.max.record.bytes.between.snapshots"] = 1
        controller.start()
        cluster.add().start()
        end = view(controller)["logEndOffset"]
        while min(snapshots(controller), default=0) <= end:
            create(cluster, f"more-{view(controller)['logEndOffset']}", 1)
        controller.pause()
        broker.launch()
        wait_for("the metadata log to be loaded", lambda: view(broker).get("logEndOffset"))
        with segment.open("r+b") as file:
            file.seek(file.read().index(b"damaged"))
            file.write(b"e")
        controller.resume()
        broker.wait_ready()
        assert "damaged" in topics(broker) and snapshots(broker)[-1] > end


def keep_only_the_snapshot(node):
    for path in (node.directory / METADATA).iterdir():
        if path.suffix in (".log", ".index", ".timeindex", ".snapshot") or path.name in ("dohle-committed", "leader-epoch-checkpoint"):
            path.unlink()
    (node.directory / METADATA / f"{snapshots(node)[-1]:020}.log").touch()


def backdate_snapshot(path, milliseconds):
    """As an earlier release wrote it on a slow clock: the header has the time of its own batch."""
    data = bytearray(path.read_bytes())
    end = 12 + int.from_bytes(data[8:12], "big")
    value = data.index(b"\0\0\0\3\x16\0\0", 61, end) + 7  # The header's key, its size and its version.
    timestamp = struct.unpack_from(">q", data, value)[0] - milliseconds
    for position in (27, 35, value):
        struct.pack_into(">q", data, position, timestamp)
    struct.pack_into(">I", data, 17, crc32c(data[21:end]))
    path.write_bytes(data)


def a_snapshot_from_a_slow_clock_does_not_refuse_the_leader():
    with Cluster(controllers=["dohle"], brokers=["dohle"], dynamic=True, settings=QUICK) as cluster:
        broker, controller = cluster.nodes[:2]
        broker.settings["metadata.log.max.record.bytes.between.snapshots"] = 1
        start_with_a_record(cluster)
        controller.kill()
        wait_for("the snapshot", lambda: snapshots(broker)[-1:] == [view(broker)["logEndOffset"]])
        broker.kill()
        keep_only_the_snapshot(broker)
        backdate_snapshot(max((broker.directory / METADATA).glob("*.checkpoint")), 50)
        controller.start()
        broker.launch()
        wait_for("a decision", lambda: "refusing to follow" in broker.output() or broker.ready())
        assert "refusing to follow" not in broker.output()


def a_log_that_ends_at_a_snapshot_is_compared_too():
    """The new controller has the same epoch and a longer log. The second time, the broker has only the snapshot, as after fetching one."""
    with Cluster(controllers=["dohle"], brokers=["dohle"], dynamic=True, settings=QUICK) as cluster:
        broker, controller = cluster.nodes[:2]
        broker.settings["metadata.log.max.record.bytes.between.snapshots"] = 1
        start_with_a_record(cluster)
        controller.kill()
        wait_for("the snapshot", lambda: snapshots(broker)[-1:] == [view(broker)["logEndOffset"]])
        broker.kill()
        original = controller.directory.rename(cluster.directory / "original")
        controller.format("--standalone")
        controller.start()
        other = cluster.add()
        other.start()
        for index in range(snapshots(broker)[-1]):
            configure(other, BROKER, "", {"log.retention.ms": str(10**9 + index)})
        for _ in range(2):
            broker.launch()
            wait_for("a decision", lambda: view(broker).get("refusedLeader") == controller.id or broker.ready())
            assert view(broker).get("refusedLeader") == controller.id and (broker.directory / "t-0").exists(), broker.output()
            broker.kill()
            keep_only_the_snapshot(broker)
        other.kill()
        controller.kill()
        controller.wipe()
        original.rename(controller.directory)
        controller.start()
        broker.start()
        assert cluster.kcat("-Ceqt", "t") == b"kept\n"


def a_broker_reports_a_controller_whose_epoch_stays_lower():
    with Cluster(controllers=["dohle"], brokers=["dohle"], dynamic=True, settings=QUICK) as cluster:
        broker, controller = cluster.start().nodes
        controller.stop()
        controller.start()
        wait_for("the second epoch", lambda: view(broker)["epoch"] > 1)
        controller.kill()
        controller.wipe()
        controller.format("--standalone")
        controller.start()
        wait_for("the warning", lambda: "may have been formatted again" in broker.output())


def nodes_refuse_controllers_that_were_restored_from_a_backup():
    with Cluster(controllers=["dohle"] * 3, brokers=["dohle"], settings=QUICK) as cluster:
        cluster.start()
        survivor = cluster.active_controller()
        restored = [node for node in cluster.controllers if node is not survivor]
        quorum.wait_replicated(cluster)
        for node in restored:
            node.pause()
            node.copy_directory(f"{node.directory}-backup")
            node.resume()
        start = view(survivor)["logEndOffset"]
        cluster.create_topic("t", replicas=1)
        cluster.kcat("-Pt", "t", data=b"kept\n")
        for node in (survivor, cluster[1]):
            committed = node.directory / METADATA / "dohle-committed"
            wait_for("the committed offset", lambda file=committed: int.from_bytes(file.read_bytes()[:8], "big") >= start)
        cluster.kill(cluster.nodes)
        for node in restored:
            node.wipe()
            shutil.move(f"{node.directory}-backup", node.directory)
            node.launch()
        cluster.active_controller()
        for node in (survivor, cluster[1]):
            before = metadata_files(node)
            node.launch()
            wait_for("the error", lambda node=node: "refusing to follow node" in node.output())
            assert metadata_files(node) == before and node.running
        assert (cluster[1].directory / "t-0").exists()


def voters_that_have_all_moved_find_each_other(swap=False):
    with Cluster(combined=["dohle"] * 3, dynamic=True, settings=QUICK) as cluster:
        start_with_a_record(cluster)
        ports = [node.controller_port for node in cluster.nodes]
        cluster.kill(cluster.nodes)
        for node, port in zip(cluster.nodes, ports[1:] + ports[:1], strict=True):
            node.controller_port = port if swap else free_port()
            node.controller_address = f"{node.host}:{node.controller_port}"
        cluster.settings["controller.quorum.bootstrap.servers"] = ",".join(node.controller_address for node in cluster.nodes)
        cluster.start()
        wanted = {node.id: (node.controller_port, node.directory_id) for node in cluster.nodes}
        wait_for("the new addresses", lambda: {v["id"]: (v["port"], v["directoryId"]) for v in view(cluster[1])["voters"]} == wanted)
        assert cluster.kcat("-Ceqt", "t") == b"kept\n"


def so_do_voters_that_have_swapped_addresses():
    voters_that_have_all_moved_find_each_other(True)


TESTS = (standalone_is_refused_where_other_controllers_are_named, a_voter_that_leads_a_quorum_of_its_own_is_ignored,
         so_is_one_with_its_former_directory_id, a_broker_refuses_a_controller_that_was_formatted_again,
         nodes_refuse_controllers_that_were_restored_from_a_backup, voters_that_have_all_moved_find_each_other,
         so_do_voters_that_have_swapped_addresses, a_broker_reports_a_controller_whose_epoch_stays_lower,
         a_log_that_ends_at_a_snapshot_is_compared_too, a_snapshot_from_a_slow_clock_does_not_refuse_the_leader,
         a_broker_with_a_corrupt_tail_fetches_the_snapshot)
