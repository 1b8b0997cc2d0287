"""A producer's p99 at 1,000 records of 1,000 bytes per second with acks=all, alone and beside a scrub at the default rate.

Exits with 1 if the scrub adds more than 10%."""
import argparse
import statistics
import subprocess

import builds
from dohle import DOHLE
from servers import Server, Setup
from workloads import PROGRAMS, disk_read_bytes, filled_topic, produce

RATIO_MAX = 1.10
SCRUB_BYTES_PER_S = 8 << 20
BATCH_BYTES = 16 << 10


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="./dev bench scrub", description=__doc__)
    parser.add_argument("--rounds", type=int, default=15)
    parser.add_argument("--seconds", type=float, default=3, help="of each half of a round")
    options = parser.parse_args(words)
    builds.make(PROGRAMS[0])
    server, rounds = Server("default"), []
    with server.cleanup:
        server.start(Setup())
        batches = int((options.seconds + 1.5) * SCRUB_BYTES_PER_S / BATCH_BYTES)  # The scrub outlasts the producer.
        with filled_topic(server, batches) as old, produce(server, records=1, size=1000, rate=1000) as producer:
            producer(options.seconds)
            for _ in range(options.rounds):
                alone, read_bytes = producer(options.seconds), disk_read_bytes()
                with subprocess.Popen([DOHLE, "repair", str(old["topic"]), "--scrub", "-b", server.node.address], stdout=subprocess.DEVNULL) as scrub:
                    beside = producer(options.seconds)
                    read_bytes = disk_read_bytes() - read_bytes
                if scrub.returncode != 0 or read_bytes < 0.8 * options.seconds * SCRUB_BYTES_PER_S:
                    raise RuntimeError("the scrub has not read from a disk at its rate; set TMPDIR to a directory on one")
                rounds.append((alone["p99_ms"], beside["p99_ms"]))
                print(f"p99 {rounds[-1][0]:.3f} ms alone, {rounds[-1][1]:.3f} ms beside a scrub", flush=True)
    alone_ms, beside_ms = (statistics.median(values) for values in zip(*rounds, strict=True))
    print(f"medians: {alone_ms:.3f} ms alone, {beside_ms:.3f} ms beside a scrub, ratio {beside_ms / alone_ms:.2f}")
    return int(beside_ms / alone_ms > RATIO_MAX)
