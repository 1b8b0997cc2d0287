/* segment.c - see segment.h.
 *
 * As in Kafka, a batch gets an offset index entry if more than index.interval.bytes precede it
 * since the last entry, so the first batch never has one. The time index gets the largest timestamp
 * so far at the same points, and once more when the segment is rolled. */
#include "log/segment/segment.h"

#include <stdio.h>

#include "log/segment/file_cache.h"

struct segment *segment_new(struct mem *mem, struct log *log, int64_t base)
{
    assert(base >= 0);
    struct segment *segment = mem_get(mem, sizeof(*segment));
    if (segment == NULL) return NULL;
    segment->log = log;
    segment->base = base;
    segment->written_end = segment->commit_end = segment->flushed_end = base;
    segment->offsets = index_new(INDEX_OFFSET_BYTES);
    segment->times = index_new(INDEX_TIME_BYTES);
    segment->txns = index_new(INDEX_TXN_BYTES);
    segment->max_time = (struct segment_times){-1, -1};
    segment->first_timestamp_ms = -1;
    segment->times_known = true;
    segment->first_known = true;
    list_init(&segment->dirty);
    list_init(&segment->journal.link);
    list_init(&segment->indexed);
    return segment;
}

void segment_free(struct mem *mem, struct segment *segment)
{
    assert(segment->snapshot == NULL);
    assert(list_empty(&segment->indexed));
    list_remove(&segment->dirty);
    list_remove(&segment->journal.link);
    log_file_drop(segment);
    segment_unload_indexes(mem, segment);
    index_unload(mem, &segment->txns);
    mem_put(mem, segment, sizeof(*segment));
}

void segment_summarize_indexes(struct mem *mem, struct segment *segment)
{
    index_summarize(mem, &segment->offsets);
    index_summarize(mem, &segment->times);
}

void segment_unload_indexes(struct mem *mem, struct segment *segment)
{
    index_unload(mem, &segment->offsets);
    index_unload(mem, &segment->times);
    segment_drop_pages(mem, segment);
}

void segment_drop_pages(struct mem *mem, struct segment *segment)
{
    segment->offsets_page = mem_put(mem, segment->offsets_page, sizeof(struct segment_page));
    segment->times_page = mem_put(mem, segment->times_page, sizeof(struct segment_page));
}

uint32_t segment_relative(const struct segment *segment, int64_t offset)
{
    int64_t relative = offset - segment->base;
    assert(relative >= 0);
    assert(relative <= INT32_MAX);
    return (uint32_t)relative;
}

void segment_set_flushed(struct segment *segment, int64_t end)
{
    segment->written_bytes = segment->commit_bytes = segment->flushed_bytes = segment->size_bytes;
    segment->written_end = segment->commit_end = segment->flushed_end = end;
}

bool segment_reserve_entries(struct mem *mem, struct segment *segment, uint32_t batches)
{
    return index_reserve(mem, &segment->offsets, batches) &&
           index_reserve(mem, &segment->times, batches + 1);
}

void segment_index_last_time(const struct segment_indexes *indexes)
{
    const struct segment_times *max_time = indexes->max_time;
    struct index *times = indexes->times;
    if (max_time->max_timestamp_ms < 0) return;
    if (times->count > 0 &&
        index_get_time(times, times->count - 1).timestamp_ms >= max_time->max_timestamp_ms)
        return;
    uint32_t relative = (uint32_t)(max_time->max_offset - indexes->base);
    index_add_time(times, (struct index_time){max_time->max_timestamp_ms, relative});
}

void segment_index_batch(const struct segment_indexes *indexes,
                         const struct batch_header *header,
                         uint32_t at_bytes,
                         bool due)
{
    int64_t last = batch_last_offset(header);
    int64_t relative = last - indexes->base;
    assert(relative >= 0);
    assert(relative <= INT32_MAX);
    if (header->max_timestamp > indexes->max_time->max_timestamp_ms)
        *indexes->max_time = (struct segment_times){header->max_timestamp, last};
    if (!due) return;
    index_add_offset(indexes->offsets, (struct index_offset){(uint32_t)relative, at_bytes});
    segment_index_last_time(indexes);
}

void segment_add_batch(struct segment *segment,
                       uint32_t interval_bytes,
                       const struct batch_header *header,
                       uint32_t at_bytes)
{
    struct segment_indexes indexes = {segment->base, &segment->offsets, &segment->times,
                                      &segment->max_time};
    bool due = segment->since_index_bytes > interval_bytes;
    if (at_bytes == 0) {
        segment->first_timestamp_ms = header->max_timestamp;
        segment->first_known = true;
    }
    segment_index_batch(&indexes, header, at_bytes, due);
    segment->since_index_bytes =
        due ? batch_size(header) : segment->since_index_bytes + batch_size(header);
}

void segment_finish_times(struct segment *segment)
{
    segment_index_last_time(&(struct segment_indexes){segment->base, &segment->offsets,
                                                      &segment->times, &segment->max_time});
}
