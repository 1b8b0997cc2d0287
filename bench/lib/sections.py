"""The published tables that have their own commands, and the option --publish of these commands."""
import argparse
import json

import kafka
import provenance
import tables
from dohle import build_lock


def add_option(parser: argparse.ArgumentParser) -> None:
    parser.allow_abbrev = False  # bench/run chooses the build by this word.
    parser.add_argument("--publish", action="store_true", help="measure the profile-guided build, and write the rows into their published table")


def in_order(rows: list[list[str]], label_count: int) -> list[list[str]]:
    """Sorted by their labels: numbers by value, and others by their first appearance."""
    def rank(label: str, column: int) -> int:
        digits = label.replace(",", "")
        return int(digits) if digits.isdigit() else [row[column] for row in rows].index(label)
    return sorted(rows, key=lambda row: [rank(row[column], column) for column in range(label_count)])


class Section:
    """Prints a table row by row. If it publishes, each row replaces the stored one with the same labels, and all rows of another origin.

    The `unpublished` columns follow the others, and are only printed.
    """

    def __init__(self, name: str, header: list[str], publish: bool, unpublished: list[str] | None = None) -> None:
        if publish and (reason := kafka.available()):
            raise SystemExit(f"Apache Kafka is not available ({reason}); leave out --publish")
        self.name, self.header, self.origin = name, header, provenance.of_run() if publish else None
        print(tables.table([*header, *(unpublished or [])], []), flush=True)

    def show(self, labels: list[str], figures: list[str]) -> None:
        print(f"| {' | '.join([*labels, *figures])} |", flush=True)

    def add(self, labels: list[str], figures: list[str]) -> None:
        self.show(labels, figures)
        if self.origin is None:
            return
        with build_lock("bench-sections"):  # Rows that only wait for timeouts may be measured side by side.
            sections = tables.load_sections()
            stored = sections.get(self.name, {})
            kept = [] if provenance.differences(stored, self.origin) or stored["header"] != self.header else stored["rows"]
            rows = list({tuple(row[:len(labels)]): row for row in [*kept, [*labels, *figures][:len(self.header)]]}.values())
            sections[self.name] = {**self.origin, "header": self.header, "rows": in_order(rows, len(labels))}
            tables.SECTIONS.write_text(json.dumps(sections, indent=1, ensure_ascii=False) + "\n")
            tables.write_documents(tables.load())
