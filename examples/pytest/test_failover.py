import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from dohle import Dohle


@pytest.mark.dohle(nodes=3, topics={"words": 1})
def test_producer_survives_the_loss_of_the_leader(dohle: Dohle) -> None:
    producer = Producer({"bootstrap.servers": dohle.bootstrap, "enable.idempotence": True})

    def send(word: bytes) -> None:
        producer.produce("words", word)
        assert producer.flush(60) == 0

    dohle.move_leader("words", 0, 2)
    send(b"jackdaw")
    dohle.kill(2)
    send(b"jackfruit")
    dohle.start(2)
    dohle.move_leader("words", 0, 2)
    send(b"jackpot")

    consumer = Consumer({"bootstrap.servers": dohle.bootstrap, "group.id": "readers"})
    consumer.assign([TopicPartition("words", 0, 0)])
    assert [record.value() for record in consumer.consume(3, 60)] == [b"jackdaw", b"jackfruit", b"jackpot"]
    consumer.close()
