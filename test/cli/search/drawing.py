"""Draws topics and filters, and puts the topics on a server. oracle.py says what the filters find.

No producer can write an old message format or a gap any more, so the topics are written as segments while the server is stopped.
A small vocabulary makes filters match often, and nearly match even more often.
"""
import gzip
import json
import struct
from compression import zstd
from pathlib import Path
from typing import NamedTuple

import batches
import hypothesis
import kmsg
from dohle import until
from hypothesis import strategies as st
from oracle import Condition, Part, Record
from schema_registry import framed
from topic_client import create, list_offsets, produce_errors

START_MS = 1700000000000
APPEND_TIME, TRANSACTIONAL, CONTROL = 0x08, 0x10, 0x20
SETTINGS = {"log.retention.ms": -1, "offsets.topic.num.partitions": 1, "group.initial.rebalance.delay.ms": 0}
WORDS = ["order-17", "order-170", "ORDER-17", "Müller", "MÜLLER", "muller", "desk", "de\u017f\u212a", "a/b", 'say "tea"', "tea", "c:\\tea", "two\nlines", "🍵", "7", ""]
NUMBERS = [7, 70, -7, 12.5, 7.0]
NAMES = ["id", "name", "items", "sku", "a.b", "größe"]
NEARLY_JSON = [b'{"id": 7, "name": %s' % rest for rest in (b'"tea\\u00', b'"\\x"}', b"07}", b"7.}", b"-}", b"7,}", b"[7,]}", b"7} 7", b"tru}", b"7]", b"-7e+1} ", b"NaN}", b"{}}")]
HEADERS = [b"trace", b"retry", b"Trace", b"tea"]
AVRO = json.dumps({"type": "record", "name": "Order", "fields": [
    {"name": "id", "type": "long"}, {"name": "price", "type": "double"}, {"name": "name", "type": ["null", "string"]},
    {"name": "state", "type": {"type": "enum", "name": "State", "symbols": ["tea", "desk"]}},
    {"name": "items", "type": {"type": "array", "items": {"type": "record", "name": "Item", "fields": [{"name": "sku", "type": "string"}]}}}]})
PROTOBUF = 'syntax = "proto3"; message Order { int64 id = 1; string name = 2; repeated Item items = 3; } message Item { string sku = 1; }'
SCHEMAS = [(AVRO, "AVRO"), (PROTOBUF, "PROTOBUF"), ('"string"', "AVRO")]
AVRO_ID, PROTOBUF_ID, STRING_ID, UNKNOWN_ID = 1, 2, 3, 99


def settings(count, shrinks=False):
    return hypothesis.settings(max_examples=count, deadline=None, database=None, report_multiple_bugs=False, suppress_health_check=list(hypothesis.HealthCheck),
                               phases=[hypothesis.Phase.generate, *[hypothesis.Phase.shrink] * shrinks])


# ---- records. Hypothesis draws a topic's shape, and a seeded generator fills it, because a drawn example has little room.

def compact(value):
    return json.dumps(value, ensure_ascii=False, separators=(",", ":")).encode()


def document(random, depth=0):
    kind = random.random()
    if depth == 0 or (depth < 3 and kind < 0.2):
        return {name: document(random, depth + 1) for name in random.sample(NAMES, random.randint(1, 4))}
    if depth < 3 and kind < 0.4:
        return [document(random, depth + 1) for _ in range(random.randint(0, 3))]
    return random.choice([*WORDS, *NUMBERS, True, None])


def spell(random, value):
    """JSON as one of several writers would write it."""
    text = json.dumps(value, ensure_ascii=random.random() < 0.5, separators=random.choice([(",", ":"), (", ", ": "), (",\n", " :\t")]))
    return text.replace(*random.choice([("", ""), ("", ""), ("/", "\\/"), ("-17", "\\u002D17"), ("ea", "\\u0065a"), ("sku", "s\\u006bu")])).encode()


def delimited(number, data):
    return bytes([number << 3 | 2]) + kmsg.uvarint(len(data)) + data


def order(random):
    """A schema id, a payload and its JSON."""
    number, name, skus = random.choice([7, 70, 170]), random.choice([*WORDS[:-1], None]), random.sample(WORDS[:-1], random.randint(0, 2))
    items = [{"sku": sku} for sku in skus]
    if random.random() < 0.5:
        payload = b"\x08" + kmsg.uvarint(number) + (delimited(2, name.encode()) if name else b"") + b"".join(delimited(3, delimited(1, sku.encode())) for sku in skus)
        return PROTOBUF_ID, payload, compact({field: value for field, value in {"id": str(number), "name": name, "items": items}.items() if value})
    price, state = random.choice([7.0, 12.5]), random.randint(0, 1)
    payload = batches.varint(number) + struct.pack("<d", price) + (b"\2" + batches.sized(name.encode()) if name else b"\0") + batches.varint(state)
    payload += (batches.varint(len(skus)) if skus else b"") + b"".join(batches.sized(sku.encode()) for sku in skus) + b"\0"
    return AVRO_ID, payload, compact({"id": number, "price": price, "name": name, "state": ["tea", "desk"][state], "items": items})


def value_of(random, kind, has_headers):
    """The value, and any header that names its schema."""
    if kind == "json":
        return Part(spell(random, document(random))), ()
    if kind == "long":  # Such records cross the end of the window in which a batch is decompressed.
        return Part(spell(random, {"pad": "." * random.choice([3000, 30000, 70000]), **document(random)})), ()
    if kind == "text":
        word = random.choice(WORDS).encode()
        return Part(random.choice([None, word, b"\xff" + word, b"\0\0\0\0\0" + word, b"a M\\u00fcller " + word, random.choice(NEARLY_JSON)])), ()
    schema, payload, decoded = order(random)
    indexes = b"\0" * (schema == PROTOBUF_ID)
    if kind == "undecodable":
        flaws = [delimited(3, b"\x0a\x05cut"), delimited(3, delimited(1, b"\xff")), b"\x08"]
        invalid = indexes + payload + random.choice(flaws) if indexes else payload[:-1]
        return Part(framed(random.choice([schema, schema, UNKNOWN_ID]), invalid), True), ()
    if has_headers and random.random() < 0.3:
        return Part(payload, True, decoded), ((b"__value_schema_id", framed(schema, indexes)),)
    return Part(framed(schema, indexes + payload), True, decoded), ()


def contents(random, kinds, has_headers):
    word = random.choice(WORDS)
    key = random.choice([Part(None), Part(word.encode()), Part(word.encode()), Part(spell(random, word)),
                         *[Part(framed(STRING_ID, batches.sized(word.encode())), True, compact(word))] * ("schema" in kinds)])
    value, headers = value_of(random, random.choice(kinds), has_headers)
    for _ in range(random.choice([0, 1, 3]) * has_headers):
        word = random.choice(WORDS)
        headers += ((random.choice(HEADERS), random.choice([None, word.encode(), word.encode(), spell(random, word)])),)
    return key, value, headers


# ---- batches

def snappy(data):
    """Java's framing, with blocks that are one literal."""
    pieces = [data[at:at + 32768] for at in range(0, len(data), 32768)]
    blocks = [kmsg.uvarint(len(piece)) + b"\xf4" + struct.pack("<H", len(piece) - 1) + piece for piece in pieces]
    return b"\x82SNAPPY\0" + struct.pack(">ii", 1, 1) + b"".join(struct.pack(">i", len(block)) + block for block in blocks)


def lz4(data):
    """A frame with blocks that are stored as they are."""
    blocks = [data[at:at + 65536] for at in range(0, len(data), 65536)]
    return b"\x04\x22\x4d\x18\x60\x40\x82" + b"".join(struct.pack("<I", len(block) | 1 << 31) + block for block in blocks) + bytes(4)


CODECS = [bytes, lambda data: gzip.compress(data, 1, mtime=0), snappy, lz4, zstd.compress]


def messages(records, magic, codec):
    base = records[0].offset if magic == 1 and codec else 0
    inner = b"".join(batches.message(r.value.data, r.key.data, magic, r.timestamp, offset=r.offset - base) for r in records)
    return batches.message(CODECS[codec](inner), None, magic, max(r.timestamp for r in records), codec, records[-1].offset) if codec else inner


class Partition:
    """`records` has the aborted ones too. `stable` is the last stable offset."""

    def __init__(self):
        self.records, self.segment, self.end, self.stable = [], b"", 0, 0
        self.open = {}  # For each producer, the first offset of its transaction.

    def append(self, records, span, codec, attributes, producer):
        first_ms = records[0].timestamp if records else START_MS
        encoded = [batches.record(r.value.data, r.key.data, r.offset - self.end, r.timestamp - first_ms, r.headers) for r in records]
        self.segment += batches.batch(encoded, base=self.end, epoch=0, last=span - 1, attributes=attributes | (codec if records else 0), first_ms=first_ms,
                                      max_ms=max((r.timestamp for r in records), default=first_ms), compress=CODECS[codec](b"".join(encoded)) if records else None,
                                      **({"pid": producer, "producer_epoch": 0, "sequence": -1 if attributes & CONTROL else self.end} if producer else {}))

    def end_transaction(self, producer, outcome):
        marker = Record(self.end, START_MS, Part(struct.pack(">hh", 0, outcome == "committed")), Part(bytes(6)), (), None)
        self.append([marker], 1, 0, TRANSACTIONAL | CONTROL, producer)
        self.records = [r._replace(transaction=outcome) if r.transaction == producer else r for r in self.records]
        self.end += 1
        del self.open[producer]

    def visible(self, committed=True):
        return [r for r in self.records if not committed or (r.transaction != "aborted" and r.offset < self.stable)]


class Shape(NamedTuple):
    kinds: list[str]
    codecs: list[int]
    has_old_formats: bool
    has_transactions: bool
    is_compacted: bool
    is_ordered: bool


def fill(random, shape, batch_count):
    partition, now_ms = Partition(), START_MS
    magics = sorted(random.choice([0, 1, 2]) if shape.has_old_formats else 2 for _ in range(batch_count))
    for magic in magics:
        span, codec = random.choice([1, 3, 12]), min(random.choice(shape.codecs), [2, 3, 4][magic])
        producer = random.choice([None, 1, 2]) if shape.has_transactions and magic == 2 else None
        append_time = magic == 2 and random.random() < 0.1
        # Compaction keeps the partition's last offset, and may leave a batch without records.
        offsets = [o for o in range(partition.end, partition.end + span) if not shape.is_compacted or random.random() < 0.6 or (magic < 2 and o == partition.end + span - 1)]
        offsets = offsets or [partition.end] * (producer is not None or random.random() < 0.5)
        records = []
        for offset in offsets:
            now_ms += 0 if append_time else random.randint(0, 1000)
            timestamp = -1 if magic == 0 else now_ms if shape.is_ordered or append_time else START_MS + random.randint(0, 30000)
            records.append(Record(offset, timestamp, *contents(random, shape.kinds, magic == 2), producer))
        if magic < 2:
            partition.segment += messages(records, magic, codec)
        else:
            partition.append(records, span, codec, APPEND_TIME * append_time | TRANSACTIONAL * bool(producer), producer)
        if producer:
            partition.open.setdefault(producer, partition.end)
        partition.records += records
        partition.stable = partition.end = partition.end + span
        for producer in [p for p in partition.open if random.random() < 0.4]:
            partition.end_transaction(producer, random.choice(["committed", "aborted"]))
    for producer in [p for p in partition.open if random.random() < 0.8]:
        partition.end_transaction(producer, random.choice(["committed", "aborted"]))
    partition.records = [r._replace(transaction="open") if r.transaction in partition.open else r for r in partition.records]
    partition.stable = min(partition.open.values(), default=partition.end)
    return partition


@st.composite
def topics(draw):
    """A list of Partition."""
    kinds = st.sampled_from([["json"], ["json", "text"], ["json"] * 6 + ["long"], ["schema"], ["json"] * 4 + ["text", "schema"], ["schema"] * 9 + ["json", "undecodable"]])
    shape = Shape(draw(kinds), draw(st.lists(st.integers(0, 4), min_size=1, max_size=3)), *(draw(st.booleans()) for _ in range(4)))
    random = draw(st.randoms(use_true_random=True))
    return [fill(random, shape, count) for count in draw(st.lists(st.sampled_from([6, 0, 1, 20]), min_size=1, max_size=4))]


def draw_topics(count, seed):
    """Returns them by name."""
    drawn = []
    hypothesis.seed(seed)(settings(count)(hypothesis.given(topics())(lambda topic: drawn.append(topic))))()
    return {f"drawn-{number}": topic for number, topic in enumerate(drawn)}


def register(add):
    """`add(subject, text, kind)` registers a schema in an empty registry, and returns its id."""
    assert [add(f"drawn-{number}", *schema) for number, schema in enumerate(SCHEMAS)] == [AVRO_ID, PROTOBUF_ID, STRING_ID]


def store(server, drawn):
    """`server` is a running Node or Kafka with SETTINGS and one log directory. It is restarted."""
    def ends(name):
        return list_offsets(server, name, range(len(drawn[name])))

    for name, topic in drawn.items():
        create(server, name, len(topic), settle=False)
    until(lambda: all(error == 0 for name in drawn for error, _ in ends(name)), "leaders")
    for name, topic in drawn.items():  # Dohle makes a partition's folder for its first record.
        assert not any(produce_errors(server, name, batches.batch(), range(len(topic))))
    server.stop()
    for name, topic in drawn.items():
        for index, partition in enumerate(topic):
            folder = Path(server.directory, f"{name}-{index}")
            for path in folder.glob("0*"):
                path.unlink()
            (folder / f"{0:020}.log").write_bytes(partition.segment)
    for file in (".kafka_cleanshutdown", "recovery-point-offset-checkpoint", "replication-offset-checkpoint"):
        Path(server.directory, file).unlink(missing_ok=True)
    server.start()
    for name, topic in drawn.items():
        until(lambda: sorted(ends(name)) == sorted((0, partition.end) for partition in topic), f"the end offsets of {name}")  # noqa: B023


# ---- filters

@st.composite
def conditions(draw):
    """Up to three, with at most one key. They agree in case and syntax, as the command's options do."""
    ignores_case, is_regex = draw(st.sampled_from([False, False, True])), draw(st.sampled_from([False, False, False, True]))
    words = st.sampled_from(["order-[0-9]+", "M[üu]ller", "^tea", "tea|7", "desk", "[0-9]", "two\\nlines", "(say|c:)[^x]+"] if is_regex else WORDS)
    parts = st.sampled_from(["der-1", "ller", "ü", "u00fc", '"id":7', "sku", "trace", '"tea"', "\\", "12.5", "absent"])
    paths = st.sampled_from(["id", "name", "items.sku", "items[0].sku", "items[*].sku", "$.items[1]", ".name", "items", "a.b", "größe", "id.id", "price", "state", "sku.0"])
    values = words if is_regex else words | st.sampled_from(["7", "70", "7.0", "12.5", "true", "null", '"7"', '"M\\u00fcller"', "tea"])
    texts = {"grep": words if is_regex else words | parts, "key": words,
             "header": st.tuples(st.sampled_from(HEADERS).map(bytes.decode), words.map("={}".format) | st.just("")).map("".join),
             "field": st.tuples(paths, st.sampled_from(["=", " = ", "==", " == "]), values).map("".join) | paths}
    kinds = draw(st.lists(st.sampled_from(["field", "field", "grep", "grep", "key", "header"]), min_size=1, max_size=3).filter(lambda k: k.count("key") < 2))
    return [Condition(kind, draw(texts[kind]), ignores_case, is_regex) for kind in kinds[:draw(st.sampled_from([1, 1, 1, 3, 0]))]]
