/* delete_records.c - DeleteRecords: raise the log start offset, at most to the high watermark.
 *
 * The response waits until the leader and its live followers have synced the new offset. */
#include "broker/broker.h"
#include "broker/replica/replica.h"
#include "broker/replica/replica_request.h"
#include "broker/security/auth.h"
#include "gen/delete_records_request.h"
#include "gen/delete_records_response.h"
#include "log/log_missing_head.h"
#include "log/log_stored_start.h"

struct deleted {
    struct replica_item base;
    int64_t offset;
    struct delete_records_response_delete_records_partition_result *out;
};

/* The topic whose partitions are being started. */
struct current_topic {
    const struct delete_records_request_delete_records_topic *in;
    struct delete_records_response_delete_records_topic_result *out;
};

static int32_t start_topic(struct request *request, void *response, void *state, int32_t t)
{
    const struct delete_records_request *in = request->message;
    struct delete_records_response *out = response;
    struct current_topic *topic = state;
    out->topics.items = replica_request_grow(request, out->topics.items, t, sizeof(*topic->out));
    if (out->topics.items == NULL) return 0;
    topic->in = &in->topics.items[t];
    topic->out = &out->topics.items[out->topics.count++];
    int32_t count = MAX(topic->in->partitions.count, 0);
    wire_struct_defaults(&wire_delete_records_response_delete_records_topic_result_shape,
                         topic->out);
    topic->out->name = topic->in->name;
    topic->out->partitions.items =
        broker_array(request, (size_t)count, sizeof(*topic->out->partitions.items));
    return count;
}

static int16_t deleted_check(struct request *request,
                             struct view name,
                             int32_t partition,
                             struct replica **out)
{
    struct node *node = node_of(request->shard);
    const struct image_topic *topic = image_topic(node->image, name);
    if (!auth_allows(request, AUTH_DELETE, AUTH_TOPIC, name))
        return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    if (topic == NULL) return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (topic_is_internal(name)) return KAFKA_INVALID_TOPIC_EXCEPTION;
    int16_t error = replica_leader(node, topic, partition, -1, out);
    if (error != KAFKA_NONE) return error;
    struct view policy = topic_setting(node, name, VIEW("cleanup.policy"));
    bool only_compact =
        config_list_has(policy, VIEW("compact")) && !config_list_has(policy, VIEW("delete"));
    return only_compact ? KAFKA_POLICY_VIOLATION : KAFKA_NONE;
}

static int16_t deleted_locate(struct replica_item *base,
                              void *state,
                              int32_t p,
                              struct replica **out)
{
    struct deleted *item = container_of(base, struct deleted, base);
    struct current_topic *topic = state;
    item->out = &topic->out->partitions.items[topic->out->partitions.count++];
    wire_struct_defaults(&wire_delete_records_response_delete_records_partition_result_shape,
                         item->out);
    item->out->partition_index = topic->in->partitions.items[p].partition_index;
    item->offset = topic->in->partitions.items[p].offset;
    int16_t error = deleted_check(base->request, topic->in->name, item->out->partition_index, out);
    base->needs_sync = error == KAFKA_NONE && replica_leads(*out) &&
                       (item->offset == -1 || item->offset > log_high_watermark((*out)->log));
    return error;
}

/* A successor may have committed the offset. */
static enum replica_step deleted_refuse(struct deleted *item)
{
    enum replica_step next;
    if (!replica_item_confirm(&item->base, &next)) return next;
    return replica_item_fail(&item->base, KAFKA_OFFSET_OUT_OF_RANGE);
}

static enum replica_step deleted_step(struct replica_item *base)
{
    struct deleted *item = container_of(base, struct deleted, base);
    struct log *log = base->wait.replica->log;
    if (item->offset == -1) {
        /* Without a deletion, no follower takes part, and a successor may have records. */
        enum replica_step next;
        if (log_high_watermark(log) <= log_known_start(log) && !replica_item_confirm(base, &next))
            return next;
        base->barrier = 0;
        item->offset = log_high_watermark(log);
    }
    if (item->offset < 0) return replica_item_fail(base, KAFKA_OFFSET_OUT_OF_RANGE);
    if (base->barrier != 0 || item->offset > log_high_watermark(log)) return deleted_refuse(item);
    int result =
        item->offset > log_known_start(log) ? log_delete_records(log, item->offset) : LOG_OK;
    if (result == LOG_LATER) return REPLICA_STEP_WAIT;
    if (result != LOG_OK) return replica_item_fail(base, replica_error(result));
    struct replica *replica = base->wait.replica;
    replica_wake_early(replica); /* The next fetch of a session must get the new start. */
    item->out->low_watermark = partition_low_watermark(
        replica->state, replica->node->image, MIN(log_known_start(log), log_stored_start(log)));
    return item->out->low_watermark >= item->offset ? REPLICA_STEP_DONE : REPLICA_STEP_WAIT;
}

static void deleted_fail(struct replica_item *base, int16_t error)
{
    struct deleted *item = container_of(base, struct deleted, base);
    item->out->error_code = error;
    item->out->low_watermark = -1;
}

void handle_delete_records(struct shard *shard, struct request *request)
{
    static const struct replica_request_type type = {
        .item_bytes = sizeof(struct deleted),
        .state_bytes = sizeof(struct current_topic),
        .timeout_error = KAFKA_REQUEST_TIMED_OUT,
        .topic = start_topic,
        .locate = deleted_locate,
        .step = deleted_step,
        .fail = deleted_fail,
    };
    const struct delete_records_request *in = request->message;
    replica_request_start(request, &type, in->topics.count, MAX(in->timeout_ms, REPLICA_WAIT_MS));
}
