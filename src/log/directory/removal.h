/* removal.h - unlinks what shard/removal_queue.h holds.
 *
 * The delay is file.delete.delay.ms, or none while the disk is full. A directory goes in two steps.
 * Its segments go first, which needs no free space. The directory itself stays until a checkpoint
 * barrier has passed, because it tells the next start that the partition was deleted and not lost.
 * What cannot be removed is reported and left. A -delete directory with files that no log writes
 * becomes a -stray one.
 *
 * Large files are freed one after the other, in steps (freeing.h) with pauses between them. They go
 * at once while the disk is full, while producers wait for their room, and at shutdown.
 * Thread: the shard's. */
#pragma once

#include "log/shard/shard.h"

static inline bool log_removal_has_work(const struct log_removals *removals)
{
    return removals->state != REMOVALS_IDLE || !list_empty(&removals->delayed) ||
           !list_empty(&removals->emptied);
}

/* Start the next job. Returns the next deadline, in monotonic milliseconds. */
int64_t log_removal_turn(struct log_directory *directory, int64_t now_ms);
