"""The quick system suites pass five times in a row, while other programs use every core and keep syncing the disk."""
import contextlib
import os
import subprocess
import sys

import pytest
from dohle import ROOT

sys.path.insert(0, str(ROOT / "test"))
import scheduler

WRITE_AND_SYNC = """
import os, sys
file, block = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT), os.urandom(8 << 20)
while True:
    os.pwrite(file, block, 0)
    os.fsync(file)
"""


@pytest.fixture
def load(tmp_path):
    with contextlib.ExitStack() as stack:
        processes = []
        for program in [WRITE_AND_SYNC, *["while True: pass"] * len(os.sched_getaffinity(0))]:
            processes.append(stack.enter_context(subprocess.Popen([sys.executable, "-c", program, tmp_path / "load"])))
            stack.callback(processes[-1].kill)
        yield
        assert all(process.poll() is None for process in processes)


@pytest.mark.parametrize("run", range(1, 6))
def test_quick_system_suites(load, run):
    schedule = (ROOT / "test/SCHEDULE").read_text()
    jobs = [scheduler.weighted(schedule, str(path.relative_to(ROOT)), []) for path in ROOT.glob("test/**/run-test")]
    environment = {name: value for name, value in os.environ.items() if name not in ("TMPDIR", "DOHLE_CASE_SECONDS")}
    done = subprocess.run([ROOT / "test/run", "test", *(job.name for job in jobs if job.quick and not job.background)], text=True,
                          env=environment | {"DOHLE_TEST_LOGS": f"build/logs/busy-machine-{run}"}, stdout=subprocess.PIPE, check=False)
    print(*(f"     {line}" for line in done.stdout.splitlines()), sep="\n")
    assert done.returncode == 0
