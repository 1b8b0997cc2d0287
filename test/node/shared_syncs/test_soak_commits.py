"""A consumer that commits after each record keeps its partitions, although a sync takes as long as ten records."""
import json
import subprocess
import sys
from pathlib import Path

import holds
import pytest
from dohle import ROOT, Node
from kmsg import Connection
from topic_client import create

sys.path.append(str(ROOT / "test/ecosystem/clients"))
import clients

SECONDS, SYNC_MS = 300, 10


@pytest.mark.parametrize("has_quota", [False, True], ids=["no-quota", "quota"])
def test_a_committing_consumer_keeps_its_partitions(has_quota, tmp_path, monkeypatch):
    if reason := clients.install(["python"])["python"]:
        pytest.skip(reason)
    for name, value in holds.Files(tmp_path / "holds").environment.items():
        monkeypatch.setenv(name, value)
    with Node({"dohle.journal.enable": "false"}) as node:  # The delay does not cover the journal's writes.
        create(node, "t")
        if has_quota:
            entry = {"Entity": [{"EntityType": "client-id", "EntityName": None}], "Ops": [{"Key": "request_percentage", "Value": 1000.0}]}
            with Connection(node.port) as connection:
                assert connection.ask("AlterClientQuotas", 1, {"Entries": [entry]})["Entries"][0]["ErrorCode"] == 0
        (tmp_path / "holds/syncs").symlink_to(str(SYNC_MS))
        command = [clients.BUILD / "venv/bin/python", Path(__file__).with_name("committing_consumer.py"), f"localhost:{node.port}", str(SECONDS)]
        seen = json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout)
    total = 1000 * SECONDS
    assert seen == {"assignments": 1, "losses": 0, "records": total, "commits": total, "errors": [], "offset": total}
