/* response_utf8.c - valid UTF-8 in the responses of the admin APIs.
 *
 * Names are stored as clients sent them, because checking every string of every request would slow
 * down the frequent ones. The admin APIs show these names to other clients, and many clients
 * reject a whole response for one invalid string. */
#include "net/request/response_utf8.h"

#include "wire/repair.h"

/* The keys of the admin APIs, and of OffsetFetch. In the responses of the other APIs, a client or
 * another node must find the very bytes that it sent. */
static const bool repaired_apis[] = {
    [9] = true,  /* OffsetFetch */
    [15] = true, /* DescribeGroups */
    [16] = true, /* ListGroups */
    [19] = true, /* CreateTopics */
    [20] = true, /* DeleteTopics */
    [21] = true, /* DeleteRecords */
    [29] = true, /* DescribeAcls */
    [30] = true, /* CreateAcls */
    [31] = true, /* DeleteAcls */
    [32] = true, /* DescribeConfigs */
    [33] = true, /* AlterConfigs */
    [34] = true, /* AlterReplicaLogDirs */
    [35] = true, /* DescribeLogDirs */
    [37] = true, /* CreatePartitions */
    [38] = true, /* CreateDelegationToken */
    [41] = true, /* DescribeDelegationToken */
    [42] = true, /* DeleteGroups */
    [43] = true, /* ElectLeaders */
    [44] = true, /* IncrementalAlterConfigs */
    [45] = true, /* AlterPartitionReassignments */
    [46] = true, /* ListPartitionReassignments */
    [47] = true, /* OffsetDelete */
    [48] = true, /* DescribeClientQuotas */
    [49] = true, /* AlterClientQuotas */
    [50] = true, /* DescribeUserScramCredentials */
    [51] = true, /* AlterUserScramCredentials */
    [55] = true, /* DescribeQuorum */
    [57] = true, /* UpdateFeatures */
    [60] = true, /* DescribeCluster */
    [61] = true, /* DescribeProducers */
    [65] = true, /* DescribeTransactions */
    [66] = true, /* ListTransactions */
    [69] = true, /* ConsumerGroupDescribe */
    [74] = true, /* ListConfigResources */
    [75] = true, /* DescribeTopicPartitions */
    [77] = true, /* ShareGroupDescribe */
    [89] = true, /* StreamsGroupDescribe */
    [90] = true, /* DescribeShareGroupOffsets */
    [91] = true, /* AlterShareGroupOffsets */
    [92] = true, /* DeleteShareGroupOffsets */
};

const void *response_utf8_repair(struct request *request, const void *response)
{
    size_t key = (size_t)request->api->key;
    if (key >= sizeof(repaired_apis) || !repaired_apis[key]) return response;
    return wire_repair_utf8(wire_form(request->api->response, request->version), response,
                            &request->arena);
}
