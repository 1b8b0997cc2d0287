/* rebuild.c - see rebuild.h. */
#include "copy/rebuild.h"

#include "record/control.h"
#include "record/legacy.h"

#define EMPTY_OFFSETS_MAX (1 << 30)

/* A broker takes an empty batch with -1 for an accepted loss. With 0, retention would at once
 * delete a segment whose records have no timestamps. Kafka and Dohle ignore any negative timestamp.
 */
#define EMPTY_NO_TIMESTAMP (-2)

struct output {
    struct backup_partition *partition;
    struct sink *sink;
    int64_t limit; /* No batch may end above this offset. */
};

static int64_t new_producer_id(const struct backup_partition *partition, int64_t id)
{
    return (int64_t)((((uint64_t)id + partition->destination.producer_shift) ^
                      partition->destination.producer_mask) &
                     INT64_MAX);
}

static uint8_t *reserve(struct sink *sink, uint32_t size_bytes)
{
    uint8_t *room = sink_room(sink, size_bytes);
    if (room != NULL) sink_used(sink, size_bytes);
    if (room == NULL || sink->fault != SINK_OK) backup_out_of_memory();
    return room;
}

/* Covers the offsets below `end` with batches that have no records. False: the limit was reached.
 *
 * The last of them is just older than the next batch, whose timestamp is `next_ms`. So retention
 * and rolling treat both alike. It must not be as new, because Kafka looks for a log's largest
 * timestamp only in the first batch that has it. */
static bool fill(const struct output *out, int64_t end, int64_t next_ms)
{
    int64_t *position = &out->partition->destination.position;
    int64_t timestamp_ms = next_ms > 0 ? next_ms - 1 : EMPTY_NO_TIMESTAMP;
    while (*position < end) {
        int64_t count = MIN(end - *position, EMPTY_OFFSETS_MAX);
        if (*position + count > out->limit) return false;
        struct batch_header header = {
            .base_offset = *position,
            .length = BATCH_HEADER_BYTES - BATCH_FRAME_BYTES,
            .magic = 2,
            .last_offset_delta = (int32_t)count - 1,
            .base_timestamp = BATCH_NO_TIMESTAMP,
            .max_timestamp = *position + count == end ? timestamp_ms : MIN(timestamp_ms, 0),
            .producer_id = BATCH_NO_PRODUCER,
            .producer_epoch = -1,
            .base_sequence = BATCH_NO_SEQUENCE,
        };
        batch_header_store(&header, reserve(out->sink, BATCH_HEADER_BYTES));
        *position += count;
    }
    return true;
}

static void put_marker(const struct output *out,
                       struct backup_transaction transaction,
                       int64_t time_ms)
{
    struct control_marker_batch marker = {
        .base_offset = out->partition->destination.position++,
        .producer_id = new_producer_id(out->partition, transaction.producer_id),
        .producer_epoch = (int16_t)transaction.epoch,
        .timestamp_ms = time_ms,
        .marker.commit = transaction.commit,
    };
    control_marker_store(&marker, reserve(out->sink, CONTROL_MARKER_BYTES));
}

static bool is_revoked(const struct backup_partition *partition, const struct batch_header *header)
{
    if ((header->attributes & BATCH_CONTROL) == 0 || partition->revoked.count == 0 ||
        header->base_offset < partition->revoked.items[0].offset)
        return false;
    backup_foreach (marker, partition->revoked)
        if (marker->offset == header->base_offset) return true;
    return false;
}

static enum rebuild_result put_batch(const struct output *out,
                                     struct batch_header header,
                                     struct view batch)
{
    if (header.base_offset < out->partition->destination.position ||
        header.last_offset_delta == INT32_MAX)
        return REBUILD_INVALID;
    if (!fill(out, header.base_offset, header.max_timestamp) ||
        batch_last_offset(&header) >= out->limit)
        return REBUILD_MORE;
    if (is_revoked(out->partition, &header)) {
        put_marker(out,
                   (struct backup_transaction){header.producer_id, header.producer_epoch, false},
                   header.max_timestamp);
        return REBUILD_DONE;
    }
    assert(header.base_offset == out->partition->destination.position);
    uint8_t *copy = memcpy(reserve(out->sink, batch.size), batch.data, batch.size);
    if (header.producer_id >= 0) {
        header.producer_id = new_producer_id(out->partition, header.producer_id);
        batch_header_store(&header, copy);
    }
    out->partition->destination.position = batch_last_offset(&header) + 1;
    return REBUILD_DONE;
}

/* Makes an uncompressed batch of a message of magic 0 or 1. The null view: it is invalid. */
static struct view upgrade(struct legacy_iter *iter,
                           const struct batch_header *header,
                           struct sink *sink)
{
    struct batch_build_options options = batch_build_plain;
    struct batch_build build;
    struct record record;
    struct view batch;
    if (!legacy_next(iter, &record) || record.offset < 0) return VIEW_NULL;
    options.base_offset = record.offset;
    options.append_time = header->magic == 1 && (header->attributes & BATCH_APPEND_TIME) != 0;
    options.append_time_ms = header->max_timestamp;
    batch_build_begin(&build, NULL, sink, &options);
    do {
        if (record.offset <= options.base_offset + build.last_delta ||
            record.offset - options.base_offset >= INT32_MAX) {
            batch_build_abort(&build);
            return VIEW_NULL;
        }
        batch_build_add_at(
            &build,
            &(struct record_input){record.timestamp_ms, record.key, record.value,
                                   .offset_delta = (int32_t)(record.offset - options.base_offset)});
    } while (legacy_next(iter, &record));
    return batch_build_finish(&build, -1, &batch) == RECORD_OK ? batch : VIEW_NULL;
}

struct view rebuild_message(struct view message, struct sink *sink, struct batch_header *header)
{
    struct compress_work work;
    struct legacy_iter iter;
    compress_work_init(&work, sink->mem);
    legacy_iter_begin(&iter, &work, message);
    struct view batch = upgrade(&iter, header, sink);
    bool is_valid =
        legacy_iter_end(&iter) == RECORD_OK && batch_header_load(batch, header) == RECORD_OK;
    compress_work_free(&work);
    return is_valid ? batch : VIEW_NULL;
}

static enum rebuild_result put_legacy(const struct output *out,
                                      struct batch_header header,
                                      struct view message)
{
    struct sink sink;
    sink_init(&sink, out->sink->mem, INT32_MAX);
    struct view batch = rebuild_message(message, &sink, &header);
    enum rebuild_result result = batch.null ? REBUILD_INVALID : put_batch(out, header, batch);
    sink_free(&sink);
    return result;
}

enum rebuild_result rebuild_batches(struct backup_partition *partition,
                                    struct view batches,
                                    struct sink *out)
{
    const struct output output = {partition, out, partition->destination.position + INT32_MAX};
    struct batch_scan scan = batch_scan_of(batches);
    struct batch_header header;
    struct view batch;
    while (batch_next(&scan, &header, &batch)) {
        if (header.base_offset >= partition->end) return REBUILD_DONE;
        if (batch_check(batch, BATCH_CHECK_CRC | BATCH_CHECK_COUNTS, &header) != RECORD_OK ||
            batch_last_offset(&header) >= partition->end)
            return REBUILD_INVALID;
        if (batch_last_offset(&header) < MAX(partition->destination.position, partition->start))
            continue;
        enum rebuild_result result = header.magic == 2 ? put_batch(&output, header, batch)
                                                       : put_legacy(&output, header, batch);
        if (result != REBUILD_DONE) return result;
    }
    return scan.at == batches.size ? REBUILD_DONE : REBUILD_INVALID;
}

bool rebuild_in_place(struct backup_partition *partition, uint8_t *batches, uint32_t size_bytes)
{
    struct batch_scan scan = batch_scan_of(view_of(batches, size_bytes));
    struct batch_header header;
    struct view batch;
    int64_t next = partition->destination.position;
    while (batch_next(&scan, &header, &batch)) {
        if (header.magic != 2 || header.base_offset != next || is_revoked(partition, &header))
            return false;
        next = batch_last_offset(&header) + 1;
    }
    if (scan.at != size_bytes || partition->destination.position < partition->start ||
        next > MIN(partition->end, partition->destination.position + INT32_MAX))
        return false;
    for (scan = batch_scan_of(view_of(batches, size_bytes)); batch_next(&scan, &header, &batch);) {
        if (header.producer_id < 0) continue;
        header.producer_id = new_producer_id(partition, header.producer_id);
        batch_header_store(&header, batches + (batch.data - batches));
    }
    partition->destination.position = next;
    return true;
}

enum rebuild_result rebuild_end(struct backup_partition *partition,
                                int64_t time_ms,
                                struct sink *out)
{
    const struct output output = {
        partition, out, partition->destination.position + INT32_MAX - partition->open.count};
    if (partition->destination.position > partition->end + partition->open.count)
        return REBUILD_INVALID;
    if (!fill(&output, partition->end, BATCH_NO_TIMESTAMP)) return REBUILD_MORE;
    while (partition->destination.position < partition->end + partition->open.count)
        put_marker(&output, partition->open.items[partition->destination.position - partition->end],
                   time_ms);
    return REBUILD_DONE;
}
