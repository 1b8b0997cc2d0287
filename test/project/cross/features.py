#!/usr/bin/env python3
"""Uses each feature of a static or macOS program once: DOHLE=PROGRAM features.py.

It needs only Python and the program, so that it also runs on macOS. test/lib is for Linux.
"""
import json
import os
import socket
import subprocess
import sys
import tempfile
import traceback
import urllib.request
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
sys.dont_write_bytecode = True
sys.path.insert(0, str(ROOT / "packaging/python"))
from dohle import Dohle  # noqa: E402

PROGRAM = os.environ["DOHLE"]
REFUSAL = "the static build and the macOS build cannot load libraries"


def run(*arguments, data="", code=0):
    done = subprocess.run([PROGRAM, *map(str, arguments)], input=data, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == code, done
    return done.stderr if code else done.stdout


def round_trip(topic, record, *options, writing=()):
    run("produce", topic, *options, *writing, data=record)
    assert run("consume", topic, *options) == record


def get(url):
    with urllib.request.urlopen(url, timeout=60) as response:
        return response.read().decode()


def codecs():
    """The topic's codec differs from the producer's, so the server decompresses and compresses."""
    names = ["gzip", "snappy", "lz4", "zstd"]
    with Dohle() as server:
        for sent, stored in zip(names, names[1:] + names[:1], strict=True):
            run("topic", "create", stored, "--config", f"compression.type={stored}", "-b", server.bootstrap)
            round_trip(stored, "jackdaw " * 1000 + "\n", "-b", server.bootstrap, writing=["-z", sent])


def tls_and_sasl():
    with Dohle(secure=True, topics={"words": 1}) as server:
        round_trip("words", "jackdaw\n", "-b", server.bootstrap, "-F", server.security["client_config"])


def a_cluster_survives_a_killed_leader():
    with Dohle(nodes=3, topics={"words": 1}) as server:
        run("produce", "words", "-b", server.bootstrap, data="one\n")
        leader = server.leader("words", 0)
        server.kill(leader)
        run("produce", "words", "-b", server.bootstrap, data="two\n")
        server.start(leader)
        server.pause(leader)
        server.resume(leader)
        assert run("consume", "words", "-b", server.bootstrap) == "one\ntwo\n"


def a_fault_reaches_the_client():
    with Dohle(topics={"words": 1}) as server:
        server.fault("Produce", error="TOPIC_AUTHORIZATION_FAILED", times=1)
        assert "authoriz" in run("produce", "words", "-b", server.bootstrap, data="one\n", code=1).lower()
        round_trip("words", "two\n", "-b", server.bootstrap)


def dohle_run():
    script = 'echo jackdaw | "$DOHLE" produce words >/dev/null && "$DOHLE" consume words'
    assert run("run", "--port", "0", "--topic", "words:1", "--", "sh", "-c", script) == "jackdaw\n"
    run("run", "--port", "0", "--", "sh", "-c", "exit 7", code=7)


def the_registry_and_its_formats():
    records = {"order.avsc": '{"id":1,"item":"tea","note":null}\n', "order.proto": '{"orderId":7}\n'}
    with Dohle(registry=True, topics={name: 1 for name in records}) as server:
        for name, record in records.items():
            run("schema", "register", f"{name}-value", ROOT / "examples/schemas" / name, "-b", server.bootstrap)
            message = ["--value-message", "Refund"] if name.endswith(".proto") else []
            run("produce", name, "--value-schema", f"{name}-value", *message, "-b", server.bootstrap, data=record)
            assert run("consume", name, "--decode", "-b", server.bootstrap) == record
        assert json.loads(get(f"{server.registry_url}/subjects")) == [f"{name}-value" for name in records]


def well_known_types_and_times():
    record = '{"struct":{"a":[true]},"mask":"a.b","count":7}\n'
    with Dohle(topics={"types": 1, "times": 1}) as server:
        round_trip("types", record, "--value-schema", ROOT / "test/project/packaging/well_known.proto", "-b", server.bootstrap)
        run("produce", "times", "-f", "json", "-b", server.bootstrap, data='{"value":"v","timestamp":"2023-11-14T23:13:20+01:00"}\n')
        assert json.loads(run("consume", "times", "--json", "-b", server.bootstrap))["timestamp"] == 1700000000000


def the_console_and_the_metrics():
    with socket.create_server(("127.0.0.1", 0)) as unused:
        address = f"127.0.0.1:{unused.getsockname()[1]}"
    with Dohle(settings={"dohle.http.listener": address}):
        assert "<html" in get(f"http://{address}/").lower()
        assert "\ndohle_" in get(f"http://{address}/metrics")
        run("ready", "--http", address)


def records_survive_a_crash():
    """Unlike a test server, this one syncs."""
    with tempfile.TemporaryDirectory(dir="/tmp") as data:  # The default directory of macOS is too long for a socket's path.
        command = [PROGRAM, "start", "--data", data, "--set", "listeners=PLAINTEXT://127.0.0.1:0", "--set", "dohle.http.listener="]
        for expected in ("one\n", "one\none\n"):
            with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as server:
                try:
                    address = server.stdout.readline().split()[3].rstrip(",")
                    run("ready", "--data", data)
                    run("produce", "words", "--create", "-b", address, data="one\n")
                    assert run("consume", "words", "-b", address) == expected
                finally:
                    server.kill()


def what_is_missing_is_refused_by_name():
    def refusal(mechanism, *settings):
        common = ["listeners=SASL_PLAINTEXT://127.0.0.1:0", f"sasl.enabled.mechanisms={mechanism}"]
        return run("start", "--test", *(word for setting in [*common, *settings] for word in ("--set", setting)), code=1)

    with tempfile.NamedTemporaryFile() as file:
        messages = {
            "libpcap": run("wire", "decode", "--pcap", file.name, code=1),
            "GSSAPI": refusal("GSSAPI", "listener.name.sasl_plaintext.gssapi.sasl.jaas.config=com.sun.security.auth.module.Krb5LoginModule "
                              f'required useKeyTab=true storeKey=true keyTab="{file.name}" principal="kafka/localhost@EXAMPLE.TEST";'),
            "sasl.oauthbearer.jwks.endpoint.url": refusal("OAUTHBEARER", f"sasl.oauthbearer.jwks.endpoint.url=file://{file.name}")}
    for name, message in messages.items():
        assert name in message and REFUSAL in message, message


TESTS = (codecs, tls_and_sasl, a_cluster_survives_a_killed_leader, a_fault_reaches_the_client, dohle_run, the_registry_and_its_formats,
         well_known_types_and_times, the_console_and_the_metrics, records_survive_a_crash, what_is_missing_is_refused_by_name)
failed = 0
for test in TESTS:
    try:
        test()
        print(f"ok   {test.__name__}", flush=True)
    except Exception:  # A test may fail in any way; the rest still runs.
        failed += 1
        print(f"FAIL {test.__name__}\n{traceback.format_exc()}", flush=True)
print(f"{len(TESTS) - failed} passed, {failed} failed")
sys.exit(failed != 0)
