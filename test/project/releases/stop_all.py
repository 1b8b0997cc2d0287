"""The steps of docs/upgrading.md that stop all nodes. The newest release stands in for an older one, whose data the fixtures have."""
from concurrent.futures import ThreadPoolExecutor

from dohle import DOHLE
from history import released_program
from nodes import Cluster, Member
from rollback import manual_commands
from upgrade import run, starting


def upgrade_of_all_nodes_at_once() -> None:
    with Cluster(combined=["dohle"] * 3) as cluster, ThreadPoolExecutor(3) as machines:
        with starting(released_program()):
            cluster.start().create_topic("birds")
        cluster.kcat("-P", "-t", "birds", data=b"jackdaw\n")
        for command in manual_commands("From a release before 0.7.0"):
            match command.split():
                case ["systemctl", "stop", "dohle"]:
                    assert list(machines.map(Member.stop, cluster.nodes)) == [0, 0, 0]
                case ["systemctl", "start", "dohle"]:
                    for node in cluster.nodes:
                        node.launch()
                case ["dohle", *arguments]:
                    run("env", f"DOHLE_BOOTSTRAP={cluster.bootstrap}", DOHLE, *arguments)
                case _:
                    raise AssertionError(f"no stand-in for `{command}`")
        assert all(node.running and node.process.args[0] == DOHLE for node in cluster.nodes)
        assert cluster.kcat("-C", "-t", "birds", "-e", "-q") == b"jackdaw\n"
