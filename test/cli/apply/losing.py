"""Changes of retention and what each would delete. They run on Dohle and on Kafka."""
import time
from typing import NamedTuple

import batches
import config_client
from dohle import check_dohle, until
from topic_client import create, produce_errors

DAY_MS = 86400000
# The default is not among a topic's synonyms, because it is in hours. No retention check runs.
SETTINGS = {"log.retention.hours": 720, "log.retention.ms": None, "log.retention.check.interval.ms": DAY_MS, "log.initial.task.delay.ms": DAY_MS}
COMPACT = {"cleanup.policy": "compact"}


class Change(NamedTuple):
    before: dict[str, object]
    name: str
    value: object  # None removes it.
    words: str
    loss: str = ""


CHANGES = {
    "seconds": Change({}, "retention.ms", 604800, "from 30 days to 10 minutes and 4 seconds", "8 of 8"),
    "shorter": Change({"retention.ms": -1}, "retention.ms", "7d", "from unlimited to 7 days", "6 of 8"),
    "removed": Change({"retention.ms": 365 * DAY_MS}, "retention.ms", None, "from 365 days to 30 days", "2 of 8"),
    "size": Change({}, "retention.bytes", 2200, "from unlimited to 2.1 KiB", "about 4 of 8"),
    "to-delete": Change(COMPACT, "cleanup.policy", "delete", "from compact to delete, and retention.ms of 30 days applies", "up to 2 of 8"),
    "to-both": Change(COMPACT, "cleanup.policy", "delete,compact", "from compact to compact,delete", "up to 2 of 8"),
    "policy-removed": Change(COMPACT, "cleanup.policy", None, "from compact to delete", "up to 2 of 8"),
    "to-compact": Change({}, "cleanup.policy", "compact", "from delete to compact", "up to 8 of 8"),
    "shorter-lag": Change(COMPACT | {"min.compaction.lag.ms": 50 * DAY_MS}, "min.compaction.lag.ms", "7d", "from 50 days to 7 days", "up to 6 of 8"),
    "lag-not-in-force": Change({"min.compaction.lag.ms": 50 * DAY_MS}, "min.compaction.lag.ms", "7d", "from 50 days to 7 days"),
    "longer": Change({}, "retention.ms", "31d", "from 30 days to 31 days"),
    "unlimited": Change({}, "retention.ms", -1, "from 30 days to unlimited"),
    "still-enough": Change({"retention.ms": -1}, "retention.ms", "50d", "from unlimited to 50 days"),
    "large-size": Change({}, "retention.bytes", "1GiB", "from unlimited to 1.0 GiB"),
    "not-in-force": Change(COMPACT, "retention.ms", 1, "from 30 days to 1 millisecond"),
    "kept-for-ever": Change(COMPACT | {"retention.ms": -1}, "cleanup.policy", "delete", "from compact to delete"),
    "less-cleanup": Change({"cleanup.policy": "compact,delete"}, "cleanup.policy", "compact", "from compact,delete to compact"),
}


def run(node, *words, status=0, **options):
    done = check_dohle(*words, "-b", node.address, "--timeout", 60, status=status, **{"input": ""} | options)
    return done.stdout + done.stderr


def fill(node, topic, configs):
    """Each of two partitions gets four records."""
    create(node, topic, 2, configs)
    for days in (40, 20, 10, 1):
        data = batches.batch([batches.record(bytes(1000), b"key")], first_ms=int(time.time() * 1000) - days * DAY_MS)
        for partition in (0, 1):
            until(lambda data=data, partition=partition: produce_errors(node, topic, data, [partition]) == [0], "a write")


def own_value(node, topic, name):
    entry = config_client.describe(node, config_client.TOPIC, topic)[name]
    return entry["Value"] if entry["ConfigSource"] == 1 else None


def check_topic_alter(node, topic, change):
    fill(node, topic, change.before)
    before = own_value(node, topic, change.name)
    command = ("topic", "alter", topic, *(("--unset", change.name) if change.value is None else ("--config", f"{change.name}={change.value}")))
    output = run(node, *command, status=2 if change.loss else 0)
    assert f"{change.name} changes {change.words}" in output, output
    if change.loss:
        assert f"can delete {change.loss} records" in output and "--yes" in output, output
        assert own_value(node, topic, change.name) == before
        run(node, *command, "--yes")
    else:
        assert "warning" not in output and "records" not in output, output
    until(lambda: own_value(node, topic, change.name) != before, "the change")


def check_cluster_set(node):
    fill(node, "inherits", {})
    fill(node, "has-own", {"retention.ms": -1, "retention.bytes": -1, "cleanup.policy": "delete"})

    def effective():
        return config_client.describe(node, config_client.TOPIC, "inherits")["retention.ms"]["Value"]

    for setting, loss in (("log.retention.ms=7d", "6 of 8"), ("log.retention.bytes=1", "about 8 of 8"), ("log.cleanup.policy=compact", "up to 8 of 8")):
        for scope in (), ("--broker", 1):
            output = run(node, "cluster", "set", setting, *scope, status=2)
            assert f"can delete {loss} records" in output and '"inherits"' in output and "has-own" not in output, output
    assert effective() == str(30 * DAY_MS)
    assert "from 30 days to 60 days" in run(node, "cluster", "set", "log.retention.ms=60d")
    until(lambda: effective() == str(60 * DAY_MS), "the new default")
    assert "from 60 days to 30 days, which can delete 2 of 8" in run(node, "cluster", "set", "--unset", "log.retention.ms", status=2)
    run(node, "cluster", "set", "log.retention.ms=90d", "--broker", 1)
    until(lambda: effective() == str(90 * DAY_MS), "the broker's own value")
    assert "warning" not in run(node, "cluster", "set", "log.retention.ms=1h")
    until(lambda: "3600000" in run(node, "config", "describe", "--broker-defaults"), "the hidden default")
    removal = ("cluster", "set", "--unset", "log.retention.ms", "--broker", 1)
    assert "from 90 days to 1 hour, which can delete 8 of 8" in run(node, *removal, status=2)
    run(node, *removal, "--yes")
    until(lambda: effective() == "3600000", "the removal")
