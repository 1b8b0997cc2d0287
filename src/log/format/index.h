/* index.h - a segment's three indexes. Entries have the same layout in memory and on disk.
 *
 * The files have no header. Fields are big-endian, keys rise strictly, and relative offsets count
 * from the segment's base offset.
 *
 * | File       | Bytes | Entry                                                            |
 * | ---------- | ----- | ---------------------------------------------------------------- |
 * | .index     | 8     | i32 relative last offset of a batch (key), i32 its position      |
 * | .timeindex | 12    | i64 largest timestamp so far (key), i32 relative last offset of  |
 * |            |       | the batch that has it                                            |
 * | .txnindex  | 34    | i16 version 0, i64 producer ID, i64 first offset, i64 offset of  |
 * |            |       | the abort marker (key), i64 last stable offset after it          |
 *
 * That is what this program writes. Up to release 3.9.0, Kafka writes one offset entry for a whole
 * append: the position of its first batch, with an offset in its last one (before 2.0, with its
 * first offset). An append of a follower or of the log cleaner can have megabytes. So readers
 * accept any offset of any batch from the entry's position up to the next entry's, and in a time
 * entry any offset of its batch.
 *
 * The offset and time index are sparse. A file is valid if its keys rise and no position lies
 * beyond the segment; a partial last entry is ignored, as in Kafka. A file that ends in zeros was
 * not closed cleanly. The active segment's new entries are only in memory until index_store().
 *
 * So that memory does not grow with the data, index_summarize() keeps only the first entry of each
 * page of stored entries. What remains is a sparser index, on which every search is still correct.
 * index_read_page() reads the entries between two of those. */
#pragma once

#include "base/bytes.h"
#include "base/mem.h"
#include "io/io.h"
#include "log/format/sync_group.h"

#define INDEX_OFFSET_BYTES 8u
#define INDEX_TIME_BYTES   12u
#define INDEX_TXN_BYTES    34u

#define INDEX_PAGE_ENTRIES 256U

struct index {
    uint8_t *entries; /* Room for `capacity` entries of `width` bytes. */
    uint32_t count;
    uint32_t capacity;
    uint32_t stored; /* Leading entries that are also in the file. */
    uint16_t pages;  /* Leading entries that each stand for a page of the file. */
    uint8_t width;
    bool loaded; /* If false, `entries` is NULL and `count` describes the file. */
};

struct index_offset {
    uint32_t relative; /* An offset in the batch at `at_bytes` or in a later one. */
    uint32_t at_bytes;
};

struct index_time {
    int64_t timestamp_ms;
    uint32_t relative;
};

struct index_txn {
    int64_t producer_id;
    int64_t offset_first;
    int64_t offset_last;
    int64_t last_stable;
};

/* An empty, loaded index. */
static inline struct index index_new(uint8_t width)
{
    return (struct index){.width = width, .loaded = true};
}

/* How many entries are only in the file. */
static inline uint32_t index_omitted(const struct index *index)
{
    return index->pages * (INDEX_PAGE_ENTRIES - 1);
}

/* Reserve room for `more` entries. False: no memory, and nothing has changed. */
MUST_USE bool index_reserve(struct mem *mem, struct index *index, uint32_t more);

/* Copy the entries into the empty index `to`. False: no memory. */
MUST_USE bool index_copy(struct mem *mem, struct index *to, const struct index *from);

/* Free the entries. Those that are not stored are lost. */
void index_unload(struct mem *mem, struct index *index);

/* Add an entry. Room must be reserved, and its key must be above the last one. */
void index_add_offset(struct index *index, struct index_offset entry);
void index_add_time(struct index *index, struct index_time entry);
void index_add_txn(struct index *index, const struct index_txn *entry);

struct index_offset index_get_offset(const struct index *index, uint32_t i);
struct index_time index_get_time(const struct index *index, uint32_t i);
struct index_txn index_get_txn(const struct index *index, uint32_t i);

enum index_key { INDEX_BY_OFFSET, INDEX_BY_POSITION, INDEX_BY_TIME };

/* How many entries have at most this relative offset, position or timestamp. O(log n). */
uint32_t index_rank(const struct index *index, enum index_key key, int64_t value);

/* The last entry whose key is at most the given one. False: there is none. O(log n). */
MUST_USE bool index_floor_offset(const struct index *index,
                                 uint32_t relative,
                                 struct index_offset *out);
MUST_USE bool index_floor_time(const struct index *index,
                               int64_t timestamp_ms,
                               struct index_time *out);

/* The last entry whose position is at most `at_bytes`. False: there is none. */
MUST_USE bool index_floor_position(const struct index *index,
                                   uint32_t at_bytes,
                                   struct index_offset *out);

/* Drop the entries whose last offset is at or above the given relative or absolute offset. */
void index_cut_offsets(struct index *index, uint32_t relative);
void index_cut_times(struct index *index, uint32_t relative);
void index_cut_txns(struct index *index, int64_t offset);

/* Whether the entries are ordered and within the segment's size and offsets. O(n). */
MUST_USE bool index_valid(const struct index *index, int64_t base, uint32_t segment_bytes);

/* Read a file, ignoring a partial last entry. 0, -EFBIG above `max_bytes`, or another -errno.
 * Blocks. */
MUST_USE int index_load(struct io *io,
                        struct mem *mem,
                        const char *path,
                        uint32_t max_bytes,
                        struct index *index);

/* Write `more` after the file's first `at` entries and sync it. Creates the file. 0; -ENODATA if it
 * has fewer entries, and is unchanged; another -errno. Blocks. */
MUST_USE int index_extend(struct io *io, const char *path, uint32_t at, const struct index *more);

/* Write the entries that are not stored yet, cut the file after them and sync it. Creates the file.
 * The caller updates `stored`. 0 or -errno. Blocks. */
MUST_USE int index_store(struct io *io, const char *path, const struct index *index);

/* Replace the file by one with all entries, through PATH.tmp. So a crash cannot leave fewer, and a
 * bad sector in the old one does no harm. The caller updates `stored`. 0 or -errno. Blocks. */
MUST_USE int index_replace(struct io *io, const char *path, const struct index *index);

/* As index_store(), but the file is durable only when `group` has been flushed (NULL: at once). */
MUST_USE int index_store_grouped(struct io *io,
                                 const char *path,
                                 const struct index *index,
                                 struct sync_group *group);

/* ---- summaries of offset and time indexes ---------------------------------------------------- */

/* Free the whole pages before the last stored entry, except for their first entries. This gives up
 * reserved room. The entries can no longer be cut. */
void index_summarize(struct mem *mem, struct index *index);

/* Read a page of the file into `page`, which has room for it. With `cached`, only from the page
 * cache, as the shard may; otherwise it blocks. 0, -EAGAIN or another -errno. */
MUST_USE int index_read_page(struct io *io,
                             const char *path,
                             uint32_t number,
                             bool cached,
                             struct index *page);

/* Whether `page` is ordered, and lies between that entry of the summary and the next. */
bool index_page_fits(const struct index *summary, uint32_t number, const struct index *page);

/* Copy `from` into the empty index `to`, with all pages that its file still has intact. False: no
 * memory. Blocks. */
MUST_USE bool index_expand(struct io *io,
                           struct mem *mem,
                           const char *path,
                           struct index *to,
                           const struct index *from);

/* ---- lost ends ------------------------------------------------------------------------------- */

/* The last entries of a segment's offset and time index. Zeroed, there are none. */
struct index_ends {
    struct index_offset offset;
    struct index_time time;
};

struct index_ends index_ends_of(const struct index *offsets, const struct index *times);

/* The highest relative offset that they name beyond batches of this size and largest timestamp, or
 * -1. If it is above the last batch too, the segment has lost its end: one flipped bit cannot make
 * both numbers of an entry say so. */
int64_t index_ends_beyond(struct index_ends ends, uint32_t size_bytes, int64_t max_timestamp_ms);
