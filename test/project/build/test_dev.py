"""./dev on other systems. Scripts stand in for their package managers, compilers and make."""
import re
import shutil
import subprocess

import manual
import pytest
from dohle import ROOT

ROWS = [line.split() for line in (ROOT / "tools/prerequisites").read_text().splitlines() if not line.startswith("#")]


class System:
    """A Linux with every prerequisite and no package manager."""

    def __init__(self, folder):
        self.folder = folder
        for name in ("bash", "sh", "env", "cat", "dirname", "grep", "sed", "tr"):
            (folder / name).symlink_to(shutil.which(name))
        for _, name, _, _ in ROWS:
            self.add(name)
        self.add("pkg-config", '[ -e "$PATH/$2.pc" ]')
        self.add("gcc", "echo GCC 16")
        self.add("make", "echo built")
        self.add("uname", "echo Linux")

    def add(self, name, script=""):
        (self.folder / name).write_text(f"#!/bin/sh\n{script}\n")
        (self.folder / name).chmod(0o755)

    def remove(self, *names):
        for name in names:
            (self.folder / name).unlink()

    def dev(self, *arguments, **variables):
        done = subprocess.run([ROOT / "dev", *arguments], env={"PATH": str(self.folder), **variables}, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        return done.returncode, done.stdout


@pytest.fixture
def system(tmp_path):
    return System(tmp_path)


def test_builds_without_apt(system):
    system.remove("kcat")
    assert system.dev("build") == (0, "built\n")


@pytest.mark.parametrize(("manager", "advice"), [
    ("dnf", "run: sudo dnf install gcc gcc-c++ cjose-devel re2-devel"),
    ("pacman", "run: sudo pacman -S --needed gcc re2\ndev: install from the AUR: cjose"),
    ("zypper", "install them with your package manager; NAME.pc comes with the development files of the library NAME"),
], ids=["dnf", "pacman", "other"])
def test_names_what_is_missing(system, manager, advice):
    system.add(manager, "echo installed")
    system.remove("gcc", "g++", "cjose.pc", "re2.pc")
    assert system.dev("build") == (1, f"dev: missing: gcc g++ cjose.pc re2.pc\ndev: {advice}\n")


def test_tries_to_build_if_it_may_not_install(system):
    system.remove("re2.pc")
    code, output = system.dev("build", DOHLE_NO_INSTALL="1")
    assert code == 0 and output.startswith("dev: missing: re2.pc\n") and output.endswith("\nbuilt\n")


@pytest.mark.parametrize("command", ["build", "run", "test", "interop", "fuzz"])
def test_an_old_compiler_is_refused_before_anything_is_installed(system, command):
    system.add("gcc", "echo GCC 14")
    system.add("dpkg-query")
    system.add("apt-get")
    code, output = system.dev(command)
    assert code == 1 and output.startswith('Dohle is written in C23 and needs at least GCC 16 or clang 22, but "gcc" is GCC 14.\n')
    assert all(step in output for step in manual.blocks("docs/install.md", "sh", "Getting GCC 16"))


def test_an_old_compiler_from_apt_is_refused(system):
    system.add("old", "echo GCC 14")
    system.remove("gcc")
    system.add("dpkg-query")
    system.add("id", "echo 0")
    system.add("apt-get", f'{shutil.which("ln")} -sf old "$PATH/gcc"')
    code, output = system.dev("test")
    assert code == 1 and '"gcc" is GCC 14' in output


def test_one_command_installs_for_the_build_and_the_tests(system):
    system.add("dnf")
    system.add("gcc", '[ "$1" = -E ] && echo GCC 16')
    system.remove("re2.pc", "kcat")
    code, output = system.dev("test")
    assert (code, output.splitlines()[-1]) == (1, "dev: run: sudo dnf install re2-devel libasan libubsan kcat")


def test_the_quick_tests_install_only_their_packages(system):
    system.add("dpkg-query", "printf 'gcc:installed make:config-files '")
    system.add("id", "echo 1000")
    system.add("sudo", 'exec "$@"')
    system.add("apt-get", "exit 100")
    for arguments, expected in ([], {"make", "kcat"}), (["--all"], {"make", "kcat", "tshark"}):
        code, output = system.dev("test", *arguments)
        assert (code, {"gcc", "make", "kcat", "tshark"} & set(output.split())) == (100, expected)


@pytest.mark.parametrize("command", ["run", "test", "package"])
def test_a_mac_gets_advice_at_once(system, command):
    system.add("uname", "echo Darwin")
    code, output = system.dev(command)
    assert code == 1 and "./dev package macos on Linux" in output and len(output.splitlines()) == 3


def test_every_library_is_a_prerequisite():
    makefile = (ROOT / "Makefile").read_text()
    modules = " ".join(re.findall(r"^(?:STATIC|LOADED)_MODULES = (.*)", makefile, re.M)).split()
    assert {name[:-3] for kind, name, _, _ in ROWS if kind == "build" and name.endswith(".pc")} == {*modules, "openssl", "libisal", "protobuf"}
