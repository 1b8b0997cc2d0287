#!/usr/bin/env python3
"""Print the line coverage of src/log and src/broker under the simulator.

Builds the simulator with gcov counters in build/coverage, runs seeds, and prints the totals, the
least covered files and the functions that no seed reached.
"""
import argparse
import json
import os
import subprocess
import sys
from collections import defaultdict
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
BUILD = Path("build/coverage")
FOLDERS = ("src/log", "src/broker")
WORLDS = {"cluster": ["--world=cluster"], "single": [], "controller": ["--world=controller"]}
LEAST_COVERED_FILES = 30

# For each source file, whether a line number or a function was reached.
Lines = dict[str, dict[int, bool]]
Functions = dict[str, dict[str, bool]]


def run_seeds(world: str, arguments: list[str]) -> bool:
    """Add one world's seeds to the counters. Returns whether all of them passed."""
    result = subprocess.run([str(BUILD / "sim/seeds"), *arguments, *WORLDS[world]], stdout=subprocess.PIPE, text=True, check=False)
    if not result.stdout:
        sys.exit(2)  # The program has printed its usage.
    print(f"{world} world: {result.stdout.splitlines()[-1]}")
    return result.returncode == 0


def read_counters() -> tuple[Lines, Functions]:
    """Merge gcov's reports. An inline function of a header counts if any object has reached it."""
    sources = [path for folder in FOLDERS for path in Path(folder).rglob("*.c")]
    notes = [str(note) for path in sources if (note := BUILD / path.with_suffix(".gcno")).exists()]
    output = subprocess.run(["gcov", "--json-format", "--stdout", *notes], capture_output=True, text=True, check=True).stdout
    lines: Lines = defaultdict(lambda: defaultdict(bool))
    functions: Functions = defaultdict(lambda: defaultdict(bool))
    for report in output.splitlines():
        for file in json.loads(report)["files"]:
            name = file["file"]
            if not name.startswith(FOLDERS):
                continue
            for line in file["lines"]:
                lines[name][line["line_number"]] |= line["count"] > 0
            for function in file["functions"]:
                functions[name][function["name"]] |= function["execution_count"] > 0
    return lines, functions


def summary(lines: Lines, prefix: str) -> str:
    reached = [hit for name, file in lines.items() if name.startswith(prefix) for hit in file.values()]
    return f"{sum(reached) / len(reached):6.1%} {sum(reached):6} of {len(reached):5} lines  {prefix}"


def print_report(lines: Lines, functions: Functions) -> None:
    print("\nFunctions never reached:")
    for name, file in sorted(functions.items()):
        missed = sorted(function for function, hit in file.items() if not hit)
        if missed:
            print(f"  {name}: {'all' if len(missed) == len(file) else ' '.join(missed)}")
    print("\nFiles with the most lines never reached:")
    for name in sorted(lines, key=lambda name: (sum(lines[name].values()) - len(lines[name]), name))[:LEAST_COVERED_FILES]:
        print(summary(lines, name))
    print("\nTotal:")
    for folder in FOLDERS:
        print(summary(lines, folder))


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev sim coverage", description=__doc__, epilog="Other options go to the simulator.")
    parser.add_argument("first", nargs="?", default="1", help="the first seed (default: 1)")
    parser.add_argument("count", nargs="?", default="300", help="seeds per world (default: 300)")
    parser.add_argument("--world", choices=WORLDS, help="run only this world (default: all)")
    options, others = parser.parse_known_args()
    os.chdir(ROOT)
    subprocess.run(["make", "-s", f"-j{os.cpu_count()}", "COVERAGE=1", f"B={BUILD}", str(BUILD / "sim/seeds")], check=True)
    for counters in BUILD.rglob("*.gcda"):
        counters.unlink()
    passed = [run_seeds(world, [options.first, options.count, *others]) for world in ([options.world] if options.world else WORLDS)]
    print_report(*read_counters())
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
