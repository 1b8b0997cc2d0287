"""Producers and another program fill the equal disks of one or three nodes. An operator frees space, and restarts all nodes.

The model is what the clients were told. Whatever the disks hold, groups commit and form, transactions end, deletions succeed, the nodes start, and
every Produce gets a response. Once producers are refused, they get no more space until some is freed. When all is freed, they write again.
"""
import collections
import contextlib
import itertools
import sys

import hypothesis
import pytest
import small_disks
import topic_calls
from clients import Clients, Transaction, batch_of
from dohle import SEED, until
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, precondition, rule, run_state_machine_as_test
from nodes import FAST_FAILOVER, Cluster
from small_disks import MIB, SmallDisk

pytestmark = pytest.mark.logs_errors("full|No space left|free space or inodes")

KAFKA_STORAGE_ERROR, TOPIC_ALREADY_EXISTS, UNKNOWN_TOPIC = 56, 36, 3
PARTITIONS, GROUPS = 3, ["g0", "g1", "g2"]
SETTINGS = {**FAST_FAILOVER, "message.max.bytes": 8 * MIB, "log.segment.delete.delay.ms": 0, "dohle.disk.recovery.ms": 200,
            "controller.quorum.election.timeout.ms": 300, "controller.quorum.election.backoff.max.ms": 300, "replica.fetch.backoff.ms": 100,
            "group.consumer.assignment.interval.ms": 0, "dohle.http.listener": ""}
# The disks have about a tenth of the size at which the reserve stops growing. So the largest batch stands for one of 50 MB or more.
BATCH_BYTES = st.sampled_from([200000, MIB, 3 * MIB, 7 * MIB])
HEADROOM_BYTES = 2 * MIB  # File systems free some space in the background.
MACHINES = [(1, "tmpfs"), (3, "tmpfs"), (1, "ext4"), (1, "tmpfs"), (3, "tmpfs"), (1, "tmpfs"), (3, "ext4"), (1, "xfs")]


class Site(RuleBasedStateMachine):
    counts, file_systems = collections.Counter(), ()

    def __init__(self):
        super().__init__()
        self.stack, self.numbers = contextlib.ExitStack(), itertools.count(1)
        self.offsets = {}  # By group.
        self.newest = None  # For each partition of "events", its newest acknowledged offset. None: the topic is deleted.
        self.transaction = None
        self.taken = set()  # What the other program has filled.
        self.allowance = None  # The most that producers can still write, once they have been refused.
        self.is_recovering = False  # Something was freed, and the nodes may not have noticed it yet.

    @initialize(machine=st.sampled_from(MACHINES), shards=st.sampled_from([1, 8, 2, 16]), segment_bytes=st.sampled_from([1 << 30, 8 * MIB]))
    def install(self, machine, shards, segment_bytes):
        count, file_system = machine
        file_system = file_system if file_system in self.file_systems else "tmpfs"
        settings = {**SETTINGS, "dohle.shards": shards, "min.insync.replicas": min(count, 2), "log.segment.bytes": segment_bytes}
        self.cluster = self.stack.enter_context(Cluster(combined=["dohle"] * count, settings=settings))
        self.clients, self.disks = Clients(self.cluster), []
        for node in self.cluster.nodes:
            self.disks.append(SmallDisk(self.cluster.directory / f"machine-{node.id}", file_system))
            self.stack.callback(self.disks[-1].unmount)
            node.directory = self.disks[-1].path / "data"
        self.stack.callback(self.cluster.kill, self.cluster.nodes)
        self.cluster.start()
        self.create("ledger", 1)
        self.clients.produce("ledger", 0, batch_of(10), must_succeed=True)
        self.write_again()
        self.counts[f"sequences with {count} on {file_system}"] += 1

    def teardown(self):
        """The cluster adds the nodes' logs to a failure."""
        self.stack.__exit__(*sys.exc_info())

    def create(self, topic, partitions):
        self.clients.ask_any("a topic is created", topic_calls.create(topic, partitions, replicas=len(self.disks)),
                             is_final=lambda response: topic_calls.errors_of(response) <= {TOPIC_ALREADY_EXISTS})

    def write_again(self):
        self.create("events", PARTITIONS)
        self.newest = {p: self.clients.produce("events", p, batch_of(10), must_succeed=True)[1] for p in range(PARTITIONS)}
        self.cluster.wait_in_sync()
        self.is_recovering = False

    def freed(self):
        self.allowance, self.is_recovering = None, True
        if not self.taken and self.newest is None:
            self.write_again()
            self.counts["recoveries"] += 1

    @precondition(lambda self: self.newest is not None)
    @rule(size=BATCH_BYTES)
    def produce_until_refused(self, size):
        waiting = collections.deque(range(PARTITIONS))
        while waiting:
            partition = waiting.popleft()
            error, offset = self.clients.produce("events", partition, batch_of(size))
            if error == 0:
                self.newest[partition] = offset
                waiting.append(partition)
            if error == 0 and self.allowance is not None:
                self.allowance -= size
                assert self.allowance >= 0, "producers have got more space, although none was freed"
            if error == KAFKA_STORAGE_ERROR and self.allowance is None and not self.is_recovering and "inodes" not in self.taken:
                self.allowance = size + HEADROOM_BYTES
        self.counts["fills by producers"] += 1

    @rule(what=st.sampled_from(["bytes", "inodes"]))
    def other_program_fills(self, what):
        for disk in self.disks:
            getattr(disk, f"take_{what}")()
        self.taken.add(what)
        self.counts[f"fills of {what}"] += 1

    @precondition(lambda self: self.taken)
    @rule()
    def other_program_cleans_up(self):
        for disk in self.disks:
            disk.give_back()
        self.taken.clear()
        self.freed()

    @precondition(lambda self: self.newest is not None)
    @rule()
    def delete_topic(self):
        self.clients.ask_any("a topic is deleted", topic_calls.delete("events"), is_final=lambda response: topic_calls.errors_of(response) <= {UNKNOWN_TOPIC})
        until(lambda: not any(list(node.directory.glob("events-*")) for node in self.cluster.nodes), "the deleted topic's files to be removed")
        self.newest = None
        if self.transaction:
            self.transaction.topic = None
        self.counts["deletions"] += 1
        self.freed()

    @precondition(lambda self: self.newest is not None and not self.transaction)
    @rule(partition=st.integers(0, PARTITIONS - 1))
    def delete_records(self, partition):
        self.clients.ask_leader("records are deleted", "events", partition, topic_calls.delete_records("events", [partition], self.newest[partition]))
        self.freed()

    @rule(crashes=st.booleans(), times=st.integers(1, 3), producers_retry=st.booleans())
    def restart(self, crashes, times, producers_retry):
        """The other program goes on writing meanwhile."""
        for _ in range(times if len(self.disks) == 1 else 1):
            if crashes:
                self.cluster.kill(self.cluster.nodes)
            for node in self.cluster.nodes:
                node.process.terminate()
            for node in self.cluster.nodes:
                node.process.wait()
            for what in sorted(self.taken):
                self.other_program_fills(what)
            self.cluster.start()
            for what in sorted(self.taken):
                self.other_program_fills(what)
            if producers_retry and self.newest is not None:
                self.produce_until_refused(MIB)
            self.counts["restarts"] += 1

    @rule(commits=st.booleans(), stays_open=st.booleans())
    def transact(self, commits, stays_open):
        if not self.transaction:
            self.transaction = Transaction(self.clients, "ledger" if self.newest is None else "events", "in-transactions", next(self.numbers))
            if stays_open:
                return
        ended, self.transaction = self.transaction, None
        ended.end(commits := commits and ended.error == 0)
        if commits:
            self.offsets[ended.group] = ended.offset
        if commits and ended.topic:
            self.clients.read(ended.topic, 0, ended.record_offset)
        assert self.clients.committed(ended.group) == self.offsets.get(ended.group, -1)
        self.counts["transactions"] += 1

    @rule()
    def form_group(self):
        self.clients.join(f"new-{next(self.numbers)}")
        self.clients.read("ledger", 0, 0)

    @invariant()
    def groups_commit_and_nothing_is_lost(self):
        for group in GROUPS:
            assert self.clients.committed(group) == self.offsets.get(group, -1)
            self.offsets[group] = next(self.numbers)
            self.clients.commit(group, self.offsets[group])
        for partition, offset in (self.newest or {}).items():
            self.clients.ask_leader("the acknowledged records are there", "events", partition, topic_calls.list_offsets("events", [partition], -1),
                                    is_final=lambda response, offset=offset: topic_calls.values_of(response, "Offset")[0] > offset)
        self.counts["steps"] += 1


def run_sequences(count, seed, phases):
    """Returns how often each kind of step was taken."""
    Site.counts, Site.file_systems = collections.Counter(), small_disks.available()
    if not Site.file_systems:
        pytest.skip("mounting needs root")
    settings = hypothesis.settings(max_examples=count, stateful_step_count=12, deadline=None, database=None, phases=phases,
                                   report_multiple_bugs=False, suppress_health_check=list(hypothesis.HealthCheck))
    run_state_machine_as_test(hypothesis.seed(seed)(Site), settings=settings)
    return Site.counts


def test_no_order_of_filling_freeing_and_restarting_stops_the_clients():
    counts = run_sequences(8, SEED, [hypothesis.Phase.generate])
    print(dict(counts))
    assert counts["fills by producers"] > 0
