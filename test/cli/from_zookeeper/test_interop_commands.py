"""The everyday commands work with the oldest supported release."""
from everyday import check_commands


def test_commands(tmp_path):
    check_commands("2.0.1", tmp_path)
