"""The log directories that Apache Kafka leaves if it runs with the node ids, roles, cluster id and mode of a Compose file."""
import contextlib
import functools
import re
import subprocess
import tempfile
from pathlib import Path
from typing import NamedTuple

import kafka
from pinned import yaml
from dohle import DOHLE, check_dohle, free_port, run_dohle
from kmsg import Connection
from nodes import JVM, READY_SECONDS, wait_for, write_properties, zookeeper
from topic_client import try_create

OLD = "3.6.2"  # It has both modes, and stores a cluster id in its own spelling.
TOPIC, RECORDS = "inherited", ["first", "second"]
TOPIC_ALREADY_EXISTS = 36
STOP_SECONDS = 10  # As in Docker. The last voters cannot finish a controlled shutdown.


class Server(NamedTuple):
    service: str
    id: int
    roles: str
    log_dir: str
    owner: int


class Layout(NamedTuple):
    servers: tuple[Server, ...]
    uses_zookeeper: bool
    cluster_id: str
    libs: Path


def layout_of(source: Path) -> Layout:
    """The file's name says for which image it was written."""
    file, servers = yaml.safe_load(source.read_text()), []
    for name, service in file["services"].items():
        if name == "zookeeper" or name in file["x-check"].get("jobs", []):
            continue
        given = {re.sub("^KAFKA_(CFG_)?", "", key): str(value) for key, value in service.get("environment", {}).items()}
        if "bitnami" in source.stem:
            log_dir, owner = "/bitnami/kafka/data", 1001
        elif "confluent" in source.stem:
            log_dir, owner = "/var/lib/kafka/data", 1000
        else:
            log_dir, owner = "/tmp/kafka-logs" if given else "/tmp/kraft-combined-logs", 0 if service.get("user") == "root" else 1000
        uses_zookeeper = "ZOOKEEPER_CONNECT" in given
        node_id = int(given.get("NODE_ID", given.get("BROKER_ID", 1001 if uses_zookeeper else 1)))
        roles = "broker" if uses_zookeeper else given.get("PROCESS_ROLES", "broker,controller")
        servers.append(Server(name, node_id, roles, given.get("LOG_DIRS", log_dir), owner))
    default = "5L6g3nShT-eMCtK--X86sw" if "apache" in source.stem else "q1Sh-9_ISia_zwGINzRvyQ"
    cluster_id = [*re.findall(r"(?:CLUSTER_ID:|--cluster-id) (\S+)", source.read_text()), default][0]
    is_old = "apache" not in source.stem and len(cluster_id) == 22  # The old release takes only UUIDs.
    return Layout(tuple(servers), uses_zookeeper, cluster_id, kafka.libs_of(OLD) if is_old else kafka.LIBS)


def stop(processes: list[subprocess.Popen]) -> None:
    for process in processes:
        process.terminate()
    for process in processes:
        try:
            process.wait(STOP_SECONDS)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()


def written(layout: Layout) -> Path:
    """A folder with a log directory for each node id. Its TOPIC has RECORDS on every broker."""
    return write(tuple((server.id, ",".join(sorted(server.roles.split(",")))) for server in layout.servers), *layout[1:])


@functools.cache
def write(nodes: tuple[tuple[int, str], ...], uses_zookeeper: bool, cluster_id: str, libs: Path) -> Path:
    folder, processes = Path(tempfile.mkdtemp()), []
    ports = {role: {node: free_port() for node, roles in nodes if role in roles} for role in ("broker", "controller")}
    with contextlib.ExitStack() as stack:
        address = stack.enter_context(zookeeper(folder, OLD)) if uses_zookeeper else None
        stack.callback(stop, processes)
        for node, roles in nodes:
            config = folder / f"{node}.properties"
            listeners = [f"{name}://127.0.0.1:{ports[role][node]}" for name, role in (("PLAINTEXT", "broker"), ("CONTROLLER", "controller")) if role in roles]
            settings = {"listeners": ",".join(listeners), "log.dirs": folder / str(node), "log.cleaner.dedupe.buffer.size": 1 << 21}
            if uses_zookeeper:
                write_properties(config, settings | {"broker.id": node, "broker.id.generation.enable": "false", "zookeeper.connect": address,
                                                     "zookeeper.connection.timeout.ms": READY_SECONDS * 1000})
            else:
                write_properties(config, settings | {
                    "node.id": node, "process.roles": roles, "controller.listener.names": "CONTROLLER", "initial.broker.registration.timeout.ms": READY_SECONDS * 1000,
                    "controller.quorum.voters": ",".join(f"{voter}@127.0.0.1:{port}" for voter, port in ports["controller"].items())})
                kafka.java("kafka.tools.StorageTool", "format", "-t", cluster_id, "-c", str(config), libs=libs, seconds=READY_SECONDS)
        for node, _ in nodes:
            with (folder / f"{node}.log").open("w") as log:
                processes.append(subprocess.Popen(["java", *JVM, "-cp", f"{libs}/*", "kafka.Kafka", folder / f"{node}.properties"], stdout=log, stderr=log))
        at = ("-b", f"127.0.0.1:{min(ports['broker'].values())}")

        def create_topic(port: int) -> bool:
            assert all(process.poll() is None for process in processes), [path.read_text()[-1000:] for path in folder.glob("*.log")]
            with Connection(port) as link:
                return try_create(link, TOPIC, replicas=len(ports["broker"]))["ErrorCode"] in (0, TOPIC_ALREADY_EXISTS)

        # With ZooKeeper, only the broker that is the controller creates topics.
        wait_for("Kafka's topic", lambda: any(map(create_topic, ports["broker"].values())), READY_SECONDS)
        for port in ports["broker"].values():
            wait_for("the topic on each broker", lambda port=port: TOPIC in run_dohle("topic", "list", "-b", f"127.0.0.1:{port}").stdout, READY_SECONDS)
        subprocess.run([DOHLE, "produce", TOPIC, *at], input="\n".join(RECORDS) + "\n", text=True, check=True)
        assert check_dohle("consume", TOPIC, *at).stdout.split() == RECORDS
    return folder
