/* restore_history.h - sorts the segments of one partition in a store into histories.
 *
 * A history is the log of one leader. A store holds several after an unclean election, the loss of
 * the only replica, or the restore of a backup. Each is named by the id of its last segment. */
#pragma once

#include "cli/tier/session.h"

struct restore_source {
    struct remote_partition partition;
    struct remote_segment segment; /* Without epochs; `offset_end` is INT64_MAX if it is unknown. */
    int64_t upload_wall_ms;
    uint32_t listed; /* A bit for each enum tier_object. */
    /* Set by restore_history_describe(): */
    const char *missing_key;           /* Of an object that was not listed; else NULL. */
    int64_t offset_end;                /* 0: the segment cannot be used. */
    const struct remote_epoch *epochs; /* Its leader epoch checkpoint, in the session's arena. */
    uint32_t epoch_count;
    /* Set by restore_history_choose(): the chosen history has its records below this offset. */
    int64_t until;
    /* Private: */
    int64_t highest_end; /* Of this source and those before it. */
    enum { RESTORE_UNSORTED, RESTORE_INSIDE, RESTORE_LAST } place;
};

/* Reads what the store says about a segment of which only the id and first offset are known.
 * `previous` may be NULL. TIER_E_LOCAL: its checkpoint is invalid. After damage, `offset_end` may
 * still cover the part before it. */
MUST_USE enum tier_result restore_history_describe(struct session *session,
                                                   struct restore_source *source,
                                                   const struct restore_source *previous);

/* Chooses the history that ends with `last`, or if that is NULL the one with the highest leader
 * epoch, and warns of the others. `sources` are described and sorted by first offset. False: an
 * error was printed. */
MUST_USE bool restore_history_choose(struct session *session,
                                     struct restore_source *sources,
                                     size_t count,
                                     struct restore_source *last);

/* Prints a line for each history instead. */
MUST_USE bool restore_history_list(struct session *session,
                                   struct restore_source *sources,
                                   size_t count);
