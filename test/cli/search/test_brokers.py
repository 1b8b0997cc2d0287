"""The reader finds the broker that has the records, and obeys it."""
import subprocess

import batches
from dohle import DEADLINE_SECONDS, DOHLE, Node, check_dohle, until
from nodes import Cluster
from topic_client import create, produce_errors

SETTINGS = {"replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector", "dohle.request.log": "all", "log.retention.ms": -1}


def test_a_read_uses_its_rack_and_follows_a_new_leader():
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 2, settings=SETTINGS) as cluster:
        first, second = cluster.brokers
        for node in cluster.brokers:
            node.settings["broker.rack"] = f"rack-{node.id}"
        cluster.start().create_topic("t", assignment=[[first.id, second.id]])
        assert produce_errors(first, "t", batches.batch(values=[b"tea 1", b"milk"])) == [0]

        def has_read_from_the_follower():
            assert check_dohle("consume", "t", "-b", first.address, "--timeout", DEADLINE_SECONDS, "-X", f"client.rack=rack-{second.id}", "-X", "client.id=nearby").stdout == "tea 1\nmilk\n"
            return any("Fetch" in line and "nearby" in line for line in second.output(10**8).splitlines())
        until(has_read_from_the_follower)

        with subprocess.Popen([DOHLE, "consume", "t", "-b", first.address, "--grep", "tea", "--count", "2", "--wait", f"{DEADLINE_SECONDS}s"], stdout=subprocess.PIPE, text=True) as consumer:
            assert consumer.stdout.readline() == "tea 1\n"
            assert first.stop() == 0
            until(lambda: produce_errors(second, "t", batches.batch(values=[b"tea 2"])) == [0], "the new leader")
            assert (consumer.stdout.read(), consumer.wait()) == ("tea 2\n", 0)


def test_a_throttle_time_is_not_a_timeout_unless_no_batch_can_pass():
    """The quota allows 40 to 60 kB in its window."""
    with Node({"log.retention.ms": -1, "quota.window.num": 5}) as node:
        for topic, sizes in {"slow": (39000, 39000), "stuck": (62000,)}.items():
            create(node, topic)
            for size in sizes:
                assert produce_errors(node, topic, batches.batch(values=[b"." * size])) == [0]
            check_dohle("quota", "set", "--client", topic, "consumer_byte_rate=10000", "-b", node.address)
        options = ("--grep", ".", "--print", "%o", "-b", node.address, "--timeout", 3, "-X", "max.partition.fetch.bytes=1000")
        done = check_dohle("consume", "slow", *options, "-X", "client.id=slow")
        assert done.stdout == "01" and float(done.stderr.partition(" in ")[2].split()[0]) > 3.5, done
        assert "throttles every Fetch" in check_dohle("consume", "stuck", *options, "-X", "client.id=stuck", status=1).stderr
