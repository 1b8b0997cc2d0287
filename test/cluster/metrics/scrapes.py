"""Reading /metrics, and the requests that move the metrics."""
import re
import time
import urllib.request

from batches import batch
from certificates import Authority
from dohle import free_port
from nodes import wait_for
from topic_client import produce_errors

RECORDS = batch(values=[b"a", b"b", b"c"], first_ms=int(time.time() * 1e3))
ODD_GROUPS = ['q"\\ é', "line\nbreak", "line\rbreak", "é" * 5000 + "a", "é" * 5000 + "b"]


def text_of(node):
    with urllib.request.urlopen(f"http://{node.http}/metrics", timeout=60) as response:
        return response.read().decode()


def scrape(node):
    """Values by series, without the prefix dohle_."""
    lines = [line for line in text_of(node).splitlines() if not line.startswith("#")]
    for line in lines:
        assert re.fullmatch(r'\w+(\{(\w+="([^"\\]|\\.)*",?)+\})? [-+.e\d]+', line), line
    values = {name.removeprefix("dohle_"): float(value) for name, value in (line.rsplit(" ", 1) for line in lines)}
    assert len(values) == len(lines), "a series is repeated"
    return values


def expect(node, wanted):
    """Waits for these values; None means absent."""
    found = {}

    def reached():
        values = scrape(node)
        found.update({name: values.get(name) for name in wanted})
        return found == wanted
    try:
        wait_for(wanted, reached)
    except AssertionError as error:
        raise AssertionError(f"{error}; found {found}") from None


def produce(node, topic, partition=0, records=RECORDS):
    wait_for("a write", lambda: produce_errors(node, topic, records, [partition], version=8, TimeoutMs=30000) == [0])


def coordinator(cluster, key, kind=0):
    def find():
        response = cluster.request("FindCoordinator", 2, {"Key": key, "KeyType": kind})
        return response["ErrorCode"] == 0 and cluster[response["NodeId"]]
    return wait_for("a coordinator", find)


def commit(cluster, group, offsets):
    """`offsets` maps topics to one offset for each partition. Returns the coordinator."""
    node = coordinator(cluster, group)
    request = {"GroupId": group, "Topics": [
        {"Name": topic, "Partitions": [{"PartitionIndex": i, "CommittedOffset": offset} for i, offset in enumerate(values)]}
        for topic, values in offsets.items()]}
    wait_for("a commit", lambda: not any(
        part["ErrorCode"] for topic in node.request("OffsetCommit", 7, request)["Topics"] for part in topic["Partitions"]))
    return node


def add_secure_listener(node):
    """SASL_SSL with the user alice and a certificate for 10 days. Returns the port and the CA."""
    port, authority = free_port(), Authority(node.cluster.directory)
    node.settings.update({
        "listeners": f"PLAINTEXT://{node.address},CONTROLLER://{node.controller_address},SASL_SSL://127.0.0.1:{port}",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL", "sasl.enabled.mechanisms": "PLAIN",
        "listener.name.sasl_ssl.plain.sasl.jaas.config":
            'org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="right";',
        **authority.issue("/CN=broker", days=10).keystore()})
    return port, authority
