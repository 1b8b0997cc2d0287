"""A three-node cluster whose nodes a test can kill, pause and restart."""
import json
import os
import subprocess
from collections.abc import Iterator

import pytest  # type: ignore[import-not-found]
from kafka import KafkaProducer  # type: ignore[attr-defined]


class Cluster:
    def __init__(self, process: subprocess.Popen[str]) -> None:
        assert process.stdin and process.stdout
        self.commands, self.results = process.stdin, process.stdout
        self.bootstrap = json.loads(self.results.readline())["bootstrap"]

    def run(self, command: str) -> None:
        print(command, file=self.commands, flush=True)
        result = json.loads(self.results.readline())
        assert result["ok"], result["error"]


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    command = [os.environ.get("DOHLE", "dohle"), "start", "--test", "--nodes", "3", "--topic", "words:1", "--log-level", "error"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        yield Cluster(process)


def test_producer_survives_the_loss_of_the_leader(cluster: Cluster) -> None:
    cluster.run("leader words 0 2")
    producer = KafkaProducer(bootstrap_servers=cluster.bootstrap, acks="all", retries=1000)
    assert producer.send("words", b"jackdaw").get(60).offset == 0
    cluster.run("kill 2")
    assert producer.send("words", b"jackfruit").get(60).offset == 1
    cluster.run("start 2")
    cluster.run("leader words 0 2")
    assert producer.send("words", b"jackpot").get(60).offset == 2
    producer.close()
