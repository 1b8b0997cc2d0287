"""Kafka's tools and Dohle's scripts agree, against Dohle."""
import kafka
import pytest
from comparison import differences, lines_that_kafka_accepts


def test_the_table_against_dohle(tmp_path):
    if reason := kafka.available():
        pytest.skip(reason)
    found = differences("dohle", tmp_path)
    assert not found, "\n".join(found)


def test_the_refused_lines_against_dohle(tmp_path):
    if reason := kafka.available():
        pytest.skip(reason)
    assert not lines_that_kafka_accepts("dohle", tmp_path)
