"""Nobody avoids a group's DENY ACL through a controller or a forwarding broker that does not know groups."""
import kafka
import matrix
import nodes
import pytest
from cases import CASES, DENIALS
from dohle import check_dohle
from grouped import CLAIM, CREATE, EVERYTHING, STAFF, Grouped, group_acl, token
from history import released_program
from secured import acl, errors


@pytest.fixture(params=["kafka", "0.4.0"])
def make_older(request, monkeypatch):
    """Makes a node that has not started yet run the other program."""
    def change(node):
        node.settings[CLAIM] = None
        if request.param == "kafka":
            if reason := kafka.available():
                pytest.skip(reason)
            node.kind = "kafka"
            return
        launch, program = node.launch, released_program("32b6168b")

        def launch_release():
            with monkeypatch.context() as patch:
                patch.setattr(nodes, "DOHLE", program)
                launch()
        node.launch = launch_release
    return change


def test_an_older_controller(make_older):
    with Grouped(controllers=["dohle"], brokers=["dohle"]) as cluster:
        make_older(cluster[101])
        assert cluster.start_with_policy().rights(groups=["staff"]) == STAFF
        for claims in {"groups": ["guests"]}, {"hasgroups": True}:
            with cluster.bearer(token(**claims)) as connection:
                assert errors(connection.ask(*CREATE)) == [31]
        assert "would ignore a DENY ACL" in cluster[1].output(10**7)
        check_dohle("acl", "remove", "Group:guests", "create", "topic:new", "--deny", "-b", cluster.bootstrap)
        cluster.grant()
        cluster.settle()
        assert cluster.rights(groups=["guests"]) == {"create"}

        forwarded = [case for case in CASES if {"broker", "envelope"} <= set(matrix.paths(case))]
        assert len(forwarded) > 20
        cluster.grant(*(acl("alice", permission) for permission in EVERYTHING), group_acl("admins", "Alter Cluster"),
                      *(group_acl(need, need, deny=True) for need in {need for case in forwarded for need in case.needs}))
        cluster.settle()
        for case in forwarded:
            for need in case.needs:
                with cluster.bearer(token(groups=[need])) as connection:
                    assert DENIALS & set(errors(connection.ask(*case[:3]))), (case.api, need)
        with cluster.bearer(token("bob", groups=["admins"])) as connection:
            assert errors(connection.ask("UnregisterBroker", 0, {"BrokerId": 77})) == [31]


def test_an_older_broker(make_older):
    with Grouped(controllers=["dohle"], brokers=["dohle"]) as cluster:
        make_older(cluster[1])
        with cluster.start_with_policy().bearer(token(groups=["guests"])) as connection:
            assert errors(connection.ask(*CREATE)) == [29]
