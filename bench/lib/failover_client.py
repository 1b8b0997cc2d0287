"""The librdkafka client of failover.py. Usage: failover_client.py PROPERTIES TOPIC SUBSCRIPTION GROUP...

For the group with index I, a member commits rising numbers as offsets, and the producer writes them to partition I of TOPIC.
Each acknowledgement prints "commit I NUMBER" or "write I NUMBER". The program runs until it is killed.
"""
import itertools
import os
import queue
import sys
import threading
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition  # type: ignore[import-not-found]

INTERVAL_S = 0.05


def repeat(kind: str, index: int, step: Callable[[int], None]) -> None:
    for number in itertools.count(1):
        time.sleep(INTERVAL_S)
        try:
            step(number)
            os.write(1, f"{kind} {index} {number}\n".encode())
        except KafkaException as error:
            print(f"librdkafka {kind}: {error}", file=sys.stderr)


def write(producer: Producer, topic: str, partition: int, number: int) -> None:
    errors: queue.SimpleQueue[object] = queue.SimpleQueue()
    producer.produce(topic, str(number), partition=partition, on_delivery=lambda error, _: errors.put(error))
    if error := errors.get():
        raise KafkaException(error)


def commit(consumer: Consumer, topic: str, number: int) -> None:
    consumer.poll(0)
    while not consumer.assignment():
        consumer.poll(INTERVAL_S)
    (result,) = consumer.commit(offsets=[TopicPartition(topic, 0, number)], asynchronous=False)
    if result.error:
        raise KafkaException(result.error)


def main(properties: str, topic: str, subscription: str, *groups: str) -> None:
    settings = {"log_level": 2, **dict(line.split("=", 1) for line in Path(properties).read_text().splitlines())}
    producer = Producer(settings)
    for index, group in enumerate(groups):
        consumer = Consumer({**settings, "group.id": group, "enable.auto.commit": False})
        consumer.subscribe([subscription])
        threading.Thread(target=repeat, args=("write", index, partial(write, producer, topic, index)), daemon=True).start()
        threading.Thread(target=repeat, args=("commit", index, partial(commit, consumer, subscription)), daemon=True).start()
    while True:
        producer.poll(1)


if __name__ == "__main__":
    main(*sys.argv[1:])
