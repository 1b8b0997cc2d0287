"""Values at the edges of each type, and the mutation that puts them into a request. It knows no API."""
import copy
import math
import struct

import batches
from messages import PRIVATE_TAGS, STRING_MAX

BITS = {"int8": 8, "uint8": 8, "int16": 16, "uint16": 16, "int32": 32, "uint32": 32, "int64": 64, "uint64": 64}
SHORT_TEXTS = ["", " ", ".", "..", "../x", "/", "*", ".*", "(", "\0", "a\0b", "\n\x1b[2J", "%s%n", "a,b=c", "User:", ":", "-1", "\U0001f426",
               "\udcff", "\udcc3", "\udced\udca0\udc80", "x" * 249, "x" * 250, "x" * 256]
LONG_SIZES = [STRING_MAX] * 4 + [STRING_MAX - 1, STRING_MAX - 37, STRING_MAX - 100, 11000, 1000]
UUIDS = [bytes(16), bytes(15) + b"\1", bytes(15) + b"\2", b"\xff" * 16]


def integer(rng, bits, usual=0):
    limit = 2 ** (bits - 1)
    value = rng.choice([-1, -1, -2, 0, 0, 1, 2, 3, usual + 1, usual - 1, usual + 2, limit - 1, limit - 1, limit - 2, -limit, limit // 2,
                        limit - 1 - rng.randrange(1000), rng.randrange(-8, 20), rng.choice([127, 128, 32767, 32768, 65536, 2**31 - 1, 2**31, 2**32])])
    return (value + limit) % (2 * limit) - limit


def text(rng, usual=""):
    """A long text begins with the usual one, so that an ACL for a prefix still matches."""
    draw = rng.random()
    if draw < 0.45:
        size = rng.choice(LONG_SIZES)
        filler, width = rng.choice([("x", 1), ("x", 1), ("x", 1), ("\u00e9", 2), ("\udcff", 1), (",", 1)])
        usual = usual[:100]
        return usual + filler * ((size - len(usual)) // width)
    return usual[:100] * (draw < 0.6) + rng.choice(SHORT_TEXTS)


def blob(rng, usual):
    at = rng.randrange(len(usual) + 1)
    return rng.choice([b"", b"\0", b"\xff" * 9, usual[:at], usual + b"\0", usual[:at] + rng.randbytes(1) + usual[at + 1:],
                       usual[:at] + b"\x7f\xff\xff\xff" + usual[at + 4:], rng.randbytes(20), bytes(rng.choice([40000, 40000, 1100000]))])


def array(rng, usual):
    count = rng.choice([0, 0, 2, 2, 2, 3, 20, 300])
    if len(repr(usual[:1])) > 2000:
        count = min(count, 2)
    return [copy.deepcopy(rng.choice(usual)) for _ in range(count)] if usual else []


def scalar(rng, kind, usual):
    if kind in BITS:
        return integer(rng, BITS[kind], usual or 0)
    if kind == "string":
        return text(rng, usual or "")
    if kind in ("bytes", "records"):
        return blob(rng, usual or b"")
    if kind == "uuid":
        return rng.choice([*UUIDS, rng.randbytes(16)])
    if kind == "float64":
        return rng.choice([0.0, -0.0, -1.0, 0.5, 5e-324, 1e308, 2.0**63, math.inf, -math.inf, math.nan])
    return not usual


def batch(rng, records, header):
    """Changes the arguments of batches.record() or batches.batch(). The result has a valid CRC."""
    record, kind = rng.choice(records), rng.randrange(10)
    if kind == 0:
        record["offset"] = integer(rng, 32, record["offset"])
    elif kind == 1:
        offsets = rng.choice([[0] * len(records), range(len(records), 0, -1), range(1, len(records) + 1)])
        for each, offset in zip(records, offsets, strict=True):
            each["offset"] = offset
    elif kind == 2:
        record["ms"] = integer(rng, 64)
    elif kind == 3:
        record[rng.choice(["key", "value"])] = rng.choice([None, b"", bytes(40000)])
    elif kind == 4:
        record |= rng.choice([{"headers": [(None, None)]}, {"headers": [(b"\xff", b"")] * 50}, {"attributes": 255}, {"extra": b"x"}])
    elif kind == 5:
        header["attributes"] = header.get("attributes", 0) ^ 1 << rng.randrange(15)
    else:
        name, bits = rng.choice([("first_ms", 64), ("max_ms", 64), ("first_ms", 64), ("max_ms", 64), ("pid", 64), ("producer_epoch", 16),
                                 ("sequence", 32), ("last", 32), ("count", 32), ("base", 64), ("epoch", 32)])
        header[name] = integer(rng, bits, header.get(name, 0))


def private_value(rng, fields, usual):
    """The bytes of a private tagged field, by its row of tagged_fields.json. usual(name) proposes a number."""
    out = b""
    for field in fields:
        kind = field["type"]
        if "fields" in field:
            out += b"".join(private_value(rng, field["fields"], usual) for _ in range(rng.randrange(4)))
        elif kind in BITS:
            number = integer(rng, BITS[kind]) if rng.random() < 0.3 else usual(field["name"])
            out += (number % 2 ** BITS[kind]).to_bytes(BITS[kind] // 8, "big")
        elif kind == "uuid":
            out += scalar(rng, kind, None)
        elif kind in ("bool", "bit"):
            out += bytes([rng.randrange(2)])
        elif kind in ("varint", "varlong"):
            out += batches.varint(integer(rng, 32))
        else:
            data = text(rng).encode(errors="surrogateescape")
            out += struct.pack(">H", len(data)) * (kind == "string") + data
    return out


def places(form, fields, values, struct_name):
    """Each place that can be changed: its container, key, field and type. The place of a struct's tags has its name as the type."""
    if form.flexible:
        place = form.schema["name"] + struct_name
        yield from [(values, "_tags", None, place)] * (1 + 2 * (place in PRIVATE_TAGS))
    for field in form.present(fields):
        name, kind, members = field["name"], field["type"], form.members(field)
        value = values.setdefault(name, form.default(field))
        yield values, name, field, kind
        if members and isinstance(value, dict):
            yield from places(form, members, value, "." + kind)
        for index, item in enumerate(value[:3] if isinstance(value, list) else ()):
            if members:
                yield from places(form, members, item, "." + kind[2:])
            else:
                yield value, index, field, kind[2:]


def mutate(rng, form, request, usual_number):
    """Makes one value of the request odd."""
    found = list(places(form, form.schema["fields"], request, ""))
    if not found:
        return
    container, key, field, kind = rng.choice(found)
    if field is None:
        tag, fields = rng.choice(PRIVATE_TAGS.get(kind, [(rng.randrange(100, 9000), [{"name": "", "type": "text"}])]))
        container.setdefault(key, {})[tag] = private_value(rng, fields, usual_number)
    elif form.nullable(field, kind) and container[key] is not None and rng.random() < 0.25:
        container[key] = None
    elif kind.startswith("[]"):
        container[key] = array(rng, container[key] or [{} if form.members(field) else scalar(rng, kind[2:], None)])
    elif form.members(field):
        container[key] = {}
    else:
        container[key] = scalar(rng, kind, container[key])


def config_value(rng, row, odd):
    """A value for a row of configs.json. An odd one is mostly at the limits that the row allows."""
    kind = row["type"]
    if odd and rng.random() < 0.2:
        return text(rng)
    if "values" in row:
        return ",".join(rng.choices(row["values"], k=rng.randrange(4) if odd and kind == "list" else 1))
    if kind == "boolean":
        return rng.choice(["true", "false"])
    if kind in ("int", "long", "short"):
        high = row.get("max", 2 ** {"short": 15, "int": 31, "long": 63}[kind] - 1)
        low = row.get("min", -1)
        return str(rng.choice([low, low + 1, high, high - 1, row.get("min", -high - 1)] if odd else [row.get("default", 1000), max(low, 1000)]))
    if kind == "double":
        return rng.choice(["0", "1", "NaN", "1e-320", "1e308", "Infinity"] if odd else ["0.5"])
    return text(rng, row.get("default", "")) if odd else row.get("default", "")
