"""What the queue of .ci/run holds, in which order, and which commit it compares with."""
import subprocess
import sys

import pytest
from dohle import ROOT

sys.path.insert(0, str(ROOT / "test"))
import ci
import scheduler
import selection

SITE = "test/project/site/run-interop"


@pytest.fixture(autouse=True)
def repository(tmp_path, monkeypatch):
    """The history is that of a new repository with one commit. The suites are the project's."""
    (tmp_path / "clone").mkdir()
    monkeypatch.chdir(ROOT)
    monkeypatch.setattr(ci, "ROOT", tmp_path / "clone")
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.delenv("DOHLE_CI_BASE", raising=False)
    subprocess.run(["git", "init", "-q"], cwd=ci.ROOT, check=True)
    commit("docs/old.png")


def write(*paths):
    for path in paths:
        (ci.ROOT / path).parent.mkdir(parents=True, exist_ok=True)
        (ci.ROOT / path).write_text("text")


def commit(*paths):
    write(*paths)
    subprocess.run("git add -A && git -c user.name=test -c user.email=test@example.com commit -qm test", shell=True, cwd=ci.ROOT, check=True)
    return ci.git("rev-parse", "HEAD").strip()


def names(jobs):
    return [job.name for job in jobs]


def test_without_a_base_every_suite_runs_once():
    queue = names(ci.Plan([]).jobs)
    assert len(queue) == len(set(queue))
    assert {*selection.suites_of("test"), *selection.suites_of("interop"), "test/project/releases/run-soak",
            "one-shard/test/node/produce/run-test", "posix/test/project/lifetime/run-interop"} <= set(queue)


def test_no_job_waits_for_itself():
    waiting = ci.Plan([]).jobs
    while job := scheduler.next_job(waiting, [], 2):
        waiting.remove(job)
    assert not waiting


def test_only_ci_and_all_have_the_sanitizers():
    def program(jobs):
        [job] = [job for job in jobs if job.name == "src/base/sort_test"]
        return job.command[-2]
    assert program(ci.Plan(["test"]).jobs) == program(selection.find_jobs("test", ["sort_test"], True)) == "build/san/src/base/unit-tests"
    assert program(selection.find_jobs("test", [])) == program(selection.find_jobs("test", ["sort_test"])) == "build/src/base/unit-tests"
    assert not [name for name in names(selection.find_jobs("test", [])) if "/san" in name]


def test_changed_suites_start_first():
    ci.Plan([]).record_pass()
    commit("test/cli/dump/new.py", "src/base/sort_test.c", "src/base/sort.c")
    order = names(scheduler.longest_first(ci.Plan([]).jobs))
    expected = {"build/release", "prepare/san", "build/san-unit-tests", "src/base/sort_test", "test/cli/dump/run-test", "test/cli/dump/run-interop"}
    assert set(order[:len(expected)]) == expected


def test_the_suites_of_a_folder_run_in_turn():
    jobs = {job.name: job for job in ci.Plan([]).jobs}
    assert "one-shard/test/node/registry/run-test" in jobs["posix/test/node/registry/run-test"].after
    assert "test/project/package/run-test" in jobs["test/project/package/run-interop"].after


@pytest.mark.parametrize(("path", "expected"), [
    ("src/base/sort.c", set()),
    ("docs/new.png", {SITE}),
    ("test/project/site/run-interop", {SITE}),
    ("sim/new.c", {"test/sim/clang/run-interop"}),
    ("packaging/new", {"test/project/packaging/run-interop", "test/project/package/run-interop", "test/project/publish/run-interop"}),
])
@pytest.mark.parametrize("change", [write, commit])
def test_a_suite_with_inputs_runs_if_one_has_changed(change, path, expected):
    ci.Plan([]).record_pass()
    change(path)
    plan = ci.Plan([])
    assert set(selection.INPUTS) & set(names(plan.jobs)) == expected
    assert {name for name in selection.INPUTS if name in plan.summary()} == set(selection.INPUTS) - expected


def test_moving_an_input_away_is_a_change():
    ci.Plan([]).record_pass()
    (ci.ROOT / "docs/old.png").rename(ci.ROOT / "old.png")
    commit()
    assert SITE in names(ci.Plan([]).jobs)


def test_suites_with_inputs_are_soaks_and_their_inputs_exist():
    assert set(selection.INPUTS) <= set(names(selection.find_jobs("soak", []))) & set(selection.suites_of("interop"))
    assert not [path for paths in selection.INPUTS.values() for path in paths if not (ROOT / path).exists()]


def test_only_a_whole_run_of_an_unmodified_commit_becomes_the_base(monkeypatch):
    ci.Plan(["test", "interop"]).record_pass()
    plan = ci.Plan([])
    write("new")
    plan.record_pass()
    ci.Plan([]).record_pass()
    head = commit()
    plan.record_pass()
    with monkeypatch.context() as patch:
        patch.setenv("DOHLE_CI_BASE", head)
        ci.Plan([]).record_pass()
    assert ci.find_base() is None
    ci.Plan([]).record_pass()
    assert ci.find_base() == head


def test_the_base_is_the_given_commit_else_the_last_pass_else_the_release(monkeypatch):
    release, passed = commit("a"), commit("b")
    monkeypatch.setattr(ci, "NEWEST_RELEASE", release)
    ci.Plan([]).record_pass()
    given = commit("c")
    assert ci.find_base() == passed
    ci.pass_record().write_text("0" * 40)
    assert ci.find_base() == release
    monkeypatch.setenv("DOHLE_CI_BASE", given)
    assert ci.find_base() == given


@pytest.mark.parametrize(("arguments", "base", "message"), [(["quick"], "", "choose from: test"), ([], "unknown", "no commit of this clone")])
def test_mistakes_are_refused(arguments, base, message, monkeypatch):
    monkeypatch.setenv("DOHLE_CI_BASE", base)
    done = subprocess.run([ROOT / "test/run", "ci", *arguments], capture_output=True, text=True, check=False)
    assert done.returncode == 2 and message in done.stderr
