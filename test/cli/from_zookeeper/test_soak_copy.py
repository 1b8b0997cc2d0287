"""The releases in between at which a source shows more, and one that is too old."""
import old_client as client
import pytest
from dohle import Node, until
from old_copies import *  # noqa: F403
from old_copies import check_copy
from old_kafka import OldKafka
from support import dohle, mirror, new_archive, running


@pytest.fixture(scope="module", params=["2.4.1", "2.6.3", "2.7.2", "2.8.2"])
def version(request):
    return request.param


def test_a_running_mirror_outlasts_a_restart_of_the_source(kafka, node):
    """A broker that has just started lists no topics for a moment, which must not be taken for their recreation."""
    with running("mirror", "run", "--from", kafka.address, "-b", node.address, "--skip", "users", "--interval", 1) as process:
        assert any(line.startswith("mirrored:") for line in process.stdout)
        kafka.brokers[0].stop()
        kafka.brokers[0].launch()
        kafka.wait_ready()
        client.commit(kafka, "billing", "orders", 3)
        until(lambda: client.group_offsets(node)["billing", "orders", 0][0] == 3, "the new offset")
    mirror("promote", kafka, node, "--yes")
    check_copy(kafka, node)


def test_a_source_before_2_0_is_refused(tmp_path):
    with OldKafka("1.1.1", tmp_path) as kafka, Node() as node:
        kafka.start()
        for output in (mirror("run", kafka, node, status=1), dohle("backup", "create", new_archive(), "-b", kafka.address, status=1)):
            assert "a release before Kafka 2.0" in output
