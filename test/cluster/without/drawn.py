"""Drawn clusters and states. A cluster serves several draws, each with its own topics."""
import random

import topic_client
from config_client import BROKER, alter
from dohle import check_dohle
from nodes import Cluster, wait_for
from stopping import SETTINGS, await_absence, by_partition, predict, reassign, running, try_writes

# Combined nodes, dedicated controllers, and brokers.
SHAPES = [(1, 0, 0), (1, 0, 2), (2, 0, 1), (3, 0, 0), (3, 0, 0), (3, 0, 1), (0, 1, 1), (0, 1, 3), (0, 1, 4), (0, 3, 2), (2, 1, 2), (4, 0, 0), (5, 0, 0)]
MIN_ISR = "min.insync.replicas"


def has_majority(cluster, without=None):
    return 2 * len([node for node in running(cluster.controllers) if node is not without]) > len(cluster.controllers)


def halt(rng, node):
    if rng.random() < 0.25:
        node.kill()
    else:
        assert node.stop() == 0


def create_topics(rng, cluster, number):
    """In half of the draws, the topics are as safe as the cluster allows, so that the rest of the state decides."""
    ids, sturdy = [node.id for node in cluster.brokers], rng.random() < 0.5
    alter(cluster, BROKER, "", {MIN_ISR: rng.choice((1, 2) if len(ids) > 2 or not sturdy else (1,))})
    names = [f"t{number}-{letter}" for letter in "abc"[:rng.randint(1, 3)]]
    for name in names:
        factors = [min(3, len(ids)) if sturdy else rng.randint(1, min(4, len(ids)))] * rng.randint(1, 3)
        own = None if sturdy else rng.choice((None, 1, 2, 3))
        cluster.create_topic(name, assignment=[rng.sample(ids, factor) for factor in factors], configs={MIN_ISR: own} if own else {})
    return names


def take_nodes_down(rng, cluster):
    """The cluster keeps its quorum and a broker."""
    for _ in range(rng.choice((0, 1, 1, 2))):
        spare = [node for node in running(cluster.nodes) if has_majority(cluster, node) and running(cluster.brokers) != [node]]
        if spare:
            halt(rng, rng.choice(spare))
            await_absence(cluster)


def start_a_move(rng, cluster):
    """It lasts, because one of its new replicas is on a broker that is down."""
    down = {node.id for node in cluster.brokers if not node.running}
    choices = [p for p in cluster.partitions() if p["LeaderId"] >= 0 and down - set(p["ReplicaNodes"])]
    if not choices or rng.random() < 0.3:
        return
    partition = rng.choice(choices)
    absent = min(down - set(partition["ReplicaNodes"]))
    others = [node.id for node in cluster.brokers if node.id != absent]
    reassign(cluster, partition["Topic"], partition["PartitionIndex"], [*rng.sample(others, rng.randint(0, min(2, len(others)))), absent])
    wait_for("the other new replicas", lambda: all(
        set(p["ReplicaNodes"]) - down <= set(p["IsrNodes"]) for node in running(cluster.brokers) for p in cluster.partitions(None, node)))


def compare(rng, cluster, node):
    """Returns whether the node could be stopped."""
    before = try_writes(cluster)
    held = {(p["Topic"], p["PartitionIndex"]) for p in cluster.partitions() if node.id in p["ReplicaNodes"]}
    obstacles = predict(node.id, "-b", ",".join(broker.address for broker in running(cluster.brokers)))
    general = {obstacle["effect"] for obstacle in obstacles if obstacle["topic"] is None}
    state = (node.id, [other.id for other in running(cluster.nodes)], cluster.partitions(), obstacles)
    if node.running:
        halt(rng, node)
    assert general == {effect for effect, happens in (("quorum-offline", not has_majority(cluster)), ("offline", not running(cluster.brokers)))
                       if happens}, state
    if not has_majority(cluster):
        wait_for("the quorum to have no leader", lambda: not running(cluster.controllers) or cluster.quorum() is None)
    elif running(cluster.brokers):
        await_absence(cluster)
        after = try_writes(cluster)
        assert by_partition(obstacles) == {key: effect for key, effect in after.items() if key in held}, state
        assert all(after.get(key) == before.get(key) for key in (after.keys() | before.keys()) - held), state
    return not obstacles


def recover(cluster, topics):
    stopped = [node for node in cluster.nodes if not node.running]
    for node in stopped:
        node.launch()
    for node in stopped:
        node.wait_ready()
    check_dohle("cluster", "health", "--wait", 100, "-b", cluster.bootstrap)
    for topic in topics:
        topic_client.delete(cluster, topic)


def run_draws(seed, count, shape=None):
    """Returns whether each draw's node could be stopped."""
    rng, results = random.Random(seed), []
    combined, controllers, brokers = (["dohle"] * size for size in shape or rng.choice(SHAPES))
    with Cluster(controllers, brokers, combined, SETTINGS, dynamic=rng.random() < 0.5) as cluster:
        cluster.start()
        for number in range(count):
            topics = create_topics(rng, cluster, number)
            take_nodes_down(rng, cluster)
            start_a_move(rng, cluster)
            results.append(compare(rng, cluster, rng.choice(running(cluster.nodes) * 4 + cluster.nodes)))
            if number < count - 1:
                recover(cluster, topics)
    return results
