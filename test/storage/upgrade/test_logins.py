"""Sessions of the web console, its choice of a listener, and SCRAM credentials."""
import time

import kmsg
import preload
import pytest
import sasl
from dohle import ROOT, free_port
from fixture import PASSWORD, SecuredCluster
from fixture_files import cluster_of, extract, is_since, named
from login_fixture import SETTINGS
from logins import at, status_at, wait_for_consoles


def set_clock(node, wall_s):
    """A session lasts only for hours."""
    link = node.directory.with_suffix(".clock")
    link.symlink_to(str(wall_s - int(time.time())))
    node.environment.update(preload.environment(ROOT / "test/cluster/health/clock_jump.c"), CLOCK_JUMP=str(link))


def add_preferred_listener(node):
    """A console that remembers no listener would choose this one, which knows no user."""
    node.settings |= {"listeners": f"CLIENT://{node.address},OTHER://127.0.0.1:{free_port()},CONTROLLER://{node.controller_address}",
                      "listener.security.protocol.map": SETTINGS["listener.security.protocol.map"] + ",OTHER:SASL_PLAINTEXT",
                      "listener.name.other.sasl.enabled.mechanisms": "PLAIN",
                      "listener.name.other.plain.sasl.jaas.config": sasl.jaas("PLAIN", user_nobody=PASSWORD)}


@pytest.mark.parametrize("name", named("logins"))
def test_logins(name, tmp_path):
    served = extract(name, tmp_path)
    with cluster_of(tmp_path / "node", settings=SETTINGS, kind=SecuredCluster) as cluster:
        node = cluster[1]
        set_clock(node, served["time"] + 60)
        if is_since(name, "0.6.0"):
            assert (node.directory / "dohle-console-listener").read_text() == "CLIENT"
            add_preferred_listener(node)
        wait_for_consoles(cluster.start().nodes)
        assert served["sessions"].keys() == {"bob", "guest"}
        for user, token in served["sessions"].items():
            assert status_at(node, token) == 200
            assert at(node, token).call("status")["user"] == user
        assert status_at(node, served["ended"]) == 401
        if is_since(name, "0.7.0"):  # It has imported this user from ZooKeeper.
            with kmsg.Connection(node.port) as connection:
                assert sasl.scram(connection, "alice", "secret", bits=512)["ErrorCode"] == 0
