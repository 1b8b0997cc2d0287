"""Differences from Apache Kafka 4.4 that are meant (src/decisions.md, 15): (script, request, path of the field, why), three
regular expressions and a reason. One that is not seen any more fails the run."""
ACCIDENT = "Kafka's answer is UNKNOWN_SERVER_ERROR from an exception that it did not foresee; ours is the error of that case, or none"
TWICE = "a partition named twice: Kafka's maps keep one of them, each API another; ours answers twice"
EMPTY = "a topic without partitions: Kafka leaves it out of its answer, ours has it without partitions"

ACCEPTED = [
    (r"topics.versions", r"^ApiVersions v", r"^\.ApiKeys\.7[12]$", "the telemetry APIs need no plugin"),
    (r"any.(empty|null)", r"^AddPartitionsToTxn v[45] \{\}", r"", "a request without transactions: Kafka never responds"),
    (r"any\.", r"^Share(GroupHeartbeat|Fetch|Acknowledge) ", r"^\.ErrorMessage$", "an invalid group or member id: Dohle adds a message"),
    (r"topics.versions", r"^ApiVersions v", r"^\.ApiKeys\.\d+\.MinVersion$", "old clients are served (docs/compatibility.md)"),
    (r"records.produce_versions", r"^Produce v[012] ", r"", "old clients are served (docs/compatibility.md)"),
    (r"topics.metadata", r"\{\"Name\": null\}", r"", ACCIDENT),
    (r"topics.describe_partitions", r"a b", r"", ACCIDENT),
    (r"any.one_of_each", r"^DescribeTopicPartitions", r"", ACCIDENT),
    (r"reading.fetch_limits", r"PartitionMaxBytes\": -1|MaxBytes\": -1|IsolationLevel\": (2|-1)", r"", ACCIDENT),
    (r"reading.list_offsets", r"IsolationLevel\": 3", r"", ACCIDENT),
    (r"configs.alter_topic", r"ConfigOperation\": (4|-1)", r"", ACCIDENT),
    (r"reading.fetch_limits", r"Partition\": 0.*Partition\": 0", r"Responses\[0\].Partitions$", TWICE),
    (r"reading.delete_records", r"PartitionIndex\": 0.*PartitionIndex\": 0", r"Topics\[0\].Partitions$", TWICE),
    (r"records.produce_acks", r"^Produce v9 .*(\"Index\": 0.*\"Index\": 0|\"acks\".*\"acks\")", r"Responses", TWICE),
    (r"records.produce_acks", r"^ListOffsets", r"Offset$", TWICE),
    (r"records.produce_acks", r"PartitionData\": \[\]", r"", EMPTY),
    (r"reading.delete_records", r"Partitions\": \[\]", r"", EMPTY),
    (r"groups.classic_two", r"^DescribeGroups", r"\.MemberAssignment$", "a rebalancing group is described without assignments (KAFKA-21648)"),
    (r"groups.offsets", r"Partitions\": \[\]", r"", EMPTY),
    (r"groups.offsets_kept", r"^OffsetCommit v10 .*id of keeps.*id of keeps", r"^\.Topics$", "a topic named twice: Kafka answers both as one when a partition of it is refused, as two when none is; ours as two"),
    (r"reading.delete_records", r"Timestamp\": -3", r"", "the largest time of what is deleted: Kafka goes on to tell it while the segment is there, ours tells of records that can be read"),
    (r"records.idempotent", r"sequence 0 epoch -1", r"", "a producer id without an epoch: nothing could fence it, and it is refused"),
    (r"topics.delete$", r"id of delete-twice", r"TopicId", "one topic by its name and by its id: the same error, told with the name alone"),
    (r"reading.fetch_sessions_not_kept", r"^Fetch", r"^\.SessionId$", "no session has an unknown partition, or none (Kafka's commit 6c871ef2959)"),
    (r"records.produce_wrong_deltas", r"^Produce", r"PartitionResponses\[0\]", "wrong offset deltas get INVALID_RECORD (Kafka's commit bfc3a24d744)"),
    (r"configs.describe_broker", r"^broker", r"\.(max\.partitions\.per\.fetch\.session|ssl\.max\.net\.write\.buffer\.bytes)$", "settings of Kafka 4.4.1"),
    (r"configs.describe_broker", r"^broker", r"\.dohle\.", "settings of our own"),
    (r"configs.describe_broker", r"^broker", r"\.(controller\.quorum\.bootstrap\.servers\.|listeners\.|log\.initial\.task\.delay\.ms)", "what the two were started with"),
    (r"admin.quotas", r"\"a\"}.*\"b\"}", r"", "an entity of two users: refused, where Kafka's map keeps one"),
    (r"admin.quotas", r"^AlterClientQuotas v. .*ann.*ann", r"Entries$", "an entity that is named twice: refused twice, where Kafka's map keeps one"),
    (r"transactions.commit_after_abort", r"^EndTxn v5 .*Committed\": true", r"^\.ErrorCode$", "PRODUCER_FENCED, from which clients recover (KAFKA-20785)"),
    (r"group_settings.values", r"errors.deadletterqueue.topic.name.*group-01", r"\.Error(Code|Message)$", "an illegal topic name is refused, as from Kafka 4.4.1 (7d157e1cf61)"),
    (r"admin.controller", r"node.id", r"", "a setting that cannot change at run time: our controller refuses it too, Kafka's trusts its brokers to"),
]
