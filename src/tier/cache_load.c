/* cache_load.c - loads one entry of the cache: a download, then a job that decodes and checks it.
 * Plain batches need no job, and a search needs no download. */
#include <errno.h>
#include <stdio.h>

#include "record/compress.h"
#include "record/crc.h"
#include "record/record.h"
#include "tier/cache_inside.h"

#define GUESS_BYTES (32U * 1024U) /* Of an object of unknown size; a larger one is read again. */
#define SNAPSHOT_HEADER_BYTES 6U  /* Its version, and the CRC-32C of the rest. */

static bool is_encoded(const struct tier_manifest *manifest)
{
    return manifest->compressed || manifest->encrypted;
}

static bool is_aiven(const struct tier_cache *cache)
{
    return cache->options.store->format->layout == TIER_LAYOUT_AIVEN;
}

uint32_t tier_load_block_bytes(const struct tier_manifest *manifest)
{
    if (!is_encoded(manifest)) return TIER_BLOCK_BYTES;
    return MAX(TIER_BLOCK_BYTES / manifest->chunk_bytes, 1U) * manifest->chunk_bytes;
}

enum tier_object tier_load_index_object(const struct tier_format *format, enum tier_index index)
{
    return format->layout == TIER_LAYOUT_AIVEN
               ? TIER_OBJECT_INDEXES
               : (enum tier_object)(TIER_OBJECT_FIRST_INDEX + index);
}

/* What to download, and the size of the result. */
struct plan {
    enum tier_object object;
    uint64_t position, stored_bytes;
    uint32_t decoded_bytes; /* 0: decoding needs no second buffer from the event loop. */
    bool whole;
};

static struct plan plan_block(const struct tier_manifest *manifest, int64_t block)
{
    uint32_t block_bytes = tier_load_block_bytes(manifest);
    uint64_t at = (uint64_t)block * block_bytes;
    assert(at < manifest->size_bytes);
    uint32_t size = (uint32_t)MIN(block_bytes, manifest->size_bytes - at);
    if (!is_encoded(manifest))
        return (struct plan){.object = TIER_OBJECT_LOG, .position = at, .stored_bytes = size};
    uint32_t first = (uint32_t)(at / manifest->chunk_bytes);
    uint32_t end = first + (size + manifest->chunk_bytes - 1) / manifest->chunk_bytes;
    uint64_t position = tier_manifest_chunk_at(manifest, first);
    return (struct plan){.object = TIER_OBJECT_LOG,
                         .position = position,
                         .stored_bytes = tier_manifest_chunk_at(manifest, end) - position,
                         .decoded_bytes = size};
}

static struct plan plan_of(const struct tier_call *call, const struct tier_want *want)
{
    bool aiven = is_aiven(call->cache);
    if (want->kind == TIER_ENTRY_MANIFEST && !aiven) /* Only the size is wanted. */
        return (struct plan){.object = TIER_OBJECT_LOG, .stored_bytes = 1};
    if (want->kind == TIER_ENTRY_MANIFEST)
        return (struct plan){
            .object = TIER_OBJECT_MANIFEST, .stored_bytes = GUESS_BYTES, .whole = true};
    const struct tier_manifest *manifest = tier_manifest_in(call->manifest);
    if (want->kind == TIER_ENTRY_BLOCK) return plan_block(manifest, want->number);
    if (want->kind == TIER_ENTRY_SEARCH) return (struct plan){.object = TIER_OBJECT_LOG};
    struct plan plan = {.object = tier_load_index_object(call->cache->options.store->format,
                                                         (enum tier_index)want->number),
                        .stored_bytes = GUESS_BYTES,
                        .whole = true};
    if (!aiven) return plan;
    struct tier_extent extent = manifest->indexes[want->number];
    plan = (struct plan){plan.object, extent.position, extent.size_bytes, 0, false};
    if (manifest->encrypted && extent.size_bytes > TIER_ENCRYPTION_BYTES)
        plan.decoded_bytes = extent.size_bytes - TIER_ENCRYPTION_BYTES;
    return plan;
}

uint64_t tier_load_cost(const struct tier_call *call, const struct tier_want *want)
{
    struct plan plan = plan_of(call, want);
    return sizeof(struct tier_load) + plan.stored_bytes + plan.decoded_bytes +
           want->batch.bytes.size;
}

static enum tier_result damaged(struct tier_load *load, const char *what, const char *why)
{
    (void)snprintf(load->why, sizeof(load->why), "%s: %s", what, why);
    return TIER_E_DAMAGED;
}

static void keep_input(struct tier_load *load)
{
    assert(load->output.buf == NULL);
    load->output = load->input;
    load->input = (struct tier_bytes){0};
}

/* ---- the jobs -------------------------------------------------------------------------------- */

static struct tier_chunk_codec codec_of(const struct tier_load *load, bool compressed)
{
    const struct tier_manifest *manifest = tier_manifest_in(load->manifest);
    return (struct tier_chunk_codec){.mem = load->cache->mem,
                                     .compressed = compressed,
                                     .secret = manifest->encrypted ? &manifest->secret : NULL};
}

static enum tier_result decode_block(struct tier_load *load)
{
    const struct tier_manifest *manifest = tier_manifest_in(load->manifest);
    struct tier_chunk_codec codec = codec_of(load, manifest->compressed);
    uint32_t size = load->output.bytes.size, chunk_bytes = manifest->chunk_bytes;
    uint32_t chunk =
        (uint32_t)load->entry->key.number * (tier_load_block_bytes(manifest) / chunk_bytes);
    enum tier_result result = TIER_OK;
    for (uint32_t at = 0; at < size && result == TIER_OK; at += chunk_bytes, chunk++) {
        uint64_t from = tier_manifest_chunk_at(manifest, chunk);
        uint32_t stored_bytes = (uint32_t)(tier_manifest_chunk_at(manifest, chunk + 1) - from);
        const char *why = NULL;
        result =
            tier_chunk_decode(&codec, load->input.buf->data + (from - load->position), stored_bytes,
                              load->output.buf->data + at, MIN(chunk_bytes, size - at), &why);
        if (result == TIER_E_DAMAGED)
            (void)snprintf(load->why, sizeof(load->why), "chunk %u: %s", chunk, why);
    }
    tier_chunk_codec_free(&codec);
    return result;
}

static bool is_zero(const uint8_t *bytes, uint32_t size)
{
    return bytes[0] == 0 && memcmp(bytes, bytes + 1, size - 1) == 0;
}

/* Cuts off the zeros at the end of a file that was not closed cleanly. */
static bool search_index_valid(struct tier_load *load, uint8_t width)
{
    struct index index = tier_cache_entries(load->output, width);
    while (index.count > 0 && is_zero(index.entries + (size_t)(index.count - 1) * width, width))
        index.count--;
    load->output.bytes.size = index.count * width;
    return index_valid(&index, load->offset_first, tier_manifest_in(load->manifest)->size_bytes);
}

static bool txn_index_valid(const struct tier_load *load)
{
    struct index index = tier_cache_entries(load->output, INDEX_TXN_BYTES);
    if (load->output.bytes.size % INDEX_TXN_BYTES != 0) return false;
    for (uint32_t i = 0; i < index.count; i++) {
        struct index_txn entry = index_get_txn(&index, i);
        if (entry.producer_id < 0 || entry.offset_last >= load->offset_end ||
            entry.last_stable < 0 || entry.last_stable - 1 > entry.offset_last)
            return false;
    }
    return index_valid(&index, load->offset_first, 0);
}

static bool index_is_valid(struct tier_load *load, enum tier_index index)
{
    struct view bytes = load->output.bytes;
    switch (index) {
    case TIER_INDEX_OFFSET: return search_index_valid(load, INDEX_OFFSET_BYTES);
    case TIER_INDEX_TIME: return search_index_valid(load, INDEX_TIME_BYTES);
    case TIER_INDEX_TXN: return txn_index_valid(load);
    case TIER_INDEX_PRODUCERS:
        return bytes.size > SNAPSHOT_HEADER_BYTES && load_be16(bytes.data) == 1 &&
               load_be32(bytes.data + 2) ==
                   crc_32c(bytes.data + SNAPSHOT_HEADER_BYTES, bytes.size - SNAPSHOT_HEADER_BYTES);
    default: return true;
    }
}

static enum tier_result decode_index(struct tier_load *load)
{
    static const char *const names[TIER_INDEX_COUNT] = {
        "offset index", "time index", "producer snapshot", "leader epochs", "transaction index"};
    const struct tier_manifest *manifest = tier_manifest_in(load->manifest);
    enum tier_index index = (enum tier_index)load->entry->key.number;
    if (load->output.buf != NULL) {
        struct tier_chunk_codec codec = codec_of(load, false);
        const char *why = NULL;
        enum tier_result result =
            tier_chunk_decode(&codec, load->input.buf->data, load->input.bytes.size,
                              load->output.buf->data, load->output.bytes.size, &why);
        if (result != TIER_OK)
            return result == TIER_E_DAMAGED ? damaged(load, names[index], why) : result;
    } else if (manifest->encrypted && load->input.bytes.size > 0) {
        return damaged(load, names[index], "it is too short to be encrypted");
    } else {
        keep_input(load);
    }
    struct view bytes = load->output.bytes;
    if (manifest->has_checksums &&
        manifest->checksums[index] != (bytes.size == 0 ? 0 : crc_32c(bytes.data, bytes.size)))
        return damaged(load, names[index], "its checksum differs from the manifest");
    if (bytes.size > 0 && !index_is_valid(load, index))
        return damaged(load, names[index], "its content is invalid");
    return TIER_OK;
}

static enum tier_result search_batch(struct tier_load *load)
{
    const struct tier_entry_key *key = &load->entry->key;
    struct record_spot spot = {-1, -1};
    struct compress_work work;
    compress_work_init(&work, load->cache->mem);
    enum record_fault fault =
        record_look_up_time(&work, load->input.bytes, key->timestamp_ms, key->number, &spot);
    compress_work_free(&work);
    if (fault != RECORD_OK && fault != RECORD_MEMORY)
        return damaged(load, "a batch", "its records cannot be read");
    load->output.buf = fault == RECORD_OK ? buf_new(load->cache->mem, sizeof(spot)) : NULL;
    if (load->output.buf == NULL) return TIER_E_MEMORY;
    memcpy(load->output.buf->data, &spot, sizeof(spot));
    return TIER_OK;
}

static int64_t job_run(struct io *io, void *argument)
{
    struct tier_load *load = argument;
    switch ((enum tier_entry_kind)load->entry->key.kind) {
    case TIER_ENTRY_MANIFEST:
        return tier_manifest_read(load->cache->mem, load->cache->options.store->format->keyring,
                                  load->input.bytes, &load->output.buf, load->why);
    case TIER_ENTRY_INDEX: return decode_index(load);
    case TIER_ENTRY_BLOCK: return decode_block(load);
    default: return search_batch(load);
    }
}

/* ---- the download ---------------------------------------------------------------------------- */

static void finish(struct tier_load *load, enum tier_result result)
{
    load->result = result;
    tier_cache_loaded(load);
}

static void job_done(struct io_op *op)
{
    finish(container_of(op, struct tier_load, job), (enum tier_result)op->result);
}

static void job_start(struct tier_load *load)
{
    io_compute(load->cache->io, &load->job, IO_COMPUTE_REMOTE, job_run, load);
}

static bool allocate(struct tier_load *load, struct tier_bytes *to, uint64_t size)
{
    buf_release(to->buf);
    to->buf = size <= INT32_MAX ? tier_cache_buffer(load->cache, (uint32_t)size) : NULL;
    if (to->buf != NULL) to->bytes = view_of(to->buf->data, (uint32_t)size);
    return to->buf != NULL;
}

static bool download(struct tier_load *load, uint64_t size)
{
    if (!allocate(load, &load->input, size)) return false;
    load->cache->counts.requests++;
    io_object_get(load->cache->options.store->objects, &load->get, load->key, load->position,
                  load->input.buf->data, size);
    return true;
}

/* LocalTieredStorage keeps plain files, so their size says it all. */
static enum tier_result make_up_manifest(struct tier_load *load)
{
    if (load->get.object_bytes > INT32_MAX)
        return damaged(load, "its size", "no segment is that large");
    load->output.buf = buf_new(load->cache->mem, sizeof(struct tier_manifest));
    if (load->output.buf == NULL) return TIER_E_MEMORY;
    *(struct tier_manifest *)load->output.buf->data =
        (struct tier_manifest){.size_bytes = (uint32_t)load->get.object_bytes};
    return TIER_OK;
}

static enum tier_result download_failed(struct tier_load *load)
{
    const struct tier_entry_key *key = &load->entry->key;
    if (load->get.result != -ENOENT) {
        (void)snprintf(load->why, sizeof(load->why), "%s", load->get.error);
        bool unreadable = load->get.result == -ENODATA;
        return unreadable && load->cache->options.unreadable_is_damaged ? TIER_E_DAMAGED
                                                                        : TIER_E_STORE;
    }
    if (load->whole && key->kind == TIER_ENTRY_INDEX && key->number == TIER_INDEX_TXN)
        return TIER_OK;
    (void)snprintf(load->why, sizeof(load->why), "it does not exist");
    return TIER_E_MISSING;
}

/* TIER_LATER if the load goes on. */
static enum tier_result continue_load(struct tier_load *load)
{
    enum tier_entry_kind kind = load->entry->key.kind;
    uint64_t got = (uint64_t)load->get.result, object_bytes = load->get.object_bytes;
    if (kind == TIER_ENTRY_MANIFEST && !is_aiven(load->cache)) return make_up_manifest(load);
    if (load->whole && got == load->input.bytes.size && object_bytes > got) {
        if (object_bytes >
            (kind == TIER_ENTRY_MANIFEST ? TIER_MANIFEST_BYTES_MAX : TIER_INDEX_BYTES_MAX))
            return damaged(load, "its size", "it exceeds the limit for such an object");
        if (load->cache->stopped) return TIER_E_CANCELED;
        return download(load, object_bytes) ? TIER_LATER : TIER_E_MEMORY;
    }
    if (!load->whole && got < load->input.bytes.size)
        return damaged(load, "it is truncated", "it ends before the segment's data does");
    load->input.bytes.size = (uint32_t)got;
    if (kind == TIER_ENTRY_BLOCK && load->output.buf == NULL) {
        keep_input(load);
        return TIER_OK;
    }
    job_start(load);
    return TIER_LATER;
}

static void downloaded(struct io_object_op *op)
{
    struct tier_load *load = container_of(op, struct tier_load, get);
    if (op->result > 0) load->cache->counts.download_bytes += (uint64_t)op->result;
    enum tier_result result = op->result < 0 ? download_failed(load) : continue_load(load);
    if (result != TIER_LATER) finish(load, result);
}

bool tier_load_start(struct tier_call *call, const struct tier_want *want, struct tier_entry *entry)
{
    struct tier_cache *cache = call->cache;
    struct tier_load *load = entry->load = mem_get(cache->mem, sizeof(*load));
    if (load == NULL) return false;
    struct plan plan = plan_of(call, want);
    load->cache = cache;
    load->entry = entry;
    load->get.done = downloaded;
    load->job.done = job_done;
    load->manifest = call->manifest != NULL ? buf_hold(call->manifest) : NULL;
    load->offset_first = call->ref.segment->offset_first;
    load->offset_end = call->ref.segment->offset_end;
    load->position = plan.position;
    load->whole = plan.whole;
    tier_format_key(cache->options.store->format, call->ref.partition, call->ref.segment,
                    plan.object, load->key);
    if (plan.stored_bytes == 0) {
        load->input = want->batch;
        if (load->input.buf != NULL) buf_hold(load->input.buf);
        job_start(load);
        return true;
    }
    if ((plan.decoded_bytes == 0 || allocate(load, &load->output, plan.decoded_bytes)) &&
        download(load, plan.stored_bytes))
        return true;
    tier_load_release(load);
    return false;
}

void tier_load_release(struct tier_load *load)
{
    tier_cache_spare(load->cache, load->input.buf);
    tier_cache_spare(load->cache, load->output.buf);
    load->input = load->output = (struct tier_bytes){0};
    load->manifest = buf_release(load->manifest);
}
