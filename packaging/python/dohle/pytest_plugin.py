"""The fixture `dohle`, its marker, and the server's log in the report of a failed test."""
from __future__ import annotations

from collections.abc import Generator, Iterator
from typing import Any

import pytest

from .server import Dohle


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "dohle(nodes=, topics=, settings=, secure=, arguments=): options of the dohle fixture")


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


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Any, None]:
    report = (yield).get_result()
    if report.failed:
        for name, value in (getattr(item, "funcargs", None) or {}).items():
            if isinstance(value, Dohle):
                report.sections.append((f"Dohle log ({name})", value.log() or "The server has logged nothing."))
