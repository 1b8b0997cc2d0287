"""What the queue of .ci/run holds, in which order, and which commit it compares with."""
import subprocess
import sys

import pytest
from dohle import ROOT

sys.path.insert(0, str(ROOT / "test"))
import ci
import scheduler
import selection
import sources

SITE = "test/project/site/run-interop"
# `./dev soak outside` runs all of the same tests.
OUTSIDE = {f"test/ecosystem/{name}/run-interop" for name in ("apache", "librdkafka", "suites")}


@pytest.fixture(autouse=True)
def repository(tmp_path, monkeypatch):
    """The history is that of a new repository with one commit. The suites are the project's."""
    (tmp_path / "clone").mkdir()
    monkeypatch.chdir(ROOT)
    monkeypatch.setattr(ci, "ROOT", tmp_path / "clone")
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.delenv("DOHLE_CI_BASE", raising=False)
    subprocess.run(["git", "init", "-qb", "main"], cwd=ci.ROOT, check=True)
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


def record_pass(plan, but=()):
    plan.record({job.name for job in plan.jobs} - set(but))


def added_by(*paths, change=commit):
    """The suites that the change adds to the fixed part."""
    fixed = ci.Plan()
    record_pass(fixed)
    change(*paths)
    return set(names(ci.Plan().jobs)) - set(names(fixed.jobs))


def test_without_a_base_the_fixed_part_runs():
    plan = ci.Plan()
    queue = set(names(plan.jobs))
    assert set(names(selection.find_jobs("test", []))) - queue == {"build/unit-tests"}
    assert {"test/node/buggy_client/run-test", "test/node/races/run-interop", "test/ecosystem/clients/run-interop",
            "test/cluster/faults/run-interop", "test/sim/run-test", "test/storage/upgrade/run-test"} <= queue
    assert not {SITE, ci.UPGRADES, "src/log/log_crash_test", "one-shard/test/node/quotas/run-test", "posix/test/cli/input/run-test"} & queue
    assert "no base commit" in plan.summary()


def test_with_all_every_suite_runs_once():
    plan = ci.Plan(everything=True)
    queue = names(plan.jobs)
    assert len(queue) == len(set(queue)) and plan.summary() == "No suite was left out."
    assert {*selection.suites_of("test"), *selection.suites_of("interop"), ci.UPGRADES,
            "one-shard/test/node/produce/run-test", "posix/test/project/lifetime/run-interop"} <= set(queue)


def test_every_slow_suite_has_a_row():
    table = sources.Table((ROOT / "test/SOURCES").read_text())
    named = {suite for row in table.rows.values() for suites in row.values() for suite in suites}
    unreachable = {ci.suite_of(job) for job in ci.all_suites()} - set(names(ci.Plan().jobs)) - named - OUTSIDE
    assert not unreachable, f"test/SOURCES: add these to the rows of the code that they test: {sorted(unreachable)}"


def test_no_job_waits_for_itself():
    waiting = ci.Plan(everything=True).jobs
    while job := scheduler.next_job(waiting, [], 2):
        waiting.remove(job)
    assert not waiting


def test_only_ci_and_all_have_the_sanitizers():
    def program(jobs):
        [job] = [job for job in jobs if job.name == "src/base/sort_test"]
        return job.command[-2]
    assert program(ci.Plan().jobs) == program(selection.find_jobs("test", ["sort_test"], True)) == "build/san/src/base/unit-tests"
    assert program(selection.find_jobs("test", [])) == program(selection.find_jobs("test", ["sort_test"])) == "build/src/base/unit-tests"
    assert not [name for name in names(selection.find_jobs("test", [])) if "/san" in name]


def test_selected_suites_start_first():
    added_by("test/cli/dump/new.py", "src/base/sort_test.c")
    order = names(scheduler.longest_first(ci.Plan().jobs))
    expected = {"build/release", "prepare/san", "build/san-unit-tests", "src/base/sort_test", "test/cli/dump/run-test", "test/cli/dump/run-interop"}
    assert set(order[:len(expected)]) == expected


def test_the_suites_of_a_folder_run_in_turn():
    jobs = {job.name: job for job in ci.Plan(everything=True).jobs}
    assert "one-shard/test/node/registry/run-test" in jobs["posix/test/node/registry/run-test"].after
    assert "test/project/package/run-test" in jobs["test/project/package/run-interop"].after


@pytest.mark.parametrize("path", ["LICENSE", "src/copy/mirror/README.md", "src/log/log_test.c"])
def test_a_change_that_no_slow_suite_covers_adds_none(path):
    assert not added_by(path)


@pytest.mark.parametrize(("path", "added", "not_added"), [
    ("src/log/partition/new.c", "src/log/log_crash_test", "test/node/groups/run-test"),
    ("src/log/partition/loss/new.c", "test/storage/log/run-test", ci.UPGRADES),
    ("src/log/format/new.c", ci.UPGRADES, "test/cli/mirror/run-test"),
    ("src/core/classic_group/new.c", "test/node/groups/run-interop", "src/log/log_crash_test"),
    ("src/core/quota/new.c", "one-shard/test/node/quotas/run-test", "one-shard/test/node/registry/run-test"),
    ("src/copy/mirror/standby/new.c", "test/cli/mirror_sequences/run-test", "test/cluster/console/run-interop"),
    ("src/sys/platform/new.c", "posix/test/cli/input/run-test", SITE),
    ("web/console/new.js", "test/cluster/console/run-interop", "posix/test/cluster/console/run-test"),
    ("docs/new.png", SITE, "test/project/packaging/run-interop"),
    ("packaging/go/new.go", "test/project/packaging/run-interop", SITE),
    (".clang-tidy", "test/project/lint/run-test", SITE),
    ("test/project/site/run-interop", SITE, "test/project/lint/run-test"),
    ("test/lib/s3_mock.py", "test/storage/object_store/run-test", "test/project/lint/run-test"),
    ("test/ecosystem/clients/clients.py", "test/node/telemetry/run-interop", SITE),
])
def test_a_change_adds_the_suites_that_cover_it(path, added, not_added):
    suites = added_by(path)
    assert added in suites and not_added not in suites


def test_an_untracked_file_is_a_change():
    assert SITE in added_by("docs/new.png", change=write)


def test_moving_a_file_away_is_a_change():
    record_pass(ci.Plan())
    (ci.ROOT / "docs/old.png").rename(ci.ROOT / "old.png")
    commit()
    assert SITE in names(ci.Plan().jobs)


def test_new_code_is_linted_with_and_without_a_base(monkeypatch):
    def command():
        [job] = [job for job in ci.Plan().jobs if job.name == "test/project/tidy/run-test"]
        return job.command
    release, passed = commit("a"), commit("b")
    monkeypatch.setattr(ci, "RELEASE", release)
    assert f"DOHLE_LINT_BASE={release}" in command()
    record_pass(ci.Plan())
    assert f"DOHLE_LINT_BASE={passed}" in command()
    record_pass(ci.Plan(), but=["test/project/tidy/run-test"])
    assert f"DOHLE_LINT_BASE={release}" in command()


def test_a_suite_is_repeated_until_it_has_passed():
    fixed = set(names(ci.Plan().jobs))
    record_pass(ci.Plan(everything=True), but=[SITE])
    for path in "ab":
        commit(path)
        assert {name for name in set(names(ci.Plan().jobs)) - fixed if name.startswith("test/")} == {SITE}
        record_pass(ci.Plan(), but=[SITE])
    record_pass(ci.Plan())
    assert set(names(ci.Plan().jobs)) == fixed


def test_only_a_run_of_an_unmodified_commit_becomes_the_base(monkeypatch):
    plan = ci.Plan()
    write("new")
    record_pass(plan)
    record_pass(ci.Plan())
    head = commit()
    record_pass(plan)
    with monkeypatch.context() as patch:
        patch.setenv("DOHLE_CI_BASE", head)
        record_pass(ci.Plan())
    assert ci.find_base() is None
    record_pass(ci.Plan())
    assert ci.find_base() == head


def test_the_base_is_the_given_commit_else_the_fork_from_main_else_the_last_pass(monkeypatch):
    passed = commit("a")
    record_pass(ci.Plan())
    fork = commit("b")
    assert ci.find_base() == passed
    ci.pass_record().write_text("0" * 40)
    assert ci.find_base() is None
    ci.git("checkout", "-qb", "topic")
    given = commit("c")
    assert ci.find_base() == fork
    monkeypatch.setenv("DOHLE_CI_BASE", given)
    assert ci.find_base() == given


@pytest.mark.parametrize(("arguments", "base", "message"), [(["posix"], "", "run ./dev test"), ([], "unknown", "no commit of this clone")])
def test_mistakes_are_refused(arguments, base, message, monkeypatch):
    monkeypatch.setenv("DOHLE_CI_BASE", base)
    done = subprocess.run([ROOT / "test/run", "ci", *arguments], capture_output=True, text=True, check=False)
    assert done.returncode == 2 and message in done.stderr
