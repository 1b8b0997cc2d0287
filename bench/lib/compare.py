"""Runs the workloads against each server within a time limit, and publishes after each workload."""
import argparse
import contextlib
import dataclasses
import os
import platform
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from datetime import UTC, datetime
from multiprocessing.pool import ThreadPool
from pathlib import Path

import bystander
import guard
import kafka
import servers
import tables
import warmup
import workloads
from dohle import ROOT
from java_workloads import JAVA_WORKLOADS
from workloads import WORKLOADS

JVM_WARMUP_S = 60
JAVA_CLIENT_WARMUP_S = 12
MAX_EXTRA_WARMUP_S = 60
BUDGET_S, TIME_LIMIT_S = 850, 890  # The run is planned for the first and aborted at the second.
BYSTANDER_S, KAFKA_SETUP_S, DOHLE_SETUP_S = 60, 8, 1  # Estimates for the schedule.
QUICK = warmup.Plan(min_warmup_s=0, max_warmup_s=0, round_s=1, measure_s=0.5)


def min_warmup_s(workload: str, server: str) -> float:
    if workload in JAVA_WORKLOADS:  # The compilers of several JVMs share the cores.
        return JVM_WARMUP_S * min(JAVA_WORKLOADS[workload].nodes, 2) if server == "kafka" else JAVA_CLIENT_WARMUP_S
    return JVM_WARMUP_S if server == "kafka" and WORKLOADS[workload].warms_jvm else warmup.ROUNDS * warmup.Plan.round_s


class Schedule:
    """Reserves the minimum time of every pending measurement and shares the rest of the budget as extra warm-up."""

    def __init__(self, names: list[str], server_names: list[str]) -> None:
        self.started = time.monotonic()
        self.budget_s = BUDGET_S - (BYSTANDER_S if "bystander" in names else 0)
        self.pending = {(name, server): min_warmup_s(name, server) + warmup.Plan.measure_s
                        + (KAFKA_SETUP_S if server == "kafka" else DOHLE_SETUP_S)
                        for name in names if name in tables.ALL_WORKLOADS for server in server_names}

    def elapsed_s(self) -> float:
        return time.monotonic() - self.started

    def plan(self, workload: str, server: str) -> warmup.Plan:
        spare_s = max(self.budget_s - self.elapsed_s() - sum(self.pending.values()), 0)
        # Three times an equal share, because most measurements settle early and return theirs.
        extra_s = min(3 * spare_s / len(self.pending), spare_s, MAX_EXTRA_WARMUP_S)
        del self.pending[workload, server]
        minimum = min_warmup_s(workload, server)
        return warmup.Plan(minimum, minimum + extra_s)


def foreign_cpu_s() -> float:
    """User and steal time of the machine, less the user time of this process and its finished children.

    System time is left out: kernel threads spend it on the benchmark's own disk writes.
    """
    ticks = [int(word) for word in Path("/proc/stat").read_text().split()[1:9]]
    own = os.times()
    return (ticks[0] + ticks[1] + ticks[7]) / os.sysconf("SC_CLK_TCK") - own.user - own.children_user


def output(*command: str) -> str:
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False).stdout.strip()


def environment() -> dict[str, str]:
    models = [line.partition(":")[2].strip() for line in Path("/proc/cpuinfo").read_text().splitlines() if "model name" in line]
    memory_gib = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / (1 << 30)
    file_system = output("df", "--output=fstype", tempfile.gettempdir()).split()[-1]
    kafka_version = next(kafka.LIBS.glob("kafka_2*.jar")).stem.partition("-")[2]
    java_version = output("java", "--version").split()[1]
    modified = output("git", "status", "--porcelain", "src", "schema", "Makefile")
    return {"date": datetime.now(UTC).date().isoformat(),
            "revision": output("git", "rev-parse", "--short", "HEAD") + ("-modified" if modified else ""),
            "machine": f"{os.cpu_count()} cores ({models[0] if models else platform.machine()}), {memory_gib:.0f} GiB, "
                       f"Linux {platform.release().partition('-')[0]}, {file_system}",
            "kafka": f"Apache Kafka {kafka_version} on Java {java_version}"}


@contextlib.contextmanager
def rounds(name: str, server_name: str) -> Iterator[warmup.Round]:
    if name in JAVA_WORKLOADS:
        with JAVA_WORKLOADS[name].rounds(server_name) as run_round:
            yield run_round
        return
    if server_name == "floor":
        with servers.Floor(options=["sync"] * (name == "latency")) as node, WORKLOADS[name].rounds(servers.Server(node, tempfile.mkdtemp())) as run_round:
            yield run_round
        return
    with servers.prepared(server_name) as server:
        workloads.launch(server)
        with WORKLOADS[name].rounds(server) as run_round:
            yield run_round


def measure(name: str, server_name: str, plan: warmup.Plan) -> tables.Json:
    """One workload on one new server: a warmup.Measurement as a dictionary, or {"error": ...}."""
    workload = tables.ALL_WORKLOADS[name]

    def published_figures(seconds: float) -> tuple[float, warmup.Figures]:
        elapsed_s, figures = run_round(seconds)
        return elapsed_s, {key: float(f"{figures[key]:.4g}") for key in workload.rows}

    try:
        with rounds(name, server_name) as run_round:
            result = warmup.measure(published_figures, plan)
    except (AssertionError, RuntimeError, OSError, subprocess.TimeoutExpired) as error:
        print(f"{name:10} {server_name:11} FAILED: {error}", flush=True)
        return {"error": type(error).__name__}
    print(f"{name:10} {server_name:11} warm-up {result.warmup_s:3.0f} s; " + ", ".join(
        f"{row.label} {tables.number(result.figures[key])} {row.unit}" + (" (not settled)" if key in result.unsettled else "")
        for key, row in workload.rows.items()), flush=True)
    return dataclasses.asdict(result)


def run_workload(name: str, server_names: list[str], schedule: Schedule | None) -> tables.Json:
    """Without a schedule, a smoke run."""
    if name == "bystander":
        steps, failures = bystander.run(list(bystander.SCENARIOS))
        return {"steps": {step: {key: round(ms, 1) for key, ms in vars(waits).items()} for step, waits in steps.items()},
                "failed": failures}
    # Lazy, so that a plan gets the time that the measurement before it did not use.
    jobs = ((name, server, schedule.plan(name, server) if schedule else QUICK) for server in server_names)
    if name in WORKLOADS and WORKLOADS[name].concurrent:
        with ThreadPool(len(server_names)) as pool:
            measured = pool.starmap(measure, jobs)
    else:
        measured = [measure(*job) for job in jobs]
    by_server = dict(zip(server_names, measured, strict=True))
    return {"servers": by_server, "failed": [server for server, result in by_server.items() if "error" in result]}


def run_and_publish(names: list[str]) -> int:
    schedule, context, results = Schedule(names, list(servers.NAMES)), environment(), tables.load()
    for index, name in enumerate(names):
        message = f"time limit reached; run the rest with: ./dev bench compare {' '.join(names[index:])}"
        signal.signal(signal.SIGALRM, lambda *_, message=message: sys.exit(message))
        signal.alarm(max(int(TIME_LIMIT_S - schedule.elapsed_s()), 1))
        started, cpu_s = time.monotonic(), foreign_cpu_s()
        result = run_workload(name, list(servers.NAMES), schedule)
        signal.alarm(0)
        foreign_cores = round(max(foreign_cpu_s() - cpu_s, 0) / (time.monotonic() - started), 2)
        results[name] = {**context, "foreign_cores": foreign_cores, **result}
        tables.save(results)
        tables.write(results)
        print(f"{name}: saved after {schedule.elapsed_s():.0f} s; other processes used {foreign_cores} cores", flush=True)
    print("\n" + tables.comparison(results))
    return 1 if any(results[name]["failed"] or tables.loaded(results[name]) for name in names) else 0


def main(words: list[str]) -> int:
    known = [*tables.ALL_WORKLOADS, "bystander"]
    parser = argparse.ArgumentParser(prog="./dev bench")
    parser.add_argument("names", nargs="*", metavar="WORKLOAD", help=" ".join(known))
    parser.add_argument("--quick", action="store_true", help="smoke run; publishes nothing")
    parser.add_argument("--only", choices=servers.NAMES, help="one server; publishes nothing")
    options = parser.parse_intermixed_args(words)
    if unknown := set(options.names) - set(known):
        parser.error(f"unknown workload {min(unknown)}; choose from {', '.join(known)}")
    publish = not options.quick and not options.only
    names = [name for name in known if name in options.names] or ([*WORKLOADS, "bystander"] if publish else list(WORKLOADS))
    server_names = [options.only] if options.only else list(servers.NAMES)
    if publish and {"DOHLE", "DOHLE_SHARDS"} & set(os.environ):
        parser.error("published figures describe the default build: unset DOHLE and DOHLE_SHARDS, or use --only")
    if ("kafka" in server_names or set(names) & set(JAVA_WORKLOADS)) and (reason := kafka.available()):
        parser.error(f"Apache Kafka is not available ({reason}); `--only default` measures Dohle alone")
    if not options.quick and shutil.disk_usage(tempfile.gettempdir()).free < workloads.DISK_LIMIT_BYTES:
        parser.error(f"{tempfile.gettempdir()} has less than {workloads.DISK_LIMIT_BYTES >> 30} GiB free; set TMPDIR to another disk")
    targets = [*workloads.PROGRAMS, *([] if "DOHLE" in os.environ else ["build"])]
    subprocess.run(["make", "-s", f"-j{os.cpu_count()}", *targets], cwd=ROOT, check=True)
    with guard.Guard():
        if publish:
            return run_and_publish(names)
        schedule = None if options.quick else Schedule(names, server_names)
        failed = [name for name in names if run_workload(name, server_names, schedule)["failed"]]
    print("nothing was published")
    return 1 if failed else 0
