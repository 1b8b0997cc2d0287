"""Dohle on the small directories that old Kafka releases have written."""
import tarfile
from pathlib import Path

import pytest
import swap
from old_cluster import OLD_FORMAT_TOPICS, VERSIONS, WITH_ZOOKEEPER

STEP = 5


@pytest.fixture
def written(version: str, tmp_path: Path) -> Path:
    with tarfile.open(Path(__file__).parent / f"fixtures/{version}.tar.gz") as archive:
        archive.extractall(tmp_path)
    return tmp_path


@pytest.mark.parametrize("version", [WITH_ZOOKEEPER])
def test_the_fixture_has_every_old_format_and_codec(written: Path) -> None:
    found = {(stored.data[16], stored.data[17] & swap.CODEC_MASK) for topic in OLD_FORMAT_TOPICS for stored in swap.log_of(written / "node-2", topic)}
    assert found >= {(magic, codec) for magic in (0, 1) for codec in range(4)}


@pytest.mark.parametrize("version", VERSIONS)
def test_replicas(version: str, written: Path) -> None:
    swap.check_replicas(version, written)


@pytest.mark.parametrize("version", [WITH_ZOOKEEPER, "3.9.0"])
def test_copies(version: str, written: Path) -> None:
    swap.check_copies(version, written, STEP)


@pytest.mark.parametrize("version", [WITH_ZOOKEEPER, "3.9.0"])
def test_cleanup(version: str, written: Path) -> None:
    swap.check_cleanup(version, written, STEP)
