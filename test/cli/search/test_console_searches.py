from console_searches import check_console
from dohle import SEED, Node
from drawing import SETTINGS, register
from schema_registry import Registry


def test_the_console_finds_what_a_plain_filter_finds():
    with Registry() as registry, Node({**SETTINGS, "dohle.console.schema.registry.url": registry.url}, http=True) as node:
        register(registry.add)
        counts = check_console(node, node.http, 16, 400, SEED)
    print(dict(counts))
    assert all(counts[kind] > 0 for kind in ("some match", "several slices")), counts
