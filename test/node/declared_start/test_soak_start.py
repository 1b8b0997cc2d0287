"""Many starts beside eager clients, and an application that needs its topics at its first start."""
import shutil
import subprocess
from pathlib import Path

import pytest
from dohle import check_dohle, need_toolchain, run_dohle
from starts import race_a_test_cluster, race_containers, write


@pytest.mark.parametrize("race", [race_a_test_cluster, race_containers])
def test_fifty_starts(tmp_path, race):
    for _ in range(50):
        race(write(tmp_path))


def test_the_first_start_of_a_nestjs_application(tmp_path):
    need_toolchain("node")
    project = shutil.copytree(Path(__file__).with_name("nest"), tmp_path / "nest")
    subprocess.run(["npm", "ci", "--ignore-scripts", "--prefer-offline"], cwd=project, check=True)
    without = run_dohle("run", "--port", "0", "--", "node", "main.js", cwd=project)
    # NestJS stays at 10, because 12 also starts without the declared topics.
    assert without.returncode != 0 and "UNKNOWN_TOPIC_OR_PARTITION" in without.stderr, without
    for nodes in ((), ("--nodes", "3")):
        assert "sum: 6" in check_dohle("run", "--port", "0", *nodes, "--declare", "kafka.yaml", "--", "node", "main.js", cwd=project).stdout
