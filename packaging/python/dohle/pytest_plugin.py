"""The fixture `dohle`, its marker, and the server's log in the report of a failed test."""
import sys
import threading
from collections.abc import Generator, Iterator
from typing import Any

import pytest

from .server import Dohle, running


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line(
        "markers", "dohle(nodes=, ports=, node_ids=, topics=, declare=, settings=, secure=, registry=, arguments=): options of the dohle fixture")


@pytest.fixture
def dohle(request: pytest.FixtureRequest) -> Iterator[Dohle]:
    """A Kafka server for this test alone, at `dohle.bootstrap`. Configure it with `@pytest.mark.dohle(...)`."""
    options: dict[str, Any] = {}
    for marker in request.node.iter_markers("dohle"):  # The closest comes first, and wins.
        if marker.args:
            pytest.fail("pytest.mark.dohle takes only keyword arguments, such as nodes=3", pytrace=False)
        options = {**marker.kwargs, **options}
    with Dohle(**options) as server:
        yield server


def _logs(item: pytest.Item) -> list[tuple[str, str]]:
    """The title and the log of the test's fixtures, and of the other servers that are running."""
    names = {value: name for name, value in (getattr(item, "funcargs", None) or {}).items() if isinstance(value, Dohle)}
    for server in running.copy():
        names.setdefault(server, server.bootstrap)
    return [(f"Dohle log ({name})", server.log() or "The server has logged nothing.") for server, name in names.items()]


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Any]:
    report = (yield).get_result()
    if report.failed:
        report.sections.extend(_logs(item))


_alarms: dict[pytest.Item, threading.Timer] = {}


def _print_logs(item: pytest.Item) -> None:
    for title, log in _logs(item):
        print(f"The test is about to time out. {title}:\n{log}", file=sys.stderr, flush=True)


@pytest.hookimpl(optionalhook=True, tryfirst=True)
def pytest_timeout_set_timer(item: pytest.Item, settings: Any) -> None:
    """The thread method of pytest-timeout ends the process without a report. It prints only what the test has written."""
    if settings.method == "thread":
        alarm = _alarms[item] = threading.Timer(max(settings.timeout * 0.9, settings.timeout - 1), _print_logs, [item])
        alarm.daemon = True
        alarm.start()


@pytest.hookimpl(optionalhook=True, tryfirst=True)
def pytest_timeout_cancel_timer(item: pytest.Item) -> None:
    if alarm := _alarms.pop(item, None):
        alarm.cancel()
