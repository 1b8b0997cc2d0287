"""What the drawn searches do not reach: options, messages, a terminal, and topics that change during a read."""
import json
import os
import pty
import re
import signal
import struct
import subprocess

import batches
import pytest
import topic_calls
from dohle import DEADLINE_SECONDS, DOHLE, check_dohle, until
from drawing import AVRO
from registry_client import RegistryNode
from schema_registry import framed
from topic_client import ask, create, produce_errors


@pytest.fixture(scope="module")
def node():
    with RegistryNode({"group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "1", "log.retention.ms": "-1"}) as started:
        yield started


def write(node, topic, *values, key=None, headers=()):
    assert produce_errors(node, topic, batches.batch([batches.record(value, key, i, headers=headers) for i, value in enumerate(values)])) == [0]


def topic_with(node, name, *values, **fields):
    create(node, name)
    write(node, name, *values, **fields)
    return name


def consume(node, *words, status=0):
    return check_dohle("consume", *words, "-b", node.address, status=status)


def running(node, *words, **options):
    return subprocess.Popen([DOHLE, "consume", *words, "-b", node.address], **{"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True, **options})


@pytest.mark.parametrize("options, message", [
    ("--regex", "give a pattern such as 'orders-\\*' as the topic"), ("-i", "--ignore-case needs --grep"), ("--key a --key b", "--regex --key 'first|second'"),
    ("--grep ( -E", 'invalid --grep "\\(": missing closing'), ("--field =7", "it has no path"), ("--schema-id-prefix no", "needs --key-schema"),
    ("--field items[0.sku=s3", r"a \[ is not closed"), ("--field a[0[1]", "is not closed"), ("--field rows[*][0]=1", "an index cannot follow")])
def test_a_wrong_filter_is_refused(node, options, message):
    assert re.search(message, consume(node, "any", *options.split(), status=2).stderr)


def test_a_search_says_how_much_it_has_searched(node):
    topic = topic_with(node, "summary", b"tea", b"milk", b"more tea")
    done = consume(node, topic, "--grep", "tea", "--count", 5)
    assert done.stdout == "tea\nmore tea\n" and re.fullmatch(r"searched 3 records \(\d+ bytes\) in [\d.]+ s; 2 matched\n", done.stderr), done
    assert consume(node, topic, "--grep", "coffee").stderr.endswith("; 0 matched\n")
    assert consume(node, topic).stderr == ""


ORDER = b'{"customer": {"id": 42}, "items": [{"sku": "s1"}, {"sku": "s3"}], "sum": "=A[1", "dc:title": "tea"}'


def test_other_spellings_of_a_field(node):
    topic = topic_with(node, "spellings", ORDER, b'{"customer": {"id": 4}, "items": [{"sku": "s1"}]}')
    for field in "customer.id==42", "customer.id == 42", "items[*].sku=s3", 'sum="=A[1"', "sum = =A[1", "dc:title":
        done = consume(node, topic, "--field", field, "--print", "%o")
        assert done.stdout == "0" and "hint" not in done.stderr, done


def test_a_filter_without_its_equals_sign_gets_a_hint(node):
    topic = topic_with(node, "signs", ORDER, headers=[(b"src", b"app")])
    for words, status, hint in ((("--header", "src:app"), 0, "--header src=app"), (("--field", "customer.id:42"), 0, "--field customer.id=42"),
                                (("--field", "customer.id", "42"), 1, "--field customer.id=42"), (("--header", "src", "my app"), 1, "--header 'src=my app'")):
        done = consume(node, topic, *words, status=status)
        assert done.stdout == "" and done.stderr.endswith(f"give {hint}\n") and "topic create" not in done.stderr, done
    assert "hint" not in consume(node, topic, "--header", "src=a:b").stderr
    assert 'did you mean "signs"' in consume(node, "sings", "--field", "customer.id", status=1).stderr


def test_a_number_matches_in_any_spelling(node, tmp_path):
    spellings = "100", "100.0", "1.00E+2", "[7, 1000e-1]", '"100"', '"100.0"', "1000", "-100", "100.5", "1.2345678E7", "9007199254740993", "-0.0", '"\\u003100"'
    topic = topic_with(node, "spelled-numbers", *(b'{"f": %s}' % text.encode() for text in spellings))
    for field, wanted in (("f=100", "0 1 2 3 4 12"), ("f=100.0", "0 1 2 3 5"), ('f="100"', "0 4 12"), ("f[1]=100", "3"), ("f=12345678", "9"), ("f=0", "11"),
                          ("f=9007199254740992", ""), ("f=9007199254740993.0", "10")):
        for options in (), ("--ignore-case",):
            assert consume(node, topic, "--field", field, *options, "--print", "%o ").stdout.split() == wanted.split(), field
    schema = tmp_path / "price.avsc"
    schema.write_text('{"type": "record", "name": "Price", "fields": [{"name": "f", "type": "double"}]}')
    topic = topic_with(node, "prices", struct.pack("<d", 1000), struct.pack("<d", 100))
    assert consume(node, topic, "--value-schema", schema, "--field", "f=100").stdout == '{"f":100.0}\n'


def timed_topic(node, name, *times):
    create(node, name)
    for time in times:
        assert produce_errors(node, name, batches.batch(values=[b"a%d" % time], first_ms=1700000000000 + time)) == [0]
    return name


def test_a_period_has_its_late_records_and_no_others(node):
    topic = timed_topic(node, "late", 1000, 9000, 2000, 500, 5000, 4999)
    done = consume(node, topic, "--grep", "a", "--until", "@1700000005000")
    assert done.stdout.split() == ["a1000", "a2000", "a500", "a4999"] and "warning" not in done.stderr, done
    for start, end, wanted in (0, 1000, "a500\n"), (1000, 2000, "a1000\n"), (2000, 5000, "a2000\na4999\n"), (5000, 9001, "a9000\na5000\n"), (2000, 2000, ""):
        done = consume(node, topic, "--from", f"@{1700000000000 + start}", "--until", f"@{1700000000000 + end}")
        assert (done.stdout, done.stderr) == (wanted, ""), done
    assert consume(node, topic, "--until", "@0").stdout == ""


def test_a_start_after_the_end_gets_a_warning(node):
    topic = timed_topic(node, "reversed", 1000, 2000, 3000)
    for start, end in ("-12h", "-1d"), ("2", "1"), ("-1", "@1700000001500"):
        done = consume(node, topic, "--grep", "a", "--from", start, "--until", end)
        assert f"the start (--from {start}) is after the end (--until {end})" in done.stderr and done.stderr.count("warning") == 1, done
    for start, end in ("-1d", "-12h"), ("1", "1"), ("1", "2"):
        assert consume(node, topic, "--from", start, "--until", end).stderr == ""


def test_a_group_says_that_it_has_passed_undecoded_records(node):
    search = topic_with(node, "passed", framed(12345, b"unknown")), "--field", "id=1"
    assert "group" not in consume(node, *search, status=1).stderr
    errors = consume(node, *search, "--group", "passer", status=1).stderr
    assert "the group has moved past them" in errors and "searched 0 records" in consume(node, *search, "--group", "passer").stderr, errors
    check_dohle(*re.search(r"`dohle (group reset-offsets .*)`", errors)[1].split(), "-b", node.address)
    assert "searched 1 record " in consume(node, *search, "--group", "passer", status=1).stderr


def test_the_hint_at_schemas_leaves_out_what_was_given(node):
    search = topic_with(node, "hinted", framed(12345, b"unknown")), "--field", "id=1"
    assert "give their schemas with --decode, " in consume(node, *search, status=1).stderr
    assert "give their schemas with --schema-registry URL or " in consume(node, *search, "--decode", status=1).stderr


def test_the_built_in_registry_decodes_for_a_filter_in_any_format(node):
    order = framed(node.registry.register("avro-value", AVRO), batches.varint(7) + bytes(8) + b"\0\0\0")
    topic = topic_with(node, "avro", order)
    assert consume(node, topic, "--field", "state=tea", "--print", "%o").stdout == "0"
    assert json.loads(consume(node, topic, "--field", "id=7", "--json").stdout)["valueDecoded"] == {"id": 7, "price": 0.0, "name": None, "state": "tea", "items": []}
    write(node, topic, framed(12345, b"unknown"))
    done = consume(node, topic, "--field", "id=7", "--print", "%o", status=1)
    assert done.stdout == "0" and "could not decode avro-0@1" in done.stderr and "--schema-id-prefix no" in done.stderr, done
    assert consume(node, topic, "--grep", "unknown", "--schema-id-prefix", "no", "--print", "%o").stdout == "1"


def test_a_schema_file_decodes_records_without_an_id(node, tmp_path):
    (schema := tmp_path / "order.avsc").write_text(AVRO)
    topic = topic_with(node, "bare", *(batches.varint(number) + bytes(8) + b"\0\0\0" for number in (7, 4242)))
    assert consume(node, topic, "--value-schema", schema, "--field", "id=4242", "--print", "%o").stdout == "1"


def test_a_number_as_the_key_does_not_fail_a_search_for_text(node):
    topic = topic_with(node, "numbers", b"tea", b"milk", key=(1700000000000).to_bytes(8))
    assert consume(node, topic, "--grep", "tea").stdout == "tea\n"


def test_json_that_is_too_deep_is_not_passed_over(node):
    topic = topic_with(node, "deep", b'{"id": 7, "a": ' + b"[" * 600 + b"]" * 600 + b"}")
    assert "too deeply nested" in consume(node, topic, "--field", "id=7", status=1).stderr


def test_a_group_commits_what_it_has_searched_and_sees_whole_header_names(node):
    topic = topic_with(node, "grouped", b"first", headers=[(b"a\0b", b"1")])
    write(node, topic, b"second", headers=[(b"a", b"1")])
    write(node, topic, b"third", b"fourth", headers=[(b"n%d" % i, b"") for i in range(300)])
    assert consume(node, topic, "--group", "searcher", "--header", "a=1").stdout == "second\n"
    assert consume(node, topic, "--group", "searcher").stdout == ""
    assert consume(node, topic, "--group", "other", "--header", "n299").stdout == "third\nfourth\n"
    assert consume(node, "__consumer_offsets", "--field", "data.offset=4", "--grep", "searcher", "--print", "%p", "--count", 1).stdout == "0"


def test_a_filter_follows_a_topic(node):
    topic = topic_with(node, "followed", b"tea 1", b"milk")
    with running(node, topic, "--grep", "tea", "--count", "2", "--wait", f"{DEADLINE_SECONDS}s") as consumer:
        assert consumer.stdout.readline() == "tea 1\n"
        write(node, topic, b"milk", b"tea 2", b"tea 3")
        assert (consumer.stdout.read(), consumer.wait()) == ("tea 2\n", 0)


def large_topic(node, name):
    """Much more than a pipe and two responses of 100 kB hold."""
    create(node, name)
    for first in range(0, 200, 10):
        write(node, name, *((b"%d " % offset).ljust(9000, b".") for offset in range(first, first + 10)))
    return name, "-X", "max.partition.fetch.bytes=100000"


@pytest.mark.parametrize("start, goes_on", [("earliest", True), ("1", False)])
def test_records_are_deleted_ahead_of_a_read(node, start, goes_on):
    topic, *small = large_topic(node, f"retention-{start}")
    with running(node, topic, *small, "--from", start) as consumer:
        lines = [consumer.stdout.readline()]
        assert not topic_calls.errors_of(ask(node, *topic_calls.delete_records(topic, [0], 155)))
        offsets, errors = [int(line.split()[0]) for line in (*lines, *consumer.stdout)], consumer.stderr.read()
        gap = re.search(r"offsets (\d+) to 154 were deleted before they were read", errors)
        assert gap and consumer.wait() == (not goes_on), errors
        assert offsets == [*range(not goes_on, int(gap[1])), *range(155, 200 * goes_on)]


def test_an_interrupted_search_is_no_success(node):
    with running(node, *large_topic(node, "interrupted"), "--grep", ".") as consumer:
        consumer.stdout.readline()
        consumer.send_signal(signal.SIGINT)
        errors = consumer.communicate()[1]
        assert consumer.returncode == 1 and "interrupted before the end of the search" in errors, errors


def test_a_terminal_shows_progress_below_the_matches(node):
    topic, (master, terminal), shown = topic_with(node, "shown", b"milk"), pty.openpty(), bytearray()
    with running(node, topic, "--grep", "tea", "--follow", "--count", "1", stdout=terminal, stderr=terminal) as consumer:
        until(lambda: shown.extend(os.read(master, 4096)) or b"1 records, " in shown)
        write(node, topic, b"tea")
        until(lambda: shown.extend(os.read(master, 4096)) or b"1 matched" in shown)
        assert consumer.wait() == 0 and b"\r\x1b[Ktea\r\n" in shown, shown
    os.close(master)
    os.close(terminal)


def test_a_record_without_a_timestamp_can_be_copied(node):
    create(node, "timeless")
    create(node, "timeless-copy")
    assert produce_errors(node, "timeless", batches.batch(first_ms=-1)) == [0]
    line = consume(node, "timeless", "--json").stdout
    check_dohle("produce", "timeless-copy", "--format", "json", "-b", node.address, input=line)
    assert json.loads(line)["timestamp"] == json.loads(consume(node, "timeless-copy", "--json").stdout)["timestamp"] == -1


def test_a_setting_that_needs_a_group_is_named(node, tmp_path):
    topic, unused = topic_with(node, "tuned", b"tea"), ["queued.max.messages.kbytes", "socket.receive.buffer.bytes", "reconnect.backoff.ms", "session.timeout.ms"]
    (file := tmp_path / "client.properties").write_text("".join(f"{name}=10000\n" for name in [*unused, "fetch.max.wait.ms", "max.partition.fetch.bytes", "linger.ms"]))
    options = ("-F", file, "-X", "socket.keepalive.enable=false", "-X", "socket.nagle.disable=true", "-X", "fetch.max.wait.ms=100")
    done = consume(node, topic, *options)
    assert done.stdout == "tea\n" and re.findall(r"property (\S+) has no effect without --group", done.stderr) == [*unused, "socket.keepalive.enable"], done
    assert "no effect" not in consume(node, topic, *options, "--group", "tuned").stderr
