/* cache_read.c - finds, verifies and returns the batches of a remote segment, and reads ahead.
 *
 * A batch's checksum covers neither its base offset nor its leader epoch. The epoch must be the one
 * in the segment's metadata. The base offset must continue the previous batch; after a gap, which
 * compaction leaves, the next batch must begin above it. An index only says where to start: the
 * walk begins below the wanted offset and verifies every batch that it skips. */
#include <inttypes.h>

#include "record/batch.h"
#include "tier/cache_inside.h"

#define READ_BYTES_MAX  (4U * 1024U * 1024U)  /* Returned or skipped by one call. */
#define AHEAD_BYTES_MAX (64U * 1024U * 1024U) /* 2 GB/s from a store with 30 ms of latency. */
#define LARGE_BYTES (8U * 1024U * 1024U) /* A longer batch is checked against the index first. */
#define ACTIVE_MS   2000                 /* A reader counts for so long after its last read. */

struct walk {
    struct tier_call call;
    const struct tier_read *in;
    uint32_t size_bytes, block_bytes;
    struct tier_cursor cursor; /* Where the walk is. */
    int64_t indexed;           /* The index says that the next batch begins at or below this. */
    struct tier_bytes block;   /* The last one used; held. */
    uint32_t block_at;
    const char *fault; /* With TIER_E_DAMAGED from the checks: what is wrong, and where. */
    uint32_t fault_at;
};

static struct tier_want block_want(uint32_t number)
{
    return (struct tier_want){.kind = TIER_ENTRY_BLOCK, .number = number};
}

/* ---- bytes ----------------------------------------------------------------------------------- */

/* Make walk->block the one that holds `position`. Without `demand` nothing is loaded. */
static enum tier_result use_block(struct walk *walk, uint32_t position, bool demand)
{
    if (position >= walk->block_at && position - walk->block_at < walk->block.bytes.size)
        return TIER_OK;
    uint32_t number = position / walk->block_bytes;
    struct tier_bytes data;
    enum tier_result result = demand
                                  ? tier_call_get(&walk->call, block_want(number), &data)
                                  : tier_call_peek(&walk->call, block_want(number), false, &data);
    if (result != TIER_OK) return result;
    buf_hold(data.buf);
    buf_release(walk->block.buf);
    walk->block = data;
    walk->block_at = number * walk->block_bytes;
    return TIER_OK;
}

/* Whether all blocks of a range are there. With `demand`, the missing ones load side by side. */
static enum tier_result have_range(struct walk *walk, uint32_t position, uint32_t size, bool demand)
{
    enum tier_result all = TIER_OK;
    for (uint64_t at = position; at < (uint64_t)position + size;
         at += walk->block_bytes - at % walk->block_bytes) {
        enum tier_result result = use_block(walk, (uint32_t)at, demand);
        if (result != TIER_OK && result != TIER_LATER) return result;
        if (result == TIER_LATER) all = result;
    }
    return all;
}

static enum tier_result copy_range(struct walk *walk,
                                   uint32_t position,
                                   uint32_t size,
                                   bool demand,
                                   uint8_t *out)
{
    while (size > 0) {
        enum tier_result result = use_block(walk, position, demand);
        if (result != TIER_OK) return result;
        uint32_t skip = position - walk->block_at, part = MIN(size, walk->block.bytes.size - skip);
        memcpy(out, walk->block.bytes.data + skip, part);
        out += part;
        position += part;
        size -= part;
    }
    return TIER_OK;
}

/* A range in one piece, held. It shares its block if it is at least `share_bytes` long. */
static enum tier_result take_range(struct walk *walk,
                                   uint32_t position,
                                   uint32_t size,
                                   uint32_t share_bytes,
                                   struct tier_bytes *out)
{
    enum tier_result result = use_block(walk, position, true);
    if (result != TIER_OK) return result;
    uint32_t skip = position - walk->block_at;
    if (size >= share_bytes && size <= walk->block.bytes.size - skip) {
        *out = (struct tier_bytes){buf_hold(walk->block.buf),
                                   view_of(walk->block.bytes.data + skip, size)};
        return TIER_OK;
    }
    struct buf *copy = tier_cache_buffer(walk->call.cache, size);
    if (copy == NULL) return TIER_E_MEMORY;
    result = copy_range(walk, position, size, true, copy->data);
    if (result == TIER_OK) *out = (struct tier_bytes){buf_hold(copy), view_of(copy->data, size)};
    tier_cache_spare(walk->call.cache, copy);
    return result;
}

/* ---- checks ---------------------------------------------------------------------------------- */

static enum tier_result fault(struct walk *walk, uint32_t position, const char *what)
{
    walk->fault = what;
    walk->fault_at = position;
    return TIER_E_DAMAGED;
}

static enum tier_result read_header(struct walk *walk,
                                    uint32_t position,
                                    bool demand,
                                    struct batch_header *out)
{
    uint8_t bytes[BATCH_HEADER_BYTES];
    uint32_t left = walk->size_bytes - position, size = MIN(left, BATCH_HEADER_BYTES);
    enum tier_result result = copy_range(walk, position, size, demand, bytes);
    if (result != TIER_OK) return result;
    if (batch_header_load(view_of(bytes, size), out) != RECORD_OK || batch_size(out) > left)
        return fault(walk, position, "its length or magic is invalid");
    return TIER_OK;
}

static bool epoch_is_wrong(const struct remote_segment *segment, const struct batch_header *batch)
{
    if (batch->magic < 2 || batch->leader_epoch == -1 || segment->epoch_count == 0 ||
        batch->base_offset < segment->epochs[0].start)
        return false;
    return batch->leader_epoch != remote_segment_epoch_at(segment, batch->base_offset);
}

/* A corrupt length must not make the cache load a gigabyte: no batch spans an index entry. */
static enum tier_result check_large(struct walk *walk, uint32_t position, uint32_t size)
{
    struct tier_bytes file;
    struct tier_want want = {.kind = TIER_ENTRY_INDEX, .number = TIER_INDEX_OFFSET};
    enum tier_result result = tier_call_get(&walk->call, want, &file);
    if (result != TIER_OK) return result;
    struct index index = tier_cache_entries(file, INDEX_OFFSET_BYTES);
    struct index_offset entry;
    if (index_floor_position(&index, position + size - 1, &entry) && entry.at_bytes > position)
        return fault(walk, position, "its length contradicts the offset index");
    return TIER_OK;
}

/* The header at the cursor, with all that can be verified without the batch's records. */
static enum tier_result next_header(struct walk *walk, bool demand, struct batch_header *out)
{
    const struct remote_segment *segment = walk->call.ref.segment;
    uint32_t position = walk->cursor.position;
    enum tier_result result = read_header(walk, position, demand, out);
    if (result != TIER_OK) return result;
    int64_t last = batch_last_offset(out);
    if (out->base_offset < walk->cursor.expected || last < out->base_offset ||
        last >= segment->offset_end)
        return fault(walk, position, "its offsets are out of order");
    if (out->base_offset > walk->indexed)
        return fault(walk, position, "it contradicts the offset index");
    if (epoch_is_wrong(segment, out))
        return fault(walk, position, "its leader epoch differs from the segment's metadata");
    if (demand && batch_size(out) > LARGE_BYTES)
        result = check_large(walk, position, batch_size(out));
    uint32_t end = position + batch_size(out);
    if (result != TIER_OK || out->base_offset == walk->cursor.expected || end == walk->size_bytes)
        return result;
    struct batch_header next;
    result = read_header(walk, end, demand, &next);
    if (result == TIER_OK && next.base_offset <= last)
        return fault(walk, position, "its offsets overlap those of the next batch");
    return result;
}

static void advance(struct walk *walk, const struct batch_header *batch)
{
    walk->cursor.position += batch_size(batch);
    walk->cursor.expected = batch_last_offset(batch) + 1;
    walk->indexed = INT64_MAX;
}

/* ---- finding the first batch ----------------------------------------------------------------- */

static struct tier_cursor *cursor_slot(const struct tier_cache *cache, uint64_t reader)
{
    return &cache->cursors[reader % TIER_CURSORS];
}

/* Take over where this reader has stopped, if that is known. */
static void resume(struct walk *walk)
{
    struct tier_cache *cache = walk->call.cache;
    const struct remote_segment *segment = walk->call.ref.segment;
    struct tier_cursor *slot = cursor_slot(cache, walk->call.reader);
    walk->cursor = (struct tier_cursor){
        .reader = walk->call.reader, .segment_id = segment->id, .expected = segment->offset_first};
    if (slot->reader != walk->call.reader) return;
    /* Only now is it certain that the previous read will not be repeated. */
    tier_cache_finished(&walk->call, slot);
    walk->cursor.run_bytes = slot->run_bytes;
    if (!uuid_equal(slot->segment_id, segment->id) || slot->position > walk->size_bytes) return;
    walk->cursor.position = slot->position;
    walk->cursor.expected = slot->expected;
}

static void remember(struct walk *walk)
{
    walk->cursor.used_ms = io_now_ms(walk->call.cache->io);
    *cursor_slot(walk->call.cache, walk->cursor.reader) = walk->cursor;
}

static enum tier_result seek_by_index(struct walk *walk)
{
    int64_t base = walk->call.ref.segment->offset_first;
    if (walk->cursor.position > 0 || walk->in->offset <= base ||
        walk->size_bytes <= walk->block_bytes)
        return TIER_OK;
    struct tier_bytes file;
    struct tier_want want = {.kind = TIER_ENTRY_INDEX, .number = TIER_INDEX_OFFSET};
    enum tier_result result = tier_call_get(&walk->call, want, &file);
    if (result != TIER_OK) return result;
    struct index index = tier_cache_entries(file, INDEX_OFFSET_BYTES);
    struct index_offset entry;
    if (index_floor_offset(&index, (uint32_t)MIN(walk->in->offset - base - 1, INT32_MAX), &entry) &&
        entry.at_bytes > 0) {
        walk->cursor.position = entry.at_bytes;
        walk->indexed = base + entry.relative;
    }
    return TIER_OK;
}

/* Move to the first batch that ends at or above the offset, or to the segment's end. */
static enum tier_result skip_batches(struct walk *walk, struct batch_header *first)
{
    uint32_t from = walk->cursor.position;
    while (walk->cursor.position < walk->size_bytes) {
        uint32_t position = walk->cursor.position;
        if (position - from > READ_BYTES_MAX) return TIER_BUSY;
        enum tier_result result = next_header(walk, true, first);
        if (result != TIER_OK || batch_last_offset(first) >= walk->in->offset) return result;
        struct tier_bytes batch;
        result = have_range(walk, position, batch_size(first), true);
        if (result == TIER_OK) result = take_range(walk, position, batch_size(first), 0, &batch);
        if (result != TIER_OK) return result;
        bool intact = batch_crc_valid(first, batch.bytes);
        buf_release(batch.buf);
        if (!intact) return fault(walk, position, "its checksum is wrong");
        advance(walk, first);
    }
    return TIER_OK;
}

/* ---- the result ------------------------------------------------------------------------------ */

/* The size of `first` and of the batches after it that are wanted, sound and already here. */
static uint32_t measure(struct walk *walk, const struct batch_header *first)
{
    struct tier_cursor start = walk->cursor;
    uint32_t max_bytes = MIN(walk->in->max_bytes, READ_BYTES_MAX);
    struct batch_header batch;
    advance(walk, first);
    while (walk->cursor.position < walk->size_bytes &&
           next_header(walk, false, &batch) == TIER_OK &&
           batch.base_offset < walk->in->offset_end &&
           walk->cursor.position + batch_size(&batch) - start.position <= max_bytes &&
           have_range(walk, walk->cursor.position, batch_size(&batch), false) == TIER_OK)
        advance(walk, &batch);
    uint32_t size = walk->cursor.position - start.position;
    walk->cursor = start;
    walk->fault = NULL;
    return size;
}

static enum tier_result collect(struct walk *walk,
                                const struct batch_header *first,
                                struct tier_batches *out)
{
    uint32_t position = walk->cursor.position;
    enum tier_result result = have_range(walk, position, batch_size(first), true);
    if (result == TIER_OK)
        result =
            take_range(walk, position, measure(walk, first), walk->block_bytes / 2, &out->data);
    if (result != TIER_OK) return result;
    struct batch_scan scan = batch_scan_of(out->data.bytes);
    struct batch_header header;
    struct view batch;
    while (batch_next(&scan, &header, &batch) && batch_crc_valid(&header, batch)) {
        out->transactional |= header.magic >= 2 && (header.attributes & BATCH_TRANSACTIONAL);
        advance(walk, &header);
    }
    out->data.bytes.size = walk->cursor.position - position;
    if (out->data.bytes.size == 0) {
        out->data.buf = buf_release(out->data.buf);
        return fault(walk, position, "its checksum is wrong");
    }
    out->offset_first = first->base_offset;
    out->offset_next = walk->cursor.expected;
    return TIER_OK;
}

static enum tier_result find_batches(struct walk *walk, struct tier_batches *out)
{
    const struct tier_read *in = walk->in;
    struct batch_header first = {0};
    enum tier_result result = seek_by_index(walk);
    walk->cursor.done_first = walk->cursor.position / walk->block_bytes;
    if (result == TIER_OK) result = skip_batches(walk, &first);
    walk->cursor.done_end = walk->cursor.position / walk->block_bytes;
    if (walk->indexed == INT64_MAX) remember(walk);
    if (result != TIER_OK) return result;
    if (walk->cursor.position == walk->size_bytes || first.base_offset >= in->offset_end) {
        out->offset_next = MAX(in->offset, MIN(in->offset_end, in->ref.segment->offset_end));
        return TIER_OK;
    }
    if (batch_size(&first) > in->max_bytes && !in->min_one) {
        out->batch_too_big = batch_size(&first);
        return TIER_OK;
    }
    result = collect(walk, &first, out);
    if (result != TIER_OK) return result;
    struct tier_cursor *cursor = &walk->cursor;
    /* The old cursor stays, in case this read is repeated, but is no second reader. */
    cursor_slot(walk->call.cache, cursor->reader)->used_ms = INT64_MIN;
    cursor->reader = tier_cache_reader(in->ref.partition, out->offset_next);
    cursor->run_bytes = MIN(cursor->run_bytes + out->data.bytes.size, AHEAD_BYTES_MAX);
    cursor->done_end = cursor->position == walk->size_bytes
                           ? (cursor->position - 1) / walk->block_bytes + 1
                           : cursor->position / walk->block_bytes;
    remember(walk);
    return TIER_OK;
}

/* ---- reading ahead --------------------------------------------------------------------------- */

/* Grows with what the reader has read in sequence, up to its share of 3/4 of the cache. */
static uint32_t ahead_bytes(const struct walk *walk)
{
    struct tier_cache *cache = walk->call.cache;
    int64_t now_ms = io_now_ms(cache->io);
    if (cache->reader_count == 0 || now_ms - cache->counted_ms >= ACTIVE_MS / 100) {
        cache->counted_ms = now_ms;
        cache->reader_count = 0;
        for (uint32_t i = 0; i < TIER_CURSORS; i++)
            cache->reader_count +=
                cache->cursors[i].reader != 0 && cache->cursors[i].used_ms > now_ms - ACTIVE_MS;
    }
    uint64_t share = cache->options.limit_bytes / 4 * 3 / MAX(cache->reader_count, 1U);
    return (uint32_t)MIN(MIN(share, AHEAD_BYTES_MAX), 4 * (uint64_t)walk->cursor.run_bytes);
}

/* Load the blocks that begin within `bytes` of `position`. Returns what is left of `bytes`. */
static uint32_t read_ahead(struct tier_call *call, uint32_t position, uint32_t bytes)
{
    const struct tier_manifest *manifest = tier_manifest_in(call->manifest);
    uint32_t block_bytes = tier_load_block_bytes(manifest), left = manifest->size_bytes - position;
    uint64_t end = (uint64_t)position + MIN(bytes, left);
    struct tier_bytes unused;
    for (uint64_t at = position; at < end; at += block_bytes - at % block_bytes)
        if (tier_call_peek(call, block_want((uint32_t)(at / block_bytes)), true, &unused) ==
            TIER_BUSY)
            return 0;
    return bytes - MIN(bytes, left);
}

uint32_t tier_cache_read_ahead(struct tier_cache *cache, struct tier_ref ref, uint32_t bytes)
{
    struct tier_call call = {.cache = cache, .ref = ref};
    struct tier_bytes manifest;
    enum tier_result result =
        tier_call_peek(&call, (struct tier_want){.kind = TIER_ENTRY_MANIFEST}, true, &manifest);
    if (result != TIER_OK)
        return result == TIER_LATER ? bytes - MIN(bytes, ref.segment->size_bytes) : 0;
    call.manifest = buf_hold(manifest.buf);
    bytes = read_ahead(&call, 0, bytes);
    buf_release(call.manifest);
    return bytes;
}

enum tier_result tier_cache_read(struct tier_cache *cache,
                                 const struct tier_read *in,
                                 struct tier_batches *out)
{
    struct walk walk = {
        .call = {.cache = cache, .ref = in->ref},
          .in = in, .indexed = INT64_MAX
    };
    walk.call.reader = tier_cache_reader(in->ref.partition, in->offset);
    *out = (struct tier_batches){.offset_first = in->offset, .offset_next = in->offset};
    enum tier_result result = tier_call_begin(&walk.call);
    if (result == TIER_OK && cache->cursors == NULL) {
        cache->cursors = mem_get(cache->mem, TIER_CURSORS * sizeof(cache->cursors[0]));
        if (cache->cursors == NULL) result = TIER_E_MEMORY;
    }
    if (result != TIER_OK) return tier_call_end(&walk.call, result);
    walk.size_bytes = tier_manifest_in(walk.call.manifest)->size_bytes;
    walk.block_bytes = tier_load_block_bytes(tier_manifest_in(walk.call.manifest));
    resume(&walk);
    result = find_batches(&walk, out);
    buf_release(walk.block.buf);
    if (result == TIER_OK || result == TIER_LATER) {
        out->ahead_bytes = read_ahead(&walk.call, walk.cursor.position, ahead_bytes(&walk));
        out->sequential = walk.cursor.run_bytes >= 2 * TIER_BLOCK_BYTES;
    }
    if (walk.fault != NULL) {
        *cursor_slot(cache, walk.call.reader) = (struct tier_cursor){0};
        result = tier_call_damaged(
            &walk.call, TIER_OBJECT_LOG,
            "the batch at byte %u of the segment, read for offset %" PRId64 ": %s%s", walk.fault_at,
            in->offset, walk.fault,
            walk.indexed == INT64_MAX ? "" : ", or the offset index is wrong");
    }
    return tier_call_end(&walk.call, result);
}
