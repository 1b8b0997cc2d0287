/* segment_list.h - a log's segments, their files, and hints to batch positions in them.
 *
 * Thread: whoever owns the log. */
#pragma once

#include "log/partition/partition.h"
#include "log/segment/index_loader.h"

static inline struct segment *log_active(const struct log *log)
{
    assert(log->segment_count > 0);
    return log->segments[log->segment_count - 1];
}

/* One past the offsets of segment `index`: the next base offset, or the log end offset. */
static inline int64_t log_segment_end(const struct log *log, uint32_t index)
{
    return index + 1 < log->segment_count ? log->segments[index + 1]->base : log->end;
}

static inline uint32_t log_hint_count(const struct log *log)
{
    return log->hints == NULL ? 0 : LOG_HINTS;
}

/* The timestamp of a hinted batch's first record, if an append has left the hint (peek.h). */
struct log_hint_time {
    uint64_t timestamp_ms : 62;
    uint64_t is_known     : 1;
    uint64_t is_of_all    : 1; /* The batch's other records have it too. */
};

/* What log->hints points to. The times are apart, because reads search the hints without them. */
struct log_hints {
    struct log_hint hints[LOG_HINTS];
    struct log_hint_time times[LOG_HINTS];
};

static inline struct log_hint_time *log_hint_time(const struct log *log, uint32_t index)
{
    return &((struct log_hints *)log->hints)->times[index];
}

/* The index of the last segment whose base is at most `offset`; UINT32_MAX: none. O(log n). */
uint32_t log_segment_floor(const struct log *log, int64_t offset);

/* Make room in the list for `count` more segments. False: no memory. */
MUST_USE bool segment_list_reserve(struct mem *mem, struct log *log, uint32_t count);

/* Add a segment at the end; the log then owns it. False: no memory. */
MUST_USE bool segment_push(struct mem *mem, struct log *log, struct segment *segment);

/* The same at index `at`. */
MUST_USE bool segment_insert(struct mem *mem,
                             struct log *log,
                             uint32_t at,
                             struct segment *segment);

/* Free a segment of a log, or NULL. The caller takes it out of the list. */
void log_segment_free(struct mem *mem, struct segment *segment);
void segment_snapshot_free(struct mem *mem, struct segment *segment);

/* The shard's total that includes the log's size. */
static inline uint64_t *log_space_total(const struct log *log)
{
    return log->incoming ? &log->logs->space.incoming : &log->logs->space.used;
}

/* Say how much its files hold beyond `size_bytes`, which only a completed load determines. Like an
 * incoming log, these bytes take room from new replicas and cause no deletion. */
void log_set_unloaded_size(struct log *log, uint64_t bytes);

/* Set `size_bytes`, and keep the shard's total in step. */
void log_set_size(struct log *log, uint64_t size_bytes);

/* A random value below segment.jitter.ms. */
int64_t segment_jitter(struct log *log);

/* The path of its .log file. */
struct disk_path segment_path(const struct segment *segment);

/* Open its file. LOG_OK, LOG_E_MEMORY, -errno, or LOG_LATER: jobs hold the whole file cache or a
 * move is renaming the directory, and LOG_EVENT_READY follows. */
MUST_USE int segment_file(struct segment *segment, bool create);

/* The same for callers that limit their own files: never LOG_LATER. */
MUST_USE int segment_file_now(struct segment *segment, bool create);

/* Create an empty .log file and sync its directory. 0 or -errno. Blocks. */
MUST_USE int segment_create_empty(struct io *io, const struct log *log, int64_t base);

/* Before a rewritten segment is swapped in, create the file of the one after it, unless an append
 * has done so meanwhile. Only that name tells recovery where the rewritten segment ends, and that
 * its gaps are no damage. The caller syncs `folder`. 0 or -errno. Blocks. */
MUST_USE int segment_create_successor(struct io *io, const char *folder, int64_t base);

/* Prepare to load the indexes of a segment whose file is open. The caller holds that file. */
void segment_loader_init(struct index_loader *loader, struct segment *segment);

/* Remember a position, in place of the oldest hint. */
void log_hint_add(struct log *log, const struct log_hint *hint);

/* Forget the hints into one segment, or all hints for NULL. */
void log_hints_drop(struct log *log, const struct segment *segment);

/* Whether a transaction index has an abort of a transaction that began below the first segment.
 * O(aborts). */
bool log_aborts_below_segments(const struct log *log);

/* Whether a replay without the snapshot at the first segment would lose an abort of remote records.
 */
static inline bool log_needs_first_snapshot(const struct log *log)
{
    return log->start < log->segments[0]->base && log_aborts_below_segments(log);
}

/* That snapshot could not be read from a loaded log; see log_lost_snapshot(). */
void log_lose_first_snapshot(struct log *log);
