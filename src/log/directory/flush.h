/* flush.h - schedules the checkpoint files, and stores what holds the recovery points back: leader
 * epochs, the indexes of unsealed segments, and resume points. Thread: the shard's. */
#pragma once

#include "log/partition/epochs_flush.h"
#include "log/partition/partition.h"

struct log_flusher {
    int64_t next_checkpoint_ms; /* Monotonic: recovery points and log start offsets are due. */
    int64_t next_watermark_ms;  /* Monotonic: high watermarks are due. */
    bool resume_points_wanted;  /* So much was flushed that a sweep is due early. */
    struct log_sweep sweep;
    bool timed;        /* The sweep was started by the checkpoint interval. */
    uint32_t started;  /* Logs for which it has started a job. */
    uint32_t unmarked; /* Logs whose creation marker it has queued for removal. */
    struct round_member round;
};

void logs_flush_init(struct logs *logs);

/* Returns whether more can be done now. */
bool logs_flush_turn(struct logs *logs, int64_t now_ms);

/* The next deadline, in monotonic milliseconds. */
static inline int64_t logs_flush_deadline(const struct logs *logs)
{
    const struct log_flusher *flusher = logs->flusher;
    if (!logs->changed.high_watermarks) return flusher->next_checkpoint_ms;
    return MIN(flusher->next_checkpoint_ms, flusher->next_watermark_ms);
}
