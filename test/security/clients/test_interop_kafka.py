"""The commands with Apache Kafka as the first broker. Like Kafka, Dohle 0.7.0 ignores the fields that `dohle client` sends."""
import kafka
import pytest
from secured_clients import PASSWORD, Secured, closes, serves


def test_a_kafka_broker_beside_a_dohle_broker():
    if reason := kafka.available():
        pytest.skip(reason)
    with Secured(combined=["kafka"], brokers=["dohle"]) as cluster:
        on_kafka, on_dohle = cluster.start().login("carol", 1), cluster.login("carol", 2)
        done = cluster.dohle("client list --user carol", status=1)
        assert len(done.stdout.splitlines()) == 2 and "could not list the connections of broker 1: it runs Apache Kafka" in done.stderr
        done = cluster.dohle("client close --user carol", status=1)
        assert done.stdout == "closed 1 connection\n" and "could not close the connections of broker 1" in done.stderr
        assert closes(on_dohle) and serves(on_kafka)

        for line in ("user set alice", "acl add User:alice read topic:orders", "acl add User:alice read topic:payroll --deny",
                     "quota set --user alice --client c producer_byte_rate=999999"):
            cluster.dohle(line, input=PASSWORD)
        cluster.token(cluster.login("alice"), renewers=["admin"])
        [plan] = cluster.json("user delete alice --purge --yes")
        assert [item["done"] for kind in ("credentials", "tokens", "acls", "quotas") for item in plan[kind]] == ["removed"] * 3 + ["kept"] + ["removed"] * 2
        cluster.dohle("acl remove User:alice --force --yes")
        assert [cluster.json(f"{kind} list") for kind in ("user", "acl", "quota")] == [[], [], []]
