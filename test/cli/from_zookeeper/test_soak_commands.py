"""The everyday commands work with the later releases."""
import pytest
from everyday import check_commands


@pytest.mark.parametrize("version", ["2.4.1", "2.8.2", "3.9.1"])
def test_commands(version, tmp_path):
    check_commands(version, tmp_path)
