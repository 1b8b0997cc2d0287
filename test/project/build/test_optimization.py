"""Which files the default build optimizes less, and that no other build does."""
import os
import re
import subprocess

from dohle import ROOT

UNLOCKED = os.environ["PATH"].replace(f"{ROOT}/test/toolchains/bin:", "")  # These makes write nothing, so no other suite should wait for them.


def levels(folder, *targets):
    """The -O option of each source that make would compile for these targets below `folder`."""
    commands = subprocess.check_output(["make", "-n", "-B", "V=1", "GEN_STAMP=", f"B={folder}", *(f"{folder}/{target}" for target in targets)],
                                       cwd=ROOT, text=True, env=os.environ | {"PATH": UNLOCKED})
    return {source: level for level, source in re.findall(r" (-O\w) .* -c (src/\S+\.c) ", commands)}


def test_the_default_build_optimizes_the_whole_server():
    found = levels("build", "dohle")
    unoptimized = [source for source, level in found.items() if level == "-O0"]
    assert unoptimized and all(source.startswith(("src/admin/", "src/check/", "src/cli/")) for source in unoptimized)
    assert not [source for source in unoptimized if source.startswith(("src/cli/server/", "src/cli/records/", "src/cli/log/"))]
    hot = ("src/wire/", "src/record/", "src/net/", "src/broker/produce/", "src/broker/fetch/", "src/log/recovery/", "src/log/compaction/")
    assert {level for source, level in found.items() if source.startswith(hot)} == {"-O2"}


def test_packages_and_guided_programs_are_optimized_throughout():
    for found in levels("build/package/amd64", "dohle-shared-openssl"), levels("build", "guided/dohle"):
        assert "src/cli/program/main.c" in found and set(found.values()) == {"-O2"}
