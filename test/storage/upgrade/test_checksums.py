"""The server heals or skips some damage, so only a checksum shows that a fixture is still what its release wrote."""
from fixture_files import CHECKSUMS, FOLDER, checksum_line


def test_the_fixtures_are_unchanged():
    found = {checksum_line(path) for path in FOLDER.iterdir() if path != CHECKSUMS}
    assert found ^ set(CHECKSUMS.read_text().splitlines(keepends=True)) == set()
