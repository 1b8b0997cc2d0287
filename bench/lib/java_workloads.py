"""The workloads that Kafka's Java client drives (Load.java): replication, TLS, transactions and share groups."""
import json
import select
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import kafka
import servers
from certificates import Authority
from nodes import Cluster, write_properties
from warmup import Figures, Round
from workloads import TIMEOUT_S, Row

RECORD_BYTES = 1024
RECORDS_PER_S = 10_000
GROUP_RESOURCE = 32
Settings = dict[str, object]


@dataclass(frozen=True)
class JavaWorkload:
    title: str
    rounds: Callable[[str], AbstractContextManager[Round]]  # Starts its own cluster, given one of servers.NAMES.
    rows: dict[str, Row]
    nodes: int = 1


def cpu_s(cluster: Cluster) -> float:
    """The CPU time of all nodes. The clock id is that of clock_getcpuclockid(3)."""
    return sum(time.clock_gettime(~node.process.pid << 3 | 2) for node in cluster.nodes)


def new_cluster(server: str, nodes: int, settings: Settings | None = None) -> Cluster:
    """Combined nodes, not yet started."""
    own: dict[str, Settings] = {"default": {}, "replicated": {"dohle.ack.durability": "replicated"}, "kafka": {**servers.KAFKA_SETTINGS}}
    kind = "kafka" if server == "kafka" else "dohle"
    cluster = Cluster(combined=[kind] * nodes, settings={**servers.SETTINGS, **own[server], "min.insync.replicas": min(2, nodes), **(settings or {})})
    cluster.jvm = servers.JVM_OPTIONS
    return cluster


def enable_tls(cluster: Cluster) -> Settings:
    """Uses TLS on all listeners and returns the settings of a client."""
    ca = Authority(cluster.directory)
    cluster.protocol, cluster.authenticate = "SSL", ca.wrap
    cluster.settings.update({"listener.security.protocol.map": "SSL:SSL,CONTROLLER:SSL", "inter.broker.listener.name": "SSL",
                             **ca.issue("/CN=broker").keystore(), **ca.truststore()})
    return {"security.protocol": "SSL", **ca.truststore()}


class Load:
    def __init__(self, cluster: Cluster, settings: Settings | None = None) -> None:
        self.cluster, properties = cluster, cluster.directory / "load.properties"
        write_properties(properties, {"bootstrap.servers": cluster.bootstrap, **(settings or {})})
        self.process = subprocess.Popen(
            ["java", "-Xms512m", "-Xmx512m", "-XX:+UseSerialGC", "-Dlog4j2.level=OFF", "-cp", f"{kafka.LIBS}/*",
             Path(__file__).with_name("Load.java"), properties], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def begin(self, mode: str, seconds: float, amount: int) -> None:
        print(mode, seconds, amount, file=self.process.stdin, flush=True)

    def result(self) -> Figures:
        assert self.process.stdout is not None
        if not select.select([self.process.stdout], [], [], TIMEOUT_S)[0] or not (line := self.process.stdout.readline()):
            raise RuntimeError("the Java client failed or timed out")
        return json.loads(line)

    def run(self, mode: str, amount: int, seconds: float) -> tuple[float, Figures]:
        before_s = cpu_s(self.cluster)
        self.begin(mode, seconds, amount)
        result = self.result()
        each_s = (cpu_s(self.cluster) - before_s) / result["count"]
        return result["seconds"], {
            **result, "cpu_us": each_s * 1e6, "cpu_s_per_gb": each_s * 1e9 / RECORD_BYTES,
            "mb_per_s": result["count"] * RECORD_BYTES / 1e6 / result["seconds"],
            "peak_rss_mib": max(servers.memory_mib(node.process.pid, "VmHWM") for node in self.cluster.nodes)}

    def __enter__(self) -> "Load":
        return self

    def __exit__(self, *unused: object) -> None:
        self.process.kill()
        self.process.wait()


@contextmanager
def stream(server: str, *, nodes: int, partitions: int, rate: int, tls: bool = False, batch_bytes: int = 16384) -> Iterator[Round]:
    per_partition = servers.RETENTION_BYTES // partitions
    with new_cluster(server, nodes, {"log.retention.bytes": per_partition, "log.segment.bytes": max(per_partition // 4, 16 << 20)}) as cluster:
        client = enable_tls(cluster) if tls else {}
        cluster.start().create_topic("load", partitions, nodes)
        with Load(cluster, {**client, "batch.size": batch_bytes}) as load:
            yield partial(load.run, "stream", rate)
        if cluster.out_of_sync():
            raise RuntimeError("a replica left the ISR")


@contextmanager
def transactions(server: str, *, flush: bool) -> Iterator[Round]:
    def run_round(seconds: float) -> tuple[float, Figures]:
        figures = {f"{key}_{producers}": value for producers in (1, 32) for key, value in load.run("transact", producers, seconds / 2)[1].items()}
        return figures["seconds_1"] + figures["seconds_32"], figures

    with new_cluster(server, 1, {"log.flush.interval.messages": 1} if flush and server == "kafka" else {}) as cluster:
        cluster.start().create_topic("load", 3, 1)
        with Load(cluster) as load:
            yield run_round


@contextmanager
def share(server: str) -> Iterator[Round]:
    with new_cluster(server, 1) as cluster:
        cluster.start().create_topic("load", 1, 1)
        cluster.request("IncrementalAlterConfigs", 1, {"Resources": [{"ResourceType": GROUP_RESOURCE, "ResourceName": "load", "Configs": [
            {"Name": "share.auto.offset.reset", "Value": "earliest"}]}]})
        with Load(cluster) as load:
            yield partial(load.run, "share", RECORDS_PER_S)


RECORD_ROWS = {"cpu_us": Row("CPU per record", "µs"), "peak_rss_mib": Row("peak RSS of a node", "MiB")}
REPLICATION_ROWS = {**RECORD_ROWS, "p99_ms": Row("p99 latency", "ms")}
TRANSACTION_ROWS = {f"{key}_{count}": Row(f"{label}, {producers}", unit) for count, producers in ((1, "1 producer"), (32, "32 producers"))
                    for key, label, unit in (("cpu_us", "CPU each", "µs"), ("mean_ms", "mean commit latency", "ms"))}
replicated = partial(stream, nodes=3, partitions=100)
JAVA_WORKLOADS = {
    "replication": JavaWorkload("Three replicas", partial(replicated, rate=RECORDS_PER_S), REPLICATION_ROWS, nodes=3),
    "replication-tls": JavaWorkload("Three replicas, TLS", partial(replicated, rate=RECORDS_PER_S, tls=True), REPLICATION_ROWS, nodes=3),
    "replication-max": JavaWorkload("Three replicas, unlimited rate", partial(replicated, rate=0), {
        "mb_per_s": Row("throughput", "MB/s", higher_is_better=True)}, nodes=3),
    "tls": JavaWorkload("TLS, produce and fetch", partial(stream, nodes=1, partitions=2, rate=50_000, tls=True, batch_bytes=256 << 10), {
        "cpu_s_per_gb": Row("CPU per GB", "s")}),
    "transactions": JavaWorkload("Transactions", partial(transactions, flush=False), TRANSACTION_ROWS),
    "transactions-flush": JavaWorkload("Transactions, Kafka flushing", partial(transactions, flush=True), TRANSACTION_ROWS),
    "share": JavaWorkload("100 share consumers", share, RECORD_ROWS),
}
