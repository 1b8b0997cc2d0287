"""Finds the bundled program, and runs it as the `dohle` command."""
from __future__ import annotations

import os
import signal
import sys

NATIVE = os.path.join(os.path.dirname(__file__), "native")


class DohleError(Exception):
    """The server could not start, has exited, or refused a command."""


def bundled_program() -> str:
    """The path of the program in this package. Raises DohleError if this system cannot run it."""
    with open(os.path.join(NATIVE, "platform"), encoding="ascii") as file:
        cpu, glibc = file.read().split()
    try:
        major, minor = (os.confstr("CS_GNU_LIBC_VERSION") or "").removeprefix("glibc ").split(".")[:2]
        supported = os.uname().machine == cpu and (int(major), int(minor)) >= (2, int(glibc[2:]))
    except (AttributeError, OSError, ValueError):  # Not glibc.
        supported = False
    if not supported:
        raise DohleError(f"this package of Dohle needs Linux on {cpu} with glibc {glibc} or newer. "
                         "On other systems, run Dohle's container image: see docs/testing.md.")
    return os.path.join(NATIVE, "bin", "dohle")


def main() -> None:
    try:
        program = bundled_program()
        for number in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores these, which exec would pass on.
            signal.signal(number, signal.SIG_DFL)
        os.execv(program, ["dohle", *sys.argv[1:]])
    except (DohleError, OSError) as error:
        sys.exit(f"dohle: {error}")
