"""Apache Camel as an HTTP bridge: requests become records, and a consumer group posts each record to a webhook."""
import contextlib
import random
import socket
import subprocess
import threading
import urllib.request
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import kafka
import pytest
from dohle import DEADLINE_SECONDS, ROOT, SEED, Skip, free_port
from nodes import JVM, Cluster, wait_for, write_properties
from topic_client import list_offsets

HERE, LIBS = Path(__file__).parent, ROOT / "build/test-http-bridge/libs"
PARTITIONS, CLIENTS, RECORDS_PER_STEP = range(3), 4, 1000


class WebhookHandler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        if body in self.server.refuse_once:
            self.server.refuse_once.remove(body)
            self.send_response(500)
        else:
            self.server.received.append(body)
            self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *unused):
        pass


@pytest.fixture
def webhook():
    with ThreadingHTTPServer(("127.0.0.1", free_port()), WebhookHandler) as server:
        server.received, server.refuse_once = [], set()
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


@contextlib.contextmanager
def run_bridge(cluster, webhook):
    """Yields a function that posts one record. The bridge's files are in the cluster's directory, so a failure keeps them."""
    port = free_port()
    write_properties(cluster.directory / "application.properties", {
        "camel.main.routesIncludePattern": f"file:{HERE / 'routes.yaml'}",
        "camel.server.enabled": "true", "camel.server.host": "127.0.0.1", "camel.server.port": port,
        "camel.component.kafka.brokers": cluster.bootstrap, "webhook.url": f"http://127.0.0.1:{webhook.server_port}/"})

    def is_listening():
        assert process.poll() is None, f"the bridge exited with status {process.returncode}"
        socket.create_connection(("127.0.0.1", port)).close()
        return True

    def post(value):
        request = urllib.request.Request(f"http://127.0.0.1:{port}/orders", value.encode(), {"Content-Type": "text/plain"})
        urllib.request.urlopen(request, timeout=DEADLINE_SECONDS).close()

    command = ["java", *JVM, "-cp", f"{LIBS}/*:{cluster.directory}", "org.apache.camel.main.Main"]
    with (open(cluster.directory / "bridge.log", "a") as log,
          subprocess.Popen(command, stdout=log, stderr=log, cwd=cluster.directory) as process):
        try:
            wait_for("the bridge to listen", is_listening)
            wait_for("the bridge to join its group", lambda: group_state(cluster) == "Stable")
            yield post
            process.terminate()
            process.wait(DEADLINE_SECONDS)
        finally:
            process.kill()


def group_state(cluster):
    return cluster.request("DescribeGroups", 5, {"Groups": ["bridge"]})["Groups"][0]["GroupState"]


def has_committed_all(cluster):
    response = cluster.request("OffsetFetch", 7, {"GroupId": "bridge", "Topics": [{"Name": "orders", "PartitionIndexes": list(PARTITIONS)}]})
    committed = {entry["PartitionIndex"]: max(entry["CommittedOffset"], 0) for topic in response["Topics"] for entry in topic["Partitions"]}
    return [(0, committed.get(partition)) for partition in PARTITIONS] == list_offsets(cluster, "orders", PARTITIONS)


def test_the_bridge_continues_after_a_crash_and_from_its_committed_offsets(webhook):
    if reason := kafka.jars(HERE / "pom.xml", LIBS):
        raise Skip(reason)
    rng = random.Random(SEED)
    first, second, third = ([f"order {step}-{number}" for number in range(RECORDS_PER_STEP)] for step in range(3))
    webhook.refuse_once.update(rng.sample(first + second + third, 10))

    with Cluster(combined=["dohle"]) as cluster, ThreadPoolExecutor(CLIENTS) as clients:
        cluster.start().create_topic("orders", partitions=len(PARTITIONS), replicas=1)
        with run_bridge(cluster, webhook) as post:
            list(clients.map(post, first))
            wait_for("the first commit", lambda: has_committed_all(cluster))
            assert Counter(webhook.received) == Counter(first)

            crash_at = rng.randrange(RECORDS_PER_STEP // 4, RECORDS_PER_STEP // 2)
            requests = [clients.submit(post, value) for value in second[:-CLIENTS]]
            requests[crash_at].result()
            cluster[1].kill()
            requests += [clients.submit(post, value) for value in second[-CLIENTS:]]
            print(f"{sum(not request.done() for request in requests)} requests were not yet complete at the crash")
            cluster[1].start()
            for request in requests:
                request.result()  # The bridge's producer retries, so no request fails.
            wait_for("a commit after the crash", lambda: has_committed_all(cluster))
            assert set(webhook.received) == set(first + second)

        wait_for("the bridge to leave its group", lambda: group_state(cluster) == "Empty")
        webhook.received.clear()
        with run_bridge(cluster, webhook) as post:
            list(clients.map(post, third))
            wait_for("a commit by the restarted bridge", lambda: has_committed_all(cluster))
            assert Counter(webhook.received) == Counter(third)

        stored = cluster.kcat("-C", "-t", "orders", "-e", "-q").decode().splitlines()
        assert Counter(stored) == Counter(first + second + third)
        assert not webhook.refuse_once
