import ctypes
import os
import subprocess
import sys

import nodes
import pytest
from dohle import ROOT, Skip
from report import Report

sys.path.insert(0, str(ROOT / "test/security/acls"))
CLONE_NEWNET = 0x40000000


@pytest.fixture(scope="session")
def only_loopback():
    """Some requests make a node connect to an address that they name."""
    if ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
        raise Skip("a network namespace needs root")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


@pytest.fixture(scope="session")
def totals():
    """The sum of all trials, which is printed at the end."""
    report = Report()
    yield report
    if report.requests:
        print(report.table(), flush=True)


@pytest.fixture
def play(only_loopback, totals, monkeypatch):
    """Runs a trial, and returns its report. The variable DOHLE replaces the program of every trial."""
    from trial import Trial

    def run(setup, seed, requests, only_certain):
        if setup.sanitized and "DOHLE" not in os.environ:
            subprocess.run(["make", "-s", "SAN=1", "B=build/san", "build/san/dohle"], cwd=ROOT, check=True)
            monkeypatch.setattr(nodes, "DOHLE", str(ROOT / "build/san/dohle"))
        trial = Trial(setup, seed)
        try:
            trial.run(requests, only_certain)
        finally:
            totals.add(trial.report)
        return trial.report
    return run
