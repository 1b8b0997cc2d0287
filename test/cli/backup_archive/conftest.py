"""Two nodes that all cases share, and a new archive for each."""
import sys
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "backup"))
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "security/acls"))
from support import SMALL, new_archive

# isort: split
from dohle import Node
from registry_client import QUICK_CLEANER


@pytest.fixture(scope="session")
def source():
    with Node({**SMALL, **QUICK_CLEANER}) as node:
        yield node


@pytest.fixture(scope="session")
def target():
    with Node({**SMALL, "log.cleaner.enable": "false", "log.initial.task.delay.ms": 86400000}) as node:
        yield node


@pytest.fixture
def archive():
    return new_archive()
