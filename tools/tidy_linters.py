#!/usr/bin/env python3
"""Run clang-tidy on C, ruff on Python, mypy on Python outside test/, and shellcheck on shell scripts.

    tools/tidy_linters.py [FILE...]     default: all scripts, no C
    tools/tidy_linters.py --unchanged   the files that `tools/tidy --lint-changed` leaves out

C files must also be formatted. Files listed in tools/tidy-legacy are exempt from all that, but every header must compile alone.
`./dev tidy` installs the linters and runs them on everything.
"""
import itertools
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import tidy_cache

ROOT = Path(__file__).resolve().parent.parent
VENV = ROOT / "build/tidy-venv"
SUFFIXES = {".c": "c", ".h": "header", ".py": "python", ".sh": "shell", ".bash": "shell"}
# What clang-tidy's result depends on, apart from a source and its headers.
CLANG_TIDY_RULES = (".clang-tidy", "tools/tidy-legacy", "tools/tidy-requirements.txt", "tools/tidy_linters.py")

Check = tuple[list[str], list[str]]  # The command, and the files that it checks.


def git(*arguments: str) -> str | None:
    """The command's output. None if it fails, or if this tree is no checkout."""
    if not (ROOT / ".git").exists() or not shutil.which("git"):
        return None
    done = subprocess.run(["git", *arguments], cwd=ROOT, capture_output=True, text=True, check=False)
    return None if done.returncode else done.stdout


def project_files() -> list[str]:
    if listed := git("ls-files", "-zco", "--exclude-standard"):
        return sorted({name for name in listed.split("\0") if (ROOT / name).is_file()})
    names = (str(path.relative_to(ROOT)) for top in ROOT.iterdir() if not re.fullmatch(r"build.*|dohle-data|\.git", top.name)
             for path in (top, *top.rglob("*")) if path.is_file())
    return sorted(name for name in names if not re.search(r"/(__pycache__|target|node_modules)/", name))


def changed_files() -> list[str]:
    """Files that are untracked, or differ from DOHLE_LINT_BASE, else from where this branch left its upstream or main."""
    base = os.environ.get("DOHLE_LINT_BASE") or git("merge-base", "HEAD", "@{upstream}") or git("merge-base", "HEAD", "main") or "HEAD"
    listed = (git("diff", "-z", "--name-only", base.strip(), "--") or "") + (git("ls-files", "-zo", "--exclude-standard") or "")
    present = project_files()
    changed = set(listed.split("\0")).intersection(present)
    if any(language(name) == "python" for name in changed):  # mypy checks modules against each other.
        changed.update(name for name in present if language(name) == "python")
    legacy = legacy_files()
    for header in [name for name in changed - legacy if name.endswith(".h")]:  # Checked through one source that includes it.
        include = f'{header.removeprefix("src/")}"'
        users = (name for name in present if name.endswith(".c") and name not in legacy and include in (ROOT / name).read_text())
        changed.update(itertools.islice(users, 1))
    return sorted(changed)


def legacy_files() -> set[str]:
    return {line for line in (ROOT / "tools/tidy-legacy").read_text().splitlines() if line and line[0] != "#"}


def language(name: str) -> str | None:
    """The language of a file, by its suffix or else its #! line."""
    path = ROOT / name
    if path.suffix in SUFFIXES:
        return SUFFIXES[path.suffix]
    with path.open("rb") as file:
        first = file.readline(200)
    if re.match(rb"#!.*\bpython", first):
        return "python"
    return "shell" if re.match(rb"#!.*\b(ba|da)?sh\b", first) else None


def mypy_batches(names: list[str]) -> list[list[str]]:
    """mypy rejects two modules of one name in a run, so split such files over several runs."""
    batches: list[dict[str, str]] = [{} for _ in names]
    for name in names:
        module = Path(name).stem
        next(batch for batch in batches if module not in batch)[module] = name
    return [list(batch.values()) for batch in batches if batch]


def checks_of_all_c_files(names: list[str], build: Path) -> Iterator[Check]:
    if sources := [name for name in names if name.endswith((".c", ".h"))]:
        yield [str(VENV / "bin/clang-format"), "--dry-run", "-Werror", "--ferror-limit=1", *sources], sources
    flags = ["-std=gnu23", "-D_GNU_SOURCE", "-Wall", "-Wextra", "-Wno-unused-parameter", "-Werror", "-Isrc", f"-I{build}", "-I.", "-Itools"]
    for name in sources:
        if name.endswith(".h"):
            yield ["gcc", "-fsyntax-only", *flags, "-include", name, "-x", "c", "/dev/null"], [name]


def checks(names: list[str], build: Path) -> Iterator[Check]:
    yield from checks_of_all_c_files(names, build)
    legacy = legacy_files()
    files: dict[str | None, list[str]] = {}
    for name in sorted(set(names) - legacy):
        files.setdefault(language(name), []).append(name)
    if shell := files.get("shell"):
        yield ["shellcheck", "--external-sources", "--format=gcc", *shell], shell
    if python := files.get("python"):
        yield [str(VENV / "bin/ruff"), "check", "--quiet", "--config=ruff.toml", *python], python
        # The runner is a tool, although it lives in test/.
        typed = [name for name in python if not name.startswith("test/") or Path(name).parent == Path("test")]
        if package := [name for name in typed if name.startswith(("packaging/python/", "examples/"))]:
            yield [str(VENV / "bin/mypy"), f"--cache-dir={build}/mypy/package", "--config-file=packaging/python/mypy.ini", *package], package
        for number, batch in enumerate(mypy_batches([name for name in typed if name not in package])):
            yield [str(VENV / "bin/mypy"), f"--cache-dir={build}/mypy/{number}", *batch], batch
    # A header is checked through the sources that include it.
    headers = "|".join(name for name in project_files() if name.endswith(".h") and name not in legacy)
    options = ["--quiet", "--config-file=.clang-tidy", *([f"--header-filter=(^|/)({headers})$"] if headers else [])]
    flags = ["-std=gnu23", "-D_GNU_SOURCE", "-Isrc", f"-I{build}", "-I.", f"-I{build}/include", "--embed-dir=.", f"--embed-dir={build}"]
    for source in files.get("c", []):
        yield [str(VENV / "bin/clang-tidy"), *options, source, "--", *flags], [source]


def cache_entry(check: Check) -> Path | None:
    command, names = check
    if Path(command[0]).name != "clang-tidy":
        return None
    rules = b"".join((ROOT / name).read_bytes() for name in CLANG_TIDY_RULES)
    return tidy_cache.entry(ROOT, names[0], command[command.index("--") + 1:], rules)


def run_check(check: Check) -> tuple[str, int, list[str]]:
    command, names = check
    linter = Path(command[0]).name
    passed = cache_entry(check)
    if passed and passed.exists():
        return linter, len(names), []
    try:
        done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    except FileNotFoundError:
        return linter, 0, [f"{command[0]} is not installed; run ./dev tidy"]
    if done.returncode == 0:
        if passed and passed == cache_entry(check):  # Otherwise a file was edited meanwhile.
            passed.touch()
        return linter, len(names), []
    findings = re.findall(r"^\S+:\d+:.*", (done.stdout + done.stderr).replace(f"{ROOT}/", ""), re.MULTILINE)
    findings = [finding.replace("[-Wclang-format-violations]", "(run ./dev format)") for finding in findings]
    return linter, len(names), findings or [f"exit code {done.returncode}: {(done.stdout + done.stderr)[-600:]}"]


def lint(names: list[str], build: Path = ROOT / "build") -> dict[str, tuple[int, list[str]]]:
    """For each linter that applies: the number of files checked, and its findings without duplicates."""
    results: dict[str, tuple[int, list[str]]] = {}
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        for linter, count, findings in pool.map(run_check, checks(names, build)):
            total, known = results.get(linter, (0, []))
            results[linter] = total + count, list(dict.fromkeys(known + findings))
    return results


def main(arguments: list[str]) -> int:
    if arguments == ["--unchanged"]:
        names = sorted(set(project_files()) - set(changed_files()))
    elif missing := [name for name in arguments if not os.path.isfile(name)]:
        sys.exit(f"{missing[0]}: no such file")
    else:
        names = [os.path.relpath(name, ROOT) for name in arguments] or [name for name in project_files() if language(name) not in ("c", "header")]
    results = lint(names)
    for linter, (count, findings) in results.items():
        print(*findings, f"{linter}: {count} files, {len(findings)} findings", sep="\n")
    failed = sum(bool(findings) for _, findings in results.values())
    print(f"{len(results) - failed} passed, {failed} failed")
    return int(failed > 0)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
