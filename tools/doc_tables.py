#!/usr/bin/env python3
"""Regenerate the manual's tables of APIs, settings, metrics, problems, files and tagged fields from schema/.

The lists of the simulator's exceptions come from sim/checkers/excuse_table.c.
Each table stands between the lines <!-- NAME --> and <!-- end of NAME --> of its page.
The version in the examples comes from src/cli/version.h.
"""
import argparse
import json
import os
import re
import sys
import textwrap
from collections.abc import Iterable, Iterator
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parent.parent
SCHEMA = ROOT / "schema"
Entry = dict[str, Any]
SCOPES = {
    "topic": "## Topic configs\n\nSet a topic config with `dohle topic alter TOPIC --config NAME=VALUE`. "
             "If a topic does not set a config, it uses the broker setting in the last column.",
    "group": "## Group configs\n\nSet them with `dohle group alter GROUP --config NAME=VALUE`.",
    "client-metrics": "## Client metrics subscriptions\n\nSet them with `kafka-client-metrics.sh`.",
}


def load(path: Path) -> Any:
    """Parse JSON that may have // comments."""
    return json.loads(re.sub(r'("(?:\\.|[^"\\])*")|//.*', lambda match: match[1] or "", path.read_text()))


def table(header: list[str], rows: Iterable[list[str]]) -> str:
    lines = [header, ["---"] * len(header), *rows]
    return "\n".join("| " + " | ".join(cell.replace("|", r"\|") for cell in line) + " |" for line in lines)


def name_list(names: Iterable[str]) -> str:
    return textwrap.fill(", ".join(f"`{name}`" for name in names), 130, break_on_hyphens=False)


def first_version(versions: str) -> int:
    return int(versions.partition("-")[0])


def apis() -> str:
    """The versions that Dohle serves and Kafka does not."""
    served = {api["name"]: first_version(api["versions"]) for api in load(SCHEMA / "apis.json")}
    entries = []
    for request in sorted(map(load, SCHEMA.glob("messages/*Request.json")), key=lambda message: message["apiKey"]):
        name = request["name"].removesuffix("Request")
        if name not in served:
            continue
        first, last = served[name], first_version(request.get("servedVersions", request["validVersions"])) - 1
        if first <= last:
            entries.append(f"{name} v{first}" + (f"-{last}" if last > first else ""))
    return textwrap.fill(", ".join(entries) + ".", 130, break_on_hyphens=False)


def by_subject(kind: str, entries: list[Entry], folder: str) -> Iterator[tuple[str, list[Entry]]]:
    """Each subject's heading and introduction, with its entries. The links are for a page in that folder of docs/."""
    subjects = load(SCHEMA / "subjects.json")[kind]
    members: list[list[Entry]] = [[] for _ in subjects]
    for entry in entries:
        matches = [(len(pattern), index) for index, subject in enumerate(subjects) for pattern in subject["names"] if fnmatchcase(entry["name"], pattern)]
        if not matches:
            sys.exit(f'{entry["name"]} has no subject; add a pattern for it to "{kind}" in schema/subjects.json')
        members[max(matches)[1]].append(entry)
    for subject, found in zip(subjects, members, strict=True):
        text = f"## {subject['subject']}"
        if page := subject.get("page"):
            title = (ROOT / "docs" / page).read_text().partition("\n")[0].removeprefix("# ")
            text += f"\n\nSee [{title}]({os.path.relpath(page, folder)})."
        yield text, found


def with_contents(sections: list[str]) -> str:
    titles = [section.partition("\n")[0].removeprefix("## ") for section in sections]
    links = [f"- [{title}](#{re.sub(r'[^a-z -]', '', title.lower()).replace(' ', '-')})" for title in titles]
    return "\n\n".join(["\n".join(links), *sections])


def prose(text: str) -> str:
    """Escapes what Markdown would take for HTML or emphasis."""
    return re.sub(r"(`[^`]*`)|[<*]", lambda match: match[1] or "\\" + match[0], text)


def default_of(config: Entry) -> str:
    if config["name"] == "dohle.shards":  # `dohle start` replaces the listed default.
        return "Depends on the CPUs"
    return f"`{config['default']}`" if config.get("default") else ""


def description_of(config: Entry) -> str:
    parts = [prose(config["meaning"])]
    if config["honoured"] == "partly":
        parts.insert(0, "**Partly implemented.**")
    if "values" in config and not all(value in config["meaning"] for value in config["values"]):
        parts.append("Values: " + ", ".join(f"`{value}`" for value in config["values"]) + ".")
    if config.get("own") and not config["name"].startswith("dohle."):
        parts.append("Not in Apache Kafka.")
    return " ".join(parts)


def settings_section(heading: str, configs: list[Entry]) -> str:
    """A table of the implemented settings, and lists of the others."""
    last = {"broker": "Dynamic", "topic": "Broker default"}.get(configs[0]["scope"])
    rows = [[f"`{c['name']}`", default_of(c), description_of(c), c.get("dynamic") or ", ".join(f"`{name}`" for name in c.get("synonyms", []))]
            for c in configs if c["honoured"] != "no"]
    parts = [heading, table(["Setting", "Default", "Description", *filter(None, [last])], (row if last else row[:3] for row in rows))]
    missing = [c for c in configs if c["honoured"] == "no"]
    for title, names in (("Refused", [c["name"] for c in missing if c.get("refused")]),
                         ("Ignored with a warning", [c["name"] for c in missing if "needs" in c and not c.get("refused")]),
                         ("Ignored", [c["name"] for c in missing if "needs" not in c and not c.get("refused")])):
        if names:
            parts.append(f"**{title}:**\n{name_list(names)}")
    return "\n\n".join(parts)


def settings() -> str:
    configs = load(SCHEMA / "configs.json")
    sections = [settings_section(*subject) for subject in by_subject("settings", [c for c in configs if c["scope"] == "broker"], "reference")]
    return with_contents(sections + [settings_section(heading, [c for c in configs if c["scope"] == scope]) for scope, heading in SCOPES.items()])


def metric_row(metric: Entry) -> list[str]:
    suffix = "_total" if metric["kind"] == "counter" else ""
    labels = "{" + ",".join(metric["labels"]) + "}" if "labels" in metric else ""
    kind = " (histogram)" if metric["kind"] == "histogram" else ""
    return [f"`dohle_{metric['name']}{suffix}{labels}`{kind}", prose(metric["about"]), f"`{metric['jmx']}`" if "jmx" in metric else ""]


def metrics() -> str:
    schema = load(SCHEMA / "metrics.json")
    return with_contents([f"{heading}\n\n{table(['Metric', 'Description', 'JMX'], map(metric_row, found))}"
                          for heading, found in by_subject("metrics", schema["collected"] + schema["metrics"], ".")])


def exported_metrics() -> str:
    names: list[str] = []
    for metric in load(SCHEMA / "metrics.json")["collected"]:
        series = metric.get("exporter", [])
        names += [series] if isinstance(series, str) else series
    return name_list(sorted(names))


def problem_index() -> str:
    return ",\n".join(f"[`{row['name']}`](reference/problems.md#{row['name']})" for row in load(SCHEMA / "problems.json")["problems"])


def problem_section(row: Entry) -> str:
    paragraphs = [prose(f"{row['summary']} {row['meaning']}"), f"**Records at risk:** {prose(row['risk'])}", f"**Repair:** {prose(row['repair'])}"]
    parts = [f"## {row['name']}", *(textwrap.fill(text, 150, break_on_hyphens=False) for text in paragraphs),
             f"```text\n{row['command']}\n```"]
    if "page" in row:
        parts.append(f"[Details]({os.path.relpath(row['page'], 'reference')})")
    return "\n\n".join(parts)


def problems() -> str:
    return "\n\n".join(map(problem_section, load(SCHEMA / "problems.json")["problems"]))


def files() -> str:
    places = {"log directory": "In a log directory", "partition": "In a partition's directory", "metadata log": "In `__cluster_metadata-0`"}
    rows: dict[str, list[list[str]]] = {place: [] for place in places}
    for file in load(SCHEMA / "files.json"):
        rows[file["place"]].append([f"`{file['name']}`", file["purpose"], file["afterwards"].capitalize()])
    return "\n\n".join(table([title, "Purpose", "After another program"], rows[place]) for place, title in places.items())


def tagged_fields() -> str:
    rows = []
    for tag in load(SCHEMA / "tagged_fields.json")["tags"]:
        messages = dict.fromkeys(re.sub(r"(Request|Response).*", "", place) for value in tag["values"] for place in value["in"])
        rows.append([str(tag["tag"]), ", ".join(messages), tag["purpose"]])
    return table(["Tag", "Messages", "Purpose"], rows)


def borrowed_fields() -> str:
    return table(["Field", "Where", "Purpose"], ([row["field"], row["in"], row["purpose"]] for row in load(SCHEMA / "tagged_fields.json")["borrowed"]))


def exception_effects() -> dict[str, tuple[str, str]]:
    """The kind and the effect of each of the simulator's exceptions, by its name."""
    source = re.sub(r'"\s+"', "", (ROOT / "sim/checkers/excuse_table.c").read_text())  # Join adjacent string literals.
    shared: dict[str, str] = dict(re.findall(r'^static const char (\w+)\[\] =\s+(".*");$', source, re.MULTILINE))
    effects = {}
    for row in source.split("] = {\n        ")[1:]:
        match = re.match(r'"([a-z-]+)", EXCUSE_(RELAXED|SPARED|OPERATOR),.*?\.effect = ("[^\n]*"|\w+)},', row, re.DOTALL)
        if not match:
            sys.exit(f"sim/checkers/excuse_table.c: the row {row.split(',')[0]} needs a kind after its name, and .effect as its last field")
        name, kind, effect = map(str, match.groups())
        effects[name] = kind, json.loads(shared.get(effect, effect)) + (" This is a known defect." if ".known_fault = true" in row else "")
    return effects


def exceptions(kind: str) -> str:
    effects = dict.fromkeys(effect for found, effect in exception_effects().values() if found == kind)
    return "\n".join(f"- {effect}" for effect in effects)


BLOCKS = [
    ("docs/reference/files.md", "files", files),
    ("docs/reference/protocol-fields.md", "tagged fields", tagged_fields),
    ("docs/reference/protocol-fields.md", "borrowed fields", borrowed_fields),
    ("docs/troubleshooting.md", "problem index", problem_index),
    ("docs/reference/problems.md", "problems", problems),
    ("docs/compatibility.md", "apis", apis),
    ("docs/reference/settings.md", "settings", settings),
    ("docs/metrics.md", "metrics", metrics),
    ("docs/metrics.md", "exported metrics", exported_metrics),
    ("docs/reference/simulator-exceptions.md", "relaxed", lambda: exceptions("RELAXED")),
    ("docs/reference/simulator-exceptions.md", "spared", lambda: exceptions("SPARED")),
    ("docs/reference/simulator-exceptions.md", "steps", lambda: exceptions("OPERATOR")),
]


def with_version(text: str) -> str:
    """The text with today's version in the names of Dohle's packages."""
    [version] = re.findall(r'DOHLE_VERSION +"(.*)"', (ROOT / "src/cli/version.h").read_text())
    return re.sub(r"(dohle(?:-junit|-go|-chart)?(?:[-_:]|</artifactId>\s*<version>))\d+\.\d+\.\d+", rf"\g<1>{version}", text)


def with_tables(page: str, text: str) -> str:
    for name, generate in ((name, generate) for path, name, generate in BLOCKS if path == page):
        before, opening, rest = text.partition(f"<!-- {name} -->")
        _, closing, after = rest.partition(f"<!-- end of {name} -->")
        if not closing:
            sys.exit(f"{page} lacks the lines <!-- {name} --> and <!-- end of {name} -->")
        text = f"{before}{opening}\n\n{generate()}\n\n{closing}{after}"
    return text


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="write nothing; exit with 1 if a table is out of date")
    check = parser.parse_args().check
    status = 0
    for path in [ROOT / "README.md", *ROOT.glob("docs/**/*.md"), *ROOT.glob("examples/*/pom.xml")]:
        page, old = str(path.relative_to(ROOT)), path.read_text()
        new = with_version(with_tables(page, old))
        if new == old:
            continue
        if check:
            print(f"{page} is out of date; run tools/doc_tables.py", file=sys.stderr)
            status = 1
        else:
            path.write_text(new)
    return status


if __name__ == "__main__":
    sys.exit(main())
