"""An upgrade to today's build and a rollback, while a producer and a consumer group keep running."""
import contextlib
import subprocess
import tempfile
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from unittest.mock import patch

import dohle
import kmsg
import nodes
from dohle import DOHLE, KCAT, Node
from history import released_program
from nodes import Cluster, wait_for

PARTITIONS = 6
STEP_RECORDS = 1000
PADDING = "x" * 200
TOPIC_CONFIG = "segment.bytes=1048576"


def run(*command: str, data: str = "") -> str:
    done = subprocess.run(command, input=data, capture_output=True, text=True, timeout=300, check=False)
    assert done.returncode == 0, done
    return done.stdout


class Load:
    """Writes numbered records with idempotence and acks=all, and reads them in a group."""

    def __init__(self, bootstrap: str, stack: contextlib.ExitStack) -> None:
        self.kcat = (*KCAT, "-b", bootstrap)
        self.sent = 0
        self.stopping = threading.Event()
        self.output = Path(stack.enter_context(tempfile.TemporaryDirectory())) / "consumed"
        reconnecting = (*self.kcat, "-E", "-q", "-X", "reconnect.backoff.max.ms=500")
        self.producer = stack.enter_context(subprocess.Popen(
            [*reconnecting, "-Pt", "load", "-K:", "-X", "enable.idempotence=true"], stdin=subprocess.PIPE, bufsize=0))
        self.consumer = stack.enter_context(subprocess.Popen(
            [*reconnecting, "-u", "-f", "%k\n", "-X", "auto.offset.reset=earliest", "-X", "auto.commit.interval.ms=200", "-G", "readers", "load"],
            stdout=stack.enter_context(self.output.open("w"))))
        self.writer = threading.Thread(target=self.write)
        self.writer.start()
        for cleanup in (self.writer.join, self.producer.kill, self.consumer.kill, self.stopping.set):
            stack.callback(cleanup)

    def write(self) -> None:
        assert self.producer.stdin is not None
        with self.producer.stdin as pipe, contextlib.suppress(BrokenPipeError):
            while not self.stopping.wait(0.002):
                pipe.write(f"{self.sent}:{PADDING}\n".encode())
                self.sent += 1

    def wait_consumed(self, count: int) -> None:
        def consumed() -> bool:
            assert self.consumer.poll() is None and self.producer.poll() in (None, 0), "a client has failed"
            return set(self.output.read_text().split("\n")[:-1]) >= set(map(str, range(count)))
        wait_for(f"the group to read the first {count} records", consumed, 300)

    def wait_for_progress(self) -> None:
        self.wait_consumed(self.sent + STEP_RECORDS)

    def finish(self) -> None:
        """Every record is stored once and in order, and the group has committed all of them."""
        self.stopping.set()
        self.writer.join()
        assert self.producer.wait(300) == 0, "records were not acknowledged"
        self.wait_consumed(self.sent)
        self.consumer.terminate()
        self.consumer.wait(300)
        rows = [line.split() for line in run(*self.kcat, "-Ceqt", "load", "-f", "%p %k %s\n").splitlines()]
        assert sorted(int(key) for _, key, _ in rows) == list(range(self.sent)), f"{len(rows)} records of {self.sent}"
        assert {value for _, _, value in rows} == {PADDING}
        for partition in range(PARTITIONS):
            keys = [int(key) for index, key, _ in rows if int(index) == partition]
            assert keys and keys == sorted(keys), f"partition {partition} is empty or out of order"
        assert run(*self.kcat, "-eq", "-X", "auto.offset.reset=earliest", "-G", "readers", "load") == "", "committed offsets were lost"


@contextlib.contextmanager
def starting(program: str) -> Iterator[None]:
    with patch.object(nodes, "DOHLE", program), patch.object(dohle, "DOHLE", program):
        yield


def has_topic(address: str, topic: str) -> bool:
    with kmsg.Connection(int(address.rpartition(":")[2])) as connection:
        response = connection.ask("Metadata", 12, {"Topics": [{"Name": topic}], "AllowAutoTopicCreation": False})
    return bool(response["Topics"][0]["Partitions"])


def start_load(released: str, bootstrap: str, stack: contextlib.ExitStack) -> Load:
    run(released, "topic", "create", "load", "-p", str(PARTITIONS), "-c", TOPIC_CONFIG, "-b", bootstrap)
    # kcat's consumer exits if the broker that it asks does not know the topic.
    wait_for("the topic on all brokers", lambda: all(has_topic(address, "load") for address in bootstrap.split(",")))
    load = Load(bootstrap, stack)
    load.wait_for_progress()
    return load


def there_and_back(released: str, bootstrap: str, replace: Callable[[Load], None]) -> None:
    """`replace` restarts every node. At each stage, the release's own commands must work."""
    with contextlib.ExitStack() as stack:
        load = start_load(released, bootstrap, stack)
        for stage, program in (("upgraded", DOHLE), ("rolled-back", released)):
            with starting(program):
                replace(load)
            run(released, "topic", "create", stage, "-p", "1", "-b", bootstrap)
            run(released, "produce", stage, "-b", bootstrap, data=f"{stage}\n")
        load.finish()
    for stage in ("upgraded", "rolled-back"):
        assert run(released, "consume", stage, "-b", bootstrap) == f"{stage}\n"
    assert TOPIC_CONFIG.partition("=")[2] in run(released, "topic", "describe", "load", "--json", "-b", bootstrap)


def single_node_upgrade() -> None:
    released, node = released_program(), Node({"group.initial.rebalance.delay.ms": 0})

    def replace(load: Load) -> None:
        assert node.stop() == 0, node.said()
        node.start()
        load.wait_for_progress()

    with contextlib.ExitStack() as stack:
        with starting(released):
            stack.enter_context(node)
        there_and_back(released, node.address, replace)
        assert node.stop() == 0, node.said()
        run(DOHLE, "log", "check", node.directory)


def rolling_upgrade() -> None:
    released = released_program()
    settings = {"default.replication.factor": 3, "min.insync.replicas": 2}
    with Cluster(combined=["dohle"] * 3, dynamic=True, settings=settings) as cluster:
        transactions: list[str] = []

        def replace(load: Load) -> None:
            for node in cluster.nodes:
                assert node.stop() == 0, node.output()
                node.start()
                cluster.restore_preferred_leaders()
                load.wait_for_progress()
                transactions.append(f"{len(transactions)}\n")
                run(*load.kcat, "-Pt", "transactions", "-X", "transactional.id=writer", data=transactions[-1])

        with starting(released):
            cluster.start().create_topic("transactions")
        there_and_back(released, cluster.bootstrap, replace)
        wait_for("the transactions", lambda: cluster.kcat("-Ceqt", "transactions").decode() == "".join(transactions))
        for node in cluster.nodes:
            node.process.terminate()
        for node in cluster.nodes:
            assert node.process.wait(120) == 0, node.output()
            run(DOHLE, "log", "check", str(node.directory))
