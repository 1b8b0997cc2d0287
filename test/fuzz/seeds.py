#!/usr/bin/env python3
"""Seeds of the fuzzing targets from the golden vectors.

    seeds.py TARGET FOLDER      one file a seed, as libFuzzer wants them
    seeds.py TARGET FILE.pack   one file, each seed behind its length, as replay/replay.c wants them
"""
import base64
import gzip
import hashlib
import json
import re
import ssl
import struct
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent


def vectors():
    with gzip.open(ROOT / "test/golden/vectors/kafka.tsv.gz", "rt") as lines:
        for line in lines:
            if line[0] != "#":
                name, version, _, _, hexes, text = line.rstrip("\n").split("\t")
                yield name, int(version), bytes.fromhex(hexes), text


def message_names():
    """All messages in the order of their names: what the targets' first two bytes choose from."""
    return sorted(path.stem for path in (ROOT / "schema/messages").glob("*.json"))


def seed_message():
    index = {name: i for i, name in enumerate(message_names())}
    oldest = {}
    for name, version, body, _ in vectors():
        first = oldest.setdefault(name, version)
        yield struct.pack(">HB", index[name], version - first) + body


def seed_json():
    index = {name: i for i, name in enumerate(message_names())}
    oldest = {}
    for name, version, _, text in vectors():
        first = oldest.setdefault(name, version)
        yield struct.pack(">HB", index[name], version - first) + text.encode()


def schema(name):
    text = (ROOT / f"schema/messages/{name}.json").read_text()
    return json.loads(re.sub(r"^\s*//.*$", "", text, flags=re.M))


def seed_frame():
    for name, version, body, _ in vectors():
        if not name.endswith(("Request", "Response")):
            continue
        message = schema(name)
        key, since = message["apiKey"], message["flexibleVersions"]
        flexible = since != "none" and version >= int(since[:-1])
        if name.endswith("Request"):
            header = struct.pack(">hhi", key, version, 7) + b"\0\x02me" + b"\0" * flexible
            choice = bytes([1, 0, 0])
        else:
            header = struct.pack(">i", 7) + b"\0" * (flexible and key != 18)
            choice = bytes([0, key, version - int(message["validVersions"].split("-")[0])])
        yield choice + struct.pack(">i", len(header) + len(body)) + header + body


def seed_pcap():
    """The capture of real programs, whole and connection by connection."""
    sys.path.insert(0, str(ROOT / "test/protocol/wire"))
    import packets
    head, found = packets.read(gzip.decompress((ROOT / "test/protocol/wire/kafka-4.4.pcap.gz").read_bytes()))
    by_ports = {}
    for packet in found:
        at = 14 + 4 * (packet[2][14] & 15) if packet[2][12:14] == b"\x08\0" else 54
        by_ports.setdefault(frozenset((packet[2][at:at + 2], packet[2][at + 2:at + 4])), []).append(packet)
    for style, some in enumerate(by_ports.values()):
        yield bytes([style % 3]) + packets.write(head, some[:60])


def seed_keystore():
    """The sample JKS stores, and their certificate as PEM, behind each choice that the target's first byte makes."""
    stores = [path.read_bytes() for path in sorted((ROOT / "test/security/tls/stores").glob("*.jks"))]
    pem = ssl.DER_cert_to_PEM_cert(stores[1].partition(b"X.509")[2][4:-20]).encode()
    for choice in range(4):
        yield from (bytes([choice]) + store for store in stores)
        yield bytes([4 + choice]) + pem


def seed_record():
    """A vector behind each choice that the target's first byte makes."""
    for path in sorted((ROOT / "test/golden/records").glob("*.bin")):
        yield b"\x01" + path.read_bytes()
    for codec in range(5):
        for path in sorted((ROOT / "test/golden/records").glob("v2-*-CreateTime.bin")):
            yield bytes([2 + 4 * codec, 11]) + path.read_bytes()[61:]


def seed_declare():
    for path in sorted((ROOT / "test/cli/apply").rglob("*.y*ml")):
        yield path.read_bytes()
    yield b"orders:3:1:compact"
    yield b"schemas: {a: {type: avro, schema: [b], references: [{name: b, subject: b}]}, b: {type: json, schema: !!binary e30=}}"
    yield json.dumps({"topics": {"t": {"records": [{"value": "\U0001f600"}]}}, "users": {"u": {"password-file": "p"}}}).encode()


def seed_jaas():
    for module in ("PlainLoginModule", "com.sun.security.auth.module.Krb5LoginModule", "example.OtherLoginModule"):
        for options in ("", 'user_a="b\\"\\101\\n" c=d', "/* x */ a = 'b' // y\n"):
            entry = f"{module} required {options};"
            yield entry.encode()
            yield f"Client {{ {entry} }};\r\nKafkaServer {{ {entry} {entry} }};".encode()


def seed_manifest():
    for path in sorted((ROOT / "test/golden/tiered").rglob("*.rsm-manifest")):
        yield path.read_bytes()


def seed_schemas():
    types = {"AVRO": b"\0", "JSON": b"\1", "PROTOBUF": b"\2"}
    for name, members in (("forms", ["input"]), ("compatibility", ["old", "new"])):
        for line in (ROOT / f"test/golden/registry/{name}.jsonl").read_text().splitlines():
            row = json.loads(line)
            yield types[row["schemaType"]] + b"\xff".join(row[member].encode() for member in members)


def seed_sasl():
    yield from (b"\0\0alice\0secret", b"\0bob\0alice\0secret", b"\0alice")
    for mechanism, proof in ((b"\1", b"A" * 43 + b"="), (b"\2", b"A" * 86 + b"==")):
        for first in (b"n,,n=alice,r=x", b"n,a=a=2C=3D,n=a=2C=3D,r=x,a=b", b"n,,n=alice,r=x,tokenauth=true"):
            yield mechanism + first + b"\xff@,x=y,p=" + proof
    yield b"\3n,a=b,\1auth=Bearer eyJhbGciOiJub25lIn0.eyJzdWIiOiJhIiwiZXhwIjo5LCJzY29wZSI6ImEifQ.\1x=y\1\1\xff\1"
    yield b'\4{"sub":"a\\u00e9","iat":1.5,"exp":1e3,"scope":["b","a"],"x":{"y":null}}'


def seed_jwt():
    """Valid logins, each followed by its SHA-256. Those without a JWKS and a signature are signed by the target."""
    seeds = []
    for line in (ROOT / "test/fuzz/jwt.jsonl").read_text().splitlines():
        vector = json.loads(line)
        key = vector["key"]
        token = [base64.urlsafe_b64decode(part + "==") for part in vector["token"].split(".")]
        seeds.append(vector["token"].encode() + b"\xff\xff" + json.dumps({"keys": [key]}).encode())
        for keys in ([key], [{"kty": "oct", "k": "AA"}, {**key, "use": "sig", "key_ops": ["verify"]}]):
            seeds.append(b"\xff".join([*token[:2], json.dumps({"keys": keys}).encode(), token[2]]))
    for header in (b'{"alg":"EdDSA"}', b'{"alg":"EdDSA","kid":"k","crib":[]}'):
        for claims in (b'"aud":"kafka","scope":"a b"', b'"aud":["x", "kafka"],"nbf":2,"scope":["a"," b"],"x":{"y":null}'):
            seeds.append(header + b'\xff{"sub":"a\\u00e9","iss":"issuer","iat":1.5,"exp":1e3,' + claims + b"}")
    return [seed + hashlib.sha256(seed).digest() for seed in seeds]


def varint(number):
    number &= (1 << 64) - 1
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def zigzag(number):
    return varint(number << 1 ^ number >> 63)


def field(number, *parts):
    """A Protobuf field: a varint, a double, or else bytes with their length."""
    if isinstance(parts[0], int):
        return varint(number << 3) + varint(parts[0])
    if isinstance(parts[0], float):
        return varint(number << 3 | 1) + struct.pack("<d", parts[0])
    return varint(number << 3 | 2) + varint(sum(map(len, parts))) + b"".join(parts)


def avro_records():
    """Of serde/all.avsc: each branch of its union alone, and all in a block with a size."""
    def sized(data):
        return zigzag(len(data)) + data
    values = [b"", b"\1", zigzag(-70000), zigzag(2 ** 62), struct.pack("<f", 0.1), struct.pack("<d", -1e300), sized("a\u202e\x1b\U0001f600".encode()),
              sized(b'\0"\xfe'), zigzag(1), b"\xfe\0\0\1", zigzag(2) + sized(b"a") + b"\0" + sized(b"b") + b"\2\0\0", zigzag(9) + b"\0",
              b"".join(map(zigzag, (19000, 1000, 10 ** 9, 17 * 10 ** 11, -10 ** 15, 2 ** 60))), sized(b"\x80" + b"\7" * 12) + b"\2" + sized(b"EUR"), b"\0"]
    items = [zigzag(branch) + value for branch, value in enumerate(values)]
    yield from (zigzag(1) + item + b"\0" for item in items)
    yield zigzag(-len(items)) + sized(b"".join(items)) + b"\0"
    yield (zigzag(1) + zigzag(len(items) - 1)) * 160 + b"\0" * 161


def proto3_records():
    value = field(5, field(1, field(1, b"k"), field(2, field(6, field(1, field(2, 1.5)), field(1, field(1, 0)), field(1, field(3, b"s"))))))
    time = field(1, 1700000000) + field(2, 5000)
    yield field(1, -1) + field(2, zigzag(-5), zigzag(2 ** 62)) + field(3, "a\n\u202e\U000e0020".encode()) + field(4, b"\0\xfe")
    yield field(5, 1e300) + field(5, struct.pack("<d", float("nan"))) + b"\x35" + struct.pack("<f", 0.1) + field(10, 1) + field(11, 2.0) + field(99, 1)
    yield field(7, field(7, field(1, 1))) + field(8, field(1, b"k"), field(2, field(1, 2))) * 2 + field(9, field(1, -3), field(2, 1))
    for name, inner in ((b"fuzz.Node", field(1, 1)), (b"google.protobuf.Duration", time), (b"google.protobuf.Value", value)):
        yield field(12, field(1, b"t/" + name), field(2, inner))
    yield field(13, time) + field(14, field(1, -3), field(2, -1000000))
    yield field(15, value) + field(16, field(1, b"a_b.c"), field(1, b"d")) + field(17, field(1, 7))
    yield field(18, field(1, b"\x85\1"), field(2, 5), field(3, 2)) + field(19, field(1, 2026), field(2, 1), field(3, 31)) + field(20, field(1, 23), field(4, 5))
    nested = b""
    for _ in range(59):
        nested = field(7, nested)
    yield nested


def proto2_records():
    node = field(1, 1)
    yield node + field(2, struct.pack("<ii", -1, 2)) + field(3, b"a\xfe")
    yield node + b"\x23" + field(1, node) + field(2, 1) + field(2, 9) + b"\x24"
    yield node + b"\x2b" + node + b"\x2c" + b"\x4b\x4b\x4c\x4c"
    yield node + field(5, node) + field(6, field(1, 1), field(2, node)) + field(100, node)


def seed_serde():
    """See serde.c for the first two bytes."""
    readable, has_header, is_json, prefixed, bare = 1, 2, 4, 8, 16
    documents = [{"integer": 9, "number": 0.25, "text": "a\u00e9", "x-a": True}, {"unique": [1, "a", [1.5], {"a": 1, "b": 2}, {"b": 2}]},
                 {"tuple": [{"a": [1]}, None]}, {"flag": True, "choice": {"choice": None}}, {"children": [{"text": "a"}, {"children": [{"choice": 1}]}]}]
    records = [avro_records(), (json.dumps(document).encode() for document in documents), proto3_records(), proto2_records()]
    for choice, some in enumerate(records):
        for record in some:
            prefix = b"\0\0\0\0\7" + b"\0" * (choice >= 2)
            yield from (bytes([choice, bare]) + record, bytes([choice, readable]) + prefix + record)
        yield bytes([choice, has_header]) + b"\0\0\0\0\7\0" + record
    for index in range(4):
        yield bytes([2, prefixed]) + b"\0\0\0\0\7" + zigzag(2) + zigzag(0) + zigzag(index) + field(1, 5)
    plain = [1, 2.5, "a", None, "RED", {"k": None}, {"value": "-1.5"}, {"values": []},
             {"date": "2026-01-31", "timeMs": "23:00:01.5", "timeUs": 1, "stampMs": "2026-01-31T00:00:00+01:00", "localUs": 2, "stampNs": 3}]
    yield from (bytes([0, is_json]) + json.dumps({"values": [value]}).encode() for value in plain)
    yield bytes([2, is_json]) + b'{"small":"1e2","data":"-_8","time":"2026-01-31T00:00:00.5+01:00","duration":"-1.5s","colors":{"1":1}}'
    yield bytes([2, is_json]) + b'{"any":{"@type":"t/google.protobuf.Struct","value":{"a":[null,1]}},"mask":"aB,c","doubles":["NaN"]}'
    yield bytes([3, is_json]) + b'{"id":1,"item":[{"colors":["RED",2]}],"[others]":[{"id":2}],"flags":{"true":{"id":3}}}'
    for choice, text, record in (
            (4, b'"bytes"', b"\2a"), (4, b'{"type":"fixed","name":"F","size":2,"logicalType":"decimal","precision":4,"scale":1}', b"\1\2"),
            (4, b'{"type":"record","name":"R","fields":[{"name":"a","type":["null","R"],"default":null}]}', b"\2\2\0"),
            (5, b'{"items":{"$ref":"#"},"type":"array"}', b"[[],[[]]]"),
            (6, b'syntax="proto3";message M{map<int32,M> a=1;message N{}repeated float b=2;}', field(1, field(1, 1), field(2, b""))),
            (6, b'syntax="proto3";package google.protobuf;message Timestamp{int64 seconds=1;int32 nanos=2;}', field(1, 1)),
            (6, b'syntax="proto3";package google.protobuf;message Any{string type_url=1;bytes value=2;}', field(1, b"t/google.protobuf.Any")),
            (6, b'edition="2023";message M{M a=1[features.message_encoding=DELIMITED];}', b"\x0b\x0c")):
        yield bytes([choice, bare]) + text + b"\xff" + record


def seed_consumer_protocol():
    """Kafka's vectors, and messages with the target's topics, also of an unknown version."""
    def array(items):
        return struct.pack(">i", len(items)) + b"".join(items)
    yield from (struct.pack(">h", version) + body for name, version, body, _ in vectors() if name.startswith("ConsumerProtocol"))
    names = [struct.pack(">h", len(name)) + name for name in (b"orders", b"a", b"unknown", b"a")]
    owned = array([name + array([struct.pack(">i", partition) for partition in (2, 0, -1, 2)]) for name in names])
    for version in range(5):
        for user_data in (b"\xff" * 4, b"\0\0\0\1x"):
            yield struct.pack(">h", version) + array(names) + user_data + owned + struct.pack(">i", 3) + names[1]
            yield struct.pack(">h", version) + owned + user_data


def seed_telemetry():
    """Gauges, sums and histograms, with an attribute of each type."""
    for value in (field(1, b'a"\\\n\xc3\xa9'), field(2, 1), field(3, -7), field(4, 0.5), field(5, b"")):
        pair = field(1, b"node.id") + field(2, value)
        for kind, point in ((5, field(7, pair) + field(4, 1.5)), (7, field(7, pair) * 2 + field(6, 5e-324)), (9, field(9, pair) + field(4, 1e-323) + field(5, 2.5))):
            yield field(1, field(2, field(2, field(1, b"org.apache.kafka.producer.x"), field(kind, field(1, point) * 2, field(2, 1)))))


def seed_private_field():
    """Most layouts accept zeros, and short strings."""
    for choice in range(256):
        yield from (bytes([choice]) + value for value in (bytes(80), b"\0\1" * 40, varint(10000 + choice % 64) + b"\x30" + bytes(48)))


def seed_registry_topic():
    """Runs of a recorded topic, and the kinds of record that it lacks."""
    rows = [json.loads(line) for line in (ROOT / "test/golden/registry/topic.jsonl").read_text().splitlines()]
    lines = [f"{row['key']}\t{row['value'] or ''}\n" for row in rows]
    yield from ("".join(lines[at:at + 3]).encode() for at in range(0, len(lines), 2))
    subject = {"subject": ":.c:s"}
    content = {"id": 7, "schema": "{}", "schemaType": "JSON", "references": [{"name": "n", "subject": "r", "version": 1}],
               "metadata": {"tags": {"a": ["b"]}, "properties": {"k": "v"}, "sensitive": ["k"]}, "ruleSet": {"domainRules": []}, "other": 1}
    first = json.dumps({"keytype": "SCHEMA", **subject, "version": 1, "magic": 1}) + "\t" + json.dumps({**subject, "version": 1, **content})
    for key, value in (("SCHEMA", {**content, "version": 1, "deleted": True}), ("CONFIG", {"compatibilityLevel": "FULL", "alias": "t"}), ("MODE", {"mode": "IMPORT"}),
                       ("DELETE_SUBJECT", {"version": 1}), ("CLEAR_SUBJECT", {}), ("CONTEXT", {"tenant": "default", "context": ".c"})):
        key = json.dumps({"keytype": key, **subject, **{name: value[name] for name in ("version", "tenant", "context") if name in value}, "magic": 0})
        yield f"{first}\n{key}\t{json.dumps({**subject, **value})}\n{key}\t\n".encode()


def archive_objects(vector):
    """Two restore points. The second adds this file of test/golden/records after a gap, and its state has a base."""
    def write(sequence):
        return f"{sequence:012}-{1:016x}"
    batch = (ROOT / "test/golden/records/v2-commit.bin").read_bytes()
    data = [bytes(8) + batch[8:], (ROOT / f"test/golden/records/{vector}.bin").read_bytes()]
    producer, pair = {"producerId": 5, "epoch": 1}, {"name": "topic", "valueBase64": "/w=="}
    objects, parent = {}, ""
    for sequence, start, end in ((1, 0, 1), (2, 1, 1 << 20)):
        name, state = f"manifests/{write(sequence)}-{sequence}000.point", f"states/{write(sequence)}"
        partition = {"generation": 0, "sinceMs": 1, "start": 0, "end": end, "leaderEpoch": 0, "lastEpoch": 0, "lastCrc": -1, "lastManifest": sequence,
                     "open": [{**producer, "commit": False}], "revoked": [{**producer, "offset": 0}]}
        topic = {"name": "t", "id": "A" * 21 + "Q", "replicationFactor": 1, "partitions": [partition]}
        chunk = {"topic": "t", "partition": 0, "generation": 0, "start": start, "end": end, "records": 1, "position": 0, "size": len(data[start]), "crc": 0,
                 "previousManifest": start, "anchorManifest": start}
        objects[f"data/{write(sequence)}-0"] = data[start]
        objects[state] = {"version": 1, "clusterId": None, "nextGeneration": 1, "topics": [topic], "selection": [pair]}
        objects[name] = {"version": 1, "name": name, "parent": parent, "state": state, "stateBase": f"states/{write(1)}" * start, "stateCrc": 0, "pointMs": 1,
                         "objects": [{"name": f"data/{write(sequence)}-0", "chunks": [chunk]}]}
        objects[f"confirmed/{write(sequence)}"] = b""
        parent = name
    return objects


def integers(value):
    """Each integer member within nested JSON, as its object and its name."""
    for name, member in value.items() if isinstance(value, dict) else enumerate(value):
        if isinstance(member, (dict, list)):
            yield from integers(member)
        elif type(member) is int:
            yield value, name


def seed_archive():
    """See archive.c for the first byte."""
    def pack(options, objects):
        return bytes([options]) + b"\n==\n".join(name.encode() + b"\n" + (content if isinstance(content, bytes) else json.dumps(content, separators=(",", ":")).encode())
                                                 for name, content in objects.items())
    for vector in ("v2-compacted", "v2-transaction-wrap", "v2-zstd-22", "v0-none-NoTimestampType", "v1-gzip-CreateTime", "v1-lz4-LogAppendTime"):
        yield pack(0, archive_objects(vector))
    whole = archive_objects("v2-abort")
    data, state, manifest, confirmation = list(whole)[4:]
    yield from (pack(1, {name: whole[name] for name in whole if name != lost}) for lost in whole)
    yield pack(0, {**whole, confirmation.replace("confirmed", "pruned"): b"", f"latest/{999999999997}-{1:016x}": b"", f"damaged/{0:012}-{1:016x}": b""})
    rival = manifest.replace("1-2000.point", "2-2001.checkpoint")
    yield pack(0, {**whole, rival: {**whole[manifest], "name": rival}})
    text = json.dumps(whole[manifest]).encode()
    yield pack(0, {**whole, manifest: b"\x28\xb5\x2f\xfd\xa0" + struct.pack("<I", len(text)) + struct.pack("<I", len(text) << 3 | 1)[:3] + text})
    yield pack(0xa4, {**whole, data: b"DBE1" + struct.pack(">I", 256) + bytes(300)})
    # Mutations of the text seldom reach the limits of a number.
    for owner, name in list(integers(whole)):
        usual = owner[name]
        for edge in (usual + 1, 2 ** 31 - 1, 2 ** 62 - 1):
            owner[name] = edge
            yield pack(1, whole)
        owner[name] = usual
    topic = whole[state]["topics"][0]
    topic.update(configs=[{"name": "a", "value": None}], keptMs=1, partitions=[{**topic["partitions"][0], "previous": topic["partitions"]}] * 3)
    departed = [{"name": "u", "id": topic["id"], "lastPoint": 1, "nextPoint": 2, "timeMs": 1, "offsets": 1}]
    whole[state].update(
        producers=[{"producerId": 5, "epoch": 1, "commit": True}], departed=departed, quotas=[{"entity": [{"name": "user", "value": None}], "key": "k", "value": 1.5}],
        groups=[{"id": "g", "type": "consumer", "offsets": [{"topic": "t", "partition": 0, "offset": 1, "metadata": ""}]}],
        acls=[{"resourceType": 2, "resourceName": "t", "patternType": 3, "principal": "User:a", "host": "*", "operation": 3, "permissionType": 3}])
    whole[manifest].update(departed=departed, missing=[{"topic": "t", "partition": 0, "start": 1, "end": 2}], oldestData=data, pruned=1)
    yield pack(1, whole)
    topic["partitions"][0]["end"] = whole[manifest]["objects"][0]["chunks"][0]["end"] = 2 ** 62 - 1
    whole[manifest]["objects"] *= 3
    yield pack(1, whole)


def main():
    target, place = sys.argv[1], Path(sys.argv[2])
    seeds = list(globals()["seed_" + target]())
    assert len(seeds) > 10, f"{target} has {len(seeds)} seeds"
    if place.suffix == ".pack":
        place.write_bytes(b"".join(struct.pack(">I", len(seed)) + seed for seed in seeds))
    else:
        place.mkdir(parents=True, exist_ok=True)
        for i, seed in enumerate(seeds):
            (place / f"seed-{i:04}").write_bytes(seed)


main()
