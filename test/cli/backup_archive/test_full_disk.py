"""A prune on a file system without a free block or inode."""
import subprocess

import pytest
from support import backup, listed, write

# isort: split
from dohle import DOHLE
from topic_client import create

SCRIPT = """
mount -t tmpfs -o size=1m,nr_inodes=30 disk "$2"
cp -r "$1" "$2/archive"
cat /dev/zero > "$2/blocks" || true
while mktemp -p "$2"; do :; done
"$0" backup prune "$2/archive" --before now --yes
"$0" backup verify "$2/archive"
cp -r "$2/archive" "$1-pruned"
"""


def test_a_prune_works_on_a_full_disk(archive, source, tmp_path):
    if subprocess.run(["unshare", "--mount", "true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("creating a mount namespace needs root")
    create(source, "disk")
    for _ in range(3):
        write(source, "disk", b"v")
        point = backup(archive, source, "-t", "disk")["point"]
    done = subprocess.run(["unshare", "--mount", "sh", "-ec", SCRIPT, DOHLE, archive, tmp_path], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    assert [row["point"] for row in listed(f"{archive}-pruned")] == [point]
