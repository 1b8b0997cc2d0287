"""What the TLS suites share: one CA, a node with an SSL listener, and a few requests."""
import sys
import tempfile
from pathlib import Path

import kmsg
from certificates import Authority, Identity
from dohle import Node, Suite
from nodes import Cluster

TEMPORARY = tempfile.TemporaryDirectory(prefix="dohle-tls-")
DIRECTORY = Path(TEMPORARY.name)
CA = Authority(DIRECTORY)
OTHER_CA = Authority(DIRECTORY, "/CN=Other CA")
SERVER, ALICE = CA.issue("/CN=broker"), CA.issue("/O=Example/CN=alice")
STORES = {**SERVER.keystore(), **CA.truststore()}
MUTUAL = {**STORES, "ssl.client.auth": "required"}


def tls_node(settings: dict, protocol: str = "SSL", inter_broker: bool = False) -> Node:
    node = Node(settings)
    node.settings["listeners"] = f"{protocol}://{node.address}" + ("" if inter_broker else ",PLAINTEXT://127.0.0.1:0")
    return node


class TlsCluster(Cluster):
    protocol = "SSL"

    def authenticate(self, connection: kmsg.Connection, host: str) -> None:
        CA.wrap(connection, host, SERVER)


def tls_cluster(settings: dict, **nodes: list[str]) -> Cluster:
    """Mutual TLS on every listener. The brokers' certificate is a super user."""
    return TlsCluster(**nodes, settings={
        **MUTUAL, "listener.security.protocol.map": "SSL:SSL,CONTROLLER:SSL", "inter.broker.listener.name": "SSL",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:broker",
        "ssl.principal.mapping.rules": "RULE:^CN=(broker)$/$1/,DEFAULT", **settings})


def connect(node: Node, identity: Identity | None = None) -> kmsg.Connection:
    return CA.wrap(kmsg.Connection(node.port), identity=identity)


def serves(connection: kmsg.Connection) -> bool:
    return bool(connection.ask("ApiVersions", 0, {})["ErrorCode"] == 0)


def alter(connection: kmsg.Connection, settings: dict, prefix: str = "listener.name.ssl.", broker: int = 1) -> tuple[int, str]:
    configs = [{"Name": prefix + name, "ConfigOperation": 0, "Value": value} for name, value in settings.items()]
    request = {"Resources": [{"ResourceType": 4, "ResourceName": str(broker), "Configs": configs}]}
    (result,) = connection.ask("IncrementalAlterConfigs", 1, request)["Responses"]
    return result["ErrorCode"], result["ErrorMessage"]


def run_tests(names: dict) -> None:
    """Runs the test_ functions whose name contains one of the arguments, or all."""
    suite = Suite()
    suite.run(*(test for name, test in names.items() if name.startswith("test_") and any(word in name for word in sys.argv[1:] or [""])))
    suite.end()
