"""The console scripts take the settings of a Java application."""
import itertools
import re

import certificates
import pytest
from comparison import SETTINGS
from dohle import Node, check_dohle

INT, LONG, ASSIGNORS = 2**31 - 1, 2**63 - 1, "org.apache.kafka.clients.consumer."
NUMBERS = itertools.count()
# The settings of a file. An exclamation mark means that the first one must be named in a warning.
COMMON = [f"!metadata.max.age.ms={LONG}", "!metadata.max.age.ms=0", f"!connections.max.idle.ms={LONG}", "reconnect.backoff.ms=20000",
          "!reconnect.backoff.max.ms=0 reconnect.backoff.ms=50", f"!reconnect.backoff.max.ms={LONG}", "!retry.backoff.ms=0", f"!request.timeout.ms={INT}",
          "!socket.connection.setup.timeout.ms=900", "!receive.buffer.bytes=-1"]
CONSUMER = ["!max.poll.interval.ms=30000", f"!max.poll.interval.ms={INT}", "session.timeout.ms=600000", "fetch.max.bytes=524288", "!fetch.max.bytes=0",
            f"!fetch.max.bytes={INT}", "fetch.max.bytes=2000000 max.request.size=9000000", f"!max.partition.fetch.bytes={INT}", "!max.partition.fetch.bytes=0",
            "!fetch.min.bytes=0", "!fetch.max.wait.ms=400000", f"!auto.commit.interval.ms={INT}",
            f"!partition.assignment.strategy={ASSIGNORS}StickyAssignor", f"!partition.assignment.strategy={ASSIGNORS}StickyAssignor,{ASSIGNORS}RangeAssignor",
            f"partition.assignment.strategy={ASSIGNORS}CooperativeStickyAssignor,{ASSIGNORS}RoundRobinAssignor"]
PRODUCER = [f"!max.request.size={INT}", "!max.request.size=500", "linger.ms=400000", "!linger.ms=1000000", f"delivery.timeout.ms={INT} retries={INT} batch.size=0",
            f"!max.in.flight.requests.per.connection={INT} enable.idempotence=false", "!compression.zstd.level=22 compression.type=zstd",
            "!compression.zstd.level=-5 compression.type=zstd", "!compression.lz4.level=17 compression.type=lz4", "!transaction.timeout.ms=500"]


@pytest.fixture(scope="module")
def node():
    with Node(SETTINGS | {"dohle.shards": 1}) as started:
        check_dohle("produce", "orders", "--create", "-b", started.address, input="jackdaw\n")
        yield started


def console(node, folder, script, settings, *words, status=0):
    (folder / "client").write_text("\n".join(settings.lstrip("!").split()))
    done = check_dohle(f"kafka-console-{script}", "--bootstrap-server", node.address, "--command-config", folder / "client", *words, status=status,
                       input="key\tvalue\n" * 3)
    if status == 0:
        assert ("warning" in done.stderr) == settings.startswith("!"), done.stderr
        assert not settings.startswith("!") or settings[1:].partition("=")[0] in done.stderr, done.stderr
    return done


@pytest.mark.parametrize("settings", COMMON + CONSUMER)
def test_the_consumer(node, tmp_path, settings):
    words = ("--topic", "orders", "--from-beginning", "--max-messages", 1, "--timeout-ms", 60000)
    assert console(node, tmp_path, "consumer", f"{settings} group.id=g{next(NUMBERS)}", *words).stdout == "jackdaw\n"


@pytest.mark.parametrize("settings", COMMON + PRODUCER)
def test_the_producer(node, tmp_path, settings):
    console(node, tmp_path, "producer", settings, "--topic", topic := f"t{next(NUMBERS)}")
    assert check_dohle("consume", topic, "-b", node.address).stdout == "key\tvalue\n" * 3


@pytest.mark.parametrize("settings", ["fetch.min.bytes=-1", "max.poll.interval.ms=0", "session.timeout.ms=soon", "auto.offset.reset=by_duration:1h",
                                      "auto.offset.reset=none"])
def test_a_value_that_java_refuses_is_not_adapted(node, tmp_path, settings):
    assert settings.partition("=")[0] in console(node, tmp_path, "consumer", settings, "--topic", "orders", "--timeout-ms", 100, status=1).stderr


def test_a_reset_by_duration(node, tmp_path):
    check_dohle("produce", "timed", "--create", "--format", "json", "-b", node.address, input='{"value":"old","timestamp":"-3h"}\n{"value":"new"}\n')
    words = ("--topic", "timed", "--max-messages", 1)
    assert console(node, tmp_path, "consumer", "auto.offset.reset=by_duration:PT1H", *words).stdout == "new\n"
    assert console(node, tmp_path, "consumer", "!auto.offset.reset=by_duration:PT1H group.id=timed", *words).stdout == "old\n"


def test_a_group_without_a_reset(node, tmp_path):
    words = (node, tmp_path, "consumer", "auto.offset.reset=none group.id=strict", "--topic", "orders", "--max-messages", 1, "--timeout-ms", 60000)
    for _ in range(2):
        assert console(*words, status=1).stdout == ""
    check_dohle("group", "reset-offsets", "strict", "--topic", "orders", "--to-earliest", "-b", node.address)
    assert console(*words).stdout == "jackdaw\n"


def test_a_producer_that_ignores_keys(node, tmp_path):
    check_dohle("topic", "create", "keyed", "--partitions", 8, "-b", node.address)
    check_dohle("kafka-console-producer", "--bootstrap-server", node.address, "--topic", "keyed", "--property", "parse.key=true",
                "--command-property", "partitioner.ignore.keys=true", input="".join(f"{key}\tvalue\n" for key in range(20)))
    assert len(set(check_dohle("consume", "keyed", "--print", r"%p\n", "-b", node.address).stdout.split())) == 1


def test_a_security_setting_is_applied_or_refused(tmp_path):
    authority = certificates.Authority(tmp_path)
    secured = Node(authority.issue("/CN=broker").keystore() | authority.truststore() | {"ssl.enabled.protocols": "TLSv1.2", "ssl.protocol": "TLSv1.2"})
    secured.settings |= {"listeners": f"SSL://{secured.address}", "inter.broker.listener.name": "SSL"}
    tls = f"security.protocol=SSL ssl.truststore.type=PEM ssl.truststore.location={authority.certificate} max.block.ms=2000"
    with secured:
        def produce(settings, status=0):
            return console(secured, tmp_path, "producer", f"{tls} {settings}", "--topic", "t", status=status).stderr

        produce("ssl.enabled.protocols=TLSv1.2 ssl.protocol=TLSv1.2 ssl.trustmanager.algorithm=PKIX ssl.keymanager.algorithm=SunX509 max.block.ms=60000 "
                "ssl.engine.factory.class=org.apache.kafka.common.security.ssl.DefaultSslEngineFactory")
        assert re.search("(?i)version|TLS", produce("ssl.enabled.protocols=TLSv1.3", status=1))
        for name in ("security.providers", "ssl.engine.factory.class", "ssl.provider", "ssl.trustmanager.algorithm", "ssl.keymanager.algorithm",
                     "ssl.curves.list", "ssl.sigalgs.list"):
            assert f"security setting {name} is not supported" in produce(f"{name}=other", status=1)
            check_dohle("topic", "list", "-b", secured.address, "-F", tmp_path / "client", status=2)
            check_dohle("topic", "list", "-b", secured.address, "-F", tmp_path / "client", "-X", f"{name}=")
