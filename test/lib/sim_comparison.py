"""Runs simulator seeds with a mechanism on and off, and fails if one of them ends worse with it on.

SIM_FIRST and SIM_COUNT choose the seeds.
"""
from __future__ import annotations

import os
import re
import subprocess
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[2]
SEEDS = str(ROOT / "build/sim/seeds")


class Outcome(NamedTuple):
    """Bit masks of partitions or records, as the seed's features define them."""

    unavailable: int
    lost: int

    def is_worse_than(self, other: Outcome) -> bool:
        """To refuse a record is better than to acknowledge and lose it."""
        return bool(self.lost & ~other.lost or self.unavailable & ~(other.unavailable | other.lost))


def build() -> None:
    subprocess.run(["make", "-s", "build/sim/seeds"], cwd=ROOT, check=True)


def outcomes(count: int, options: list[str]) -> dict[int, Outcome]:
    """Run the seeds. Returns those without a violation."""
    command = [SEEDS, os.environ.get("SIM_FIRST", "1"), str(count), *options]
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
    output = done.stdout
    assert done.returncode == int("VIOLATION" in output), f"{command}: exit status {done.returncode}"
    for line in re.findall(r"^.*VIOLATION.*$", output, re.MULTILINE):
        print(line)
    results = re.findall(r"^seed (\d+): ok, trace \w+(?:, unavailable (\w+))?(?:, lost (\w+))?$", output, re.MULTILINE)
    return {int(seed): Outcome(int(unavailable or "0", 16), int(lost or "0", 16)) for seed, unavailable, lost in results}


def compare(mechanism: str, options_on: list[str], options_off: list[str], default_count: int) -> int:
    """Compare the two runs of each seed, and print a suite's summary. Returns its exit status."""
    count = int(os.environ.get("SIM_COUNT", default_count))
    on, off = outcomes(count, options_on), outcomes(count, options_off)
    compared = sorted(on.keys() & off.keys())
    worse = [seed for seed in compared if on[seed].is_worse_than(off[seed])]
    better = [seed for seed in compared if off[seed].is_worse_than(on[seed])]
    for seed in worse:
        print(f"FAIL seed {seed} ends worse with {mechanism}: ./dev sim {seed} 1 --trace {' '.join(options_on)}")
    print(f"seeds that end worse with {mechanism}: {len(worse)}; without it: {len(better)}")
    if not better:
        print(f"FAIL {mechanism} helps in no seed, so the two runs may not differ")
    failed = count - len(compared) + len(worse) + (not better)
    print(f"{count + 1 - failed} passed, {failed} failed")
    return 1 if failed else 0
