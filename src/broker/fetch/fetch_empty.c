/* fetch_empty.c - keeps from consumers the empty batches that they cannot pass.
 *
 * A restore or a mirror covers each gap with *fillers*: batches without records or a producer. They
 * can stand beside the empty batches that compaction has left, and can be all that a segment has.
 *
 *   Client      Fetch   Fails on
 *   librdkafka  any     About ten responses without a record
 *   KafkaJS     11      A response without a record: it repeats the request for ever
 *   kafka-go    10      A response without a record: it goes back to offset 1. It panics on two
 *                       adjacent empty batches after a record.
 *
 * So these rules apply, by the request's version:
 *
 *   any         A response that would begin with several fillers begins with the last of them.
 *   11 or less  It begins after them and all adjacent empty batches, unless no record follows.
 *   10 or less  It ends before two adjacent empty batches. A copy's final filler is not sent.
 *
 * From version 12 on, a consumer still gets each batch that has a producer, as backups and mirrors
 * require. A copy that release 0.4.0 made has no leader epochs that mark it (base/copy_ranges.h),
 * so the rules also apply to the fillers of any log, and to compacted logs. */
#include "base/copy_ranges.h"
#include "broker/fetch/fetch.h"
#include "log/compaction/deletions.h"
#include "log/log_heal.h"
#include "record/batch.h"

#define KAFKAJS_VERSION  11
#define KAFKA_GO_VERSION 10

/* A filler has up to 2^30 offsets, so these reads pass a gap of 2^41. */
#define RUN_READS_MAX  1024U
#define RUN_READ_BYTES 16384U

/* A response whose headers are read ends after this many bytes, to bound the time of one item. */
#define WALK_BYTES_MAX (2U << 20)

struct walk {
    struct fetch_item *item;
    bool is_copy;
    bool has_stopped;    /* Before the end of the range. */
    uint32_t size_bytes; /* Of the batches so far. */
    /* Up to the last batch with records: the bytes, and the next offset. */
    uint32_t records_bytes;
    int64_t records_end;
};

/* Whether the log may have copied batches from this offset on. */
static bool is_copy(const struct log *log, int64_t offset)
{
    int32_t latest = copy_range_of(log_epoch_latest(log));
    return latest > 0 &&
           (!copy_range_is_writable(latest) || copy_range_of(log_epoch_at(log, offset)) < latest);
}

static bool is_empty(const struct batch_header *header)
{
    return header->magic == 2 && batch_size(header) == BATCH_HEADER_BYTES;
}

static bool is_filler(const struct batch_header *header)
{
    return is_empty(header) && header->producer_id == BATCH_NO_PRODUCER &&
           !log_heal_is_filler(header);
}

/* It costs no I/O. A message of magic 0 or 1 may have the same size. */
static bool may_begin_empty(const struct fetch_item *item)
{
    if (item->range.size_bytes == 0) return false;
    if (item->remote.data.buf == NULL) return item->range.first_batch_bytes == BATCH_HEADER_BYTES;
    return batch_frame_size(item->remote.data.bytes) == BATCH_HEADER_BYTES;
}

static int read_range(struct fetch_item *item, const struct log_read *read)
{
    fetch_item_release(item);
    if (read->offset >= read->offset_end) return LOG_OK;
    return fetch_item_read_range(item, read);
}

/* Returns as log_range_walk(). */
static int walk_range(struct walk *walk, log_batch_visit *visit)
{
    struct fetch_item *item = walk->item;
    if (item->remote.data.buf == NULL)
        return log_range_walk(item->wait.replica->log, &item->range, visit, walk);
    struct batch_scan scan = batch_scan_of(item->remote.data.bytes);
    struct batch_header header;
    struct view batch;
    while (batch_next(&scan, &header, &batch))
        if (!visit(walk, &header)) break;
    return LOG_OK;
}

/* ---- the beginning of a response ------------------------------------------------------------- */

static bool extend_run(void *context, const struct batch_header *header)
{
    struct walk *walk = context;
    const struct fetch_part *part = walk->item->part;
    struct fetch_empty_run *run = &walk->item->empty_run;
    bool takes_any = part->reader.version <= KAFKAJS_VERSION && (walk->is_copy || run->end > 0);
    slice_spend(part->node->shard, 1);
    walk->has_stopped = takes_any ? !is_empty(header) : !is_filler(header);
    if (walk->has_stopped) return false;
    *run = (struct fetch_empty_run){.last_offset = header->base_offset,
                                    .end = batch_last_offset(header) + 1,
                                    .ends_with_filler = is_filler(header)};
    return true;
}

/* Completes `item->empty_run`. After a failure, `read->offset` is where it has occurred. */
static int find_run(struct walk *walk, struct log_read *read)
{
    struct fetch_item *item = walk->item;
    for (uint32_t i = 0; i < RUN_READS_MAX && !walk->has_stopped; i++) {
        struct log_read next = {MAX(read->offset, item->empty_run.end), read->offset_end,
                                RUN_READ_BYTES, .min_one = true};
        int result = read_range(item, &next);
        if (result == LOG_OK && !may_begin_empty(item)) break;
        /* The read of the response reports any damage. */
        if (result == LOG_OK) {
            int walked = walk_range(walk, extend_run);
            if (walked == LOG_LATER) result = walked;
            walk->has_stopped |= walked != LOG_OK;
        }
        slice_spend(item->part->node->shard, fetch_item_units(item));
        if (result == LOG_OK) continue;
        read->offset = next.offset;
        return result;
    }
    return LOG_OK;
}

static int64_t first_offset(const struct walk *walk, const struct log_read *read)
{
    const struct fetch_empty_run *run = &walk->item->empty_run;
    int16_t version = walk->item->part->reader.version;
    /* A consumer needs the last batch to reach the end of the log. */
    bool skips_last = run->end < read->offset_end
                          ? version <= KAFKAJS_VERSION
                          : version <= KAFKA_GO_VERSION && walk->is_copy && run->ends_with_filler;
    return MAX(read->offset, skips_last ? run->end : run->last_offset);
}

/* ---- its end --------------------------------------------------------------------------------- */

static bool extend_response(void *context, const struct batch_header *header)
{
    struct walk *walk = context;
    bool follows_empty = walk->size_bytes > walk->records_bytes;
    slice_spend(walk->item->part->node->shard, 1);
    walk->has_stopped = walk->records_bytes > 0 &&
                        ((follows_empty && is_empty(header)) || walk->size_bytes > WALK_BYTES_MAX);
    if (walk->has_stopped) return false;
    walk->size_bytes += batch_size(header);
    if (is_empty(header)) return true;
    walk->records_bytes = walk->size_bytes;
    walk->records_end = batch_last_offset(header) + 1;
    return true;
}

/* If a page is not cached, the response ends before it, so each attempt makes progress. */
static int shorten_range(struct walk walk)
{
    struct log_range *range = &walk.item->range;
    int result = walk_range(&walk, extend_response);
    if (result == LOG_LATER && walk.records_bytes == 0) return result;
    if (!walk.has_stopped && result != LOG_LATER) return LOG_OK;
    range->size_bytes = range->available_bytes = walk.records_bytes;
    range->offset_next = walk.records_end;
    range->continues = true;
    return LOG_OK;
}

int fetch_empty_read(struct fetch_item *item, struct log_read *read)
{
    const struct log *log = item->wait.replica->log;
    int result = LOG_OK;
    if (item->empty_run.end > read->offset_end) item->empty_run = (struct fetch_empty_run){0};
    if (item->empty_run.end == 0) result = fetch_item_read_range(item, read);
    if (result == LOG_OK && UNLIKELY(item->empty_run.end > 0 || may_begin_empty(item))) {
        struct walk walk = {item, .is_copy = is_copy(log, read->offset)};
        result = find_run(&walk, read);
        if (result != LOG_OK) return result;
        read->offset = first_offset(&walk, read);
        result = read_range(item, read);
    }
    if (result != LOG_OK || item->part->reader.version > KAFKA_GO_VERSION ||
        item->range.size_bytes == 0 ||
        !(log_config_of(log)->cleanup_compact || is_copy(log, read->offset)))
        return result;
    return shorten_range((struct walk){.item = item});
}
