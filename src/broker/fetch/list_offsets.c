/* list_offsets.c - ListOffsets: offsets by position and by time.
 *
 * Special timestamps are answered from the log's ends; times are looked up in the background by a
 * query for each partition, and the request is answered when the last one is back. Of a tiered
 * partition, the remote part is searched too.
 */
#include "broker/broker.h"
#include "broker/fetch/list_times.h"
#include "broker/replica/replica.h"
#include "broker/replica/replica_request.h"
#include "broker/security/auth.h"
#include "broker/tier/tier.h"
#include "broker/tier/tier_read.h"
#include "core/names.h"
#include "gen/list_offsets_request.h"
#include "gen/list_offsets_response.h"
#include "log/log_remote.h"

#define LIST_OFFSETS_WAIT_MS 30000 /* Kafka's default request.timeout.ms. */
#define CONSUMER_REPLICA_ID  (-1)
#define DEBUGGING_REPLICA_ID (-2)

enum offset_place {
    OFFSET_LATEST = -1,
    OFFSET_EARLIEST = -2,
    OFFSET_MAX_TIMESTAMP = -3,
    OFFSET_EARLIEST_LOCAL = -4,
    OFFSET_LATEST_TIERED = -5,
    OFFSET_EARLIEST_PENDING = -6
};

struct listed {
    struct replica_item base;
    struct log_query query;
    struct tier_search search;
    int64_t max_from; /* The largest remote timestamp is not below this offset. */
    bool climbing;    /* See listed_remote_max(). */
    bool queried;
    int64_t timestamp;
    int32_t old_max;          /* Version 0: how many offsets are wanted. */
    struct list_times *times; /* NULL unless the request asks for them. */
    struct list_offsets_response_list_offsets_partition_response *out;
};

/* With the debugging replica id, a follower responds too. */
static bool listed_for_debugging(const struct listed *item)
{
    const struct list_offsets_request *in = item->base.request->message;
    return in->replica_id == DEBUGGING_REPLICA_ID;
}

/* Brokers and debugging tools see the log end offset. */
static bool listed_for_broker(const struct listed *item)
{
    const struct list_offsets_request *in = item->base.request->message;
    return in->replica_id >= 0 || listed_for_debugging(item);
}

/* What this reader may see. */
static int64_t listed_end(const struct listed *item)
{
    const struct list_offsets_request *in = item->base.request->message;
    const struct log *log = item->base.wait.replica->log;
    if (listed_for_broker(item)) return log_end_assigned(log);
    return in->isolation_level == 1 ? log_last_stable(log) : log_high_watermark(log);
}

static int16_t listed_supported(int16_t version, int64_t timestamp)
{
    static const int16_t since[] = {0, 0, 0, 7, 8, 9, 11};
    if (timestamp >= 0) return KAFKA_NONE;
    if (timestamp < OFFSET_EARLIEST_PENDING) return KAFKA_UNSUPPORTED_VERSION;
    return version >= since[-timestamp] ? KAFKA_NONE : KAFKA_UNSUPPORTED_VERSION;
}

/* The offset may be at or above the high watermark. A new leader's can still be below what its
 * predecessor reported, and offsets must not go backwards (KIP-207). */
static enum replica_step listed_at_end(struct listed *item)
{
    const struct replica *replica = item->base.wait.replica;
    if (!replica->replicated || listed_for_broker(item) ||
        log_high_watermark(replica->log) >= partition_leader_epoch_start(replica->state))
        return REPLICA_STEP_DONE;
    item->out->offset = item->out->leader_epoch = -1;
    return replica_item_fail(&item->base, item->base.request->version >= 5
                                              ? KAFKA_OFFSET_NOT_AVAILABLE
                                              : KAFKA_LEADER_NOT_AVAILABLE);
}

static void listed_query_done(struct log_query *query)
{
    replica_item_resume(&container_of(query, struct listed, query)->base);
}

/* How long the request may wait for remote storage. */
static int32_t remote_timeout_ms(const struct request *request)
{
    const struct list_offsets_request *in = request->message;
    int64_t timeout_ms = request->version >= 10 ? in->timeout_ms : 0;
    if (timeout_ms <= 0)
        timeout_ms = broker_setting_number(node_of(request->shard),
                                           "remote.list.offsets.request.timeout.ms");
    return (int32_t)MIN(timeout_ms, INT32_MAX - LIST_OFFSETS_WAIT_MS);
}

/* A remote lookup has failed, or has returned LOG_LATER. */
static enum replica_step listed_remote_pending(struct listed *item, int result)
{
    const struct request *request = item->base.request;
    int64_t until_ms = request->arrived_ms + remote_timeout_ms(request);
    if (result != LOG_LATER)
        return replica_item_fail(&item->base, replica_read_error(NULL, -1, result));
    if (io_now_ms(request->shard->io) >= until_ms)
        return replica_item_fail(&item->base, KAFKA_REQUEST_TIMED_OUT);
    tier_read_wake_at(item->base.wait.replica, until_ms);
    return REPLICA_STEP_WAIT;
}

/* Search the remote part for `timestamp_ms`. If it is found, it becomes the query's result. */
static int listed_search_remote(struct listed *item, int64_t timestamp_ms)
{
    struct tier_time_found found;
    item->search.timestamp_ms = timestamp_ms;
    int result = tier_read_time(item->base.wait.replica, &item->search, &found);
    if (result != LOG_OK) return result;
    item->query.result = LOG_OK;
    item->query.offset = found.offset;
    item->query.found_timestamp_ms = found.timestamp_ms;
    item->query.leader_epoch = found.leader_epoch;
    return LOG_OK;
}

/* The local query finds nothing while its largest timestamp is in a batch that is not written. */
static bool listed_local_is_larger(const struct listed *item, int64_t timestamp_ms)
{
    struct log *log = item->base.wait.replica->log;
    if (item->query.result == LOG_OK) return item->query.found_timestamp_ms > timestamp_ms;
    struct log_segment_info info;
    for (uint32_t i = 0; log_segment_describe(log, i, &info) == LOG_OK; i++)
        if (info.size_bytes > 0 && info.largest_ms > timestamp_ms) return true;
    return false;
}

/* After the local query. Kafka overlooks a largest timestamp that is remote (KAFKA-17552). A
 * segment whose largest timestamp lies below the log start offset is passed over. */
static int listed_search_remote_max(struct listed *item)
{
    struct replica *replica = item->base.wait.replica;
    for (;;) {
        int64_t start = MAX(log_start(replica->log), item->max_from);
        struct tier_found found;
        if (!tier_read_is_remote(replica, start)) return LOG_NOT_FOUND;
        enum tier_lookup lookup = tier_find_time(replica, start, LOG_MAX_TIMESTAMP, &found);
        if (lookup != TIER_FOUND) return lookup == TIER_LOADING ? LOG_LATER : LOG_NOT_FOUND;
        int64_t largest_ms = found.segment->max_timestamp_ms;
        if (largest_ms < 0 || listed_local_is_larger(item, largest_ms)) return LOG_NOT_FOUND;
        bool partly_deleted = found.segment->offset_first < log_start(replica->log);
        int result = listed_search_remote(item, largest_ms);
        if (result != LOG_NOT_FOUND || !partly_deleted) return result;
        assert(found.offset_end > start);
        item->max_from = found.offset_end;
        item->search = (struct tier_search){.offset = item->max_from};
    }
}

/* The rest of a segment that was passed over may still have the largest timestamp, so search it for
 * ever larger ones. */
static int listed_remote_max(struct listed *item)
{
    if (!item->climbing) {
        int result = listed_search_remote_max(item);
        if (item->max_from == 0 || (result != LOG_OK && result != LOG_NOT_FOUND)) return result;
        if (item->query.result != LOG_OK && listed_local_is_larger(item, -1)) return result;
        item->climbing = true;
        item->search = (struct tier_search){.timestamp_ms = MAX(item->query.found_timestamp_ms, 0)};
    }
    int result;
    while ((result = listed_search_remote(item, item->search.timestamp_ms)) == LOG_OK &&
           item->query.found_timestamp_ms < INT64_MAX)
        item->search.timestamp_ms = item->query.found_timestamp_ms + 1;
    return result;
}

/* Whether the remote part has the answer (LOG_OK) or not (LOG_NOT_FOUND). A search by time comes
 * before the local query, and again after it, for what retention has deleted meanwhile. */
static int listed_remote(struct listed *item)
{
    if (!log_is_tiered(item->base.wait.replica->log)) return LOG_NOT_FOUND;
    if (item->timestamp != OFFSET_MAX_TIMESTAMP) return listed_search_remote(item, item->timestamp);
    bool answered = item->query.result == LOG_OK || item->query.result == LOG_NOT_FOUND;
    return item->queried && answered ? listed_remote_max(item) : LOG_NOT_FOUND;
}

static enum replica_step listed_by_time(struct listed *item)
{
    struct log_query *query = &item->query;
    int remote = listed_remote(item);
    if (remote != LOG_OK && remote != LOG_NOT_FOUND) return listed_remote_pending(item, remote);
    if (remote == LOG_NOT_FOUND && !item->queried) {
        item->queried = true;
        query->log = item->base.wait.replica->log;
        query->timestamp_ms =
            item->timestamp == OFFSET_MAX_TIMESTAMP ? LOG_MAX_TIMESTAMP : item->timestamp;
        query->done = listed_query_done;
        log_query_start(query);
        return REPLICA_STEP_JOB;
    }
    if (query->result == LOG_NOT_FOUND) return listed_at_end(item);
    if (query->result != LOG_OK)
        return replica_item_fail(&item->base,
                                 replica_read_error(item->base.wait.replica, -1, query->result));
    /* The largest timestamp is often in a record that arrived after this request. */
    if (replica_sync_pending(item->base.wait.replica, query->offset + 1)) return REPLICA_STEP_WAIT;
    if (query->offset >= listed_end(item)) return listed_at_end(item);
    item->out->offset = query->offset;
    item->out->timestamp = query->found_timestamp_ms;
    item->out->leader_epoch = query->leader_epoch;
    return REPLICA_STEP_DONE;
}

/* A follower starts after a copy of `offset`. If that had other records than the log, a
 * reassignment would delete the only replica with the skipped ones. */
static enum replica_step listed_for_new_follower(struct listed *item, int64_t offset)
{
    const struct list_offsets_request *in = item->base.request->message;
    if (in->replica_id < 0) return REPLICA_STEP_DONE;
    enum tier_lookup lookup = tier_find_start(item->base.wait.replica, offset);
    if (lookup == TIER_FOUND) return REPLICA_STEP_DONE;
    item->out->offset = item->out->leader_epoch = -1;
    return lookup == TIER_LOADING ? listed_remote_pending(item, LOG_LATER)
                                  : replica_item_fail(&item->base, KAFKA_OFFSET_NOT_AVAILABLE);
}

/* The highest remote offset, or the first offset that is still to be copied. Unlike Kafka's, the
 * latter may be the end of the log: a new follower asks for it, and would stall on -1. */
static enum replica_step listed_tiered(struct listed *item)
{
    struct replica *replica = item->base.wait.replica;
    int64_t offset, start = log_start(replica->log), end = listed_end(item);
    if (!log_is_tiered(replica->log)) return REPLICA_STEP_DONE;
    if (tier_highest_offset(replica, &offset) == TIER_LOADING)
        return listed_remote_pending(item, LOG_LATER);
    if (item->timestamp == OFFSET_EARLIEST_PENDING) {
        if (offset >= 0 || !tier_read_is_remote(replica, start)) offset = MAX(offset + 1, start);
        end++;
    }
    if (offset < 0) return REPLICA_STEP_DONE;
    if (offset >= end) return listed_at_end(item);
    item->out->offset = offset;
    item->out->leader_epoch = log_epoch_at(replica->log, offset);
    return listed_for_new_follower(item, offset - (item->timestamp == OFFSET_EARLIEST_PENDING));
}

/* Version 0 knows no times of records: it lists where segments begin, and the end, each with the
 * time of its file. */
struct old_place {
    int64_t offset;
    int64_t time_ms;
};

/* The place number `at`, from the oldest. False: there are no more. */
static bool old_place_at(const struct listed *item, uint32_t at, struct old_place *out)
{
    const struct log *log = item->base.wait.replica->log;
    int64_t base, modified_ms;
    if (log_segment_age(log, at, &base, &modified_ms)) {
        if (at == 0 && log_is_tiered(log)) base = log_start(log);
        *out = (struct old_place){MAX(base, log_start(log)), modified_ms};
        return true;
    }
    /* Behind the last segment, if it is not empty: the end. */
    if (at == 0 || !log_segment_age(log, at - 1, &base, &modified_ms)) return false;
    *out = (struct old_place){log_end_assigned(log), io_wall_ms(item->base.wait.replica->node->io)};
    return out->offset > base;
}

/* How many places, from the oldest, are not younger than the time asked for. */
static uint32_t old_places(const struct listed *item)
{
    struct old_place place;
    uint32_t count = 0, upto = 0;
    while (old_place_at(item, count, &place)) {
        count++;
        if (item->timestamp >= 0 && place.time_ms <= item->timestamp) upto = count;
    }
    if (item->timestamp == OFFSET_EARLIEST) return MIN(count, 1u);
    return item->timestamp == OFFSET_LATEST ? count : upto;
}

static void listed_old(struct listed *item)
{
    int64_t high_watermark = log_high_watermark(item->base.wait.replica->log);
    uint32_t left = old_places(item);
    uint32_t room = MIN(left, (uint32_t)MAX(item->old_max, 0));
    int64_t *offsets = broker_array(item->base.request, room, sizeof(*offsets));
    item->out->old_style_offsets.items = offsets;
    int32_t count = 0;
    for (; offsets != NULL && (uint32_t)count < room && left > 0; left--) {
        struct old_place place;
        if (!old_place_at(item, left - 1, &place)) break;
        bool beyond = !listed_for_broker(item) && place.offset > high_watermark;
        if (beyond && count > 0) continue; /* It stands there already, as the high watermark. */
        offsets[count++] = beyond ? high_watermark : place.offset;
    }
    item->out->old_style_offsets.count = count;
}

static enum replica_step listed_step(struct replica_item *base)
{
    struct listed *item = container_of(base, struct listed, base);
    struct log *log = item->base.wait.replica->log;
    int32_t epoch = partition_leader_epoch(item->base.wait.replica->state);
    if (item->base.request->version == 0) {
        listed_old(item);
        return REPLICA_STEP_DONE;
    }
    if (item->times != NULL) {
        enum replica_step next = list_times_step(item->times, base, &item->out->tags);
        if (next != REPLICA_STEP_DONE) return next;
        item->times = NULL;
    }
    switch (item->timestamp) {
    case OFFSET_LATEST:
        item->out->offset = listed_end(item);
        item->out->leader_epoch = epoch;
        return listed_at_end(item);
    case OFFSET_EARLIEST:
    case OFFSET_EARLIEST_LOCAL:
        item->out->offset =
            item->timestamp == OFFSET_EARLIEST ? log_start(log) : log_local_start(log);
        item->out->leader_epoch = log_epoch_at(log, item->out->offset);
        return listed_for_new_follower(item, item->out->offset - 1);
    case OFFSET_LATEST_TIERED:
    case OFFSET_EARLIEST_PENDING: return listed_tiered(item);
    default: return listed_by_time(item);
    }
}

static void listed_fail(struct replica_item *base, int16_t error)
{
    struct listed *item = container_of(base, struct listed, base);
    item->out->error_code = error;
}

static struct view partition_key(const struct list_offsets_request_list_offsets_topic *topic,
                                 int32_t at)
{
    return view_of(&topic->partitions.items[at].partition_index, sizeof(int32_t));
}

/* The topic whose partitions are being started. */
struct current_topic {
    const struct list_offsets_request_list_offsets_topic *in;
    struct list_offsets_response_list_offsets_topic_response *out;
    struct names seen; /* Its partitions, with how often the request names each. */
};

static int32_t start_topic(struct request *request, void *response, void *state, int32_t t)
{
    const struct list_offsets_request *in = request->message;
    struct list_offsets_response *out = response;
    struct current_topic *topic = state;
    out->topics.items = replica_request_grow(request, out->topics.items, t, sizeof(*topic->out));
    if (out->topics.items == NULL) return 0;
    topic->in = &in->topics.items[t];
    topic->out = &out->topics.items[out->topics.count++];
    int32_t count = MAX(topic->in->partitions.count, 0);
    wire_struct_defaults(&wire_list_offsets_response_list_offsets_topic_response_shape, topic->out);
    topic->out->name = topic->in->name;
    topic->out->partitions.items =
        broker_array(request, (size_t)count, sizeof(*topic->out->partitions.items));
    uint64_t seed = io_random(request->shard->io, IO_RANDOM_HASH);
    if (!names_init(&topic->seen, &request->arena, (uint32_t)count, seed)) return 0;
    for (int32_t p = 0; p < count; p++)
        (void)names_see(&topic->seen, partition_key(topic->in, p));
    return count;
}

static bool may_list(struct request *request, struct view topic)
{
    const struct list_offsets_request *in = request->message;
    return in->replica_id == CONSUMER_REPLICA_ID
               ? auth_allows(request, AUTH_DESCRIBE, AUTH_TOPIC, topic)
               : auth_is_broker(request);
}

static int16_t listed_locate(struct replica_item *base,
                             void *state,
                             int32_t p,
                             struct replica **out)
{
    struct listed *item = container_of(base, struct listed, base);
    struct current_topic *topic = state;
    struct request *request = base->request;
    struct node *node = node_of(request->shard);
    const struct list_offsets_request_list_offsets_partition *in = &topic->in->partitions.items[p];
    struct view key = partition_key(topic->in, p);
    bool duplicate = request->version > 0 && names_seen(&topic->seen, key) > 1;
    if (duplicate && names_place(&topic->seen, key) < (uint32_t)topic->out->partitions.count)
        return KAFKA_NONE; /* Its error is in the response already. */
    item->out = &topic->out->partitions.items[topic->out->partitions.count++];
    wire_struct_defaults(&wire_list_offsets_response_list_offsets_partition_response_shape,
                         item->out);
    item->out->partition_index = in->partition_index;
    item->timestamp = in->timestamp;
    item->old_max = in->max_num_offsets;
    base->needs_sync = in->timestamp >= OFFSET_LATEST || in->timestamp == OFFSET_MAX_TIMESTAMP;
    if (!may_list(request, topic->in->name)) return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    if (duplicate) return KAFKA_INVALID_REQUEST;
    int16_t error = listed_supported(request->version, in->timestamp);
    if (error != KAFKA_NONE) return error;
    const struct image_topic *known = image_topic(node->image, topic->in->name);
    if (known == NULL) return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (in->tags.size > 0 && in->timestamp == OFFSET_EARLIEST)
        item->times =
            list_times_new(request, in->tags, request->arrived_ms + remote_timeout_ms(request));
    error = replica_leader(node, known, in->partition_index, in->current_leader_epoch, out);
    bool follower = error == KAFKA_NOT_LEADER_OR_FOLLOWER && *out != NULL &&
                    partition_role((*out)->state) == PARTITION_FOLLOWER;
    return follower && listed_for_debugging(item) ? KAFKA_NONE : error;
}

void handle_list_offsets(struct shard *shard, struct request *request)
{
#define LIST_OFFSETS_TYPE(followers)                                                               \
    {                                                                                              \
        .item_bytes = sizeof(struct listed), .state_bytes = sizeof(struct current_topic),          \
        .timeout_error = KAFKA_LEADER_NOT_AVAILABLE, .followers_serve = (followers),               \
        .topic = start_topic, .locate = listed_locate, .step = listed_step, .fail = listed_fail,   \
    }
    static const struct replica_request_type leader_only = LIST_OFFSETS_TYPE(false);
    static const struct replica_request_type any_replica = LIST_OFFSETS_TYPE(true);
    const struct list_offsets_request *in = request->message;
    int32_t wait_ms = LIST_OFFSETS_WAIT_MS;
    if (node_of(shard)->tier != NULL) /* A remote lookup's own timeout must come first. */
        wait_ms = MAX(wait_ms, remote_timeout_ms(request) + REPLICA_WAIT_MS);
    replica_request_start(request,
                          in->replica_id == DEBUGGING_REPLICA_ID ? &any_replica : &leader_only,
                          in->topics.count, wait_ms);
}
