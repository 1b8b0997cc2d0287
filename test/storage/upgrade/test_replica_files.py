"""The files that Dohle adds to a partition's directory still have their effect."""
import pytest
import state
from config_client import TOPIC, alter
from dohle import find_files, until
from fixture_files import cluster_of, extract, is_since, named
from node_http import metric_sum
from replica_fixtures import SEGMENTS, SETTINGS, problems_of, records_of, tiered_settings


@pytest.mark.parametrize("name", named("tiered"))
def test_verified_copies_are_not_downloaded_again(name, tmp_path):
    served = extract(name, tmp_path)
    assert (tmp_path / "node/t-0/dohle-verified-offset").read_text().startswith(f"{SEGMENTS - 1} ")
    with cluster_of(tmp_path / "node", settings=tiered_settings(tmp_path / "store")) as cluster:
        node = cluster.start()[1]
        alter(cluster, TOPIC, "t", {"local.retention.bytes": 1})
        until(lambda: len(find_files(node.directory, "t-0/*.log")) == 1, "local retention")
        assert metric_sum(node, "remote_fetch_bytes_total") == 0
        assert records_of(cluster, "t") == served["records"]
        assert metric_sum(node, "remote_fetch_bytes_total") > 0


@pytest.mark.parametrize("name", named("headless"))
def test_missing_segments_come_back_from_another_replica(name, tmp_path):
    served, folder = extract(name, tmp_path), tmp_path / "node-1/t-0"
    assert (folder / "dohle-missing-segments").read_text() == "0 1\n"
    assert (folder / "dohle-missing-segments.copy").exists() == is_since(name, "0.4.0")
    with cluster_of(tmp_path / "node-1", tmp_path / "node-2", settings=SETTINGS) as cluster:
        cluster.start()
        until(lambda: find_files(cluster[1].directory, f"t-0/{0:020}.log"), "the oldest segment")
        cluster.wait_in_sync()
        until(lambda: records_of(cluster, "t") == served["records"], "all records")


@pytest.mark.logs_errors("has no intact copy of offsets 2 to 2")
@pytest.mark.parametrize("name", named("damaged"))
def test_damaged_ranges_are_remembered(name, tmp_path):
    served, has_evidence = extract(name, tmp_path), is_since(name, "0.5.0")
    stored = {topic: (tmp_path / f"node/{topic}-0/dohle-partition-state").read_text() for topic in served}
    assert "\ncorrupt 2 3\n" in stored["corrupt"]
    assert "\nhole 2 3\n" in stored["holed"]
    assert all((f"\n{word} " in stored["holed"]) == has_evidence for word in ("held", "topic-id", "crc32c"))
    with cluster_of(tmp_path / "node", settings=SETTINGS) as cluster:
        cluster.start()
        # Without evidence of a loss, compaction may have left the gap.
        expected = {"corrupt": {"records-lost"}, "holed": {"records-lost" if has_evidence else "offsets-missing"}}
        until(lambda: {topic: problems_of(cluster, topic) for topic in served} == expected, "the findings")
        for topic, records in served.items():
            if "records-lost" in expected[topic]:
                state.dohle_at(cluster, "repair", topic, 0, "--accept-loss")
            assert records_of(cluster, topic) == records
