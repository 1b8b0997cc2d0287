"""Failure detection on real processes, beside a blocked shard, a paused machine, a clock that jumps and wiped controllers."""
import contextlib
import functools
import json
import os
import select
import subprocess
import threading
import time
import uuid
from pathlib import Path

import holds
import kafka
import metadata
import preload
import topic_calls
import topic_client
from batches import batch
from disks import Disks
from dohle import DEADLINE_SECONDS, DOHLE, Skip
from nodes import Cluster, wait_for

HERE = Path(__file__).resolve().parent
SESSION_S = 3
SETTINGS = {
    "broker.heartbeat.interval.ms": 200, "broker.session.timeout.ms": SESSION_S * 1000, "offsets.topic.num.partitions": 1,
    "group.consumer.min.session.timeout.ms": 1000, "group.consumer.session.timeout.ms": SESSION_S * 1000,
    "group.consumer.min.heartbeat.interval.ms": 100, "group.consumer.heartbeat.interval.ms": 200}
DAY_S = 86400
UNKNOWN_MEMBER_ID = 25


def with_shards(test, shards):
    bound = functools.partial(test, shards)
    bound.__name__ = f"{test.__name__}_with_{shards}_shards"
    return bound


def add_library(cluster, source, variable):
    """Returns the path that controls the library, by node id."""
    for node in cluster.nodes:
        node.environment.update({**preload.environment(source), variable: f"{node.directory}.control"})
    return {node.id: Path(node.environment[variable]) for node in cluster.nodes}


def shard_of(topic, shards):
    """Of partition 0."""
    value = 2166136261
    for byte in topic.encode():
        value = (value ^ byte) * 16777619 % 2**32
    return value % shards


def write(node, topic, seconds=5):
    """Returns the error code, or None without a response."""
    data = [{"Index": 0, "Records": batch(first_ms=int(time.time() * 1000) - 3 * DAY_S * 1000)}]
    with contextlib.suppress(OSError, EOFError):
        request = {"Acks": -1, "TimeoutMs": (seconds - 1) * 1000, "TopicData": [{"Name": topic, "PartitionData": data}]}
        response = node.request("Produce", 11, request, seconds=seconds)
        return response["Responses"][0]["PartitionResponses"][0]["ErrorCode"]
    return None


def wait_writable(node, topic):
    wait_for(f"a write to {topic} on node {node.id}", lambda: write(node, topic) == 0)


def wait_leader(cluster, witness, topic, leader):
    wait_for(f"node {leader.id} to lead {topic}", lambda: cluster.partitions(topic, witness)[0]["LeaderId"] == leader.id)


def epochs(cluster, witness):
    return [(p["Topic"], p["LeaderId"], p["LeaderEpoch"]) for p in cluster.partitions(None, witness)]


def fencings(cluster):
    return [line for node in cluster.controllers for line in node.output(1 << 20).splitlines() if "is fenced" in line]


def dohle(*arguments):
    return subprocess.run([DOHLE, *arguments], capture_output=True, text=True, timeout=300)


def wait_healthy(node):
    done = dohle("cluster", "health", "-b", node.address, "--wait", "200")
    assert done.returncode == 0, done


def coordinator(cluster):
    response = wait_for("a coordinator", lambda: (r := cluster.request("FindCoordinator", 3, {"Key": "g"}))["ErrorCode"] == 0 and r)
    return cluster[response["NodeId"]]


class Consumer:
    """A member of the consumer group "g", on a connection of its own."""

    def __init__(self, node, name, topic):
        self.connection, self.name, self.epoch, self.owned = node.connect(), name, 0, []
        wait_for(f"{name} to join", lambda: self.heartbeat(RebalanceTimeoutMs=60000, SubscribedTopicNames=[topic]) == 0)

    def heartbeat(self, **fields):
        response = self.connection.ask("ConsumerGroupHeartbeat", 1, {
            "GroupId": "g", "MemberId": self.name, "MemberEpoch": self.epoch, "TopicPartitions": self.owned, **fields})
        if response["ErrorCode"] == 0:
            self.epoch = response["MemberEpoch"]
            if response["Assignment"] is not None:
                self.owned = response["Assignment"]["TopicPartitions"]
        return response["ErrorCode"]

    def members(self):
        """Also sends a heartbeat, which must succeed."""
        assert self.heartbeat() == 0
        return {member["MemberId"] for member in self.connection.ask("ConsumerGroupDescribe", 1, {"GroupIds": ["g"]})["Groups"][0]["Members"]}

    def stay(self, seconds):
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            assert self.heartbeat() == 0
            time.sleep(0.1)


def block_shard(node, files):
    """Blocks the shard of the topic "frozen" in a write, as a frozen file system does. Returns the hold."""
    hold = files.writes("*/frozen-0/*.log")
    with node.connect() as connection:
        connection.send(*topic_calls.produce("frozen", {0: batch()}, -1, 11))
        hold.wait()
        assert not select.select([connection.socket], [], [], 0)[0], "a response came before the write"
    return hold


def a_blocked_shard_gets_its_broker_fenced(shards, voters=3):
    """The node is also the active controller, and must still fence a broker that falls silent."""
    settings = {**SETTINGS, "dohle.shards": shards}
    with Cluster(combined=["dohle"] * voters, brokers=["dohle"] * (4 - voters), settings=settings) as cluster:
        assert shards == 1 or shard_of("frozen", shards) != 0
        files = {node: holds.Files.of(node) for node in cluster.nodes}
        blocked, victim = cluster.start().active_controller(), cluster[4]
        heir = next(node for node in cluster.nodes if node is not blocked)
        cluster.create_topic("frozen", assignment=[[blocked.id, heir.id]])
        cluster.create_topic("t", assignment=[[victim.id, heir.id]])
        wait_writable(blocked, "frozen")
        hold = block_shard(blocked, files[blocked])
        victim.pause()
        for topic in ("t", "frozen"):
            wait_leader(cluster, heir, topic, heir)
            wait_writable(heir, topic)
        victim.kill()
        hold.release()
        victim.start()
        wait_healthy(heir)


def so_does_that_of_the_only_voter():
    a_blocked_shard_gets_its_broker_fenced(3, voters=1)


def members_expire_beside_a_blocked_shard():
    """The only broker is not fenced. A member whose connection is on the blocked shard is kept."""
    with Cluster(combined=["dohle"], settings={**SETTINGS, "dohle.shards": 3}) as cluster:
        blocked = shard_of("frozen", 3)
        assert blocked not in (0, shard_of("__consumer_offsets", 3))
        files = holds.Files.of(cluster[1])
        node = cluster.start()[1]
        cluster.create_topic("frozen", replicas=1)
        wait_writable(node, "frozen")
        coordinator(cluster)
        consumers = [Consumer(node, f"m{i}", "frozen") for i in range(9)]  # Connections are dealt evenly.
        hold = block_shard(node, files)
        heard = set()

        def probe(consumer):
            if consumer.heartbeat() == 0:
                heard.add(consumer)
        threads = [threading.Thread(target=probe, args=(consumer,)) for consumer in consumers]
        for consumer, thread in zip(consumers, threads, strict=True):
            consumer.connection.socket.settimeout(120)
            thread.start()
        wait_for("the responses of two shards", lambda: len(heard) >= 5)
        watcher = next(iter(heard))
        kept = wait_for("the silent members to expire", lambda: (now := watcher.members()) == {
            consumer.name for consumer in consumers if consumer is watcher or consumer not in heard} and now, 40)  # Held input would take 45 s.
        assert len(kept) > 1
        with contextlib.ExitStack() as stack:  # Once one has hung, new connections avoid the blocked shard.
            for _ in range(9):
                stack.enter_context(node.connect())
            wait_for("the warning", lambda: watcher.members() and f"shard {blocked} has not responded to shard 0" in node.output())
            for _ in range(30):
                assert stack.enter_context(node.connect()).ask("Metadata", 12, {"Topics": []})["Brokers"]
        hold.release()
        for thread in threads:
            thread.join()
        assert heard == set(consumers)


def a_paused_node_is_replaced_and_returns(shards):
    with Cluster(combined=["dohle"] * 3, settings={**SETTINGS, "dohle.shards": shards}) as cluster:
        paused = cluster.start().active_controller()
        heir, last = (node for node in cluster.nodes if node is not paused)
        cluster.create_topic("t", assignment=[[paused.id, heir.id, last.id]])
        wait_writable(paused, "t")
        paused.pause()
        wait_leader(cluster, heir, "t", heir)
        wait_writable(heir, "t")
        before = epochs(cluster, heir)
        paused.resume()
        assert write(paused, "t") != 0  # It was the leader when it last ran.
        wait_healthy(heir)
        assert epochs(cluster, heir) == before


def acks_1_does_not_wait_for_a_paused_follower(shards=3):
    """Not even the first write, and not if that follower is the active controller."""
    settings = {"broker.session.timeout.ms": 900000, "replica.lag.time.max.ms": 900000, "dohle.shards": shards}
    with Cluster(combined=["dohle"] * 3, settings=settings) as cluster:
        paused = cluster.start().active_controller()
        leader, other = (node for node in cluster.nodes if node is not paused)
        cluster.create_topic("t", assignment=[[leader.id, other.id, paused.id]] * shards)
        wait_writable(leader, "t")
        paused.pause()
        for partition in [*range(shards)] * 2:
            assert topic_client.produce_errors(leader, "t", batch(first_ms=int(time.time() * 1000)), [partition], 1, TimeoutMs=900000) == [0]
        assert all(paused.id in state["IsrNodes"] for state in cluster.partitions("t", leader))
        paused.resume()


def a_paused_machine_fences_nobody(shards, controllers=1):
    """All nodes stop for two sessions. The controllers run again first."""
    settings = {**SETTINGS, "dohle.shards": shards, "broker.session.timeout.ms": 6000}
    with Cluster(controllers=["dohle"] * controllers, brokers=["dohle"] * 3, settings=settings) as cluster:
        cluster.start().create_topic("t", assignment=[[1, 2, 3], [2, 3, 1], [3, 1, 2]])
        wait_writable(cluster[1], "t")
        before = epochs(cluster, cluster[1])
        for node in cluster.nodes:
            node.pause()
        time.sleep(12)
        for node in cluster.controllers:
            node.resume()
        time.sleep(0.1)
        for node in cluster.brokers:
            node.resume()
        wait_healthy(cluster[1])
        wait_writable(cluster[1], "t")
        assert epochs(cluster, cluster[1]) == before and fencings(cluster) == []
        cluster[1].pause()
        wait_leader(cluster, cluster[2], "t", cluster[2])


def nor_does_it_with_three_voters(shards):
    a_paused_machine_fences_nobody(shards, controllers=3)


def members_outlive_a_paused_machine(shards):
    """They were paused with the server, and send their next heartbeat a moment after it runs again."""
    with Cluster(combined=["dohle"], settings={**SETTINGS, "dohle.shards": shards}) as cluster:
        cluster.start().create_topic("t", replicas=1)
        node = coordinator(cluster)
        stays, dies = Consumer(node, "stays", "t"), Consumer(node, "dies", "t")
        node.pause()
        time.sleep(3 * SESSION_S)
        node.resume()
        time.sleep(0.5)
        wait_for("the dead member to expire", lambda: stays.members() == {"stays"})
        assert dies.heartbeat() == UNKNOWN_MEMBER_ID


def a_clock_that_jumps_changes_no_timeout(shards):
    with Cluster(combined=["dohle"] * 3, brokers=["dohle"], settings={**SETTINGS, "dohle.shards": shards}) as cluster:
        links = add_library(cluster, HERE.parent / "health/clock_jump.c", "CLOCK_JUMP")

        def jump(seconds):
            for node_id, link in links.items():  # Neighbours jump in opposite directions.
                link.with_suffix(".new").symlink_to(str(seconds if node_id % 2 else -seconds))
                link.with_suffix(".new").replace(link)
        cluster.start()[4].stop()  # So that it is no coordinator.
        node = coordinator(cluster)
        cluster[4].start()
        cluster.create_topic("t", assignment=[[4, 1, 2]])
        wait_writable(cluster[4], "t")
        stays = Consumer(node, "stays", "t")
        before, fenced, epoch = epochs(cluster, node), fencings(cluster), cluster.active_quorum()["LeaderEpoch"]
        for seconds in (DAY_S, -DAY_S, DAY_S):
            jump(seconds)
            stays.stay(SESSION_S + 1)
            assert write(cluster[4], "t", DEADLINE_SECONDS) == 0
        assert (epochs(cluster, node), fencings(cluster), cluster.active_quorum()["LeaderEpoch"]) == (before, fenced, epoch)

        for seconds in (-DAY_S, DAY_S):  # A timeout and an assignment that began before a jump.
            dies = Consumer(node, f"dies{seconds}", "t")
            jump(seconds)
            wait_for("the member to expire", lambda: stays.members() == {"stays"} and stays.owned)
            assert dies.heartbeat() == UNKNOWN_MEMBER_ID
        cluster[4].pause()
        jump(-DAY_S)
        wait_leader(cluster, cluster[1], "t", cluster[1])
        cluster[4].kill()
        cluster[4].start()
        wait_healthy(node)


def brokers_outlive_wiped_controllers(shards, dynamic=False):
    """All controllers are formatted again. The brokers keep their data and serve, and follow the old disks when those return."""
    with Cluster(controllers=["dohle"] * 3, brokers=["dohle"] * 3, settings={**SETTINGS, "dohle.shards": shards}, dynamic=dynamic) as cluster:
        cluster.start().create_topic("t", assignment=[[1, 2, 3]])
        wait_writable(cluster[1], "t")
        consumer = Consumer(coordinator(cluster), "m", "t")
        before = epochs(cluster, cluster[1])
        voters = ",".join(f"{n.id}@{n.controller_address}:{n.directory_id}" for n in cluster.controllers)
        cluster.kill(cluster.controllers)
        for node in cluster.controllers:
            node.directory.rename(f"{node.directory}.old")
            node.format(*(("--initial-controllers", voters) if dynamic else ()))
            node.launch()
        for node in cluster.brokers:
            wait_for(f"node {node.id} to report the controllers", lambda n=node: consumer.members() and (
                "formatted again" in n.output(1 << 20) or "refusing to follow" in n.output(1 << 20)))
        consumer.stay(2 * SESSION_S)
        assert write(cluster[1], "t", DEADLINE_SECONDS) == 0 and epochs(cluster, cluster[2]) == before
        assert dohle("cluster", "health", "-b", cluster[1].address).returncode == 1
        cluster.kill(cluster.controllers)
        for node in cluster.controllers:
            node.wipe()
            Path(f"{node.directory}.old").rename(node.directory)
            node.launch()
        wait_healthy(cluster[1])
        cluster[1].kill()
        wait_leader(cluster, cluster[2], "t", cluster[2])
        assert len(cluster.kcat("-C", "-t", "t", "-e", "-q", "-f", "%o\n").split()) >= 2
        assert list(cluster.directory.glob("node-?/*-stray")) == []


def so_they_do_in_a_dynamic_quorum(shards):
    brokers_outlive_wiped_controllers(shards, dynamic=True)


def a_hung_data_directory_does_not_delay_fencing(shards):
    """The controller's node has more unsynced data than its limit."""
    settings = {**SETTINGS, "dohle.shards": shards, "dohle.disk.hung.ms": 0, "dohle.memory.max": 128 << 20}
    with Cluster(combined=["dohle"], brokers=["dohle"] * 2, settings=settings) as cluster, Disks(cluster, nodes=[cluster[1]]) as disks:
        cluster[1].settings["metadata.log.dir"] = cluster.directory / "metadata"
        cluster.start().create_topic("t", assignment=[[2, 3]])
        cluster.create_topic("hung", assignment=[[1]])
        wait_writable(cluster[1], "hung")
        disks[cluster[1]].hang()
        data = [{"Index": 0, "Records": batch(values=[bytes(900000)], first_ms=int(time.time() * 1000))}]
        for _ in range(24):
            with contextlib.suppress(OSError):
                cluster[1].request("Produce", 11, {"Acks": 1, "TimeoutMs": 60000, "TopicData": [{"Name": "hung", "PartitionData": data}]}, seconds=0.05)
        cluster[2].pause()
        wait_for("another leader", lambda: cluster.partitions("t", cluster[3])[0]["LeaderId"] == 3, 35)  # Held input would take 45 s.


def requests_are_decided_between_many_fencings():
    """After a restart of the controller, all sessions end in the same millisecond. A request arrives during the first fencing."""
    count = 60
    with Cluster(controllers=["dohle"], settings={**SETTINGS, "broker.session.timeout.ms": 600000}) as cluster:
        node = cluster.start()[101]
        with node.connect() as connection:
            finalized = connection.ask("ApiVersions", 4, {"ClientSoftwareName": "test", "ClientSoftwareVersion": "1"})["SupportedFeatures"]
            features = [{"Name": f["Name"], "MinSupportedVersion": f["MinVersion"], "MaxSupportedVersion": f["MaxVersion"]} for f in finalized]
            for broker in range(1, count + 1):
                epoch = connection.ask("BrokerRegistration", 4, {
                    "BrokerId": broker, "ClusterId": cluster.id, "IncarnationId": uuid.uuid4().bytes, "Features": features, "LogDirs": [uuid.uuid4().bytes],
                    "Listeners": [{"Name": "PLAINTEXT", "Host": "127.0.0.1", "Port": node.port, "SecurityProtocol": 0}]})["BrokerEpoch"]
                assert not connection.ask("BrokerHeartbeat", 1, {"BrokerId": broker, "BrokerEpoch": epoch, "CurrentMetadataOffset": epoch, "WantFence": False})["IsFenced"]
            created = connection.ask("CreateTopics", 7, {"Topics": [{"Name": "t", "NumPartitions": 9000, "ReplicationFactor": 3}], "timeoutMs": 60000})
            assert created["Topics"][0]["ErrorCode"] == 0, created
        node.stop()
        node.settings |= {"broker.session.timeout.ms": 2000, "dohle.shards": 1}
        add_library(cluster, HERE / "pause_at_append.c", "PAUSE_AT_APPEND")[101].touch()  # Only a fencing changes many partitions.
        node.launch()
        wait_for("the first fencing", lambda: os.waitid(os.P_PID, node.process.pid, os.WSTOPPED | os.WNOHANG))
        with node.connect() as connection:
            connection.send("AllocateProducerIds", 0, {"BrokerId": count, "BrokerEpoch": epoch})
            node.resume()
            assert connection.receive()["ErrorCode"] == 0
        wait_for("all fencings", lambda: len(fencings(cluster)) >= count)
        node.stop()
        names = [name for path in sorted(node.directory.glob("__cluster_metadata-0/*.log")) for _, name, _, fields in metadata.records(path.read_bytes())
                 if name == "ProducerIdsRecord" or (name == "BrokerRegistrationChangeRecord" and fields["Fenced"] == 1)]
        first, last = names.index("BrokerRegistrationChangeRecord"), len(names) - names[::-1].index("BrokerRegistrationChangeRecord")
        assert "ProducerIdsRecord" in names[first:last]


def offline_partitions_keep_their_elr(witness="dohle"):
    """Broker 1 only applies the metadata. With "kafka", that shows that Kafka reads the records."""
    if witness == "kafka" and (reason := kafka.available()):
        raise Skip(reason)
    with Cluster(controllers=["dohle"], brokers=[witness, "dohle", "dohle"], settings={"min.insync.replicas": 2}) as cluster:
        def state(topic):
            response = cluster[1].request("DescribeTopicPartitions", 0, {"Topics": [{"Name": topic}], "ResponsePartitionLimit": 10, "Cursor": None})
            partition = response["Topics"][0]["Partitions"][0]
            return partition["LeaderId"], sorted(partition["EligibleLeaderReplicas"])
        cluster.start().create_topic("offline", assignment=[[2, 3]])
        cluster.create_topic("led", assignment=[[1, 3]])
        cluster[3].stop()
        cluster[2].stop()
        wait_for("the ELRs", lambda: (state("offline"), state("led")) == ((-1, [2, 3]), (1, [3])))
        assert dohle("cluster", "set", "min.insync.replicas=1", "-b", cluster[1].address).returncode == 0
        wait_for("the stale ELR to be cleared", lambda: state("led") == (1, []))
        assert state("offline") == (-1, [2, 3])
        cluster[3].start()
        wait_for("a leader", lambda: state("offline") == (3, []))


def kafka_reads_the_records_that_keep_an_elr():
    offline_partitions_keep_their_elr("kafka")


def health_counts_a_partition_whose_leader_is_gone():
    with Cluster(combined=["dohle"], brokers=["dohle"], settings={"broker.session.timeout.ms": 600000}) as cluster:
        cluster.start().create_topic("t", assignment=[[2, 1], [1, 2]], configs={"min.insync.replicas": 2})
        cluster[2].kill()  # The ISRs cannot spare it, so it stays the leader.
        report = json.loads(dohle("cluster", "health", "-b", cluster[1].address, "--json").stdout)
        assert report["offline"] == 1 and "t-0 is offline: its leader 2 is not available" in report["problems"], report
