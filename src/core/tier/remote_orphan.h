/* remote_orphan.h - decides whether objects that no live segment refers to may be deleted.
 *
 * They may only if each of their offsets was deleted on purpose or has a verified copy.
 *
 * Pure. Thread: any. */
#pragma once

#include "core/tier/remote_segment.h"

#define REMOTE_ORPHAN_NONE INT64_MAX

struct remote_orphan_query {
    /* The segment of the objects. If it is unrecorded, only `offset_first` is used. */
    const struct remote_segment *segment;
    enum remote_orphan_kind {
        REMOTE_ORPHAN_DELETED,    /* __remote_log_metadata says that its deletion has finished. */
        REMOTE_ORPHAN_UNRECORDED, /* __remote_log_metadata does not name it. */
    } kind;
    /* Of the partition's leader. 0: unknown. INT64_MAX: the topic does not exist. */
    int64_t log_start;
    /* The partition's finished segments whose objects were read and found intact. */
    const struct remote_segment *const *copies;
    uint32_t copy_count;
    /* For an unrecorded segment: compares its batches with those of `copy`, which contains
     * `offset`, from there on. Returns the offset up to which they are the same bytes, or
     * REMOTE_ORPHAN_NONE if that is true of all that the segment has left. `offset` never
     * decreases from call to call. */
    int64_t (*compare)(void *context, const struct remote_segment *copy, int64_t offset);
    void *context;
};

/* The first offset of which the segment may be the only copy. REMOTE_ORPHAN_NONE: it is an orphan.
 */
int64_t remote_orphan_needed_offset(const struct remote_orphan_query *query);
