"""The newest release, from the git history: its program, and its tests in a tree with today's product."""
import contextlib
import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

from dohle import ROOT, Skip, build_lock
from newest_release import RELEASE

CACHE = ROOT / "build/releases"


def extract(commit: str, directory: Path, *paths: str) -> None:
    if subprocess.run(["git", "-C", ROOT, "cat-file", "-e", f"{commit}^{{commit}}"], capture_output=True, check=False).returncode != 0:
        raise Skip(f"the git history lacks {commit}; in a shallow clone, run `git fetch --unshallow`")
    archive = subprocess.run(["git", "-C", ROOT, "archive", commit, *paths], stdout=subprocess.PIPE, check=True).stdout
    subprocess.run(["tar", "-x", "-C", directory], input=archive, check=True)


def released_program() -> str:
    """Builds the release once, without optimization unless OPT is set, and returns the path of its program."""
    program, source = CACHE / f"dohle-{RELEASE}", CACHE / RELEASE
    with build_lock(f"release-{RELEASE}"):
        if not program.exists():
            source.mkdir(parents=True, exist_ok=True)
            extract(RELEASE, source)
            subprocess.run(["nice", "make", "-s", f"-j{os.cpu_count()}", "-C", source, f"OPT={os.environ.get('OPT', '-O0')}", "build/dohle"],
                           check=True)
            (source / "build/dohle").rename(program)
            shutil.rmtree(source)
    return str(program)


@contextlib.contextmanager
def mixed_tree(*folders: str) -> Iterator[Path]:
    """A temporary checkout: the folders from the release, and symbolic links to the rest of this one, with its build."""
    with tempfile.TemporaryDirectory(prefix=f"dohle-{RELEASE}-") as name:
        tree = Path(name)
        extract(RELEASE, tree, *folders)
        for entry in ROOT.iterdir():
            if entry.name not in folders:
                (tree / entry.name).symlink_to(entry)
        yield tree
