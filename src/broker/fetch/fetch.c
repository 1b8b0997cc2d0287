/* fetch.c - Fetch: find the bytes of each partition, send them from the file, or wait for more.
 *
 * A fetch is a list of items, taken from the request or from its session. Reading all items says
 * whether there is enough to answer; if not, the fetch lets go of what it found,
 * waits on its replicas until something moved that it may read, and reads anew at the end of that
 * turn, so that many appends in one turn cost one look. The first partition with data may exceed
 * the limits by one batch, no other one does (10.4). Reading and building the response are sliced.
 *
 * Kafka returns every record that was acknowledged before the fetch arrived. A consumer's fetch
 * that reaches the high watermark therefore also waits until such records are synced.
 *
 * Records in remote storage are answered as soon as they have arrived, whatever min_bytes says, and
 * never delay the records of other partitions. */
#include "broker/fetch/fetch.h"

#include "broker/fetch/fetch_old.h"
#include "broker/fetch/fetch_session.h"
#include "broker/quota/quotas.h"
#include "broker/replica/replica_request.h"
#include "broker/security/auth.h"
#include "gen/fetch_request.h"
#include "gen/fetch_response.h"
#include "log/format/scan.h"
#include "net/subrequest.h"

_Static_assert(FETCH_COPY_BYTES >= SCAN_UNVERIFIED_BYTES_MAX, "unverified ranges are copied");

/* Slice units (net/slice.h) of an item with records: it may need a few system calls. */
#define FETCH_RECORDS_UNITS 5u
/* Remote records are also copied and checksummed. */
#define REMOTE_BYTES_PER_UNIT 4096u
/* They stay in memory until they are sent, so no further partition adds any beyond this. */
#define REMOTE_BYTES_MAX (8u * 1024u * 1024u)

/* request_yield_if_due() that also stops the CPU clock which fetches_resume() has started. */
static bool fetch_yield(struct request *request, void (*resume)(struct request *request))
{
    if (!request_yield_if_due(request, resume)) return false;
    request_rest(request);
    return true;
}

void fetch_item_release(struct fetch_item *item)
{
    log_range_release(&item->range);
    item->remote.data.buf = buf_release(item->remote.data.buf);
}

static void fetch_release(struct fetch *fetch)
{
    for (uint32_t i = 0; i < fetch->item_count; i++)
        fetch_item_release(&fetch->items[i]);
}

/* ---- reading one partition ------------------------------------------------------------------- */

static const struct image_topic *fetch_topic(struct fetch *fetch, const struct fetch_item *item)
{
    return fetch->by_topic_id ? image_topic_by_id(fetch->node->image, item->wanted.topic_id)
                              : image_topic(fetch->node->image, item->wanted.name);
}

static int16_t fetch_locate(struct fetch *fetch, struct fetch_item *item)
{
    const struct image_topic *topic = fetch_topic(fetch, item);
    if (topic == NULL && fetch->by_topic_id)
        return item->cached != NULL && item->cached->known ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION
                                                           : KAFKA_UNKNOWN_TOPIC_ID;
    if (item->cached != NULL) item->cached->known = topic != NULL;
    struct view name = topic != NULL ? topic->name : item->wanted.name;
    bool allowed = fetch->replica_id >= 0
                       ? auth_is_broker(fetch->request)
                       : auth_allows(fetch->request, AUTH_READ, AUTH_TOPIC, name);
    if (!allowed) return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    if (topic == NULL) return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    int16_t error = fetch_is_old(fetch->request) ? fetch_old_check(fetch, topic) : KAFKA_NONE;
    if (error != KAFKA_NONE) return error;
    struct replica *replica = NULL;
    error = replica_leader(fetch->node, topic, item->wanted.partition, item->wanted.leader_epoch,
                           &replica);
    if (replica == NULL) return error;
    replica_wait_on(replica, &item->wait);
    if (item->sync_offset < 0) item->sync_offset = replica->acked_end;
    return error == KAFKA_NOT_LEADER_OR_FOLLOWER && fetch_may_read(fetch, replica) ? KAFKA_NONE
                                                                                   : error;
}

/* The upper end for this reader. */
static int64_t fetch_bound(const struct fetch *fetch, const struct replica *replica)
{
    if (fetch->replica_id != -1) return log_end_written(replica->log);
    return fetch->read_committed ? log_last_stable(replica->log) : log_high_watermark(replica->log);
}

/* Has the log a different past than the fetcher? Then the answer says from where. */
static int16_t fetch_diverging(struct fetch_item *item)
{
    if (item->wanted.last_fetched_epoch < 0) return KAFKA_NONE;
    struct log_epoch_end end =
        log_epoch_end(item->wait.replica->log, item->wanted.last_fetched_epoch);
    if (end.end < 0 || item->wanted.fetch_offset < log_start(item->wait.replica->log))
        return KAFKA_OFFSET_OUT_OF_RANGE;
    item->diverging =
        end.epoch < item->wanted.last_fetched_epoch || end.end < item->wanted.fetch_offset;
    item->diverging_epoch = end.epoch;
    item->diverging_end = end.end;
    return KAFKA_NONE;
}

/* In the same slice as the range was found. That stays readable if retention or compaction removes
 * its segment, but the segment's transaction index does not. */
static int fetch_find_aborted(struct fetch *fetch, struct fetch_item *item)
{
    struct log_read read = {.offset = item->wanted.fetch_offset,
                            .offset_end = item->range.offset_next};
    for (;;) {
        int result = tier_read_aborted(item->wait.replica, &read, &item->remote, item->aborted,
                                       item->aborted_capacity, &item->aborted_count);
        if (result != LOG_OK || item->aborted_count <= item->aborted_capacity) return result;
        uint32_t capacity = MAX(item->aborted_count, 2 * item->aborted_capacity);
        struct log_aborted *room = broker_array(fetch->request, capacity, sizeof(*room));
        if (room == NULL) return LOG_E_MEMORY;
        item->aborted = room;
        item->aborted_capacity = capacity;
    }
}

static int16_t fetch_find_range(struct fetch *fetch,
                                struct fetch_item *item,
                                struct log_read read,
                                bool unsynced)
{
    struct replica *replica = item->wait.replica;
    int result = LOG_OK;
    if (fetch->pass.remote_bytes >= REMOTE_BYTES_MAX && tier_read_is_remote(replica, read.offset))
        read.max_bytes = 0;
    if (read.offset < read.offset_end)
        result = tier_read_records(replica, &read, &item->range, &item->remote);
    int64_t reached = item->range.size_bytes > 0 ? item->range.offset_next : read.offset;
    if (unsynced && reached >= item->high_watermark) fetch->pass.unsynced = true;
    if (result == LOG_OK && fetch->read_committed && item->range.size_bytes > 0)
        result = fetch_find_aborted(fetch, item);
    if (result != LOG_OK) fetch_item_release(item);
    item->opening = result == LOG_LATER;
    if (item->remote.data.buf != NULL) {
        fetch->pass.urgent = true;
        fetch->pass.remote_bytes += item->range.size_bytes;
    }
    if (item->opening && tier_read_is_remote(replica, read.offset))
        fetch->pass.downloading = true;
    else if (item->opening)
        fetch->pass.opening = true;
    return item->opening ? KAFKA_NONE : replica_read_error(result);
}

/* NONE, also when the log is still being opened (`item->opening`), or the partition's error. */
static int16_t fetch_read(struct fetch *fetch,
                          struct fetch_item *item,
                          uint32_t max_bytes,
                          bool min_one)
{
    int16_t error = fetch_locate(fetch, item);
    if (error != KAFKA_NONE) return error;
    int result = replica_open(item->wait.replica);
    item->opening = result == LOG_LATER;
    fetch->pass.opening |= item->opening;
    if (item->opening) return KAFKA_NONE;
    if (result != LOG_OK) return replica_error(result);
    if (!fetch_may_read(fetch, item->wait.replica)) return KAFKA_NOT_LEADER_OR_FOLLOWER;
    struct log *log = item->wait.replica->log;
    bool unsynced =
        fetch->replica_id == -1 && replica_sync_pending(item->wait.replica, item->sync_offset);
    item->high_watermark = log_high_watermark(log);
    item->last_stable = log_last_stable(log);
    item->log_start = log_start(log);
    item->read_replica = fetch_read_replica(fetch, item);
    if (item->read_replica >= 0) return KAFKA_NONE;
    error = fetch_diverging(item);
    if (error != KAFKA_NONE || item->diverging) return error;
    if (item->wanted.fetch_offset < item->log_start ||
        item->wanted.fetch_offset > log_end_assigned(log))
        return KAFKA_OFFSET_OUT_OF_RANGE;
    if (fetch->replica_id >= 0 &&
        tier_read_is_remote(item->wait.replica, item->wanted.fetch_offset))
        return KAFKA_OFFSET_MOVED_TO_TIERED_STORAGE;
    struct log_read read = {
        .offset = item->wanted.fetch_offset,
        .offset_end = fetch_bound(fetch, item->wait.replica),
        .max_bytes = max_bytes,
        .min_one = min_one,
    };
    if (fetch->replica_id >= 0) error = fetch_follower_read(fetch, item, &read);
    return error != KAFKA_NONE ? error : fetch_find_range(fetch, item, read, unsynced);
}

static uint32_t item_units(const struct fetch_item *item)
{
    if (item->remote.data.buf != NULL)
        return FETCH_RECORDS_UNITS + item->range.size_bytes / REMOTE_BYTES_PER_UNIT;
    return item->range.size_bytes > 0 ? FETCH_RECORDS_UNITS : 1;
}

static void fetch_read_next(struct fetch *fetch)
{
    struct fetch_pass *pass = &fetch->pass;
    struct fetch_item *item = &fetch->items[pass->next++];
    uint64_t left = fetch->max_bytes - MIN(pass->found_bytes, (uint64_t)fetch->max_bytes);
    uint32_t max = (uint32_t)MIN((uint64_t)MAX(item->wanted.max_bytes, 0), left);
    bool min_one = fetch->request->version >= 3 && pass->found_bytes == 0;
    replica_wait_end(&item->wait);
    item->high_watermark = item->last_stable = item->log_start = -1;
    item->diverging = item->opening = false;
    item->read_replica = -1;
    item->error = fetch_read(fetch, item, max, min_one);
    if (item->error != KAFKA_NONE) fetch_item_fail(item, item->error);
    if (item->error != KAFKA_NONE || item->diverging || item->read_replica >= 0)
        pass->urgent = true;
    pass->found_bytes += item->range.size_bytes;
    slice_spend(fetch->node->shard, item_units(item));
}

void fetch_item_fail(struct fetch_item *item, int16_t error)
{
    fetch_item_release(item);
    item->error = error;
    item->diverging = false;
    item->read_replica = -1;
    if (error == KAFKA_OFFSET_MOVED_TO_TIERED_STORAGE) return; /* The follower needs the offsets. */
    item->high_watermark = item->last_stable = item->log_start = -1;
}

/* ---- the answer ------------------------------------------------------------------------------ */

static void fetch_aborted(struct fetch *fetch,
                          struct fetch_item *item,
                          struct fetch_response_partition_data *out)
{
    bool unread = item->error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ||
                  item->error == KAFKA_UNKNOWN_TOPIC_ID ||
                  item->error == KAFKA_TOPIC_AUTHORIZATION_FAILED;
    /* Null for who did not ask, but empty, as by Kafka, where no log was asked at all. */
    out->aborted_transactions.count = fetch->read_committed || unread ? 0 : -1;
    if (!fetch->read_committed || out->records.size == 0 || item->aborted_count == 0) return;
    struct fetch_response_aborted_transaction *items =
        broker_array(fetch->request, item->aborted_count, sizeof(*items));
    if (items == NULL) return; /* The arena has failed, so no response is sent. */
    for (uint32_t i = 0; i < item->aborted_count; i++) {
        items[i].producer_id = item->aborted[i].producer_id;
        items[i].first_offset = item->aborted[i].offset_first;
    }
    out->aborted_transactions.items = items;
    out->aborted_transactions.count = (int32_t)item->aborted_count;
}

/* What another shard has answered, as far as the limits of the whole response allow. */
static void fetch_fill_told(const struct fetch *fetch,
                            struct fetch_item *item,
                            struct fetch_response_partition_data *out)
{
    *out = *item->told;
    out->records.size = item->range.size_bytes;
    out->records =
        out->records.size > 0 ? subrequest_value(item->subrequest, out->records) : VIEW_EMPTY;
    int32_t count = out->aborted_transactions.count;
    if (count <= 0) return;
    /* A copy, because this response may outlive the subrequest. */
    const struct fetch_response_aborted_transaction *all = out->aborted_transactions.items;
    struct fetch_response_aborted_transaction *kept =
        broker_array(fetch->request, (uint32_t)count, sizeof(*kept));
    out->aborted_transactions.items = kept;
    out->aborted_transactions.count = 0;
    for (int32_t i = 0; kept != NULL && out->records.size > 0 && i < count; i++)
        if (all[i].first_offset < item->range.offset_next)
            kept[out->aborted_transactions.count++] = all[i];
}

/* A copy ends before its first damaged batch. Of a range that is sent from the file, log_read() has
 * verified the first. */
static struct view fetch_item_records(struct fetch *fetch, struct fetch_item *item)
{
    if (fetch->old != NULL) return fetch_old_records(item);
    struct tier_bytes remote = item->remote.data;
    item->remote.data.buf = NULL;
    if (remote.buf != NULL)
        return fetch_records_in_memory(fetch->request, remote.buf, remote.bytes);
    struct view records = fetch_records(fetch->request, &item->range);
    if (records.external || records.size == 0) return records;
    records.size = scan_intact_bytes(records, &item->range);
    if (records.size == 0) fetch_item_fail(item, KAFKA_CORRUPT_MESSAGE);
    return records;
}

static void fetch_fill(struct fetch *fetch,
                       struct fetch_item *item,
                       struct fetch_response_partition_data *out)
{
    if (item->told != NULL) {
        fetch_fill_told(fetch, item, out);
        return;
    }
    wire_struct_defaults(&wire_fetch_response_partition_data_shape, out);
    out->records = fetch_item_records(fetch, item);
    /* Still being opened at the end of its wait: no high watermark is known. Without an error a
     * client would take -1 for one, and its position for the end. */
    if (item->high_watermark < 0 && item->error == KAFKA_NONE)
        item->error = KAFKA_NOT_LEADER_OR_FOLLOWER;
    out->partition_index = item->wanted.partition;
    out->error_code = item->error;
    if (fetch->request->version <= 5 && item->error == KAFKA_KAFKA_STORAGE_ERROR)
        out->error_code = KAFKA_NOT_LEADER_OR_FOLLOWER;
    out->high_watermark = item->high_watermark;
    out->last_stable_offset = item->last_stable;
    out->log_start_offset = item->log_start;
    out->preferred_read_replica = item->read_replica;
    if (item->diverging) {
        out->diverging_epoch.epoch = item->diverging_epoch;
        out->diverging_epoch.end_offset = item->diverging_end;
    }
    fetch_aborted(fetch, item, out);
    if (item->error != KAFKA_NONE) request_error(fetch->request, item->error);
}

/* Is the item part of an incremental answer? Notes what the client knows then. */
static bool fetch_news(const struct fetch *fetch, struct fetch_item *item)
{
    struct fetch_partition *cached = item->cached;
    if (cached == NULL) return true;
    bool news = item->range.size_bytes > 0 || item->error != KAFKA_NONE || item->diverging ||
                item->read_replica >= 0 || cached->sent_high_watermark != item->high_watermark ||
                cached->sent_log_start != item->log_start;
    if (!news && !fetch->full) return false;
    cached->sent_high_watermark = item->error == KAFKA_NONE ? item->high_watermark : -1;
    cached->sent_log_start = item->log_start;
    if (item->range.size_bytes > 0) { /* Served: to the end of the order. */
        cached->rank = fetch->session->next_rank++;
        list_remove(&cached->link);
        list_append(&fetch->session->partitions, &cached->link);
    }
    return true;
}

static bool same_topic(const struct fetch *fetch,
                       const struct fetch_item *a,
                       const struct fetch_item *b)
{
    return fetch->by_topic_id ? uuid_equal(a->wanted.topic_id, b->wanted.topic_id)
                              : view_equal(a->wanted.name, b->wanted.name);
}

static void fetch_output_next(struct fetch *fetch)
{
    struct fetch_output *output = &fetch->output;
    struct fetch_response *response = output->response;
    struct fetch_item *item = &fetch->items[output->next++];
    bool news = fetch_news(fetch, item);
    bool served = item->wait.replica != NULL && item->error == KAFKA_NONE && !item->diverging &&
                  !item->opening;
    if (served && item->range.size_bytes == 0)
        fetch_idle_if_complete(fetch, item);
    else if (served && fetch->replica_id >= 0)
        fetch_follower_sent(fetch, item);
    if (!news) return;
    slice_spend(fetch->node->shard, item_units(item));
    if (output->last == NULL || !same_topic(fetch, output->last, item)) {
        struct fetch_response_fetchable_topic_response *topic =
            &response->responses.items[response->responses.count++];
        wire_struct_defaults(&wire_fetch_response_fetchable_topic_response_shape, topic);
        topic->topic = item->wanted.name;
        topic->topic_id = item->wanted.topic_id;
        topic->partitions.items = output->free_part;
    }
    output->last = item;
    fetch_fill(fetch, item, output->free_part);
    if (item->error != KAFKA_NONE)
        fetch_hint_leader(fetch, fetch_topic(fetch, item), output->free_part);
    output->free_part++;
    response->responses.items[response->responses.count - 1].partitions.count++;
    fetch_item_release(item);
}

/* Release everything outside the arena. */
static void fetch_detach(struct fetch *fetch)
{
    fetch_release(fetch);
    fetch_old_end(fetch->old);
    for (uint32_t i = 0; i < fetch->item_count; i++)
        replica_wait_end(&fetch->items[i].wait);
    shard_timer_cancel(&fetch->timeout);
    list_remove(&fetch->due);
    fetch_session_release(&fetch->node->fetches->sessions, fetch->session);
}

/* The client is above a quota: no records, no news. A session goes on, and the next answer brings
 * what this one did not; one that would begin here does not. */
static void fetch_withhold(struct fetch *fetch, struct fetch_response *response)
{
    response->responses.count = 0;
    for (uint32_t i = 0; i < fetch->item_count; i++)
        if (fetch->items[i].cached != NULL) fetch->items[i].cached->sent_high_watermark = -2;
    if (fetch->session == NULL) return;
    fetch_session_activate_all(fetch->session);
    if (!fetch->full) return;
    fetch->session->closed = true;
    response->session_id = 0;
}

static void fetch_count_traffic(struct node *node, const struct fetch_response *response)
{
    for (int32_t t = 0; t < response->responses.count; t++) {
        const struct fetch_response_fetchable_topic_response *sent = &response->responses.items[t];
        struct traffic_counts counts = {0};
        for (int32_t p = 0; p < sent->partitions.count; p++)
            counts.consumed_bytes += sent->partitions.items[p].records.size;
        if (counts.consumed_bytes == 0) continue;
        const struct image_topic *topic = uuid_is_zero(sent->topic_id)
                                              ? image_topic(node->image, sent->topic)
                                              : image_topic_by_id(node->image, sent->topic_id);
        if (topic != NULL) traffic_count(&node->replicas->traffic, topic->id, counts);
    }
}

static void fetch_respond(struct request *request)
{
    struct fetch *fetch = request->parked;
    struct fetch_response *response = fetch->output.response;
    while (fetch->output.next < fetch->item_count) {
        /* A spread fetch only links what other shards have read. */
        bool may_yield = fetch->spread == NULL && fetch->output.next > 0;
        if (may_yield && fetch_yield(request, fetch_respond)) return;
        fetch_output_next(fetch);
    }
    response->session_id = fetch->session != NULL ? fetch->session->id : 0;
    if (fetch->replica_id >= 0)
        request->charged = true; /* Brokers are exempt. */
    else if (request->subrequest != NULL && fetch->session == NULL)
        ; /* A part of another shard's answer, which is charged as a whole. */
    else if (quotas_fetch(fetch->node, request, response))
        fetch_withhold(fetch, response);
    else
        fetch_count_traffic(fetch->node, response);
    fetch_detach(fetch);
    request_reply(request, response);
}

void fetch_answer(struct fetch *fetch)
{
    struct request *request = fetch->request;
    struct fetch_output *output = &fetch->output;
    fetch->phase = FETCH_RESPONDING;
    shard_timer_cancel(&fetch->timeout);
    if (fetch_is_old(request) && fetch_old_begin(fetch)) return;
    output->response = request_response(request);
    struct fetch_response_fetchable_topic_response *topics =
        arena_take(&request->arena, fetch->item_count * sizeof(*topics));
    output->free_part = arena_take(&request->arena, fetch->item_count * sizeof(*output->free_part));
    if (request->arena.failed) {
        fetch_detach(fetch);
        request_close(request, "not enough memory for a Fetch response");
        return;
    }
    output->response->responses.items = topics;
    fetch_respond(request);
}

/* ---- waiting --------------------------------------------------------------------------------- */

static void fetch_make_due(struct fetch *fetch)
{
    if (fetch->phase == FETCH_WAITING && list_empty(&fetch->due))
        list_append(&fetch->node->fetches->due, &fetch->due);
}

void fetch_changed(struct fetch *fetch)
{
    fetch->pass.stale = true;
    fetch_make_due(fetch);
}

static void fetch_wake(struct replica_wait *wait, struct replica *replica, int events)
{
    struct fetch_item *item = container_of(wait, struct fetch_item, wait);
    struct fetch *fetch = item->fetch;
    if (wait->replica == NULL) fetch_item_fail(item, wait->deleted_error);
    bool matters = (events & (LOG_EVENT_FAILED | LOG_EVENT_READY)) != 0 || replica->log == NULL ||
                   !fetch_may_read(fetch, replica) ||
                   partition_check_epoch(replica->state, item->wanted.leader_epoch) != KAFKA_NONE ||
                   (fetch->replica_id >= 0 && fetch_follower_behind(item->cached, replica)) ||
                   fetch_bound(fetch, replica) > item->wanted.fetch_offset ||
                   item->wanted.fetch_offset < log_start(replica->log) ||
                   (fetch->pass.unsynced && item->high_watermark < item->sync_offset);
    if (matters) fetch_changed(fetch);
}

/* When to respond if nothing changes after this pass. A log that is being opened does not delay
 * the records of other partitions. */
static int64_t fetch_respond_at_ms(const struct fetch *fetch)
{
    const struct fetch_pass *pass = &fetch->pass;
    if (pass->unsynced) return fetch->disk_until_ms;
    if (pass->urgent || fetch->hurried) return 0;
    if (fetch->item_count == 0 && (fetch->session == NULL || fetch->session->by_key.count == 0))
        return 0;
    if (pass->opening && pass->found_bytes == 0) return MAX(fetch->disk_until_ms, fetch->until_ms);
    if (pass->downloading && pass->found_bytes == 0)
        return MAX(fetch->remote_until_ms, fetch->until_ms);
    return pass->found_bytes >= fetch->min_bytes ? 0 : fetch->until_ms;
}

static void fetch_read_some(struct request *request)
{
    struct fetch *fetch = request->parked;
    assert(fetch->phase == FETCH_READING);
    while (fetch->pass.next < fetch->item_count) {
        if (fetch_yield(request, fetch_read_some)) return;
        fetch_read_next(fetch);
    }
    int64_t now_ms = io_now_ms(fetch->node->io);
    if (now_ms >= fetch->disk_until_ms) fetch->pass.unsynced = false;
    if (fetch->pass.downloading && fetch->remote_until_ms == 0)
        fetch->remote_until_ms =
            now_ms + broker_setting_number(fetch->node, "remote.fetch.max.wait.ms");
    int64_t at_ms = fetch_respond_at_ms(fetch);
    if (at_ms <= now_ms) {
        fetch_answer(fetch);
        return;
    }
    fetch_release(fetch);
    fetch->phase = FETCH_WAITING;
    fetch->waited = true;
    shard_timer_set(request->shard, &fetch->timeout, at_ms);
    if (fetch->pass.stale) fetch_make_due(fetch);
    request_rest(request);
}

void fetch_resume(struct fetch *fetch)
{
    assert(fetch->phase == FETCH_WAITING);
    fetch->phase = FETCH_READING;
    fetch->pass = (struct fetch_pass){0};
    if (fetch->session != NULL && !fetch_load_items(fetch)) {
        fetch_detach(fetch);
        request_close(fetch->request, "not enough memory for a Fetch request");
        return;
    }
    request_work(fetch->request);
    fetch_read_some(fetch->request);
}

static void fetch_expired(struct shard *shard, struct shard_timer *timer)
{
    (void)shard;
    fetch_make_due(container_of(timer, struct fetch, timeout));
}

/* Another shard has enough for the answer that this is a part of. */
static void fetch_hurry(struct request *request)
{
    struct fetch *fetch = request->parked;
    fetch->hurried = true;
    fetch_make_due(fetch);
}

void fetch_gone(struct request *request)
{
    fetch_detach(request->parked);
    request_finish(request);
}

void fetch_start(struct fetch *fetch, int32_t max_wait_ms)
{
    struct request *request = fetch->request;
    if (fetch->session != NULL) fetch->session->busy = true;
    if (fetch_is_spread(fetch)) {
        fetch_spread_start(fetch, max_wait_ms);
        return;
    }
    if (fetch->session != NULL) fetch->session->fetch = fetch;
    request->parked = fetch;
    request->gone = fetch_gone;
    request->hurry = fetch_hurry;
    request->patience_ms = MAX(max_wait_ms, 0);
    fetch->until_ms = io_now_ms(fetch->node->io) + request->patience_ms;
    fetch->disk_until_ms = io_now_ms(fetch->node->io) + REPLICA_WAIT_MS;
    fetch_read_some(request);
}

void fetch_init(struct fetch *fetch, struct request *request)
{
    const struct fetch_request *in = request->message;
    *fetch = (struct fetch){.request = request, .node = node_of(request->shard)};
    fetch->by_topic_id = request->version >= 13;
    fetch->read_committed = in->isolation_level == 1;
    int32_t replica_id = request->version >= 15 ? in->replica_state.replica_id : in->replica_id;
    fetch->replica_id = MAX(replica_id, -1); /* Kafka reads to the log's end for -3, its own. */
    fetch->replica_epoch = request->version >= 15 ? in->replica_state.replica_epoch : -1;
    int64_t broker_max = broker_setting_kept(fetch->node, &fetch->node->fetches->max_bytes);
    int64_t max = request->version >= 3 ? MAX(in->max_bytes, 0) : INT32_MAX;
    fetch->max_bytes = (uint32_t)MIN(max, broker_max);
    if (fetch->replica_id == -1)
        fetch->max_bytes = quotas_fetch_max(fetch->node, request, fetch->max_bytes);
    fetch->min_bytes = (uint32_t)MIN((int64_t)MAX(in->min_bytes, 0), (int64_t)fetch->max_bytes);
    list_init(&fetch->due);
    shard_timer_init(&fetch->timeout, fetch_expired);
}

void fetch_item_init(struct fetch *fetch,
                     struct fetch_item *item,
                     const struct fetch_wanted *wanted)
{
    item->fetch = fetch;
    item->wanted = *wanted;
    item->sync_offset = -1;
    list_init(&item->wait.link);
    item->wait.wake = fetch_wake;
}
