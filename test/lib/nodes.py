"""A cluster of real processes, each of them Dohle or Apache Kafka.

    with Cluster(controllers=["dohle"], brokers=["dohle", "dohle", "kafka"]) as cluster:
        cluster.start()
        cluster.create_topic("t", assignment=[[1, 2, 3]])
        cluster[3].stop()
        cluster[3].start("dohle")        # the same directory and properties file
        cluster.wait_in_sync()

Combined nodes and brokers are numbered from 1, dedicated controllers from 101. Call kafka.available() before using Kafka.
"""
import contextlib
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

import assertions
import barrier
import failures
import kafka
import kmsg
import topic_client
from dohle import DEADLINE_SECONDS, DOHLE, KCAT, LATE_RETENTION_CHECK, check_not_crashed, default_shards, free_port, log_tail

# Small internal topics and buffers, so that several JVMs fit beside each other.
SMALL = {
    "offsets.topic.num.partitions": 3,
    "transaction.state.log.num.partitions": 3,
    "share.coordinator.state.topic.num.partitions": 3,
    "group.initial.rebalance.delay.ms": 0,
    "log.cleaner.dedupe.buffer.size": 4194304,
}
# For tests that wait for a failure to be detected.
FAST_FAILOVER = {"broker.heartbeat.interval.ms": 300, "broker.session.timeout.ms": 3000, "replica.lag.time.max.ms": 3000}
# A node with this setting probes no broker, and its own crash is noticed only when its session ends.
TIMEOUTS_ONLY = {"dohle.fast.failover.enable": "false"}
IDLE_INTERVAL = "metadata.max.idle.interval.ms"
NOT_LEADER_OR_FOLLOWER = 6
READY_SECONDS = 240  # On a busy machine, a Kafka controller can take minutes to start.
JVM = ("-Xmx384m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dlog4j2.level=WARN")


def wait_for(what, condition, seconds=DEADLINE_SECONDS):
    """Returns the first true result of condition(). A connection error counts as false."""
    deadline, error = time.monotonic() + seconds, ""
    with assertions.Operands():
        while time.monotonic() < deadline:
            try:
                if result := condition():
                    return result
            except (OSError, EOFError) as failure:
                error = f" (last error: {failure})"
            time.sleep(0.1)
        raise AssertionError(f"timed out after {seconds} s waiting for {what}{error}")


def write_properties(path, settings):
    Path(path).write_text("".join(f"{name}={value}\n" for name, value in settings.items() if value is not None))


@contextlib.contextmanager
def zookeeper(directory, version):
    """Runs the ZooKeeper that comes with this release of Kafka, and yields its address."""
    port, config = free_port(), directory / "zoo.cfg"
    write_properties(config, {"dataDir": directory / "zookeeper", "clientPort": port, "clientPortAddress": "127.0.0.1", "admin.enableServer": "false"})
    command = ["java", *JVM, "-cp", f"{kafka.libs_of(version)}/*", "org.apache.zookeeper.server.ZooKeeperServerMain", config]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        try:
            yield f"127.0.0.1:{port}"
        finally:
            process.kill()


class Member:
    """One node. `kind` is "dohle", "kafka" or "kafka-VERSION". `settings` override the cluster's; None removes one."""

    def __init__(self, cluster, node_id, roles, kind):
        self.cluster, self.id, self.roles, self.kind = cluster, node_id, roles, kind
        self.is_broker, self.is_controller = "broker" in roles, "controller" in roles
        self.host = cluster.network.add(node_id) if cluster.network else "127.0.0.1"
        self.port, self.controller_port, self.http_port = free_port(), free_port(), free_port()
        self.address = f"{self.host}:{self.port}"
        self.controller_address = f"{self.host}:{self.controller_port}"
        self.http = f"127.0.0.1:{self.http_port}"
        self.directory = cluster.directory / f"node-{node_id}"
        self.config = self.directory.with_suffix(".properties")
        self.log = self.directory.with_suffix(".log")
        self.directory_id = kafka.new_uuid()
        self.settings, self.environment = {}, {}
        self.start_options = []  # For `dohle start`.
        self.process = None
        self.reachable = self.is_broker  # A test that only launches a dedicated controller may have no login for its listener.

    @property
    def running(self):
        return self.process is not None and self.process.poll() is None

    @property
    def paused(self):
        return Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(") ")[2].startswith("T")

    @property
    def libs(self):
        version = self.kind.partition("-")[2]
        return kafka.libs_of(version) if version else kafka.LIBS

    def write_config(self):
        listeners = [f"{self.cluster.protocol}://{self.address}"] * self.is_broker
        listeners += [f"CONTROLLER://{self.controller_address}"] * self.is_controller
        position = self.id - 1 if self.is_broker else self.id - 100  # The first dedicated controller gets one shard, as by default.
        write_properties(self.config, {
            "process.roles": self.roles, "node.id": self.id, "listeners": ",".join(listeners),
            "controller.listener.names": "CONTROLLER", "log.dirs": self.directory, "dohle.http.listener": self.http,
            "dohle.shards": default_shards(position), **(LATE_RETENTION_CHECK if self.kind == "dohle" else {}),
            **self.cluster.settings, **self.settings})

    def format(self, *options):
        self.write_config()
        arguments = ["format", "--cluster-id", self.cluster.id, "--config", str(self.config), *options]
        if self.kind == "dohle":
            done = subprocess.run([DOHLE, *arguments], capture_output=True, text=True, timeout=60)
            assert done.returncode == 0, done.stderr
        else:
            kafka.java("kafka.tools.StorageTool", *arguments, libs=self.libs)

    def launch(self, kind=None):
        """Starts the process without waiting for it. A broker's directory may be missing."""
        assert not self.running
        self.check_not_crashed()
        self.kind = kind or self.kind
        self.write_config()
        if self.kind == "dohle":
            command = [DOHLE, "start", "--config", self.config, "--cluster-id", self.cluster.id, *self.start_options]
        else:
            command = ["java", *self.cluster.jvm, "-cp", f"{self.libs}/*", "kafka.Kafka", self.config]
            if not self.directory.exists():  # All that a broker needs from kafka-storage, without a JVM.
                self.directory.mkdir()
                write_properties(self.directory / "meta.properties", {
                    "version": 1, "cluster.id": self.cluster.id, "node.id": self.id, "directory.id": kafka.new_uuid()})
        if self.cluster.network:
            command = self.cluster.network.enter(self.id) + command
        with open(self.log, "a") as log:
            print(f"=== {time.strftime('%T')} starting {self.kind}", file=log, flush=True)
            self.process = subprocess.Popen(command, stdout=log, stderr=log, stdin=subprocess.DEVNULL, env=os.environ | self.environment)

    def check_not_crashed(self):
        if self.kind == "dohle":
            check_not_crashed(self.process, self.output)

    def ready(self):
        assert self.running, f"node {self.id} exited with status {self.process.returncode}:\n{self.output()}"
        if not self.is_broker:
            return self.request("DescribeCluster", 1, {"EndpointType": 2})["ErrorCode"] == 0
        # The ready line also covers the HTTP listener, which a single node opens last.
        if self.kind == "dohle" and b"dohle is ready" not in self.log.read_bytes().rpartition(b" starting dohle\n")[2]:
            return False
        return any(broker["NodeId"] == self.id for broker in self.request("Metadata", 12, {"Topics": []})["Brokers"])

    def wait_ready(self):
        wait_for(f"node {self.id} to be ready", self.ready, READY_SECONDS)
        self.reachable = True

    def start(self, kind=None):
        self.launch(kind)
        self.wait_ready()

    def stop(self, seconds=DEADLINE_SECONDS):
        """Sends SIGTERM and returns the exit status."""
        self.process.terminate()
        return self.process.wait(timeout=seconds)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def pause(self):
        """Returns when every thread has stopped."""
        self.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def resume(self):
        self.process.send_signal(signal.SIGCONT)

    def wipe(self):
        assert not self.running
        shutil.rmtree(self.directory)

    def copy_directory(self, target):
        """Copies the directory without the ballast, whose megabytes would slow down the syncs of other tests. Pause or stop the node first."""
        return shutil.copytree(self.directory, target, ignore=shutil.ignore_patterns("*.sock", ".dohle-ballast*"))

    def connect(self, controller=False, seconds=DEADLINE_SECONDS):
        port = self.controller_port if controller or not self.is_broker else self.port
        with contextlib.ExitStack() as cleanup:
            connection = cleanup.enter_context(kmsg.Connection(port, seconds, self.host))
            if self.cluster.authenticate:
                self.cluster.authenticate(connection, self.host)
            cleanup.pop_all()
        return connection

    def request(self, api, version, values, **options):
        with self.connect(**options) as connection:
            return connection.ask(api, version, values)

    def settle(self):
        self.cluster.settle()

    def output(self, characters=3000):
        return log_tail(self.log.read_text(errors="replace"), characters) if self.log.exists() else ""


class Cluster:
    """`dynamic` selects kraft.version 1 with bootstrap servers instead of controller.quorum.voters."""

    jvm: tuple[str, ...] = JVM
    protocol = "PLAINTEXT"  # The name of the broker listener.
    authenticate: Callable[..., object] | None = None  # Called with each new kmsg.Connection and its host.

    def __init__(self, controllers=(), brokers=(), combined=(), settings=None, dynamic=False, network=None):
        self.id = kafka.new_uuid()
        self.directory = Path(tempfile.mkdtemp(prefix="dohle-cluster-"))
        self.dynamic, self.network, self.nodes = dynamic, network, []
        for roles, kinds in (("broker,controller", combined), ("broker", brokers), ("controller", controllers)):
            for kind in kinds:
                self.add(roles, kind)
        factor = min(3, max(1, len(self.brokers)))
        self.settings = {
            **SMALL, "offsets.topic.replication.factor": factor, "transaction.state.log.replication.factor": factor,
            "transaction.state.log.min.isr": max(1, factor - 1), "share.coordinator.state.topic.replication.factor": factor,
            "share.coordinator.state.topic.min.isr": max(1, factor - 1),
            "initial.broker.registration.timeout.ms": READY_SECONDS * 1000}
        if dynamic:
            self.settings["controller.quorum.bootstrap.servers"] = ",".join(n.controller_address for n in self.controllers)
        else:
            self.settings["controller.quorum.voters"] = ",".join(f"{n.id}@{n.controller_address}" for n in self.controllers)
        self.settings.update(settings or {})

    def add(self, roles="broker", kind="dohle"):
        """Returns a new node, neither formatted nor started."""
        node_id = 1 + len(self.brokers) if "broker" in roles else 101 + len(self.nodes) - len(self.brokers)
        self.nodes.append(Member(self, node_id, roles, kind))
        return self.nodes[-1]

    def __getitem__(self, node_id):
        return {node.id: node for node in self.nodes}[node_id]

    @property
    def brokers(self):
        return [node for node in self.nodes if node.is_broker]

    @property
    def controllers(self):
        return [node for node in self.nodes if node.is_controller]

    @property
    def bootstrap(self):
        return ",".join(node.address for node in self.brokers)

    def start(self, *format_options):
        """Formats the controllers that have no directory, starts all nodes and waits until each broker lists all brokers."""
        voters = ",".join(f"{n.id}@{n.controller_address}:{n.directory_id}" for n in self.controllers)
        for node in self.controllers:
            if not node.directory.exists():
                node.format(*format_options, *(("--initial-controllers", voters) if self.dynamic else ()))
        for node in reversed(self.nodes):
            node.launch()
        for node in reversed(self.nodes):
            node.wait_ready()
        wait_for("all brokers to be listed", lambda: all(
            len(node.request("Metadata", 12, {"Topics": []})["Brokers"]) == len(self.brokers) for node in self.brokers))
        return self

    def kill(self, nodes):
        """Pauses them all first, so that none of them reacts to the crash of another."""
        running = [node for node in nodes if node.running]
        for node in running:
            node.pause()
        for node in running:
            node.kill()

    def wait_fenced(self, node_id):
        """Returns when no broker that runs and is not paused lists this one. A crashed broker can leave some ISRs long before that."""
        others = [node for node in self.brokers if node.running and not node.paused]
        assert others
        wait_for(f"broker {node_id} to be fenced", lambda: all(
            broker["NodeId"] != node_id for node in others for broker in node.request("Metadata", 12, {"Topics": []})["Brokers"]))

    def any_broker(self):
        return next(node for node in self.brokers if node.running)

    def request(self, api, version, values):
        return self.any_broker().request(api, version, values)

    def partitions(self, topic=None, node=None):
        """The Metadata entries of a topic, or of all topics, in order, each with its "Topic"."""
        request = {"Topics": None if topic is None else [{"Name": topic}], "AllowAutoTopicCreation": False}
        topics = (node or self.any_broker()).request("Metadata", 12, request)["Topics"]
        entries = [{"Topic": entry["Name"], **partition} for entry in topics for partition in entry["Partitions"]]
        return sorted(entries, key=lambda entry: (entry["Topic"], entry["PartitionIndex"]))

    def leader(self, topic, partition=0):
        return self[self.partitions(topic)[partition]["LeaderId"]]

    def quorum(self):
        """The DescribeQuorum entry of the active controller, or None."""
        request = {"Topics": [{"TopicName": "__cluster_metadata", "Partitions": [{"PartitionIndex": 0}]}]}
        for node in self.controllers:
            with contextlib.suppress(OSError, EOFError):
                for topic in node.request("DescribeQuorum", 2, request, controller=True, seconds=3)["Topics"]:
                    if topic["Partitions"][0]["ErrorCode"] == 0:
                        return topic["Partitions"][0]
        return None

    def active_quorum(self):
        """Like quorum(), but outlasts an election and a controller that is slow to respond."""
        return wait_for("an active controller", self.quorum)

    def active_controller(self):
        return self[self.active_quorum()["LeaderId"]]

    def settle(self, nodes=None):
        """Returns when `nodes`, by default all that run and are not paused, have applied the metadata that is committed now."""
        def applied():
            with contextlib.ExitStack() as stack:
                connections = {node: stack.enter_context(node.connect()) for node in nodes or self.nodes
                               if node.reachable and node.running and not node.paused}
                offset = barrier.high_watermark(list(connections.values()))
                if offset == 0:
                    return False
                barrier.wait_for_kafka([connections[node] for node in connections if node.kind != "dohle" and node.is_broker], offset,
                                       all(node.kind != "dohle" and str((self.settings | node.settings).get(IDLE_INTERVAL)) != "0"
                                           for node in self.controllers))
                for node in (node for node in connections if node.kind == "dohle"):
                    barrier.wait_for_offset(connections[node], offset)
                    if node.is_broker:
                        barrier.wait_for_shards(connections[node])
            return True
        wait_for("all nodes to apply the committed metadata", applied)

    def create_topic(self, name, partitions=1, replicas=3, configs=None, assignment=(), settle=True):
        """`assignment` lists the replicas of each partition. Returns when every running broker has the topic and its leaders serve it.

        With settle=False, it asks only the brokers, and only about this topic.
        """
        result = topic_client.create(self, name, partitions, configs, replicas=replicas, assignment=assignment, settle=settle)
        wait_for(f"topic {name}", lambda: all(self.partitions(name, node) for node in self.brokers if node.running))
        wait_for(f"the leaders of {name}", lambda: all(
            self.serves_as_leader(name, node) for node in self.brokers if node.running and node.kind != "dohle"))
        return result["TopicId"]

    def serves_as_leader(self, topic, node):
        """Kafka's Metadata names a leader before it leads. If it starts between two pipelined batches, it stores them out of order."""
        led = [{"PartitionIndex": p["PartitionIndex"], "Timestamp": -2} for p in self.partitions(topic, node) if p["LeaderId"] == node.id]
        response = node.request("ListOffsets", 7, {"ReplicaId": -1, "Topics": [{"Name": topic, "Partitions": led}]})
        return all(p["ErrorCode"] != NOT_LEADER_OR_FOLLOWER for entry in response["Topics"] for p in entry["Partitions"])

    def elect_preferred_leaders(self):
        return self.request("ElectLeaders", 2, {"ElectionType": 0, "TopicPartitions": None, "TimeoutMs": 30000})

    def restore_preferred_leaders(self):
        def restored():
            self.elect_preferred_leaders()
            return all(partition["LeaderId"] == partition["ReplicaNodes"][0] for partition in self.partitions())
        self.wait_in_sync()
        wait_for("the preferred leaders", restored)

    def out_of_sync(self, topic=None):
        return [p for node in self.brokers if node.running for p in self.partitions(topic, node)
                if p["LeaderId"] < 0 or set(p["IsrNodes"]) != set(p["ReplicaNodes"])]

    def wait_in_sync(self, topic=None, seconds=DEADLINE_SECONDS):
        try:
            wait_for("all replicas to be in sync", lambda: not self.out_of_sync(topic), seconds)
        except AssertionError as error:
            raise AssertionError(f"{error}: {self.out_of_sync(topic)[:3]}") from None

    def kcat(self, *arguments, data=None, seconds=DEADLINE_SECONDS):
        done = subprocess.run([*KCAT, "-b", self.bootstrap, *arguments], input=data, capture_output=True, timeout=seconds)
        assert done.returncode == 0, f"kcat {arguments}: {done.stderr.decode()}"
        return done.stdout

    def __enter__(self):
        return self

    def __exit__(self, failure, *unused):
        """Adds the end of each log to a failure. Outside test/run, which keeps a copy, DOHLE_KEEP=1 keeps the directory."""
        error, logs = failure and sys.exception(), []
        for node in self.nodes if error else ():
            state = "running" if node.running else f"exit status {node.process and node.process.poll()}"
            logs.append(f"--- node {node.id} ({node.kind}, {state}):\n{node.output(1500)}")
        for node in self.nodes:
            if node.running:
                node.kill()
        failures.keep_files()
        for log in logs:
            error.add_note(log)
        for node in () if failure else self.nodes:
            node.check_not_crashed()
            failures.check_no_errors_logged(node.log)
        if failure and os.environ.get("DOHLE_KEEP") and "DOHLE_TEST_KEPT" not in os.environ:
            print(f"kept {self.directory}")
        else:
            shutil.rmtree(self.directory, ignore_errors=True)
