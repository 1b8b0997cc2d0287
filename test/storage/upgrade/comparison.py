"""Compares a restored or mirrored cluster with what its source served."""
import state
from copy_fixtures import UNCOPIED


def assert_is_copy(cluster, source, replaced=()):
    """`replaced` are the names of the configs that the copy has chosen."""
    seen, expected = state.observe(cluster), {name: topic for name, topic in source["topics"].items() if name != UNCOPIED}
    assert seen["topics"].keys() == expected.keys()
    for name, topic in expected.items():
        # A copy ends an open transaction with a marker of its own.
        for key in ("start", "records", "sha256", *(("end", "by_time") if name != "open" else ())):
            assert seen["topics"][name][key] == topic[key], (name, key)
        assert {each for each in topic["configs"].items() if each[0] not in replaced} <= seen["topics"][name]["configs"].items(), name
    for key in ("offsets", "acls", "quotas"):
        state.compare(seen[key], source[key], key)
