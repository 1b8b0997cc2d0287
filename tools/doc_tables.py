#!/usr/bin/env python3
"""Regenerate the manual's tables of APIs, settings and metrics from schema/.

Each table stands between the lines <!-- NAME --> and <!-- end of NAME --> of its page.
"""
import argparse
import json
import re
import sys
import textwrap
from collections.abc import Iterable
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parent.parent
SCHEMA = ROOT / "schema"
Entry = dict[str, Any]


def load(path: Path) -> Any:
    """Parse JSON that may have // comments."""
    return json.loads(re.sub(r'("(?:\\.|[^"\\])*")|//.*', lambda match: match[1] or "", path.read_text()))


def table(header: list[str], rows: Iterable[list[str]]) -> str:
    lines = [header, ["---"] * len(header), *rows]
    return "\n".join("| " + " | ".join(cell.replace("|", r"\|") for cell in line) + " |" for line in lines)


def name_list(names: Iterable[str]) -> str:
    return textwrap.fill(", ".join(f"`{name}`" for name in names), 130, break_on_hyphens=False)


def versions(text: str, drop_latest: bool = False) -> str:
    """Format "N" or "N-M", writing a range of one version as that version."""
    first, _, last = text.partition("-")
    low, high = int(first), int(last or first) - drop_latest
    return str(low) if low == high else f"{low}-{high}"


def apis() -> str:
    served = {api["name"]: api for api in load(SCHEMA / "apis.json")}
    rows, missing = [], []
    for request in sorted(map(load, SCHEMA.glob("messages/*Request.json")), key=lambda message: message["apiKey"]):
        name = request["name"].removesuffix("Request")
        in_kafka = request.get("servedVersions", request["validVersions"])
        if name == "ApiVersions":  # Has no row: src/net serves it on every listener.
            served[name] = {"versions": in_kafka, "listeners": request["listeners"]}
        if name in served:
            unstable, ours = request.get("latestVersionUnstable", False), served[name]["versions"]
            rows.append([str(request["apiKey"]), name, versions(ours, unstable and ours == in_kafka),
                         versions(in_kafka, unstable), ", ".join(served[name]["listeners"])])
        elif in_kafka != "none":
            missing.append(name)
    footer = f"\n\nNot implemented and not advertised:\n{name_list(missing)}." if missing else ""
    return table(["Key", "API", "Dohle", "Kafka 4.4", "Listeners"], rows) + footer


def by_scope(configs: list[Entry]) -> str:
    """One collapsed list of names for each resource type."""
    scopes: dict[str, list[str]] = {}
    for config in configs:
        scopes.setdefault(config["scope"], []).append(config["name"])
    return "\n\n".join(f"<details><summary>{scope} ({len(names)})</summary>\n\n{name_list(names)}\n\n</details>"
                       for scope, names in scopes.items())


def described(configs: list[Entry]) -> str:
    return table(["Setting", "Scope", "Description"], ([f"`{c['name']}`", c["scope"], c["meaning"]] for c in configs))


def settings() -> str:
    configs = [c for c in load(SCHEMA / "configs.json") if not c.get("own")]
    ignored = [c for c in configs if c["honoured"] == "no" and not c.get("refused")]
    sections = {
        "Implemented": by_scope([c for c in configs if c["honoured"] == "yes"]),
        "Partly implemented": described([c for c in configs if c["honoured"] == "partly"]),
        "Refused": described([c for c in configs if c.get("refused")]),
        "Ignored with a warning": by_scope([c for c in ignored if "needs" in c]),
        "Ignored with an info message": by_scope([c for c in ignored if "needs" not in c]),
    }
    return "\n\n".join(f"### {title}\n\n{body}" for title, body in sections.items())


def own_settings() -> str:
    return table(["Setting", "Default", "Description"],
                 ([f"`{c['name']}`", f"`{c['default']}`", c["meaning"]] for c in load(SCHEMA / "configs.json") if c.get("own")))


def metric_row(metric: dict[str, Any]) -> list[str]:
    suffix = "_total" if metric["kind"] == "counter" else ""
    labels = "{" + ",".join(metric["labels"]) + "}" if "labels" in metric else ""
    jmx = " ".join(f"`{part}`" for part in metric.get("jmx", "").split())
    return [f"`dohle_{metric['name']}{suffix}{labels}`", metric["kind"], metric["about"], jmx or "none"]


def metrics() -> str:
    schema = load(SCHEMA / "metrics.json")
    return table(["Metric", "Type", "Description", "Closest JMX metric"], map(metric_row, schema["collected"] + schema["metrics"]))


def exported_metrics() -> str:
    rows = []
    for metric in load(SCHEMA / "metrics.json")["collected"]:
        series = metric.get("exporter", [])
        rows += [[f"`{name}`", metric_row(metric)[0]] for name in ([series] if isinstance(series, str) else series)]
    return table(["Series", "From"], sorted(rows))


BLOCKS = [
    ("docs/compatibility.md", "apis", apis),
    ("docs/compatibility.md", "settings", settings),
    ("docs/settings.md", "own settings", own_settings),
    ("docs/monitoring.md", "metrics", metrics),
    ("docs/monitoring.md", "exported metrics", exported_metrics),
]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="write nothing; exit with 1 if a table is out of date")
    check = parser.parse_args().check
    status = 0
    for page, name, generate in BLOCKS:
        before, opening, rest = (ROOT / page).read_text().partition(f"<!-- {name} -->")
        old, closing, after = rest.partition(f"<!-- end of {name} -->")
        if not closing:
            sys.exit(f"{page} lacks the lines <!-- {name} --> and <!-- end of {name} -->")
        new = f"\n\n{generate()}\n\n"
        if new == old:
            continue
        if check:
            print(f"{page}: the table of {name} is out of date; run tools/doc_tables.py", file=sys.stderr)
            status = 1
        else:
            (ROOT / page).write_text(before + opening + new + closing + after)
    return status


if __name__ == "__main__":
    sys.exit(main())
