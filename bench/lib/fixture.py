"""What the pytest fixture adds to a test run: the wall time of pytest on one empty test, with and without it."""
import argparse
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# Measure the wheel's own program, and let Python cache its bytecode as it does for users.
ENVIRONMENT = {name: value for name, value in os.environ.items() if name not in ("DOHLE", "PYTHONDONTWRITEBYTECODE")}
WITH_FIXTURE = "import pytest\n@pytest.mark.dohle({}topics={{'words': 3}})\ndef test(dohle): pass\n"
# The test, pytest's options, and the target in ms.
CASES: dict[str, tuple[str, list[str], int | None]] = {
    "without Dohle": ("def test(): pass\n", ["-p", "no:dohle"], None),
    "plugin loaded, unused": ("def test(): pass\n", [], None),
    "one node": (WITH_FIXTURE.format(""), [], 50),
    "nodes=1": (WITH_FIXTURE.format("nodes=1, "), [], 50),
    "nodes=3": (WITH_FIXTURE.format("nodes=3, "), [], 300),
}


def install(work: Path) -> None:
    subprocess.run([ROOT / "packaging/package", "wheel", "--objects", ROOT / "build", "--out", work], check=True)
    subprocess.run([sys.executable, "-m", "venv", work / "venv"], check=True)
    subprocess.run([work / "venv/bin/pip", "install", "-q", "--disable-pip-version-check", *work.glob("*.whl"), "pytest",
                    "--constraint", ROOT / "examples/pytest/requirements.txt"], check=True)


def run_ms(work: Path, number: int, options: list[str]) -> float:
    started = time.monotonic()
    subprocess.run([work / "venv/bin/pytest", "-q", *options, f"test_{number}.py"], cwd=work, check=True, stdout=subprocess.DEVNULL,
                   env=ENVIRONMENT)
    return (time.monotonic() - started) * 1000


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="./dev bench fixture", description=__doc__)
    parser.add_argument("--rounds", type=int, default=15, help="each runs every case once (default: 15)")
    rounds = parser.parse_args(words).rounds
    if rounds < 2:
        parser.error("--rounds must be at least 2")
    with tempfile.TemporaryDirectory() as folder:
        work = Path(folder)
        install(work)
        print(f"{rounds} rounds of {len(CASES)} pytest runs", file=sys.stderr)
        for number, (source, _, _) in enumerate(CASES.values()):
            (work / f"test_{number}.py").write_text(source)
        # The first round compiles the Python files and fills the page cache.
        times = [[run_ms(work, number, case[1]) for number, case in enumerate(CASES.values())] for _ in range(rounds + 1)][1:]
    print(f"{'case':24}{'run, ms':>9}{'added, ms':>11}{'quartiles':>20}{'target':>8}")
    missed = False
    for number, (name, (_, _, target)) in enumerate(CASES.items()):
        low, added, high = statistics.quantiles([row[number] - row[0] for row in times], method="inclusive")
        total = statistics.median(row[number] for row in times)
        print(f"{name:24}{total:9.1f}{added:11.1f}{f'{low:.1f} to {high:.1f}':>20}{target or '':>8}")
        missed |= target is not None and added >= target
    return int(missed)
