"""Generates pairs of Avro schemas. The verdicts of src/schemas must be those of avro.compatibility."""
import copy
import itertools
import json
import os
import random
import subprocess
import sys
import tempfile
from pathlib import Path

import avro.errors
import avro.schema
from avro.compatibility import ReaderWriterCompatibilityChecker, SchemaCompatibilityType

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "lib"))
from dohle import SEED, Suite

PAIRS = 3000
DEFAULTS = {"null": None, "boolean": True, "int": 1, "long": 1, "float": 1.5, "double": 1.5, "bytes": "", "string": ""}


class Generator:
    def __init__(self, seed):
        self.random, self.serial = random.Random(seed), itertools.count()

    def field(self, depth):
        field = {"name": f"f{next(self.serial)}", "type": self.type(depth)}
        if isinstance(field["type"], str) and field["type"] in DEFAULTS and self.random.random() < 0.6:
            field["default"] = DEFAULTS[field["type"]]
        return field

    def record(self, name, depth):
        return {"type": "record", "name": name, "fields": [self.field(depth) for _ in range(self.random.randint(1, 3))]}

    def type(self, depth):
        name = f"T{next(self.serial)}"
        kind = self.random.choice(["primitive"] * 4 + ["enum", "fixed", "Root"] + ["record", "array", "map", "union", "union"] * (depth > 0))
        if kind == "enum":
            return {"type": kind, "name": name, "symbols": ["A", *self.random.sample("BCD", 2)]}
        if kind == "fixed":
            return {"type": kind, "name": name, "size": 4}
        if kind == "record":
            return self.record(name, depth - 1)
        if kind in ("array", "map"):
            return {"type": kind, "items" if kind == "array" else "values": self.type(depth - 1)}
        if kind == "union":
            return [self.type(depth - 1) for _ in range(self.random.randint(1, 3))]
        return kind if kind == "Root" else self.random.choice(list(DEFAULTS))

    def rename(self, named):
        old, named["name"] = named["name"], f"n{next(self.serial)}"
        if self.random.random() < 0.6:
            named["aliases"] = [old]

    def changed(self, schema):
        """The schema with one change, at any depth."""
        choice = self.random.random()
        if isinstance(schema, str):
            return ["null", schema] if choice < 0.3 else self.random.choice(["int", "long", "float", "double", "bytes", "string"])
        if isinstance(schema, list):
            index = self.random.randrange(len(schema))
            if choice < 0.5:
                schema[index] = self.changed(schema[index])
                return schema
            return schema[index] if choice < 0.7 else [self.type(1), *schema]
        if choice < 0.1 and schema.get("name", "Root") != "Root":
            self.rename(schema)
        elif schema["type"] == "enum":
            schema["symbols"] = ["A", *self.random.sample("BCD", self.random.randint(1, 3))]
            if choice < 0.5:
                schema["default"] = "A"
        elif schema["type"] == "fixed":
            schema["size"] += 1
        elif schema["type"] != "record":
            key = "items" if schema["type"] == "array" else "values"
            schema[key] = self.changed(schema[key])
        else:
            field = self.random.choice(schema["fields"])
            if choice < 0.25:
                schema["fields"].append(self.field(1))
            elif choice < 0.35:
                self.rename(field)
            else:
                field.pop("default", None)
                field["type"] = self.changed(field["type"])
        return schema


def repeats_root(value):
    """Avro for Python overlooks a union that has the same named type twice."""
    if isinstance(value, dict):
        return any(map(repeats_root, value.values()))
    return isinstance(value, list) and (value.count("Root") > 1 or any(map(repeats_root, value)))


def reads(reader, writer):
    return ReaderWriterCompatibilityChecker().get_compatibility(reader, writer).compatibility is SchemaCompatibilityType.compatible


def verdicts_agree():
    generator, rows = Generator(SEED), []
    while len(rows) < PAIRS:
        old = generator.record("Root", 3)
        new = copy.deepcopy(old)
        for _ in range(generator.random.randint(1, 2)):
            new = generator.changed(new)
        row = {"schemaType": "AVRO", "old": json.dumps(old), "new": json.dumps(new)}
        try:
            old, new = avro.schema.parse(row["old"]), avro.schema.parse(row["new"])
        except avro.errors.AvroException:
            continue  # A union with a union or with two branches of one type.
        if repeats_root(json.loads(row["old"])) or repeats_root(json.loads(row["new"])):
            continue
        rows.append({**row, "backward": reads(new, old), "forward": reads(old, new)})
    for direction in ("backward", "forward"):
        assert PAIRS / 10 < sum(row[direction] for row in rows) < PAIRS * 9 / 10, "both verdicts must be common"
    with tempfile.NamedTemporaryFile("w", suffix=".jsonl") as file:
        file.writelines(json.dumps(row) + "\n" for row in rows)
        file.flush()
        result = subprocess.run([sys.argv[1]], env={**os.environ, "SCHEMAS_PAIRS": file.name}, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr


suite = Suite()
suite.run(verdicts_agree)
suite.end()
