/* cache.h - reads remote segments through a bounded cache, and verifies all that it returns.
 *
 * Nothing blocks. A call that needs something from the store starts the download and returns
 * TIER_LATER. `ready` is called when a download has ended, and the caller repeats its call. It need
 * not: a download belongs to the cache, so there is nothing to cancel. A command can loop:
 *
 *     while ((result = tier_cache_read(cache, &in, &out)) == TIER_LATER || result == TIER_BUSY)
 *         io_turn(io, io_now_ms(io) + TIER_BUSY_RETRY_MS);
 *
 * Every call may return TIER_LATER, TIER_BUSY, TIER_E_MISSING, TIER_E_DAMAGED, TIER_E_UNSUPPORTED,
 * TIER_E_STORE or TIER_E_MEMORY. A failure is remembered for a moment, then the store is asked
 * again. Partitions and segments are borrowed for the call.
 *
 * Memory: io_mem(). Thread: the store's. zstd, AES and RSA run on a worker thread. */
#pragma once

#include "log/format/index.h"
#include "tier/format.h"

#define TIER_BUSY_RETRY_MS 20

struct tier_cache;

struct tier_cache_options {
    const struct tier_store *store; /* Borrowed. */
    /* For cached and arriving data. One reader at a time may exceed it, by what its next batch
     * needs. */
    uint64_t limit_bytes;
    bool unreadable_is_damaged; /* An unreadable sector gives TIER_E_DAMAGED, not TIER_E_STORE. */
    /* A call for this partition may now get further. May be NULL. Called from io_turn(). */
    void (*ready)(void *context, struct uuid topic_id, int32_t partition);
    void *context;
};

/* NULL without memory. */
struct tier_cache *tier_cache_new(const struct tier_cache_options *options);

/* Cancel the downloads and start no more. Run the event loop until tier_cache_idle(), then free the
 * cache (NULL is accepted), then close the store. */
void tier_cache_stop(struct tier_cache *cache);
bool tier_cache_idle(const struct tier_cache *cache);
void tier_cache_free(struct tier_cache *cache);

/* Change the limit. What is in use is evicted only by later calls. */
void tier_cache_set_limit(struct tier_cache *cache, uint64_t limit_bytes);

/* Free what has not been used for a while. Returns when to call again, on the monotonic clock. */
int64_t tier_cache_expire(struct tier_cache *cache);

/* The key and the cause of the last TIER_E_ result. Valid until the next call. */
const char *tier_cache_error(const struct tier_cache *cache);

struct tier_cache_counts {
    uint64_t used_bytes;
    uint32_t downloads;      /* In progress. */
    uint64_t requests;       /* To the store, so far. */
    uint64_t download_bytes; /* So far. */
};
struct tier_cache_counts tier_cache_counts(const struct tier_cache *cache);

struct tier_ref {
    const struct remote_partition *partition;
    /* Without epochs (epoch_count 0), the batches' leader epochs are not checked. */
    const struct remote_segment *segment;
};

/* Bytes in a counted buffer. The caller owns one reference: buf_release(buf). */
struct tier_bytes {
    struct buf *buf; /* NULL if there are no bytes. */
    struct view bytes;
};

/* ---- batches --------------------------------------------------------------------------------- */

struct tier_read {
    struct tier_ref ref;
    int64_t offset;     /* The first offset wanted. */
    int64_t offset_end; /* No batch begins at or above it. */
    uint32_t max_bytes;
    bool min_one; /* Return the first batch even if it exceeds max_bytes. */
};

struct tier_batches {
    struct tier_bytes data; /* Whole batches; may be fewer than would fit. */
    int64_t offset_first;   /* Base offset of the first batch; `offset` if there is none. */
    int64_t offset_next;    /* Where the next read continues. */
    uint32_t batch_too_big; /* If there is none because of max_bytes: the size of the first. */
    uint32_t ahead_bytes;   /* The read-ahead that is left for the following segments. */
    bool sequential;        /* The reader has come far enough to want the next manifest early. */
    bool transactional;     /* At least one batch is. */
};

/* The batches from the one that contains or follows `offset`. Their checksums, offsets and leader
 * epochs are verified; the result ends before a damaged batch, and is TIER_E_DAMAGED if that is the
 * first. TIER_OK without batches and without batch_too_big: the segment has none in the range.
 * Checks at most a few megabytes, or one batch. */
MUST_USE enum tier_result tier_cache_read(struct tier_cache *cache,
                                          const struct tier_read *in,
                                          struct tier_batches *out);

/* Start to download a segment's manifest and its first `bytes`, if there is room. Returns what is
 * left of `bytes`. */
uint32_t tier_cache_read_ahead(struct tier_cache *cache, struct tier_ref ref, uint32_t bytes);

/* ---- offset for a timestamp ------------------------------------------------------------------ */

struct tier_time_query {
    struct tier_ref ref;
    int64_t timestamp_ms;
    /* Records outside this range are ignored. The search advances `offset`: pass the same query
     * again after TIER_LATER and TIER_BUSY. */
    int64_t offset, offset_end;
    bool index_used; /* Initially false. */
};

struct tier_time_found {
    int64_t offset; /* -1: there is no such record, and the other members are -1 too. */
    int64_t timestamp_ms;
    int32_t leader_epoch;
};

/* The first record whose timestamp is at least the query's. */
MUST_USE enum tier_result tier_cache_find_time(struct tier_cache *cache,
                                               struct tier_time_query *query,
                                               struct tier_time_found *out);

/* ---- indexes and the manifest ---------------------------------------------------------------- */

/* One index, as the file that was uploaded; empty if the segment has no transaction index. The
 * offset, time and transaction indexes and the snapshot's checksum have been checked. */
MUST_USE enum tier_result tier_cache_index(struct tier_cache *cache,
                                           struct tier_ref ref,
                                           enum tier_index index,
                                           struct tier_bytes *out);

/* An index file as log/format/index.h reads it. Valid while `file` is. */
static inline struct index tier_cache_entries(struct tier_bytes file, uint8_t width)
{
    struct index index = index_new(width);
    index.count = file.bytes.size / width;
    if (index.count > 0) index.entries = file.buf->data + (file.bytes.data - file.buf->data);
    return index;
}

struct tier_description {
    /* As the uploader described it, with its size and without custom metadata. `epochs` is valid
     * until the next call on the cache. */
    struct remote_segment segment;
    /* False: only `id`, `offset_first` and `size_bytes` are known, and `offset_end` is INT64_MAX.
     * LocalTieredStorage stores no description. */
    bool complete;
    bool compressed, encrypted;
    uint64_t stored_bytes;  /* The size that the log object must have. */
    int64_t upload_wall_ms; /* On the uploader's clock. 0: unknown. */
};

/* Describe a segment from the store alone. Uses only the segment's id, first offset and custom
 * metadata. The result can be passed to the other calls. */
MUST_USE enum tier_result tier_cache_describe(struct tier_cache *cache,
                                              struct tier_ref ref,
                                              struct tier_description *out);

/* Make the next calls for the segment download its objects again. */
void tier_cache_forget(struct tier_cache *cache, struct tier_ref ref);
