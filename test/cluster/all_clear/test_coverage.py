"""`dohle repair` and `dohle cluster health` say what they could not check."""
import json
import signal
import subprocess

import holds
import pytest
import sasl
from batches import batch
from dohle import DEADLINE_SECONDS, DOHLE, Node, check_dohle, run_dohle, until
from nodes import Cluster
from tier_stores import mock_store, new_store
from tiering import TIERED, settings
from topic_client import create, produce_errors

COMMANDS = (("repair",), ("cluster", "health"))
PASSWORD = "password-16bytes"
SECURED = {
    "sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN", "inter.broker.listener.name": "CLIENT",
    "listener.security.protocol.map": "CLIENT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
    "listener.name.client.plain.sasl.jaas.config": sasl.jaas("PLAIN", username="admin", password=PASSWORD, user_admin=PASSWORD, user_user=PASSWORD),
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:admin;User:ANONYMOUS"}


class Secured(Cluster):
    protocol = "CLIENT"

    def authenticate(self, connection, _host):
        if connection.socket.getpeername()[1] == self[1].port:
            assert sasl.plain(connection, "admin", PASSWORD)["ErrorCode"] == 0

    def at(self, user):
        path = self.directory / f"{user}.properties"
        path.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username={user}\nsasl.password={PASSWORD}\n")
        return "-b", self[1].address, "-F", path


def not_checked(*words):
    return " ".join(json.loads(run_dohle(*words, "--json").stdout).get("notChecked", []))


def test_hidden_topics_and_denied_permissions():
    with Secured(combined=["dohle"], settings=SECURED) as cluster:
        node = cluster.start()[1]
        admin, user = cluster.at("admin"), cluster.at("user")
        assert "broker 1, which returns CLUSTER_AUTHORIZATION_FAILED" in not_checked("cluster", "health", *user)
        for resource in ("cluster", "topic:orders"):
            check_dohle("acl", "add", "User:user", "describe", resource, *admin)
        cluster.create_topic("orders", replicas=1)
        assert not not_checked("repair", *user) and "ClusterAction" in not_checked("cluster", "health", *user)
        cluster.create_topic("ledger", replicas=1)
        for command in COMMANDS:
            assert "note: not checked: the topics that this user may not describe\n" in check_dohle(*command, *user).stdout
            assert "may not describe" in not_checked(*command, *user) and not not_checked(*command, *admin)

        assert produce_errors(cluster, "ledger", batch(values=[b"x"])) == [0]
        assert node.stop() == 0
        next((node.directory / "ledger-0").glob("*.log")).write_bytes(b"")
        node.start()
        for command in COMMANDS:
            assert "ledger-0" in check_dohle(*command, *admin, status=1).stdout
            output = check_dohle(*command, *user, status=1).stdout
            assert "problems in topics that this user may not describe" in output and "ledger" not in output
        assert check_dohle("repair", "orders", *user).stdout == "nothing needs a repair\n"


def test_a_broker_that_is_down_or_still_opens_a_log():
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 2) as cluster:
        leader, follower = cluster.brokers
        files, at = holds.Files.of(follower), ("-b", leader.address)
        cluster.start().create_topic("t", assignment=[[leader.id, follower.id]])
        assert produce_errors(leader, "t", batch(values=[b"x"])) == [0]
        assert follower.stop() == 0
        for command in COMMANDS:
            assert f"broker {follower.id}, which is not available" in not_checked(*command, *at)
        with files.reads("*/t-0/*") as hold:
            follower.launch()
            hold.wait()
            for command in COMMANDS:
                until(lambda command=command: not_checked(*command, *at) == f"1 log that broker {follower.id} is still opening")
        assert "not checked" not in check_dohle("cluster", "health", "--wait", 60, *at).stdout


def test_a_restart_interrupts_a_scrub():
    with Cluster(combined=["dohle"], settings={"dohle.scrub.max.bytes.per.second": 65536}) as cluster:
        node = cluster[1]
        cluster.start().create_topic("t", replicas=1)
        data = batch(values=[b"x" * 500000])
        for _ in range(40):  # At that rate, the scrub outlasts the test.
            assert produce_errors(node, "t", data) == [0]
        with subprocess.Popen([DOHLE, "repair", "--scrub", "--timeout", str(DEADLINE_SECONDS), "-b", node.address],
                              stdout=subprocess.PIPE, text=True) as scrub:
            try:
                until(lambda: "is scrubbing" in check_dohle("repair", "-b", node.address).stdout)
                scrub.send_signal(signal.SIGSTOP)
                node.kill()
                node.settings = {"dohle.scrub.max.bytes.per.second": 1 << 30}
                node.start()
                scrub.send_signal(signal.SIGCONT)
                assert "was lost during the scrub" in scrub.communicate(timeout=DEADLINE_SECONDS)[0] and scrub.returncode == 1
            finally:
                scrub.kill()
        check_dohle("repair", "--scrub", "-b", node.address)


@pytest.mark.parametrize("dynamic", [False, True], ids=["static", "dynamic"])
def test_data_alone_finds_no_problem_on_a_member(dynamic):
    with Cluster(combined=["dohle"] * 2, controllers=["dohle"], brokers=["dohle"], dynamic=dynamic) as cluster:
        cluster.start().create_topic("t")
        assert cluster.brokers[0].stop() == 0
        for node in cluster.nodes:
            node.kill()
        for node in cluster.nodes:
            assert "not checked: whether the node starts" in check_dohle("repair", "--data", node.directory).stdout
            done = check_dohle("repair", "--node-config", node.config)
            assert done.stdout == "nothing needs a repair\n" and "the records were not checked" in done.stderr


def test_data_alone_finds_no_problem_on_a_tiered_node():
    with new_store(mock_store) as store, Node(settings(store), dirs=1) as node:
        create(node, "t", 1, TIERED)
        assert node.stop() == 0
        assert "not checked: whether the node starts" in check_dohle("repair", "--data", node.dirs[0]).stdout
