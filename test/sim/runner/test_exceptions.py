"""The table of exceptions (sim/checkers/excuse_table.c) agrees with the manual and the code, and the summary counts them."""

import re
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[3]
PROGRAM = "build/sim/seeds"


@pytest.fixture(scope="module", autouse=True)
def _program() -> None:
    subprocess.run(["make", "-s", PROGRAM], cwd=ROOT, check=True)


def seeds(*arguments: str, exit_code: int = 0) -> str:
    """Run the simulator, and return what it prints."""
    result = subprocess.run([ROOT / PROGRAM, *arguments], capture_output=True, text=True, check=False)
    assert result.returncode == exit_code, result.stdout + result.stderr
    return result.stdout + result.stderr


def table() -> dict[str, str]:
    """The effect of each exception, by its name."""
    return dict(re.findall(r"^([a-z-]+).*\n  \S.*\n  For users: (\S.*)\n", seeds("--exceptions"), re.MULTILINE))


def counts(*arguments: str) -> dict[str, tuple[int, int]]:
    """The uses and the seeds of each exception in the summary of a run."""
    line = seeds(*arguments).partition("\nexceptions (uses/seeds):")[2].partition("\n")[0]
    return {name: (int(uses), int(using)) for name, uses, using in re.findall(r"([a-z-]+) (\d+)/(\d+)", line)}


def test_the_generated_page_has_the_effect_of_each_exception() -> None:
    """tools/doc_tables.py parses the table's source, so compare its page with what the compiler has read."""
    page = (ROOT / "docs/reference/simulator-exceptions.md").read_text()
    listed = {item.removesuffix(" This is a known defect.") for item in re.findall(r"^- (.*)", page, re.MULTILINE)}
    assert listed
    assert listed == set(table().values()), "run tools/doc_tables.py"


def test_each_exception_has_a_row_and_is_counted_somewhere() -> None:
    declared = set(re.findall(r"^    (EXCUSE_(?!IN_)\w+),$", (ROOT / "sim/checkers/excuse.h").read_text(), re.MULTILINE))
    listed = {"EXCUSE_" + name.upper().replace("-", "_") for name in table()}
    sources = [path for path in ROOT.glob("sim/**/*.c") if not path.name.startswith("excuse") and not path.name.endswith("_test.c")]
    counted = {name for path in sources for name in re.findall(r"\bEXCUSE_\w+", path.read_text())}
    assert listed == declared, listed ^ declared
    assert declared <= counted, declared - counted


def test_parallel_jobs_add_up_the_counts_of_their_seeds() -> None:
    alone = [counts(str(seed), "1", "--world=cluster") for seed in range(1, 5)]
    expected = {name: (sum(one[name][0] for one in alone), sum(one[name][0] > 0 for one in alone)) for name in table()}
    assert any(uses > 0 for uses, _ in expected.values()), expected
    assert counts("1", "4", "--world=cluster", "--jobs=2") == expected


def test_rates_are_checked_only_for_runs_like_the_sample() -> None:
    assert "no usual rates" in seeds("1", "1", "--world=cluster", "--with=journal", "--check-exceptions", exit_code=2)
