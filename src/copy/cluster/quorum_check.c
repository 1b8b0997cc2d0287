/* quorum_check.c - see quorum_check.h.
 *
 * One response proves nothing, because a controller that is cut off also goes on responding for a
 * while. Its high watermark was current if a majority of the voters has fetched from it since. */
#include "copy/cluster/quorum_check.h"

#include "gen/describe_quorum_request.h"
#include "gen/describe_quorum_response.h"

#define FETCH_TIMES_VERSION 1
#define POLL_MS             100

typedef struct describe_quorum_response_partition_data quorum_state;

static int16_t error_of(const void *body)
{
    const struct describe_quorum_response *response = body;
    if (response->error_code != KAFKA_NONE) return response->error_code;
    if (response->topics.count != 1 || response->topics.items->partitions.count != 1)
        return KAFKA_UNKNOWN_SERVER_ERROR;
    return response->topics.items->partitions.items->error_code;
}

/* Sets `out` unless it returns an error. Earlier responses stay valid. */
static int16_t describe(struct brokers *brokers, int32_t broker, quorum_state *out)
{
    struct describe_quorum_request_partition_data partition = {0};
    struct describe_quorum_request_topic_data topic = {
        VIEW("__cluster_metadata"), .partitions.items = &partition, .partitions.count = 1};
    struct describe_quorum_request request = {.topics.items = &topic, .topics.count = 1};
    struct talk_call call = {.to = TALK_BROKER(broker),
                             .arena = &brokers->response,
                             .timeout_ms = brokers->talk.timeout_ms / 2,
                             .fail_fast = true};
    call.question = (struct talk_question){&wire_describe_quorum_request, &request,
                                           FETCH_TIMES_VERSION, error_of};
    const struct describe_quorum_response *response = talk_try_call(&brokers->talk, &call);
    if (call.error == KAFKA_NONE) *out = response->topics.items->partitions.items[0];
    return call.error;
}

static bool majority_has_fetched(const quorum_state *first, const quorum_state *now)
{
    int32_t count = 0;
    backup_foreach (voter, now->current_voters)
        backup_foreach (before, first->current_voters)
            count += voter->replica_id == before->replica_id &&
                     (voter->replica_id == now->leader_id ||
                      voter->last_fetch_timestamp > before->last_fetch_timestamp);
    return 2 * count > now->current_voters.count;
}

static int64_t log_end_of(const quorum_state *quorum, int32_t node)
{
    int64_t end = -1;
    backup_foreach (voter, quorum->current_voters)
        if (voter->replica_id == node) end = MAX(end, voter->log_end_offset);
    backup_foreach (observer, quorum->observers)
        if (observer->replica_id == node) end = MAX(end, observer->log_end_offset);
    return end;
}

enum quorum_check quorum_check_broker(struct brokers *brokers, int32_t broker)
{
    struct talk *talk = &brokers->talk;
    int64_t until_ms = copy_now_ms(brokers->job) + talk->timeout_ms / 2;
    quorum_state first = {0};
    if (!talk_offers(talk, &wire_describe_quorum_request) ||
        talk->apis[wire_describe_quorum_request.api_key].max < FETCH_TIMES_VERSION)
        return QUORUM_CHECK_UNSUPPORTED;
    arena_reset(&brokers->response);
    int16_t error = describe(brokers, broker, &first);
    if (error == KAFKA_CLUSTER_AUTHORIZATION_FAILED) return QUORUM_CHECK_DENIED;
    if (error == KAFKA_UNSUPPORTED_VERSION) return QUORUM_CHECK_UNSUPPORTED;
    if (error != KAFKA_NONE || first.high_watermark < 0) return QUORUM_CHECK_UNCONFIRMED;
    quorum_state now = first;
    while (!majority_has_fetched(&first, &now) || log_end_of(&now, broker) < first.high_watermark)
        if (copy_now_ms(brokers->job) >= until_ms || !talk_sleep(talk, POLL_MS) ||
            describe(brokers, broker, &now) != KAFKA_NONE || now.leader_epoch != first.leader_epoch)
            return QUORUM_CHECK_UNCONFIRMED;
    return QUORUM_CHECK_CURRENT;
}
