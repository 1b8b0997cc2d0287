"""Broker 1 has three shards and two log directories, and the second, `bad`, fills, hangs or becomes slow."""
import contextlib
import itertools
import json
import math
import subprocess
import sys
import time
import urllib.request
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "lib"))
from disks import FAST_DETECTION, SLOW_MS, Disks
from dohle import DEADLINE_SECONDS, DOHLE, segment_bytes
from nodes import Cluster, wait_for
from replicas import STEADY, Partition, bound, produced, records

NOT_ENOUGH_REPLICAS, KAFKA_STORAGE_ERROR = 19, 56
STOPPED = (0, 143)  # The exit statuses of Dohle and of Kafka.
# Only stepping aside changes an ISR. The memory limit keeps the reserved disk space small.
SETTINGS = {**STEADY, **FAST_DETECTION, "broker.heartbeat.interval.ms": 500, "dohle.http.trusted": "true",
            "dohle.memory.max": 96 << 20, "min.insync.replicas": 2,
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found": "true"}
numbers = itertools.count()


def spoil(disk, condition):
    {"full": disk.fill, "hung": disk.hang, "slow": disk.slow}[condition]()


class Rig:
    def __init__(self, cluster, disks):
        self.cluster, self.disks = cluster, disks
        self.bad = disks.add(cluster[1])
        self.good_dir, self.bad_dir = cluster[1].directory, self.bad.path / "data"
        self.bad_dir.mkdir()
        cluster[1].settings = {"dohle.shards": 3, "log.dirs": f"{self.good_dir},{self.bad_dir}"}

    def move(self, name, directory):
        request = {"Dirs": [{"Path": str(directory), "Topics": [{"Name": name, "Partitions": [0]}]}]}
        return self.cluster[1].request("AlterReplicaLogDirs", 2, request)["Results"][0]["Partitions"][0]["ErrorCode"]

    def partition(self, replicas, directory=None, configs=None):
        """Broker 1 has its replica in `directory`, by default the bad one."""
        name = f"t{next(numbers)}"
        self.move(name, directory or self.bad_dir)
        partition = Partition(self.cluster, name, replicas, configs)
        partition.produce(replicas[0], records(b"first"))
        assert ((directory or self.bad_dir) / f"{name}-0").exists()
        return partition

    def get(self, path, node=1):
        with urllib.request.urlopen(f"http://{self.cluster[node].http}{path}", timeout=DEADLINE_SECONDS) as response:
            return response.read().decode()

    def has(self, condition):
        return f'dohle_log_directory_condition{{directory="{self.bad_dir}",condition="{condition}"}} 1' in self.get("/metrics")

    def spoil(self, condition, partition):
        spoil(self.bad, condition)
        self.wait_until_bad(condition, partition)

    def wait_until_bad(self, condition, partition):
        wait_for(f"the directory to be {condition}", lambda: write_once(partition, 1) and self.has(condition))

    def heal(self):
        for disk in self.disks.all:
            disk.heal()
        self.cluster.wait_in_sync()
        wait_for("healthy directories", lambda: not any(
            line.startswith("dohle_log_directory_condition") and line.endswith(" 1") for node in self.cluster.brokers
            if node.kind == "dohle" and node.running for line in self.get("/metrics", node.id).splitlines()))

    def stored(self, partition, node):
        directory = self.bad_dir if node == 1 else self.cluster[node].directory
        return segment_bytes(directory / f"{partition.name}-0")

    def run(self, suite, test, *arguments):
        def healed(unused):
            try:
                test(self, *arguments)
            finally:
                self.heal()
        healed.__name__ = "_".join([test.__name__, *arguments])
        if any(word in test.__name__ for word in sys.argv[1:] or [""]):
            suite.run(bound(healed, self.cluster))


@contextlib.contextmanager
def started(controller="dohle", brokers=("dohle",) * 3, format_options=(), settings=None):
    with Cluster(controllers=[controller], brokers=brokers, settings=SETTINGS | (settings or {})) as cluster, \
            Disks(cluster, 48, [node for node in cluster.brokers if node.kind == "dohle"]) as disks:
        rig = Rig(cluster, disks)
        for node in cluster.nodes:
            # Kafka's high watermark waits for a follower outside the ISR, and its controller for a stopped broker's session.
            if node.kind == "kafka":
                node.settings = {"replica.lag.time.max.ms": 5000, "broker.session.timeout.ms": 15000}
        cluster[101].format(*format_options)
        for node in reversed(cluster.nodes):
            node.launch()
        for node in cluster.brokers:  # An old metadata.version has no way to ask a controller.
            node.wait_ready()
        wait_for("all brokers", lambda: len(cluster.request("Metadata", 12, {"Topics": []})["Brokers"]) == len(brokers))
        yield rig


def deny_describing_the_cluster(rig):
    """ClusterAction must be enough for brokers to compare their disks."""
    acl = {"ResourceType": 4, "ResourceName": "kafka-cluster", "ResourcePatternType": 3, "Principal": "User:*", "Host": "*"}
    allow_all, deny_describe = {**acl, "Operation": 2, "PermissionType": 3}, {**acl, "Operation": 8, "PermissionType": 2}
    rig.cluster.request("CreateAcls", 2, {"Creations": [allow_all, deny_describe]})
    wait_for("the ACLs", lambda: all(node.request("DescribeLogDirs", 4, {"Topics": []})["ErrorCode"] for node in rig.cluster.brokers))


def explain(node, partition):
    command = [DOHLE, "explain", "partition", partition.name, "0", "--http", node.http]
    return subprocess.run(command, capture_output=True, text=True, timeout=60).stdout


def write_once(partition, node, size=8192):
    """Does not wait for the disk. Returns the response."""
    return partition.try_produce(node, records(bytes(size)), acks=1)


def commit(partition, node):
    """A Kafka leader that has stopped waiting for a follower notices that at the next write."""
    request = {**partition.produce_request(records(b"while the disk is bad")), "TimeoutMs": 1000}
    wait_for("a write with acks=all", lambda: produced(partition.cluster[node].request("Produce", 11, request))["ErrorCode"] == 0)


def unchanged_for_a_while(partition, node, before, seconds=2):
    """A broker decides twice a second, and needs two responses from the others first."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        write_once(partition, before["LeaderId"])
        assert (state := partition.state(node)) == before, state
        time.sleep(0.1)


def only_the_bad_directory_steps_aside(rig, condition):
    led, followed, alone = rig.partition([1, 2, 3]), rig.partition([2, 1, 3]), rig.partition([1])
    spared = rig.partition([1, 2, 3], rig.good_dir)
    before = spared.state(2)
    rig.spoil(condition, led)
    for partition in (led, followed):
        partition.wait_state(2, 2, {2, 3})
        commit(partition, 2)
    spared.produce(1, records(b"in the other directory"))
    assert spared.state(2) == before
    assert alone.state(2)["LeaderId"] == 1 and b"first" in alone.fetch(1)["Records"]

    for _ in range(4):
        new = Partition(rig.cluster, f"t{next(numbers)}", [1, 2, 3])
        new.produce(1, records(b"new"))
        assert (rig.good_dir / f"{new.name}-0").exists()
    assert condition == "slow" or rig.move(spared.name, rig.bad_dir) == KAFKA_STORAGE_ERROR

    wait_for("the log line", lambda: f'log directory "{rig.bad_dir}" is {condition}: ' in rig.cluster[1].output(10**6))
    assert "dohle_replicas_stepped_aside 0" not in rig.get("/metrics")
    assert f'log directory "{rig.bad_dir}" is {condition}' in explain(rig.cluster[1], led)
    replicas = json.loads(rig.get(f"/explain/partition/{led.name}/0", 3))["replicas"]
    assert replicas[0]["state"] == f"disk-{condition}", replicas
    assert set(led.state(2)["IsrNodes"]) == {2, 3}

    rig.heal()
    for partition in (led, followed):
        wait_for("identical replicas", lambda p=partition: rig.stored(p, 1) == rig.stored(p, 2))
    wait_for("the preferred leader", lambda: led.elect(2) == 0)
    led.wait_state(1, 1, {1, 2, 3})
    led.produce(1, records(b"afterwards"))


def backlog_of_a_hung_directory_spares_the_other(rig):
    alone, spared = rig.partition([1]), rig.partition([1], rig.good_dir)
    others = [rig.partition([1], rig.good_dir) for _ in range(5)]  # Some share its shard.
    rig.spoil("hung", alone)
    data = records(bytes(200000))  # One shard may use the whole node's limit of unsynced data, 12 MiB.
    assert any(alone.try_produce(1, data, acks=1)["ErrorCode"] == KAFKA_STORAGE_ERROR for _ in range(70))
    for partition in (spared, *others):
        partition.produce(1, records(b"in the other directory"))


def slow_replica_stays_if_it_is_needed(rig):
    strict, usual = rig.partition([1, 2, 3], configs={"min.insync.replicas": 3}), rig.partition([2, 1, 3])
    before = strict.state(2)
    rig.spoil("slow", strict)
    usual.wait_state(2, 2, {2, 3})
    assert strict.state(2) == before
    assert rig.cluster[3].stop() in STOPPED
    try:
        usual.wait_state(2, 2, {1, 2})
        usual.produce(2, records(b"with the slow replica"))
    finally:
        rig.cluster[3].start()
    usual.wait_state(2, 2, {2, 3})


def slow_follower_fetches_until_it_has_left_the_isr(rig):
    """Without a controller it cannot leave, so it must go on acknowledging. Broker 2 is Apache Kafka."""
    partition = rig.partition([2, 1, 3])
    rig.cluster[101].pause()
    try:
        rig.bad.slow()
        wait_for("the decision", lambda: write_once(partition, 2) and "dohle_replicas_stepped_aside 0" not in rig.get("/metrics"))
        for _ in range(3):  # A fetch may have been in flight.
            commit(partition, 2)
    finally:
        rig.cluster[101].resume()
    partition.wait_state(3, 2, {2, 3})
    commit(partition, 2)


def crashed_broker_is_no_successor(rig):
    """With TIMEOUTS_ONLY, it stays in the ISR until its session ends. Stepping aside for it would take the partition offline."""
    partition = rig.partition([1, 2], configs={"min.insync.replicas": 1})
    before = partition.state(3)
    rig.cluster[2].kill()
    rig.spoil("full", partition)
    unchanged_for_a_while(partition, 3, before, seconds=4)


def empty_replica_returns_after_a_restart(rig):
    """It has no files, like a wiped one."""
    written, name = rig.partition([1, 2, 3]), f"t{next(numbers)}"
    rig.move(name, rig.bad_dir)
    empty = Partition(rig.cluster, name, [2, 1])
    rig.spoil("full", written)
    empty.wait_state(2, 2, {2})
    assert rig.cluster[1].stop() in STOPPED
    rig.bad.heal()
    rig.cluster[1].start()
    empty.wait_state(2, 2, {1, 2})
    empty.produce(2, records(b"first"))
    wait_for("the replica to be online", lambda: not empty.state(2)["OfflineReplicas"])


def empty_replica_may_lead_after_a_crash(rig):
    """No leader is there to fetch it from. Without its marker, a clean shutdown counts as a crash, and ends the session at once."""
    written, name = rig.partition([1, 2, 3]), f"t{next(numbers)}"
    rig.move(name, rig.bad_dir)
    empty = Partition(rig.cluster, name, [2, 1])
    rig.spoil("full", written)
    empty.wait_state(2, 2, {2})
    assert rig.cluster[1].stop() in STOPPED and rig.cluster[2].stop() in STOPPED
    (rig.good_dir / ".kafka_cleanshutdown").unlink()
    rig.bad.heal()
    rig.cluster[1].start()
    try:
        wait_for("the replica to be online", lambda: empty.state(1)["OfflineReplicas"] == [2])
    finally:
        rig.cluster[2].start()


def equal_disks_change_nothing(rig, condition):
    partition = rig.partition([1, 2, 3])
    before = partition.state(2)
    for node in rig.cluster.brokers:  # No broker may see its disk go bad before the others do.
        node.pause()
    for disk in rig.disks.all:
        spoil(disk, condition)
    for node in rig.cluster.brokers:
        node.resume()
    rig.wait_until_bad(condition, partition)
    unchanged_for_a_while(partition, 2, before)
    assert b"first" in partition.fetch(1)["Records"]
    rig.heal()
    partition.produce(1, records(b"afterwards"))


def equal_disks_fill_the_isr_in_any_order(rig):
    partition = rig.partition([1, 2, 3], configs={"min.insync.replicas": 1})
    for node, leader, isr in ((1, 2, {2, 3}), (2, 3, {3}), (3, 3, {1, 2, 3})):
        (rig.bad if node == 1 else rig.disks[rig.cluster[node]]).slow()
        wait_for(f"the ISR {isr}", lambda isr=isr: write_once(partition, partition.state(3)["LeaderId"])
                 and set(partition.state(3)["IsrNodes"]) == isr)
        assert partition.state(3)["LeaderId"] == leader


def replica_returns_when_the_last_one_hangs(rig):
    partition = rig.partition([1, 2], configs={"min.insync.replicas": 1})
    rig.spoil("slow", partition)
    partition.wait_state(3, 2, {2})
    partition.produce(2, records(b"only on broker 2"))
    rig.disks[rig.cluster[2]].hang()
    partition.wait_state(3, 1, {1})
    commit(partition, 1)
    assert b"only on broker 2" in partition.fetch(1)["Records"]


def full_replica_leads_when_no_other_can(rig):
    partition = rig.partition([1, 2])
    rig.spoil("full", partition)
    partition.wait_state(3, 2, {2})
    assert rig.cluster[2].stop() in STOPPED
    try:
        partition.wait_state(3, 1, {1})
        wait_for("a read", lambda: b"first" in (partition.fetch(1)["Records"] or b""))
    finally:
        rig.cluster[2].start()
    partition.wait_state(3, 2, {2})


def producers_do_not_wait_for_followers_without_room(rig):
    """The leader has space, and one of its two full followers is needed for min.insync.replicas."""
    partition = rig.partition([3, 1, 2])
    for disk in (rig.bad, rig.disks[rig.cluster[2]]):
        disk.take(math.inf)
    request = {**partition.produce_request(records(bytes(900000))), "TimeoutMs": 3600000}  # So the broker has to end it.
    while produced(rig.cluster[3].request("Produce", 11, request))["ErrorCode"] == 0:
        pass
    partition.wait_state(3, 3, {3})
    assert partition.try_produce(3, records(b"refused"))["ErrorCode"] == NOT_ENOUGH_REPLICAS


def restart_while_aside(rig, kind):
    partition = rig.partition([1, 2, 3])
    rig.spoil("full", partition)
    partition.wait_state(2, 2, {2, 3})
    assert rig.cluster[1].stop() in STOPPED
    rig.bad.take(math.inf)  # The node frees space when it stops, and may be back before the filler has noticed.
    partition.produce(2, records(b"meanwhile"))
    if kind == "kafka":
        rig.bad.heal()
    rig.cluster[1].start(kind)
    if kind == "dohle":
        wait_for("the replica to step aside again", lambda: "dohle_replicas_stepped_aside 0" not in rig.get("/metrics"))
        partition.produce(2, records(b"after the restart"))
        assert rig.cluster[2].output(10**7).count(f"{partition.name}-0: broker 1 joined") == 0
    rig.heal()
    wait_for("the preferred leader", lambda: partition.elect(2) == 0)
    partition.produce(1, records(b"afterwards"))


def pause_is_no_hang(rig):
    partition = rig.partition([1, 2, 3])
    before, logged = partition.state(2), len(rig.cluster[1].output(10**7))
    rig.bad.slow(SLOW_MS)
    write_once(partition, 1)
    rig.cluster[1].pause()
    rig.bad.heal()
    time.sleep(FAST_DETECTION["dohle.disk.hung.ms"] / 1000 + 0.5)
    rig.cluster[1].resume()
    partition.produce(1, records(b"after the pause"))
    assert partition.state(2) == before
    assert "is hung" not in rig.cluster[1].output(10**7)[logged:]


def broker_is_fenced_without_directory_assignments(rig):
    partition, alone = rig.partition([1, 2, 3]), rig.partition([1])
    before = partition.state(2)
    rig.spoil("full", partition)
    unchanged_for_a_while(partition, 2, before)  # Fencing would take `alone` offline.
    rig.cluster[2].request("DeleteTopics", 5, {"TopicNames": [alone.name], "TimeoutMs": 30000})
    partition.wait_state(2, 2, {2, 3})
    commit(partition, 2)
    assert "asks to be fenced" in rig.cluster[1].output(10**6)


def idle_hung_disk_is_reported_by_health_and_at_shutdown():
    """The first health check leaves a recent, short sync time behind."""
    with Cluster(combined=["dohle"], settings={"metadata.max.idle.interval.ms": 0}) as cluster, Disks(cluster) as disks:
        (node,) = cluster.start().nodes
        cluster.create_topic("t", replicas=1)
        cluster.kcat("-Pt", "t", data=b"record\n")
        health = [DOHLE, "cluster", "health", "-b", node.address]
        subprocess.run([*health, "--wait", "60"], capture_output=True, timeout=120, check=True)
        disks[node].hang()
        time.sleep(0.5)  # A broker probes its disks at most every 400 ms.
        done = subprocess.run(health, capture_output=True, text=True, timeout=120, check=False)
        assert done.returncode == 1 and "is hung" in done.stdout, done
        node.process.terminate()
        wait_for("the warning", lambda: f'the shutdown is waiting for directory "{node.directory}"' in node.output())
        disks[node].heal()
        assert node.process.wait(timeout=120) == 0


def all_disks_hang_at_once(shards):
    """The controllers' disks too. The two that recover first must carry on without the third."""
    settings = {**FAST_DETECTION, "dohle.shards": shards, "min.insync.replicas": 2, "broker.heartbeat.interval.ms": 500}
    with Cluster(combined=["dohle"] * 3, settings=settings) as cluster, Disks(cluster) as disks:
        cluster.start()
        partitions = [Partition(cluster, f"t{first}", [(first + i) % 3 + 1 for i in range(3)]) for first in range(3)]

        def acknowledges(partition, value):
            leader = partition.state(1)["LeaderId"]
            request = {**partition.produce_request(records(value)), "TimeoutMs": 1000}
            return leader > 0 and produced(cluster[leader].request("Produce", 11, request))["ErrorCode"] == 0

        def write_all(value):
            for partition in partitions:
                wait_for(f"a write to {partition.name}", lambda p=partition: acknowledges(p, value))

        write_all(b"before the hang")
        before = [partition.state(1) for partition in partitions]
        for disk in disks.all:
            disk.hang()
        assert not acknowledges(partitions[0], b"during the hang")
        for node in cluster.nodes:
            wait_for("the hang to be noticed", lambda n=node: "is hung" in n.output(10**7))
        unchanged_for_a_while(partitions[0], 1, before[0])
        assert [partition.state(1) for partition in partitions] == before
        for partition, state in zip(partitions[1:], before[1:], strict=True):
            assert b"before the hang" in partition.fetch(state["LeaderId"])["Records"]
        assert not any("stepped aside" in node.output(10**7) for node in cluster.nodes)

        disks[cluster[1]].heal()
        disks[cluster[2]].heal()
        write_all(b"with two disks")
        disks[cluster[3]].heal()
        cluster.wait_in_sync()
        write_all(b"with all disks")
        for partition in partitions:
            def stored(p=partition):
                copies = {segment_bytes(node.directory / f"{p.name}-0") for node in cluster.nodes}
                return len(copies) == 1 and copies.pop()
            data = wait_for("identical replicas", stored)
            assert all(value in data for value in (b"before the hang", b"with two disks", b"with all disks"))
        assert all(node.running for node in cluster.nodes)


def all_disks_hang_at_once_with_one_shard():
    all_disks_hang_at_once(1)


def all_disks_hang_at_once_with_three_shards():
    all_disks_hang_at_once(3)
