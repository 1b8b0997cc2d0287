"""A request for every API, with the permissions it needs and the error without each.

A permission is "OPERATION TYPE [NAME]". In place of an error code, a string is a name that the response must then hide.
No request changes what another one sees, so many fail with another error once they are authorized.
The fixture (matrix.prepare) has topic t, group g with an offset, a consumer group cg, transactional id x and a token of User:owner.
"""
from typing import NamedTuple

from batches import batch
from secured import ANY_ACL, acl, envelope

TOPIC, GROUP, CLUSTER, TRANSACTION, TOKEN = 29, 30, 31, 53, 65
DENIALS = {TOPIC, GROUP, CLUSTER, TRANSACTION, TOKEN}
TOPIC_ID = b"the id of topic t"  # Replaced before sending.
UNKNOWN_ID = bytes(range(16))


class Case(NamedTuple):
    api: str
    version: int
    body: dict
    needs: dict
    only: str = ""  # "broker" or "controller", if the API is on both listeners but this case is not.
    after: str = ""  # Dohle runs the case once it serves this API too.
    kafka_fix: str = ""  # The issue or commit after Kafka 4.4.0 that the case needs. It is left out of comparisons.


def t(key="Name", array="Partitions", **partition):
    return [{key: TOPIC_ID if key == "TopicId" else "t", array: [partition or 0]}]


def produce(transactional_id=None, key="Name", **header):
    return {"TransactionalId": transactional_id, "Acks": 1, "TimeoutMs": 30000,
            "TopicData": t(key, "PartitionData", Index=0, Records=batch(**header))}


def fetch(key="Topic", **more):
    return {"Topics": t(key, Partition=0, PartitionMaxBytes=1000), **more}


def metadata(name, create=False):
    return {"Topics": [{"Name": name}], "AllowAutoTopicCreation": create, "IncludeTopicAuthorizedOperations": True}


def resource(kind, name, **more):
    return {"Resources": [{"ResourceType": kind, "ResourceName": name}], **more}


def streams_join(group, **subtopology):
    return {"GroupId": group, "MemberId": "m", "RebalanceTimeoutMs": 300000, "ProcessId": "p", "ActiveTasks": [], "StandbyTasks": [],
            "WarmupTasks": [], "Topology": {"Subtopologies": [{"SubtopologyId": "0", "SourceTopics": ["t"], **subtopology}]}}


READ_T, WRITE_T, DESCRIBE_T = ({f"{operation} Topic t": TOPIC} for operation in ("Read", "Write", "Describe"))
READ_G, DESCRIBE_G = {"Read Group g": GROUP}, {"Describe Group g": GROUP}
READ_NONE, DELETE_NONE = {"Read Group none": GROUP}, {"Delete Group none": GROUP}
WRITE_X = {"Write TransactionalId x": TRANSACTION}
ALTER, DESCRIBE, ACTION = ({f"{operation} Cluster": CLUSTER} for operation in ("Alter", "Describe", "ClusterAction"))
MEMBER = {"GroupId": "g", "MemberId": "unknown"}
STRANGER = {"GroupId": "none", "MemberId": "m"}
PRODUCER = {"TransactionalId": "x", "ProducerId": 987654}
TRANSACTIONAL = {"attributes": 16, "pid": 987654, "producer_epoch": 0, "sequence": 0}
IDEMPOTENT = {"TransactionalId": None, "TransactionTimeoutMs": 1000}
NEW_TOPIC = {"Topics": [{"Name": "new", "NumPartitions": 1, "ReplicationFactor": 1}], "timeoutMs": 30000, "validateOnly": True}
QUORUM = {"Topics": [{"TopicName": "__cluster_metadata", "Partitions": [{"PartitionIndex": 0}]}]}
OTHER_CLUSTER = {"ClusterId": "AAAAAAAAAAAAAAAAAAAAAg"}
MARKERS = {"Markers": [{"ProducerId": 987654, "Topics": [{"Name": "missing", "PartitionIndexes": [0]}]}]}
LOGGER = resource(8, "77", ValidateOnly=True)
CONFIG_RESOURCES = ((2, "t", "Topic t", TOPIC), (32, "g", "Group g", GROUP), (4, "", "Cluster", CLUSTER), (16, "s", "Cluster", CLUSTER))

CASES = [
    Case("Produce", 9, produce(), WRITE_T),
    Case("Produce", 13, produce(key="TopicId"), WRITE_T),
    Case("Produce", 9, produce("x", **TRANSACTIONAL), WRITE_X | WRITE_T),
    Case("Fetch", 4, fetch(), READ_T, "broker"),
    Case("Fetch", 17, fetch("TopicId", SessionEpoch=0), READ_T, "broker"),
    Case("Fetch", 12, fetch(ReplicaId=77), {"ClusterAction Cluster": TOPIC}, "broker"),
    Case("Fetch", 17, {"ReplicaState": {"ReplicaId": 77}, "Topics": [{"TopicId": UNKNOWN_ID, "Partitions": [{}]}]},
         {"ClusterAction Cluster": TOPIC}, "broker"),
    Case("Fetch", 17, OTHER_CLUSTER, ACTION, "controller"),
    Case("ListOffsets", 8, {"ReplicaId": -1, "Topics": t(Timestamp=-1)}, DESCRIBE_T),
    Case("ListOffsets", 8, {"ReplicaId": 77, "Topics": t(Timestamp=-1)}, {"ClusterAction Cluster": TOPIC}, kafka_fix="788491c18c0"),
    Case("Metadata", 10, {**metadata("t"), "IncludeClusterAuthorizedOperations": True}, DESCRIBE_T),
    Case("Metadata", 12, {"Topics": [{"TopicId": TOPIC_ID, "Name": None}]}, DESCRIBE_T),
    Case("Metadata", 12, {"Topics": None}, {"Describe Topic t": "t"}),
    Case("Metadata", 12, metadata("missing"), {"Describe Topic missing": TOPIC}),
    *(Case("Metadata", 12, metadata("in/valid", True), {"Describe Topic in/valid": TOPIC, create: TOPIC})
      for create in ("Create Topic in/valid", "Create Cluster")),
    Case("OffsetCommit", 8, {"GroupId": "g", "Topics": t(PartitionIndex=0)}, READ_G | READ_T),
    Case("OffsetCommit", 10, {"GroupId": "g", "Topics": t("TopicId", PartitionIndex=0)}, READ_G | READ_T),
    *(Case("OffsetFetch", v, {"GroupId": "g", "Topics": t(array="PartitionIndexes")}, DESCRIBE_G | DESCRIBE_T) for v in (1, 7)),
    Case("OffsetFetch", 9, {"Groups": [{"GroupId": "g", "Topics": None}]}, DESCRIBE_G | {"Describe Topic t": "t"}),
    Case("FindCoordinator", 3, {"Key": "g"}, DESCRIBE_G),
    Case("FindCoordinator", 4, {"CoordinatorKeys": ["g"]}, DESCRIBE_G),
    Case("FindCoordinator", 4, {"KeyType": 1, "CoordinatorKeys": ["x"]}, {"Describe TransactionalId x": TRANSACTION}),
    Case("FindCoordinator", 6, {"KeyType": 2, "CoordinatorKeys": ["invalid"]}, ACTION, after="ReadShareGroupState"),
    Case("JoinGroup", 9, MEMBER, READ_G),
    Case("Heartbeat", 4, MEMBER, READ_G),
    Case("LeaveGroup", 5, {"GroupId": "g", "Members": [{"MemberId": "unknown"}]}, READ_G),
    Case("SyncGroup", 4, MEMBER, READ_G),
    Case("DescribeGroups", 5, {"Groups": ["g"], "IncludeAuthorizedOperations": True}, DESCRIBE_G),
    *(Case("ListGroups", 5, {}, {permission: "g"}) for permission in ("Describe Group g", "Describe Cluster")),
    Case("SaslHandshake", 1, {"Mechanism": "PLAIN"}, {}),
    Case("ApiVersions", 2, {}, {}),
    Case("CreateTopics", 7, NEW_TOPIC, {"Create Topic new": TOPIC, "DescribeConfigs Topic new": TOPIC}),
    Case("CreateTopics", 4, NEW_TOPIC, {"Create Cluster": TOPIC}),
    *(Case("DeleteTopics", 5, {"TopicNames": [name], "TimeoutMs": 30000}, {permission: TOPIC})
      for name, permission in (("missing", "Describe Topic missing"), ("doomed", "Delete Topic doomed"), ("doomed", "Delete Cluster"))),
    Case("DeleteRecords", 2, {"Topics": t(Offset=0), "TimeoutMs": 30000}, {"Delete Topic t": TOPIC}),
    Case("InitProducerId", 4, IDEMPOTENT, {"IdempotentWrite Cluster": CLUSTER}),
    Case("InitProducerId", 4, IDEMPOTENT, {"Write Topic t": CLUSTER}),
    Case("InitProducerId", 4, {"TransactionalId": "x", "TransactionTimeoutMs": -1}, WRITE_X),
    *(Case("OffsetForLeaderEpoch", 4, {"Topics": t("Topic", Partition=0)}, needs) for needs in (DESCRIBE_T, {"ClusterAction Cluster": TOPIC})),
    Case("AddPartitionsToTxn", 3, {"V3AndBelowTransactionalId": "x", "V3AndBelowProducerId": 987654, "V3AndBelowTopics": t()}, WRITE_X | WRITE_T),
    Case("AddPartitionsToTxn", 4, {"Transactions": [{**PRODUCER, "Topics": t()}]}, ACTION),
    Case("AddOffsetsToTxn", 3, {**PRODUCER, "GroupId": "g"}, WRITE_X | READ_G),
    Case("EndTxn", 3, PRODUCER, WRITE_X),
    *(Case("WriteTxnMarkers", 1, MARKERS, needs) for needs in (ALTER, ACTION)),
    Case("TxnOffsetCommit", 3, {**PRODUCER, "GroupId": "g", "Topics": t(PartitionIndex=0)}, WRITE_X | READ_G | READ_T),
    Case("DescribeAcls", 3, {**ANY_ACL, "PrincipalFilter": "User:nobody"}, DESCRIBE),
    Case("CreateAcls", 3, {"Creations": [acl("nobody", "Read Topic other")]}, ALTER),
    Case("DeleteAcls", 3, {"Filters": [{**ANY_ACL, "PrincipalFilter": "User:unknown"}]}, ALTER),
    *(Case("DescribeConfigs", 4, resource(kind, name), {f"DescribeConfigs {on}": code})
      for kind, name, on, code in (*CONFIG_RESOURCES, (8, "77", "Cluster", CLUSTER))),
    *(Case(api, 1, resource(kind, name, ValidateOnly=True), {f"AlterConfigs {on}": code})
      for api in ("AlterConfigs", "IncrementalAlterConfigs") for kind, name, on, code in CONFIG_RESOURCES),
    Case("IncrementalAlterConfigs", 1, LOGGER, {"AlterConfigs Cluster": CLUSTER}, "broker"),
    Case("IncrementalAlterConfigs", 1, LOGGER, ACTION, "controller"),
    Case("AlterReplicaLogDirs", 2, {"Dirs": [{"Path": "/missing", "Topics": t()}]}, ALTER),
    Case("DescribeLogDirs", 4, {"Topics": None}, DESCRIBE),
    Case("DescribeLogDirs", 2, {"Topics": None}, {"Describe Cluster": "t"}),
    Case("SaslAuthenticate", 2, {}, {}),
    Case("CreatePartitions", 3, {"Topics": [{"Name": "t", "Count": 2, "Assignments": None}], "TimeoutMs": 30000, "ValidateOnly": True},
         {"Alter Topic t": TOPIC}),
    Case("CreateDelegationToken", 3, {"OwnerPrincipalType": "User", "OwnerPrincipalName": "other", "MaxLifetimeMs": -1},
         {"CreateTokens User User:other": TOKEN}, "broker"),
    *(Case(api, 2, {"Hmac": b"unknown"}, {}, "broker") for api in ("RenewDelegationToken", "ExpireDelegationToken")),
    *(Case("DescribeDelegationToken", 3, {"Owners": None}, {permission: "owner"}, "broker")
      for permission in ("Describe DelegationToken *", "DescribeTokens User User:owner")),
    Case("DeleteGroups", 2, {"GroupsNames": ["none"]}, DELETE_NONE),
    *(Case("ElectLeaders", v, {"TopicPartitions": t("Topic")}, ALTER) for v in (0, 2)),
    Case("AlterPartitionReassignments", 0, {"Topics": t(PartitionIndex=0)}, ALTER),
    Case("ListPartitionReassignments", 0, {}, DESCRIBE),
    Case("OffsetDelete", 0, {"GroupId": "g", "Topics": t(PartitionIndex=9)}, {"Delete Group g": GROUP} | READ_T),
    Case("DescribeClientQuotas", 1, {}, {"DescribeConfigs Cluster": CLUSTER}),
    Case("AlterClientQuotas", 1, {"Entries": [{"Entity": [{"EntityType": "user", "EntityName": "other"}]}], "ValidateOnly": True},
         {"AlterConfigs Cluster": CLUSTER}),
    Case("DescribeUserScramCredentials", 0, {"Users": [{"Name": "other"}]}, DESCRIBE, "broker"),
    Case("AlterUserScramCredentials", 0, {"Deletions": [{"Name": "other", "Mechanism": 1}]}, ALTER),
    *(Case(api, 0, OTHER_CLUSTER, ACTION)
      for api in ("Vote", "BeginQuorumEpoch", "EndQuorumEpoch", "FetchSnapshot", "UpdateRaftVoter", "BrokerRegistration")),
    *(Case(api, 0, OTHER_CLUSTER, ALTER) for api in ("AddRaftVoter", "RemoveRaftVoter")),
    Case("DescribeQuorum", 2, QUORUM, DESCRIBE),
    Case("AlterPartition", 2, {"BrokerId": 77, "Topics": t("TopicId", PartitionIndex=0)}, ACTION),
    *(Case(api, 0, {"BrokerId": 77}, ACTION, "controller") for api in ("BrokerHeartbeat", "AllocateProducerIds", "AssignReplicasToDirs")),
    Case("UpdateFeatures", 2, {"ValidateOnly": True}, ALTER),
    Case("Envelope", 0, envelope("admin", "DescribeQuorum", 2, QUORUM), ACTION),
    Case("DescribeCluster", 1, {"IncludeClusterAuthorizedOperations": True}, {}, "broker"),
    Case("DescribeCluster", 1, {"IncludeClusterAuthorizedOperations": True, "EndpointType": 2}, ALTER, "controller"),
    Case("DescribeProducers", 0, {"Topics": t(array="PartitionIndexes")}, READ_T),
    Case("DescribeProducers", 0, {"Topics": [{"Name": "in/valid", "PartitionIndexes": [0]}]}, {}),
    Case("UnregisterBroker", 0, {"BrokerId": 77}, ALTER),
    Case("DescribeTransactions", 0, {"TransactionalIds": ["x"]}, {"Describe TransactionalId x": TRANSACTION, "Describe Topic t": "t"}),
    Case("ListTransactions", 1, {}, {"Describe TransactionalId x": "x"}),
    *(Case(api, 1, {**STRANGER, "MemberEpoch": 5, "SubscribedTopicNames": ["t"]}, READ_NONE | DESCRIBE_T)
      for api in ("ConsumerGroupHeartbeat", "ShareGroupHeartbeat")),
    *(Case(api, v, {"GroupIds": [group], "IncludeAuthorizedOperations": True}, {f"Describe Group {group}": GROUP} | DESCRIBE_T)
      for api, v, group in (("ConsumerGroupDescribe", 1, "cg"), ("ShareGroupDescribe", 1, "sg"), ("StreamsGroupDescribe", 0, "stg"))),
    Case("GetTelemetrySubscriptions", 0, {}, {}),
    Case("PushTelemetry", 0, {}, {}),
    Case("ListConfigResources", 1, {}, {"DescribeConfigs Cluster": CLUSTER}),
    Case("DescribeTopicPartitions", 0, {"Topics": [{"Name": "t"}]}, DESCRIBE_T),
    Case("DescribeTopicPartitions", 0, {}, {"Describe Topic t": "t"}),
    Case("ShareFetch", 1, {"GroupId": "sg", "MemberId": "m", "MaxRecords": 1, "BatchSize": 1, "Topics": t("TopicId", PartitionIndex=9)},
         {"Read Group sg": GROUP} | READ_T),
    Case("ShareAcknowledge", 1, {"GroupId": "sg", "MemberId": "m", "ShareSessionEpoch": 1, "Topics": t(
        "TopicId", PartitionIndex=9, AcknowledgementBatches=[{"AcknowledgeTypes": [1]}])}, {"Read Group sg": GROUP} | READ_T),
    *(Case(api, 0, {"GroupId": "", "Topics": t("TopicId", Partition=0)}, ACTION) for api in (
        "InitializeShareGroupState", "ReadShareGroupState", "WriteShareGroupState", "DeleteShareGroupState", "ReadShareGroupStateSummary")),
    Case("StreamsGroupHeartbeat", 0, streams_join("stg"), {"Read Group stg": GROUP} | DESCRIBE_T),
    # Without Create, the denial is appended to this status.
    *(Case("StreamsGroupHeartbeat", 0, streams_join(name, StateChangelogTopics=[{"Name": name, "ReplicationFactor": 9}]),
           {f"Read Group {name}": GROUP, f"Describe Topic {name}": TOPIC, create: f"Internal topics are missing: {name}"} | DESCRIBE_T)
      for name, create in (("store1", "Create Topic store1"), ("store2", "Create Cluster"))),
    Case("DescribeShareGroupOffsets", 0, {"Groups": [{"GroupId": "sg", "Topics": t("TopicName")}]}, {"Describe Group sg": GROUP} | DESCRIBE_T),
    Case("AlterShareGroupOffsets", 0, {"GroupId": "idle", "Topics": t("TopicName", PartitionIndex=0)}, {"Read Group idle": GROUP} | READ_T),
    Case("DeleteShareGroupOffsets", 0, {"GroupId": "idle", "Topics": [{"TopicName": "t"}]}, {"Delete Group idle": GROUP} | READ_T),
    Case("StreamsGroupTopologyDescriptionUpdate", 0, STRANGER, READ_NONE),
    Case("UnregisterController", 0, {"ControllerId": 78}, ALTER),
    Case("ControllerRegistration", 0, {"ControllerId": 77}, ACTION),
    Case("InitProducerId", 6, {"TransactionalId": "x", "Enable2Pc": True, "ProducerId": 5}, WRITE_X | {"TwoPhaseCommit TransactionalId x": TRANSACTION}),
]
