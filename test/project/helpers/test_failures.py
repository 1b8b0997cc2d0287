"""A failing case, under Suite and under pytest: the report, the time limit and the kept files."""
import re
import sys
import textwrap
from pathlib import Path

import manual
import pytest
from dohle import ROOT

sys.path.insert(0, str(ROOT / "test"))
import scheduler

HEADER = f"""#!{sys.executable}
import pathlib, signal, sys, time
sys.path.insert(0, {str(ROOT / "test/lib")!r})
import assertions
from dohle import Node, Skip, Suite, until
from nodes import Cluster, wait_for
"""
INSTRUMENT = "assertions.instrument(pathlib.Path(__file__).resolve().parent)"  # The runners do that only below test/.
SUITE = f"""{INSTRUMENT}
suite = Suite()
suite.run(*(test for name, test in list(globals().items()) if name.startswith("test_")))
suite.end()
"""
both_kinds = pytest.mark.parametrize("kind", ["Suite", "pytest"])


@pytest.fixture
def run(tmp_path):
    def run_cases(kind, cases, *variables):
        script = tmp_path / "run-test"
        if kind == "pytest":
            (tmp_path / "test_cases.py").write_text(HEADER + textwrap.dedent(cases) + "\n" + INSTRUMENT)
            script.symlink_to(ROOT / "test/lib/run-pytest")
            command = [str(script)]
        else:
            script.write_text(HEADER + textwrap.dedent(cases) + SUITE)
            command = [sys.executable, str(script)]
        (result,) = scheduler.run([scheduler.Job("suite", ["env", "DOHLE_CASE=", *variables, *command])], 2, tmp_path / "logs", 600)
        return result, result.log.read_text()
    return run_cases


@both_kinds
def test_cases_are_selected_and_counted(run, kind):
    result, output = run(kind, """
        def test_a_pass(): pass
        def test_a_skip(): raise Skip("needs a moon")
        def test_a_failure(): assert sum(range(100)) == 7 * 11
        def test_other(): assert False
        """, "DOHLE_CASE=test_a_*")
    assert result.code == 1 and output.endswith("\n1 passed, 1 failed, 1 skipped\n"), output
    for line in ("CASE test_other", "ok   test_a_pass ", "SKIP test_a_skip: needs a moon", "FAIL test_a_failure: ", ".* 4950", "load average"):
        assert re.search(f"^{line}", output, re.MULTILINE), output


@both_kinds
def test_operands_are_shown_and_evaluated_once(run, kind):
    _, output = run(kind, """
        def test_once():
            queue = [1, 2, 3]
            assert queue.pop() == 3 or queue.pop()
            assert (last := queue.pop()) == 2 and queue == [1] and last == 2
        def test_all(): assert all(n * n < 50 for n in range(20)), "a message"
        def test_long(): assert list(range(999)) == [*range(500), -7, *range(501, 999)]
        def test_until(): until(lambda: "ab" * 2 == "c", seconds=0)
        def test_wait_for(): wait_for("five", lambda: 2 + 2 == 5, 1)
        """)
    assert output.endswith("\n1 passed, 4 failed, 0 skipped\n"), output
    for text in ("499, 500, 501", "499, -7, 501", "AssertionError: a message", " n * n = 64\n", " 'ab' * 2 = 'abab'\n", " 2 + 2 = 4\n"):
        assert text in output


@both_kinds
def test_a_hanging_case_fails_and_the_next_one_runs(run, kind):
    _, output = run(kind, """
        def test_hangs():
            while True:
                try: time.sleep(600)
                except Exception: pass
        def test_next(): pass
        """, "DOHLE_CASE_SECONDS=3")
    assert "FAIL test_hangs: CaseTimeout" in output and "time.sleep(600)" in output
    assert output.endswith("\n1 passed, 1 failed, 0 skipped\n")


@both_kinds
def test_logs_and_files_of_each_failed_case_are_kept(run, kind):
    result, output = run(kind, """
        def test_node():
            with Node(): assert False
        def test_cluster():
            with Cluster(combined=["dohle"]) as cluster: assert not cluster.start()
        def test_passes():
            with Node() as node: print("directory", node.directory)
        """)
    folders = [Path(name) for name in re.findall(r"kept in (.*)", output)]
    assert len(folders) == 2 and set(folders) == set(result.kept.iterdir()), output
    assert [folder.name.partition("-")[0] for folder in folders] == ["test_node", "test_cluster"]
    assert "--- node 1 (dohle, running)" in output.partition("FAIL test_cluster")[2]
    for folder in folders:
        assert len(list(folder.rglob("meta.properties"))) == 1
        assert any(b" info " in log.read_bytes() for log in folder.rglob("*-*.log"))
    assert not Path(re.search(r"^directory (.*)", output, re.MULTILINE)[1]).parent.exists()


def test_pytest_fails_on_error_lines_teardowns_and_threads(run):
    _, output = run("pytest", """
        import pytest, threading
        def test_unexpected():
            with Node() as node:
                node.stop()
                open(node.log.name, "a").write("2027-01-01 00:00:00.000 error log: no moon\\n")
        @pytest.mark.logs_errors("no m..n")
        def test_expected(): test_unexpected()
        @pytest.fixture
        def broken():
            yield
            assert False
        def test_teardown(broken): pass
        def test_thread():
            (thread := threading.Thread(target=lambda: 1 / 0)).start()
            thread.join()
        """)
    assert re.findall(r"^FAIL (\w+)", output, re.MULTILINE) == ["test_unexpected", "test_teardown", "test_thread"]
    assert output.endswith("\n1 passed, 3 failed, 0 skipped\n")


def test_pytest_fails_on_a_file_that_does_not_load(run):
    result, output = run("pytest", "import no_such_module")
    assert result.code != 0 and "no_such_module" in output and output.endswith("\n0 passed, 1 failed, 0 skipped\n")


def test_the_example_of_a_new_suite_passes(run):
    (example,) = manual.blocks("test/README.md", "python")
    assert run("pytest", example)[1].endswith("\n1 passed, 0 failed, 0 skipped\n")
