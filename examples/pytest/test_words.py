import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from dohle import Dohle


@pytest.mark.dohle(topics={"words": 3})
def test_words_come_back_in_order(dohle: Dohle) -> None:
    words = [b"jackdaw", b"jackfruit", b"jackpot"]
    producer = Producer({"bootstrap.servers": dohle.bootstrap})
    for word in words:
        producer.produce("words", word, partition=2)
    assert producer.flush(60) == 0
    consumer = Consumer({"bootstrap.servers": dohle.bootstrap, "group.id": "readers"})
    consumer.assign([TopicPartition("words", 2, 0)])
    assert [record.value() for record in consumer.consume(len(words), 60)] == words
    consumer.close()
