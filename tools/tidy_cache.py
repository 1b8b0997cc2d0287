"""Remembers the C sources that clang-tidy has passed, so that it skips them until one of their inputs changes.

DOHLE_TIDY_CACHE names the folder, which may be deleted at any time. Without that variable, nothing is remembered.
"""
import hashlib
import os
import subprocess
from collections.abc import Sequence
from pathlib import Path


def entry(root: Path, source: str, flags: Sequence[str], rules: bytes) -> Path | None:
    """The file that exists if `source` has passed with these flags, rules and headers. None: the result cannot be cached."""
    if not (folder := os.environ.get("DOHLE_TIDY_CACHE")):
        return None
    flags = [flag.replace(f"{root}/", "") for flag in flags]  # Clones share their entries.
    listed = subprocess.run(["gcc", "-M", *flags, source], cwd=root, capture_output=True, text=True, check=False)
    if listed.returncode:
        return None
    digest = hashlib.sha256(rules + repr((flags, listed.stdout)).encode())
    try:
        for name in listed.stdout.replace("\\\n", " ").split()[1:]:
            digest.update(hashlib.sha256((root / name).read_bytes()).digest())
        os.makedirs(folder, exist_ok=True)
    except OSError:
        return None
    return Path(folder, digest.hexdigest())
