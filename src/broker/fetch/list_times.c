/* list_times.c - see list_times.h.
 *
 * Consumers mostly commit at the start of a batch, whose header then has the timestamp. */
#include "broker/fetch/list_times.h"

#include "broker/broker.h"
#include "broker/fetch/time_cache.h"
#include "broker/tier/tier_read.h"
#include "core/record_times.h"
#include "gen/tags/record_times.h"
#include "log/log_peek.h"
#include "record/batch.h"

/* A group that keeps up has moved on by the next lookup, and its records are in the page cache. */
#define RECENT_MS 10000

#define DECODED_BYTES_MAX (4U << 20)
#define BYTES_PER_UNIT    2048U /* Of net/slice.h. */
#define BATCH_UNITS       10U

struct list_times {
    struct reader wanted; /* The offsets after the current one. */
    struct record_time *times;
    uint32_t count, done;
    int64_t remote_until_ms;
    struct log_aborted *aborted;
    uint32_t aborted_capacity;

    /* The search for the current offset. */
    int64_t offset;
    struct time_found found;
    bool searching;
    bool skipped;     /* It has passed over a batch. */
    bool is_estimate; /* The result is the header's, and a later attempt may do better. */
};

/* The batch that the search has reached. */
struct reached {
    struct log_range range;
    struct tier_range remote;
    struct batch_header header;
    struct view bytes; /* Null: it is only in the range's file. */
};

struct list_times *list_times_new(struct request *request,
                                  struct view tags,
                                  int64_t remote_until_ms)
{
    struct reader wanted;
    if (!record_times_request_find(tags, &wanted)) return NULL;
    uint32_t count = (uint32_t)MIN(reader_left(&wanted) / sizeof(int64_t), RECORD_TIMES_MAX);
    struct list_times *list = broker_array(request, 1, sizeof(*list));
    struct record_time *times = broker_array(request, MAX(count, 1U), sizeof(*times));
    if (list == NULL || times == NULL) return NULL;
    *list = (struct list_times){wanted, times, count, .remote_until_ms = remote_until_ms};
    return list;
}

static bool take_header(void *out, const struct batch_header *header)
{
    *(struct batch_header *)out = *header;
    return false;
}

/* With LOG_OK, the range is empty or the header is set. */
static int reach(struct replica *replica,
                 const struct log_read *read,
                 uint8_t room[static LOG_PEEK_BYTES],
                 struct reached *batch)
{
    batch->bytes = log_peek_batch(replica->log, read->offset, room, &batch->header);
    if (!batch->bytes.null) {
        batch->range.size_bytes = batch->bytes.size;
        batch->range.offset_next = batch_last_offset(&batch->header) + 1;
        return LOG_OK;
    }
    int result = tier_read_for_lookup(replica, read, &batch->range, &batch->remote);
    if (result != LOG_OK || batch->range.size_bytes == 0) return result;
    if (batch->remote.data.buf == NULL)
        return log_range_walk(replica->log, &batch->range, take_header, &batch->header);
    batch->bytes = batch->remote.data.bytes;
    return batch_header_load(batch->bytes, &batch->header) == RECORD_OK ? LOG_OK : LOG_E_DAMAGED;
}

/* LOG_NOT_FOUND: the batch is aborted. */
static int check_outcome(struct list_times *list,
                         const struct replica_item *item,
                         const struct reached *batch)
{
    struct log_read read = {.offset = list->found.offset, .offset_end = batch->range.offset_next};
    uint32_t count;
    for (;;) {
        int result = tier_read_aborted(item->wait.replica, &read, &batch->remote, list->aborted,
                                       list->aborted_capacity, &count);
        if (result != LOG_OK) return result;
        if (count <= list->aborted_capacity) break;
        struct log_aborted *room = broker_array(item->request, 2 * (size_t)count, sizeof(*room));
        if (room == NULL) return LOG_E_MEMORY;
        list->aborted = room;
        list->aborted_capacity = 2 * count;
    }
    for (uint32_t i = 0; i < count; i++)
        if (list->aborted[i].producer_id == batch->header.producer_id &&
            list->aborted[i].offset_first <= batch->header.base_offset)
            return LOG_NOT_FOUND;
    return LOG_OK;
}

/* The header's timestamp stands in for a batch that is too costly to decode on the event loop. */
static int decode(struct list_times *list, struct node *node, const struct reached *batch)
{
    const struct batch_header *header = &batch->header;
    uint32_t size_bytes = batch_size(header);
    struct view bytes = batch->bytes;
    uint8_t *copy = NULL;
    list->found.timestamp_ms = header->max_timestamp;
    if (size_bytes > DECODED_BYTES_MAX) return LOG_OK;
    if (bytes.null) {
        copy = mem_get(node->mem, size_bytes);
        if (copy == NULL) return LOG_E_MEMORY;
        list->is_estimate = io_disk_read_cached(node->io, batch->range.file, copy, size_bytes,
                                                batch->range.at_bytes) != size_bytes;
        bytes = view_of(copy, list->is_estimate ? 0 : size_bytes);
    }
    struct compress_work work;
    struct record_spot spot;
    compress_work_init(&work, node->mem);
    compress_work_budget(&work, COMPRESS_BUDGET_INLINE);
    enum record_fault fault =
        record_find_time(&work, view_of(bytes.data, MIN(bytes.size, size_bytes)), INT64_MIN,
                         list->found.offset, &spot);
    slice_spend(node->shard, (COMPRESS_BUDGET_INLINE - work.budget) / 1000);
    compress_work_free(&work);
    if (copy != NULL) mem_put(node->mem, copy, size_bytes);
    if (fault != RECORD_OK) return LOG_OK;
    if (spot.offset < 0) return LOG_NOT_FOUND; /* Compaction has removed its last records. */
    list->found.offset = spot.offset;
    list->found.timestamp_ms = spot.timestamp_ms;
    return LOG_OK;
}

/* LOG_NOT_FOUND: the batch has no record that counts. */
static int examine(struct list_times *list,
                   const struct replica_item *item,
                   const struct reached *batch)
{
    const struct batch_header *header = &batch->header;
    struct replica *replica = item->wait.replica;
    if ((header->attributes & BATCH_CONTROL) != 0 || header->record_count == 0)
        return LOG_NOT_FOUND;
    bool transactional = (header->attributes & BATCH_TRANSACTIONAL) != 0;
    list->found.is_unstable = transactional && header->base_offset >= log_last_stable(replica->log);
    if (transactional && !list->found.is_unstable) {
        int result = check_outcome(list, item, batch);
        if (result != LOG_OK) return result;
    }
    if (header->magic < 2 || list->found.offset > header->base_offset ||
        header->record_count - 1 != header->last_offset_delta ||
        (header->attributes & BATCH_DELETE_HORIZON) != 0)
        return decode(list, replica->node, batch);
    list->found.offset = header->base_offset;
    list->found.timestamp_ms = (header->attributes & BATCH_APPEND_TIME) != 0
                                   ? header->max_timestamp
                                   : header->base_timestamp;
    return LOG_OK;
}

/* LOG_OK: `found` is the result. LOG_NOT_FOUND: it has advanced. LOG_LATER, or a failure. */
static int search(struct list_times *list, const struct replica_item *item)
{
    struct replica *replica = item->wait.replica;
    struct reached batch = {0};
    struct log_read read = {list->found.offset, log_high_watermark(replica->log), .min_one = true};
    if (read.offset >= read.offset_end) return LOG_OK;
    uint8_t room[LOG_PEEK_BYTES];
    bool opens_file = log_peek_opens_file(replica->log, read.offset);
    int result = reach(replica, &read, room, &batch);
    uint32_t size_bytes = batch.range.size_bytes;
    if (result == LOG_OK) result = size_bytes > 0 ? examine(list, item, &batch) : LOG_NOT_FOUND;
    if (result == LOG_NOT_FOUND) {
        int64_t next = size_bytes > 0 ? batch_last_offset(&batch.header) + 1 : read.offset_end;
        list->found = (struct time_found){MAX(next, read.offset + 1), RECORD_TIME_NONE, false};
        list->skipped = true;
    } else if (result == LOG_OK && list->found.timestamp_ms < 0) {
        list->found.timestamp_ms = RECORD_TIME_UNKNOWN;
    }
    log_range_release(&batch.range);
    tier_read_release(replica->node, &batch.remote, size_bytes);
    if (opens_file && result != LOG_LATER) log_peek_demote_file(replica->log, read.offset);
    slice_spend(replica->node->shard, BATCH_UNITS + size_bytes / BYTES_PER_UNIT);
    return result;
}

static enum replica_step finish(struct list_times *list, int64_t timestamp_ms)
{
    list->times[list->done++].timestamp_ms = timestamp_ms;
    list->searching = false;
    return REPLICA_STEP_MORE;
}

static bool is_worth_keeping(const struct list_times *list, const struct replica *replica)
{
    int64_t timestamp_ms = list->found.timestamp_ms;
    if (list->is_estimate || list->skipped) return !list->is_estimate;
    int64_t wall_ms = io_wall_ms(replica->node->io);
    return timestamp_ms != RECORD_TIME_NONE &&
           (timestamp_ms < wall_ms - RECENT_MS || timestamp_ms > wall_ms + RECENT_MS);
}

/* Without a timestamp, the result is where the search must begin. */
static struct time_found recall(const struct replica *replica, int64_t offset)
{
    struct time_found found = {.offset = MAX(offset, log_start(replica->log))};
    if (found.offset < log_high_watermark(replica->log) &&
        log_peek_timestamp(replica->log, found.offset, &found.timestamp_ms))
        return found;
    if (time_cache_get(replica, offset, &found)) return found;
    return (struct time_found){offset, RECORD_TIME_NONE, false};
}

int64_t list_times_recall(const struct replica *replica, int64_t offset)
{
    return recall(replica, offset).timestamp_ms;
}

enum replica_step list_times_step(struct list_times *list,
                                  struct replica_item *item,
                                  struct view *out_tags)
{
    struct replica *replica = item->wait.replica;
    struct arena *arena = &item->request->arena;
    if (list->done == list->count) {
        *out_tags = record_times_encode(arena, record_time_list(arena, list->times, list->count));
        return REPLICA_STEP_DONE;
    }
    if (!list->searching) {
        struct record_offset wanted = {0};
        (void)record_offset_next(&list->wanted, &wanted);
        list->offset = wanted.offset;
        list->searching = true;
        list->skipped = list->is_estimate = false;
        list->found = recall(replica, list->offset);
        if (list->found.timestamp_ms != RECORD_TIME_NONE)
            return finish(list, list->found.timestamp_ms);
    }
    list->found.offset = MAX(list->found.offset, log_start(replica->log));
    bool is_remote = tier_read_is_remote(replica, list->found.offset);
    bool is_late = is_remote && io_now_ms(replica->node->io) >= list->remote_until_ms;
    int result = is_late ? LOG_LATER : search(list, item);
    if (result == LOG_NOT_FOUND) return REPLICA_STEP_MORE;
    if (result == LOG_LATER && !is_late) {
        if (is_remote) tier_read_wake_at(replica, list->remote_until_ms);
        return REPLICA_STEP_WAIT;
    }
    if (result != LOG_OK && !is_late) return finish(list, RECORD_TIME_UNKNOWN);
    if (is_worth_keeping(list, replica)) time_cache_put(replica, list->offset, list->found);
    return finish(list, is_late ? RECORD_TIME_PENDING : list->found.timestamp_ms);
}
