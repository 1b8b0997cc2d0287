"""The buggy client: a few players that share a group and a topic for one episode, and keep to one family of APIs."""
from __future__ import annotations

import collections
import contextlib
import dataclasses
import select
import socket
import struct
import time

import messages
import odd_values
import sasl
import usual_values
from dohle import DEADLINE_SECONDS
from kmsg import Connection
from messages import APIS, brief
from secured import PASSWORD

EPISODE_REQUESTS = 150
LEADER_APIS = {"Fetch", "ShareFetch", "ShareAcknowledge"}  # Besides those that schema/apis.json routes by partition.
WRONG_NODE = {6, 16, 41}  # NOT_LEADER_OR_FOLLOWER, NOT_COORDINATOR and NOT_CONTROLLER
REBALANCE_IN_PROGRESS, CONCURRENT_TRANSACTIONS = 27, 51
# A weight, and a usual order of requests. "|" ends those that open a session. Every API of schema/apis.json also appears at random.
FAMILIES = [(weight, [part.split() for part in script.split("|")]) for weight, script in [
    (5, "Metadata | Produce Produce Produce Fetch Produce ListOffsets Produce Fetch OffsetForLeaderEpoch Produce DescribeProducers"),
    (2, "Metadata | Produce IncrementalAlterConfigs Produce Fetch Produce DeleteRecords ListOffsets AlterReplicaLogDirs DescribeLogDirs"),
    (6, "JoinGroup | JoinGroup SyncGroup Heartbeat OffsetCommit JoinGroup SyncGroup OffsetFetch DescribeGroups JoinGroup SyncGroup LeaveGroup"),
    (2, "FindCoordinator | OffsetCommit OffsetFetch OffsetDelete ListGroups OffsetCommit DeleteGroups"),
    (3, "ConsumerGroupHeartbeat | ConsumerGroupHeartbeat OffsetCommit ConsumerGroupHeartbeat OffsetFetch ConsumerGroupDescribe"),
    (3, "JoinGroup | JoinGroup SyncGroup ConsumerGroupHeartbeat ConsumerGroupHeartbeat Heartbeat ConsumerGroupDescribe LeaveGroup"),
    (4, "ShareGroupHeartbeat ShareGroupHeartbeat ShareFetch | Produce ShareFetch ShareAcknowledge Produce ShareFetch ShareFetch ShareGroupHeartbeat "
        "ShareGroupDescribe DescribeShareGroupOffsets"),
    (1, "AlterShareGroupOffsets | DescribeShareGroupOffsets AlterShareGroupOffsets DeleteShareGroupOffsets ShareFetch DeleteGroups"),
    (1, "InitializeShareGroupState | ReadShareGroupState WriteShareGroupState WriteShareGroupState ReadShareGroupStateSummary ShareFetch "
        "DeleteShareGroupState InitializeShareGroupState"),
    (3, "StreamsGroupHeartbeat | StreamsGroupHeartbeat StreamsGroupHeartbeat OffsetCommit StreamsGroupDescribe"),
    (4, "InitProducerId | AddPartitionsToTxn Produce AddOffsetsToTxn TxnOffsetCommit Produce DescribeTransactions EndTxn ListTransactions"),
    (1, "InitProducerId | Produce WriteTxnMarkers Fetch InitProducerId TxnOffsetCommit OffsetFetch EndTxn"),
    (2, "CreateTopics | Metadata CreatePartitions AlterPartitionReassignments ListPartitionReassignments ElectLeaders DescribeTopicPartitions "
        "DeleteTopics CreateTopics"),
    (2, "DescribeConfigs | AlterConfigs IncrementalAlterConfigs IncrementalAlterConfigs DescribeConfigs ListConfigResources"),
    (1, "CreateAcls | DescribeAcls AlterClientQuotas DescribeClientQuotas AlterUserScramCredentials DescribeUserScramCredentials DeleteAcls CreateAcls"),
    (1, "CreateDelegationToken GetTelemetrySubscriptions | PushTelemetry RenewDelegationToken DescribeDelegationToken ExpireDelegationToken "
        "CreateDelegationToken GetTelemetrySubscriptions"),
    (3, "BrokerRegistration BrokerHeartbeat | CreateTopics Metadata AlterPartition AlterPartition AlterPartition AlterPartition AssignReplicasToDirs "
        "AllocateProducerIds AlterPartition Fetch AlterPartitionReassignments Metadata AlterPartition Envelope BrokerHeartbeat"),
    (1, "DescribeQuorum | Fetch FetchSnapshot RemoveRaftVoter AddRaftVoter UpdateRaftVoter DescribeQuorum ControllerRegistration UnregisterController"),
    (0.5, "DescribeQuorum | Vote DescribeQuorum Fetch BeginQuorumEpoch FetchSnapshot EndQuorumEpoch"),
    (2, " | " + " ".join(APIS))]]


@dataclasses.dataclass
class Call:
    api: str
    version: int
    request: dict
    odd: bool
    player: Player
    may_be_throttled: bool
    sent: float = dataclasses.field(default_factory=time.monotonic)
    outcome: str = "no response"

    def may_wait(self):
        """It waits for other members or a quota, or has asked for a long wait."""
        flags = APIS[self.api].get("flags", ())
        return self.may_be_throttled or ("longPoll" in flags and "renewsSession" in flags) or any(
            self.request.get(name, 0) > 5000 for name in ("TimeoutMs", "timeoutMs", "MaxWaitMs"))

    def __str__(self):
        return f"{self.player.knowledge.name}: {self.api} {self.version} {brief(self.request)} -> {self.outcome}"


class Link(Connection):
    """A connection whose responses are read whenever they arrive."""

    def __init__(self, port, user):
        super().__init__(port)
        self.calls, self.input = collections.deque(), b""
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # Leaves no port in TIME_WAIT.
        assert sasl.plain(self, user, PASSWORD)["ErrorCode"] == 0

    def fileno(self):
        return self.socket.fileno()

    def frames(self):
        """Raises EOFError or OSError if the connection has ended."""
        if not (data := self.socket.recv(1 << 22)):
            raise EOFError
        self.input += data
        while len(self.input) >= 4 and len(self.input) >= (end := 4 + int.from_bytes(self.input[:4], "big")):
            frame, self.input = self.input[4:end], self.input[end:]
            yield frame


class Player:
    def __init__(self, knowledge, script):
        self.knowledge, (self.opening, self.loop) = knowledge, script
        self.links, self.step = {}, 0

    def next_api(self, rng):
        draw = rng.random()
        if draw < 0.15:
            return rng.choice(list(APIS) if draw < 0.04 else self.opening + self.loop)
        self.step += 1
        return self.opening[self.step - 1] if self.step <= len(self.opening) else self.loop[(self.step - 1 - len(self.opening)) % len(self.loop)]

    def start_over(self):
        self.knowledge.start_over()
        self.step = 0

    def is_waiting(self):
        return any(link.calls for link in self.links.values())


class Client:
    """`judge(call, response, frame)` returns the faults in a response, and `allows(api, request)` is asked before each request."""

    def __init__(self, cluster, world, rng, user, report, judge, allows):
        self.cluster, self.world, self.rng, self.user = cluster, world, rng, user
        self.report, self.judge, self.allows = report, judge, allows
        self.links, self.routes, self.episodes = [], {}, 0

    def play_episode(self):
        rng, self.episodes = self.rng, self.episodes + 1
        script = rng.choices([script for _, script in FAMILIES], [weight for weight, _ in FAMILIES])[0]
        group, topic = f"own-{rng.choice([self.episodes] * 4 + [rng.randrange(self.episodes)])}", rng.choice(self.world.topics)
        group = odd_values.text(rng, group) if rng.random() < 0.1 else group
        players = [Player(usual_values.Knowledge(self.world, rng, i, group, topic), script) for i in range(rng.randint(1, 3))]
        odd_share = rng.choice([0.15, 0.3, 0.5])
        for _ in range(EPISODE_REQUESTS):
            player = self.idle_player(players)
            self.send(player, player.next_api(rng), rng.random() < odd_share)
        self.idle_player(players)
        for player in players:
            self.abandon(player)

    def idle_player(self, players):
        """If all wait for long, one goes on with new connections."""
        until = time.monotonic() + 0.05
        self.receive(0)
        while not (idle := [player for player in players if not player.is_waiting()]):
            if time.monotonic() > until:
                self.abandon(self.rng.choice(players))
            self.receive(0.01)
        return self.rng.choice(idle)

    def abandon(self, player):
        """A connection with an open request stays, so that its response is checked."""
        for link in player.links.values():
            if not link.calls:
                self.close(link)
        player.links = {}
        unbounded = [link for link in self.links if any(call.may_wait() for call in link.calls)]
        for link in unbounded[:-20]:
            self.close(link)

    def close(self, link):
        link.close()
        link.calls.clear()
        if link in self.links:
            self.links.remove(link)

    def route(self, player, api):
        row = APIS[api]
        key = row.get("route", {}).get("topic") or ("partitions" if api in LEADER_APIS else row.get("route", {}).get("by", "controller"))
        return key, key == "partitions" and player.knowledge.topic, key.startswith("__") and player.knowledge.first["GroupId"]

    def send(self, player, api, odd):
        rng, listeners, supported = self.rng, APIS[api]["listeners"], messages.versions(api)
        version = rng.choice(rng.choice([supported, supported[-2:], supported[-1:]]))
        in_quorum = "FetchSnapshot" in player.loop and api == "Fetch"
        to_controller = "broker" not in listeners or in_quorum or ("controller" in listeners and rng.random() < 0.1)
        draft = usual_values.Draft(player.knowledge, api, version, to_controller, odd)
        request = draft.request()
        if not self.allows(api, request) or (draft.inner and not self.allows(*draft.inner)):
            return
        if odd and rng.random() < 0.05:
            player.knowledge.client_id = rng.choice([None, "own-client", "__admin_client", odd_values.text(rng)])  # The third may write internal topics.
        nodes = self.cluster.nodes
        port = nodes[self.routes.get(self.route(player, api), 0) % len(nodes)].sasl_ports[to_controller]
        data = messages.request_bytes(api, version, request, 1, player.knowledge.client_id)
        call, copies = Call(api, version, request, odd, player, self.world.has_quotas), 2 if rng.random() < 0.03 else 1
        self.report.sent(api, call)
        with contextlib.suppress(OSError, EOFError):  # The caller checks that the node is up.
            if player.links.get(port) not in self.links:
                player.links[port] = Link(port, self.user)
                self.links.append(player.links[port])
            link = player.links[port]
            link.calls.extend([call, dataclasses.replace(call, odd=None)][:copies] * (request.get("Acks") != 0))
            link.socket.sendall((struct.pack(">i", len(data)) + data) * copies)
            if rng.random() < 0.005:
                self.close(link)

    def receive(self, seconds):
        poll = select.poll()  # The reservations of ports leave descriptors that are too high for select().
        for link in self.links:
            poll.register(link, select.POLLIN)
        ready = dict(poll.poll(seconds * 1000))
        for link in [link for link in self.links if link.fileno() in ready]:
            try:
                for frame in link.frames():
                    assert link.calls, f"malformed output, a response without a request: {brief(frame)}"
                    if self.take_response(link.calls.popleft(), frame) and not link.calls:
                        self.close(link)
            except (OSError, EOFError):
                for call in link.calls:
                    call.outcome = "closed"
                    self.report.responded(call.api, ["closed"])
                self.close(link)

    def take_response(self, call, frame):
        """Returns whether the client is throttled."""
        response, defects = messages.decode_response(call.api, call.version, frame)
        for fault in [f"malformed {call.api} response: {defect}" for defect in defects] + self.judge(call, response or {}, frame):
            self.report.fault(fault, f"{call}\n    {brief(response)}")
        if response is None:
            return False
        errors, player = messages.error_codes(response), call.player
        call.outcome = f"errors {errors[:4]}" if errors else "success"
        if call.odd is not None:  # Else it is the repetition of a request.
            self.report.responded(call.api, errors)
        player.knowledge.learn(call.api, call.request, response, errors)
        if WRONG_NODE & set(errors) and (call.api != "AlterPartition" or response["ErrorCode"]):  # There it also means a wrong epoch.
            route = self.route(player, call.api)
            self.routes[route] = self.routes.get(route, 0) + 1
        elif call.odd is False and response.get("ErrorCode", 1) and set(errors) - {usual_values.MEMBER_ID_REQUIRED, REBALANCE_IN_PROGRESS, CONCURRENT_TRANSACTIONS}:
            if self.rng.random() < 0.3:
                player.start_over()
        return response.get("ThrottleTimeMs", 0) > 0

    def finish(self):
        """Every request that did not ask to wait must get its response, or lose its connection."""
        while bounded := [link.calls[0] for link in self.links if link.calls and not link.calls[0].may_wait()]:
            if time.monotonic() > bounded[0].sent + DEADLINE_SECONDS:
                self.report.fault(f"no response to {bounded[0].api}", str(bounded[0]))
                break
            self.receive(0.05)
        for link in list(self.links):
            self.close(link)
