"""The workload. Each round creates state that the cluster must later release, and verifies what it wrote."""
import collections
import random
import socket
import struct
import time

import kafka
import kmsg
from certificates import Authority
from client import GROUP, RETRIABLE, TIMEOUT_MS, TIMEOUT_SECONDS, Client, Producer, until
from topic_calls import errors_of
from dohle import SEED

ROTATIONS = [[1, 2, 3], [2, 3, 1], [3, 1, 2]]
PERMANENT_TOPICS = ["retained", "compacted", "__consumer_offsets", "__transaction_state", "__share_group_state"]
ELECTION_NOT_NEEDED = 84


def settings(expiry_ms):
    """Everything expires after `expiry_ms`, and no shorter delay counts as a node failure."""
    expiring = ["transactional.id.expiration.ms", "producer.id.expiration.ms", "log.cleaner.delete.retention.ms",
                "group.min.session.timeout.ms", "metadata.log.max.snapshot.interval.ms"]
    periodic = ["transaction.remove.expired.transaction.cleanup.interval.ms", "producer.id.expiration.check.interval.ms",
                "transaction.abort.timed.out.transaction.cleanup.interval.ms", "offsets.retention.check.interval.ms",
                "log.retention.check.interval.ms", "log.cleaner.backoff.ms", "log.segment.delete.delay.ms", "log.roll.ms",
                "share.coordinator.state.topic.prune.interval.ms", "share.coordinator.cold.partition.snapshot.interval.ms"]
    timeouts = ["broker.session.timeout.ms", "replica.lag.time.max.ms", "request.timeout.ms", "offsets.commit.timeout.ms",
                "share.coordinator.write.timeout.ms", "controller.quorum.fetch.timeout.ms", "controller.socket.timeout.ms"]
    immediate = ["group.streams.initial.rebalance.delay.ms"]
    for kind in ("consumer", "share", "streams"):
        expiring += [f"group.{kind}.session.timeout.ms", f"group.{kind}.min.session.timeout.ms"]
        periodic += [f"group.{kind}.heartbeat.interval.ms", f"group.{kind}.min.heartbeat.interval.ms"]
        immediate += [f"group.{kind}.assignment.interval.ms"]
    return {**dict.fromkeys(expiring, expiry_ms), **dict.fromkeys(periodic, expiry_ms // 4),
            **dict.fromkeys(timeouts, TIMEOUT_MS), **dict.fromkeys(immediate, 0),
            "log.cleaner.min.cleanable.ratio": 0.1, "max.incremental.fetch.session.cache.slots": 32,
            "auto.create.topics.enable": "false", "auto.leader.rebalance.enable": "false"}


def secure(cluster):
    authority = Authority(cluster.directory)
    identity = authority.issue("/CN=soak")
    context = authority.context(identity)

    def handshake(connection, host):
        connection.socket = context.wrap_socket(connection.socket, server_hostname=host)

    cluster.protocol, cluster.authenticate = "SSL", handshake
    cluster.settings.update({
        **identity.keystore(), **authority.truststore(), "ssl.client.auth": "required", "dohle.http.trusted": "true",
        "listener.security.protocol.map": "SSL:SSL,CONTROLLER:SSL", "inter.broker.listener.name": "SSL",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:CN=soak"})


def offsets(topic, offset):
    return [{"Name": topic, "Partitions": [{"PartitionIndex": 0, "CommittedOffset": offset}]}]


class Churn:
    def __init__(self, cluster, expiry_ms):
        self.cluster, self.expiry_ms = cluster, expiry_ms
        self.client = Client(cluster)
        self.random = random.Random(SEED)
        self.counts = collections.Counter()
        self.round = 0
        self.next_swap = 0
        self.topic = self.topic_id = None  # Of this round.
        self.position = 0  # In "retained".
        self.table, self.table_end = {}, 0  # What "compacted" must contain.
        self.client.create_topic("retained", ROTATIONS[:1], {"retention.ms": 2 * expiry_ms})
        self.client.create_topic("compacted", ROTATIONS[1:2], {"cleanup.policy": "compact"})

    def run_round(self):
        reused = self.random.random() < 0.5
        self.topic = "reused" if reused else f"topic-{self.round}"
        self.topic_id = self.client.create_topic(self.topic, self.random.sample(ROTATIONS, 2), {"retention.bytes": 1 << 30})
        self.write_and_read()
        groups = [self.classic_group, self.consumer_group, self.share_group, self.streams_group]
        turn, kind = divmod(self.round, len(groups))
        # The members of a permanent group leave; those of a temporary one time out.
        permanent = turn % 2 == 0
        groups[kind](f"permanent-{kind}" if permanent else f"group-{self.round}", permanent)
        self.counts[groups[kind].__name__.replace("_", " ") + " members"] += 1
        self.drop_connections()
        if self.round % 10 == 5:
            Producer(self.client, f"abandoned-{self.round}", self.expiry_ms).send(self.topic, 0, [(None, b"abandoned")])
            self.counts["abandoned transactions"] += 1
            self.add_and_remove_user()
            self.verify_table()
        if self.round >= 10 and time.monotonic() >= self.next_swap:
            for _ in ("away", "back"):
                self.swap_leaders()
                self.verify_table()
            # A new coordinator restarts the session timeouts, so members need time to expire.
            self.next_swap = time.monotonic() + 3 * self.expiry_ms / 1000
        self.client.call("DeleteTopics", 6, {"Topics": [{"TopicId": self.topic_id}], "TimeoutMs": TIMEOUT_MS})
        self.counts["topics with a reused name" if reused else "topics with a new name"] += 1
        self.round += 1

    # ---- records

    def write_and_read(self):
        producer, committed, ends = Producer(self.client, f"transaction-{self.round}"), [], {}
        for commit in self.random.sample([True, False], 2):
            records = [(b"key-%d" % self.random.randrange(20), self.random.randbytes(self.random.randrange(400))),
                       (b"round-%d" % self.round, self.random.randbytes(8)), (b"round-%d" % (self.round - 10), None)]
            ends = {topic: producer.send(topic, 0, records) for topic in (self.topic, "retained", "compacted")}
            self.client.group_call("TxnOffsetCommit", 5, "permanent-offsets", {
                **producer.identity, "Topics": offsets("retained", 2 * self.round + commit)})
            producer.end(commit)
            committed += records * commit
            self.counts["committed transactions" if commit else "aborted transactions"] += 1
        self.table = {key: value for key, value in (self.table | dict(committed)).items() if value is not None}
        self.table_end = ends["compacted"]
        self.expect(self.topic, 0, 0, ends[self.topic], committed)
        self.position = self.expect("retained", 0, self.position, ends["retained"], committed)
        fetched = self.client.group_call("OffsetFetch", 7, "permanent-offsets", {"Topics": None, "RequireStable": True})
        assert fetched["Topics"][0]["Partitions"][0]["CommittedOffset"] == 2 * self.round + 1, (self.round, fetched)

    def expect(self, topic, index, offset, end, expected):
        records, position = self.client.read_committed(topic, index, offset, end)
        assert records == expected, f"round {self.round}, {topic}-{index} from offset {offset}: read {records}, expected {expected}"
        return position

    def verify_table(self):
        """Returns how many committed records the compacted topic still has."""
        records, _ = self.client.read_committed("compacted", 0, 0, self.table_end)
        table = {key: value for key, value in dict(records).items() if value is not None}
        assert table == self.table, f"round {self.round}: the compacted topic differs in {table.items() ^ self.table.items()}"
        return len(records)

    # ---- groups

    def commit(self, group, member, epoch, permanent):
        """A temporary group loses its only offset when the topic is deleted."""
        self.client.group_call("OffsetCommit", 9, group, {
            "MemberId": member, "GenerationIdOrMemberEpoch": epoch, "Topics": offsets(self.topic, 1) + offsets("retained", 1) * permanent})

    def classic_group(self, group, permanent):
        joined = self.client.group_call("JoinGroup", 3, group, {
            "SessionTimeoutMs": self.expiry_ms, "RebalanceTimeoutMs": self.expiry_ms, "ProtocolType": "soak", "Protocols": [{"Name": "p"}]})
        member, generation = joined["MemberId"], joined["GenerationId"]
        synced = self.client.group_call("SyncGroup", 3, group, {
            "MemberId": member, "GenerationId": generation, "Assignments": [{"MemberId": member, "Assignment": self.topic_id}]})
        assert synced["Assignment"] == self.topic_id, synced
        self.commit(group, member, generation, permanent)
        if permanent:
            self.client.group_call("LeaveGroup", 2, group, {"MemberId": member})
        self.client.group_call("OffsetCommit", 4, f"offsets-{self.round}", {"RetentionTimeMs": self.expiry_ms, "Topics": offsets("retained", 1)})

    def join(self, api, group, subscription):
        """Sends heartbeats until a new member has an assignment. Returns its id and epoch."""
        member, epoch = kafka.new_uuid(), 0

        def assigned():
            nonlocal epoch
            response = self.client.group_call(api, 1, group, {"MemberId": member, "MemberEpoch": epoch, **({} if epoch else subscription)})
            epoch = response["MemberEpoch"]
            return response.get("ActiveTasks") or (response.get("Assignment") or {}).get("TopicPartitions")
        until(f"an assignment in {group}", assigned)
        return member, epoch

    def join_and_commit(self, api, group, permanent, subscription):
        member, epoch = self.join(api, group, {"RebalanceTimeoutMs": self.expiry_ms, **subscription})
        self.commit(group, member, epoch, permanent)
        if permanent:
            self.client.group_call(api, 1, group, {"MemberId": member, "MemberEpoch": -1})

    def consumer_group(self, group, permanent):
        self.join_and_commit("ConsumerGroupHeartbeat", group, permanent, {
            "SubscribedTopicNames": [self.topic], "SubscribedTopicRegex": f"topic-{self.round}.*", "TopicPartitions": []})

    def streams_group(self, group, permanent):
        topology = {"Subtopologies": [{"SubtopologyId": "0", "SourceTopics": ["retained" if permanent else self.topic]}]}
        self.join_and_commit("StreamsGroupHeartbeat", group, permanent, {
            "Topology": topology, "ProcessId": f"process-{self.round}", "ActiveTasks": [], "StandbyTasks": [], "WarmupTasks": []})

    def share_group(self, group, permanent):
        """Acquires a record and disconnects. Share groups do not expire, so a temporary one is deleted."""
        value = self.random.randbytes(32)
        Producer(self.client, None).send(self.topic, 1, [(None, value)])
        self.client.group_call("AlterShareGroupOffsets", 0, group, {
            "Topics": [{"TopicName": self.topic, "Partitions": [{"PartitionIndex": 1, "StartOffset": 0}]}]})
        member, _ = self.join("ShareGroupHeartbeat", group, {"SubscribedTopicNames": [self.topic]})
        request = {"GroupId": group, "MemberId": member, "MaxWaitMs": 1000, "MinBytes": 1, "MaxRecords": 10, "BatchSize": 10,
                   "Topics": [{"TopicId": self.topic_id, "Partitions": [{"PartitionIndex": 1}]}]}
        with self.cluster[self.client.leader(self.topic, 1)].connect(seconds=TIMEOUT_SECONDS) as connection:
            def acquired():
                response = connection.ask("ShareFetch", 1, request)
                assert errors_of(response) <= RETRIABLE, response
                return any(value in (p["Records"] or b"") for topic in response["Responses"] for p in topic["Partitions"])
            until(f"a record for {group}", acquired)
        self.client.group_call("ShareGroupHeartbeat", 1, group, {"MemberId": member, "MemberEpoch": -1})
        if not permanent:
            self.client.call("DeleteGroups", 2, {"GroupsNames": [group]}, lambda: self.client.coordinator(GROUP, group))

    # ---- connections and metadata

    def drop_connections(self):
        """One ends during the TLS handshake; one has a new client id and a waiting Fetch that opens a session."""
        node = self.cluster[self.client.leader(self.topic)]
        with socket.create_connection((node.host, node.port), TIMEOUT_SECONDS) as plain:
            plain.sendall(b"\x16\x03\x01\x02\x00\x01")
        with node.connect(seconds=TIMEOUT_SECONDS) as connection:
            assert not errors_of(connection.ask("ApiVersions", 3, {"ClientSoftwareName": f"soak-{self.round}", "ClientSoftwareVersion": "1"}))
            fetch = kmsg.request_bytes("Fetch", 13, {
                "MaxWaitMs": TIMEOUT_MS, "MinBytes": 1 << 20, "SessionEpoch": 0,
                "Topics": [{"TopicId": self.topic_id, "Partitions": [{"PartitionMaxBytes": 1 << 20}]}]}, client=f"client-{self.round}")
            connection.socket.sendall(struct.pack(">i", len(fetch)) + fetch)
        self.counts["dropped connections"] += 2

    def add_and_remove_user(self):
        user = f"user-{self.round}"
        self.client.call("CreateAcls", 3, {"Creations": [{
            "ResourceType": 2, "ResourceName": self.topic, "Principal": f"User:{user}", "Host": "*", "Operation": 3, "PermissionType": 3}]})
        for remove in (False, True):
            self.client.call("AlterClientQuotas", 1, {"Entries": [{
                "Entity": [{"EntityType": "user", "EntityName": user}], "Ops": [{"Key": "producer_byte_rate", "Value": 1e6, "Remove": remove}]}]})
        deleted = self.client.call("DeleteAcls", 3, {"Filters": [{
            "ResourceTypeFilter": 2, "ResourceNameFilter": self.topic, "PrincipalFilter": None, "HostFilter": None, "Operation": 1, "PermissionType": 1}]})
        assert len(deleted["FilterResults"][0]["MatchingAcls"]) == 1, deleted
        self.counts["ACLs and quotas"] += 1

    def swap_leaders(self):
        """Moves only partition 0: unloading the other coordinator partitions would hide their growth."""
        def first_partitions(topic):
            return [p for view in self.client.topic_views(topic) for p in view["Partitions"] if p["PartitionIndex"] == 0]

        for topic in PERMANENT_TOPICS:
            replicas = first_partitions(topic)[0]["ReplicaNodes"][::-1]
            self.client.call("AlterPartitionReassignments", 0, {
                "TimeoutMs": TIMEOUT_MS, "Topics": [{"Name": topic, "Partitions": [{"Replicas": replicas}]}]})
            self.client.call("ElectLeaders", 2, {"TimeoutMs": TIMEOUT_MS, "TopicPartitions": [{"Topic": topic, "Partitions": [0]}]},
                             allowed=[ELECTION_NOT_NEEDED])
            until(f"the new leader of {topic}", lambda topic=topic, leader=replicas[0]: all(p["LeaderId"] == leader for p in first_partitions(topic)))
            self.counts["leader changes"] += 1

    # ---- what remains

    def transactional_ids(self):
        return [entry for response in self.client.broadcast("ListTransactions", 0, {}) for entry in response["TransactionStates"]]

    def temporary_groups(self):
        groups = [entry["GroupId"] for response in self.client.broadcast("ListGroups", 5, {}) for entry in response["Groups"]]
        return [group for group in groups if not group.startswith("permanent-")]

    def producers(self):
        """Of the compacted topic, on all replicas."""
        responses = self.client.broadcast("DescribeProducers", 0, {"Topics": [{"Name": "compacted", "PartitionIndexes": [0]}]})
        return [entry for response in responses for entry in response["Topics"][0]["Partitions"][0]["ActiveProducers"]]

    def deleted_directories(self):
        return [path for node in self.cluster.nodes for pattern in ("topic-*", "reused-*") for path in node.directory.glob(pattern)]
