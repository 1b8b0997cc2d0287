"""The way out of each minor release of Kafka 2, with a partition that has been reassigned."""
import old_client as client
import pytest
from dohle import Node, until
from old_copies import SETTINGS
from old_kafka import OldKafka
from support import accepted, backup, mirror, new_archive, restore
from topic_client import ask

RELEASES = ["2.0.1", "2.1.1", "2.2.2", "2.3.1", "2.4.1", "2.5.1", "2.6.3", "2.7.2", "2.8.2"]
SINGLE = ("--replication-factor", 1)


def leader_of(kafka):
    def find():
        partitions = ask(kafka, "Metadata", 4, {"Topics": [{"Name": "orders"}], "AllowAutoTopicCreation": False})["Topics"][0]["Partitions"]
        return partitions and partitions[0]["LeaderId"] > 0 and kafka.brokers[partitions[0]["LeaderId"] - 1]

    return until(find, "a leader")


@pytest.mark.parametrize("version", RELEASES)
def test_a_reassigned_partition_is_moved(version, tmp_path):
    with OldKafka(version, tmp_path, 2) as kafka, Node(SETTINGS) as node:
        controller = kafka.brokers[ask(kafka.start(), "Metadata", 4, {"Topics": []})["ControllerId"] - 1]
        accepted(controller, "CreateTopics", 3, {"timeoutMs": 60000, "Topics": [{
            "Name": "orders", "NumPartitions": -1, "ReplicationFactor": -1, "Assignments": [{"PartitionIndex": 0, "BrokerIds": [1, 2]}],
            "Configs": [{"Name": "segment.bytes", "Value": "100000"}]}]})
        client.write(leader_of(kafka), "orders", b"before")
        client.allow_reading(controller, "alice", "orders")
        coordinator = kafka.brokers[accepted(kafka, "FindCoordinator", 2, {"Key": "billing"})["NodeId"] - 1]
        client.commit(coordinator, "billing", "orders", 1)
        kafka.reassign("orders", [2, 1])
        client.write(leader_of(kafka), "orders", b"after")
        mirror("run", kafka, node, "--dry-run", *SINGLE)
        mirror("run", kafka, node, "--once", *SINGLE)
        backup(archive := new_archive(), kafka)

        kafka.reassign("orders", [2])
        client.write(leader_of(kafka), "orders", b"last")
        mirror("run", kafka, node, "--once", *SINGLE)
        backup(archive, kafka)
        mirror("status", kafka, node)
        mirror("promote", kafka, node, "--yes")
        assert client.values(node, "orders") == [b"before", b"after", b"last"]
        assert (client.group_offsets(node), client.acls(node)) == (client.group_offsets(coordinator), client.acls(controller))
        restore(archive, node, *SINGLE, "--rename", "orders=restored")
        assert client.values(node, "restored") == client.values(node, "orders")
