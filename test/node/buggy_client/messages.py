"""The tables of schema/, and a codec that sends any bytes as a string and notices malformed responses."""
import functools
import json
import re
import struct

import kmsg
from dohle import ROOT


def table(name):
    return json.loads(re.sub(r"^\s*//.*$", "", (ROOT / "schema" / name).read_text(), flags=re.M))


APIS = {row["name"]: row for row in table("apis.json")}
APIS["ApiVersions"] = {"versions": kmsg.schema("ApiVersionsRequest")["validVersions"], "listeners": ["broker", "controller"]}
CONFIGS = table("configs.json")
PRIVATE_TAGS = {}  # By "Message" or "Message.Struct": a list of tags and their fields.
for row in table("tagged_fields.json")["tags"]:
    for value in row["values"]:
        for place in value["in"]:
            PRIVATE_TAGS.setdefault(place, []).append((row["tag"], value.get("fields", [])))
STRING_MAX = 32767


def versions(api):
    low, _, high = APIS[api]["versions"].partition("-")
    return range(int(low), int(high or low) + 1)


def text_bytes(text):
    """The surrogates U+DC80 to U+DCFF stand for bytes that are not UTF-8."""
    return text.encode(errors="surrogateescape")


class Form(kmsg.Form):
    """Ignores the fields that a struct lacks, so that a part of a response can be sent back in a request."""

    def __init__(self, name, version):
        super().__init__(name, version)
        self.layouts, self.defects = {}, []

    def fields(self, fields):
        if id(fields) not in self.layouts:
            self.layouts[id(fields)] = super().fields(fields)
        return self.layouts[id(fields)]

    def present(self, fields):
        plain, tagged = self.fields(fields)
        return plain + tagged

    def members(self, field):
        """The fields of a struct or of an array's structs, else None."""
        return field.get("fields") or self.common.get(field["type"].removeprefix("[]"))

    def may_be_null(self, field):
        return kmsg.within(field.get("nullableVersions"), self.version)

    def put(self, field, kind, value):
        if value is None and not self.nullable(field, kind):
            value = self.default({"type": kind})
        if kind == "string" and value is not None:
            data = text_bytes(value)[:STRING_MAX]
            return self.length(len(data), "h") + data
        if kind in kmsg.FIXED and kind != "float64":
            size = struct.calcsize(kmsg.FIXED[kind])
            return (value % 256**size).to_bytes(size, "big")
        return super().put(field, kind, value)

    def body(self, fields, values):
        names = {field["name"] for field in fields} | {"_tags"}
        return super().body(fields, {name: value for name, value in values.items() if name in names})

    def get(self, field, kind):
        if kind == "string":
            size = self.get_length("h")
            value = None if size is None else self.take(size).decode(errors="surrogateescape")
            if size is not None and size > STRING_MAX:
                self.defects.append(f"{field['name']} has more than {STRING_MAX} bytes")
        else:
            value = super().get(field, kind)
        if value is None and not self.nullable(field, kind):
            self.defects.append(f"{field['name']} is null")
        return value


form = functools.cache(Form)


def encode(name, version, values):
    return form(name, version).body(kmsg.schema(name)["fields"], values)


def request_bytes(api, version, values, correlation, client_id):
    name = None if client_id is None else text_bytes(client_id)[:STRING_MAX]
    head = struct.pack(">hhih", kmsg.keys()[api], version, correlation, -1 if name is None else len(name)) + (name or b"")
    return head + b"\0" * form(api + "Request", version).flexible + encode(api + "Request", version, values)


def decode_response(api, version, data):
    """Takes a frame without its length. Returns the body or None, and what a strict client would reject."""
    reader = form(api + "Response", version)
    reader.data, reader.at, reader.defects = data, 5 if reader.flexible and api != "ApiVersions" else 4, []
    try:
        body = reader.get_body(reader.schema["fields"])
    except AssertionError as error:
        return None, [str(error)]
    return body, reader.defects + ["bytes follow the message"] * (reader.at != len(data))


def error_codes(message):
    """All that are not 0, at any depth."""
    found = []
    for name, value in message.items():
        if name.endswith("ErrorCode"):
            found += [value] * (value != 0)
        elif isinstance(value, list) and value and isinstance(value[0], dict):
            for item in value:
                found += error_codes(item)
    return found


def brief(value):
    """For reports: like repr(), with long texts and lists shortened."""
    if isinstance(value, dict):
        return "{" + ", ".join(f"{name!r}: {brief(item)}" for name, item in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join([*map(brief, value[:4]), *[f"<{len(value)} in all>"] * (len(value) > 4)]) + "]"
    if isinstance(value, str | bytes) and len(value) > 300:
        return f"{value[:20]!a}<{len(value)} in all>"
    return ascii(value)
