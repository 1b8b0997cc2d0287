"""Finding one order among JSON orders with `dohle consume`: its CPU beside that of the floor, bench/search.c, and its time beside `kcat | jq`.
Also a field of Avro and Protobuf, beside decoding and printing all records.

Sizes are those of the JSON. Exits with 1 if a target is missed."""
import argparse
import json
import random
import resource
import shlex
import statistics
import subprocess
import time
from typing import NamedTuple

import builds
import topic_client
from dohle import DOHLE, ROOT
from registry_client import RegistryNode

FLOOR = "build/bench/search"
PARTITIONS = 6
SAMPLE_MB = 20  # Of distinct orders, which are repeated.
FLOOR_RATIO_MAX, JQ_RATIO_MIN, DECODE_RATIO_MIN = 1.5, 20, 3
WANTED, TRACE = "order-4f1c9a7e52", "trace=b81d03c6e9"
RARE = {"--grep": ["--grep", WANTED], "--key": ["--key", WANTED], "--header": ["--header", TRACE], "--field": ["--field", f"id={WANTED}"]}
OTHERS = {"--grep --ignore-case": ["--grep", WANTED.upper(), "-i"], "--grep --regex": ["--grep", "order-4f1c9a7e5[0-2]", "-E"]}
ITEM = {"type": "record", "name": "Item", "fields": [{"name": "sku", "type": "string"}, {"name": "quantity", "type": "int"}, {"name": "price", "type": "double"}]}
SCHEMAS = {
    "AVRO": json.dumps({"type": "record", "name": "Order", "fields": [
        *({"name": name, "type": "string"} for name in ("id", "customer", "email", "status")), {"name": "store", "type": "int"},
        {"name": "created", "type": "long"}, {"name": "total", "type": "double"}, {"name": "items", "type": {"type": "array", "items": ITEM}}]}),
    "PROTOBUF": """syntax = "proto3"; message Order { string id = 1; string customer = 2; string email = 3; string status = 4; int32 store = 5;
                   int64 created = 6; double total = 7; repeated Item items = 8; } message Item { string sku = 1; int32 quantity = 2; double price = 3; }"""}


class Cost(NamedTuple):
    cpu_s: float
    wall_s: float


def order(draw: random.Random, name: str, store: int) -> bytes:
    customer = draw.randrange(100000)
    items = [{"sku": f"sku-{draw.randrange(5000)}", "quantity": draw.randint(1, 9), "price": draw.randrange(100, 20000) / 100} for _ in range(draw.randint(1, 5))]
    value = {"id": name, "customer": f"customer-{customer}", "email": f"user{customer}@example.com", "status": draw.choice(["new", "paid", "shipped"]), "store": store,
             "created": 1700000000000 + draw.randrange(10**9), "total": draw.randrange(100, 100000) / 100, "items": items}
    return f"{name}\t{json.dumps(value, separators=(',', ':'))}\n".encode()


def sample(size_mb: int) -> bytes:
    draw, lines = random.Random(1), bytearray()
    while len(lines) < size_mb * 10**6:
        lines += order(draw, f"order-{draw.getrandbits(40):010x}", draw.randrange(10, 100))
    return bytes(lines)


def fill(node: RegistryNode, topic: str, lines: bytes, size_mb: int, *options: str) -> float:
    """The wanted order is the only one of store 7. Returns the megabytes."""
    topic_client.create(node, topic, PARTITIONS)
    repeats = max(round(size_mb * 10**6 / len(lines)), 1)
    for data, header in [*[(lines, "trace=5e0a77c2d4")] * repeats, (order(random.Random(2), WANTED, 7), TRACE)]:
        subprocess.run([DOHLE, "produce", topic, "-b", node.address, "--key-separator", "\t", "--header", header, *options], input=data, capture_output=True, check=True)
    return repeats * len(lines) / 10**6


def fill_encoded(node: RegistryNode, kind: str, lines: bytes, size_mb: int) -> float:
    """As fill(), for the topic whose name is that of the schema's kind in lower case."""
    topic = kind.lower()
    node.registry.register(f"{topic}-value", SCHEMAS[kind], schemaType=kind)
    return fill(node, topic, lines, size_mb, "--value-schema", f"{topic}-value")


def measure(command: list[str], finds_one: bool = True) -> Cost:
    before, start = resource.getrusage(resource.RUSAGE_CHILDREN), time.monotonic()
    done = subprocess.run(command, stdout=subprocess.PIPE if finds_one else subprocess.DEVNULL, stderr=subprocess.PIPE, text=True, check=False)
    wall_s, after = time.monotonic() - start, resource.getrusage(resource.RUSAGE_CHILDREN)
    if done.returncode != 0 or (finds_one and (done.stdout.count("\n") != 1 or WANTED not in done.stdout)):
        raise RuntimeError(f"{shlex.join(command)} did not find exactly the one order: {done.stderr}")
    return Cost(after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime, wall_s)


def medians(commands: dict[str, list[str]], rounds: int, finds_one: bool = True) -> dict[str, Cost]:
    """The commands take turns, so that they meet the same noise."""
    results = [[measure(command, finds_one) for command in commands.values()] for _ in range(rounds)]
    return {name: Cost(*map(statistics.median, zip(*costs, strict=True))) for name, costs in zip(commands, zip(*results, strict=True), strict=True)}


def show(name: str, size_mb: float, cost: Cost, ratio: str = "", met: bool = True) -> bool:
    print(f"{name:34} {size_mb / cost.wall_s:6.0f} MB/s {size_mb / cost.cpu_s:6.0f} MB per CPU second  {ratio}{'' if met else '  MISSED'}", flush=True)
    return met


def json_rows(node: RegistryNode, codec: str, lines: bytes, options: argparse.Namespace) -> list[bool]:
    size_mb = fill(node, codec, lines, options.mb, "-X", f"compression.type={codec}")
    filters = {**RARE, **OTHERS, "--field, a short value": ["--field", "store=7"]}
    costs = medians({"floor": [str(ROOT / FLOOR), str(node.port), codec, str(PARTITIONS), WANTED],
                     **{name: [str(DOHLE), "consume", codec, "-b", node.address, *words] for name, words in filters.items()}}, options.rounds)
    met = []
    for name, cost in costs.items():
        ratio = cost.cpu_s / costs["floor"].cpu_s
        met.append(show(f"{codec}: {name}", size_mb, cost, f"{ratio:.2f} x the floor's CPU", name not in RARE or ratio <= FLOOR_RATIO_MAX))
    if codec in options.jq:
        jq = measure(["bash", "-o", "pipefail", "-c", f"kcat -b {node.address} -C -t {codec} -e -q | jq -c 'select(.store == 7)'"])
        costs["--field, a third match"] = measure([str(DOHLE), "consume", codec, "-b", node.address, "--field", "status=shipped"], finds_one=False)
        show(f"{codec}: kcat | jq", size_mb, jq)
        for name in (name for name in costs if name.startswith("--field")):
            ratio = jq.wall_s / costs[name].wall_s
            met.append(show(f"{codec}: {name}", size_mb, costs[name], f"{ratio:.1f} x as fast as kcat | jq", ratio >= JQ_RATIO_MIN))
    topic_client.delete(node, codec)
    return met


def schema_row(node: RegistryNode, kind: str, lines: bytes, options: argparse.Namespace) -> bool:
    topic, size_mb = kind.lower(), fill_encoded(node, kind, lines, options.schema_mb)
    consume = [str(DOHLE), "consume", topic, "-b", node.address, "--decode"]
    whole, field = measure(consume, finds_one=False), medians({"field": [*consume, "--field", f"id={WANTED}"]}, options.rounds)["field"]
    show(f"{topic}: decoding and printing all", size_mb, whole)
    ratio = whole.cpu_s / field.cpu_s
    return show(f"{topic}: --field", size_mb, field, f"{ratio:.1f} x as much per CPU second", ratio >= DECODE_RATIO_MIN)


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="./dev bench search", description=__doc__)
    parser.add_argument("--mb", type=int, default=2000, help="of each JSON topic")
    parser.add_argument("--schema-mb", type=int, default=200, help="of the Avro and the Protobuf topic")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--codecs", nargs="*", default=["none", "lz4", "zstd"], choices=["none", "lz4", "zstd"])
    parser.add_argument("--jq", nargs="*", default=["none"], help="the codecs for `kcat | jq`, which takes about a minute for each gigabyte")
    parser.add_argument("--schemas", nargs="*", default=list(SCHEMAS), choices=list(SCHEMAS))
    options = parser.parse_args(words)
    builds.make(FLOOR)
    with RegistryNode({"log.segment.delete.delay.ms": "0"}) as node:
        lines = sample(min(SAMPLE_MB, options.mb, options.schema_mb))
        met = [each for codec in options.codecs for each in json_rows(node, codec, lines, options)]
        met += [schema_row(node, kind, lines, options) for kind in options.schemas]
    return int(not all(met))
