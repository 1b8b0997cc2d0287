"""Which program a benchmark measures, and building it. A program that DOHLE=PATH names is measured as it is."""
import os
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
UNGUIDED, GUIDED = "build/dohle", "build/guided/dohle"
server_targets = [] if "DOHLE" in os.environ else [UNGUIDED]


def default_to_guided() -> None:
    """Published figures describe the build that is released. Call this before the module dohle is imported."""
    if server_targets:
        server_targets[:] = [GUIDED]
        os.environ["DOHLE"] = str(ROOT / GUIDED)


def make(*programs: str) -> None:
    """Brings the server and these benchmark programs up to date."""
    if targets := [*server_targets, *programs]:
        environment = {name: value for name, value in os.environ.items() if name != "DOHLE"}
        subprocess.run(["make", "-s", f"-j{os.cpu_count()}", *targets], cwd=ROOT, env=environment, check=True)
