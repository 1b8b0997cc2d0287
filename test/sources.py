"""Which suites test a source file or folder. test/SOURCES has the rows."""
import os
import re
from collections.abc import Iterator
from fnmatch import fnmatchcase
from pathlib import Path

from selection import ROOT, nearest, suites_of

TIERS = ("test", "interop", "soak")

Suites = dict[str, list[str]]  # For each tier, the full names of some of its suites.


def short_name(suite: str) -> str:
    return suite if suite.endswith("_test") else str(Path(suite).parent.relative_to("test"))


def command(tier: str, suites: list[str]) -> str:
    """The command that runs exactly these suites. A short name may be a part of other suites' paths."""
    known = suites_of(tier)
    words = [short_name(suite) if sum(short_name(suite) in name for name in known) == 1 else suite for suite in suites]
    return " ".join(["./dev", tier, *words])


def source_folders(files: list[str]) -> set[str]:
    """The folders that need a row."""
    folders = {folder for name in files for folder in Path(name).parents[:-1]}
    return {str(folder) for folder in folders
            if folder.parts[0] in ("src", "sim") or (folder.parts[0] in ("packaging", "schema", "web") and len(folder.parts) <= 2)}


class Table:
    """Raises ValueError for a malformed table. The current directory must be the repository's root."""

    def __init__(self, text: str) -> None:
        self.known = {tier: suites_of(tier) for tier in TIERS}
        self.rows: dict[str, Suites] = {}
        for line in re.sub(r"\n[ \t]+", " ", re.sub(r"#.*", "", text)).splitlines():
            if words := line.split():
                self.add_row(words[0], words[1:])

    def add_row(self, path: str, words: list[str]) -> None:
        if path in self.rows:
            raise ValueError(f"test/SOURCES: {path} has more than one row")
        self.rows[path] = {tier: [] for tier in TIERS}
        tier = "test"
        for word in words:
            if word in ("interop:", "soak:"):
                tier = word[:-1]
            else:
                self.rows[path][tier].append(word if word.endswith("_test") else f"test/{word}/run-{tier}")

    def problems(self, files: list[str]) -> Iterator[str]:
        """Where the table disagrees with the project's files and suites."""
        for folder in sorted(source_folders(files) - set(self.rows)):
            yield f"{folder} has no row; add one with the suites that test it"
        paths = {str(path) for name in files for path in (Path(name), *Path(name).parents)}
        for path, row in self.rows.items():
            if path not in paths and not any(fnmatchcase(name, path) for name in files):
                yield f"{path} does not exist; remove its row, or update it if the path was moved"
            if not any(row.values()):
                yield f"{path} names no suite"
            for tier, suites in row.items():
                yield from (f"{path} names {short_name(suite)}, which is no {tier} suite" for suite in suites if suite not in self.known[tier])

    def rows_of(self, path: Path) -> list[Suites]:
        """Those of the patterns that match the path, and then those of the folders above it."""
        patterns = [pattern for pattern in self.rows if fnmatchcase(str(path), pattern)]
        return [self.rows[key] for key in [*patterns, *map(str, path.parents)] if key in self.rows]

    def row_of(self, path: Path) -> Suites:
        return next(iter(self.rows_of(path)), {})

    def suites_in(self, tier: str, folder: Path) -> list[str]:
        return [name for name in self.known[tier] if Path(name).is_relative_to(folder)]

    def suites_for(self, path: Path) -> Suites:
        """`path` exists, and is relative to the repository's root."""
        if path.name.endswith("_test.c") and str(path.with_suffix("")) in self.known["test"]:
            return {tier: [str(path.with_suffix(""))] if tier == "test" else [] for tier in TIERS}
        if path.is_relative_to("test"):
            return self.row_of(path) or self.suites_of_test_file(path)
        units = self.suites_in("test", path) if path.is_dir() else [name for name in self.known["test"] if Path(name).parent == path.parent]
        return {tier: list(dict.fromkeys((units if tier == "test" else []) + self.row_of(path).get(tier, []))) for tier in TIERS}

    def covering(self, path: Path) -> set[str]:
        """What CI runs after a change of this file, which may be gone: its suites, and those of every row above it."""
        if path.suffix == ".md" and path.parts[0] in ("src", "sim"):
            return set()
        if path.is_relative_to("test"):
            rows = [self.suites_of_test_file(path), *self.rows_of(path)]
        else:
            rows = [self.suites_for(path), *([] if path.name.endswith("_test.c") else self.rows_of(path))]
        return {suite for row in rows for suites in row.values() for suite in suites}

    def suites_of_test_file(self, path: Path) -> Suites:
        """The suites at or below `path`, else those of the nearest suite folder above it."""
        below = {tier: self.suites_in(tier, path) for tier in TIERS}
        above = ({tier: [name for name in self.known[tier] if Path(name).parent == folder] for tier in TIERS} for folder in path.parents)
        return next((suites for suites in (below, *above) if any(suites.values())), below)


def locate(word: str, caller: Path) -> Path | None:
    """The existing path that `word` names in the caller's directory, else in the root. It is relative to the root."""
    for base in (caller, ROOT):
        path = base / word
        # A link to a file is not followed, because the run-test of a pytest suite is one.
        path = path.resolve() if path.is_dir() else path.parent.resolve() / path.name
        if word and path.exists() and path.is_relative_to(ROOT):
            return path.relative_to(ROOT)
    return None


class Expansion:
    """A command line with each path replaced by its suites. Raises ValueError if nothing is selected."""

    def __init__(self, tier: str, arguments: list[str], caller: Path) -> None:
        self.tier = tier
        self.caller = caller
        self.table = Table((ROOT / "test/SOURCES").read_text())
        self.notes: list[str] = []  # What each path selects.
        self.other_commands: list[str] = []  # For their suites in other tiers.
        self.names = [name for argument in arguments for name in self.expand(argument)]
        if arguments and not self.names:
            raise ValueError("\n".join(self.notes + self.other_commands))

    def expand(self, argument: str) -> list[str]:
        word, colon, case = argument.partition(":")
        named = [name for name in self.table.known[self.tier] if word.removesuffix(".c") in name]
        path = locate(word, self.caller)
        if path is None:
            if not named:
                self.refuse_misspelled_path(word)
            return [argument]
        suites = self.table.suites_for(path)
        if path.suffix == ".c" and word != str(path) and not colon:
            named = []  # In src/cli/admin, cluster.c does not mean all suites of test/cluster.
        # A word can be both a path and a part of suites' names, as `sim` and `packaging` are. It always selects those suites.
        # Interop and soak suites take long, so in those tiers the path adds none.
        if named and (colon or self.tier != "test" or path.is_relative_to("test") or not any(suites.values())):
            return [argument]
        if not any(suites.values()):
            self.notes.append(f"test/SOURCES has no row for {path}; name a suite instead.")
            return []
        selected = list(dict.fromkeys(suites[self.tier] + named))
        if colon and len(selected) != 1:
            raise ValueError(f'"{argument}" needs one suite, but {path} selects {len(selected)}: {" ".join(map(short_name, selected))}')
        self.notes.append(f"{path} selects: {' '.join(map(short_name, selected))}" if selected else f"./dev {self.tier} has no suite for {path}.")
        if any(Path(row).parent == path for row in self.table.rows):
            self.notes.append(f"Some files or folders in {path} have suites of their own. Name them to run those too.")
        self.other_commands += [f"{path} is {'also ' * bool(selected)}tested by: {command(tier, suites[tier])}"
                                for tier in TIERS if tier != self.tier and suites[tier]]
        return [name + colon + case for name in selected]

    def refuse_misspelled_path(self, word: str) -> None:
        folder = locate(os.path.dirname(word.rstrip("/")), self.caller)
        if folder and folder.is_dir() and self.table.row_of(folder):
            raise ValueError(f"{folder / Path(word).name} does not exist; nearest: {nearest(Path(word).name, sorted(os.listdir(folder)))}")
