"""Released commits from git history: their programs, and their tests in a tree with today's product."""
import contextlib
import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

from dohle import ROOT, Skip, build_lock

CACHE = ROOT / "build/releases"


def extract(commit: str, directory: Path, *paths: str) -> None:
    if subprocess.run(["git", "-C", ROOT, "cat-file", "-e", f"{commit}^{{commit}}"], capture_output=True, check=False).returncode != 0:
        raise Skip(f"the git history lacks {commit}; in a shallow clone, run `git fetch --unshallow`")
    archive = subprocess.run(["git", "-C", ROOT, "archive", commit, *paths], stdout=subprocess.PIPE, check=True).stdout
    subprocess.run(["tar", "-x", "-C", directory], input=archive, check=True)


def released_program(commit: str) -> str:
    """Builds the release once, without optimization unless OPT is set, and returns the path of its program."""
    program, source = CACHE / f"dohle-{commit}", CACHE / commit
    with build_lock(f"release-{commit}"):
        if not program.exists():
            source.mkdir(parents=True, exist_ok=True)
            extract(commit, source)
            subprocess.run(["nice", "make", "-s", f"-j{os.cpu_count()}", "-C", source, f"OPT={os.environ.get('OPT', '-O0')}", "build/dohle"],
                           check=True)
            (source / "build/dohle").rename(program)
            shutil.rmtree(source)
    return str(program)


@contextlib.contextmanager
def mixed_tree(commit: str, *folders: str) -> Iterator[Path]:
    """A temporary checkout: the folders from the commit, and symbolic links to the rest of this one, with its build."""
    with tempfile.TemporaryDirectory(prefix=f"dohle-{commit}-") as name:
        tree = Path(name)
        extract(commit, tree, *folders)
        for entry in ROOT.iterdir():
            if entry.name not in folders:
                (tree / entry.name).symlink_to(entry)
        yield tree
