"""The pytest plugin that run-pytest loads: it selects, limits and reports cases as Suite does."""
from collections import Counter
from collections.abc import Generator

import assertions
import failures
import pytest
from dohle import ROOT, is_selected

outcomes: dict[str, str] = {}  # By node id. A failed teardown overrides a pass.


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "logs_errors(*patterns): regular expressions for the error lines that nodes may log")
    config.addinivalue_line("filterwarnings", "error::pytest.PytestUnhandledThreadExceptionWarning")


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    items[:] = [item for item in items if is_selected(item.name)]
    assertions.instrument(ROOT / "test")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    failures.expected_errors = [pattern for mark in item.iter_markers("logs_errors") for pattern in mark.args]
    with failures.case(item.name):
        return (yield)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item, call: pytest.CallInfo[None]) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if call.excinfo and (report.skipped or call.excinfo.errisinstance(failures.Skip)):
        report.outcome, report.longrepr = "skipped", (str(item.path), 0, str(call.excinfo.value))
        print(f"SKIP {item.name}: {call.excinfo.value}", flush=True)
    elif report.failed:
        error = call.excinfo.value if call.excinfo else AssertionError(report.longrepr)
        own_frames = call.excinfo.traceback.cut(path=item.path) if call.excinfo else []
        while own_frames and error.__traceback__ and error.__traceback__.tb_frame is not own_frames[0].frame.raw:
            error.__traceback__ = error.__traceback__.tb_next
        failures.report(item.name, error)
    elif call.when == "call":
        print(f"ok   {item.name}  {call.duration:.1f} s", flush=True)
    else:
        return report
    outcomes[item.nodeid] = report.outcome
    return report


def pytest_report_teststatus() -> tuple[str, str, str]:
    """Turns off pytest's own line for each case."""
    return "", "", ""


def pytest_collectreport(report: pytest.CollectReport) -> None:
    if not report.passed:
        outcomes[report.nodeid] = report.outcome
        print(f"{'FAIL' if report.failed else 'SKIP'} {report.nodeid}: {report.longreprtext}", flush=True)


def pytest_unconfigure() -> None:
    count = Counter(outcomes.values())
    print(f"{count['passed']} passed, {count['failed']} failed, {count['skipped']} skipped", flush=True)
