from dohle import SEED, Node
from drawing import SETTINGS
from searches import check_searches


def test_the_command_finds_what_a_plain_filter_finds():
    with Node(SETTINGS) as node:
        counts = check_searches(node, 16, 300, SEED)
    print(dict(counts))
    assert all(counts[kind] > 0 for kind in ("some match", "grep", "field")), counts
