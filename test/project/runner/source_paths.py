"""`./dev test PATH`, and the table behind it."""
import os
import subprocess
import tempfile

import selection
import sources
from selection import ROOT
from tidy_linters import project_files

REGISTRY = {"test/node/registry/run-test", "test/security/registry/run-test", "test/cluster/registry/run-test"}


def selected(argument, caller=".", tier="test"):
    """The suites that would run, each with its cases."""
    return selection.select(tier, selection.suites_of(tier), sources.Expansion(tier, [argument], ROOT / caller).names)


def refusal(function, *arguments):
    try:
        outcome = function(*arguments)
    except ValueError as error:
        return str(error)
    raise AssertionError(f"{arguments} gave {outcome}")


def run_test_tier(*arguments, cwd):
    with tempfile.TemporaryDirectory() as logs:
        return subprocess.run([ROOT / "test/run", "test", *arguments], cwd=ROOT / cwd, env=dict(os.environ, DOHLE_NO_INSTALL="1", DOHLE_TEST_LOGS=logs),
                              capture_output=True, text=True, check=False)


def test_sources_table_is_complete():
    problems = list(sources.Table((ROOT / "test/SOURCES").read_text()).problems(project_files()))
    assert not problems, "\n".join(f"test/SOURCES: {problem}" for problem in problems)


def test_sources_table_mistakes_are_reported():
    files = ["src/a/a.c", "packaging/java/src/A.java", "packaging/a.service", "docs/a.png"]
    table = ("src node/system\nsrc/a src/base/sort_test  # A comment.\n  interop: node/groups soak: sim\n"
             "packaging project/package\npackaging/java interop: project/lifetime\npackaging/*.service project/package\n")
    assert not list(sources.Table(table).problems(files))
    for new_file, folder in (("src/a/b/b.h", "src/a/b"), ("web/a.js", "web"), ("packaging/go/a.go", "packaging/go")):
        [problem] = sources.Table(table).problems([*files, new_file])
        assert problem.startswith(f"{folder} has no row"), problem
    for old, new, expected in (("src node", "src/gone node/system\nsrc node", "src/gone does not exist"),
                               ("*.service", "*.socket", "packaging/*.socket does not exist"),
                               ("node/system", "node/sys", "src names node/sys, which is no test suite"),
                               ("sort_test", "gone_test", "src/a names src/base/gone_test, which is no test suite"),
                               ("node/groups", "node/system", "src/a names node/system, which is no interop suite"),
                               ("interop: project/lifetime", "", "packaging/java names no suite")):
        [problem] = sources.Table(table.replace(old, new)).problems(files)
        assert problem.startswith(expected), problem
    assert "src has more than one row" in refusal(sources.Table, table + "src node/produce")


def test_sources_are_found_however_their_path_is_written():
    for argument, caller in (("src/registry/access.c", "."), ("src/registry", "."), ("src/registry/", "."), ("./src/registry/README.md", "."),
                             (f"{ROOT}/src/registry/access.c", "/"), (".", "src/registry"), ("../registry", "src/base"),
                             ("src/registry", "docs"), ("server.c", "src/registry")):  # The last one is also a part of node/server.
        assert set(selected(argument, caller)) == REGISTRY, (argument, caller)


def test_sources_select_unit_tests_and_their_nearest_row():
    assert selected("src/base/view.h") == selected("src/base") and "src/base/map_test" in selected("src/base")
    assert "src/log/healing/gaps_test" in selected("src/log").keys() - selected("src/log/sweep.c").keys()
    assert "src/net/request_test" in selected("src/net/request/request.c")
    assert "test/node/limits/run-test" in selected("schema/configs.json").keys() - selected("schema/files.json").keys()
    assert selected("web/console/vendor") == selected("web/console") != selected("web")
    assert selected("sort_test.c", "src/base") == {"src/base/sort_test": []}
    assert selected(f"{ROOT}/src/base/sort_test.c:a:b") == {"src/base/sort_test": ["a:b"]}
    for argument in ("test/cli/habits/test_configs.py", "./test/cli/habits/run-test", f"{ROOT}/test/cli/habits"):
        assert selected(argument) == {"test/cli/habits/run-test": []}, argument


def test_sources_do_not_hide_the_names_of_suites():
    """Some words are both a path and a part of suites' names."""
    for argument, caller in (("src/log", "."), ("src/core/group", "."), ("src/base/sort.c", "."), ("sim", "."), ("schema", "."),
                             ("bench", "."), ("cli", "src"), ("tidy", "tools"), ("test/node/share", ".")):
        assert selected(argument, caller).keys() >= selection.select("test", selection.suites_of("test"), [argument]).keys(), argument
    for tier, argument in (("interop", "packaging"), ("soak", "packaging"), ("soak", "sim"), ("test", "src/base/sort.c:a"),
                           ("test", "base/sort_test:a"), ("test", "node/registry")):
        assert selected(argument, tier=tier) == selection.select(tier, selection.suites_of(tier), [argument]), argument


def test_sources_name_their_interop_and_soak_suites():
    message = refusal(selected, "packaging/helm/dohle")
    assert "./dev soak project/helm" in message, message
    assert "./dev interop project/lifetime" in refusal(selected, "packaging/go")
    assert selected("packaging/helm/dohle", tier="soak") == {"test/project/helm/run-soak": []}
    both = sources.Expansion("test", ["packaging/helm", "src/core/transaction"], ROOT)
    assert "test/node/transactions/run-test" in both.names
    assert {"packaging/helm is tested by: ./dev soak project/helm",
            "src/core/transaction is also tested by: ./dev soak test/sim/run-soak"} <= set(both.other_commands), both.other_commands


def test_sources_that_select_nothing_are_refused():
    for argument, expected in (("src/registry/acess.c", "does not exist; nearest: access.c"), ("LICENSE", "has no row for LICENSE"),
                               ("src/registry:a", "needs one suite"), (os.devnull, "no test suite has")):
        assert expected in refusal(selected, argument), argument


def test_sources_of_a_whole_change_are_selected():
    change = sources.Expansion("test", ["LICENSE", "README.md", "Makefile", "dev", "include/dohle-wire.h", "test/lib/nodes.py", "src/broker"], ROOT)
    assert {f"test/project/{name}/run-test" for name in ("readme", "build", "library", "helpers")} <= set(change.names), change.names
    assert "no row for LICENSE" in change.notes[0] and "in src/broker have suites of their own" in change.notes[-1], change.notes


def test_sources_on_the_command_line():
    done = run_test_tier("--list", "access.c", cwd="src/registry")
    *suites, interop = done.stdout.splitlines()
    assert done.returncode == 0 and set(suites) == REGISTRY and interop.endswith("./dev interop ecosystem/serializers"), done
    done = run_test_tier("source_paths.py:test_counting", cwd="test/project/runner")
    assert done.stdout.startswith("test/project/runner/source_paths.py selects: project/runner\n"), done
    assert done.returncode == 0 and done.stdout.endswith("\n2 passed, 0 failed, 0 skipped\n"), done


def test_sources_are_relative_to_the_caller_of_dev():
    listed = subprocess.check_output(["../../dev", "test", "--list", "access.c"], cwd=ROOT / "src/registry", text=True,
                                     env=dict(os.environ, DOHLE_NO_INSTALL="1"))
    assert REGISTRY <= set(listed.splitlines()), listed
