"""The broker's payload validation agrees with the library jsonschema, for every batch size and codec."""
import json
import random

import jsonschema
import topic_client
from confluent_kafka import KafkaError, Producer
from dohle import SEED, until
from registry_client import RegistryNode
from validated import PAYLOAD, VALUES, framed, refusals

CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
DRAFTS = (jsonschema.Draft7Validator, jsonschema.Draft202012Validator)
# Python and ECMAScript read these alike, on these texts.
PATTERNS = [r"^\S+$", r"^[ -~]{1,200}$", r"^[A-Za-z\s]+$", r"^\S+@\S+\.\S+$", r"^.{3,300}$", r"[^\S ]", r"^(\S+\s){2,9}\S+$", r"^c\d+$", "a"]
TEXTS = ["", "a", "c7", "c77", "Anna Maria Schmidt", "ada@shop.example", "ä\xa0ö", "a\tb", "https://shop.example/" + "spades/" * 12, "x" * 201]
SCALARS = [None, True, -3, 2, 7, 2.5, 2**70, *TEXTS]
NAMES = ["a", "c7", "b b"]


def random_value(rng, depth):
    kind = rng.randrange(4) if depth else 0
    if kind < 2:
        return rng.choice(SCALARS)
    members = {name: random_value(rng, depth - 1) for name in rng.sample(NAMES, rng.randint(0, 3))}
    return members if kind == 2 else list(members.values())


def random_rule(rng, depth):
    def inner():
        return random_rule(rng, depth - 1)

    def member():
        return {"$ref": "#/definitions/rule"} if rng.random() < 0.3 else inner()

    if depth == 0:
        return rng.choice([{"pattern": rng.choice(PATTERNS)}, {"type": rng.sample(["string", "integer", "array", "object", "null"], 3)},
                           {"minimum": 2, "maxLength": 20, "maxItems": 2}, {"multipleOf": 2, "uniqueItems": True}, {"required": [rng.choice(NAMES)]},
                           {"enum": rng.sample(SCALARS, 8)}, {"oneOf": [{"const": f"c{i}"} for i in range(30)]}])
    return rng.choice([lambda: {rng.choice(["allOf", "anyOf", "oneOf"]): [inner(), inner()]}, lambda: {"not": inner()},
                       lambda: {"if": inner(), "then": inner(), "else": inner()}, lambda: {rng.choice(["items", "contains"]): member()},
                       lambda: {"properties": {"a": member()}, "patternProperties": {rng.choice(PATTERNS): member()}, "additionalProperties": member()}])()


def random_case(rng):
    """A schema, and payloads that are valid and invalid under it."""
    while True:
        draft = rng.choice(DRAFTS)
        schema = {"$schema": draft.META_SCHEMA["$id"], "definitions": {"rule": random_rule(rng, 3)},
                  "properties": {"text": {"pattern": rng.choice(PATTERNS)}, "value": {"$ref": "#/definitions/rule"}}}
        validator, payloads = draft(schema), {True: [], False: []}
        for _ in range(40):
            value = {"text": rng.choice(TEXTS), "value": random_value(rng, 2)}
            payloads[validator.is_valid(value)].append(json.dumps(value, ensure_ascii=rng.random() < 0.5).encode())
        if all(payloads.values()):
            return schema, payloads[True], payloads[False]


def errors_of_batch(producer, topic, values):
    errors = set()
    for value in values:
        producer.produce(topic, value, partition=0, on_delivery=lambda error, _: errors.add(error and error.code()))
    assert producer.flush(300) == 0
    return errors


def check(schema_count):
    rng = random.Random(SEED)
    with RegistryNode({"message.max.bytes": "10000000"}) as node:
        node.registry.ok("PUT", "/config", {"compatibility": "NONE"})
        topic_client.create(node, "t", 1, {VALUES: "true", PAYLOAD: "true"})
        until(lambda: topic_client.list_offsets(node, "t") == [(0, 0)], "the leader")
        # Only flush() ends a batch.
        settings = {"bootstrap.servers": node.address, "linger.ms": 200000, "batch.size": 9000000, "message.max.bytes": 10000000}
        producers = {codec: Producer(settings | {"compression.type": codec, "enable.metrics.push": False}) for codec in CODECS}
        for _ in range(schema_count):
            schema, *payloads = random_case(rng)
            schema_id = node.registry.register("t-value", json.dumps(schema), schemaType="JSON")
            valid, invalid = ([framed(schema_id, payload) for payload in group] for group in payloads)
            for value in valid + invalid:
                assert bool(refusals(node, "t", value)) == (value in invalid), (SEED, schema, value)
            for codec, producer in producers.items():
                for size in (1, rng.randint(2, 200), rng.randint(1000, 4000)):
                    values = rng.choices(valid, k=size)
                    assert errors_of_batch(producer, "t", values) == {None}, (SEED, schema, codec, size)
                    values[rng.randrange(size)] = rng.choice(invalid)
                    assert KafkaError.INVALID_RECORD in errors_of_batch(producer, "t", values), (SEED, schema, codec, size)
        for producer in producers.values():
            producer.close()
