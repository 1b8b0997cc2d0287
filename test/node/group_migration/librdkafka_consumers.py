"""Runs librdkafka consumers, each in a forked process. hosts.py describes the commands and the events."""
import multiprocessing
import os
import sys

from confluent_kafka import Consumer, KafkaError, KafkaException


def report(name, event, *details):
    os.write(1, " ".join([name, event, *map(str, details)]).replace("\n", " ").encode() + b"\n")


def consume(name, settings, stops, proceeds):
    def callback(event):
        def call(_, partitions):
            if partitions and event == "revoked" and not proceeds.is_set():
                report(name, "stalls", "revoking")
                proceeds.wait()
            if partitions:
                report(name, event, *sorted(found.partition for found in partitions))
        return call

    def on_error(error):
        report(name, "fatal" if error.fatal() or error.code() == KafkaError._FATAL else "warning", error)

    consumer = Consumer({**settings, "error_cb": on_error})
    try:
        consumer.subscribe([settings["group.id"]], on_assign=callback("assigned"), on_revoke=callback("revoked"), on_lost=callback("lost"))
        while not stops.is_set():
            if (message := consumer.poll(0.1)) is not None and message.error():
                on_error(message.error())
    except KafkaException as error:
        report(name, "fatal", error)
    consumer.close()
    report(name, "closed")


def main():
    context, running = multiprocessing.get_context("fork"), {}
    for command, name, *words in map(str.split, sys.stdin):
        if command == "start":
            stops, proceeds = context.Event(), context.Event()
            proceeds.set()
            process = context.Process(target=consume, args=(name, dict(word.split("=") for word in words), stops, proceeds), daemon=True)
            process.start()
            running[name] = process, stops, proceeds
            continue
        process, stops, proceeds = running.pop(name) if command in ("stop", "crash") else running[name]
        if command == "stall":
            proceeds.clear()
        elif command == "proceed":
            proceeds.set()
        elif command == "stop":
            stops.set()
            proceeds.set()
        else:
            process.kill()
            process.join()
            report(name, "closed")


if __name__ == "__main__":
    main()
