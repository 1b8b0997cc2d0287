/* cluster_state.c - see cluster_state.h. */
#include "admin/tasks/cluster_state.h"

#include "admin/zookeeper_mode.h"
#include "gen/describe_cluster_request.h"
#include "gen/describe_quorum_request.h"

/* Before Kafka 2.8, Metadata is the only list, and it has no fenced brokers to leave out. */
static const struct describe_cluster_response *brokers_of_metadata(struct talk *talk)
{
    const struct metadata_response *metadata = talk->metadata;
    struct describe_cluster_response *out = talk_new(talk, &wire_describe_cluster_response);
    if (out == NULL) return NULL;
    out->brokers.items =
        talk_get(talk, ((size_t)metadata->brokers.count + 1) * sizeof(*out->brokers.items));
    if (out->brokers.items == NULL) return NULL;
    out->cluster_id = metadata->cluster_id;
    out->controller_id = metadata->controller_id;
    for (; out->brokers.count < metadata->brokers.count; out->brokers.count++) {
        const struct metadata_response_metadata_response_broker *broker =
            &metadata->brokers.items[out->brokers.count];
        out->brokers.items[out->brokers.count] =
            (struct describe_cluster_response_describe_cluster_broker){.broker_id = broker->node_id,
                                                                       .host = broker->host,
                                                                       .port = broker->port,
                                                                       .rack = broker->rack};
    }
    return out;
}

const struct describe_cluster_response *cluster_state_brokers(struct talk *talk)
{
    if (zookeeper_mode(talk) && !talk_offers(talk, &wire_describe_cluster_request))
        return brokers_of_metadata(talk);
    struct describe_cluster_request *ask = talk_new(talk, &wire_describe_cluster_request);
    if (ask == NULL) return NULL;
    ask->include_fenced_brokers = true; /* Version 2; an older server tells of the others only. */
    const struct describe_cluster_response *answer = talk_ask(
        talk, TALK_ANY, &(struct talk_question){&wire_describe_cluster_request, ask, 2, NULL});
    if (answer == NULL) return NULL;
    if (answer->error_code == KAFKA_NONE) return answer;
    (void)talk_fail(talk, "DescribeCluster", answer->error_code);
    return NULL;
}

static const struct describe_quorum_response *ask_quorum(struct talk *talk,
                                                         __typeof__(&talk_ask) send,
                                                         int16_t *error)
{
    struct describe_quorum_request_partition_data partition = {.partition_index = 0};
    struct describe_quorum_request_topic_data topic = {
        .topic_name = VIEW("__cluster_metadata"), .partitions = {&partition, 1}
    };
    struct describe_quorum_request request = {.topics.items = &topic, .topics.count = 1};
    const struct describe_quorum_response *answer = send(
        talk, TALK_ANY, &(struct talk_question){&wire_describe_quorum_request, &request, 2, NULL});
    *error = KAFKA_NETWORK_EXCEPTION;
    if (answer == NULL) return NULL;
    *error = answer->error_code;
    if (*error != KAFKA_NONE) return NULL;
    *error = KAFKA_UNKNOWN_SERVER_ERROR;
    if (answer->topics.count != 1 || answer->topics.items[0].partitions.count != 1) return NULL;
    *error = answer->topics.items[0].partitions.items[0].error_code;
    return *error == KAFKA_NONE ? answer : NULL;
}

static const struct describe_quorum_response_partition_data *partition_of(
    const struct describe_quorum_response *response)
{
    return response != NULL ? response->topics.items->partitions.items : NULL;
}

const struct describe_quorum_response_partition_data *cluster_state_try_quorum(struct talk *talk,
                                                                               int16_t *error)
{
    *error = KAFKA_UNSUPPORTED_VERSION;
    return talk_offers(talk, &wire_describe_quorum_request)
               ? partition_of(ask_quorum(talk, talk_try, error))
               : NULL;
}

const struct describe_quorum_response_partition_data *cluster_state_quorum(struct talk *talk)
{
    return partition_of(cluster_state_quorum_response(talk));
}

const struct describe_quorum_response *cluster_state_quorum_response(struct talk *talk)
{
    int16_t error;
    if (zookeeper_mode(talk) && !talk_offers(talk, &wire_describe_quorum_request)) {
        talk_report(
            talk, TALK_ERROR,
            "the cluster uses ZooKeeper, and has no quorum; `dohle cluster describe` shows its controller");
        return NULL;
    }
    const struct describe_quorum_response *quorum = ask_quorum(talk, talk_ask, &error);
    for (uint32_t i = 0;
         error == KAFKA_NOT_LEADER_OR_FOLLOWER && talk_spend(talk, talk_backoff_ms(i), 0); i++)
        quorum = ask_quorum(talk, talk_ask, &error);
    if (quorum == NULL && error != KAFKA_NETWORK_EXCEPTION)
        (void)talk_fail(talk, "DescribeQuorum", error);
    return quorum;
}
