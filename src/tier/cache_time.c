/* cache_time.c - finds the first record at or after a timestamp in a remote segment. */
#include "record/batch.h"
#include "tier/cache_inside.h"

#define STEP_BYTES (128U * 1024U)
#define STEPS_MAX  32 /* Of one call. */

static enum tier_result read_step(struct tier_cache *cache,
                                  const struct tier_time_query *query,
                                  int64_t offset,
                                  uint32_t max_bytes,
                                  struct tier_batches *out)
{
    struct tier_read read = {.ref = query->ref,
                             .offset = offset,
                             .offset_end = query->offset_end,
                             .max_bytes = max_bytes,
                             .min_one = true};
    return tier_cache_read(cache, &read, out);
}

/* Skip to behind the last index entry with a smaller timestamp, if its batch confirms it. */
static enum tier_result use_index(struct tier_cache *cache, struct tier_time_query *query)
{
    struct tier_bytes file;
    enum tier_result result = tier_cache_index(cache, query->ref, TIER_INDEX_TIME, &file);
    if (result != TIER_OK) return result;
    struct index index = tier_cache_entries(file, INDEX_TIME_BYTES);
    struct index_time entry;
    bool found =
        query->timestamp_ms > 0 && index_floor_time(&index, query->timestamp_ms - 1, &entry);
    buf_release(file.buf);
    if (!found) return TIER_OK;
    int64_t offset = query->ref.segment->offset_first + entry.relative;
    if (offset < query->offset || offset >= query->offset_end) return TIER_OK;
    struct tier_batches batches;
    struct batch_header header;
    result = read_step(cache, query, offset, 0, &batches);
    if (result == TIER_OK && batches.data.buf != NULL &&
        batch_header_load(batches.data.bytes, &header) == RECORD_OK &&
        header.max_timestamp == entry.timestamp_ms)
        query->offset = batches.offset_next;
    buf_release(batches.data.buf);
    return result;
}

/* The records may be compressed, so this is a job, and its result an entry of the cache. */
static enum tier_result search_batch(struct tier_cache *cache,
                                     const struct tier_time_query *query,
                                     struct tier_bytes batch,
                                     struct tier_time_found *out)
{
    struct tier_call call = {.cache = cache, .ref = query->ref};
    call.reader = tier_cache_reader(query->ref.partition, query->offset);
    struct tier_want want = {TIER_ENTRY_SEARCH, query->offset, query->timestamp_ms, batch};
    struct tier_bytes data;
    enum tier_result result = tier_call_begin(&call);
    if (result == TIER_OK) result = tier_call_get(&call, want, &data);
    if (result == TIER_OK) {
        const struct record_spot *spot = (const struct record_spot *)data.buf->data;
        if (spot->offset >= 0)
            *out = (struct tier_time_found){spot->offset, spot->timestamp_ms, -1};
    }
    return tier_call_end(&call, result);
}

static enum tier_result search_batches(struct tier_cache *cache,
                                       struct tier_time_query *query,
                                       struct tier_bytes batches,
                                       struct tier_time_found *out)
{
    struct batch_scan scan = batch_scan_of(batches.bytes);
    struct batch_header header;
    while (batch_next(&scan, &header, &batches.bytes)) {
        if (header.max_timestamp >= query->timestamp_ms) {
            enum tier_result result = search_batch(cache, query, batches, out);
            if (out->offset >= 0 && header.magic >= 2) out->leader_epoch = header.leader_epoch;
            if (result != TIER_OK || out->offset >= 0) return result;
        }
        query->offset = batch_last_offset(&header) + 1;
    }
    return TIER_OK;
}

enum tier_result tier_cache_find_time(struct tier_cache *cache,
                                      struct tier_time_query *query,
                                      struct tier_time_found *out)
{
    *out = (struct tier_time_found){-1, -1, -1};
    enum tier_result result = query->index_used ? TIER_OK : use_index(cache, query);
    query->index_used = result == TIER_OK;
    for (int step = 0; result == TIER_OK && out->offset < 0; step++) {
        if (step == STEPS_MAX) return TIER_BUSY;
        struct tier_batches batches;
        result = read_step(cache, query, query->offset, STEP_BYTES, &batches);
        if (batches.data.buf == NULL) break;
        result = search_batches(cache, query, batches.data, out);
        buf_release(batches.data.buf);
    }
    return result;
}
