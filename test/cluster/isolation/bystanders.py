"""A cluster with a memory limit, and a well-behaved producer, consumer and group member on its first node."""
import contextlib
import functools
import socket
import threading
import time

import kmsg
import sasl
import topic_calls
import topic_client
from batches import batch
from certificates import Authority
from config_client import BROKER, try_alter
from disks import Disks
from dohle import free_port
from nodes import Cluster, wait_for

MIB = 1 << 20
MEMORY = 96 * MIB
RECEIVE_BUDGET = 8 * MIB
LARGE = 900_000  # The largest batch of a client with default settings.
PARTITIONS = 8


@functools.cache
def records(size):
    return batch(values=[bytes(size)], first_ms=int(time.time() * 1000))


def checked(response):
    assert not topic_calls.errors_of(response), str(response)[:1000]
    return response


def secure(cluster, rsa=False):
    """Gives each broker the listeners BROKERS, with TLS, and SECURE, with TLS and SCRAM. Returns the authority."""
    authority = Authority(cluster.directory)
    cluster.settings.update({
        **authority.issue("/CN=broker", rsa=rsa).keystore(), **authority.truststore(), "inter.broker.listener.name": "BROKERS",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SECURE:SASL_SSL,BROKERS:SSL,CONTROLLER:PLAINTEXT",
        "sasl.enabled.mechanisms": "SCRAM-SHA-256", "listener.name.secure.scram-sha-256.sasl.jaas.config": sasl.jaas("SCRAM-SHA-256"),
        "socket.listen.backlog.size": 4096})
    for node in cluster.brokers:
        node.secure_port, node.brokers_port = free_port(), free_port()
        node.settings["listeners"] = (f"PLAINTEXT://{node.address},SECURE://127.0.0.1:{node.secure_port},BROKERS://127.0.0.1:{node.brokers_port}"
                                      + f",CONTROLLER://{node.controller_address}" * node.is_controller)
    return authority


class Stage(contextlib.ExitStack):
    """Node 1 leads every partition. Node 2 follows the bystanders' topic, and node 3 the topic "troubled"."""

    def __init__(self, kind, shards, scale=1):
        """`scale` multiplies the number of clients that cause trouble."""
        super().__init__()
        self.kind, self.shards, self.scale = kind, shards, scale

    def start(self):
        settings = {"dohle.shards": self.shards, "dohle.memory.max": MEMORY, "dohle.disk.hung.ms": 600000, "replica.lag.time.max.ms": 600000,
                    "auto.create.topics.enable": "false", "dohle.disk.slow.ms": 600000, "transaction.state.log.num.partitions": 2,
                    "queued.max.request.bytes": RECEIVE_BUDGET, "socket.request.max.bytes": RECEIVE_BUDGET // 2}
        if self.kind != "dohle":  # Its follower is paused, because it would not wait for a hung disk.
            settings["broker.session.timeout.ms"] = 600000
        cluster = self.cluster = self.enter_context(Cluster(combined=[self.kind], brokers=[self.kind] * 2, settings=settings))
        node = self.node = cluster[1]
        if self.kind == "dohle":  # No marker of this coordinator may get its turn only because another has timed out.
            cluster[2].settings["request.timeout.ms"] = 600000
        self.disks = self.enter_context(Disks(cluster, nodes=[node, cluster[3]]))
        self.second_disk = self.disks.add(node)
        node.settings["log.dirs"] = f"{node.directory},{self.second_disk.path}/data"
        self.authority = secure(cluster, rsa=self.shards == 1)
        cluster.start()
        self.admin = self.enter_context(node.connect(seconds=60))
        self.configure({"cordoned.log.dirs": node.directory})
        self.create("second-disk", [[1]])
        self.configure({"cordoned.log.dirs": f"{self.second_disk.path}/data"})
        cluster.create_topic("__consumer_offsets", assignment=[[1, 2]] * 3, configs={"cleanup.policy": "compact"})
        cluster.create_topic("__transaction_state", assignment=[[2, 1], [2, 3]], configs={"cleanup.policy": "compact"})
        self.create("healthy", [[1, 2]] * PARTITIONS)
        self.create("troubled", [[1, 3]] * PARTITIONS)
        return self

    def create(self, topic, assignment, size=1):
        self.cluster.create_topic(topic, assignment=assignment)
        self.write(topic, len(assignment), size)

    def write(self, topic, partitions, size=1):
        wait_for(f"a write to {topic}", lambda: not any(topic_client.produce_errors(self.admin, topic, records(size), range(partitions), TimeoutMs=30000)), 60)

    def configure(self, configs):
        """Returns when node 1 uses the values."""
        assert try_alter(self.admin, BROKER, "1", configs) == 0
        request = {"Resources": [{"ResourceType": BROKER, "ResourceName": "1", "ConfigurationKeys": list(configs)}]}
        wait_for("the configs", lambda: all(
            entry["Value"] == str(configs[entry["Name"]]) for entry in self.admin.ask("DescribeConfigs", 4, request)["Results"][0]["Configs"]))

    def flood(self, stack, count, calls, client="trouble"):
        """Returns `count` connections, which each send all `calls` without reading. `stack` closes them."""
        frames = [kmsg.request_bytes(*call, index + 1, client) for index, call in enumerate(calls)]
        data = b"".join(len(frame).to_bytes(4, "big") + frame for frame in frames)

        def quietly(action, argument):
            with contextlib.suppress(OSError):
                action(argument)

        connections = [stack.enter_context(self.node.connect(seconds=120)) for _ in range(count)]
        for connection in connections:
            connection.waiting = [(index + 1, *call[:2]) for index, call in enumerate(calls)]
            sender = threading.Thread(target=quietly, args=(connection.socket.sendall, data))
            sender.start()
            stack.callback(sender.join)
            stack.callback(quietly, connection.socket.shutdown, socket.SHUT_RDWR)
        return connections

    def run(self, trouble):
        """Returns the longest time in seconds that a bystander's request took beside the trouble."""
        with Bystanders(self, trouble.__name__) as self.bystanders, contextlib.ExitStack() as stack:
            trouble(self, stack)
        # A fenced leader would have a new epoch, and a fenced follower would have left the ISR.
        partitions = self.cluster.partitions("healthy")
        assert all(p["LeaderEpoch"] == 0 and len(p["IsrNodes"]) == 2 for p in partitions), partitions
        return self.bystanders.worst_seconds


class Bystanders:
    """Each has a thread and one connection. An error code, a closed connection or 30 s without a response is a failure."""

    def __init__(self, stage, group):
        self.stage, self.group, self.size, self.worst_seconds = stage, group, 100, 0
        # One at a time, because Kafka responds in any order.
        self.start_offsets = [topic_client.list_offsets(stage.admin, "healthy", [partition])[0][1] for partition in range(PARTITIONS)]
        self.written, self.failures, self.stopped = 0, [], threading.Event()
        self.counts = dict.fromkeys((self.produce, self.consume, self.heartbeat), 0)
        self.threads = [threading.Thread(target=self.repeat, args=(step,)) for step in self.counts]

    def place(self, count):
        """The partition and offset of the producer's record with this number."""
        return count % PARTITIONS, self.start_offsets[count % PARTITIONS] + count // PARTITIONS

    def produce(self, connection, count):
        partition, offset = self.place(count)
        size, self.size = self.size, 100
        response = checked(connection.ask(*topic_calls.produce("healthy", {partition: records(size)}, -1)))
        assert topic_calls.values_of(response, "BaseOffset") == [offset]
        self.written = count + 1
        return True

    def consume(self, connection, count):
        partition, offset = self.place(count)
        is_written = count < self.written
        [data] = topic_calls.values_of(checked(connection.ask(*topic_calls.fetch("healthy", [partition], offset))), "Records")
        assert data[:8] == offset.to_bytes(8, "big") if data else not is_written
        return bool(data)

    def heartbeat(self, connection, unused):
        checked(connection.ask("Heartbeat", 3, self.member))
        return True

    def repeat(self, step):
        try:
            with self.stage.node.connect() as connection:
                while not self.stopped.wait(0.02):
                    start = time.monotonic()
                    self.counts[step] += step(connection, self.counts[step])
                    self.worst_seconds = max(self.worst_seconds, time.monotonic() - start)
        except (AssertionError, OSError, EOFError) as error:
            self.failures.append(f"{step.__name__}: {error!r}")

    def advance(self):
        """Returns when each has completed further requests, and a large batch was among them."""
        self.size = LARGE
        goals = {step: count + 2 for step, count in self.counts.items()} | {self.consume: self.written + 2}
        wait_for("the bystanders", lambda: self.failures or all(self.counts[step] >= goal for step, goal in goals.items()))
        assert not self.failures, self.failures

    def __enter__(self):
        admin = self.stage.admin
        join = {"GroupId": self.group, "SessionTimeoutMs": 45000, "RebalanceTimeoutMs": 45000, "ProtocolType": "test",
                "Protocols": [{"Name": "test", "Metadata": b""}]}
        joined = wait_for("the group", lambda: (response := admin.ask("JoinGroup", 3, join))["ErrorCode"] == 0 and response)
        self.member = {"GroupId": self.group, "GenerationId": joined["GenerationId"], "MemberId": joined["MemberId"]}
        checked(admin.ask("SyncGroup", 3, self.member))
        for thread in self.threads:
            thread.start()
        wait_for("the bystanders to connect", lambda: self.failures or all(self.counts.values()))
        return self

    def __exit__(self, failure, *unused):
        try:
            if not failure:
                self.advance()
        finally:
            self.stopped.set()
            for thread in self.threads:
                thread.join()
        assert not self.failures, self.failures
