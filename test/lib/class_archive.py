"""A class data sharing archive of Kafka's jars. It halves the CPU time that a broker or a tool needs to start."""
import os
import subprocess
from pathlib import Path

from dohle import ROOT, build_lock

TOOLS = "org.apache.kafka.tools."


def training_commands(broker, cluster_id):
    """Lines for Tools.java. The archive holds the classes that they load."""
    server = f"--bootstrap-server {broker.address}"
    return [
        f"kafka.tools.StorageTool format -t {cluster_id} -c {broker.config.name} --standalone",
        f"& kafka.Kafka {broker.config.name}",
        f"{TOOLS}TopicCommand {server} --create --topic t",
        f"{TOOLS}ProducerPerformance {server} --topic t --num-records 2 --record-size 1 --throughput -1 --transactional-id t",
        f"{TOOLS}consumer.ConsoleConsumer {server} --topic t --from-beginning --max-messages 1 --group a",
        f"{TOOLS}consumer.ConsoleConsumer {server} --topic t --from-beginning --max-messages 1 --command-property group.protocol=consumer",
        f"{TOOLS}consumer.group.ConsumerGroupCommand {server} --describe --group a",
        f"{TOOLS}MetadataQuorumCommand {server} describe --status",
        f"{TOOLS}ConfigCommand {server} --alter --topic t --add-config retention.ms=-1",
    ]


def train(broker, cluster_id, archive):
    """The JVM writes the archive when it exits."""
    command = ["java", "-Xmx768m", f"-XX:ArchiveClassesAtExit={archive}", "-Xlog:disable", "-cp", f"{broker.libs}/*", ROOT / "test/lib/Tools.java"]
    lines = "".join(line.replace(" ", "\t") + "\n" for line in training_commands(broker, cluster_id))
    subprocess.run(command, input=lines.encode(), capture_output=True, timeout=300, check=True)


def use(new_broker, cluster_id):
    """Makes the JVMs that this process starts use the archive, and creates it first if it is older than the jars.

    A JVM with another class path, or of another build, ignores it.
    """
    libs = Path(new_broker.libs)
    archive, partial = libs.with_suffix(".jsa"), libs.with_suffix(".partial")
    # The JVM reports on standard output when it cannot use all of the archive.
    options = f"-XX:SharedArchiveFile={archive} -Xlog:cds*=off"
    if options in os.environ.get("JAVA_TOOL_OPTIONS", ""):
        return
    with build_lock(libs.name):
        if not archive.exists() or archive.stat().st_mtime < libs.stat().st_mtime:
            with new_broker(settings={"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1",
                                      "group.initial.rebalance.delay.ms": "0"}) as broker:
                train(broker, cluster_id, partial)
            partial.replace(archive)
    os.environ["JAVA_TOOL_OPTIONS"] = f"{options} {os.environ.get('JAVA_TOOL_OPTIONS', '')}".strip()
