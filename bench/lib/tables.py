"""The results files, and what is generated from them: the plot, and the tables of docs/performance.md, bench/ and the README."""
import argparse
import hashlib
import json
import math
import re
import statistics
import subprocess
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

from catalog import CLOUD_PRODUCERS_MB_PER_S, EQUAL_DURABILITY, PUBLISHED, WORKLOADS, Target
from dohle import ROOT
from measure import Json
from servers import KAFKA_SYNC
from warmup import MAX_FOREIGN_CORES
from workloads import LARGE_BATCHES

RESULTS, SECTIONS = ROOT / "bench/results/latest.json", ROOT / "bench/results/sections.json"
PAGE, PLOT, README = ROOT / "docs/performance.md", ROOT / "docs/performance.svg", ROOT / "README.md"
FIGURES, TARGETS = ROOT / "bench/figures.md", ROOT / "bench/targets.md"
LONG_SECTIONS = {"commits"}  # These are in FIGURES, and the other sections in PAGE.
VENV, REQUIREMENTS = ROOT / "build/plot-venv", ROOT / "bench/requirements.txt"
NOISY = 1.25  # The range is shown if the largest round exceeds the smallest by this factor.
SERVER_TITLES = {"default": "Dohle default", "replicated": "Dohle `replicated`", "kafka": "Kafka", KAFKA_SYNC: "Kafka that syncs", "floor": "Floor"}
COLUMNS = {server: SERVER_TITLES[server] for pair in EQUAL_DURABILITY for server in pair} | {"kafka": "Kafka default", "floor": "Floor"}
SHORT_TITLES = SERVER_TITLES | {"default": "default", "replicated": "`replicated`", "floor": "floor"}
RATIOS = dict(zip((*EQUAL_DURABILITY, ("default", "kafka")), ("Ratio with syncs", "Ratio without syncs", "Ratio of defaults"), strict=True))
NO_RESULTS = "No figures are recorded. `./dev bench` measures them."
ORIGIN = "Measured on {date} with the {build} build of revision {revision}; {kafka}; {machine}."
# The rows that the README has besides the largest losses.
HEADLINES = ["Start: first acknowledged record, ms", "Produce, single records: peak RSS, MiB",
             "Three nodes, TLS: CPU per record at 500/s with kernel threads, µs", "Producer tool, 1 partition, records/s"]
THROUGHPUT_LOSSES, OTHER_LOSSES = 2, 1  # How many of each the README has.
# A row of the targets: its title, and the section's name, row and column.
CLOUD_PRODUCERS = ("Simulated cloud disk, four Java producers: throughput, MB/s", "cloud", "Four Java producers", "MB/s")
# The columns of sections that compare at equal durability: the section, the column, and whether higher is better.
SECTION_FIGURES = [("cloud", "MB/s", True), ("file systems", "MB/s", True), ("file systems", "p99, ms", False)]
SECTION_TITLES = {"cloud": "Simulated cloud disk", "file systems": "1 MB batches"}
MIN_TIE, MAX_TIE = 0.7, 1.4  # Outside these ratios, a lead is more than noise.
MIN_SERVED_SHARE = 0.95  # Of a fixed rate.
MAX_BUSY_SHARE = 0.9  # Of the machine's cores, at a fixed rate.


def load() -> Json:
    """The environment of the run, and under "workloads" the results by workload and server."""
    return json.loads(RESULTS.read_text()) if RESULTS.exists() else {}


def load_sections() -> Json:
    """By the name of a generated block: the origin of its table, the "header" and the "rows". See sections.py."""
    return json.loads(SECTIONS.read_text()) if SECTIONS.exists() else {}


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


def problems(result: Json) -> list[str]:
    """What a reader must know about one measurement."""
    if "error" in result:
        return [f"failed ({result['error'].partition(':')[0]})"]
    found, medians = [], {key: statistics.median(values) for key, values in result["rounds"].items()}
    if medians["foreign_cores"] > MAX_FOREIGN_CORES:
        found.append(f"other processes or the hypervisor took {medians['foreign_cores']:.2f} cores")
    if not result["warm"] and "jit_share" in medians:
        found.append(f"not warm after {result['warmup_s']} s (compilers: {medians['jit_share']:.0%} of its CPU), so the ratios may overstate Dohle's lead")
    offered = medians.get("offered_per_s")
    if (served := medians["per_s"] / offered if offered else medians.get("served_share", 1)) < MIN_SERVED_SHARE:
        found.append(f"saturated: served {served:.0%} of the rate")
    elif offered and medians.get("busy_share", 0) > MAX_BUSY_SHARE:
        found.append(f"saturated: the cores were {medians['busy_share']:.0%} busy")
    return found


def measurements(results: Json, name: str) -> Json:
    return results["workloads"].get(name, {})


def median(results: Json, name: str, key: str, server: str) -> float | None:
    values = measurements(results, name).get(server, {}).get("rounds", {}).get(key)
    return statistics.median(values) if values else None


def quotient(results: Json, name: str, key: str, server: str, reference: str | None) -> float | None:
    value, divisor = median(results, name, key, server), median(results, name, key, reference) if reference else 1
    return value / divisor if value is not None and divisor else None


def advantage(results: Json, name: str, key: str, server: str, kafka: str) -> float | None:
    """Above 1 if the server beats this Kafka. None for a figure that is itself a ratio."""
    row, kafka = WORKLOADS[name].rows[key], kafka if kafka in WORKLOADS[name].servers else "kafka"
    return quotient(results, name, key, *((server, kafka) if row.higher_is_better else (kafka, server))) if row.unit else None


def title(name: str, key: str) -> str:
    row = WORKLOADS[name].rows[key]
    return f"{WORKLOADS[name].title}: {row.label}" + (f", {row.unit}" if row.unit else "")


def figure(result: Json, key: str, with_range: bool = True) -> str:
    values = result["rounds"][key]
    spread = f" ({number(min(values))}–{number(max(values))})" if with_range and max(values) > min(values) * NOISY else ""
    return number(statistics.median(values)) + spread + (" †" if problems(result) else "")


def cell(results: Json, name: str, key: str, server: str, with_range: bool = True) -> str:
    if server not in WORKLOADS[name].servers:
        return "as default" if server == KAFKA_SYNC and "kafka" in WORKLOADS[name].servers else ""
    result = measurements(results, name).get(server, {})
    if median(results, name, key, server) is None:
        return "failed" if "error" in result else "not run"
    return figure(result, key, with_range)


def verdict(results: Json, name: str, key: str, target: Target) -> str:
    higher = WORKLOADS[name].rows[key].higher_is_better
    goal = f"{SHORT_TITLES[target.server]} {'≥' if higher else '≤'} {target.limit:.3g}"
    if target.reference:
        goal += f" x {SHORT_TITLES[target.reference]}"
    if (value := quotient(results, name, key, target.server, target.reference)) is None:
        return f"{goal}: unknown"
    met = value >= target.limit if higher else value <= target.limit
    return f"{goal}: {'met' if met else '**missed**'} ({number(value)})"


def rows(results: Json) -> list[tuple[str, str]]:
    """Without the figures that no server has, such as the kernel's threads in a container."""
    return [(name, key) for name in PUBLISHED for key in WORKLOADS[name].rows
            if any("error" in result or key in result["rounds"] for result in measurements(results, name).values())]


def discarded_rounds(results: Json) -> str:
    """By server, because a busy host may not hit them equally. Empty if there were none."""
    dropped, kept = dict.fromkeys(COLUMNS, 0), dict.fromkeys(COLUMNS, 0)
    for server, result in (item for name in PUBLISHED for item in measurements(results, name).items()):
        dropped[server] += result.get("discarded", 0)
        kept[server] += len(result.get("rounds", {}).get("foreign_cores", ()))
    counts = [f"{dropped[server]} of {dropped[server] + kept[server]} for {label}" for server, label in COLUMNS.items() if kept[server]]
    return ", ".join(counts) if any(dropped.values()) else ""


def notes(results: Json) -> str:
    lines = [ORIGIN.format(**results)]
    if offered := median(results, "produce-1m-paced", "offered_per_s", "default"):
        lines.append(f"The fixed rate of 1 MB batches was {number(offered * LARGE_BATCHES['size'] / 1e6)} MB/s.")
    if shares := [share for name in PUBLISHED for server in ("kafka", KAFKA_SYNC) if (share := median(results, name, "jit_share", server)) is not None]:
        lines.append(f"Kafka's JIT compilers took {min(shares):.1%} to {max(shares):.1%} of Kafka's CPU time. The table leaves that time out.")
    if counts := discarded_rounds(results):
        lines.append(f"A round was dropped and repeated if other processes or the hypervisor used more than {MAX_FOREIGN_CORES} cores.")
        lines.append(f"Dropped rounds in each column: {counts}.")
    if missing := [name for name in PUBLISHED if not measurements(results, name)]:
        lines.append(f"Not run: {', '.join(f'`{name}`' for name in missing)}.")
    remarks = [f"- † `{name}`, {COLUMNS[server]}: {problem}."
               for name in PUBLISHED for server, result in measurements(results, name).items() for problem in problems(result)]
    return "\n".join([*lines, "", *remarks]).rstrip()


def comparison(results: Json) -> str:
    if not results:
        return NO_RESULTS
    lines = [[title(name, key), *(cell(results, name, key, server) for server in COLUMNS),
              *(number(ratio, 2) if (ratio := advantage(results, name, key, *pair)) else "" for pair in RATIOS)]
             for name, key in rows(results)]
    return "\n\n".join([table(["Figure", *COLUMNS.values(), *RATIOS.values()], lines), notes(results)])


def section_cells(sections: Json, name: str, column: str) -> dict[str, dict[str, str]]:
    """One column of a section, by the row's label and by server. The failover table calls the default mode "Dohle"."""
    servers = {"Dohle": "default"} | {text: server for server, text in SERVER_TITLES.items()}
    cells: dict[str, dict[str, str]] = {}
    for row in sections.get(name, {}).get("rows", ()):
        if column in sections[name]["header"] and row[1] in servers:
            cells.setdefault(row[0], {})[servers[row[1]]] = row[sections[name]["header"].index(column)]
    return cells


def value_of(text: str | None) -> float | None:
    """The figure at the start of a cell."""
    return float(match[0].replace(",", "")) if (match := re.match(r"[\d,.]+", text or "")) else None


def section_ratios(sections: Json, server: str, kafka: str) -> Iterator[tuple[str, str, str, float | None]]:
    """For each of SECTION_FIGURES and each row: the section, the row's label, the column, and a ratio like that of advantage()."""
    for name, column, higher_is_better in SECTION_FIGURES:
        for label, cells in section_cells(sections, name, column).items():
            ours, theirs = value_of(cells.get(server)), value_of(cells.get(kafka))
            yield name, label, column, (ours / theirs if higher_is_better else theirs / ours) if ours and theirs else None


def equal_durability_verdict(results: Json, sections: Json, server: str, kafka: str) -> str:
    ratios = {title(name, key): advantage(results, name, key, server, kafka)
              for name, key in rows(results) if "kafka" in WORKLOADS[name].servers and WORKLOADS[name].rows[key].unit}
    ratios |= {f"{SECTION_TITLES[name]}, {label}: {column}": ratio for name, label, column, ratio in section_ratios(sections, server, kafka)}
    goal = f"{SHORT_TITLES[server]} beside {SHORT_TITLES[kafka]} ≥ {MIN_TIE}"
    if losses := [f"{number(ratio, 2)} in {label}" for label, ratio in ratios.items() if ratio and ratio < MIN_TIE]:
        return f"{goal}: **missed** ({'; '.join(losses)})"
    return f"{goal}: met ({number(min(filter(None, ratios.values())), 2)})" if ratios and all(ratios.values()) else f"{goal}: unknown"


def targets(results: Json) -> str:
    if not results:
        return NO_RESULTS
    sections = load_sections()
    lines = [["The lowest ratio of all rows, at equal durability", equal_durability_verdict(results, sections, *pair)] for pair in EQUAL_DURABILITY]
    lines += [[title(name, key), verdict(results, name, key, target)] for name, key in rows(results) for target in WORKLOADS[name].rows[key].targets]
    text, name, label, column = CLOUD_PRODUCERS
    value = value_of(section_cells(sections, name, column).get(label, {}).get("default"))
    outcome = "unknown" if value is None else f"{'met' if value >= CLOUD_PRODUCERS_MB_PER_S else '**missed**'} ({number(value)})"
    return table(["Figure", "Target"], [*lines, [text, f"default ≥ {CLOUD_PRODUCERS_MB_PER_S}: {outcome}"]])


class Pair(NamedTuple):
    """The figures of a mode of Dohle and of a Kafka in one row of any table."""
    title: str
    higher_is_better: bool
    dohle: str
    kafka: str

    @property
    def ratio(self) -> float:
        """Above 1 if Dohle leads. 0 if a figure is missing."""
        ours, theirs = value_of(self.dohle), value_of(self.kafka)
        return (ours / theirs if self.higher_is_better else theirs / ours) if ours and theirs else 0


def pairs(results: Json, sections: Json, server: str, kafka: str) -> list[Pair]:
    """From the main table, Kafka's tools and SECTION_FIGURES, if both servers have a figure."""
    found = [Pair(title(name, key), WORKLOADS[name].rows[key].higher_is_better,
                  *(cell(results, name, key, column, with_range=False) for column in (server, kafka))) for name, key in rows(results)]
    for row in sections.get("clients", {}).get("rows", ()):
        cells = dict(zip(sections["clients"]["header"], row, strict=True))
        found.append(Pair(row[0].replace("Cloud disk", SECTION_TITLES["cloud"]), not row[0].endswith(", ms"),
                          *(cells.get(COLUMNS[column], "") for column in (server, kafka))))
    for name, heading, higher_is_better in SECTION_FIGURES:
        for label, cells in section_cells(sections, name, heading).items():
            found.append(Pair(f"{SECTION_TITLES[name]}, {label}: {heading}", higher_is_better,
                              *(re.sub(r" \(.*\)", "", cells.get(column, "")) for column in (server, kafka))))
    return [pair for pair in found if pair.ratio]


def headline_rows(results: Json, sections: Json) -> list[Pair]:
    """HEADLINES, except a win that has a caveat, and then the largest losses."""
    defaults = pairs(results, sections, "default", "kafka")
    chosen = [pair for text in HEADLINES for pair in defaults if pair.title == text and (pair.ratio < 1 or "†" not in pair.dohle + pair.kafka)]
    losses = sorted((pair for pair in defaults if pair.ratio < MIN_TIE), key=lambda pair: pair.ratio)
    largest = ([pair for pair in losses if pair.higher_is_better][:THROUGHPUT_LOSSES]
               + [pair for pair in losses if not pair.higher_is_better][:OTHER_LOSSES])
    return [pair for pair in chosen if pair not in largest] + largest


def headlines(results: Json, sections: Json) -> str:
    lines = [[pair.title, f"**{pair.dohle}**" if pair.ratio > MAX_TIE else pair.dohle, f"**{pair.kafka}**" if pair.ratio < MIN_TIE else pair.kafka]
             for pair in headline_rows(results, sections)]
    text = table(["With default settings", "Dohle", "Kafka"], lines)
    return (f"{text}\n\n"
            f"Dohle's {results['build']} build; {results['kafka']} with a 1 GiB heap; {results['machine'].partition(',')[0]}."
            + "\nA figure with † has a [caveat](docs/performance.md#results)." * ("†" in text))


def plot_input(results: Json) -> tuple[str, str]:
    """The input of plot.py, and the digest by which an up-to-date plot is recognized."""
    ratios = {f"{WORKLOADS[name].title}: {WORKLOADS[name].rows[key].label}" + " †" * any(map(problems, measurements(results, name).values())):
              [advantage(results, name, key, *pair) for pair in RATIOS] for name, key in rows(results)}
    text = json.dumps({label: values for label, values in ratios.items() if any(values)})
    return text, hashlib.sha256(text.encode()).hexdigest()


def plot_outdated(results: Json) -> bool:
    return bool(results) and not (PLOT.exists() and plot_input(results)[1] in PLOT.read_text())


def install_matplotlib() -> None:
    if not (VENV / "bin/pip").exists():
        subprocess.run([sys.executable, "-m", "venv", VENV], check=True)
    subprocess.run([VENV / "bin/pip", "install", "--quiet", "--disable-pip-version-check", "--requirement", REQUIREMENTS], check=True)


def draw(results: Json, path: Path) -> None:
    install_matplotlib()
    text, digest = plot_input(results)
    subprocess.run([VENV / "bin/python", Path(__file__).with_name("plot.py"), path, digest], input=text, text=True, check=True)


def outdated(results: Json) -> dict[Path, str]:
    """The new text of each document whose generated blocks differ from the results."""
    sections = load_sections()
    blocks = [(FIGURES, "comparison", comparison(results)), (TARGETS, "targets", targets(results))]
    blocks += [(FIGURES if name in LONG_SECTIONS else PAGE, name, f"{table(section['header'], section['rows'])}\n\n{ORIGIN.format(**section)}")
               for name, section in sections.items()]
    if results:
        blocks.append((README, "headline figures", headlines(results, sections)))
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


def write_documents(results: Json) -> None:
    for path, text in outdated(results).items():
        path.write_text(text)


def write(results: Json) -> None:
    write_documents(results)
    if plot_outdated(results):
        draw(results, PLOT)


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="./dev bench tables", description=__doc__)
    parser.add_argument("--write", action="store_true", help="update the documents")
    parser.add_argument("--check", action="store_true", help="fail if the documents differ from the results")
    options, results = parser.parse_args(words), load()
    if options.write:
        write(results)
    elif not options.check:
        print(comparison(results), targets(results), sep="\n\n")
    elif paths := [*outdated(results), *[PLOT] * plot_outdated(results)]:
        print(f"out of date: {', '.join(path.name for path in paths)}; run ./dev bench tables --write")
        return 1
    return 0
