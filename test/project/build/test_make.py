"""The Makefile with other compilers and libraries, and in a path with a space."""
import json
import os
import shutil
import subprocess

import pytest
from dohle import ROOT


def make(*arguments, cwd=ROOT, **variables):
    """Without GEN_STAMP, make does not compile the generators first."""
    return subprocess.run(["make", "-s", "GEN_STAMP=", *arguments], cwd=cwd, env=os.environ | variables, capture_output=True, text=True, check=False)


@pytest.fixture
def libraries(tmp_path):
    """The only library directory of a stand-in compiler. As on Debian 13, RE2 and OpenSSL have dependencies."""
    folder = tmp_path / "lib"
    folder.mkdir()
    private = {"re2": "-labsl -lm", "openssl": "-l:libentropy.a -ldl"}
    for module in ("libzstd", "liblz4", "snappy", "re2", "zlib", "libxxhash", "json-c", "yaml-0.1", "openssl", "libisal", "absl", "entropy", "stdc++"):
        name = module.removeprefix("lib")
        (folder / f"{module}.pc").write_text(f"Name: a\nDescription: a\nVersion: 1\nLibs: -l{name}\nLibs.private: {private.get(module, '')}\n")
        (folder / f"lib{name}.a").touch()
    (folder / "cc").write_text(f"""case $1 in -print-search-dirs) echo 'libraries: ={folder}' ;; *) gcc "$@" ;; esac""")
    return folder


def print_libs(folder, *arguments):
    return make("print-libs", f"B={folder.parent}/build", f"CC=sh {folder}/cc", *arguments, PKG_CONFIG_LIBDIR=str(folder), PKG_CONFIG_PATH="")


def test_archives_are_linked_with_their_dependencies(libraries):
    common = "-Wl,-Bstatic -lzstd -llz4 -lsnappy -lre2 -labsl -lzlib -lxxhash -ljson-c -lyaml-0.1"
    assert print_libs(libraries).stdout == f"{common} -lopenssl -l:libentropy.a -lstdc++ -Wl,-Bdynamic -lm -lisal -lpthread -ldl\n"
    assert print_libs(libraries, "SHARED_OPENSSL=1").stdout == f"{common} -lstdc++ -Wl,-Bdynamic -lm -lopenssl -lisal -lpthread -ldl\n"


@pytest.mark.parametrize(("missing", "shared"), [
    ("absl", "-lre2 -lstdc++"),
    ("entropy", "-lm -lopenssl"),
    ("*", "-lzstd -llz4 -lsnappy -lre2 -lzlib -lxxhash -ljson-c -lyaml-0.1 -lopenssl -lstdc++"),
], ids=["re2", "openssl", "all"])
def test_a_library_is_shared_once_an_archive_is_missing(libraries, missing, shared):
    assert print_libs(libraries).returncode == 0
    for archive in libraries.glob(f"lib{missing}.a"):
        archive.unlink()
    assert print_libs(libraries).stdout.partition("-Wl,-Bdynamic ")[2] == f"{shared} -lisal -lpthread -ldl\n"


def test_a_missing_library_is_named(libraries):
    (libraries / "re2.pc").unlink()
    done = print_libs(libraries)
    assert done.returncode != 0 and "re2" in done.stderr and "Run ./dev build" in done.stderr


def gcc_as(version):
    return f"gcc -w -D__GNUC__={version}"


def clang_as(version):
    return f"{gcc_as(4)} -D__clang__ -D__clang_major__={version}"


@pytest.mark.parametrize(("setting", "found"), [
    (f"CC={gcc_as(15)}", "GCC 15"),
    (f"CC={clang_as(21)}", "clang 21"),
    (f"HOSTCC={gcc_as(12)}", "GCC 12"),
    ("CC=false", "not a working C compiler"),
], ids=["gcc", "clang", "generators", "broken"])
def test_an_old_compiler_is_refused_at_once(tmp_path, setting, found):
    done = make(f"B={tmp_path}", setting)
    assert done.returncode != 0 and not list(tmp_path.iterdir())
    assert "at least GCC 16 or clang 22" in done.stderr and f" is {found}.\n" in done.stderr and "tools/install-gcc" in done.stderr
    assert make("clean", f"B={tmp_path}", setting).returncode == 0


@pytest.mark.parametrize(("compiler", "zeroing"), [(gcc_as(16), True), (gcc_as(17), True), (clang_as(22), False)], ids=["gcc", "newer", "clang"])
def test_a_current_compiler_gets_its_flags(tmp_path, compiler, zeroing):
    done = make("-n", f"B={tmp_path}", f"CC={compiler}", f"{tmp_path}/src/sys/memory.o")
    assert " -std=gnu23 " in done.stdout and ("-fzero-init-padding-bits=all" in done.stdout) == zeroing, done.stdout + done.stderr


def test_a_path_with_a_space(tmp_path):
    tree = tmp_path / "My Projects/dohle"
    tree.mkdir(parents=True)
    shutil.copy(ROOT / "Makefile", tree)
    for name in ("src", "sim", "tools"):
        (tree / name).symlink_to(ROOT / name)
    done = make("build/commit.c", "build/compile_commands.json", cwd=tree)
    assert (done.returncode, done.stderr) == (0, "")
    assert {entry["directory"] for entry in json.loads((tree / "compile_commands.json").read_text())} == {str(tree)}
