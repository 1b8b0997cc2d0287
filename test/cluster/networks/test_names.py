"""DNS outages, changed addresses and names with a dead address."""
import subprocess

import pytest
from dohle import DEADLINE_SECONDS, DOHLE, until
from namespaces import CLIENTS, DEAD_IPV6, address, name
from nodes import TIMEOUTS_ONLY, Cluster
from replicated import TWO_COPIES, write

# A node that waited for these timeouts would fail the case.
NO_TIMEOUTS = {"socket.connection.setup.timeout.ms": 900000, "socket.connection.setup.timeout.max.ms": 900000}


def command(network, node, *arguments):
    return [*network.enter(CLIENTS), DOHLE, *arguments, "-b", f"{name(node.id)}:{node.port}"]


def begin_outage(network, kind):
    if kind == "hanging":
        network.hang_lookups()
    network.publish({})


@pytest.mark.parametrize("outage", ["failing", "hanging"])
def test_replication_and_failover_need_no_dns(network, outage):
    with Cluster(combined=["dohle"] * 3, network=network, settings=TWO_COPIES) as cluster:
        network.name_nodes(cluster)
        cluster.start()
        first = cluster.active_controller()
        second, third = (node for node in cluster.nodes if node is not first)
        assignment = [[first.id, second.id, third.id]] * 4
        cluster.create_topic("old", assignment=assignment[:1])
        write(first, "old")
        begin_outage(network, outage)
        cluster.create_topic("new", assignment=assignment)
        write(first, "new", range(4))
        write(first, "old")
        assert first.stop() == 0
        write(second, "new", range(4))  # Nobody has fetched from this broker before.
        assert cluster.active_controller() is not first


def test_a_changed_address_is_learned(network):
    with Cluster(combined=["dohle"], brokers=["dohle"], network=network, settings=TWO_COPIES | NO_TIMEOUTS) as cluster:
        network.name_nodes(cluster)
        cluster[1].settings |= TIMEOUTS_ONLY  # Otherwise it may report broker 2 as unreachable, and become the leader.
        cluster.start()
        cluster[2].stop()
        network.ip(2, f"address add {address(12)}/24 dev eth0")
        network.firewall(2, f"ip daddr {address(2)} tcp dport {cluster[2].port} drop")
        cluster[2].host = address(12)
        cluster[2].start()
        cluster.create_topic("t", assignment=[[2, 1]])
        until(lambda: network.configure(1, ["ss", "-Htn", "state", "syn-sent"]), "an attempt to connect to the old address")
        network.publish({node.id: [node.host] for node in cluster.nodes})
        write(cluster[2], "t")


def test_nodes_and_commands_pass_over_a_dead_ipv6_address(network):
    with Cluster(combined=["dohle"] * 3, network=network, settings=TWO_COPIES | NO_TIMEOUTS) as cluster:
        network.name_nodes(cluster)
        for host in (1, 2, 3, CLIENTS):
            network.add_ipv6(host)
        network.publish({node.id: [DEAD_IPV6, node.host] for node in cluster.nodes})
        assert subprocess.check_output([*network.enter(1), "getent", "ahosts", name(2)], text=True).startswith(DEAD_IPV6)
        cluster.start().create_topic("t", assignment=[[1, 2, 3]])
        write(cluster[1], "t")

        def run(*arguments, data=""):
            return subprocess.check_output(command(network, cluster[2], *arguments), input=data, text=True, timeout=DEADLINE_SECONDS)

        patient = ("-X", "socket.connection.setup.timeout.ms=900000")
        run("topic", "create", "lines", "--partitions", "3")
        cluster.settle()
        run("produce", "lines", *patient, data="hello\n")
        assert run("consume", "lines", "--count", "1", *patient) == "hello\n"
        report = subprocess.check_output([*network.enter(CLIENTS), DOHLE, "doctor", f"{name(2)}:{cluster[2].port}"], text=True, timeout=DEADLINE_SECONDS)
        for node in cluster.nodes:
            assert f"[{DEAD_IPV6}]:{node.port}: no response within 250 ms" in report


@pytest.mark.parametrize("outage", ["failing", "hanging"])
def test_a_command_reconnects_without_dns(network, outage, tmp_path):
    output = tmp_path / "output"
    with Cluster(combined=["dohle"], network=network) as cluster, output.open("w") as file:
        node = cluster[1]
        node.settings["advertised.listeners"] = f"PLAINTEXT://{name(1)}:{node.port}"
        network.publish({1: [node.host]})
        cluster.start().create_topic("t", replicas=1)
        with subprocess.Popen(command(network, node, "consume", "t", "--follow", "-X", "broker.address.ttl=0"), stdout=file) as consumer:
            try:
                write(node, "t")
                first = until(output.read_bytes, "the first record")
                begin_outage(network, outage)
                node.stop()
                node.start()
                write(node, "t")
                until(lambda: output.read_bytes() == 2 * first, "the second record")
            finally:
                consumer.kill()
