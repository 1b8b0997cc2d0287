/* share_assignor.h - the "simple" assignor of share groups. Pure. */
#pragma once

#include "core/group_assignment/partition_set.h"

/* The caller sets the first two fields and zeroes the rest. */
struct share_assignee {
    struct partition_set topics; /* Partition 0 of each subscribed topic. */
    struct partition_set previous;
    struct partition_set target; /* The result, in the arena. */

    uint32_t previous_at, missing;
};

/* Give every partition to at least one subscriber, and every subscriber at least one partition,
 * evenly and with few moves. False: no memory. */
MUST_USE bool share_assignor_run(struct arena *arena,
                                 const struct partition_set *partitions,
                                 struct share_assignee *members,
                                 uint32_t count);

/* Append to a set that was built only by this function, unsorted. Failure is in arena->failed. */
void share_assignor_append(struct arena *arena,
                           struct partition_set *set,
                           struct uuid topic,
                           int32_t partition);
