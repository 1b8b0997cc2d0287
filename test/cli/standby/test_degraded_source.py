"""With a broker out of reach, only the controllers know whether the others still lead."""
from copies import promote
from dohle import Node, until
from nodes import Cluster
from secured import PASSWORD, Secured, acl
from support import SMALL, backup, dohle, mirror, new_archive, offset, restore, write


def degrade(cluster):
    """Returns the broker that is left."""
    left, gone = cluster.start().brokers
    cluster.create_topic("t", assignment=[[left.id, gone.id]], configs={"min.insync.replicas": "1"})
    write(left, "t", b"v")
    gone.stop()
    cluster.wait_fenced(gone.id)
    cluster.settle([left])
    return left


def test_a_copy_is_complete_only_if_the_controllers_confirm_the_leaders():
    archive, single, impatient = new_archive(), ("--replication-factor", 1), ("--timeout", 2, "--retry-for", 0)
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 2) as cluster, Node(SMALL) as standby:
        left = degrade(cluster)
        assert "could not check" not in backup(archive, left)["warnings"] + mirror("run", left, standby, "--once", *single)
        write(left, "t", b"v")
        cluster.controllers[0].kill()
        # A slow machine can make an attempt fail for another reason.
        until(lambda: "--allow-stale" in dohle("backup", "create", archive, "-b", left.address, *impatient, status=1))
        until(lambda: "does not confirm" in mirror("promote", left, standby, "--yes", *impatient, status=1))
        until(lambda: "does not confirm" in mirror("run", left, standby, "--once", *impatient, status=1) and offset(standby, "t") == 2)
        promote(standby)
        backup(archive, left, "--allow-stale")
        restore(archive, standby, "--rename", "t=restored", *single)
        assert offset(standby, "restored") == 2


def test_a_user_who_may_not_ask_the_controllers_is_warned(tmp_path):
    properties = tmp_path / "properties"
    properties.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=carol\nsasl.password={PASSWORD}\n")
    with Secured(combined=["dohle"], brokers=["dohle"]) as cluster:
        left = degrade(cluster)
        cluster.grant(acl("carol", "All Topic *"))
        output = dohle("backup", "create", new_archive(), "-b", f"127.0.0.1:{left.sasl_ports[0]}", "-F", properties, "--skip", "acls", "--skip", "quotas",
                       "--skip", "groups")
        assert "could not check" in output and "Describe on the cluster" in output
