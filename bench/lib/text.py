"""How quickly `dohle consume` writes text: --json beside `kcat -J`, and decoding Avro and Protobuf beside another program.

The records are the orders of `./dev bench search`, and sizes are those of their JSON. Exits with 1 if a target is missed."""
import argparse
import subprocess

import builds
import search
from dohle import DOHLE
from registry_client import RegistryNode

RATIO_MIN = 2


def output(command: list[str]) -> bytes:
    return subprocess.run(command, capture_output=True, check=True).stdout


def compare(name: str, size_mb: float, ours: list[str], others: dict[str, list[str]], rounds: int) -> bool:
    """The target applies to the first of the others."""
    costs = search.medians({"": ours, **others}, rounds, finds_one=False)
    ratios = {other: costs[other].cpu_s / costs[""].cpu_s for other in others}
    for other in others:
        search.show(f"{name}: {other}", size_mb, costs[other])
    return search.show(name, size_mb, costs[""], ", ".join(f"{ratio:.1f} x {other}" for other, ratio in ratios.items()),
                       next(iter(ratios.values()), RATIO_MIN) >= RATIO_MIN)


def row(node: RegistryNode, kind: str, lines: bytes, options: argparse.Namespace) -> bool:
    topic, plain = kind.lower(), kind not in search.SCHEMAS
    size_mb = search.fill(node, topic, lines, options.mb) if plain else search.fill_encoded(node, kind, lines, options.mb)
    words = ["consume", topic, "-b", node.address, "--json" if plain else "--decode"]
    others = {"kcat -J": ["kcat", "-b", node.address, "-C", "-t", topic, "-e", "-q", "-J"]} if plain else {}
    if options.baseline:
        others["the baseline"] = [options.baseline, *words]
        sample = [*words, "--partition", "0", "--count", "10000"]
        if output([str(DOHLE), *sample]) != output([options.baseline, *sample]):
            raise RuntimeError(f"the baseline prints something else for `dohle {' '.join(sample)}`")
    return compare("consume --json" if plain else f"decoding {kind.title()}", size_mb, [str(DOHLE), *words], others, options.rounds)


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="./dev bench text", description=__doc__)
    parser.add_argument("--mb", type=int, default=100, help="of each topic")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--baseline", metavar="PATH", help="the program of 0.7.0; without it, decoding has no target")
    options = parser.parse_args(words)
    builds.make()
    with RegistryNode() as node:
        lines = search.sample(min(search.SAMPLE_MB, options.mb))
        met = [row(node, kind, lines, options) for kind in ("JSON", *search.SCHEMAS)]
    return int(not all(met))
