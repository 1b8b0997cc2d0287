"""Cases in which records must stay: a store that is not the cluster's, and a controller that has lost metadata."""
import contextlib
import itertools
import json
import shutil
import socket
import subprocess
import tempfile
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

import batches
import problems
import rounds
from disks import Disks
from dohle import DOHLE
from nodes import Cluster, wait_for
from quorum import snapshots
from tier_stores import Folder, folder_store, new_store
from tiering import EARLIEST, HIGHEST_REMOTE, LOCAL_START, METADATA, TIERED, Broker, Partition, now_ms, settings

KAFKA_STORAGE_ERROR = 56
FOREIGN = "dohle tier adopt"
SWITCHED_OFF = {"remote.storage.enable": "false", "remote.log.delete.on.disable": "true"}
ONE_REPLICA = {"rlmm.config.remote.log.metadata.topic.replication.factor": 1, "controller.quorum.fetch.timeout.ms": 500}


def partition_on(cluster: Cluster, node: int, topic: str = "t") -> Partition:
    return Partition(Broker(cluster[node].port, cluster[node].http), topic)


def tier(cluster: Cluster, *arguments: str) -> subprocess.CompletedProcess[str]:
    command = [DOHLE, "tier", *arguments, "--yes", "--timeout", "100", "-b", cluster.bootstrap]
    return subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)


def markers(store: Folder) -> list[str]:
    """Each shard writes a missing marker, so an upload may be unfinished although the marker exists."""
    return [key for key in store.keys() if key.startswith("dohle-cluster-") and ".proposal-" not in key and ".upload-" not in key]  # noqa: SIM118


@contextlib.contextmanager
def unmounted(store: Folder) -> Iterator[Folder]:
    """An empty directory takes the store's place."""
    volume = store.path.rename(store.path.with_name("volume"))
    store.path.mkdir()
    yield Folder(store.path)
    shutil.rmtree(store.path)
    volume.rename(store.path)


def an_unmounted_store_is_not_used_until_it_is_adopted() -> None:
    with folder_store() as store, Cluster(combined=["dohle"], settings=settings(store) | {"dohle.shards": 3}) as cluster:
        cluster.start().create_topic("t", replicas=1, configs=TIERED | {"local.retention.bytes": -2})
        t = partition_on(cluster, 1)
        t.produce(5)
        wait_for("a verified copy", lambda: t.status().get("copiedEndOffset") == 4)
        with unmounted(store) as other:
            other.write("dohle-cluster-AAAAAAAAAAAAAAAAAAAAAA", b"x")
            t.await_problem(FOREIGN)
            t.broker.configure("t", {"local.retention.bytes": 1})
            t.produce(4)
            assert cluster[1].stop() == 0
            cluster[1].start()
            t.await_problem(FOREIGN)
            rounds.wait_for_tiered_storage(t.broker)
            assert t.offset(LOCAL_START) == 0 and t.status()["failing"] and len(other.keys()) == 1
        t.await_offset(LOCAL_START, 8)
        t.verify(0, 9)
        with unmounted(store) as other:
            t.produce(4)
            t.await_problem(FOREIGN)
            assert cluster[1].stop() == 0  # Empties the cache.
            cluster[1].start()
            t.await_problem(FOREIGN)
            assert wait_for("an error", lambda: t.fetch(0)["ErrorCode"]) == KAFKA_STORAGE_ERROR
            assert problems.await_present("tier-store-foreign", "-b", cluster.bootstrap)["kind"] == "problem"
            problems.end("tier-store-foreign", "--yes", "-b", cluster.bootstrap, FILE=cluster[1].config)
            t.await_offset(LOCAL_START, 12)
            problems.await_ended("tier-store-foreign", "-b", cluster.bootstrap)


def an_adopted_store_gets_the_local_segments_again() -> None:
    """The broker has verified their copies in the old store, and may not even notice the change."""
    with folder_store() as store, folder_store() as new, Cluster(combined=["dohle"], settings=settings(store)) as cluster:
        cluster.start().create_topic("t", replicas=1, configs=TIERED | {"local.retention.bytes": -2})
        t = partition_on(cluster, 1)
        t.produce(9)
        wait_for("verified copies", lambda: t.status().get("copiedEndOffset") == 8)
        assert tier(cluster, "adopt", "--tier", f"file://{new.path}").returncode == 0
        cluster[1].pause()
        shutil.rmtree(store.path)
        shutil.copytree(new.path, store.path)
        cluster[1].resume()
        wait_for("new copies", lambda: store.segments("t") == [0, 4])
        t.broker.configure("t", {"local.retention.bytes": 1})
        t.await_offset(LOCAL_START, 8)
        t.verify(0, 9)


def a_store_without_the_marker_is_recognized_by_its_segments() -> None:
    """As Kafka and earlier releases leave it."""
    with new_store() as store, Cluster(combined=["dohle"], settings=settings(store)) as cluster:
        cluster.start().create_topic("t", replicas=1, configs=TIERED)
        t = partition_on(cluster, 1)
        t.produce(5)
        t.await_offset(LOCAL_START, 4)
        assert cluster[1].stop() == 0
        (marker,) = markers(store)
        for key in store.keys():  # noqa: SIM118
            if key.startswith(marker):  # Also its proposal.
                store.delete(key)
        cluster[1].start()
        t.produce(4)
        t.await_offset(LOCAL_START, 8)
        assert markers(store) == [marker]
        t.verify(0, 9)


def a_broker_with_another_directory_copies_nothing() -> None:
    """It has no replica of the metadata topic, and its own topic has no copy yet."""
    with folder_store() as store, folder_store() as other, \
            Cluster(combined=["dohle"], brokers=["dohle"], settings=settings(store) | {"rlmm.config.remote.log.metadata.topic.num.partitions": 5}) as cluster:
        cluster[2].settings = other.settings()
        cluster.start().create_topic(METADATA, assignment=5 * [[1]], configs={"retention.ms": -1})
        cluster.create_topic("t", assignment=[[1, 2]], configs=TIERED)
        cluster.create_topic("own", assignment=[[2]], configs=TIERED)
        t, follower, own = partition_on(cluster, 1), partition_on(cluster, 2), partition_on(cluster, 2, "own")
        t.produce(5)
        t.await_offset(LOCAL_START, 4)
        own.produce(5)
        for partition in (own, follower):
            partition.await_problem(FOREIGN)
        rounds.wait_for_tiered_storage(own.broker)
        assert own.status()["localStartOffset"] == follower.status()["localStartOffset"] == 0 and not other.keys()


def the_store_is_identified_before_the_first_copy() -> None:
    with folder_store() as store, folder_store() as other, Cluster(combined=["dohle"], settings=settings(store) | ONE_REPLICA) as cluster:
        cluster.start().create_topic("idle", replicas=1, configs=TIERED)
        wait_for("the metadata topic", lambda: cluster.partitions(METADATA))
        added = cluster.add()
        added.settings = other.settings()
        added.start()
        cluster.create_topic("t", assignment=[[added.id]], configs=TIERED)
        t = partition_on(cluster, added.id)
        t.produce(5)
        t.await_problem(FOREIGN)
        assert t.offset(LOCAL_START) == 0 and not other.keys()


def a_restart_before_the_metadata_topic_exists_marks_no_second_store() -> None:
    """The broker writes to one store, and has another one when it creates the metadata topic."""
    with folder_store() as store, folder_store() as other, Cluster(combined=["dohle"], settings=settings(store) | ONE_REPLICA) as cluster:
        blocker = METADATA.replace("_", ".")  # The names collide, so the metadata topic cannot be created.
        cluster.start().create_topic(blocker, replicas=1)
        cluster.create_topic("idle", replicas=1, configs=TIERED)
        wait_for("an object in the first store", store.keys)
        assert cluster[1].stop() == 0
        cluster[1].settings = other.settings()
        cluster[1].start()
        wait_for("an object in the second store", other.keys)
        subprocess.run([DOHLE, "topic", "delete", blocker, "--yes", "-b", cluster.bootstrap], capture_output=True, timeout=120, check=True)
        wait_for("the metadata topic", lambda: cluster.partitions(METADATA))
        wait_for("the marker, before any copy", lambda: markers(other))
        added = cluster.add()
        added.start()
        cluster.create_topic("t", assignment=[[added.id]], configs=TIERED)
        t = partition_on(cluster, added.id)
        t.produce(5)
        t.await_problem(FOREIGN)
        assert t.offset(LOCAL_START) == 0 and not markers(store) and not store.segments("t")
        shutil.copytree(other.path, store.path, dirs_exist_ok=True)
        t.await_offset(LOCAL_START, 4)
        t.verify(0, 5)


def a_lost_copy_is_made_again_before_the_local_segment_goes() -> None:
    with new_store() as store, Cluster(combined=["dohle"], settings=settings(store)) as cluster:
        cluster.start().create_topic("t", replicas=1, configs=TIERED | {"local.retention.bytes": -2})
        t = partition_on(cluster, 1)
        t.produce(9)
        wait_for("verified copies", lambda: t.status().get("copiedEndOffset") == 8)
        assert cluster[1].stop() == 0
        store.delete(min(key for key in store.objects("t") if key.endswith(".indexes")))
        cluster[1].start()
        wait_for("the leader", lambda: t.offset(EARLIEST) == 0)
        t.broker.configure("t", {"local.retention.bytes": 1})
        t.await_offset(LOCAL_START, 8)
        wait_for("the incomplete copy to go", lambda: t.broker.metric('remote_removals_total{reason="duplicate"}') == 1 and len(store.objects("t")) == 6)
        assert "t-0: deleting the remote segment with offsets 0 to 3, because it is incomplete" in cluster[1].output(100000)
        t.verify(0, 9)


@contextlib.contextmanager
def controller_backup(cluster: Cluster, before_the_broker: Callable[[], None] = lambda: None) -> Iterator[None]:
    """Afterwards the controller is restored, and the broker gives up its newer metadata, as docs/troubleshooting.md describes."""
    controller, broker = cluster[101], cluster[1]
    with tempfile.TemporaryDirectory() as backup:
        assert controller.stop() == 0
        controller.copy_directory(Path(backup, "data"))
        controller.start()
        yield
        assert broker.stop() == 0 and controller.stop() == 0
        controller.wipe()
        shutil.copytree(Path(backup, "data"), controller.directory)
    shutil.rmtree(broker.directory / "__cluster_metadata-0")
    controller.start()
    before_the_broker()
    broker.start()


def a_restored_controller_deletes_nothing() -> None:
    """It lacks a topic, the change that enabled tiering for three others, and a longer retention of two more."""
    untiered = {"internal.segment.bytes": TIERED["internal.segment.bytes"]}
    fast = ONE_REPLICA | {"broker.session.timeout.ms": 2000, "broker.heartbeat.interval.ms": 200}
    with folder_store() as store, Cluster(controllers=["dohle"], brokers=["dohle"], settings=settings(store) | fast) as cluster:
        cluster.start().create_topic("enabled", replicas=1, configs=untiered)
        for name in ("again", "dropped"):
            cluster.create_topic(name, replicas=1, configs=untiered | SWITCHED_OFF)
        for name in ("longer", "accepted"):
            cluster.create_topic(name, replicas=1, configs=TIERED | {"retention.bytes": 1})
        wait_for("the metadata topic", lambda: cluster.partitions(METADATA))
        topics = [partition_on(cluster, 1, name) for name in ("new", "enabled", "again", "dropped", "longer", "accepted")]
        new, enabled, again, dropped, longer, accepted = topics
        with controller_backup(cluster):
            wait_for("the controller", lambda: cluster.quorum())
            cluster.create_topic("new", replicas=1, configs=TIERED)
            for name in ("enabled", "again", "dropped"):
                new.broker.configure(name, TIERED)
            for name in ("longer", "accepted"):
                new.broker.configure(name, {"retention.bytes": -1})
            for partition in topics:
                partition.produce(9)
                partition.await_offset(LOCAL_START, 8)
        enabled.await_problem("neither remote.storage.enable nor", "deleteProblem")
        for partition in (again, dropped):
            partition.await_problem("has lost the topic's remote.storage.enable=true", "deleteProblem")
            partition.verify(0, 9)
        for partition in (longer, accepted):
            partition.await_problem("has lost the topic's retention.ms=-2 and retention.bytes=-1", "deleteProblem")
        topic_id = store.objects("new")[0][4:26]
        wait_for("the warning", lambda: f"dohle tier delete --topic-id={topic_id}" in cluster[1].output(100000))
        assert all(store.segments(partition.topic) == [0, 4] for partition in topics)
        enabled.verify(0, 9)

        for name in ("enabled", "again"):
            new.broker.configure(name, TIERED)
        new.broker.configure("longer", {"retention.bytes": -1})
        for partition in (enabled, again, longer):
            partition.produce(4)
            partition.await_offset(LOCAL_START, 12)
            wait_for("the end of the problem", lambda: not partition.status()["failing"])  # noqa: B023
            partition.verify(0, 13)
        assert tier(cluster, "delete", f"--topic-id={store.objects('longer')[0][7:29]}").returncode == 1
        assert tier(cluster, "delete", f"--topic-id={topic_id}").returncode == 0
        problems.await_present("tier-segments-kept", "accepted", "-b", cluster.bootstrap)
        problems.end("tier-segments-kept", "--yes", "-b", cluster.bootstrap, TOPIC="accepted")
        problems.await_ended("tier-segments-kept", "accepted", "-b", cluster.bootstrap)
        wait_for("the deletions", lambda: not store.segments("new") and not store.segments("accepted"))
        assert new.broker.metric('remote_removals_total{reason="log_start"}') == 2
        assert tier(cluster, "confirm", "dropped").returncode == 0
        new.broker.configure("enabled", SWITCHED_OFF)
        wait_for("the end of tiering", lambda: not store.segments("dropped") and not store.segments("enabled"))
        dropped.verify(8, 9)


def a_snapshot_of_a_restored_controller_deletes_nothing() -> None:
    """The snapshot is beyond the offsets of the lost changes: a topic's own retention, and the cluster-wide default."""
    fast = ONE_REPLICA | {"broker.session.timeout.ms": 2000, "broker.heartbeat.interval.ms": 200, "log.retention.bytes": 1}
    with folder_store() as store, Cluster(controllers=["dohle"], brokers=["dohle"], settings=settings(store) | fast) as cluster:
        cluster.start().create_topic("own", replicas=1, configs=TIERED | {"retention.bytes": 1})
        cluster.create_topic("inherited", replicas=1, configs=TIERED)
        wait_for("the metadata topic", lambda: cluster.partitions(METADATA))
        own, inherited = partition_on(cluster, 1, "own"), partition_on(cluster, 1, "inherited")
        controller, values = cluster[101], itertools.count(1000)

        def replace_the_log() -> None:
            def replaced() -> bool:
                Broker(controller.controller_port, controller.http).configure("own", {"delete.retention.ms": next(values)})
                return snapshots(controller)[0] > lost_end
            wait_for("the snapshots", replaced)

        with controller_backup(cluster, replace_the_log):
            wait_for("the controller", lambda: cluster.quorum())
            own.broker.configure("own", {"retention.bytes": -1})
            own.broker.configure("", {"log.retention.bytes": -1}, resource_type=4)
            cluster.create_topic("applied", replicas=1)
            for partition in (own, inherited):
                partition.produce(9)
                partition.await_offset(LOCAL_START, 8)
            lost_end = cluster.active_quorum()["HighWatermark"] + 20  # The broker's shutdown adds a few records.
            controller.settings["metadata.log.max.record.bytes.between.snapshots"] = 1
        for partition, reason in ((own, "has lost the topic's"), (inherited, "log.retention.ms=-2 and log.retention.bytes=-1")):
            wait_for("a decision", lambda p=partition, text=reason: p.offset(EARLIEST) == 8 or text in (p.status().get("deleteProblem") or ""))
            partition.verify(0, 9)

        assert tier(cluster, "confirm", "own").returncode == 0
        own.await_offset(EARLIEST, 8)
        own.broker.configure("", {"log.retention.bytes": -1}, resource_type=4)
        wait_for("the end of the problem", lambda: not inherited.status()["failing"])
        inherited.produce(4)
        inherited.await_offset(LOCAL_START, 12)
        inherited.verify(0, 13)
        own.broker.configure("", {"log.retention.bytes": 1}, resource_type=4)
        inherited.await_offset(EARLIEST, 12)


@contextlib.contextmanager
def gated_link(port: int) -> Iterator[tuple[int, threading.Event]]:
    """A port that leads to `port`. Responses pass only while the event is set."""
    gate = threading.Event()
    gate.set()

    def pump(source: socket.socket, target: socket.socket, gated: bool) -> None:
        with contextlib.suppress(OSError), target:
            while data := source.recv(1 << 16):
                if gated:
                    gate.wait()
                target.sendall(data)

    def relay() -> None:
        while listener.fileno() >= 0:
            with contextlib.suppress(OSError):
                client = listener.accept()[0]
                server = socket.create_connection(("127.0.0.1", port))
                for ends in ((client, server, False), (server, client, True)):
                    threading.Thread(target=pump, args=ends, daemon=True).start()

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=relay, daemon=True).start()
        yield listener.getsockname()[1], gate


def a_late_switch_gives_up_nothing() -> None:
    """The leader learns that tiering was off only after it has tiered records that came later."""
    lasting = {"broker.session.timeout.ms": 600000, "rlmm.config.remote.log.metadata.topic.replication.factor": 1}
    with folder_store() as store, Cluster(controllers=["dohle"], brokers=["dohle"], settings=settings(store) | lasting) as cluster, \
            gated_link(cluster[101].controller_port) as (port, gate):
        cluster.settings["controller.quorum.voters"] = f"101@127.0.0.1:{port}"
        cluster[101].settings["advertised.listeners"] = f"CONTROLLER://127.0.0.1:{port}"
        cluster.start().create_topic("t", replicas=1, configs=TIERED)
        t, controller = partition_on(cluster, 1), Broker(cluster[101].controller_port, cluster[101].http)
        t.produce(5)
        t.await_offset(LOCAL_START, 4)
        gate.clear()
        controller.configure("t", SWITCHED_OFF)
        controller.configure("t", {"remote.storage.enable": "true"})
        t.produce(8)
        t.await_offset(LOCAL_START, 12)
        gate.set()
        cluster.create_topic("later", replicas=1)
        t.produce(4)
        t.await_offset(LOCAL_START, 16)
        t.verify(0, 17)


def a_later_leader_epoch_fences_deletions() -> None:
    """To a deposed leader, that is how its successor looks, even if that has copied nothing."""
    with folder_store() as store, Cluster(combined=["dohle"], settings=settings(store)) as cluster:
        cluster.start().create_topic("t", replicas=1, configs=TIERED | {"local.retention.bytes": -2})
        t = partition_on(cluster, 1)
        t.produce(5)
        t.await_offset(HIGHEST_REMOTE, 3)
        metadata = Partition(t.broker, METADATA)
        finished = metadata.read(0)[-1][1]
        flags = finished.rindex(b"\x01\x94\x4e") + 4  # One tagged field, 10004, and its size. The state precedes it, the epoch follows.

        def stamped(state: int, epoch: int) -> bytes:
            return finished[:flags - 5] + bytes([state]) + finished[flags - 4:flags + 1] + bytes([2 * epoch]) + finished[flags + 2:]
        metadata.send(batches.batch(values=[stamped(1, 5), stamped(2, 4)], first_ms=now_ms()))
        t.broker.configure("t", SWITCHED_OFF)
        t.await_problem("leader epoch 5 has used them", "deleteProblem")
        rounds.wait(t.broker, rounds.TIERING)
        assert store.segments("t") == [0] and t.status()["remoteSegments"] == 1
        command = [DOHLE, "tier", "check", "--json", "--tier", f"file://{store.path}", "--timeout", "100", "-b", cluster.bootstrap]
        assert json.loads(subprocess.run(command, capture_output=True, timeout=120, check=True).stdout)["segments"] == 1


def tiering_can_be_enabled_on_a_full_disk() -> None:
    with new_store() as store, Cluster(combined=["dohle"], settings=settings(store)) as cluster, Disks(cluster, 24):
        cluster.start().create_topic("t", replicas=1, configs={"segment.bytes": 1 << 20})
        t, batch = partition_on(cluster, 1), batches.batch(values=[bytes(200000)], first_ms=now_ms())
        while t.try_send(batch)["ErrorCode"] == 0:
            pass
        t.broker.configure("t", {"remote.storage.enable": "true", "local.retention.bytes": 1})
        wait_for("room on the disk", lambda: t.offset(LOCAL_START) > 0 and t.try_send(batch)["ErrorCode"] == 0)


FOR_EVERY_STORE = (a_store_without_the_marker_is_recognized_by_its_segments, a_lost_copy_is_made_again_before_the_local_segment_goes)
OTHERS = (an_unmounted_store_is_not_used_until_it_is_adopted, a_broker_with_another_directory_copies_nothing, the_store_is_identified_before_the_first_copy,
          a_restored_controller_deletes_nothing, a_later_leader_epoch_fences_deletions, tiering_can_be_enabled_on_a_full_disk,
          an_adopted_store_gets_the_local_segments_again, a_late_switch_gives_up_nothing, a_restart_before_the_metadata_topic_exists_marks_no_second_store,
          a_snapshot_of_a_restored_controller_deletes_nothing)
