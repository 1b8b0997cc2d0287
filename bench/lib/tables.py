"""The results file, and the blocks of docs/performance.md and README.md that are generated from it."""
import argparse
import json
import math
import re
import sys
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import servers
from bystander import TARGET_MS
from dohle import ROOT
from java_workloads import JAVA_WORKLOADS, JavaWorkload
from workloads import WORKLOADS, Workload

ALL_WORKLOADS: dict[str, Workload | JavaWorkload] = {**WORKLOADS, **JAVA_WORKLOADS}
RESULTS = ROOT / "bench/results/latest.json"
PAGE, README = ROOT / "docs/performance.md", ROOT / "README.md"
MAX_FOREIGN_CORES = 0.25
SERVER_TITLES = {"default": "Dohle default", "replicated": "Dohle `replicated`", "kafka": "Kafka"}
NO_RESULTS = "No figures are recorded. `./dev bench` measures them."
HEADLINE_COUNT = 5
# In order of preference: a later row takes the place of one that is not published.
HEADLINES = [("start", "start_ms"), ("single", "peak_rss_mib"), ("single", "cpu_us"), ("batches", "mb_per_s"), ("latency", "p50_ms"),
             ("fetch", "mb_per_s"), ("single", "per_s"), ("idle", "private_mib"), ("heartbeat", "cpu_us")]

Json = dict[str, Any]


def load() -> Json:
    """The results by workload."""
    return json.loads(RESULTS.read_text()) if RESULTS.exists() else {}


def save(results: Json) -> None:
    text = re.sub(r"\[[-+\d\s.,e]+\]", lambda numbers: " ".join(numbers[0].split()), json.dumps(results, indent=1))
    temporary = RESULTS.with_suffix(".tmp")
    temporary.write_text(text + "\n")
    temporary.replace(RESULTS)


def number(value: float, digits: int = 3) -> str:
    """Rounded to significant digits, without an exponent."""
    value = float(f"{value:.{digits}g}")
    decimals = max(digits - 1 - math.floor(math.log10(value)), 0) if value else 0
    return f"{value:,.{decimals}f}"


def table(header: list[str], rows: Iterable[list[str]]) -> str:
    return "\n".join(f"| {' | '.join(cells)} |" for cells in [header, ["---"] + ["---:"] * (len(header) - 1), *rows])


def loaded(result: Json) -> bool:
    return result["foreign_cores"] > MAX_FOREIGN_CORES


def why_withheld(results: Json, name: str, key: str) -> str | None:
    """None if the row may be published."""
    if name not in results:
        return "not measured"
    result = results[name]
    if loaded(result):
        return "the machine was busy"
    if result["failed"]:
        return "failed on " + ", ".join(SERVER_TITLES[server] for server in result["failed"])
    if any(key not in measured["figures"] for measured in result["servers"].values()):
        return "not measured"
    unsettled = [SERVER_TITLES[server] for server in servers.NAMES if key in result["servers"][server]["unsettled"]]
    return "did not settle on " + ", ".join(unsettled) if unsettled else None


def title(name: str, key: str) -> str:
    row = ALL_WORKLOADS[name].rows[key]
    return f"{ALL_WORKLOADS[name].title}: {row.label}, {row.unit}"


def values(results: Json, name: str, key: str) -> list[float]:
    return [results[name]["servers"][server]["figures"][key] for server in servers.NAMES]


def provenance(results: Json) -> str:
    runs: dict[str, list[str]] = {}
    for name, result in results.items():
        runs.setdefault("{date}, revision {revision}; {kafka}; {machine}".format(**result), []).append(f"`{name}`")
    return "\n".join(f"Measured {', '.join(names) + ' ' if len(runs) > 1 else ''}on {run}." for run, names in runs.items())


def comparison(results: Json) -> str:
    if not results:
        return NO_RESULTS
    rows, withheld = [], []
    for name, workload in ALL_WORKLOADS.items():
        for key, row in workload.rows.items():
            if reason := why_withheld(results, name, key):
                withheld.append(f"- {title(name, key)} (`{name}`): {reason}.")
                continue
            *dohle, kafka = values(results, name, key)
            ratios = [value / kafka if row.higher_is_better else kafka / value for value in dohle]
            rows.append([title(name, key), *map(number, [*dohle, kafka]), *(number(ratio, 2) for ratio in ratios)])
    parts = [table(["Figure", *SERVER_TITLES.values(), "Ratio, default", "Ratio, `replicated`"], rows), provenance(results)]
    return "\n\n".join(parts + (["Not published:", "\n".join(withheld)] if withheld else []))


def waits(results: Json) -> str:
    result = results.get("bystander")
    if result is None or loaded(result):
        return NO_RESULTS
    rows = [[step, f"{ms['longest_ms']:.1f}", f"{ms['cpu_ms']:.1f}", "yes" if ms["longest_ms"] <= TARGET_MS else "**no**"]
            for step, ms in result["steps"].items()]
    return "\n\n".join([table(["During", "Longest wait, ms", "Event-loop CPU in it, ms", f"Within {TARGET_MS} ms"], rows),
                        *(f"The scenario `{failure.partition(':')[0]}` failed." for failure in result["failed"])])


def headlines(results: Json) -> str:
    chosen = [row for row in HEADLINES if not why_withheld(results, *row)][:HEADLINE_COUNT]
    if not chosen:
        return NO_RESULTS
    first = results[chosen[0][0]]
    return (table(["Figure", *SERVER_TITLES.values()], ([title(*row), *map(number, values(results, *row))] for row in chosen))
            + f"\n\nOne node each; {first['kafka']} with a 1 GiB heap; {first['machine']}.\n"
            "Only Dohle's default mode syncs to disk before it acknowledges. [Method and all figures](docs/performance.md).")


def outdated(results: Json) -> dict[Path, str]:
    """The new text of each document whose generated blocks differ from the results."""
    blocks = [(PAGE, "comparison", comparison(results)), (PAGE, "bystander", waits(results))]
    if results:
        blocks.append((README, "headline figures", headlines(results)))
    texts = {path: path.read_text() for path, _, _ in blocks}
    for path, name, block in blocks:
        before, opening, rest = texts[path].partition(f"<!-- {name} -->")
        _, closing, after = rest.partition(f"<!-- end of {name} -->")
        if closing:
            texts[path] = f"{before}{opening}\n\n{block}\n\n{closing}{after}"
        else:  # Not worth aborting a long run for.
            print(f"{path.name} lacks the lines <!-- {name} --> and <!-- end of {name} -->; "
                  "add them and run ./dev bench tables --write", file=sys.stderr)
    return {path: text for path, text in texts.items() if text != path.read_text()}


def write(results: Json) -> None:
    for path, text in outdated(results).items():
        path.write_text(text)


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="./dev bench tables", description=__doc__)
    parser.add_argument("--write", action="store_true", help="update the documents")
    parser.add_argument("--check", action="store_true", help="fail if the documents differ from the results")
    options, results = parser.parse_args(words), load()
    if options.write:
        write(results)
    elif not options.check:
        print(comparison(results) + "\n\n" + waits(results))
    elif paths := outdated(results):
        print(f"out of date: {', '.join(path.name for path in paths)}; run ./dev bench tables --write")
        return 1
    return 0
