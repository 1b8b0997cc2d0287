"""Java and librdkafka consumers of both protocols join, leave, crash and restart in any order, also while their group rebalances.

The model is who owns each partition, according to the consumers' own callbacks. No partition ever has two owners, no consumer gets a fatal error, and when
the steps pause, every partition gets an owner. Each sequence has its own group and topic, so many run side by side on one node.

Sessions are long, so that a slow machine expires no running consumer. The session of a crashed one ends in a step of its own.
"""
import collections
import concurrent.futures
import contextlib
import dataclasses
import queue
import random
import threading
import time

import fault_server
import hosts
import pytest
from dohle import DEADLINE_SECONDS, SEED
from kmsg import Connection
from topic_client import create

MOVES, CONSUMERS_MAX = 2, 4
SERVER = {"offsets.topic.num.partitions": 4, "group.initial.rebalance.delay.ms": 1000, "group.consumer.assignment.interval.ms": 100,
          "group.consumer.heartbeat.interval.ms": 500, "group.consumer.min.heartbeat.interval.ms": 500,  # Also librdkafka's timeout for the response.
          "group.consumer.session.timeout.ms": 600000, "group.consumer.max.session.timeout.ms": 600000}
# A consumer that crashes just after it got its member id holds up a rebalance for one session.
CLASSIC = {"session.timeout.ms": 45000, "heartbeat.interval.ms": 200}
LIBRARIES = {"java": {"metadata.max.age.ms": 1000, "fetch.max.wait.ms": 1000},
             "librdkafka": {"topic.metadata.refresh.interval.ms": 1000, "fetch.wait.max.ms": 1000, "reconnect.backoff.max.ms": 200}}
# The classic members of a group need an assignor in common.
ASSIGNORS = {"range": {"java": ["range,cooperative-sticky", "roundrobin,range", "range"], "librdkafka": ["range,roundrobin"]},
             "cooperative-sticky": {"java": ["range,cooperative-sticky", "cooperative-sticky", "cooperative-sticky", "cooperative-sticky"],
                                    "librdkafka": ["cooperative-sticky"]}}
AWAY = -2  # The epoch of a static member that has left.


class Violation(Exception):
    pass


@dataclasses.dataclass
class Consumer:
    name: str
    library: str
    protocol: str
    instance: str | None


class Sequence:
    def __init__(self, seed, consumers, server):
        self.random, self.hosts, self.server = random.Random(seed), consumers, server
        self.group, self.connection = f"group-{seed}", Connection(server.port)
        self.events = consumers.events[self.group]
        self.assignor = self.random.choice(["range", "cooperative-sticky", "cooperative-sticky"])
        self.is_static = self.random.random() < 0.25
        self.running, self.open, self.crashed = [], set(), set()  # The last two have names.
        self.partitions, self.owners, self.stalled, self.started = 6, {}, set(), []
        self.counts, self.trace, self.group_type = collections.Counter(), [], None

    # The model

    def apply(self, name, event, *details):
        if name in self.crashed and event != "closed":
            return
        self.trace.append(f"    {name.partition('/')[2]} {event} {' '.join(details)}")
        if event == "fatal":
            raise Violation(f"a consumer got a fatal error: {' '.join(details)}")
        if event == "assigned":
            if shared := [partition for partition in details if self.owners.setdefault(partition, name) != name]:
                raise Violation(f"a partition has two owners: {shared[0]} belongs to {self.owners[shared[0]]} and {name}")
        elif event == "stalls":
            self.stalled.add(name)
            self.counts[f"stalls while {details[0]}"] += 1
        elif event != "warning":
            self.owners = {partition: owner for partition, owner in self.owners.items() if owner != name or (details and partition not in details)}
        if event == "crashed":
            self.crashed.add(name)
        if event == "closed":
            self.open.discard(name)

    def watch(self, seconds):
        end = time.monotonic() + seconds
        with contextlib.suppress(queue.Empty):
            while True:
                self.apply(*self.events.get(timeout=max(end - time.monotonic(), 0)))

    def wait_until(self, is_done, failure):
        end = time.monotonic() + DEADLINE_SECONDS
        while not is_done():
            if time.monotonic() > end:
                raise Violation(f"{failure}: the owners are {self.owners}, and the group is {self.describe()}")
            self.watch(0.1)

    # The coordinator

    def describe(self):
        """The group's state, and its members by their instance id or else their client id."""
        [group], group_type = self.connection.ask("ConsumerGroupDescribe", 1, {"GroupIds": [self.group]})["Groups"], "consumer"
        if group["ErrorCode"]:
            [group], group_type = self.connection.ask("DescribeGroups", 5, {"Groups": [self.group]})["Groups"], "classic"
        if group["Members"] and self.group_type not in (None, group_type):
            self.counts[f"conversions to {group_type}"] += 1
        self.group_type = group_type if group["Members"] else None
        return group["GroupState"], [(member.get("InstanceId") or member.get("GroupInstanceId") or member["ClientId"], member["MemberId"], member.get("MemberEpoch"))
                                     for member in group["Members"]]

    def expire(self, member_id):
        self.trace.append(f"  the session of {member_id} ends")
        self.server.expire(self.group, member_id)

    def expire_the_dead(self):
        """Returns whether the group is stable, and has just the running consumers."""
        alive = {consumer.instance or consumer.name for consumer in self.running}
        if self.open != {consumer.name for consumer in self.running}:
            return False
        state, members = self.describe()
        for name, member_id, _ in members:
            if name not in alive:
                self.expire(member_id)
        return sorted(name for name, _, _ in members) == sorted(alive) and (state == "Stable" or not alive)

    # The steps

    def start(self, protocol=None, instance=None, library=None):
        draw = self.random
        self.counts["consumers"] += 1
        name, library = f"{self.group}/{self.counts['consumers']}", library or draw.choice(["java", "java", "librdkafka"])
        protocol = protocol or draw.choice(["classic", "classic", "consumer"])
        consumer = Consumer(name, library, protocol, instance or (f"instance-{self.counts['consumers']}" if self.is_static else None))
        chosen = {"group.protocol": protocol}
        if protocol == "classic":
            chosen["partition.assignment.strategy"] = draw.choice(ASSIGNORS[self.assignor][library])
        if consumer.instance:
            chosen["group.instance.id"] = consumer.instance
        self.trace.append(f"start {name.partition('/')[2]}: {library}, {chosen}")
        settings = {"bootstrap.servers": self.server.address, "group.id": self.group, "client.id": name, "enable.metrics.push": "false",
                    **LIBRARIES[library], **(CLASSIC if protocol == "classic" else {}), **chosen}
        self.hosts.send(library, "start", name, *(f"{key}={value}" for key, value in settings.items()))
        self.running.append(consumer)
        self.started.append(consumer)
        self.open.add(name)
        if draw.random() < 0.85:
            self.wait_until(lambda: any(found == (consumer.instance or name) for found, _, _ in self.describe()[1]), "a consumer does not join")

    def stall(self):
        """A slow application keeps the next rebalance open for the steps that follow."""
        for consumer in self.running:
            activity = self.random.choice(["revoking", "revoking", "assigning"]) if consumer.library == "java" else "revoking"
            self.trace.append(f"stall {consumer.name.partition('/')[2]} when {activity}")
            self.hosts.send(consumer.library, "stall", consumer.name, activity)

    def proceed(self):
        self.trace.append("all proceed")
        for consumer in self.running:
            self.hosts.send(consumer.library, "proceed", consumer.name)
        self.stalled.clear()

    def end(self, how, consumer=None):
        consumer = consumer or self.random.choice(self.running)
        self.running.remove(consumer)
        self.trace.append(f"{how} {consumer.name.partition('/')[2]}")
        if how == "crash":
            self.hosts.add_event(consumer.name, "crashed")
        self.hosts.send(consumer.library, how, consumer.name)
        return consumer

    def stop(self):
        self.end("stop")

    def crash(self):
        self.end("crash")

    def restart(self):
        old = self.end(self.random.choice(["stop", "stop", "crash"]))
        self.proceed()
        self.wait_until(lambda: old.name not in self.open, "a consumer does not close")
        for name, member_id, epoch in self.describe()[1]:
            # The consumer protocol refuses an instance id until its owner has left or expired.
            if name == old.instance and old.protocol == "consumer" and epoch != AWAY:
                self.expire(member_id)
        self.start("classic" if old.protocol == "consumer" or self.random.random() < 0.2 else "consumer", old.instance)

    def add_partition(self):
        self.partitions += 1
        self.trace.append("add a partition")
        [result] = self.connection.ask("CreatePartitions", 3, {"Topics": [{"Name": self.group, "Count": self.partitions, "Assignments": None}],
                                                                 "TimeoutMs": DEADLINE_SECONDS * 1000})["Results"]
        assert result["ErrorCode"] == 0, result

    def settle(self):
        self.proceed()
        self.trace.append("wait until every partition has an owner")
        self.wait_until(lambda: self.expire_the_dead() and len(self.owners) == self.partitions * bool(self.running), "a partition stays without an owner")
        if self.random.random() < 0.85:
            self.stall()

    def let_rebalance_advance(self):
        """Until a consumer stalls or the group is stable. It need not get that far."""
        stalled = set(self.stalled)
        for _ in range(20):
            self.watch(0.1)
            if self.stalled - stalled or (self.describe()[0] == "Stable" and len(self.owners) == self.partitions):
                return

    def take(self, step, *arguments):
        step(*arguments)
        self.counts[step.__name__] += 1
        if self.random.random() < 0.85 and self.running:
            self.let_rebalance_advance()
        self.counts[f"steps in state {self.describe()[0]}"] += 1

    def take_any(self, count):
        for _ in range(count):
            has_members = bool(self.running)
            # The static leader of a classic group misses partitions that were added while it was away (KIP-814).
            # When partitions are added, librdkafka's classic consumer rejoins without waiting for its callback to revoke the others.
            may_grow = not self.is_static and not any(consumer.library == "librdkafka" and consumer.protocol == "classic" and consumer.name in self.open
                                                      for consumer in self.started)
            weights = {self.start: 8 * (len(self.running) < CONSUMERS_MAX), self.stop: 4 * has_members, self.crash: 4 * has_members,
                       self.restart: 6 * has_members, self.expire_the_dead: 2, self.add_partition: 4 * may_grow, self.proceed: 2, self.settle: 4}
            self.take(*self.random.choices(list(weights), list(weights.values())))

    def take_steps(self):
        """A group converts only when its first member with the consumer protocol comes, and when its last one goes. Uniform steps would rarely get there."""
        draw = self.random
        for _ in range(MOVES):
            if not self.running:
                self.take(self.start, "classic")
            if draw.random() < 0.85:
                self.take(self.settle)
                self.take(*draw.choice([(self.start, "classic")] * 3 + [(self.stop,)] * (len(self.running) > 1)))
            self.take_any(draw.choice([0, 0, 1]))
            self.take(self.start, "consumer")
            self.take_any(draw.randrange(4))
            for consumer in [consumer for consumer in self.running if consumer.protocol == "consumer"]:
                self.take(self.end, draw.choice(["stop", "stop", "crash"]), consumer)
        self.settle()

    def warm_up(self):
        """Otherwise the first sequences would take their steps before the JVM has loaded its classes."""
        for protocol in ("consumer", "classic"):
            self.start(protocol, library="java")
            self.settle()

    def run(self, steps):
        """Returns None, or the failure with its steps and events."""
        create(self.connection, self.group, self.partitions)
        try:
            steps()
        except Violation as violation:
            return "\n".join([f"{self.group}: {violation}", *self.trace])
        finally:
            for consumer in self.running:
                self.hosts.send(consumer.library, "crash", consumer.name)
            self.connection.close()
        return None


class Server:
    def __init__(self, server):
        self.server, self.lock = server, threading.Lock()
        self.address, self.port = server.address, int(server.address.rpartition(":")[2])

    def expire(self, group, member_id):
        """The member may have gone meanwhile."""
        with self.lock:
            reply = self.server.reply(f"expire-member group={group} member={member_id}")
        assert reply["ok"] or "no such member" in reply["error"], reply


def run_sequences(seeds, folder, side_by_side):
    """Returns how often each kind of step was taken."""
    options = " ".join(f"--set {name}={value}" for name, value in SERVER.items())
    with fault_server.started(options) as test_server, hosts.started(folder) as consumers, concurrent.futures.ThreadPoolExecutor(side_by_side) as pool:
        server = Server(test_server)
        first = Sequence("warm-up", consumers, server)
        assert (failure := first.run(first.warm_up)) is None, failure

        def run(seed):
            sequence = Sequence(seed, consumers, server)
            return sequence.run(sequence.take_steps), sequence.counts

        results = list(pool.map(run, seeds))
    failures = [failure for failure, _ in results if failure]
    counts = sum((counts for _, counts in results), collections.Counter())
    print(*failures, dict(sorted(counts.items())), sep="\n\n")
    if failures:
        pytest.fail(f"{len(failures)} of {len(results)} sequences failed; their steps are above")
    return counts


def test_members_come_and_go_in_any_order(tmp_path):
    counts = run_sequences(range(SEED * 1000, SEED * 1000 + 16), tmp_path, side_by_side=16)
    assert counts["conversions to consumer"] > 0
    assert counts["conversions to classic"] > 0
