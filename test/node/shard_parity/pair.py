"""Two nodes, with one shard and with eight, that get the same requests and must give the same responses."""
import contextlib
import itertools
import json
import re
import struct
import time

import batches
import sasl
from cases import Ref
from dohle import Node, free_port
from kmsg import Connection

SHARDS = 8
USERS = ["nobody", "limited", "admin"]
JAAS = sasl.jaas("PLAIN", username="admin", password="secret", **{f"user_{user}": "secret" for user in USERS})
SETTINGS = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:admin",
    "controller.listener.names": "CONTROLLER", "inter.broker.listener.name": "BROKER",
    "listener.security.protocol.map": "BROKER:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
    "sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN", "sasl.mechanism.controller.protocol": "PLAIN",
    "listener.name.broker.plain.sasl.jaas.config": JAAS, "listener.name.controller.plain.sasl.jaas.config": JAAS,
    "auto.create.topics.enable": "false", "log.retention.ms": -1, "log.cleaner.enable": "false", "dohle.legacy.protocols": "true",
    "offsets.topic.num.partitions": 5, "transaction.state.log.num.partitions": 5, "share.coordinator.state.topic.num.partitions": 5,
    # No state may change by a timer.
    "group.initial.rebalance.delay.ms": 0, "group.streams.initial.rebalance.delay.ms": 0,
    **{f"group.{kind}.{name}": value for kind in ("consumer", "share", "streams") for name, value in {
        "assignment.interval.ms": 0, "assignor.offload.enable": "false", "session.timeout.ms": 1_800_000,
        "max.session.timeout.ms": 1_800_000}.items()},
    "group.share.record.lock.duration.ms": 1_800_000, "group.share.max.record.lock.duration.ms": 1_800_000,
}

# Values that also differ between two nodes with one shard. Only their sign is compared, or whether they are set.
ARBITRARY = {
    "Port", "ClusterId", "TopicId", "ProducerId", "OngoingTxnProducerId", "ProducerIdStart", "SessionId", "LastTimestamp",
    "TransactionStartTimeMs", "TotalBytes", "UsableBytes", "ClientInstanceId", "SubscriptionId", "ReplicaDirectoryId", "LastFetchTimestamp",
    "LastCaughtUpTimestamp", "FinalizedFeaturesEpoch", "BrokerEpoch", "DescribeQuorum.HighWatermark", "DescribeQuorum.LogEndOffset",
}
# Lists in the order of a hash table or of topic ids.
UNORDERED = {
    "ListGroups.Groups", "ListTransactions.TransactionStates", "DescribeProducers.ActiveProducers", "DescribeAcls.Resources", "DescribeAcls.Acls",
    "DeleteAcls.MatchingAcls", "ListConfigResources.ConfigResources", "Members", "TopicPartitions", "FinalizedFeatures", "ReplicaElectionResults",
    "ShareFetch.Responses", "ShareAcknowledge.Responses",
}
RANDOM_ID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|(?<![\w-])[\w-]{21}[AQgw](?![\w-])")


def batches_of(records):
    """Offset and size of each batch. Transaction markers hold times and producer ids."""
    return [*(struct.unpack_from(">qi", raw) for raw in batches.split(records, 12)), len(records)]


def errors_of(value):
    """The error codes anywhere in a response."""
    if isinstance(value, list):
        return set().union(*map(errors_of, value))
    if not isinstance(value, dict):
        return set()
    return set().union(*({item} if name.endswith("ErrorCode") else errors_of(item) for name, item in value.items()))


def difference(one, eight, path=""):
    if isinstance(one, dict) and isinstance(eight, dict):
        return next(difference(one[name], eight[name], f"{path}.{name}") for name in one if one[name] != eight[name])
    if isinstance(one, list) and isinstance(eight, list) and len(one) == len(eight):
        return next(difference(a, b, f"{path}[{index}]") for index, (a, b) in enumerate(zip(one, eight, strict=True)) if a != b)
    return f"{path}\n    one shard: {str(one)[:600]}\n    eight:     {str(eight)[:600]}"


class Side:
    """One of the nodes, with the values that it has chosen."""

    def __init__(self, shards, settings):
        self.node = Node({**SETTINGS, **settings, "dohle.shards": shards}, http=True)
        self.ports = {"broker": self.node.port, "controller": free_port()}
        self.node.settings["listeners"] = f"BROKER://{self.node.address},CONTROLLER://127.0.0.1:{self.ports['controller']}"
        self.node.settings["controller.quorum.voters"] = f"1@127.0.0.1:{self.ports['controller']}"
        self.values = {"directory": self.node.directory}
        self.links = {}

    def link(self, key):
        if key not in self.links:
            listener, user, _ = key
            self.links[key] = Connection(self.ports[listener], seconds=60)
            assert sasl.plain(self.links[key], user, "secret")["ErrorCode"] == 0
        return self.links[key]

    def resolved(self, value):
        if isinstance(value, dict):
            return {name: self.resolved(item) for name, item in value.items()}
        if isinstance(value, list):
            return [self.resolved(item) for item in value]
        return self.values[value.name] if isinstance(value, Ref) else value

    def send(self, key, api, version, request):
        link = self.link(key)
        link.send(api, version, self.resolved(request))
        if request.get("Acks") == 0:  # No response; the next one shows that the request has been handled.
            link.waiting.pop()
            with contextlib.suppress(ConnectionError):
                link.send("ListGroups", 4, {"StatesFilter": ["none"]})

    def receive(self, key):
        try:
            return self.links[key].receive()
        except (EOFError, ConnectionError):
            self.links.pop(key).close()
            return "closed"

    def comparable(self, api, name, value):
        if isinstance(value, dict):
            if api == "DescribeLogDirs" and value.get("Name", "").startswith("__"):  # Their sizes depend on retries.
                return value["Name"], [partition["PartitionIndex"] for partition in value["Partitions"]]
            return {field: self.comparable(api, field, item) for field, item in value.items()}
        if isinstance(value, list):
            items = [self.comparable(api, name, item) for item in value]
            return sorted(items, key=str) if name in UNORDERED or f"{api}.{name}" in UNORDERED else items
        if name == "Records" and value:
            return batches_of(value)
        if name in ARBITRARY or f"{api}.{name}" in ARBITRARY:
            return self.masked(name, value)
        if name == "Timestamp" and value > 1_700_000_000_000:  # Of a transaction marker.
            return "now"
        return RANDOM_ID.sub("ID", value.replace(self.node.directory, "DIR")) if isinstance(value, str) else value

    def masked(self, name, value):
        if name == "SubscriptionId":
            return value != 0
        if isinstance(value, int):
            return min(value, 1) if name == "SessionId" else min(value, 0)
        if name == "TopicId":
            return next((ref for ref, known in self.values.items() if known == value), any(value))
        return value and any(value)


class Pair:
    def __init__(self, settings=dict):
        """settings() gives further settings for one of the nodes."""
        self.sides = [Side(1, settings()), Side(SHARDS, settings())]
        self.slots = itertools.cycle(range(SHARDS))  # Connections are dealt to the shards in turn.
        self.differences = []
        self.compared = 0

    def __enter__(self):
        with contextlib.ExitStack() as stack:
            for side in self.sides:
                stack.enter_context(side.node)
                for key in itertools.product(side.ports, USERS, range(SHARDS)):
                    side.link(key)
            self.stack = stack.pop_all()
        return self

    def __exit__(self, *unused):
        self.stack.close()

    def define(self, name, values):
        """Give Ref(name) a value for each node."""
        for side, value in zip(self.sides, values, strict=True):
            side.values[name] = value

    def exchange(self, key, api, version, request):
        try:
            for side in self.sides:
                side.send(key, api, version, request)
            return [side.receive(key) for side in self.sides]
        except (OSError, EOFError) as error:
            raise AssertionError(f"{error!r} at {api} v{version} {request}\n" + "\n".join(side.node.said() for side in self.sides)) from None

    def compare(self, api, version, request, user="admin", listener="broker", slot=None):
        """Both responses. A difference is added to self.differences."""
        responses = self.exchange((listener, user, next(self.slots) if slot is None else slot), api, version, request)
        one, eight = (side.comparable(api, "", response) for side, response in zip(self.sides, responses, strict=True))
        self.compared += 1
        if one != eight:
            shown = json.dumps(request, default=lambda value: getattr(value, "name", None) or value.hex()[:8])
            self.differences.append(f"{api} v{version} as {user}: {difference(one, eight)}\n    request: {shown[:900]}")
        return responses

    def until(self, api, version, request, done=lambda response: errors_of(response) <= {0}, user="admin", slot=0):
        """Repeat a request on each node until it succeeds. Both responses, which are not compared."""
        responses, key, limit = [], ("broker", user, slot), time.monotonic() + 60
        for side in self.sides:
            while True:
                side.send(key, api, version, request)
                response = side.receive(key)
                assert response != "closed" and time.monotonic() < limit, f"{api} {request}: {response}\n{side.node.said()}"
                if done(response):
                    break
                time.sleep(0.005)
            responses.append(response)
        return responses

    def assert_equal(self):
        found, self.differences = self.differences, []
        assert not found, f"{len(found)} responses differ\n" + "\n".join(found[:5])

    def stop(self):
        """A sanitizer's report, leaks included, changes the exit status."""
        for side in self.sides:
            for link in side.links.values():
                link.close()
            assert side.node.stop(120) == 0, side.node.said()
