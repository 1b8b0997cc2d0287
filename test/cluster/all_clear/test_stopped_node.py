"""The checks of a stopped node pass if nothing is left to repair."""
from dohle import Node, check_dohle, until
from topic_client import create


def test_the_reserve_files_of_a_crashed_node_are_no_partitions(tmp_path):
    with Node({"dohle.shards": 2}, dirs=2) as node:
        create(node, "t", 4)
        until(lambda: all((path / ".dohle-ballast-1").exists() for path in node.dirs))
        node.kill()
        config = tmp_path / "server.properties"
        config.write_text("".join(f"{name}={value}\n" for name, value in node.settings.items()))
        assert check_dohle("repair", "--node-config", config).stdout == "nothing needs a repair\n"
