/* remote_index.h - the remote segments of one partition, built from its metadata records.
 *
 * Segments may overlap, because replicas roll at different offsets and because of unclean
 * elections. None displaces another: each stays until its deletion is finished, and lookups choose
 * among them by leader epoch. A returned segment is valid until the index changes.
 *
 * Pure. Memory: the struct mem of remote_index_init(), about 150 bytes per segment. */
#pragma once

#include "base/map.h"
#include "core/tier/remote_verdict.h"

struct remote_entry;

struct remote_index {
    struct map by_id;
    struct remote_entry **slots; /* From `first` on, by_id.count of them, by first offset. */
    uint32_t first, capacity;
    uint32_t finish_count; /* Copies that have finished so far, which orders them. */
    uint32_t finish_hash;  /* Of their ids, in that order. */
    uint64_t finished_bytes;
    uint32_t finished_segments;
    bool has_condemned;
    bool has_returned;
    int64_t returned_first; /* See remote_index_take_returned(). */
};

void remote_index_init(struct remote_index *index, struct mem *mem, uint64_t seed);

/* The index is empty afterwards, and may be used again. */
void remote_index_free(struct remote_index *index);

/* Apply a record's segment, which is copied. As in Kafka, an invalid change of state and an update
 * of an unknown segment are skipped. False: no memory, and nothing has changed. */
MUST_USE bool remote_index_apply(struct remote_index *index, const struct remote_segment *segment);

/* This broker is about to record that the segment's deletion starts. That write may take effect
 * even if it fails, so no lookup returns the segment from now on. */
void remote_index_condemn(struct remote_index *index, struct uuid id);

/* The fence has risen, so those writes can no longer take effect. */
void remote_index_acquit_all(struct remote_index *index);

/* What is known about a segment of an index. `repeated` is left false. */
struct remote_evidence remote_index_evidence(const struct remote_segment *segment);

static inline bool remote_index_permits(const struct remote_segment *segment, enum remote_use use)
{
    return remote_verdict_permits(remote_index_evidence(segment), use);
}

/* Each ignores an unknown id. The objects are unchecked again when a copy finishes. */
void remote_index_set_objects(struct remote_index *index,
                              struct uuid id,
                              enum remote_objects objects);
void remote_index_set_records(struct remote_index *index,
                              struct uuid id,
                              enum remote_records records);
void remote_index_forget_objects(struct remote_index *index); /* Of all segments. O(n). */

/* The lowest first offset of the segments with unknown records that have ceased to be
 * REMOTE_OBJECTS_GONE since the last call; or INT64_MAX. */
int64_t remote_index_take_returned(struct remote_index *index);

/* Whether the copy of a segment of an index is finished, and the segment is not condemned. */
bool remote_index_readable(const struct remote_segment *segment);
bool remote_index_condemned(const struct remote_segment *segment);

/* Whether a segment of an index has ever been in state REMOTE_COPY_FINISHED. */
bool remote_index_was_finished(const struct remote_segment *segment);

static inline uint32_t remote_index_count(const struct remote_index *index)
{
    return index->by_id.count;
}

/* Segments in any state: by position in the order of first offsets, or by id (NULL: none). O(1). */
const struct remote_segment *remote_index_at(const struct remote_index *index, uint32_t position);
const struct remote_segment *remote_index_get(const struct remote_index *index, struct uuid id);

/* A position before which no segment has `offset` or a higher one. O(log n). */
uint32_t remote_index_first_reaching(const struct remote_index *index, int64_t offset);

/* Of the segments in state REMOTE_COPY_FINISHED, the last to reach it, or NULL. O(n). */
const struct remote_segment *remote_index_last_finished(const struct remote_index *index);

/* Identifies the sequence of copies that have finished so far; 0: none. Applying the same records
 * again gives the same value, so it may be stored. */
uint64_t remote_index_version(const struct remote_index *index);

/* The lowest first offset of the copies that have finished since the index had `version`, or
 * INT64_MAX. 0 if the index cannot tell that it has ever had that version. O(n). */
int64_t remote_index_first_changed(const struct remote_index *index, uint64_t version);

/* As remote_segment_common_end(), but offsets below the lineage's first epoch, which it cannot
 * judge, count as common. They are above the log start only if the epoch checkpoint was lost. */
int64_t remote_index_usable_end(const struct remote_segment *segment,
                                const struct remote_lineage *lineage);

/* Whether reads use `a` rather than `b`, which may be NULL, for an offset that both have. They use
 * the higher remote_verdict_read_rank(), and then the later upload. */
bool remote_index_prefers(const struct remote_segment *a, const struct remote_segment *b);

/* The preferred readable segment whose usable part has `offset`, or else the next one above
 * `offset` that has a usable part. `*end` is the end of the usable part. NULL: none. O(log n). */
const struct remote_segment *remote_index_find(const struct remote_index *index,
                                               const struct remote_lineage *lineage,
                                               int64_t offset,
                                               int64_t *end);

/* The segment to read at `offset`: `preferred`, or after remote_index_fail_over() another copy that
 * is known to have the same records. `*end` is then lowered to the end of their common part. */
const struct remote_segment *remote_index_substitute(const struct remote_index *index,
                                                     const struct remote_lineage *lineage,
                                                     const struct remote_segment *preferred,
                                                     int64_t offset,
                                                     int64_t *end);

/* A read at `offset` has found the segment `id` missing or corrupt. False: no substitute is left,
 * and the next read starts again with the preferred copy. */
bool remote_index_fail_over(struct remote_index *index,
                            const struct remote_lineage *lineage,
                            struct uuid id,
                            int64_t offset);

/* Walks a lineage through its remote segments. Start with only `offset` set. */
struct remote_cursor {
    int64_t offset;
    uint32_t position; /* Private. */
};

/* remote_index_find() at cursor->offset, which becomes the end of the usable part. Amortized O(1)
 * after the first call. The index must not change between calls. */
const struct remote_segment *remote_index_next(const struct remote_index *index,
                                               const struct remote_lineage *lineage,
                                               struct remote_cursor *cursor);

/* The first offset from `offset` on that no readable segment of any leader epoch has. O(n). */
int64_t remote_index_first_missing(const struct remote_index *index, int64_t offset);

#define REMOTE_ANY_EPOCH INT32_MIN

/* The most recently finished readable segment that has `epoch` at `offset`, or NULL. O(log n). */
const struct remote_segment *remote_index_find_epoch(const struct remote_index *index,
                                                     int32_t epoch,
                                                     int64_t offset);

/* The same, among the segments whose last offset is `offset`. Such a segment belongs entirely to
 * every log that has `epoch` there, while a longer one may end in an abandoned branch. */
const struct remote_segment *remote_index_find_ending(const struct remote_index *index,
                                                      int32_t epoch,
                                                      int64_t offset);

/* How far the offsets from `offset` on are covered without a gap by readable segments of the
 * lineage; `offset` if it is not covered. A segment that ends in an abandoned branch counts only if
 * an entirely valid one follows, since a new follower could not start from its producer snapshot.
 * Only segments that permit `use` count. */
int64_t remote_index_covered_end(const struct remote_index *index,
                                 const struct remote_lineage *lineage,
                                 int64_t offset,
                                 enum remote_use use);
