/* remote_history.h - the leader epochs of a log's remote offsets, derived from its remote segments.
 *
 * Pure. */
#pragma once

#include "core/tier/remote_index.h"

struct remote_history {
    int64_t start, end;  /* The offsets that are wanted: the log start and the local log start. */
    int64_t removed_end; /* The deletion of segments up to here is recorded. */
    int32_t next_epoch;  /* The log's at `end`; -1: unknown; INT32_MAX: it ends there. */
    struct remote_epoch *epochs; /* The result. The caller provides remote_history_capacity(). */
    uint32_t count;
};

/* In entries. O(n). */
size_t remote_history_capacity(const struct remote_index *index);

/* Fill `epochs` from the readable segments. They begin above `start` only up to `removed_end`.
 * False: the segments leave a gap before `end`, or are not all of one history, as after an unclean
 * election. O(n log n). */
MUST_USE bool remote_history_derive(const struct remote_index *index,
                                    struct remote_history *history);
