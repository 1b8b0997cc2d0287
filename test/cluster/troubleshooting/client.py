"""What the scenarios of run-test need and the command line cannot do. Arguments: HOST:PORT of node 1, and a command."""
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "lib"))
import kmsg
from batches import batch
from nodes import wait_for

PORT = int(sys.argv[1].partition(":")[2])


def ask(node_id, api, version, request):
    with kmsg.Connection(PORT, host=f"127.0.0.{node_id}") as connection:
        return connection.ask(api, version, request)


def create(*replicas):
    """The topic "orders" with these replicas."""
    topic = {"Name": "orders", "NumPartitions": -1, "ReplicationFactor": -1, "Configs": [{"Name": "min.insync.replicas", "Value": "1"}],
             "Assignments": [{"PartitionIndex": 0, "BrokerIds": list(map(int, replicas))}]}
    wait_for("the topic", lambda: ask(1, "CreateTopics", 7, {"Topics": [topic], "timeoutMs": 30000})["Topics"][0]["ErrorCode"] == 0)


def begin(name):
    """An ongoing transaction without records."""
    create(1)

    def started():
        node_id = ask(1, "FindCoordinator", 3, {"Key": name, "KeyType": 1})["NodeId"]
        if node_id < 0:
            return False
        producer = ask(node_id, "InitProducerId", 2, {"TransactionalId": name, "TransactionTimeoutMs": 600000})
        request = {"V3AndBelowTransactionalId": name, "V3AndBelowProducerId": producer["ProducerId"],
                   "V3AndBelowProducerEpoch": producer["ProducerEpoch"], "V3AndBelowTopics": [{"Name": "orders", "Partitions": [0]}]}
        results = ask(node_id, "AddPartitionsToTxn", 3, request)["ResultsByTopicV3AndBelow"]
        return results[0]["ResultsByPartition"][0]["PartitionErrorCode"] == 0
    wait_for("the transaction", started)


def hang():
    """A transaction of producer 999 in birds-0 that no coordinator knows."""
    records = batch(attributes=0x10, pid=999, producer_epoch=0, sequence=0)
    request = {"TransactionalId": "lost", "Acks": -1, "TimeoutMs": 30000,
               "TopicData": [{"Name": "birds", "PartitionData": [{"Index": 0, "Records": records}]}]}
    wait_for("the write", lambda: any(ask(n, "Produce", 11, request)["Responses"][0]["PartitionResponses"][0]["ErrorCode"] == 0 for n in (1, 2, 3)))


{"create": create, "begin": begin, "hang": hang}[sys.argv[2]](*sys.argv[3:])
