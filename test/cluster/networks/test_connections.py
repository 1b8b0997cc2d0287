"""Firewalls, load balancers and IPv6."""
import re
import socket
import subprocess
import time

import pytest
import topic_client
from certificates import Authority
from dohle import DEADLINE_SECONDS, DOHLE, ROOT, free_port, until
from ipv6 import has_ipv6
from namespaces import CLIENTS, address
from nodes import TIMEOUTS_ONLY, Cluster, wait_for
from replicated import LONG_POLLS, TWO_COPIES, check_leader_learns_of_a_topic_after_its_follower, check_new_partitions_close_no_connection, write

PROXY_HEADERS = {
    "v1": b"PROXY TCP4 192.0.2.1 192.0.2.2 50000 9092\r\n",
    "v2": b"\r\n\r\n\0\r\nQUIT\n\x21\x11\x00\x0c" + bytes([192, 0, 2, 1, 192, 0, 2, 2, 195, 80, 35, 132]),
}


def test_new_partitions_close_no_connection(network):
    with Cluster(combined=["dohle"], brokers=["dohle"], network=network, settings=LONG_POLLS) as cluster:
        check_new_partitions_close_no_connection(cluster.start())
        check_leader_learns_of_a_topic_after_its_follower(cluster)


@pytest.mark.parametrize("verdict", ["drop", "reject with tcp reset"])
def test_replication_needs_no_new_connection(network, verdict):
    with Cluster(combined=["dohle"], brokers=["dohle"], network=network, settings=TWO_COPIES | {"dohle.shards": 1}) as cluster:
        cluster[1].settings |= TIMEOUTS_ONLY  # Otherwise it may report broker 2 as unreachable, and become the leader.
        cluster.start().create_topic("old", assignment=[[2, 1]])
        write(cluster[2], "old")
        network.firewall(2, f"ip saddr {address(1)} tcp flags == syn {verdict}")
        for topic in "ab":
            cluster.create_topic(topic, assignment=[[2, 1]])
            write(cluster[2], topic)
        write(cluster[2], "old")


def test_idle_connections_outlast_a_firewall(network):
    flow = "ip saddr . tcp sport . tcp dport"
    with Cluster(combined=["dohle"], brokers=["dohle"], network=network) as cluster:
        for host in (1, 2):
            network.sysctl(host, "net.ipv4.tcp_keepalive_time", 1)
            network.sysctl(host, "net.ipv4.tcp_keepalive_intvl", 1)
            network.firewall(host, f"tcp flags & syn == syn update @known {{ {flow} }} accept", f"{flow} @known update @known {{ {flow} }} accept",
                             "meta l4proto tcp drop", sets=f"set known {{ typeof {flow}; flags dynamic,timeout; timeout 4s; }}")
        with cluster.start()[2].connect() as client:
            topic_client.create(client, "first")
            to_controller = set(network.connections(2, "dst", cluster[1].controller_address))
            time.sleep(5)  # Longer than the firewall remembers a silent connection.
            topic_client.create(client, "second")
            assert set(network.connections(2, "dst", cluster[1].controller_address)) >= to_controller


def wait_for_keepalive(network, host, count, *conditions):
    """A busy connection shows another timer for a moment."""
    def timers():
        return list(network.connections(host, *conditions).values())

    until(lambda: len(timers()) >= count and all(re.search(r"keepalive,([12]min|[\d.]+(sec|ms))", timer) for timer in timers()), timers)


def test_every_socket_has_keepalive_within_two_minutes(network):
    settings = {"dohle.http.listener": "0.0.0.0:9644", "dohle.registry.listener": "0.0.0.0:8081"}
    with Cluster(combined=["dohle"], brokers=["dohle"], network=network, settings=settings) as cluster:
        for host in (1, 2, CLIENTS):
            network.sysctl(host, "net.ipv4.tcp_keepalive_time", 7200)
        cluster.start().create_topic("t", assignment=[[1, 2]])
        wait_for_keepalive(network, 2, 3)
        for port in (9644, 8081, cluster[1].port):
            with socket.create_connection((address(1), port)):
                wait_for_keepalive(network, 1, 1, "sport", f"{port}")
        # The command keeps its connections while it waits for a schema registry that never responds.
        with socket.create_server((address(CLIENTS), 8081)):
            produce = ["produce", "--schema-registry", f"http://{address(CLIENTS)}:8081"]
            for arguments, port, count in ((["consume", "--follow"], cluster[1].port, 2), (produce, 8081, 1)):
                with subprocess.Popen([DOHLE, *arguments, "t", "-b", cluster[1].address], stdin=subprocess.PIPE) as command:
                    try:
                        wait_for_keepalive(network, CLIENTS, count, "dport", f"{port}")
                    finally:
                        command.kill()


def status_line(host, port, path):
    with socket.create_connection((host, port), DEADLINE_SECONDS) as probe, probe.makefile() as response:
        probe.sendall(f"GET {path} HTTP/1.0\r\n\r\n".encode())
        return response.readline()


@pytest.mark.parametrize(("setting", "hosts"), [("bindv6only", ["::1", "127.0.0.1"]), ("conf.all.disable_ipv6", ["127.0.0.1"])])
def test_the_charts_http_listeners_serve_both_families(network, setting, hosts):
    if not has_ipv6():
        pytest.skip("this machine has no IPv6")
    network.sysctl(CLIENTS, f"net.ipv6.{setting}", 1)
    template = (ROOT / "packaging/helm/dohle/templates/_files.tpl").read_text()
    (http,) = re.findall(r'"dohle.http.listener" "(.*)"', template)
    (registry,) = re.findall(r"KAFKA_DOHLE_REGISTRY_LISTENER='(.*)'", template)
    with Cluster(combined=["dohle"], settings={"dohle.http.listener": http, "dohle.registry.listener": registry}) as cluster:
        cluster.start()
        probes = [(host, port, path) for host in hosts for port, path in ((9644, "/readyz"), (8081, "/subjects"))]
        wait_for("all probes to succeed", lambda: all(" 200 " in status_line(*probe) for probe in probes))


def test_a_cluster_works_with_ipv6_alone(network):
    with Cluster(combined=["dohle"], brokers=["dohle"], network=network, settings=TWO_COPIES) as cluster:
        network.name_nodes(cluster)
        network.add_ipv6(CLIENTS)
        for node in cluster.nodes:
            network.ip(node.id, f"address delete {node.host}/24 dev eth0")
            node.host = network.add_ipv6(node.id)
        network.publish({node.id: [node.host] for node in cluster.nodes})
        cluster.start().create_topic("t", assignment=[[2, 1]])
        write(cluster[2], "t")
        for arguments in (["cluster", "health", "--wait", "60"], ["consume", "t", "--count", "1"]):
            subprocess.check_output([*network.enter(1), DOHLE, *arguments, "-b", f"[{cluster[1].host}]:{cluster[1].port}"], timeout=DEADLINE_SECONDS)


@pytest.mark.parametrize("version", PROXY_HEADERS)
@pytest.mark.parametrize("protocol", ["PLAINTEXT", "SSL"])
def test_a_proxy_header_is_named(version, protocol, tmp_path):
    authority, port = Authority(tmp_path), free_port()
    # With this limit, the first bytes of a v2 header are a permitted size.
    settings = {"socket.request.max.bytes": 2**28, **authority.issue("/CN=broker").keystore(), **authority.truststore(),
                "listener.security.protocol.map": f"PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,OUTSIDE:{protocol}"}
    with Cluster(combined=["dohle"], settings=settings) as cluster:
        node = cluster[1]
        node.settings["listeners"] = f"PLAINTEXT://{node.address},CONTROLLER://{node.controller_address},OUTSIDE://{node.host}:{port}"
        cluster.start()
        with socket.create_connection((node.host, port), DEADLINE_SECONDS) as connection:
            connection.sendall(PROXY_HEADERS[version])
            assert connection.recv(1) == b""
        until(lambda: re.search(f"on OUTSIDE.* PROXY protocol {version} header", node.output()), "the log line")


@pytest.mark.parametrize("setting", ["dohle.http.listener", "dohle.registry.listener", "dohle.console.https.listener"])
def test_http_listeners_name_a_proxy_header(setting, tmp_path):
    port = free_port()
    settings = {setting: f"127.0.0.1:{port}", "dohle.console.https.pem.location": Authority(tmp_path).issue("/CN=broker").pem}
    with Cluster(combined=["dohle"], settings=settings) as cluster:
        node = cluster.start()[1]

        def is_named(version):
            with socket.create_connection((node.host, port), DEADLINE_SECONDS) as connection:
                connection.sendall(PROXY_HEADERS[version] + b"GET /healthz HTTP/1.0\r\n\r\n")
            return f"PROXY protocol {version} header" in node.output()

        wait_for("a line about a v1 header", lambda: is_named("v1"))
        wait_for("a line about a v2 header", lambda: is_named("v2"))
