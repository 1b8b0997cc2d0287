/* removal.h - unlinks what shard/removal_queue.h holds.
 *
 * The delay is file.delete.delay.ms, or none while the disk is full. A directory goes in two steps.
 * Its segments go first, which needs no free space. The directory itself stays until a checkpoint
 * barrier has passed, because it tells the next start that the partition was deleted and not lost.
 * What cannot be removed is reported and left. Thread: the shard's. */
#pragma once

#include "log/shard/shard.h"

/* Start the next job. Returns the next deadline, in monotonic milliseconds. */
int64_t log_removal_turn(struct log_directory *directory, int64_t now_ms);
