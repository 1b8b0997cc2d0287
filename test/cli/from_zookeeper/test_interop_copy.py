"""The oldest and the last release that has ZooKeeper."""
import pytest
from old_copies import *  # noqa: F403


@pytest.fixture(scope="module", params=["2.0.1", "3.9.1"])
def version(request):
    return request.param
