/* leader_epoch.c - OffsetForLeaderEpoch. It uses the log end offset, so it does not wait for a
 * sync. Only the leader responds, unless a replica's position is requested (log_comparison.h). */
#include "base/copy_ranges.h"
#include "broker/broker.h"
#include "broker/replica/replica.h"
#include "broker/replica/replica_request.h"
#include "broker/security/auth.h"
#include "gen/offset_for_leader_epoch_request.h"
#include "gen/offset_for_leader_epoch_response.h"
#include "log/log_damage.h"

struct epoch {
    struct replica_item base;
    const struct offset_for_leader_epoch_request_offset_for_leader_partition *in;
    struct offset_for_leader_epoch_response_epoch_end_offset *out;
};

/* The topic whose partitions are being started. */
struct current_topic {
    const struct offset_for_leader_epoch_request_offset_for_leader_topic *in;
    struct offset_for_leader_epoch_response_offset_for_leader_topic_result *out;
};

static int32_t start_topic(struct request *request, void *response, void *state, int32_t t)
{
    const struct offset_for_leader_epoch_request *in = request->message;
    struct offset_for_leader_epoch_response *out = response;
    struct current_topic *topic = state;
    out->topics.items = replica_request_grow(request, out->topics.items, t, sizeof(*topic->out));
    if (out->topics.items == NULL) return 0;
    topic->in = &in->topics.items[t];
    topic->out = &out->topics.items[out->topics.count++];
    int32_t count = MAX(topic->in->partitions.count, 0);
    wire_struct_defaults(
        &wire_offset_for_leader_epoch_response_offset_for_leader_topic_result_shape, topic->out);
    topic->out->topic = topic->in->topic;
    topic->out->partitions.items =
        broker_array(request, (size_t)count, sizeof(*topic->out->partitions.items));
    return count;
}

static int16_t epoch_locate(struct replica_item *base, void *state, int32_t p, struct replica **out)
{
    struct epoch *item = container_of(base, struct epoch, base);
    struct current_topic *topic = state;
    struct request *request = base->request;
    struct node *node = node_of(request->shard);
    item->in = &topic->in->partitions.items[p];
    item->out = &topic->out->partitions.items[topic->out->partitions.count++];
    wire_struct_defaults(&wire_offset_for_leader_epoch_response_epoch_end_offset_shape, item->out);
    item->out->partition = item->in->partition;
    if (!auth_probe(request, AUTH_CLUSTER_ACTION, AUTH_CLUSTER, AUTH_CLUSTER_NAME) &&
        !auth_allows(request, AUTH_DESCRIBE, AUTH_TOPIC, topic->in->topic))
        return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    const struct image_topic *known = image_topic(node->image, topic->in->topic);
    if (known == NULL) return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (log_position_request_present(item->in->tags)) {
        *out = replica_get(node, known, item->in->partition);
        if (*out == NULL) return KAFKA_NOT_LEADER_OR_FOLLOWER;
        return (*out)->log == NULL ? KAFKA_KAFKA_STORAGE_ERROR : KAFKA_NONE;
    }
    int32_t current = item->in->current_leader_epoch; /* In this API only -1 means "none". */
    int16_t error = replica_leader(node, known, item->in->partition, current, out);
    return error == KAFKA_NONE && current < -1 ? KAFKA_FENCED_LEADER_EPOCH : error;
}

/* Before version 3 there is no replica id. Tools that inspect a log name no current epoch. */
static bool is_from_consumer(const struct epoch *item)
{
    const struct offset_for_leader_epoch_request *in = item->base.request->message;
    if (in->replica_id >= 0 || item->in->tags.size > 0) return false;
    return in->replica_id == -1 || item->in->current_leader_epoch >= 0;
}

/* A consumer with an epoch of an earlier range has read the source's records, there or here. This
 * log has the same records up to its next promotion (base/copy_ranges.h). Until then, every
 * leader copies the same records, so no election ends an epoch's records either. */
static struct log_epoch_end end_for_consumer(struct replica *replica, int32_t epoch)
{
    const struct log *log = replica->log;
    int32_t range = copy_range_of(epoch);
    int32_t latest = copy_range_of(log_epoch_latest(log));
    bool is_copy = !copy_range_is_writable(latest) && replica_is_restoring(replica);
    if (epoch < 0 || epoch > log_epoch_latest(log) || (range == latest && !is_copy))
        return log_epoch_end(log, epoch);
    while (range < latest) {
        int64_t end = log_epoch_end(log, (range + 1) * COPY_RANGE_EPOCHS - 1).end;
        range = MAX(copy_range_of(log_epoch_at(log, end)), range + 1);
        if (copy_range_is_writable(range)) return (struct log_epoch_end){epoch, end};
    }
    return (struct log_epoch_end){epoch, log_end_assigned(log)};
}

static enum replica_step epoch_step(struct replica_item *base)
{
    struct epoch *item = container_of(base, struct epoch, base);
    const struct replica *replica = base->wait.replica;
    uint8_t scrub;
    if (log_position_request_present(item->in->tags)) {
        /* The error says that the position may be a deleted topic's. */
        if (replica_is_unidentified(replica)) item->out->error_code = KAFKA_KAFKA_STORAGE_ERROR;
        struct log_position position = replica_position(replica);
        uint8_t *tags = broker_array(base->request, LOG_POSITION_TAGS_BYTES, 1);
        if (tags != NULL) item->out->tags = log_position_write(&position, tags);
    } else if (partition_role(replica->state) != PARTITION_LEADER) {
        return replica_item_fail(base, KAFKA_NOT_LEADER_OR_FOLLOWER);
    } else if (leader_check_read(item->in->tags, &scrub)) {
        if (scrub == 1 && auth_is_broker(base->request)) log_scrub(replica->log);
        struct replica_copy copy = repair_copy_of(base->wait.replica);
        copy.scrub_left_bytes =
            MAX(log_scrub_left_bytes(replica->log), replica_damage_is_busy(replica));
        if (log_scrub_failure(replica->log).error != 0) copy.end = -1; /* It confirms no record. */
        struct view tags = repair_copy_write(&base->request->arena, &copy, 0);
        if (!tags.null) item->out->tags = tags;
    }
    /* An unknown epoch resets a consumer's position, and a successor may have that epoch. */
    enum replica_step next;
    if (is_from_consumer(item) && item->in->leader_epoch > partition_leader_epoch(replica->state) &&
        !replica_item_confirm(base, &next))
        return next;
    struct log_epoch_end end = is_from_consumer(item)
                                   ? end_for_consumer(base->wait.replica, item->in->leader_epoch)
                                   : log_epoch_end(replica->log, item->in->leader_epoch);
    item->out->leader_epoch = end.epoch;
    item->out->end_offset = end.end;
    return REPLICA_STEP_DONE;
}

static void epoch_fail(struct replica_item *base, int16_t error)
{
    struct epoch *item = container_of(base, struct epoch, base);
    item->out->error_code = error;
}

void handle_offset_for_leader_epoch(struct shard *shard, struct request *request)
{
    static const struct replica_request_type type = {
        .item_bytes = sizeof(struct epoch),
        .state_bytes = sizeof(struct current_topic),
        .timeout_error = KAFKA_NOT_LEADER_OR_FOLLOWER,
        .followers_serve = true,
        .topic = start_topic,
        .locate = epoch_locate,
        .step = epoch_step,
        .fail = epoch_fail,
    };
    const struct offset_for_leader_epoch_request *in = request->message;
    replica_request_start(request, &type, in->topics.count, REPLICA_WAIT_MS);
}
