"""The published run. It saves after each measurement, so workloads can be run separately and merged."""
import argparse
import contextlib
import math
import os
import shutil
import tempfile
import time
from functools import partial

import builds
import guard
import kafka
import loop_devices
import measure
import provenance
import servers
import tables
import trial
import workloads
from catalog import PUBLISHED, SHORT, WORKLOADS
from warmup import Plan, RetryBudget

RETRY_MINUTES, WARMUP_MINUTES = 15, 15
NEW_JVM_WARMUP_S = 40
DOHLE_WARMUP_S, JAVA_CLIENT_WARMUP_S = (1, 1), (3, 6)  # Least and most.


def plan(name: str, server: servers.Server, *, max_warmup_s: float, retries: RetryBudget) -> Plan:
    """Kafka warms up until it is warm, or for `max_warmup_s`."""
    workload = WORKLOADS[name]
    if not workload.warmup_s:
        least_s = most_s = 0.0
    elif server.name == "kafka":
        least_s = workload.warmup_s if server.nodes else max(workload.warmup_s, NEW_JVM_WARMUP_S)  # A JIT compiler has plateaus.
        most_s = max(max_warmup_s, least_s)
    else:
        least_s, most_s = JAVA_CLIENT_WARMUP_S if workload.java else DOHLE_WARMUP_S
    return Plan(least_s, most_s, workload.round_s, workload.rounds, sync=True, retries=retries)


def run_and_publish(names: list[str], results: measure.Json, max_warmup_s: float, retry_s: float = 0, baseline: str | None = None) -> int:
    """Adds the workloads to `results`, in place of earlier measurements."""
    started, planner = time.monotonic(), partial(plan, max_warmup_s=max_warmup_s, retries=RetryBudget(retry_s))
    chosen = {name: servers.Server(name) for name in servers.NAMES}
    if baseline:
        chosen[servers.BASELINE] = servers.Server("default", program=baseline)
    for name, server, result in measure.run(names, chosen, planner):
        if server == servers.BASELINE:
            trial.report(name, server, result, verbose=False)
            continue
        results["workloads"].setdefault(name, {})[server] = result
        tables.save(results)
        print(f"{time.monotonic() - started:4.0f} s  {name} {server}: warm-up {result.get('warmup_s', 0)} s; discarded rounds: {result.get('discarded', 0)};",
              *(f"{key}={tables.cell(results, name, key, server)}" for key in WORKLOADS[name].rows), *tables.problems(result), flush=True)
    print("\n" + tables.comparison(results), tables.targets(results), sep="\n\n")
    tables.write(results)
    if again := [name for name in names if any(map(tables.problems, results["workloads"][name].values()))]:
        print(f"\nTo repeat: ./dev bench {' '.join(again)}")
    return 1 if again else 0


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="./dev bench")
    parser.add_argument("names", nargs="*", metavar="WORKLOAD", help="run these and keep the other results: " + " ".join(PUBLISHED))
    parser.add_argument("--short", action="store_true", help="only " + " ".join(SHORT))
    parser.add_argument("--minutes", type=float, default=WARMUP_MINUTES, help=f"the longest warm-up of Kafka for one workload (default: {WARMUP_MINUTES})")
    parser.add_argument("--new", action="store_true", help="drop the results of the workloads that are not named")
    parser.add_argument("--retry-minutes", type=float, default=RETRY_MINUTES, metavar="MINUTES",
                        help=f"extra time to repeat rounds that other processes or the hypervisor disturbed (default: {RETRY_MINUTES})")
    parser.add_argument("--file-system", choices=list(loop_devices.MKFS), help="measure on a loop device in TMPDIR with this file system; needs root")
    trial.add_baseline_option(parser)
    options = parser.parse_intermixed_args(words)
    if options.file_system and (reason := loop_devices.unavailable([options.file_system])):
        parser.error(reason)
    if not (0 <= options.retry_minutes < math.inf and 0 < options.minutes < math.inf):
        parser.error("--minutes must be a positive number, and --retry-minutes a positive number or 0")
    if unknown := set(options.names) - set(PUBLISHED):
        parser.error(f"unknown workload {min(unknown)}; choose from {', '.join(PUBLISHED)}")
    if variables := {"DOHLE_SHARDS", "JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS"} & set(os.environ):
        parser.error(f"published figures describe the default settings and JVM: unset {' '.join(sorted(variables))}, or use ./dev bench try")
    if reason := kafka.available():
        parser.error(f"Apache Kafka is not available ({reason}); ./dev bench try measures Dohle alone")
    if shutil.disk_usage(tempfile.gettempdir()).free < workloads.DISK_LIMIT_BYTES:
        parser.error(f"{tempfile.gettempdir()} has less than {workloads.DISK_LIMIT_BYTES >> 30} GiB free; set TMPDIR to another disk")
    names = [name for name in PUBLISHED if name in options.names] or (SHORT if options.short else PUBLISHED)
    print("Building and installing the plotting library.", flush=True)
    builds.make(*workloads.PROGRAMS)
    results: measure.Json = {**provenance.of_run(options.file_system), "workloads": {}}
    if options.names and not options.new and (earlier := tables.load()):
        if differing := provenance.differences(earlier, results):
            parser.error(f"the recorded run of {earlier['revision']} differs in: {', '.join(differing)}; add --new, or use ./dev bench try")
        results = earlier
    tables.install_matplotlib()
    with guard.Guard() as directory, contextlib.ExitStack() as mounts:
        if options.file_system:
            mounts.enter_context(loop_devices.as_temporary_directory(directory, options.file_system, workloads.DISK_LIMIT_BYTES))
        return run_and_publish(names, results, options.minutes * 60, options.retry_minutes * 60, options.baseline)
