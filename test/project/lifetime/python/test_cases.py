import gc
import json
import os
import socket
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from dohle import Dohle


def report(text):
    with open(os.environ["EVENTS"], "a") as file:
        print(text, file=file)


def connect(address):
    socket.create_connection(address.split(":")).close()


@pytest.fixture
def teardown(dohle):
    yield
    time.sleep(0.5)  # Time for a server that has got the signal to end.
    dohle.reset()
    connect(dohle.bootstrap)
    report("teardown")


@pytest.mark.dohle(nodes=1, arguments=["--log-level", "debug"])
def test_hang(dohle, teardown):
    report(json.dumps(dohle.ready))
    time.sleep(600)


def test_parallel():
    with ThreadPoolExecutor(2) as pool:
        quick, slow = pool.map(lambda _: Dohle(), range(2))
    with slow:  # The thread that started it has ended.
        rule = slow.fault("Produce", disconnect=True)
        quick.close()
        connect(slow.bootstrap)
        assert rule.fired() == 0
    report("done")


def test_shared():
    address = Dohle().bootstrap
    gc.collect()
    with Dohle(nodes=1, ports=[int(os.environ["PORT"])], node_ids=[7]) as server:
        server.kill(7)
        server.reset()
        connect(f"localhost:{os.environ['PORT']}")
    connect(address)
    report("done")
