"""10,000 searches, or DOHLE_SOAK_SEARCHES, and a tenth as many on Kafka. A failing one is shrunk, unless DOHLE_NO_SHRINK is set."""
import os

import kafka
import pytest
from dohle import SEED, Node
from drawing import SETTINGS
from searches import check_searches

SEARCHES = int(os.environ.get("DOHLE_SOAK_SEARCHES", "10000"))
SHRINKS = "DOHLE_NO_SHRINK" not in os.environ


def test_the_command_finds_what_a_plain_filter_finds():
    with Node(SETTINGS) as node:
        print(dict(check_searches(node, SEARCHES // 50, SEARCHES, SEED, SHRINKS)))


def test_the_command_finds_in_kafka_what_a_plain_filter_finds():
    if reason := kafka.available():
        pytest.skip(reason)
    with kafka.Kafka(settings=SETTINGS) as broker:
        broker.format()
        print(dict(check_searches(broker.start(), SEARCHES // 200, SEARCHES // 10, SEED, SHRINKS)))
