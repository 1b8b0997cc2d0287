"""Seeded properties over generated schemas and values, with fastavro and Google's library as the references.

For each schema: `consume` prints what the library wrote; `produce` turns that JSON into the library's bytes; and a copy through
`consume --json` has the same bytes. DOHLE_SEED selects the input.
"""
import base64
import io
import json
import math
import random
import struct
from decimal import Decimal

import fastavro
from dohle import SEED
from google.protobuf import (
    any_pb2,
    descriptor_pb2,
    descriptor_pool,
    duration_pb2,
    field_mask_pb2,
    json_format,
    message_factory,
    struct_pb2,
    timestamp_pb2,
    wrappers_pb2,
)
from schema_registry import framed

VALUES = 40
CHARACTERS = ["a", "Z", "0", " ", '"', "\\", "/", "\0", "\n", "\b", "\x7f", "<", "ö", "\xad", "\u2028", "\ufeff", "\uffff", "😀", "\U0002d800", "\U000e0041"]
Field = descriptor_pb2.FieldDescriptorProto


def text(rng):
    return "".join(rng.choices(CHARACTERS, k=rng.choice([0, 1, 2, 9])))


def integer(rng, bits, signed=True):
    low, high = (-2**(bits - 1), 2**(bits - 1) - 1) if signed else (0, 2**bits - 1)
    return min(max(rng.choice([low, high, 0, 0, 1, -1, 2**53 + 1, rng.randint(low, high), rng.randint(-99, 99)]), low), high)


def real(rng, code):
    value = struct.unpack(code, rng.randbytes(struct.calcsize(code)))[0]
    value = rng.choice([value, value, 0.0, -0.0, 1.0, 0.1, 16777216.0, 1e22, math.inf, -math.inf])
    return math.nan if math.isnan(value) else struct.unpack(code, struct.pack(code, value))[0]


def check(dohle, registry, number, written, agrees, same, *options):
    """`agrees(index, line)` judges what `consume` prints, and `same(index, data)` what `produce` makes of that line."""
    use = ("--schema-registry", registry.url)
    source, encoded, copy = dohle.topic(*written), dohle.topic(), dohle.topic()
    lines, warnings = dohle.run("consume", source, *use)
    assert not warnings, warnings
    for index, line in zip(range(len(written)), lines.split("\n")[:-1], strict=True):
        assert agrees(index, line), (registry.schemas[number - 1], written[index], line)
    warnings = dohle.run("produce", encoded, *use, "--value-schema", number, *options, data=lines)[1]
    assert not warnings, warnings
    for index, data in zip(range(len(written)), dohle.stored(encoded), strict=True):
        assert same(index, data), (registry.schemas[number - 1], written[index], data, lines.split("\n")[index])
    dohle.run("produce", copy, "--format", "json", *use, "--value-schema", number, data=dohle.run("consume", source, "--json", *use)[0])
    assert dohle.stored(copy) == written


class Avro:
    """Generates a schema, and values as pairs of what fastavro takes and what `consume` must print."""

    def __init__(self, rng):
        self.rng, self.named = rng, {}
        self.schema = self.define("record", 3)

    def define(self, kind, depth):
        rng, name = self.rng, f"{self.rng.choice(['a', 'a.b', 'c'])}.T{len(self.named)}"
        if kind in ("array", "map"):
            return {"type": kind, "items" if kind == "array" else "values": self.any_type(depth - 1)}
        if kind == "decimal":
            return {"type": "bytes", "logicalType": kind, "precision": 25, "scale": rng.choice([0, 2, 25])}
        if kind not in ("record", "enum", "fixed"):
            return kind
        schema = self.named[name] = {"type": kind, "name": name}
        if kind == "record":
            schema["fields"] = [{"name": f"f{i}", "type": self.any_type(depth - 1)} for i in range(rng.randint(depth, 2 * depth + 1))]
        return schema | ({"symbols": ["A", "B", "null"]} if kind == "enum" else {"size": rng.choice([1, 5])} if kind == "fixed" else {})

    def any_type(self, depth):
        kinds = ["null", "boolean", "int", "long", "float", "double", "string", self.rng.choice(["bytes", "decimal"]), "enum", "fixed"]
        kinds += ["record", "array", "map"] * (depth > 0)
        if self.rng.random() < 0.3:
            return [self.define(kind, depth) for kind in self.rng.sample(kinds, self.rng.randint(1, 5))]
        return self.define(self.rng.choice(kinds), depth)

    def union(self, branches):
        branch = self.rng.choice(branches)
        name = branch if isinstance(branch, str) else branch.get("name", branch["type"])
        value, shown = self.value(branch)
        plain = branch == "null" or len(branches) == 1 or (len(branches) == 2 and "null" in branches)
        return (name, value), shown if plain else {name: shown}

    def container(self, schema):
        rng, kind = self.rng, schema["type"]
        if kind == "array":
            pairs = [self.value(schema["items"]) for _ in range(rng.randint(0, 3))]
            return [value for value, _ in pairs], [shown for _, shown in pairs]
        members = ({field["name"]: self.value(field["type"]) for field in schema["fields"]} if kind == "record"
                   else {text(rng): self.value(schema["values"]) for _ in range(rng.randint(0, 3))})
        return {name: pair[0] for name, pair in members.items()}, {name: pair[1] for name, pair in members.items()}

    def value(self, schema):
        rng = self.rng
        if isinstance(schema, list):
            return self.union(schema)
        kind = schema if isinstance(schema, str) else schema.get("logicalType", schema["type"])
        if kind in ("record", "array", "map"):
            return self.container(schema)
        if kind in ("bytes", "fixed"):
            data = rng.randbytes(schema["size"] if kind == "fixed" else rng.randint(0, 4))
            return data, data.decode("latin-1")
        if kind in ("float", "double"):
            number = real(rng, kind[0])
            return number, Real(number, kind[0])
        value = {
            "null": lambda: None, "boolean": lambda: rng.random() < 0.5, "int": lambda: integer(rng, 32), "long": lambda: integer(rng, 64),
            "string": lambda: text(rng), "enum": lambda: rng.choice(schema["symbols"]),
            "decimal": lambda: Decimal(rng.choice([0, 127, 128, -129, 10**25 - 1, rng.randint(-10**24, 10**24)])).scaleb(-schema["scale"]),
        }[kind]()
        return value, value


class Real:
    """Equal to any text that is read as the same float or double."""

    def __init__(self, value, code):
        self.bytes, self.code = struct.pack(code, value), code

    def __eq__(self, other):
        return struct.pack(self.code, float(other)) == self.bytes

    __hash__ = None


def check_avro(dohle, registry, schema_count):
    rng = random.Random(SEED)
    for index in range(schema_count):
        avro = Avro(rng)
        number, parsed = registry.add(f"avro{index}", json.dumps(avro.schema)), fastavro.parse_schema(avro.schema)
        pairs, written = [avro.value(avro.schema) for _ in range(VALUES)], []
        for value, _ in pairs:
            fastavro.schemaless_writer(buffer := io.BytesIO(), parsed, value)
            written.append(framed(number, buffer.getvalue()))
        check(dohle, registry, number, written, lambda i, line, pairs=pairs: pairs[i][1] == json.loads(line, parse_float=Decimal),
              lambda i, data, written=written: data == written[i])


WELL_KNOWN = [any_pb2.Any, duration_pb2.Duration, field_mask_pb2.FieldMask, struct_pb2.Struct, struct_pb2.Value, struct_pb2.ListValue,
              timestamp_pb2.Timestamp, wrappers_pb2.Int64Value, wrappers_pb2.StringValue, wrappers_pb2.FloatValue, wrappers_pb2.BytesValue]
SCALARS = [kind for kind in Field.Type.values() if kind not in (Field.TYPE_GROUP, Field.TYPE_MESSAGE, Field.TYPE_ENUM)]
KEYS = [kind for kind in SCALARS if kind not in (Field.TYPE_FLOAT, Field.TYPE_DOUBLE, Field.TYPE_BYTES)]


def protobuf_file(rng, package):
    proto3 = rng.random() < 0.7
    file = descriptor_pb2.FileDescriptorProto(name=f"{package}.proto", package=package, syntax="proto3" if proto3 else "proto2",
                                              dependency=sorted({kind.DESCRIPTOR.file.name for kind in WELL_KNOWN}))
    file.enum_type.add(name="E", value=[{"name": "ZERO", "number": 0}, {"name": "LOW", "number": -5}, {"name": "HIGH", "number": 300}])

    def any_type():
        return rng.choice([{"type": rng.choice(SCALARS)}] * 3 + [{"type": Field.TYPE_ENUM, "type_name": f".{package}.E"}] + [
            {"type": Field.TYPE_MESSAGE, "type_name": name} for name in (f".{package}.M{rng.randrange(3)}", f".{rng.choice(WELL_KNOWN).DESCRIPTOR.full_name}")])

    for index in range(3):
        message = file.message_type.add(name=f"M{index}", oneof_decl=[{"name": "choice"}])
        for position, number in enumerate(rng.sample([*range(1, 20), 2047, 2**29 - 1], 12)):
            field = message.field.add(name=f"my_field{position}", number=number, label=Field.LABEL_OPTIONAL, **any_type())
            shape = "oneof" if position < 2 else rng.choice(["plain", "plain", "repeated", "map", "optional"])
            if shape == "oneof":
                field.oneof_index = 0
            elif shape == "optional" and proto3:
                field.proto3_optional, field.oneof_index = True, len(message.oneof_decl)
                message.oneof_decl.add(name=f"_{field.name}")
            elif shape == "map":
                entry = message.nested_type.add(name=f"MyField{position}Entry", options={"map_entry": True})
                entry.field.add(name="key", number=1, label=Field.LABEL_OPTIONAL, type=rng.choice(KEYS))
                entry.field.add(name="value", number=2, label=Field.LABEL_OPTIONAL, **any_type())
                field.label, field.type, field.type_name = Field.LABEL_REPEATED, Field.TYPE_MESSAGE, f".{package}.M{index}.{entry.name}"
            elif shape == "repeated":
                field.label = Field.LABEL_REPEATED
                if field.type not in (Field.TYPE_MESSAGE, Field.TYPE_STRING, Field.TYPE_BYTES):
                    field.options.packed = rng.random() < 0.5
    return file


def scalar(rng, field):
    if field.enum_type:
        return rng.choice([0, -5, 300] + [7] * (not field.enum_type.is_closed))
    name = Field.Type.Name(field.type)[5:].lower()
    if name in ("float", "double"):
        return real(rng, name[0])
    if name in ("bool", "string", "bytes"):
        return {"bool": rng.random() < 0.5, "string": text(rng), "bytes": rng.randbytes(rng.randint(0, 4))}[name]
    return integer(rng, int(name[-2:]), name[0] in "is")


def plain_json(rng, depth):
    return rng.choice([lambda: None, lambda: True, lambda: text(rng), lambda: rng.choice([0.0, -0.0, 0.1, 3.0, 1e300])] + [
        lambda: [plain_json(rng, depth - 1) for _ in range(rng.randint(0, 2))], lambda: {text(rng): plain_json(rng, depth - 1)}] * (depth > 0))()


def fill_well_known(rng, message):
    name, sign, nanos = message.DESCRIPTOR.name, rng.choice([1, -1]), rng.choice([0, 5, 5000, 5000000, 999999999])
    if name == "Any":
        message.Pack(fill(rng, rng.choice(WELL_KNOWN)(), 0))
    elif name == "Duration":
        message.seconds, message.nanos = sign * rng.choice([0, 1, 315576000000]), sign * nanos
    elif name == "Timestamp":
        message.seconds, message.nanos = rng.choice([0, -1, -62135596800, 253402300799, rng.randrange(2**32)]), nanos
    elif name == "FieldMask":
        message.paths.extend(rng.sample(["a", "my_field.b_c"], rng.randint(0, 2)))
    elif name in ("Struct", "ListValue", "Value"):
        value = plain_json(rng, 2)
        json_format.ParseDict({"Struct": {text(rng): value}, "ListValue": [value], "Value": value}[name], message)
    else:
        message.value = scalar(rng, message.DESCRIPTOR.fields[0])


def fill(rng, message, depth):
    message.SetInParent()
    if message.DESCRIPTOR.file.package == "google.protobuf":
        fill_well_known(rng, message)
        return message
    for field in message.DESCRIPTOR.fields if depth > 0 else []:
        for _ in range(rng.randint(0, 3 if field.is_repeated else 1)):
            target = getattr(message, field.name)
            if field.message_type and field.message_type.GetOptions().map_entry:
                key, value = field.message_type.fields
                if value.message_type:
                    entry = target[scalar(rng, key)]
                    entry.Clear()
                    fill(rng, entry, depth - 1)
                else:
                    target[scalar(rng, key)] = scalar(rng, value)
            elif field.message_type:
                fill(rng, target.add() if field.is_repeated else target, depth - 1)
            elif field.is_repeated:
                target.append(scalar(rng, field))
            else:
                setattr(message, field.name, scalar(rng, field))
    return message


def canonical(message):
    """Unlike ==, this tells 0.0 from -0.0, and finds NaN equal to itself."""
    return json_format.MessageToJson(message, sort_keys=True)


def check_protobuf(dohle, registry, schema_count):
    rng = random.Random(SEED)
    for index in range(schema_count):
        file, position = protobuf_file(rng, f"p{index}"), rng.randrange(3)
        descriptor_pool.Default().Add(file)
        kind = message_factory.GetMessageClass(descriptor_pool.Default().FindMessageTypeByName(f"p{index}.M{position}"))
        number = registry.add(file.name, base64.b64encode(file.SerializeToString()).decode(), "PROTOBUF")
        prefix = framed(number, bytes([2, 2 * position]) if position else b"\0")
        messages = [fill(rng, kind(), 2) for _ in range(VALUES)]
        expected = list(map(canonical, messages))

        def agrees(i, line, kind=kind, expected=expected):
            value = json.loads(line, parse_int=lambda digits: -0.0 if digits == "-0" else int(digits))
            return canonical(json_format.ParseDict(value, kind())) == expected[i] and value.keys() == json.loads(expected[i]).keys()

        def same(i, data, kind=kind, expected=expected, prefix=prefix):
            return data.startswith(prefix) and canonical(kind.FromString(data[len(prefix):])) == expected[i]

        check(dohle, registry, number, [prefix + message.SerializeToString() for message in messages], agrees, same, "--value-message", f"M{position}")
