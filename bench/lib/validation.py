"""The broker's CPU for uncompressed records of 1 KiB, with and without validation of their schema ids.

Exits with 1 if validation adds more than 10%. `./dev bench cost` covers topics without it."""
import argparse
import statistics
import subprocess

import topic_client
from dohle import ROOT
from registry_client import RegistryNode
from validated import VALUES
from workloads import PROGRAMS, replay

RATIO_MAX = 1.10
TOPICS = {"plain": "false", "valid": "true"}
RETENTION = {"segment.bytes": 32 << 20, "retention.bytes": 64 << 20, "file.delete.delay.ms": 0}


def cpu_us(node: RegistryNode, topic: str, records: int, schema_id: int, seconds: float) -> float:
    """For each record."""
    result = replay("produce", node, topic=topic, records=records, size=1024, connections=2, depth=5, seconds=seconds, schema_id=schema_id)
    if result["errors"]:
        raise RuntimeError(f"the broker refused {result['errors']} requests for the topic {topic}")
    return result["server_cpu_s"] * 1e6 / (max(result["requests"], 1) * records)


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="./dev bench validation", description=__doc__)
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--seconds", type=float, default=1, help="of each round")
    parser.add_argument("--records", type=int, nargs="+", default=[1, 15, 950], help="in each batch")
    options, worst = parser.parse_args(words), 0.0
    subprocess.run(["make", "-s", "-C", ROOT, "build/dohle", PROGRAMS[0]], check=True)
    with RegistryNode({"log.retention.check.interval.ms": "200", "log.cleaner.backoff.ms": "15000"}) as node:
        schema_id = node.registry.register("valid-value", '"bytes"')
        for topic, enabled in TOPICS.items():
            topic_client.create(node, topic, 1, {VALUES: enabled, **RETENTION})
            topic_client.list_offsets(node, topic, [0])
        for records in options.records:
            # The topics take turns, so that they meet the same noise. The first round warms up.
            rounds = [[cpu_us(node, topic, records, schema_id, options.seconds) for topic in TOPICS] for _ in range(1 + options.rounds)][1:]
            plain, validated = (statistics.median(values) for values in zip(*rounds, strict=True))
            print(f"batches of {records}: {plain:.3f} us per record without validation, {validated:.3f} us with it, ratio {validated / plain:.2f}")
            worst = max(worst, validated / plain)
    return int(worst > RATIO_MAX)
