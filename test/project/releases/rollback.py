"""The rollback steps of docs/upgrading.md, on upgraded brokers and a dedicated controller that crash under load."""
import contextlib
import json
import re

from dohle import DOHLE, ROOT, check_dohle
from history import released_program
from nodes import Cluster, Member, wait_for
from upgrade import Load, run, start_load, starting

SETTINGS = {"default.replication.factor": 3, "min.insync.replicas": 2, "dohle.journal.enable": "true"}


def manual_commands(heading: str) -> list[str]:
    section = (ROOT / "docs/upgrading.md").read_text().partition(f"\n## {heading}\n")[2]
    steps = section.partition("\n1. ")[2].partition("\n\n")[0]
    return [command.removeprefix("sudo ") for command in re.findall(r"`(.+?)`", steps)]


def has_journal(node: Member) -> bool:
    return (node.directory / ".dohle-journal.0").exists()


def roll_back(node: Member, released: str) -> None:
    """Runs Dohle's commands as written, and stands in for systemd and apt."""
    installed = DOHLE
    for command in manual_commands("Data and rollbacks"):
        match command.replace("/var/lib/dohle", str(node.directory)).split():
            case ["systemctl", "stop", "dohle"]:
                node.stop()
            case ["apt", "install", "--allow-downgrades", _]:
                assert not has_journal(node), "the steps left a journal for the earlier release"
                installed = released
            case ["systemctl", "start", "dohle"]:
                with starting(installed):
                    node.start()
            case ["dohle", *arguments]:
                run("env", f"DOHLE_BOOTSTRAP={node.cluster.bootstrap}", installed, *arguments)
            case _:
                raise AssertionError(f"no stand-in for `{command}`")
    assert node.running and node.process.args[0] == released


def shows_versions(cluster: Cluster) -> bool:
    """Release 0.7.0 is recognized, but does not tell its version."""
    brokers = json.loads(check_dohle("cluster", "brokers", "--json", "-b", cluster.bootstrap).stdout)["brokers"]
    return all(broker["software"] == "dohle" and (broker["version"] or cluster[broker["id"]].process.args[0] != DOHLE) for broker in brokers)


def upgrade(cluster: Cluster, load: Load) -> None:
    for node in cluster.nodes:
        assert node.stop() == 0, node.output()
        node.start()
        run(DOHLE, "cluster", "health", "--wait", "240", "-b", cluster.bootstrap)
        wait_for("the brokers' versions", lambda: shows_versions(cluster))
        load.wait_for_progress()


def rollback_after_crashes() -> None:
    """The controller goes last in both directions, so each release's controller serves the other's brokers."""
    released = released_program()
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 3, dynamic=True, settings=SETTINGS) as cluster, contextlib.ExitStack() as stack:
        with starting(released):
            cluster.start()
        load = start_load(released, cluster.bootstrap, stack)
        upgrade(cluster, load)
        for node in cluster.nodes:
            node.kill()
            assert has_journal(node) or not node.is_broker
            roll_back(node, released)
            load.wait_for_progress()
        load.finish()
