"""Finds the bundled program, and runs it as the `dohle` command."""
import os
import signal
import sys

NATIVE = os.path.join(os.path.dirname(__file__), "native")


class DohleError(Exception):
    """The server could not start, has exited, or refused a command."""


def _glibc_version() -> tuple[int, ...]:
    """Empty without glibc."""
    try:
        return tuple(map(int, (os.confstr("CS_GNU_LIBC_VERSION") or "").removeprefix("glibc ").split(".")[:2]))
    except (AttributeError, OSError, ValueError):
        return ()


def bundled_program() -> str:
    """The path of the program in this package. Raises DohleError if this system cannot run it."""
    with open(os.path.join(NATIVE, "platform"), encoding="ascii") as file:
        cpu, needs = file.read().split()
    linux = sys.platform == "linux" and os.uname().machine == cpu
    if needs.startswith("macos-"):
        system, supported = "macOS", sys.platform == "darwin"
    elif needs == "musl":  # The static program runs on every Linux.
        system, supported = f"Linux on {cpu}", linux
    else:
        system, supported = f"Linux on {cpu} with glibc {needs} or newer", linux and _glibc_version() >= (2, int(needs[2:]))
    if not supported:
        raise DohleError(f"this package of Dohle needs {system}. "
                         "Build the package for this system, or run Dohle's container image: see docs/testing.md.")
    return os.path.join(NATIVE, "bin", "dohle")


def main() -> None:
    try:
        program = bundled_program()
        for number in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores these, which exec would pass on.
            signal.signal(number, signal.SIG_DFL)
        os.execv(program, ["dohle", *sys.argv[1:]])
    except (DohleError, OSError) as error:
        sys.exit(f"dohle: {error}")
