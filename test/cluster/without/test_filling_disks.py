"""The note on a disk that will be full. The node's clock jumps, so that an hour passes in a moment."""
import contextlib
import json
import re
import sys
import time
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "console"))
import preload
from batches import batch
from disks import Disks
from dohle import check_dohle
from fixture import PASSWORD, SECURED, SecuredCluster
from stopping import follow_hints
from topic_client import produce_errors

MIB = 1 << 20
DAY_MS = 86_400_000
# No jump may look like a fault.
PATIENT = {"broker.session.timeout.ms": DAY_MS, "dohle.disk.hung.ms": 0, "dohle.disk.slow.ms": 0, "connections.max.idle.ms": DAY_MS, "dohle.shards": 2}


class Filling:
    def __init__(self, cluster):
        self.cluster, self.link, self.minutes = cluster, cluster.directory / "jump", 0
        cluster[1].environment.update(preload.environment(Path(__file__).with_name("uptime_jump.c")), UPTIME_JUMP=str(self.link))

    def at(self, user="admin"):
        path = self.cluster.directory / f"{user}.properties"
        path.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username={user}\nsasl.password={PASSWORD}\n")
        return "-b", self.cluster[1].address, "-F", path

    def write(self, topic, kibibytes):
        """So much to each of the four partitions."""
        records = batch(values=[bytes(kibibytes * 1024)], first_ms=int(time.time() * 1000))
        assert produce_errors(self.cluster[1], topic, records, range(4)) == [0] * 4

    def let_pass(self, minutes):
        """The writes make each shard look at the clock."""
        self.minutes += minutes
        self.link.with_suffix(".new").symlink_to(str(60 * self.minutes))
        self.link.with_suffix(".new").replace(self.link)
        self.write("tick", 0)

    def health(self, user="admin"):
        return json.loads(check_dohle("cluster", "health", "--json", "--wait", 100, *self.at(user)).stdout)


@contextlib.contextmanager
def filling_node(settings):
    """Its two log directories share a disk. In ten minutes, the logs have grown by 2 MiB and 1 MiB."""
    with SecuredCluster(combined=["dohle"], settings=SECURED | PATIENT | settings) as cluster, Disks(cluster, 400):
        node, filling = cluster[1], Filling(cluster)
        node.settings["log.dirs"] = f"{node.directory},{node.directory}-2"
        cluster.start()
        for topic in "tick", "clicks", "orders", "archive":
            cluster.create_topic(topic, partitions=4, replicas=1)
            filling.write(topic, 900 if topic == "archive" else 1)
        filling.let_pass(6)
        assert not filling.health()["fillingDisks"]
        filling.write("clicks", 512)
        filling.write("orders", 256)
        filling.let_pass(10)
        yield filling


def test_the_note_names_the_topics_that_grow_most():
    with filling_node({}) as filling:
        health = filling.health()
        [disk], [note] = health["fillingDisks"], health["notes"]
        assert [topic["topic"] for topic in disk["topics"]] == ["clicks", "orders", "tick"]
        assert disk["growthBytesPerHour"] == pytest.approx(18 * MIB, rel=0.2)
        assert disk["fullInSeconds"] == pytest.approx(disk["freeBytes"] / disk["growthBytesPerHour"] * 3600, abs=1)
        assert re.match(rf'node 1: the log directory "{filling.cluster[1].directory}" will be full in about \d+ hours: .* most of all clicks \(', note)
        assert follow_hints(note) == ["dohle help disk-full"]
        usage = {row["topic"]: row for row in map(json.loads, check_dohle("topic", "usage", "--json", *filling.at()).stdout.splitlines())}
        assert usage["clicks"]["growthBytesPerHour"] == pytest.approx(12 * MIB, rel=0.2) and "growthBytesPerHour" not in usage["archive"]
        assert "with replicas, growing by " in check_dohle("topic", "usage", "clicks", *filling.at()).stdout

        for resource in "cluster", "topic:orders":
            check_dohle("acl", "add", "User:guest", "describe", resource, *filling.at())
        filling.cluster.settle()
        limited = filling.health("guest")
        assert [topic["topic"] for topic in limited["fillingDisks"][0]["topics"]] == ["orders"] and "clicks" not in json.dumps(limited)

        for _ in range(7):
            filling.let_pass(10)
        assert not filling.health()["fillingDisks"]


def test_a_deleted_topic_ends_the_note():
    with filling_node({}) as filling:
        assert filling.health()["fillingDisks"]
        check_dohle("topic", "delete", "clicks", "--yes", *filling.at())
        filling.cluster.settle()
        assert not filling.health()["fillingDisks"]


def test_a_disk_limit_keeps_the_disk_from_filling():
    with filling_node({"dohle.disk.max.bytes": 200 * MIB}) as filling:
        assert "growing by" in check_dohle("topic", "usage", "clicks", *filling.at()).stdout
        assert not filling.health()["fillingDisks"]
