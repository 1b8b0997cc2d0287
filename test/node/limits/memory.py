"""Nodes that find little memory, as in a container. memory.c stands in for the cgroup, which a test cannot always create."""
import os
import re
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import preload
import sasl
from certificates import Authority, as_options
from config_client import TOPIC, describe
from dohle import DOHLE, Node, Skip, find_files, process_status, until
from nodes import Cluster
from topic_client import try_create

MIB = 1 << 20


def small_machine(cpus, memory_mib):
    """The environment of a server that finds so many CPUs and so much memory."""
    here = Path(__file__).parent
    return {**preload.environment(here / "memory.c", here.parent / "shards/cpus.c"), "TEST_CPUS": str(cpus), "TEST_MEMORY_MIB": str(memory_mib)}


def the_number_of_shards_fits_the_memory():
    with tempfile.TemporaryDirectory() as directory:
        def choice(memory_mib):
            command = [DOHLE, "start", "--data", f"{directory}/data", "--set", "dohle.shards=auto", "--set", "dohle.http.listener=",
                       "--set", "listeners=PLAINTEXT://127.0.0.1:0"]
            with subprocess.Popen(command, env=os.environ | small_machine(8, memory_mib), stdin=subprocess.DEVNULL,
                                  stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as server:
                try:
                    return next(found[1] for line in server.stderr if (found := re.search(r"auto: using (.*)", line)))
                finally:
                    server.kill()

        if not (most := choice(4096)).startswith("8"):
            raise Skip(f"the limits of this machine allow only {most}")
        assert choice(1024) == "6, determined by the available memory"
        assert choice(256) == "1, determined by the available memory"
        snapshot = Path(directory, "data/__cluster_metadata-0/00000000000000001000-0000000001.checkpoint")
        snapshot.parent.mkdir(parents=True, exist_ok=True)
        with snapshot.open("wb") as file:
            file.truncate(20 * MIB)
        assert choice(1024) == "2, determined by the size of the metadata"


def a_node_with_too_many_shards_for_its_memory_says_so():
    with Node({"dohle.shards": 1, "dohle.memory.max": 64 * MIB}) as node:
        assert try_create(node, "t", 6000)["ErrorCode"] == 0
        assert node.stop() == 0
        node.settings["dohle.shards"] = 64
        node.launch()
        until(lambda: "dohle.shards" in node.said(), "the advice")
        node.stop(30)  # It may be waiting for memory, for a minute.
        node.settings["dohle.shards"] = 1
        node.start()


def three_secured_nodes_fit_512_mib():
    """No setting limits the memory. Each compaction has enough keys to fill its offset map."""
    partitions, keys, records = 8, 240_000, 100_000
    with tempfile.TemporaryDirectory() as directory:
        ca = Authority(directory)
        settings = {
            **ca.issue("/CN=broker").keystore(), **ca.truststore(), "dohle.shards": 8, "inter.broker.listener.name": "SASL_SSL",
            "sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN",
            "listener.security.protocol.map": "CONTROLLER:SSL,SASL_SSL:SASL_SSL",
            "listener.name.sasl_ssl.plain.sasl.jaas.config": sasl.jaas("PLAIN", username="alice", password="a", user_alice="a"),
            "log.cleaner.dedupe.buffer.size": None, "log.cleaner.backoff.ms": 50, "log.initial.task.delay.ms": 0}
        login = as_options({**ca.librdkafka(), "security.protocol": "SASL_SSL", "sasl.mechanism": "PLAIN", "sasl.username": "alice",
                            "sasl.password": "a"})
        with Cluster(combined=["dohle"] * 3, settings=settings) as cluster, ThreadPoolExecutor(1) as pool:
            cluster.protocol = "SASL_SSL"
            cluster.authenticate = lambda connection, host: sasl.plain(ca.wrap(connection, host), "alice", "a")
            for node in cluster.nodes:
                node.environment = small_machine(8, 512)
            cluster.start()
            cluster.create_topic("table", partitions, configs={"min.cleanable.dirty.ratio": 0, "file.delete.delay.ms": 3600000})
            cluster.create_topic("stream", 24)
            rows = b"".join(b"%d:v\n" % key for key in range(keys))
            for partition in range(partitions):
                cluster.kcat(*login, "-P", "-t", "table", "-p", str(partition), "-K:", data=rows)
            changes = [{"Name": "segment.ms", "Value": "1"}, {"Name": "cleanup.policy", "Value": "compact"}]
            cluster.request("IncrementalAlterConfigs", 1, {"Resources": [{"ResourceType": 2, "ResourceName": "table", "Configs": changes}]})
            until(lambda: all(describe(node, TOPIC, "table")["segment.ms"]["Value"] == "1" for node in cluster.nodes), "the config on all nodes")

            def stream():
                cluster.kcat(*login, "-P", "-t", "stream", "-X", "enable.idempotence=true",
                             data=b"".join(b"%07d%s\n" % (i, b"x" * 1000) for i in range(records)))
                return sorted(int(line[:7]) for line in cluster.kcat(*login, "-C", "-t", "stream", "-e", "-q").splitlines())

            consumed = pool.submit(stream)
            for partition in range(partitions):  # Closes the segments.
                cluster.kcat(*login, "-P", "-t", "table", "-p", str(partition), "-K:", data=b"0:last\n")
            assert consumed.result() == list(range(records))
            until(lambda: len(find_files(cluster.directory, "node-*/table-*/00000000000000000000.log.deleted")) == 3 * partitions, "the compactions")
            assert all(node.running for node in cluster.nodes)
            peaks = [process_status(node.process, "VmHWM") // 1024 for node in cluster.nodes]
            print(f"peak resident memory in MiB: {peaks}")
            assert max(peaks) < 384, peaks  # The rest is for the page cache and the sockets.
