"""A dry run changes nothing, and passes only if the mirror does."""
import re
import sys
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "cli/backup"))
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "security/acls"))
import config_client
from dohle import Node
from secured import AUTHORIZER
from support import SMALL, dohle, mirror, write
from topic_client import create

SETTINGS = {**SMALL, "dohle.shards": 1, "authorizer.class.name": AUTHORIZER, "super.users": "User:ANONYMOUS"}


@pytest.fixture
def prod():
    with Node(SETTINGS) as node:
        create(node, "orders")
        write(node, "orders", b"v")
        yield node


@pytest.fixture
def standby():
    with Node(SETTINGS) as node:
        yield node


def state_of(node):
    return [dohle(*words.split(), "-b", node.address) for words in ("acl list", "quota list", "config describe --topic orders")]


def test_it_neither_adds_nor_deletes(prod, standby):
    def give(command, user):
        dohle("acl", command, f"User:{user}", "read", "topic:orders", "-b", prod.address)
        dohle("quota", *(("set", "consumer_byte_rate=1000") if command == "add" else ("delete",)), "--user", user, "-b", prod.address)

    give("add", "alice")
    mirror("run", prod, standby, "--once")
    give("remove", "alice")
    give("add", "bob")
    config_client.alter(prod, config_client.TOPIC, "orders", {"retention.ms": -1})
    before = state_of(standby)
    mirror("run", prod, standby, "--dry-run")
    mirror("run", prod, standby, "--dry-run", "--delete-extra", "acls", "--delete-extra", "quotas")
    assert state_of(standby) == before


@pytest.mark.parametrize("copy", ["missing", "empty", "followed"])
def test_a_refused_config(prod, standby, copy):
    if copy == "empty":
        create(standby, "orders")
    if copy == "followed":
        mirror("run", prod, standby, "--once")
    mirror("run", prod, standby, "--dry-run")
    for mode in ("--dry-run", "--once"):
        assert "orders" in mirror("run", prod, standby, mode, "--topic-config", "remote.storage.enable=true", status=1)


def test_a_refused_deletion(prod, standby):
    create(standby, "own")
    dohle("acl", "add", "User:bob", "read", "group:g", "-b", standby.address)
    for mode in ("--dry-run", "--once"):
        assert "--delete-extra is refused" in mirror("run", prod, standby, mode, "--delete-extra", "acls", status=1)


def test_a_quota_that_would_stop_the_mirror(prod, standby):
    dohle("quota", "set", "producer_byte_rate=1", "--user", "ANONYMOUS", "-b", prod.address)
    assert "use --exclude-user" in mirror("run", prod, standby, "--dry-run", status=1)
    for mode in ("--dry-run", "--once"):
        mirror("run", prod, standby, mode, "--exclude-user", "ANONYMOUS")


def test_the_lines_for_the_settings_file_end_the_differences(standby):
    wanted = {"auto.create.topics.enable": "false", "offsets.retention.minutes": "60", "log.retention.ms": "-1", "num.partitions": "3"}
    with Node(SETTINGS | wanted | {"default.replication.factor": 3}) as prod:
        lines = dict(re.findall("^  (.*)=(.*)", mirror("run", prod, standby, "--dry-run"), re.MULTILINE))
        assert lines == wanted
        assert standby.stop() == 0
        standby.settings |= lines
        standby.start()
        assert re.findall("broker config (.*?):", mirror("run", prod, standby, "--dry-run")) == ["default.replication.factor"]
