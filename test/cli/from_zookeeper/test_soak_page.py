"""The page's steps lose and repeat nothing, on secured clusters under load."""
import pytest
from page import follow


@pytest.mark.parametrize(("version", "brokers"), [("2.8.2", 3), ("2.0.1", 1), ("3.9.1", 1)])
def test_applications_continue_with_only_the_address_changed(version, brokers, tmp_path):
    follow(version, tmp_path, brokers)
