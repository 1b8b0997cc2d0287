/* fetch_response.c - builds a Fetch response from the merged items, on the home shard.
 *
 * The response points to no memory of a part or of the session, because other shards may free that
 * before the response is encoded. */
#include "gen/fetch_response.h"
#include "broker/activity/meter.h"
#include "broker/fetch/fetch.h"
#include "broker/fetch/fetch_old.h"
#include "broker/fetch/throttled.h"
#include "broker/quota/quotas.h"
#include "broker/response_memory.h"
#include "gen/tags/fetch_unsent.h"
#include "log/format/scan.h"
#include "net/connection/connection.h"

_Static_assert(FETCH_COPY_BYTES >= SCAN_UNVERIFIED_BYTES_MAX, "unverified ranges are copied");

/* ---- one partition --------------------------------------------------------------------------- */

static void fill_aborted(struct fetch *fetch,
                         const struct fetch_item *item,
                         struct fetch_response_partition_data *out)
{
    bool unread = item->error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ||
                  item->error == KAFKA_UNKNOWN_TOPIC_ID ||
                  item->error == KAFKA_TOPIC_AUTHORIZATION_FAILED;
    /* Null for who did not ask, but empty, as by Kafka, where no log was asked at all. */
    out->aborted_transactions.count = fetch->reader.read_committed || unread ? 0 : -1;
    if (!fetch->reader.read_committed || out->records.size == 0 || item->aborted_count == 0) return;
    struct fetch_response_aborted_transaction *entries =
        broker_array(fetch->request, item->aborted_count, sizeof(*entries));
    if (entries == NULL) return; /* The arena has failed, so no response is sent. */
    out->aborted_transactions.items = entries;
    for (uint32_t i = 0; i < item->aborted_count; i++) {
        if (item->aborted[i].offset_first >= item->offset_next) continue;
        struct fetch_response_aborted_transaction *entry =
            &entries[out->aborted_transactions.count++];
        entry->producer_id = item->aborted[i].producer_id;
        entry->first_offset = item->aborted[i].offset_first;
    }
}

/* The log has checked the batches, or has just written them. A small copy is checked again, and
 * ends before its first damaged batch. The connection checks the headers of what it copies. */
static struct view records_of(struct fetch *fetch, uint32_t index)
{
    struct fetch_item *item = fetch->items[index];
    const struct tier_bytes *remote = &item->remote.data;
    if (item->size_bytes == 0) return VIEW_EMPTY;
    if (fetch->old != NULL) return fetch_old_records(fetch, index);
    if (remote->buf != NULL)
        return fetch_records_in_memory(fetch->request, buf_hold(remote->buf),
                                       view_of(remote->bytes.data, item->size_bytes));
    struct view records =
        item->copy == NULL ? fetch_part_records(item)
                           : fetch_records_in_memory(fetch->request, buf_hold(item->copy),
                                                     view_of(item->copy->data, item->size_bytes));
    if (records.external || records.size == 0) return records;
    records.size = scan_intact_bytes(records, &item->range);
    bool retriable = item->may_heal || records.size > 0;
    records.size = scan_fitting_bytes(records, &item->range);
    item->range.suspect = records.size < item->size_bytes;
    if (records.size == 0)
        fetch_item_fail(item, retriable ? KAFKA_KAFKA_STORAGE_ERROR : KAFKA_CORRUPT_MESSAGE);
    return records;
}

static bool has_unsent(const struct fetch_item *item, struct view records)
{
    return MAX(records.size > 0 ? item->offset_next : item->wanted.fetch_offset, 0) <
           item->offset_end;
}

static void fill(struct fetch *fetch, uint32_t index, struct fetch_response_partition_data *out)
{
    struct fetch_item *item = fetch->items[index];
    wire_struct_defaults(&wire_fetch_response_partition_data_shape, out);
    out->records = records_of(fetch, index);
    /* A healer waits for a replica that gives this error. */
    if (fetch->reader.heals && item->opening) item->error = KAFKA_REPLICA_NOT_AVAILABLE;
    /* Still being opened at the end of its wait: no high watermark is known. Without an error a
     * client would take -1 for one, and its position for the end. */
    if (item->high_watermark < 0 && item->error == KAFKA_NONE)
        item->error = KAFKA_NOT_LEADER_OR_FOLLOWER;
    out->partition_index = item->wanted.partition;
    out->error_code = item->error;
    if (fetch->reader.version <= 5 && item->error == KAFKA_KAFKA_STORAGE_ERROR)
        out->error_code = KAFKA_NOT_LEADER_OR_FOLLOWER;
    out->high_watermark = item->high_watermark;
    out->last_stable_offset = item->last_stable;
    out->log_start_offset = item->log_start;
    out->preferred_read_replica = item->read_replica;
    if (item->diverging) {
        out->diverging_epoch.epoch = item->diverging_epoch;
        out->diverging_epoch.end_offset = item->diverging_end;
    }
    fill_aborted(fetch, item, out);
    if (fetch->reader.replica_id >= 0 && has_unsent(item, out->records)) out->tags = FETCH_UNSENT;
    if (fetch->reader.heals || (item->peer.is_known && item->error == KAFKA_NONE))
        out->tags = heal_peer_encode(&fetch->request->arena, &item->peer);
    if (item->error == KAFKA_NONE) return;
    request_error(fetch->request, item->error);
    fetch_hint_leader(fetch, fetch_topic(fetch->node, &fetch->reader, &item->wanted), out);
}

static bool is_same_topic(const struct fetch *fetch,
                          const struct fetch_item *a,
                          const struct fetch_item *b)
{
    return fetch->reader.by_topic_id ? uuid_equal(a->wanted.topic_id, b->wanted.topic_id)
                                     : view_equal(a->wanted.name, b->wanted.name);
}

static void begin_topic(struct fetch *fetch, const struct fetch_wanted *wanted)
{
    struct fetch_response *response = fetch->output.response;
    struct fetch_response_fetchable_topic_response *topic =
        &response->responses.items[response->responses.count++];
    wire_struct_defaults(&wire_fetch_response_fetchable_topic_response_shape, topic);
    topic->topic = wanted->name;
    if (fetch->session != NULL && wanted->name.size > 0)
        topic->topic = arena_copy(&fetch->request->arena, wanted->name);
    topic->topic_id = wanted->topic_id;
    topic->partitions.items = fetch->output.free_entry;
}

static bool exceeds_memory(const struct fetch *fetch, uint32_t size_bytes, bool in_memory)
{
    const struct fetch_output *output = &fetch->output;
    const struct node *node = fetch->node;
    if (fetch_is_from_broker(&fetch->reader))
        return in_memory && output->memory_bytes + size_bytes > response_memory_for_broker(node);
    if (response_memory_is_low(node))
        return output->bytes + size_bytes > response_memory_for_consumer(node);
    return in_memory && output->memory_bytes + size_bytes > response_memory_for_consumer(node);
}

/* Records for which memory is short are left to the next fetch, like those beyond MaxBytes.
 * Converted records are limited while they are made. */
static void fit_memory(struct fetch *fetch, struct fetch_item *item)
{
    struct fetch_output *output = &fetch->output;
    bool in_memory =
        item->size_bytes <= FETCH_COPY_BYTES || item->remote.data.buf != NULL || item->copy != NULL;
    if (output->bytes > 0 && exceeds_memory(fetch, item->size_bytes, in_memory))
        item->size_bytes = 0;
    output->bytes += item->size_bytes;
    if (in_memory) output->memory_bytes += item->size_bytes;
}

/* Anybody can name such partitions, and as many as they like. A follower may only be ahead of this
 * broker's metadata. */
static bool is_refused(const struct fetch *fetch, int16_t error)
{
    if (error == KAFKA_TOPIC_AUTHORIZATION_FAILED) return true;
    return fetch->reader.replica_id < 0 &&
           (error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION || error == KAFKA_UNKNOWN_TOPIC_ID);
}

/* An incremental response leaves out a partition of which the client knows everything. */
static void output_next(struct fetch *fetch)
{
    struct fetch_output *output = &fetch->output;
    uint32_t index = output->next++;
    struct fetch_item *item = fetch->items[index];
    if (item->size_bytes > 0 && fetch->old == NULL) fit_memory(fetch, item);
    item->in_response = fetch->full || item->moved || item->size_bytes > 0 ||
                        item->error != KAFKA_NONE || item->diverging || item->read_replica >= 0;
    if (!item->in_response) return;
    output->has_refused |= is_refused(fetch, item->error);
    if (fetch->session != NULL && item->size_bytes > 0) item->rank = fetch->session->next_rank++;
    slice_spend(fetch->node->shard, fetch_item_units(item));
    if (output->last == NULL || !is_same_topic(fetch, output->last, item))
        begin_topic(fetch, &item->wanted);
    output->last = item;
    fill(fetch, index, output->free_entry++);
    output->response->responses.items[output->response->responses.count - 1].partitions.count++;
}

/* ---- the whole response ---------------------------------------------------------------------- */

/* Kafka does not count the listed errors as failed requests. */
static bool is_failure(int16_t error)
{
    switch (error) {
    case KAFKA_UNKNOWN_TOPIC_OR_PARTITION:
    case KAFKA_UNKNOWN_TOPIC_ID:
    case KAFKA_INCONSISTENT_TOPIC_ID:
    case KAFKA_TOPIC_AUTHORIZATION_FAILED:
    case KAFKA_NOT_LEADER_OR_FOLLOWER:
    case KAFKA_UNKNOWN_LEADER_EPOCH:
    case KAFKA_FENCED_LEADER_EPOCH:
    case KAFKA_REPLICA_NOT_AVAILABLE:
    case KAFKA_KAFKA_STORAGE_ERROR:
    case KAFKA_OFFSET_OUT_OF_RANGE:
    case KAFKA_OFFSET_MOVED_TO_TIERED_STORAGE: return false;
    default: return true;
    }
}

static void count_traffic(const struct fetch *fetch, const struct fetch_response *response)
{
    struct node *node = fetch->node;
    for (int32_t t = 0; t < response->responses.count; t++) {
        const struct fetch_response_fetchable_topic_response *sent = &response->responses.items[t];
        struct traffic_counts counts = {.reads = (uint64_t)sent->partitions.count};
        for (int32_t p = 0; p < sent->partitions.count; p++) {
            counts.consumed_bytes += sent->partitions.items[p].records.size;
            int16_t error = sent->partitions.items[p].error_code;
            if (UNLIKELY(error != KAFKA_NONE)) counts.failed_reads += is_failure(error);
        }
        if (fetch_is_from_broker(&fetch->reader)) counts.consumed_bytes = 0;
        const struct image_topic *topic = uuid_is_zero(sent->topic_id)
                                              ? image_topic(node->image, sent->topic)
                                              : image_topic_by_id(node->image, sent->topic_id);
        if (topic != NULL) traffic_count(&node->replicas->traffic, topic->id, counts);
    }
}

/* The records of a throttled fetch are not `sent`, but their partitions share its throttle time. */
static void count_activity(struct fetch *fetch, bool sent)
{
    uint64_t total_bytes = 0;
    for (uint32_t i = 0; i < fetch->item_count; i++)
        total_bytes += fetch->items[i]->size_bytes;
    for (uint32_t i = 0; total_bytes > 0 && i < fetch->item_count; i++) {
        const struct fetch_item *item = fetch->items[i];
        if (item->size_bytes == 0) continue;
        const struct image_topic *topic = fetch_topic(fetch->node, &fetch->reader, &item->wanted);
        if (topic == NULL) continue;
        int64_t offsets = MAX(item->offset_next - item->wanted.fetch_offset, 0);
        meter_count_records(fetch->node, fetch->request,
                            &(struct meter_records){
                                .key = {topic->id, item->wanted.partition},
                                .bytes = sent ? item->size_bytes : 0,
                                .records = sent ? (uint64_t)offsets : 0,
                                .share = (double)item->size_bytes / (double)total_bytes,
        });
    }
}

/* False: the client is above a quota, and the response has been emptied. A session goes on as if
 * nothing had been read; one that would begin here does not. */
static bool charge(struct fetch *fetch, struct fetch_response *response)
{
    struct request *request = fetch->request;
    bool follower = fetch_is_from_broker(&fetch->reader);
    if (follower) request->charged = true; /* Brokers are exempt. */
    if (!follower && request->subrequest != NULL) return true;
    bool throttled = !follower && quotas_fetch(fetch->node, request, response);
    if (UNLIKELY(fetch->node->meter != NULL) && !follower) count_activity(fetch, !throttled);
    if (!throttled) {
        count_traffic(fetch, response);
        return true;
    }
    throttled_note(fetch->node, request);
    response->responses.count = 0;
    if (fetch->session != NULL && fetch->full) {
        fetch->session->closed = true;
        response->session_id = 0;
    }
    return false;
}

/* The connection is best placed on the shard that has more than half of the items. */
static void note_owner(const struct fetch *fetch)
{
    uint32_t owner = CONNECTION_SEVERAL_OWNERS;
    if (fetch->node->count == 1 || fetch->request->connection == NULL || fetch->item_count == 0)
        return;
    for (uint64_t shards = fetch->part_shards; shards != 0; shards &= shards - 1)
        if (fetch->parts[fetch_first_shard(shards)]->item_count > fetch->item_count / 2)
            owner = fetch_first_shard(shards);
    connection_note_owner(fetch->request->connection, owner);
}

/* Returns the response's session id. After 0, the client sends a full fetch. */
static int32_t keep_or_close_session(struct fetch *fetch)
{
    struct fetch_session *session = fetch->session;
    if (session->index.count > 0 && !fetch->output.has_refused &&
        fetch_cache_keep(fetch->node, session))
        return session->id;
    session->closed = true;
    return 0;
}

static void respond_some(struct request *request)
{
    struct fetch *fetch = request->parked;
    struct fetch_response *response = fetch->output.response;
    while (fetch->output.next < fetch->item_count) {
        if (fetch->output.next > 0 && fetch_yield(request, respond_some)) return;
        output_next(fetch);
    }
    if (request->arena.failed) {
        fetch_fail(fetch);
        return;
    }
    if (fetch->session != NULL) response->session_id = keep_or_close_session(fetch);
    note_owner(fetch);
    fetch_detach(fetch, charge(fetch, response));
    request_reply(request, response);
}

void fetch_respond(struct fetch *fetch)
{
    struct request *request = fetch->request;
    struct fetch_output *output = &fetch->output;
    assert(fetch->phase == FETCH_RESPONDING);
    if (fetch_is_old(request) && fetch_old_begin(fetch)) return;
    output->response = request_response(request);
    struct fetch_response_fetchable_topic_response *topics =
        arena_take(&request->arena, fetch->item_count * sizeof(*topics));
    output->free_entry =
        arena_take(&request->arena, fetch->item_count * sizeof(*output->free_entry));
    if (request->arena.failed) {
        fetch_fail(fetch);
        return;
    }
    output->response->responses.items = topics;
    respond_some(request);
}
