/* cache_inside.h - shared by cache.c (entries and their memory), cache_load.c (downloading and
 * decoding an entry), cache_read.c (batches) and cache_time.c. README.md has the design. */
#pragma once

#include "base/map.h"
#include "tier/cache.h"
#include "tier/manifest.h"

#define TIER_BLOCK_BYTES                                                                           \
    (1024U * 1024U) /* Of batches in one download, unless a chunk is larger.                       \
                     */
#define TIER_CURSORS 1024U
#define TIER_SPARES  8U

enum tier_entry_kind {
    TIER_ENTRY_MANIFEST, /* A struct tier_manifest; made up for LocalTieredStorage. */
    TIER_ENTRY_INDEX,    /* `number` is the enum tier_index. */
    TIER_ENTRY_BLOCK,    /* `number` counts blocks of decoded batches. */
    TIER_ENTRY_SEARCH,   /* A struct record_spot: of `timestamp_ms`, from offset `number` on. */
};

struct tier_entry_key { /* Without padding: it is hashed as bytes. */
    struct uuid topic_id, segment_id;
    int64_t number, timestamp_ms;
    int32_t partition;
    uint32_t kind;
};

enum tier_entry_state { TIER_ENTRY_LOADING, TIER_ENTRY_READY, TIER_ENTRY_FAILED };

struct tier_entry {
    struct map_node node;
    struct tier_entry_key key;
    struct list link; /* In one of the cache's three lists. */
    enum tier_entry_state state;
    struct tier_bytes data; /* When READY. */
    struct tier_load *load; /* When LOADING or FAILED. */
    uint64_t charged_bytes;
    int64_t used_ms;
    uint64_t priority_serial; /* The cache's, if its reader with priority has used the entry. */
    bool demanded;            /* Not only read ahead. */
    bool reported;            /* Its failure has been returned, at `used_ms`. */
};

/* The work of loading an entry. While a job runs, it belongs to the job. */
struct tier_load {
    struct tier_cache *cache;
    struct tier_entry *entry;
    struct io_object_op get;
    struct io_op job;
    struct buf *manifest; /* NULL while the manifest itself is loaded. */
    int64_t offset_first, offset_end;
    uint64_t position;       /* In the object. */
    bool whole;              /* The object's size is not known in advance. */
    struct tier_bytes input; /* What was downloaded, or the batch to search. */
    struct tier_bytes output;
    enum tier_result result;
    char why[IO_OBJECT_ERROR_BYTES];
    char key[IO_OBJECT_KEY_BYTES];
};

/* Where a reader of `offset` continues, so that it needs no index; and how far it has come. */
struct tier_cursor {
    uint64_t reader; /* tier_cache_reader(); 0: unused. */
    struct uuid segment_id;
    int64_t expected;              /* The offset after the batch that precedes `position`. */
    uint32_t position;             /* Every batch before it ends below the reader's offset. */
    uint32_t run_bytes;            /* Read in sequence so far; saturates. */
    uint32_t done_first, done_end; /* The blocks that the previous read has finished. */
    int64_t used_ms;
};

struct tier_cache {
    struct tier_cache_options options;
    struct io *io;
    struct mem *mem;
    struct map entries;
    struct list loading;
    struct list recent;   /* By `used_ms`. */
    struct list finished; /* Blocks that a reader has passed; they are evicted first. */
    struct tier_cache_counts counts;
    bool stopped;

    /* The one reader that may evict what others are using, and exceed the limit. */
    uint64_t priority_reader; /* 0: none. */
    uint64_t priority_serial;
    uint64_t priority_bytes; /* What it has loaded beyond the limit. */
    int64_t priority_used_ms;

    struct tier_cursor *cursors; /* TIER_CURSORS of them by `reader`; NULL while idle. */
    uint32_t reader_count;       /* Of recently used cursors, at `counted_ms`. */
    int64_t counted_ms;
    /* Large blocks come from mmap, so a fresh one costs more in page faults than filling it. */
    struct buf *spares[TIER_SPARES];
    uint32_t next_spare;
    char error[TIER_ERROR_BYTES];
};

/* One call of the cache's interface. */
struct tier_call {
    struct tier_cache *cache;
    struct tier_ref ref;
    uint64_t reader;      /* The same when the call is repeated. */
    struct buf *manifest; /* Held, once tier_call_begin() has succeeded. */
};

/* What to load if the entry is missing. */
struct tier_want {
    enum tier_entry_kind kind;
    int64_t number, timestamp_ms;
    struct tier_bytes batch; /* For TIER_ENTRY_SEARCH; borrowed. */
};

static inline const struct tier_manifest *tier_manifest_in(const struct buf *buf)
{
    return (const struct tier_manifest *)buf->data;
}

/* ---- cache.c --------------------------------------------------------------------------------- */

/* Identifies who reads a partition at `position`. Never 0. */
uint64_t tier_cache_reader(const struct remote_partition *partition, int64_t position);

/* Get the segment's manifest. Whatever the result, end with tier_call_end(), which returns
 * `result`. */
MUST_USE enum tier_result tier_call_begin(struct tier_call *call);
enum tier_result tier_call_end(struct tier_call *call, enum tier_result result);

/* The entry's data, loading it if necessary. `out` is borrowed until the next call that may load.
 */
MUST_USE enum tier_result tier_call_get(struct tier_call *call,
                                        struct tier_want want,
                                        struct tier_bytes *out);

/* The same for data that may not be needed: it is loaded only if `load` is set and there is ample
 * room. TIER_OK; TIER_LATER if it is being loaded; otherwise TIER_BUSY. */
MUST_USE enum tier_result tier_call_peek(struct tier_call *call,
                                         struct tier_want want,
                                         bool load,
                                         struct tier_bytes *out);

/* Set the cache's error, and forget the segment's data, so that the store is asked again. Returns
 * TIER_E_DAMAGED. */
enum tier_result tier_call_damaged(struct tier_call *call,
                                   enum tier_object object,
                                   const char *format,
                                   ...) PRINTF(3, 4);

/* The reader has passed these blocks. */
void tier_cache_finished(struct tier_call *call, const struct tier_cursor *cursor);

/* A buffer of at least `size_bytes`, or NULL. A spare is reused once nobody else holds it. */
struct buf *tier_cache_buffer(struct tier_cache *cache, uint32_t size_bytes);
void tier_cache_spare(struct tier_cache *cache, struct buf *buf); /* Takes the reference. */

/* The load has ended, with load->result. */
void tier_cache_loaded(struct tier_load *load);

/* ---- cache_load.c ---------------------------------------------------------------------------- */

uint32_t tier_load_block_bytes(const struct tier_manifest *manifest);

/* The object that holds an index. */
enum tier_object tier_load_index_object(const struct tier_format *format, enum tier_index index);

/* The memory that loading needs at most, as far as it is known. */
uint64_t tier_load_cost(const struct tier_call *call, const struct tier_want *want);

/* Set entry->load and start it. False: no memory. */
MUST_USE bool tier_load_start(struct tier_call *call,
                              const struct tier_want *want,
                              struct tier_entry *entry);

/* Release the buffers of a load that has ended. */
void tier_load_release(struct tier_load *load);
