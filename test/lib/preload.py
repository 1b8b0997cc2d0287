"""Builds the C libraries that tests preload into a program.

    node.environment.update(preload.environment(HERE / "clock_jump.c"))
"""
import os
import shlex
import subprocess
from collections.abc import Sequence
from pathlib import Path

from dohle import ROOT, build_lock

DIRECTORY = ROOT / "build/test-lib"  # A temporary directory may be mounted noexec.


def _build(source: Path, flags: Sequence[str]) -> str:
    name = "-".join(source.resolve().relative_to(ROOT).with_suffix(".so").parts)
    library, partial = DIRECTORY / name, DIRECTORY / f"{name}.part"
    with build_lock(name):
        if not library.exists() or library.stat().st_mtime < source.stat().st_mtime:
            DIRECTORY.mkdir(exist_ok=True)
            compiler = shlex.split(os.environ.get("CC", "cc"))
            subprocess.run([*compiler, "-O2", "-shared", "-fPIC", "-D_GNU_SOURCE=", source, "-o", partial, "-ldl", *flags], check=True)
            partial.replace(library)
    return name


def environment(*sources: Path, flags: Sequence[str] = ()) -> dict[str, str]:
    """Builds a library from each source, if it has changed, and returns the variables that preload them.

    The dynamic linker splits LD_PRELOAD at spaces, so that has only the names, and LD_LIBRARY_PATH has the directory."""
    additions = {"LD_LIBRARY_PATH": str(DIRECTORY), "ASAN_OPTIONS": "verify_asan_link_order=0"}
    variables = {name: ":".join(filter(None, (os.environ.get(name), value))) for name, value in additions.items()}
    return {**variables, "LD_PRELOAD": ":".join(_build(source, flags) for source in sources)}
