"""A node starts with stored listener configs that it would refuse today, and the command that it names repairs them.

A controller does not check a broker's SASL and TLS configs, so the tests store them there, as an earlier release would have."""
import contextlib
import json

import kmsg
import problems
import pytest
import sasl
from dohle import check_dohle, free_port
from config_client import BROKER, try_alter
from nodes import Cluster, wait_for
from services import Key, claims, verification

pytestmark = pytest.mark.logs_errors("logins are closed|listener ADDED|is a dynamic config")
JAAS = "listener.name.{}.oauthbearer.sasl.jaas.config"
UNSUPPORTED_SASL_MECHANISM = 33


@contextlib.contextmanager
def restarted_with(configs):
    """Yields the node, the ports of its listeners ONE (only OAUTHBEARER) and TWO (also PLAIN), and a valid token."""
    with Cluster(controllers=["dohle"], brokers=["dohle"], settings={"dohle.shards": 2}) as cluster:
        node, ports, key = cluster[1], (free_port(), free_port()), Key(cluster.directory / "key")
        (cluster.directory / "keys").write_text(json.dumps({"keys": [key.jwk]}))
        node.settings |= {
            **verification(f"file:{cluster.directory}/keys"), "inter.broker.listener.name": "PLAINTEXT",
            "listeners": f"PLAINTEXT://{node.address},ONE://127.0.0.1:{ports[0]},TWO://127.0.0.1:{ports[1]}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,ONE:SASL_PLAINTEXT,TWO:SASL_PLAINTEXT,ADDED:SSL",
            "sasl.enabled.mechanisms": "OAUTHBEARER", "listener.name.two.sasl.enabled.mechanisms": "OAUTHBEARER,PLAIN",
            "listener.name.two.plain.sasl.jaas.config": sasl.jaas("PLAIN", user_alice="secret")}
        cluster.start()
        assert node.stop() == 0
        values = [{"Name": name, "Value": value.replace("LISTENERS", node.settings["listeners"])} for name, value in configs.items()]
        request = {"Resources": [{"ResourceType": BROKER, "ResourceName": "1", "Configs": values}]}
        (result,) = cluster.controllers[0].request("IncrementalAlterConfigs", 1, request, controller=True)["Responses"]
        assert result["ErrorCode"] == 0, result
        node.start()
        yield node, ports, key.sign(claims(email="alice@example.com"))


def accepts(port, token):
    with kmsg.Connection(port, 120) as connection:
        if sasl.handshake(connection, "OAUTHBEARER") == UNSUPPORTED_SASL_MECHANISM:
            return False
        response = sasl.send(connection, f"n,,\1auth=Bearer {token}\1\1")
        assert (response["ErrorCode"], response["AuthBytes"]) == (0, b"")
        return True


def test_only_the_affected_mechanisms_are_closed_until_each_is_repaired():
    configs = {JAAS.format("one"): sasl.jaas("OAUTHBEARER", **{"oauth.username.claim": "email"}),
               JAAS.format("two"): sasl.jaas("OAUTHBEARER", **{"oauth.custom.claim.check": "@.admin"})}
    with restarted_with(configs) as (node, ports, token):
        with kmsg.Connection(ports[1], 120) as connection:
            assert sasl.plain(connection, "alice", "secret")["ErrorCode"] == 0
        for port, (name, value) in zip(ports, configs.items(), strict=True):
            problems.await_present("logins-closed", "-b", node.address)
            assert not accepts(port, token) and f"`dohle cluster set --broker 1 --unset {name}`" in node.log.read_text()
            assert try_alter(node, BROKER, "1", {name: value}) != 0
            problems.end("logins-closed", "-b", node.address, ID=1, NAME=name)
            wait_for("the logins", lambda port=port: accepts(port, token))
        problems.await_ended("logins-closed", "-b", node.address)


@pytest.mark.parametrize(("name", "value"), [(JAAS.format("one"), "malformed"), ("listener.name.one.sasl.enabled.mechanisms", "NTLM")])
def test_a_node_can_ignore_the_config_until_it_is_deleted(name, value):
    with restarted_with({name: value}) as (node, ports, token):
        assert [accepts(port, token) for port in ports] == [False, True] and f"--unset {name}`" in node.log.read_text()
        assert node.stop() == 0
        node.settings["dohle.ignored.listener.configs"] = name
        node.start()
        assert accepts(ports[0], token)
        problems.end("logins-closed", "-b", node.address, ID=1, NAME=name)


def test_an_added_listener_with_unusable_tls_configs_does_not_stop_the_start():
    address = f"127.0.0.1:{free_port()}"
    configs = {"listeners": f"LISTENERS,ADDED://{address}", "listener.name.added.ssl.keystore.location": "absent"}
    with restarted_with(configs) as (node, ports, token):
        assert accepts(ports[0], token) and "`dohle cluster set --broker 1 --unset listeners`" in node.log.read_text()
        check_dohle("cluster", "set", "--broker", 1, "--unset", "listeners", "-b", node.address)
        wait_for("the listener to close", lambda: f"listener ADDED on {address} is closed" in node.log.read_text())
