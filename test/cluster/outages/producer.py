"""Usage: producer.py BOOTSTRAP TOPIC PAUSE. Writes rising numbers to each partition of TOPIC-1 with acks=1, and of TOPIC-all with acks=all.

Each acknowledgement prints "ACKS PARTITION NUMBER". While the file PAUSE exists, it writes only with acks=all. It runs until it is killed.
"""
import itertools
import os
import sys
import time

from confluent_kafka import Producer

PARTITIONS, INTERVAL_S = 3, 0.05
bootstrap, topic, pause = sys.argv[1:]
# Without idempotence, which is off by default, only a single request in flight keeps the order.
producers = {acks: Producer({"bootstrap.servers": bootstrap, "acks": acks, "max.in.flight": 1, "log_level": 0}) for acks in ("1", "all")}


def delivered(error, message):
    if error is None:
        os.write(1, f"{message.topic().rpartition('-')[2]} {message.partition()} {int(message.value())}\n".encode())


for number in itertools.count(1):
    for acks, producer in producers.items():
        for partition in range(0 if acks == "1" and os.path.exists(pause) else PARTITIONS):
            producer.produce(f"{topic}-{acks}", str(number), partition=partition, on_delivery=delivered)
        producer.poll(0)
    time.sleep(INTERVAL_S)
