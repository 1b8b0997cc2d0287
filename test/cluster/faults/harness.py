"""Injects random faults into a cluster under load. README.md describes the faults and the checks."""
import random
import time
from collections import Counter

from disks import FAST_DETECTION, Disks
from dohle import SEED
from network import CLIENTS, Network
from nodes import FAST_FAILOVER, Cluster, wait_for
from workload import TOPIC, Workload, prepare

D, K = "dohle", "kafka"
LAYOUTS = {
    "kafka-only": {"combined": [K, K, K]},
    "kafka-controllers": {"controllers": [K, K, K], "brokers": [D, D, D]},
    "dohle-controller": {"controllers": [D], "brokers": [D, D, D]},
    "mixed-brokers": {"controllers": [D], "brokers": [D, D, K]},
    "dohle-voters": {"combined": [D, D, D], "dynamic": True},
    "one-kafka-voter": {"combined": [D, D, K], "dynamic": True},
    "two-kafka-voters": {"controllers": [D, K, K], "brokers": [D, D, D]},
}
# A disk that relapses often is held back for 64 times the recovery time.
SETTINGS = {**FAST_FAILOVER, **FAST_DETECTION, "dohle.disk.recovery.ms": 30,
            "replica.socket.timeout.ms": 3000, "replica.fetch.backoff.ms": 200, "request.timeout.ms": 5000,
            "socket.connection.setup.timeout.ms": 2000, "socket.connection.setup.timeout.max.ms": 2000,
            "group.consumer.heartbeat.interval.ms": 1000,
            "group.consumer.min.heartbeat.interval.ms": 1000}


# Each fault lasts until its generator resumes.
def kill(cluster, node):
    node.kill()
    yield
    node.start()


def restart(cluster, node):
    status = node.stop()
    assert status == (0 if node.kind == D else 143), f"node {node.id} stopped with status {status}"
    yield
    node.start()


def kill_two(cluster, node):
    victims = [node, cluster.nodes[cluster.nodes.index(node) - 1]]
    cluster.kill(victims)
    yield
    for victim in victims:
        victim.launch()
    for victim in victims:
        victim.wait_ready()


def wipe(cluster, node):
    node.kill()
    node.wipe()
    yield
    node.start()


def pause(cluster, node):
    node.pause()
    yield
    node.resume()


def isolate(cluster, node):
    """Clients still reach the node."""
    peers = [peer.id for peer in cluster.nodes if peer is not node]
    cluster.network.drop(node.id, peers)
    for peer in peers:
        cluster.network.drop(peer, [node.id])
    yield
    cluster.network.heal()


def block_inbound(cluster, node):
    """The node's own connections work, but no other node reaches its listeners."""
    cluster.network.drop(node.id, [peer.id for peer in cluster.nodes if peer is not node], [node.port, node.controller_port])
    yield
    cluster.network.heal()


def block_clients(cluster, node):
    """TCP delivers the requests late, after the clients have sent them again."""
    cluster.network.drop(node.id, [CLIENTS])
    yield
    cluster.network.heal()


def full_disk(cluster, node):
    cluster.disks[node].fill()
    yield
    cluster.disks[node].heal()


def hung_disk(cluster, node):
    cluster.disks[node].hang()
    yield
    cluster.disks[node].heal()


def slow_disk(cluster, node):
    cluster.disks[node].slow()
    yield
    cluster.disks[node].heal()


DISK_FAULTS = [full_disk, hung_disk, slow_disk]


def has_stepped_aside(cluster, node):
    """A dedicated controller notices its disk only when it writes, so it is given a change."""
    healthy = next(broker for broker in cluster.brokers if broker is not node)
    if node.is_controller and cluster.active_controller() is node:
        configs = [{"Name": "retention.ms", "ConfigOperation": 0, "Value": str(time.time_ns() // 1000)}]
        healthy.request("IncrementalAlterConfigs", 1, {"Resources": [{"ResourceType": 2, "ResourceName": TOPIC, "Configs": configs}]})
        return False
    return not any(node.id in partition["IsrNodes"] for partition in cluster.partitions(TOPIC, healthy))


def schedule(cluster, count, rng, only_disks):
    """Yields faults and their nodes. Every kind occurs before any is repeated."""
    brokers_only = [node for node in cluster.brokers if not node.is_controller]
    # Nobody can take over from the only controller.
    replaceable = [node for node in cluster.nodes if node.kind == D and [node] != cluster.controllers]
    kinds, deck = DISK_FAULTS * bool(replaceable), []
    if not only_disks:
        kinds += [kill, restart, kill_two, pause, isolate, block_inbound, block_clients] + [wipe] * bool(brokers_only)
    assert kinds, "disk faults need a layout with Dohle nodes"
    for _ in range(count):
        deck = deck or rng.sample(kinds, len(kinds))
        fault = deck.pop()
        candidates = {wipe: brokers_only, block_clients: cluster.brokers}.get(fault) or [*cluster.nodes, cluster.active_controller()]
        yield fault, rng.choice([node for node in candidates if node in replaceable or fault not in DISK_FAULTS])


def endure(load, fault, node, rng):
    """Returns when the fault is over. Most disks stay sick until the clients make progress without them."""
    seconds = rng.choice((rng.uniform(0, 1), rng.uniform(3, 5)))  # Below or above the session timeout.
    lasts = fault in DISK_FAULTS and rng.random() < 0.8
    print(f"{fault.__name__} {node.kind} node {node.id} {'until progress resumes' if lasts else f'for {seconds:.1f} s'}", flush=True)
    for _ in fault(load.cluster, node):
        if lasts:
            wait_for(f"node {node.id} to step aside", lambda: has_stepped_aside(load.cluster, node))
            load.wait_for_progress()
        else:
            time.sleep(seconds)


def run(layout, count, only_disks):
    prepare()
    rng, controllers = random.Random(f"{SEED} {layout}"), Counter()
    with Cluster(**LAYOUTS[layout], settings=SETTINGS, network=Network()) as cluster, \
            Disks(cluster, 256, [node for node in cluster.nodes if node.kind == D]) as cluster.disks, Workload(cluster.start()) as load:
        features = cluster.request("ApiVersions", 3, {"ClientSoftwareName": "test", "ClientSoftwareVersion": "1"})["FinalizedFeatures"]
        assert {feature["Name"]: feature["MaxVersionLevel"] for feature in features}["transaction.version"] == 2
        load.wait_for_progress(consumers=True)
        for number, (fault, node) in enumerate(schedule(cluster, count, rng, only_disks), 1):
            controllers[cluster.active_controller().kind] += 1
            print(f"{time.strftime('%T')} {layout} {number}: ", end="")
            endure(load, fault, node, rng)
            load.wait_for_progress()
            cluster.wait_in_sync()
            assert all(node.running for node in cluster.nodes), "a node exited"
            load.send_stale_end_txn()
            if rng.random() < 0.5:
                cluster.elect_preferred_leaders()
        print(f"{layout}: {count} faults, no anomaly: {load.verify()}, {load.stale_requests} stale EndTxn, active controller {dict(controllers)}")
        assert load.stale_requests > 0


def scenario(layout, count, only_disks=False):
    """A test function for Suite.run."""
    def test():
        run(layout, count, only_disks)
    test.__name__ = f"{layout}, {count} faults"
    return test
