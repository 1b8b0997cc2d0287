"""Servers that start with a file, and a client that races them."""
import contextlib
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

from dohle import ROOT, check_dohle, free_port, until
from kmsg import Connection

sys.path += [str(ROOT / "test/project/container"), str(ROOT / "test/node/fault_injection")]
from containers import Container
from harness import Server

FILE = """\
topics:
  orders: {partitions: 6, replicas: 3, config: {retention.ms: 86400000}}
  clicks: {partitions: 3, replicas: 1}
  prices:
    partitions: 3
    replicas: 3
    records:
      - {value: tea, partition: 0}
      - {value: milk, partition: 1}
      - {value: rum, partition: 2}
"""
SHAPES = {"orders": (6, 3), "clicks": (3, 1), "prices": (3, 3)}
PRICES = ["milk", "rum", "tea"]


def write(folder, text=FILE):
    (folder / "kafka.yaml").write_text(text)
    return str(folder / "kafka.yaml")


def partitions(port):
    with Connection(port) as connection:
        return {topic["Name"]: topic["Partitions"] for topic in connection.ask("Metadata", 12, {"Topics": None})["Topics"]}


def shapes(port):
    """The partition count and the replication factor of each topic."""
    return {name: (len(found), len(found[0]["ReplicaNodes"])) for name, found in partitions(port).items()}


def await_in_sync(ports):
    """Otherwise, the next node to stop could be the only member of an ISR."""
    until(lambda: all(len(partition["IsrNodes"]) == len(partition["ReplicaNodes"])
                      for port in ports for found in partitions(port).values() for partition in found))


def values(port, topic="prices"):
    return sorted(check_dohle("consume", topic, "-b", f"127.0.0.1:{port}").stdout.split())


@contextlib.contextmanager
def containers(ports, variables):
    """A cluster of combined nodes, which are not started yet."""
    controllers = [free_port() for _ in ports]
    shared = {"KAFKA_PROCESS_ROLES": "broker,controller", "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
              "KAFKA_CONTROLLER_QUORUM_VOTERS": ",".join(f"{node}@127.0.0.1:{port}" for node, port in enumerate(controllers)), **variables}
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(Container({**shared, "KAFKA_NODE_ID": str(node), "KAFKA_DOHLE_SHARDS": str(node + 1),
                                              "KAFKA_LISTENERS": f"PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controllers[node]}"}))
               for node, port in enumerate(ports)]


def ask_to_create(connection, names):
    return connection.ask("Metadata", 9, {"Topics": [{"Name": name} for name in names], "AllowAutoTopicCreation": True})


@contextlib.contextmanager
def eager_clients(ports):
    """Each asks its node for the declared topics without a pause, as soon as the port is open."""
    ended = threading.Event()

    def ask(port):
        while not ended.wait(0.002):
            with contextlib.suppress(ConnectionRefusedError), Connection(port) as connection:
                while not ended.is_set():
                    ask_to_create(connection, SHAPES)

    with ThreadPoolExecutor(len(ports)) as pool:
        clients = [pool.submit(ask, port) for port in ports]
        try:
            yield
        finally:
            ended.set()
    for client in clients:
        client.result()


def race_a_test_cluster(file):
    ports = [free_port() for _ in range(3)]
    with contextlib.ExitStack() as stack:
        with eager_clients(ports):
            server = stack.enter_context(Server("--nodes", "3", "--port", ",".join(map(str, ports)), "--declare", file))
        assert [shapes(port) for port in ports] == [SHAPES] * 3
        assert {partition["LeaderId"] for partition in partitions(ports[0])["clicks"]} == {1, 2, 3}
        assert values(ports[0]) == PRICES
        assert not [line for line in server.said().splitlines() if " warn " in line and "Connection refused (attempt 1)" in line]


def race_containers(file):
    ports = [free_port() for _ in range(3)]
    with containers(ports, {"DOHLE_DECLARE": file}) as nodes:
        with eager_clients(ports):
            for node, port in zip([node.start() for node in nodes], ports, strict=True):
                node.await_line()
                assert shapes(port) == SHAPES
        assert values(ports[0]) == PRICES
