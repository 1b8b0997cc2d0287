"""A node with dohle.memory.max, whose metadata has large records."""
import itertools
from pathlib import Path

import pytest
from config_client import GROUP, TOPIC, alter
from nodes import Cluster, wait_for
from topic_calls import errors_of

REQUEST_TIMED_OUT = 7
pytestmark = pytest.mark.logs_errors("metadata changes are rejected with REQUEST_TIMED_OUT")


def add_users(count, salt_bytes):
    """They are imported, because only such a credential can have a large salt."""
    credential = {"Mechanism": 1, "Iterations": -1, "Salt": bytes(salt_bytes), "_tags": {10088: (4096).to_bytes(4, "big") + bytes(64)}}
    return lambda n: ("AlterUserScramCredentials", 0, {"Upsertions": [{"Name": f"{n}-{i}", **credential} for i in range(count)]})


def add_group_configs(count, name_bytes):
    resource = {"ResourceType": GROUP, "Configs": [{"Name": "share.auto.offset.reset", "Value": "earliest"}]}
    return lambda n: ("IncrementalAlterConfigs", 1, {"Resources": [{"ResourceName": f"{n}-{i}".ljust(name_bytes), **resource} for i in range(count)]})


def fill(node, change):
    """Sends change(0), change(1) and so on, until the controller refuses one. Returns how many it has accepted."""
    for n in itertools.count():
        if errors := errors_of(node.request(*change(n))):
            assert n > 0 and errors == {REQUEST_TIMED_OUT}
            return n
        node.settle()


def restart(node):
    node.kill()
    node.start()


@pytest.mark.parametrize("change", [add_users(1, 7 << 20), add_group_configs(200, 32000), add_group_configs(4000, 10)],
                         ids=["large user", "large groups", "many groups"])
def test_the_controller_accepts_only_what_all_shards_can_apply(change):
    with Cluster(combined=["dohle"], settings={"dohle.memory.max": 200 << 20, "dohle.shards": 8}) as cluster:
        node = cluster.start()[1]
        fill(node, change)
        restart(node)
        assert "to apply metadata" not in node.log.read_text()


def test_a_large_topic_can_be_throttled_to_move_it_off_a_full_node():
    with Cluster(combined=["dohle"], settings={"dohle.memory.max": 96 << 20, "dohle.shards": 2}) as cluster:
        node = cluster.start()[1]
        cluster.create_topic("t", partitions=1000, replicas=1)
        fill(node, add_users(100, 2048))
        with node.connect() as connection:  # These use up what the last refused request has left.
            small = add_users(1, 500)
            while not errors_of(connection.ask(*small(f"small-{connection.sent}"))):
                pass
        replicas = ",".join(f"{partition}:{broker}" for partition in range(1000) for broker in (1001, 1002, 1003))
        alter(node, TOPIC, "t", {"leader.replication.throttled.replicas": replicas, "follower.replication.throttled.replicas": replicas})


def test_a_snapshot_needs_no_room_beside_the_images():
    settings = {"dohle.memory.max": 96 << 20, "dohle.shards": 1, "metadata.log.max.snapshot.interval.ms": 100}
    with Cluster(combined=["dohle"], settings=settings) as cluster:
        node = cluster.start()[1]
        size_bytes = fill(node, add_users(100, 2048)) * 100 * 2048
        snapshots = node.directory / "__cluster_metadata-0"
        wait_for("a snapshot", lambda: any(path.stat().st_size > size_bytes * 3 // 4 for path in snapshots.glob("*.checkpoint")))
        restart(node)


def create_topics(prefix, count):
    return lambda n: ("CreateTopics", 4, {"timeoutMs": 60000, "Topics": [
        {"Name": f"{prefix}-{n}-{i}", "NumPartitions": 1, "ReplicationFactor": 1} for i in range(count)]})


def repeat(node, api, version, values):
    """Sends a request 1,000 times. Returns the errors, and the CPU time that the first shard took."""
    def cpu_ns():
        return int(Path(f"/proc/{node.process.pid}/schedstat").read_text().split()[0])

    with node.connect() as connection:
        before = cpu_ns()
        for _ in range(1000):
            connection.send(api, version, values)
        errors = {error for _ in range(1000) for error in errors_of(connection.receive())}
        return errors, cpu_ns() - before


def test_a_refusal_makes_no_pass_over_all_topics():
    """A Metadata request asks the controller once for each missing topic, so such passes would stall the shard."""
    with Cluster(combined=["dohle"], settings={"dohle.memory.max": 96 << 20, "dohle.shards": 1}) as cluster:
        node = cluster.start()[1]
        fill(node, create_topics("t", 500))
        for n in itertools.count():  # Fewer than 500 topics still fit.
            api, version, values = create_topics("last", 1)(n)
            if errors_of(node.request(api, version, values)):
                break
        _, validated_ns = repeat(node, api, version, values | {"validateOnly": True})
        errors, refused_ns = repeat(node, api, version, values)
        assert errors == {REQUEST_TIMED_OUT} and refused_ns < 10 * validated_ns
