"""Runs one workload briefly and prints all its figures. DOHLE=PATH selects the binary."""
import argparse

import compare
import guard
import tables
from workloads import TRIALS, WORKLOADS


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="./dev bench try", description=__doc__)
    parser.add_argument("workload", choices=[*tables.ALL_WORKLOADS, *TRIALS])
    parser.add_argument("servers", nargs="+", choices=("default", "replicated", "kafka", "floor"))
    parser.add_argument("--seconds", type=float, default=2, help="length of a round")
    parser.add_argument("--rounds", type=int, default=1)
    parser.add_argument("--warmup", type=float, default=0.5, metavar="SECONDS")
    options = parser.parse_intermixed_args(words)
    WORKLOADS.update(TRIALS)
    with guard.Guard():
        for server in options.servers:
            with compare.rounds(options.workload, server) as run_round:
                if options.warmup:
                    run_round(options.warmup)
                for _ in range(options.rounds):
                    print(f"{server:11}", *(f"{key}={tables.number(value)}" for key, value in run_round(options.seconds)[1].items()), flush=True)
    return 0
