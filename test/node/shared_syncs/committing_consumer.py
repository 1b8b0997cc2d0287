"""Usage: committing_consumer.py BOOTSTRAP SECONDS

Produces 1,000 records a second to the topic t. A librdkafka consumer with default timeouts commits asynchronously after each.
Prints what happened as JSON."""
import json
import sys
import threading
import time

from confluent_kafka import Consumer, Producer, TopicPartition

PER_S = 1000
bootstrap, total = sys.argv[1], int(sys.argv[2]) * PER_S
seen = {"assignments": 0, "losses": 0, "records": 0, "commits": 0, "errors": []}


def count(name):
    seen[name] += 1


def on_commit(error, _partitions):
    if error:
        seen["errors"].append(str(error))
    count("commits")


def produce():
    producer, began = Producer({"bootstrap.servers": bootstrap}), time.monotonic()
    for index in range(total):
        time.sleep(max(began + index / PER_S - time.monotonic(), 0))
        producer.produce("t", b"record", partition=0)
        producer.poll(0)
    producer.flush()


consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "g", "enable.auto.commit": False, "auto.offset.reset": "earliest", "on_commit": on_commit})
consumer.subscribe(["t"], on_assign=lambda *_: count("assignments"), on_revoke=lambda *_: count("losses"))
threading.Thread(target=produce, daemon=True).start()
deadline = time.monotonic() + total / PER_S + 60
while seen["commits"] < total and not seen["losses"] and time.monotonic() < deadline:
    if (message := consumer.poll(0.1)) is not None:
        count("records")
        consumer.commit(message, asynchronous=True)
offset = None if seen["losses"] else consumer.committed([TopicPartition("t", 0)], timeout=120)[0].offset
print(json.dumps(seen | {"errors": seen["errors"][:3], "offset": offset}))
