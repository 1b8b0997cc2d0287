/* retention.h - deletes old segments: below the log start offset, by size and by time.
 *
 * Thread: the shard's. */
#pragma once

#include "log/partition/partition.h"
#include "log/retention/expiry_clock.h"

struct log_retention {
    struct list due;        /* Logs to check, in order. */
    struct log_sweep sweep; /* Adds every log to `due`. */
    int64_t next_ms;        /* Monotonic: when the next sweep starts. */
    int64_t wait_ms;        /* Monotonic: until when the first of `due` is waited for, or 0. */
    bool awaits_clock;      /* A log was checked while the clock was EXPIRY_CLOCK_PENDING. */
    struct round_member round;
};

void log_retention_init(struct logs *logs);

/* Whether logs_retention_turn() has work. If not, `next_ms` is its deadline. */
static inline bool log_retention_is_due(const struct log_retention *retention, int64_t now_ms)
{
    return now_ms >= retention->next_ms || retention->sweep.active || retention->awaits_clock ||
           !list_empty(&retention->due);
}

/* Check the logs that are due. Returns the next deadline, in monotonic milliseconds. */
int64_t logs_retention_turn(struct logs *logs, int64_t now_ms);

/* Check one log now. LOG_OK; LOG_LATER: call again after LOG_EVENT_READY; or a failure. */
MUST_USE int log_retention_run(struct log *log);

/* Queue the log for a check, which opens it if necessary. */
void log_retention_schedule(struct log *log);

/* Checks skip a log until it is configured and recovered. Make up for the last one. */
void log_retention_catch_up(struct log *log);

/* Once per sweep: retry failed seals, because only sealed segments are deleted or compacted. */
void log_retention_reseal(struct log *log);

/* For the disk limit: whether the oldest segment may be deleted; delete it (false: no memory). A
 * tiered log gives up only segments that remote storage has. */
bool log_oldest_segment_deletable(const struct log *log);
MUST_USE bool log_delete_oldest_segment(struct log *log);
