/* group_offsets.h - resetting and deleting the offsets of a consumer, streams or share group.
 *
 * Functions that return false have reported an error. Errors of single partitions are left in their
 * rows, for offsets_report(). */
#pragma once

#include "admin/offsets.h"

struct group_offsets {
    const char *group; /* Borrowed. */
    struct talk_destination coordinator;
    bool share;
    struct offset_rows committed;
};

/* Finds the coordinator and fetches the committed offsets. The group need not exist. */
MUST_USE bool group_offsets_open(struct talk *talk, const char *group, struct group_offsets *out);

enum group_reset_kind {
    GROUP_RESET_EARLIEST,
    GROUP_RESET_LATEST,
    GROUP_RESET_OFFSET,
    GROUP_RESET_TIME,    /* `number` is in milliseconds since 1970. */
    GROUP_RESET_SHIFT,   /* By `number` from the committed offset. */
    GROUP_RESET_CURRENT, /* The committed offset, or else the latest. */
    GROUP_RESET_GIVEN,   /* The caller has set each row's `target`. */
};

struct group_reset {
    enum group_reset_kind kind;
    int64_t number;
};

/* The preview: sets `committed` and `target` of the sorted rows, and changes nothing. A target
 * outside the log is moved to its nearer end, with a warning. */
MUST_USE bool group_offsets_plan(struct talk *talk,
                                 const struct group_offsets *group,
                                 struct group_reset reset,
                                 struct offset_rows *rows);

/* Commits each row's `target`. No row may have an error. */
MUST_USE bool group_offsets_commit(struct talk *talk,
                                   const struct group_offsets *group,
                                   struct offset_rows *rows);

/* Deletes the offsets of the sorted rows. A share group loses all partitions of their topics. */
MUST_USE bool group_offsets_delete(struct talk *talk,
                                   const struct group_offsets *group,
                                   struct offset_rows *rows);
