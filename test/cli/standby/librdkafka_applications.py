"""Usage: librdkafka_applications.py SETTINGS-AS-JSON. The librdkafka clients of test_soak_failover.py; each prints "NAME VALUE" for a record."""
import itertools
import json
import sys
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition

COMMON = json.loads(sys.argv[1])


def new_consumer(kind):
    own = {"classic": {"session.timeout.ms": 10000}, "consumer": {"group.protocol": "consumer"}, "assigned": {"enable.auto.commit": False}}[kind]
    consumer = Consumer({**COMMON, "group.id": f"librdkafka-{kind}", "auto.offset.reset": "earliest", "auto.commit.interval.ms": 300, **own})
    if kind == "assigned":
        consumer.assign([TopicPartition("t", index, OFFSET_BEGINNING) for index in (0, 1)])
    else:
        consumer.subscribe(["t"])
    return consumer


def report(kind, error, message):
    assert error is None, (kind, error)
    print(f"librdkafka-{kind}", message.value().decode(), flush=True)


def main():
    consumers = {kind: new_consumer(kind) for kind in ("classic", "consumer", "assigned")}
    producer = Producer({**COMMON, "enable.idempotence": True, "delivery.timeout.ms": 900000})
    for number in itertools.count():
        producer.produce("t", f"librdkafka-{number}", partition=number % 2, on_delivery=lambda *result: report("producer", *result))
        producer.poll(0)
        for kind, consumer in consumers.items():
            while (message := consumer.poll(0)) is not None:
                report(kind, message.error(), message)
        time.sleep(0.1)


main()
