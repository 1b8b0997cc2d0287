"""The PEP 517 backend: `pip install` of a checkout or a git URL runs `packaging/package wheel --unguided`.
That starts no servers during an installation.

`--config-settings binary=FILE` packages an existing dohle-portable instead of compiling.
"""
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent


class UnsupportedOperation(Exception):
    """PEP 517's name for the error of a backend that cannot make an sdist."""


def missing_packages() -> list[str]:
    names = [name for file in ("packages-build", "packages-package") for line in (ROOT / "tools" / file).read_text().splitlines()
             for name in line.partition("#")[0].split()]
    listing = subprocess.check_output(["dpkg-query", "-W", "-f", "${Package}:${db:Status-Status}\n"], text=True).splitlines()
    return [name for name in names if f"{name}:installed" not in listing]


def build_wheel(wheel_directory: str, config_settings: dict[str, str] | None = None, metadata_directory: str | None = None) -> str:
    if sys.platform != "linux" or not shutil.which("dpkg-query"):
        sys.exit("Dohle is built on Debian 12 or Ubuntu 24.04. On another Linux, install a wheel that was built there. "
                 "For macOS, build one there with `./dev package macos`: see docs/install.md.")
    if missing := missing_packages():
        sys.exit(f"Building Dohle needs Debian packages that are not installed. Run: sudo apt-get install {' '.join(missing)}")
    binary = (config_settings or {}).get("binary")
    with tempfile.TemporaryDirectory() as out:
        subprocess.run([str(ROOT / "packaging/package"), "wheel", "--out", out, *(["--binary", binary] if binary else ["--unguided"])], check=True)
        [wheel] = Path(out).iterdir()
        shutil.move(wheel, Path(wheel_directory, wheel.name))
    return wheel.name


def build_sdist(sdist_directory: str, config_settings: dict[str, str] | None = None) -> str:
    raise UnsupportedOperation("Dohle has no sdist; build a wheel, or install from the git repository")
