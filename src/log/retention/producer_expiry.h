/* producer_expiry.h - applies producer.id.expiration.ms, in slices. Thread: the shard's. */
#pragma once

#include "log/partition/partition.h"

struct producer_expiry {
    struct log_sweep sweep;          /* Adds every log with producers to `due`. */
    struct list due;                 /* Logs, in order. */
    struct log_sweep producer_sweep; /* Over the producers of the first of them. */
    int64_t next_ms;                 /* Monotonic: when the next sweep starts. */
};

void producer_expiry_init(struct logs *logs);

/* Whether producer_expiry_turn() has work. If not, `next_ms` is its deadline. */
static inline bool producer_expiry_is_due(const struct producer_expiry *expiry, int64_t now_ms)
{
    return now_ms >= expiry->next_ms || expiry->sweep.active || !list_empty(&expiry->due);
}

/* Returns the next deadline, in monotonic milliseconds. */
int64_t producer_expiry_turn(struct logs *logs, int64_t now_ms);

/* Queue the log. A deleted log loses all its producers, so that freeing it takes no time. */
void producer_expiry_schedule(struct log *log);
