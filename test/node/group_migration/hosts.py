"""Two long-lived processes that run any number of real consumers: one for Java, one for librdkafka.

They read the commands `start NAME SETTING=VALUE...`, `stop NAME`, `crash NAME`, `stall NAME revoking|assigning` and `proceed NAME`. A consumer subscribes to
the topic that has its group's name. After `stall`, it blocks when it next revokes partitions, or when Java's leader computes an assignment.
They write the events `NAME assigned|revoked|lost PARTITION...`, `NAME stalls|warning|fatal TEXT` and `NAME closed`.

All events go into one pipe, from within the consumers' callbacks. So their order is the real one, however slow the machine is.
"""
import collections
import contextlib
import os
import queue
import subprocess
import sys
import threading
from pathlib import Path

import kafka
import pytest
from dohle import ROOT

sys.path.append(str(ROOT / "test/ecosystem/clients"))
import clients

HERE = Path(__file__).resolve().parent


class Hosts:
    def __init__(self, processes, pipe):
        self.processes, self.pipe = processes, pipe
        self.events = collections.defaultdict(queue.SimpleQueue)  # By group. A consumer's name is GROUP/NUMBER.

    def send(self, library, *words):
        os.write(self.processes[library].stdin.fileno(), " ".join(map(str, words)).encode() + b"\n")

    def add_event(self, *words):
        os.write(self.pipe, " ".join(map(str, words)).encode() + b"\n")

    def distribute(self, reading):
        with open(reading, errors="replace") as lines:
            for line in lines:
                self.events[line.partition("/")[0]].put(line.split())


@contextlib.contextmanager
def started(folder):
    if reason := kafka.available() or clients.install(["python"])["python"]:
        pytest.skip(reason)
    subprocess.run(["javac", "-proc:none", "-cp", f"{kafka.LIBS}/*", "-d", folder, HERE / "Consumers.java"], check=True)
    commands = {"java": ["java", "-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", f"{kafka.LIBS}/*:{folder}", "Consumers"],
                "librdkafka": [clients.BUILD / "venv/bin/python", HERE / "librdkafka_consumers.py"]}
    reading, writing = os.pipe()
    with contextlib.ExitStack() as stack:
        stack.callback(os.close, writing)
        log = stack.enter_context(open(folder / "consumers.log", "ab"))
        hosts = Hosts({library: stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=writing, stderr=log))
                       for library, command in commands.items()}, writing)
        threading.Thread(target=hosts.distribute, args=(reading,), daemon=True).start()
        yield hosts
