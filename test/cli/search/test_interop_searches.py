import kafka
import pytest
from dohle import SEED
from drawing import SETTINGS
from searches import check_searches


def test_the_command_finds_in_kafka_what_a_plain_filter_finds():
    if reason := kafka.available():
        pytest.skip(reason)
    with kafka.Kafka(settings=SETTINGS) as broker:
        broker.format()
        counts = check_searches(broker.start(), 16, 200, SEED)
    print(dict(counts))
    assert counts["some match"] > 0, counts
