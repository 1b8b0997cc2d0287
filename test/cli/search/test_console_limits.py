"""Neither a producer's records nor a filter lets a search in the console hurt the node."""
import contextlib
import gzip
import itertools
import json
import os
import random
import time
from pathlib import Path

import batches
import pytest
from console_searches import Client, slices
from dohle import Node
from topic_client import create, produce_errors

START_MS = 1700000000000
GZIP = 1


@pytest.fixture(scope="module")
def node():
    """It has one CPU."""
    cpus = os.sched_getaffinity(0)
    with contextlib.ExitStack() as stack:
        stack.callback(os.sched_setaffinity, 0, cpus)
        os.sched_setaffinity(0, {min(cpus)})
        started = stack.enter_context(Node({"log.retention.ms": -1, "dohle.produce.validation": "header"}, http=True))
        os.sched_setaffinity(0, cpus)
        yield started


@pytest.mark.parametrize("origin", ["Oldest", "Newest"])
@pytest.mark.parametrize("delta", [0, 9, -5, 1000])
def test_records_with_wrong_offsets_are_found_once(node, origin, delta):
    """The records of the second partition are later, so they displace those of the first."""
    create(node, topic := f"wrong-{origin}-{delta}", 2)
    for partition, first in itertools.product((0, 1), (0, 10, 20)):
        first_ms = START_MS + 100 * partition + first
        records = [batches.record(offset=delta, ms=i) for i in range(10)]
        assert produce_errors(node, topic, batches.batch(records, first_ms=first_ms, max_ms=first_ms + 9), [partition]) == [0]
    for limit in (1, 3, 7, 25):
        results = itertools.islice(slices(Client(node.http), topic, **{"from": origin}, limit=limit), 100)
        assert sorted(record["time"] - START_MS for result in results for record in result["records"]) == [*range(30), *range(100, 130)], limit


@pytest.mark.parametrize("text, regex, refusal", [
    (".{1000}" * 20, True, "too large for the console"), ("[ab]{200}", True, "dohle consume --regex --grep"), ("a" * 1000, False, "too long for the console"),
    ("[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", True, None), ("Pack my box with five dozen liquor jugs." * 10, False, None)],
    ids=["dots", "class", "long text", "uuid", "sentences"])
def test_the_size_of_an_expression_is_limited(node, text, regex, refusal):
    create(node, topic := f"size-{len(text)}")
    response = Client(node.http).send("/console/api/task", json.dumps({"name": "search", "topic": topic, "from": "Oldest", "contains": text, "regex": regex}))[1]
    assert (refusal or '"cursor"') in response, response


def test_the_next_search_pays_for_a_slow_record(node):
    """The expression has too many states for RE2's cache, so the one record takes several seconds."""
    def cpu_s():
        return sum(map(int, Path(f"/proc/{node.process.pid}/stat").read_text().rpartition(") ")[2].split()[11:13])) / os.sysconf("SC_CLK_TCK")

    create(node, "slow")
    create(node, "empty")
    value = random.Random(1).randbytes(4 << 20).translate(b"ab" * 128)
    assert produce_errors(node, "slow", batches.batch(attributes=GZIP, compress=gzip.compress(batches.record(value), 1))) == [0]
    client, start_s, before_s = Client(node.http), time.monotonic(), cpu_s()
    assert [result["matches"] for result in slices(client, "slow", contains="[ab]{160}c|a[ab]{20}c", regex=True)] == [0]
    used_s = cpu_s() - before_s
    assert len(list(slices(client, "empty"))) == 1
    elapsed_s = time.monotonic() - start_s
    assert used_s < 0.55 * elapsed_s + 0.2, (used_s, elapsed_s)
