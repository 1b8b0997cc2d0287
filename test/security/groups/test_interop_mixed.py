"""Nobody avoids a group's DENY ACL through a controller or a forwarding broker that does not know groups."""
import kafka
import matrix
import pytest
from cases import CASES, DENIALS
from dohle import check_dohle
from grouped import CLAIM, CREATE, EVERYTHING, STAFF, Grouped, group_acl, token
from secured import acl, errors


def run_kafka_on(node):
    """The node has not started yet."""
    if reason := kafka.available():
        pytest.skip(reason)
    node.settings[CLAIM], node.kind = None, "kafka"


def test_a_kafka_controller():
    with Grouped(controllers=["dohle"], brokers=["dohle"]) as cluster:
        run_kafka_on(cluster[101])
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


def test_a_kafka_broker():
    with Grouped(controllers=["dohle"], brokers=["dohle"]) as cluster:
        run_kafka_on(cluster[1])
        with cluster.start_with_policy().bearer(token(groups=["guests"])) as connection:
            assert errors(connection.ask(*CREATE)) == [29]
