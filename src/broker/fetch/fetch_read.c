/* fetch_read.c - what one partition contributes to a Fetch response.
 *
 * The first partition with records may exceed the limits by one batch; no other one does.
 *
 * Kafka returns every record that was acknowledged before the fetch arrived. A consumer's fetch
 * that reaches the high watermark therefore also waits until such records are synced, unless a slow
 * sync would delay the records of another log directory.
 *
 * Records in remote storage are sent as soon as they have arrived, whatever min_bytes says, and
 * never delay the records of other partitions. */
#include "broker/fetch/fetch.h"
#include "broker/fetch/fetch_old.h"
#include "broker/replica/replica_request.h"
#include "broker/response_memory.h"
#include "broker/security/auth.h"
#include "log/directory/activity.h"
#include "log/log_checked_read.h"
#include "log/log_missing_head.h"
#include "record/batch.h"

#define MIN_ONE_SINCE 3

/* Slice units (net/slice.h) of an item with records: it may need a few system calls. */
#define RECORDS_UNITS 5u
/* Of records that are copied and checksummed, as all remote ones are. */
#define CHECKED_BYTES_PER_UNIT 4096u
/* Remote records stay in memory until they are sent, so no further partition adds any beyond this.
 */
#define REMOTE_BYTES_MAX (8u * 1024u * 1024u)

static bool is_remote(const struct fetch_item *item)
{
    return item->remote.data.buf != NULL;
}

uint32_t fetch_item_units(const struct fetch_item *item)
{
    if (is_remote(item)) return RECORDS_UNITS + item->size_bytes / CHECKED_BYTES_PER_UNIT;
    return item->size_bytes > 0 ? RECORDS_UNITS : 1;
}

void fetch_item_release(struct fetch_item *item)
{
    log_range_release(&item->range);
    item->copy = buf_release(item->copy);
    tier_read_release(item->part->node, &item->remote, 0);
}

void fetch_item_fail(struct fetch_item *item, int16_t error)
{
    item->size_bytes = 0;
    item->error = error;
    item->diverging = false;
    item->read_replica = -1;
    if (error == KAFKA_OFFSET_MOVED_TO_TIERED_STORAGE) return; /* The follower needs the offsets. */
    item->high_watermark = item->last_stable = -1;
    /* This tells a follower that the offset was lost here, and not deleted. */
    if (error != KAFKA_OFFSET_OUT_OF_RANGE || item->wait.replica == NULL ||
        item->log_start >= log_start(item->wait.replica->log))
        item->log_start = -1;
}

/* ---- limits ---------------------------------------------------------------------------------- */

static struct fetch_limit limit_of(const struct fetch_item *item, const struct fetch_budget *budget)
{
    uint32_t total_max = item->part->fetch->max_bytes;
    uint32_t left = total_max - (uint32_t)MIN(budget->bytes, (uint64_t)total_max);
    return (struct fetch_limit){
        .max_bytes = MIN((uint32_t)MAX(item->wanted.max_bytes, 0), left),
        .min_one = item->part->reader.version >= MIN_ONE_SINCE && budget->bytes == 0,
    };
}

/* The most bytes that a read with this limit returns. */
static uint32_t limit_bytes(struct fetch_limit limit, uint32_t first_batch_bytes)
{
    return limit.min_one ? MAX(limit.max_bytes, first_batch_bytes) : limit.max_bytes;
}

static void take_range(struct fetch_item *item)
{
    item->size_bytes = item->range.size_bytes;
    item->offset_next = item->range.offset_next;
}

static void spend(const struct fetch_item *item, struct fetch_budget *budget)
{
    budget->bytes += item->size_bytes;
    if (is_remote(item)) budget->remote_bytes += item->size_bytes;
}

/* Remote batches are in memory, so any shard can cut them. */
static void fit_remote(struct fetch_item *item, struct fetch_limit limit)
{
    take_range(item);
    if (item->size_bytes <= limit.max_bytes) return;
    struct batch_scan scan = batch_scan_of(item->remote.data.bytes);
    struct batch_header header;
    struct view batch;
    for (item->size_bytes = 0; batch_next(&scan, &header, &batch); item->size_bytes = scan.at) {
        if (scan.at <= limit.max_bytes || (limit.min_one && item->size_bytes == 0)) continue;
        item->offset_next = header.base_offset;
        return;
    }
}

static bool fit_local(struct fetch_item *item, struct fetch_limit limit)
{
    const struct log_range *range = &item->range;
    uint32_t allowed = limit_bytes(limit, range->first_batch_bytes);
    uint32_t was_allowed = limit_bytes(item->limit, range->first_batch_bytes);
    if (allowed < range->first_batch_bytes) {
        item->size_bytes = 0;
        return true;
    }
    bool too_long = range->size_bytes > allowed;
    bool may_grow = allowed > was_allowed && range->size_bytes < range->available_bytes;
    if (allowed != was_allowed && (too_long || may_grow)) return false;
    take_range(item);
    return true;
}

bool fetch_item_fit(struct fetch_item *item, struct fetch_budget *budget)
{
    if (!is_remote(item) && item->range.first_batch_bytes == 0) return true;
    struct fetch_limit limit = limit_of(item, budget);
    if (is_remote(item)) {
        if (budget->remote_bytes >= REMOTE_BYTES_MAX) limit.max_bytes = 0;
        fit_remote(item, limit);
    } else if (!fit_local(item, limit)) {
        return false;
    }
    spend(item, budget);
    return true;
}

/* ---- reading --------------------------------------------------------------------------------- */

const struct image_topic *fetch_topic(const struct node *node,
                                      const struct fetch_reader *reader,
                                      const struct fetch_wanted *wanted)
{
    return reader->by_topic_id ? image_topic_by_id(node->image, wanted->topic_id)
                               : image_topic(node->image, wanted->name);
}

/* Authorize, and wait on the item's replica. Returns an error code. */
static int16_t locate(struct fetch_item *item)
{
    const struct fetch_part *part = item->part;
    const struct image_topic *topic = fetch_topic(part->node, &part->reader, &item->wanted);
    if (topic == NULL && part->reader.by_topic_id)
        return item->cached != NULL && item->cached->known ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION
                                                           : KAFKA_UNKNOWN_TOPIC_ID;
    if (item->cached != NULL) item->cached->known = topic != NULL;
    struct view name = topic != NULL ? topic->name : item->wanted.name;
    bool allowed = fetch_is_from_broker(&part->reader)
                       ? auth_is_broker(part->request)
                       : auth_allows(part->request, AUTH_READ, AUTH_TOPIC, name);
    if (!allowed) return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    if (topic == NULL) return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    int16_t error = fetch_is_old(part->request) ? fetch_old_check(part->node, topic) : KAFKA_NONE;
    if (error != KAFKA_NONE) return error;
    struct replica *replica = NULL;
    error = replica_leader(part->node, topic, item->wanted.partition, item->wanted.leader_epoch,
                           &replica);
    if (replica == NULL) return error;
    replica_wait_on(replica, &item->wait);
    if (item->sync_offset < 0) item->sync_offset = replica->acked_end;
    if (error != KAFKA_NOT_LEADER_OR_FOLLOWER) return error;
    if (fetch_may_read(&part->reader, replica)) return KAFKA_NONE;
    if (!part->reader.heals) return error;
    struct log_dir_info directory;
    logs_dir_info(part->node->logs, log_directory(replica->log), &directory);
    bool opening = directory.error == 0 && log_failure(replica->log) == LOG_OK;
    return opening ? KAFKA_REPLICA_NOT_AVAILABLE : error;
}

/* The offset below which this reader may read. */
static int64_t readable_end(const struct fetch_reader *reader, const struct replica *replica)
{
    if (fetch_is_from_broker(reader)) return log_end_written(replica->log);
    return reader->read_committed ? log_last_stable(replica->log)
                                  : log_high_watermark(replica->log);
}

/* If the fetcher's log has another history, the response says from where. */
static int16_t check_divergence(struct fetch_item *item)
{
    if (item->wanted.last_fetched_epoch < 0) return KAFKA_NONE;
    struct log_epoch_end end =
        log_epoch_end(item->wait.replica->log, item->wanted.last_fetched_epoch);
    if (end.end < 0 || item->wanted.fetch_offset < log_start(item->wait.replica->log))
        return fetch_out_of_range(item);
    item->diverging =
        end.epoch < item->wanted.last_fetched_epoch || end.end < item->wanted.fetch_offset;
    item->diverging_epoch = end.epoch;
    item->diverging_end = end.end;
    return KAFKA_NONE;
}

/* A copy stays in memory until it is sent, so a part makes only one. It asks each disk for no more
 * than a response holds: the first of those items to be ready wakes the part, which reads again. */
int fetch_item_read_range(struct fetch_item *item, const struct log_read *read)
{
    struct fetch_part *part = item->part;
    struct replica *replica = item->wait.replica;
    uint32_t *awaited_bytes = &part->awaited_bytes[log_directory(replica->log)];
    struct log_checked_read checked = {
        .may_copy = read->max_bytes <= LOG_COPY_BYTES_MAX && part->budget.bytes == 0 &&
                    !response_memory_is_low(part->node),
        .starts_no_job = *awaited_bytes > part->fetch->max_bytes,
    };
    item->remote = (struct tier_range){0};
    int result = log_read_checked(replica->log, read, &item->range, &checked);
    if (result == LOG_E_REMOTE)
        return tier_read_records(replica, read, &item->range, &item->remote);
    item->copy = checked.copy;
    if (!checked.starts_no_job) *awaited_bytes += checked.awaited_bytes;
    slice_spend(part->node->shard, checked.checked_bytes / CHECKED_BYTES_PER_UNIT);
    return result;
}

/* In the same slice as the range was found. That stays readable if retention or compaction removes
 * its segment, but the segment's transaction index does not. */
static int find_aborted(struct fetch_item *item, int64_t offset)
{
    struct log_read read = {.offset = offset, .offset_end = item->range.offset_next};
    for (;;) {
        int result = tier_read_aborted(item->wait.replica, &read, &item->remote, item->aborted,
                                       item->aborted_capacity, &item->aborted_count);
        if (result != LOG_OK || item->aborted_count <= item->aborted_capacity) return result;
        uint32_t capacity = MAX(item->aborted_count, 2 * item->aborted_capacity);
        struct log_aborted *room = arena_get(item->part->arena, capacity * sizeof(*room));
        if (room == NULL) return LOG_E_MEMORY;
        item->aborted = room;
        item->aborted_capacity = capacity;
    }
}

/* A batch with a wrong leader epoch would close the connection (fetch_range_check()) until it is
 * healed, and so stop the client's other partitions too. False: the read begins there. */
static bool end_before_wrong_epoch(const struct log *log, struct log_read *read)
{
    const struct log_loss *range = log_damage_from(log, read->offset);
    while (range != NULL && range->place != LOG_LOSS_HEADER)
        range = log_damage_from(log, range->end);
    if (range != NULL) read->offset_end = MIN(read->offset_end, range->start);
    return read->offset < read->offset_end;
}

static int16_t find_range(struct fetch_item *item, struct log_read read, bool unsynced)
{
    struct fetch_part *part = item->part;
    struct replica *replica = item->wait.replica;
    int result = LOG_OK;
    if (part->budget.remote_bytes >= REMOTE_BYTES_MAX && tier_read_is_remote(replica, read.offset))
        read.max_bytes = 0;
    if (read.offset < read.offset_end && !end_before_wrong_epoch(replica->log, &read))
        return KAFKA_KAFKA_STORAGE_ERROR;
    if (read.offset < read.offset_end)
        result = fetch_is_from_broker(&part->reader) ? fetch_item_read_range(item, &read)
                                                     : fetch_empty_read(item, &read);
    int64_t reached = item->range.size_bytes > 0 ? item->range.offset_next : read.offset;
    item->unsynced = unsynced && reached >= item->high_watermark;
    if (result == LOG_OK && part->reader.read_committed && item->range.size_bytes > 0)
        result = find_aborted(item, read.offset);
    if (result != LOG_OK) fetch_item_release(item);
    item->opening = result == LOG_LATER;
    if (item->opening && tier_read_is_remote(replica, read.offset))
        part->findings.downloading = true;
    else if (item->opening)
        part->findings.opening = true;
    item->may_heal = log_may_heal(replica->log, read.offset);
    if (part->reader.heals && item->range.size_bytes > 0) replica_damage_lend(replica);
    return item->opening ? KAFKA_NONE : replica_read_error(replica, read.offset, result);
}

/* NONE, also when the log is still being opened (`item->opening`), or the partition's error. */
static int16_t read_partition(struct fetch_item *item)
{
    const struct fetch_reader *reader = &item->part->reader;
    int16_t error = locate(item);
    if (error != KAFKA_NONE) return error;
    struct replica *replica = item->wait.replica;
    int result = replica_open(replica);
    item->opening = result == LOG_LATER;
    item->part->findings.opening |= item->opening;
    if (item->opening) return KAFKA_NONE;
    if (result != LOG_OK) return replica_error(result);
    if (!fetch_may_read(reader, replica)) return KAFKA_NOT_LEADER_OR_FOLLOWER;
    if (reader->heals) item->peer = replica_damage_describe(replica, item->wanted.fetch_offset);
    bool unsynced =
        !fetch_is_from_broker(reader) && replica_sync_pending(replica, item->sync_offset);
    item->high_watermark = log_high_watermark(replica->log);
    item->last_stable = log_last_stable(replica->log);
    item->log_start =
        reader->replica_id >= 0 ? log_known_start(replica->log) : log_start(replica->log);
    item->read_replica = fetch_read_replica(item);
    if (item->read_replica >= 0) return KAFKA_NONE;
    error = check_divergence(item);
    if (error != KAFKA_NONE || item->diverging) return error;
    if (item->wanted.fetch_offset < log_start(replica->log) ||
        item->wanted.fetch_offset > log_end_assigned(replica->log))
        return fetch_out_of_range(item);
    if (reader->replica_id >= 0 && tier_read_is_remote(replica, item->wanted.fetch_offset))
        return KAFKA_OFFSET_MOVED_TO_TIERED_STORAGE;
    struct log_read read = {
        .offset = item->wanted.fetch_offset,
        .offset_end = readable_end(reader, replica),
        .max_bytes = item->limit.max_bytes,
        .min_one = item->limit.min_one,
    };
    item->offset_end = read.offset_end;
    if (reader->replica_id >= 0) error = fetch_follower_read(item, &read);
    return error != KAFKA_NONE ? error : find_range(item, read, unsynced);
}

static void add_directory(const struct fetch_item *item, struct fetch_part *part)
{
    _Static_assert(LOG_DIRS_MAX <= 32, "a set of directories is one word");
    struct fetch_findings *findings = &part->findings;
    bool readable = item->range.size_bytes > 0 || item->range.available_bytes > 0;
    if (!readable && !item->unsynced) return;
    uint32_t directory = log_directory(item->wait.replica->log);
    if (readable) findings->readable_directories |= UINT32_C(1) << directory;
    if (!item->unsynced) return;
    int64_t started_ms = logs_dir_sync_started_ms(part->node->logs, directory);
    started_ms = MIN(started_ms, part->fetch->started_ms);
    findings->unsynced_directories |= UINT32_C(1) << directory;
    findings->sync_started_ms = MAX(findings->sync_started_ms, started_ms);
}

static void add_findings(const struct fetch_item *item, struct fetch_part *part)
{
    const struct log_range *range = &item->range;
    struct fetch_findings *findings = &part->findings;
    uint32_t available = MIN(range->available_bytes, (uint32_t)MAX(item->wanted.max_bytes, 0));
    findings->available_bytes += available;
    if (range->size_bytes > 0 && !findings->has_records) {
        part->first_rank = item->rank;
        part->oversize_bytes = range->size_bytes - MIN(available, range->size_bytes);
    }
    findings->has_records |= range->size_bytes > 0;
    findings->backlog |= range->continues;
    if (item->error == KAFKA_NONE) add_directory(item, part);
    findings->urgent |= (item->error != KAFKA_NONE && !item->confirming) || item->diverging ||
                        item->read_replica >= 0 || is_remote(item);
}

void fetch_item_read(struct fetch_item *item)
{
    struct fetch_part *part = item->part;
    const struct fetch_partition *cached = item->cached;
    if (part->read_count > 0) fetch_item_release(item);
    replica_wait_end(&item->wait);
    item->limit = limit_of(item, &part->budget);
    item->high_watermark = item->last_stable = item->log_start = -1;
    item->diverging = item->opening = item->unsynced = item->confirming = false;
    item->read_replica = -1;
    item->peer.damage_end = -1;
    item->error = read_partition(item);
    take_range(item);
    if (item->error != KAFKA_NONE) fetch_item_fail(item, item->error);
    item->moved = cached == NULL || cached->sent_high_watermark != item->high_watermark ||
                  cached->sent_log_start != item->log_start;
    add_findings(item, part);
    spend(item, &part->budget);
}

bool fetch_item_wakes(const struct fetch_item *item, const struct replica *replica, int events)
{
    const struct fetch_reader *reader = &item->part->reader;
    return (events & (LOG_EVENT_FAILED | LOG_EVENT_READY)) != 0 || replica->log == NULL ||
           !fetch_may_read(reader, replica) ||
           partition_check_epoch(replica->state, item->wanted.leader_epoch) != KAFKA_NONE ||
           (reader->replica_id >= 0 &&
            (fetch_follower_behind(item->cached, replica) ||
             partition_barrier_awaits(replica->state, reader->replica_id))) ||
           readable_end(reader, replica) > item->wanted.fetch_offset ||
           item->wanted.fetch_offset < log_start(replica->log) || item->unsynced ||
           item->confirming;
}
