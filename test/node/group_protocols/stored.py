"""What compaction would leave of the internal topics, in a form that does not depend on topic ids, clocks or an assignor's ties."""
import json
import struct

import batches
import kmsg
import topic_calls
from dohle import ROOT

EARLIEST = -2
GROUP_KEYS = ("OffsetCommit", "GroupMetadata", "ConsumerGroup", "ShareGroup", "StreamsGroup")
CLOCKS = {"commitTimestamp", "currentStateTimestamp", "Timestamp", "AssignmentTimestamp", "TransactionLastUpdateTimestampMs",
          "TransactionStartTimestampMs", "MetadataHash"}
# Which member gets a task or shares a partition is the assignor's choice. Histories compare the number of each.
TIES = {"ShareGroupTargetAssignmentMember": {"TopicPartitions"}, "ShareGroupCurrentMemberAssignment": {"AssignedPartitions"},
        "StreamsGroupTargetAssignmentMember": {"ActiveTasks", "StandbyTasks"},
        "StreamsGroupCurrentMemberAssignment": {"ActiveTasks", "StandbyTasks", "PreviousMemberEpoch"},
        "TransactionLog": {"ProducerId", "PreviousProducerId", "LastProducerEpoch"}}  # Kafka 4.4.0 lacks the last (KAFKA-20357).


def key_names(prefixes):
    names = (path.stem.removesuffix("Key") for path in (ROOT / "schema/messages").glob("*Key.json"))
    return {kmsg.schema(name + "Key")["apiKey"]: name for name in names if name.startswith(prefixes)}


def normalized(value, topic_names):
    """Lists are sorted, and partitions stay paired with their epochs."""
    if isinstance(value, bytes):
        return topic_names.get(value, value.hex())
    if isinstance(value, list):
        return sorted((normalized(item, topic_names) for item in value), key=lambda item: json.dumps(item, sort_keys=True))
    if not isinstance(value, dict):
        return value
    if value.get("AssignmentEpochs"):
        value = {**value, "AssignmentEpochs": [f"{p}@{epoch}" for p, epoch in zip(value["Partitions"], value["AssignmentEpochs"], strict=True)]}
    return {name: bool(item) if name in CLOCKS else normalized(item, topic_names) for name, item in value.items()}


def records(client, topic, prefixes):
    """(type, key, value or None) of the topic's only partition. The share coordinator prunes the start of its log."""
    names = key_names(prefixes)
    offset = max(client.ask(*topic_calls.list_offsets(topic, [0], EARLIEST))["Topics"][0]["Partitions"][0]["Offset"], 0)
    while True:
        request = {"Topics": [{"Topic": topic, "Partitions": [{"FetchOffset": offset, "PartitionMaxBytes": 1 << 30}]}]}
        data = client.ask("Fetch", 12, request)["Responses"][0]["Partitions"][0]["Records"]
        if not data:
            return
        for batch in map(batches.Batch, batches.split(data)):
            offset = batch.last + 1
            for record in () if batch.attributes & 32 else batch.records():
                name = names[struct.unpack_from(">h", record.key)[0]]
                value = record.value and kmsg.decode(name + "Value", struct.unpack_from(">h", record.value)[0], record.value[2:])
                yield name, kmsg.decode(name + "Key", 0, record.key[2:]), value


def contents(client, topic_names):
    """The last value of each key. An update of a share partition is folded into its snapshot."""
    latest = {}
    for topic, prefixes in (("__consumer_offsets", GROUP_KEYS), ("__share_group_state", ("ShareSnapshot", "ShareUpdate")),
                            ("__transaction_state", ("TransactionLog",))):
        for name, key, value in records(client, topic, prefixes):
            place = (name.replace("ShareUpdate", "ShareSnapshot"), *normalized(key, topic_names).values())
            if value is None:
                latest.pop(place, None)
            elif topic == "__share_group_state":
                latest.setdefault(place, {}).update({field: value[field] for field in ("StateEpoch", "StartOffset") if field in value})
            else:
                latest[place] = normalized({field: item for field, item in value.items() if field not in TIES.get(name, ())}, topic_names)
    return latest


def differences(expected, found):
    return [f"{key}:\n  reference {expected.get(key)}\n  subject   {found.get(key)}"
            for key in sorted(expected.keys() | found.keys(), key=str) if expected.get(key) != found.get(key)]
