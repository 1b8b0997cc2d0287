"""Finding one order with the web console's API beside `dohle consume`: the time, the wait for a first match, and a producer's p99 meanwhile.

The topics are those of `./dev bench search`. Exits with 1 if a target is missed."""
import argparse
import statistics
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import builds
import search
import topic_client
from dohle import DOHLE, ROOT
from registry_client import RegistryNode
from workloads import replay

sys.path.append(str(ROOT / "test/cluster"))  # Not the console's own folder, because this one has a fixture.py too.
from console.fixture import Client  # type: ignore[import-not-found]  # noqa: E402
from console.searching import slices  # type: ignore[import-not-found]  # noqa: E402

SPEED_RATIO_MIN, FIRST_MATCH_MAX_S, P99_RATIO_MAX = 0.5, 1, 1.2
PRODUCED_PER_S = 1000
FIELD = f"id={search.WANTED}"


def console_s(node: RegistryNode, topic: str, origin: str) -> float:
    start = time.monotonic()
    matches = sum(result["matches"] for result in slices(Client(node.http), topic, field=FIELD, limit=1000, **{"from": origin}))
    if matches != 1:
        raise RuntimeError(f"the console found {matches} records instead of the one order")
    return time.monotonic() - start


def first_match_s(node: RegistryNode, topic: str, key: str) -> float:
    """The key is that of a partition's first record, so the search reads it at once and then goes on."""
    start = time.monotonic()
    next(result for result in slices(Client(node.http), topic, key=key, limit=1000) if result["matches"])
    return time.monotonic() - start


def p99_ms_beside(node: RegistryNode, searching: Callable[[], object], seconds: int) -> float:
    stop = threading.Event()

    def repeat() -> None:
        while not stop.is_set():
            searching()

    with ThreadPoolExecutor(1) as pool:
        background = pool.submit(repeat)
        try:
            return replay("produce", node, topic="produced", records=1, size=1000, rate=PRODUCED_PER_S, seconds=seconds)["p99_us"] / 1e3
        finally:
            stop.set()
            background.result()


def show(text: str, met: bool) -> bool:
    print(f"{text}{'' if met else '  MISSED'}", flush=True)
    return met


def rows(node: RegistryNode, codec: str, lines: bytes, options: argparse.Namespace) -> list[bool]:
    size_mb = search.fill(node, codec, lines, options.mb, "-X", f"compression.type={codec}")
    ways: dict[str, Callable[[], float]] = {
        "command": lambda: search.measure([str(DOHLE), "consume", codec, "-b", node.address, "--field", FIELD]).wall_s,
        "Oldest": lambda: console_s(node, codec, "Oldest"), "Newest": lambda: console_s(node, codec, "Newest")}

    def medians(measure: Callable[[Callable[[], float]], float]) -> dict[str, float]:
        """The ways take turns, so that they meet the same noise."""
        rounds = [[measure(way) for way in ways.values()] for _ in range(options.rounds)]
        return dict(zip(ways, map(statistics.median, zip(*rounds, strict=True)), strict=True))

    times, p99s = medians(lambda way: way()), medians(lambda way: p99_ms_beside(node, way, options.seconds))
    met = [show(f"{codec}: the command: {size_mb / times['command']:.0f} MB/s; a producer's p99 {p99s['command']:.2f} ms", True)]
    for origin in "Oldest", "Newest":
        speed, p99 = times["command"] / times[origin], p99s[origin] / p99s["command"]
        met.append(show(f"{codec}: the console from {origin}: {size_mb / times[origin]:.0f} MB/s, {speed:.2f} x the command", speed >= SPEED_RATIO_MIN))
        met.append(show(f"{codec}: a producer's p99 beside it: {p99s[origin]:.2f} ms, {p99:.2f} x that beside the command", p99 <= P99_RATIO_MAX))
    first_s = max(first_match_s(node, codec, lines[:lines.index(b"\t")].decode()) for _ in range(options.rounds))
    met.append(show(f"{codec}: the console's first match: after at most {first_s:.2f} s", first_s <= FIRST_MATCH_MAX_S))
    topic_client.delete(node, codec)
    return met


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="./dev bench console_search", description=__doc__)
    parser.add_argument("--mb", type=int, default=2000, help="of each topic")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=5, help="of the producer in each round")
    parser.add_argument("--codecs", nargs="*", default=["none", "lz4", "zstd"], choices=["none", "lz4", "zstd"])
    options = parser.parse_args(words)
    builds.make("build/bench/replay")
    with RegistryNode({"log.segment.delete.delay.ms": "0"}, http=True) as node:
        topic_client.create(node, "produced")
        lines = search.sample(min(search.SAMPLE_MB, options.mb))
        met = [each for codec in options.codecs for each in rows(node, codec, lines, options)]
    return int(not all(met))
