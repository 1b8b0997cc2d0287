"""Runs the rows of "Everyday tasks" in docs/commands.md in order, on an empty single-node cluster."""
import json
import re
import subprocess
import tempfile
from collections.abc import Callable
from pathlib import Path

from dohle import DOHLE, ROOT
from nodes import wait_for

SETTINGS = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS",
            "group.initial.rebalance.delay.ms": "100"}
FILES = {"orders.txt": "".join(f"order {i}\n" for i in range(10)), "offsets.csv": "orders,0,7\n", "password.txt": "secret\n",
         "delete.json": json.dumps({"version": 1, "partitions": [{"topic": "orders", "partition": 0, "offset": 4}]}),
         "topics.json": json.dumps({"version": 1, "topics": [{"topic": "orders"}]})}
CLASSES = {"topics": "TopicCommand", "configs": "ConfigCommand", "get-offsets": "GetOffsetShell", "groups": "GroupsCommand",
           "consumer-groups": "consumer.group.ConsumerGroupCommand", "log-dirs": "LogDirsCommand", "delete-records": "DeleteRecordsCommand",
           "acls": "AclCommand", "transactions": "TransactionsCommand", "cluster": "ClusterTool", "metadata-quorum": "MetadataQuorumCommand",
           "features": "FeatureCommand", "leader-election": "LeaderElectionCommand", "reassign-partitions": "reassign.ReassignPartitionsCommand"}
LAG = "group describe billing"
# A row that changes something: a command that shows the effect, and a pattern for its output.
EFFECTS = {
    "Create a topic": ("topic describe orders", "orders: 2 partitions"),
    "Add partitions": ("topic describe orders", "orders: 3 partitions"),
    "Set a topic config": ("config describe --topic orders --overrides", r"\Aretention.ms=-1 .*\n\Z"),
    "Remove a topic config": ("config describe --topic orders retention.ms", "=604800000 +DEFAULT_CONFIG"),
    "Set a cluster-wide config": ("config describe --topic orders retention.ms", "=-1 +DYNAMIC_DEFAULT_BROKER_CONFIG"),
    "Write records": ("topic describe orders", r"first\): 10\n"),
    "Read in a group": (LAG, "orders-0 +10  10  0\n"),
    "Preview a reset": (LAG, "orders-0 +10  10  0\n"),
    "Reset to a time (UTC)": (LAG, "orders-0 +0  10  10\n +orders-1 +0  0  0\n"),
    "Reset one partition": (LAG, "orders-0 +8  10  2\n"),
    "Shift offsets": (LAG, "orders-0 +6  10  4\n +orders-1 +0  0  0\n"),
    "Import offsets": (LAG, "orders-0 +7  10  3\n"),
    "Set a group config": ("config describe --group billing --overrides", r"\Aconsumer.session.timeout.ms=50000 +DYNAMIC_GROUP_CONFIG"),
    "Delete a group's offsets": (LAG, "CONSUMER-ID\n  orders-1 "),
    "Delete a group": ("group list", r"\Ano groups"),
    "Delete records": ("consume orders", r"\Aorder 4\n"),
    "Set a quota": ("quota list --user alice", "producer_byte_rate=1048576"),
    "Remove a quota": ("quota list", r"\Ano quotas"),
    "Set a SCRAM password": ("user list", "alice.*SCRAM-SHA-256"),
    "Add an ACL": ("acl list", "User:alice"),
    "Remove an ACL": ("acl list", r"(?s)\A(?!.*alice)"),
    "Elect the preferred leader": ("topic describe orders", "\n +0 +1  1 "),
    "Delete a topic": ("topic list", r"\Ano topics"),
}
# A row that only reads: patterns for the output of Dohle's command and of Kafka's script.
OUTPUTS = {
    "List topics": ("\norders +2 +1\n", "orders"),
    "Show leaders and replicas": ("\n +2 +1  1 +1 ", "Partition: 2\tLeader: 1\tReplicas: 1\tIsr: 1"),
    "Find under-replicated partitions": ("under-replicated 0, offline 0", r"(?s)\A(?!.*Partition:)"),
    "Show effective topic configs": ("\nretention.ms=-1 +DYNAMIC_TOPIC_CONFIG", "{DYNAMIC_TOPIC_CONFIG:retention.ms=-1"),
    "Show effective broker configs": ("\nnode.id=1 ", " node.id=1 "),
    "Read records": (r"\A(order \d\n){10}\Z", None),
    "Read a range of offsets": (r"\Aorder 2\norder 3\norder 4\n\Z", None),
    "Show end offsets": ("\n +0 +1  1 +1 +0 +10\n", "orders:0:10\n"),
    "List groups": ("billing +classic +Empty +lag 0", "billing +Classic"),
    "Export offsets": (r"\Aorders,0,6\norders,1,0\norders,2,0\n\Z", "orders,0,6\n"),
    "Show members and lag": ("orders-0 +7  10  3\n(?s:.*)total lag: 3\n", "billing +orders +0 +7 +10 +3 "),
    "Show a topic's size and consumers": (r'orders: [1-9]\d\d bytes, (?s:.*)"billing": Empty, 0 members, lag 3', r'"orders-0","size":[1-9]\d\d,'),
    "List quotas": ('user "alice": producer_byte_rate=1048576\n', "'alice' are producer_byte_rate=1048576"),
    "List ACLs": ("User:alice.*orders", "User:alice.*READ"),
    "List transactions": ("no transactional ids", "TransactionalId"),
    "Show the cluster id": (r"\Acluster [\w-]{22}\n  broker 1 .*controller", r"Cluster ID: [\w-]{22}"),
    "List brokers": ("broker 1 .* alive", "\n1 +127.0.0.1 .*unfenced"),
    "Show the quorum": (r"\Aleader 1 ", "LeaderId: +1\n"),
    "List feature levels": ("metadata.version", "metadata.version"),
    "Plan a reassignment": ("partitions to reassign: 0", "Proposed partition reassignment"),
}


def table() -> list[tuple[str, str, str]]:
    section = (ROOT / "docs/commands.md").read_text().partition("\n## Everyday tasks\n")[2].partition("\n## ")[0]
    rows = re.findall(r"^\| (.+) \| `(kafka-.+)` \| `dohle (.+)` \|$", section, re.M)
    assert len(rows) == section.count("\n| ") - 2 and {task for task, _, _ in rows} == {*EFFECTS, *OUTPUTS}
    return rows


def run_table(address: str, tools: Callable[..., str] | None = None) -> None:
    """With `tools` (a kafka.Tools), the scripts run instead of the commands. The console producer and consumer need a JVM of
    their own, so those rows always use the commands."""
    with tempfile.TemporaryDirectory() as directory:
        for name, text in FILES.items():
            Path(directory, name).write_text(text)

        def words(line: str) -> list[str]:
            return [f"{directory}/{word}" if word in FILES else word for word in line.split()]

        def dohle(line: str) -> subprocess.CompletedProcess[str]:
            return subprocess.run([DOHLE, *words(line), "-b", address, "--timeout", "60"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                  text=True, timeout=120, check=False)

        def await_output(line: str, pattern: str) -> None:
            """A Kafka broker responds to a change before its own metadata has it."""
            seen = []

            def matches() -> bool:
                seen[:] = [dohle(line)]
                return seen[0].returncode == 0 and re.search(pattern, seen[0].stdout) is not None
            try:
                wait_for(pattern, matches)
            except AssertionError as error:
                raise AssertionError(f"{error}: {seen[0]}") from None

        unexpected = {}
        for task, script, command in table():
            name, *arguments = words(script)
            tool = CLASSES.get(name.removeprefix("kafka-").removesuffix(".sh"))
            assert tool or name.startswith("kafka-console-"), name
            if tools and tool:
                address_option = ("--bootstrap-server", address)
                output = tools(tool, *((*arguments, *address_option) if tool == "ClusterTool" else (*address_option, *arguments)))
                if task in OUTPUTS and not re.search(str(OUTPUTS[task][1]), output):
                    unexpected[task] = output
            elif task in EFFECTS:
                done = dohle(command)
                assert done.returncode == 0, done
            await_output(*EFFECTS.get(task) or (command, OUTPUTS[task][0]))
        assert not unexpected, unexpected
