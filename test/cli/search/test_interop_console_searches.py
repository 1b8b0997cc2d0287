import kafka
import pytest
from console_searches import check_console
from dohle import SEED
from drawing import SETTINGS, register
from nodes import Cluster
from schema_registry import Registry


def test_the_console_finds_in_kafka_what_a_plain_filter_finds():
    """The console is that of the Kafka broker's controller."""
    if reason := kafka.available():
        pytest.skip(reason)
    with Registry() as registry, Cluster(controllers=["dohle"], brokers=["kafka"], settings=SETTINGS) as cluster:
        register(registry.add)
        cluster[101].settings["dohle.console.schema.registry.url"] = registry.url
        counts = check_console(cluster.start()[1], cluster[101].http, 16, 200, SEED)
    print(dict(counts))
    assert counts["some match"] > 0, counts
