"""Usage: agent.py PROPERTIES PARTITIONS. A librdkafka producer and consumer that print the events of history.py until standard input closes."""
import itertools
import select
import sys
from pathlib import Path

from confluent_kafka import Consumer, Producer

TOPIC = "history"


def delivered(error, message):
    record = f"{TOPIC}-{message.partition()} {message.value().decode()}"
    if error:
        print("fail", record, error)
    else:
        print("ack", record, -1 if message.offset() is None else message.offset(), int(message.latency() * 1000))


def main(properties, partitions):
    common = {"socket.timeout.ms": 3000, "socket.connection.setup.timeout.ms": 3000, "reconnect.backoff.max.ms": 500,
              "topic.metadata.refresh.interval.ms": 3000, **dict(line.split("=", 1) for line in Path(properties).read_text().splitlines())}
    producer = Producer({**common, "enable.idempotence": True, "request.timeout.ms": 2000, "compression.type": "lz4"})
    consumer = Consumer({**common, "group.id": "rdkafka", "auto.offset.reset": "earliest", "auto.commit.interval.ms": 1000})
    consumer.subscribe([TOPIC], on_assign=lambda *unused: print("assign rdkafka"))
    for batch in itertools.count():
        if select.select([sys.stdin], [], [], 0.08)[0]:
            break
        partition = batch % int(partitions)
        for number in range(batch * 8, batch * 8 + 8):
            print(f"send {TOPIC}-{partition} rdkafka.{number}")
            producer.produce(TOPIC, f"rdkafka.{number}", partition=partition, on_delivery=delivered)
        producer.poll(0)
        while (message := consumer.poll(0)) is not None:
            if message.error():
                print(message.error(), file=sys.stderr)
            else:
                print(f"poll rdkafka {TOPIC}-{message.partition()} {message.value().decode()} {message.offset()}")
        sys.stdout.flush()
    producer.flush()
    consumer.close()


main(*sys.argv[1:])
