"""A mirror and a backup run on other machines than the nodes, so they are upgraded, or rolled back, before or after them."""
from dohle import DOHLE
from history import released_program
from nodes import Cluster
from upgrade import run, starting


def take_turns(nodes: str) -> None:
    """The nodes run this program. The release's commands and today's take turns to continue one standby and one archive."""
    released = released_program()
    with Cluster(combined=["dohle"]) as source, Cluster(combined=["dohle"]) as standby:
        with starting(nodes):
            source.start().create_topic("orders", replicas=1)
            standby.start()
        archive, written = str(source.directory / "archive"), ""
        to_standby = ("-b", standby.bootstrap, "--timeout", "120")
        for turn, program in enumerate((released, DOHLE, released)):
            run(program, "produce", "orders", "-b", source.bootstrap, data=f"{turn}\n")
            written += f"{turn}\n"
            assert "new records 1 " in run(program, "mirror", "run", "--once", "--from", source.bootstrap, *to_standby)
            assert "new records 1 " in run(program, "backup", "create", archive, "-b", source.bootstrap)
            for reader in {program, DOHLE}:  # Release 0.7.0 does not read named checkpoints.
                run(reader, "mirror", "status", "--max-lag", "3600", "--from", source.bootstrap, *to_standby)
            for name, reader in (("released", released), ("today", DOHLE)):
                run(reader, "backup", "verify", archive)
                run(reader, "restore", archive, "--yes", "--rename", f"orders={name}-{turn}", *to_standby)
                assert run(reader, "consume", f"{name}-{turn}", *to_standby) == written
        run(DOHLE if nodes == released else released, "mirror", "promote", "--yes", "--from", source.bootstrap, *to_standby)
        run(released, "produce", "orders", *to_standby, data="promoted\n")
        assert run(released, "consume", "orders", *to_standby) == f"{written}promoted\n"


def copies_on_old_nodes() -> None:
    take_turns(released_program())


def copies_on_new_nodes() -> None:
    take_turns(DOHLE)
