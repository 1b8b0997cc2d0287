"""The loads that Kafka's Java client generates (Load.java): replication, TLS, transactions and share groups. See workloads.py."""
import subprocess
import threading
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, nullcontext
from pathlib import Path

import cpu
import kafka
from node_http import metrics
from nodes import Cluster, write_properties
from servers import KEEP_COMPILER_THREADS, Server, Settings, memory_mib
from warmup import Figures, Round
from workloads import rates, read_result, throughput

RECORD_BYTES, PRODUCE_RECORD_BYTES = 1024, 1000  # As in Load.java.
GROUP_RESOURCE = 32
WRITE_BACK_PAUSE_S = 0.5
CLIENT_WARMUP_S = 15  # Otherwise the first server would share the cores with the client's JIT compiler.
COUNTED = {"produces": 'request_duration_seconds_count{api="Produce"}', "fetches": 'request_duration_seconds_count{api="Fetch"}',
           "commits": "log_sync_duration_seconds_count", "journal_commits": "log_journal_commits_total"}


class JavaClient:
    """One JVM for all servers and workloads, so that it warms up once. The guard ends it."""

    process: subprocess.Popen[str] | None = None

    @property
    def pids(self) -> list[int]:
        return [self.process.pid] if self.process else []

    def send(self, *words: object) -> None:
        assert self.process is not None
        print(*words, sep="\t", file=self.process.stdin, flush=True)

    def result(self) -> Figures:
        assert self.process is not None
        return read_result(self.process)

    def run(self, *words: object) -> Figures:
        self.send(*words)
        return self.result()

    @contextmanager
    def connected(self, cluster: Cluster, topic: str, settings: Settings | None = None) -> Iterator[None]:
        properties = cluster.directory / "load.properties"
        write_properties(properties, {"bootstrap.servers": cluster.bootstrap, **(settings or {})})
        self.process = self.process or subprocess.Popen(
            ["java", "-Xms512m", "-Xmx512m", "-XX:+UseSerialGC", KEEP_COMPILER_THREADS, "-Dlog4j2.level=OFF", "-cp", f"{kafka.LIBS}/*",
             Path(__file__).with_name("Load.java")], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        try:
            self.run("open", properties, topic)
            yield
            self.run("close")
        except BaseException:
            self.process.kill()
            self.process.wait()
            self.process = None
            raise


CLIENT = JavaClient()


@contextmanager
def written_back(server: Server) -> Iterator[None]:
    """Keeps the disk writing during the block, as the kernel would in a long run, and ends when everything is on the disk.

    With many partitions no segment fills during a round. A server that does not sync would otherwise leave all its writes for the end.
    """
    def write_back() -> None:
        while not ended.wait(WRITE_BACK_PAUSE_S):
            server.sync()

    ended = threading.Event()
    with ThreadPoolExecutor(1) as pool:
        writing = pool.submit(write_back)
        try:
            yield
        finally:
            ended.set()
        server.sync()
        writing.result()


@contextmanager
def load(server: Server, *, mode: str, amount: int, partitions: int, batch_bytes: int = 16384) -> Iterator[Round]:
    """`mode` and `amount` are described in Load.java. Loads of one mode share their topic."""
    def run_round(seconds: float) -> Figures:
        before_s, started = cpu.process_s(server.pids), time.monotonic()
        with nullcontext() if amount else written_back(server):
            result = CLIENT.run(mode, seconds, amount)
            cpu_s = cpu.process_s(server.pids) - before_s
        count, elapsed_s = result.pop("count"), result.pop("seconds")
        return {**rates(count, count * RECORD_BYTES, elapsed_s, cpu_s), **result,
                **({} if amount else throughput(count, RECORD_BYTES, time.monotonic() - started)),
                "offered_per_s": 0 if mode == "transact" else amount,
                "peak_rss_mib": max(memory_mib(pid, "VmHWM") for pid in server.pids)}

    cluster, replicas = server.cluster, len(server.nodes)
    if not cluster.partitions(mode):
        # 300 replicas stay within workloads.DISK_LIMIT_BYTES.
        cluster.create_topic(mode, partitions, replicas, {"segment.bytes": 64 << 20, "retention.bytes": 8 << 20} if replicas > 1 else {})
    if mode == "share":
        cluster.request("IncrementalAlterConfigs", 1, {"Resources": [{"ResourceType": GROUP_RESOURCE, "ResourceName": mode, "Configs": [
            {"Name": "share.auto.offset.reset", "Value": "earliest"}]}]})
    with CLIENT.connected(cluster, mode, {**server.client_settings, "batch.size": batch_bytes}):
        CLIENT.run(mode, 0.05, amount)  # Waits until the clients have connected and joined their group.
        yield run_round
    if cluster.out_of_sync(mode):
        raise RuntimeError("a replica left the ISR")


@contextmanager
def default_producer(server: Server) -> Iterator[Round]:
    """One producer without a rate limit, and a partition for each node. The counts are those of all nodes, for one Produce request."""
    def counts() -> Counter[str]:
        total: Counter[str] = Counter()
        for values in map(metrics, cluster.nodes):
            total.update({name: int(values.get(series, 0)) for name, series in COUNTED.items()})
        return total

    def run_round(seconds: float) -> Figures:
        before, before_s = counts(), cpu.process_s(server.pids)
        result = CLIENT.run("produce", seconds, 1)
        cpu_s, added = cpu.process_s(server.pids) - before_s, counts() - before
        return {**rates(result["count"], result["count"] * PRODUCE_RECORD_BYTES, result["seconds"], cpu_s),
                **{name: added[name] / added["produces"] for name in COUNTED if name != "produces"}}

    cluster, is_cold = server.cluster, CLIENT.process is None
    cluster.create_topic("produce", len(cluster.nodes), len(cluster.nodes))
    with CLIENT.connected(cluster, "produce"):
        if is_cold and not server.small:
            CLIENT.run("produce", CLIENT_WARMUP_S, 1)
        yield run_round
    if cluster.out_of_sync("produce"):
        raise RuntimeError("a replica left the ISR")
