"""The commands against Apache Kafka, where they fetch the records."""
import json

import kafka
import lagging
import pytest
from secured import Secured, acl


@pytest.fixture(scope="module")
def cluster():
    if reason := kafka.available():
        pytest.skip(reason)
    with Secured(combined=["kafka"], settings=lagging.SETTINGS) as cluster:
        yield cluster.start()


@pytest.mark.parametrize("scenario", [lagging.stuck_slow_and_idle_consumers, lagging.transactional_consumers, lagging.expired_records,
                                      lagging.a_group_without_a_commit], ids=lambda scenario: scenario.__name__)
def test_kafka(cluster, scenario):
    scenario(cluster)


def test_the_lag_in_seconds_needs_read(cluster):
    done = lagging.watch_without_read(cluster)
    group = json.loads(done.stdout)
    assert (group["totalLag"], group["lagSeconds"]) == (1, None) and 'needs Read on the topic "open"' in done.stderr, done
    cluster.grant(acl("alice", "Read Topic open"))
    assert 100 <= lagging.describe(cluster, "watched", user="alice")["lagSeconds"] < 90000
