"""Kafka's tools and Dohle's scripts agree, against a Kafka broker."""
import kafka
import pytest
from comparison import differences, lines_that_kafka_accepts


def test_the_table_against_kafka(tmp_path):
    if reason := kafka.available():
        pytest.skip(reason)
    found = differences("kafka", tmp_path, pause_seconds=0.1)
    assert not found, "\n".join(found)


def test_the_refused_lines_against_kafka(tmp_path):
    if reason := kafka.available():
        pytest.skip(reason)
    assert not lines_that_kafka_accepts("kafka", tmp_path)
