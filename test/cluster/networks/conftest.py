import contextlib

import pytest
from namespaces import NamedNamespaces


@pytest.fixture
def network(tmp_path):
    with contextlib.closing(NamedNamespaces(tmp_path)) as namespaces:
        yield namespaces
