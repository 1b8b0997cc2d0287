/* cleaner.h - the log cleaner of a shard. It compacts one log at a time.
 *
 * A pass first takes the memory of its offset map from the node's budget, so the shards take turns.
 * Thread: the shard's. */
#pragma once

#include "log/partition/partition.h"

struct log_cleaner {
    struct clean *pass;     /* The running compaction, or NULL. */
    struct clean *retrying; /* The same, if its swap met a full disk or a shortage. */
    uint64_t passes;        /* Completed. */
    int64_t next_ms;        /* Monotonic: when it looks for work again. */

    struct log_sweep sweep; /* Looks for the most urgent log. */
    struct log *best;       /* The most urgent one so far, or NULL. */
    uint64_t best_rank;
    bool was_overdue;          /* The last log was chosen because of max.compaction.lag.ms. */
    struct round_member round; /* A round waits for a sweep that starts no compaction. */

    struct budget_account memory; /* The offset map of `pass`. */
    uint32_t threads;             /* Passes that the node runs at a time. */
    bool queued;                  /* `best` waits for that memory. */
    uint32_t split_bytes;         /* CLEAN_SPLIT_BYTES, except in tests. */

    uint64_t rate;    /* Bytes per second of the node; 0: no limit. */
    int64_t slice_ms; /* Monotonic: when the last slice began. */
};

void logs_clean_init(struct logs *logs);

/* Returns the next deadline, in monotonic milliseconds. */
int64_t logs_clean_turn(struct logs *logs, int64_t now_ms);

/* The log is being deleted. */
void logs_clean_forget(const struct log *log);

/* Free the running compaction. No job may be in flight. */
void logs_clean_abandon(struct logs *logs);
