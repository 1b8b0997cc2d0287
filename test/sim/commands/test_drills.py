"""Seeds of the worlds that run the real commands (sim/commands/README.md). SIM_FIRST and SIM_COUNT choose others."""

import os
import re
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[3]
PROGRAM = "build/sim/seeds"
FIRST = os.environ.get("SIM_FIRST", "1")
COUNT = os.environ.get("SIM_COUNT", "60")

ALWAYS = ["commands failed", "commands interrupted", "commands paused or disconnected", "records compared"]
COPIES = ["transactions compared", "group offsets compared"]
OPERATIONS = {
    "backup": [*ALWAYS, *COPIES, "store faults", "points pruned", "points restored", "losses named"],
    "mirror": [*ALWAYS, *COPIES, "promotions", "demotions", "partitions set aside"],
    "moves": [*ALWAYS, "partitions moved", "nodes removed"],
}

pytestmark = pytest.mark.parametrize("world", OPERATIONS)


@pytest.fixture(scope="module", autouse=True)
def _program() -> None:
    subprocess.run(["make", "-s", PROGRAM], cwd=ROOT, check=True)


def seeds(world: str, *arguments: str, exit_code: int = 0) -> str:
    """Run the simulator, and return what it prints apart from the seeds that pass."""
    result = subprocess.run([ROOT / PROGRAM, f"--world={world}", *arguments], capture_output=True, text=True, errors="replace", check=False)
    output = re.sub(r"seed \d+: ok.*\n", "", result.stdout + result.stderr)
    assert result.returncode == exit_code, output
    return output


def test_commands_keep_their_promises(world: str) -> None:
    output = seeds(world, FIRST, COUNT)
    assert output.endswith(f"\n{COUNT} passed, 0 failed\n"), output
    for operation in OPERATIONS[world]:
        assert re.search(rf"[:,] {operation} [1-9]", output), f"no {operation}: {output}"


def test_seeds_repeat_exactly(world: str) -> None:
    output = seeds(world, FIRST, "8", "--twice")
    assert output.endswith("\n8 passed, 0 failed\n"), output


def test_readme_names_every_feature(world: str) -> None:
    features = seeds(world, "--with=unknown", exit_code=2).partition("\nfeatures:")[2].split()
    readme = (ROOT / "sim/commands/README.md").read_text()
    assert "command-faults" in features, features
    for feature in features:
        assert f"`{feature}`" in readme, feature
