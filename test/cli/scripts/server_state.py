"""What clients see of everything that the scripts can change. It uses no script."""
import batches
import config_client
from dohle import until
from topic_client import ask, fetch, list_offsets, wait_until_applied

DYNAMIC_TOPIC_CONFIG, DYNAMIC_DEFAULT_BROKER_CONFIG = 1, 3
ANY_ACL = {"ResourceTypeFilter": 1, "ResourceNameFilter": None, "PatternTypeFilter": 1, "PrincipalFilter": None, "HostFilter": None,
           "Operation": 1, "PermissionType": 1}


def records_of(node, topic, partition):
    """Their keys and values. The tests delete no records, so an index is an offset."""
    end = until(lambda: [offset for error, offset in list_offsets(node, topic, [partition], -1) if error == 0], f"the end of {topic}")[0]
    found = []
    while len(found) < end:
        for data in batches.split(fetch(node, topic, partition, len(found))["Records"], 61):
            found += [(record.key, record.value) for record in batches.Batch(data).records()]
    return found


def configs_of(node, kind, name, source):
    return {key: entry["Value"] for key, entry in config_client.describe(node, kind, name).items() if entry["ConfigSource"] == source}


def offsets_of(node, group):
    response = ask(node, "OffsetFetch", 7, {"GroupId": group, "Topics": None})
    assert response["ErrorCode"] == 0, response
    return {(topic["Name"], each["PartitionIndex"]): each["CommittedOffset"] for topic in response["Topics"] for each in topic["Partitions"]}


def state_of(node):
    wait_until_applied(node)
    topics = {topic["Name"]: len(topic["Partitions"]) for topic in ask(node, "Metadata", 12, {"Topics": None})["Topics"] if not topic["IsInternal"]}
    return {
        "records": {name: [records_of(node, name, index) for index in range(count)] for name, count in topics.items()},
        "topic configs": {name: configs_of(node, config_client.TOPIC, name, DYNAMIC_TOPIC_CONFIG) for name in topics},
        "broker configs": configs_of(node, config_client.BROKER, "", DYNAMIC_DEFAULT_BROKER_CONFIG),
        "group offsets": {group["GroupId"]: offsets_of(node, group["GroupId"]) for group in ask(node, "ListGroups", 4, {})["Groups"]},
        "ACLs": {(resource["ResourceType"], resource["ResourceName"], resource["PatternType"], acl["Principal"], acl["Host"], acl["Operation"],
                  acl["PermissionType"]) for resource in ask(node, "DescribeAcls", 3, ANY_ACL)["Resources"] for acl in resource["Acls"]},
        "quotas": {(frozenset((part["EntityType"], part["EntityName"]) for part in entry["Entity"]), value["Key"], value["Value"])
                   for entry in ask(node, "DescribeClientQuotas", 1, {"Components": []})["Entries"] for value in entry["Values"]},
        "credentials": {(user["User"], each["Mechanism"], each["Iterations"])
                        for user in ask(node, "DescribeUserScramCredentials", 0, {"Users": None})["Results"] for each in user["CredentialInfos"]},
    }
