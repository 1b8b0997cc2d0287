/* transaction_coordinator.h - the transaction coordinator: the state machine of core/transaction,
 * run by the coordinator runtime on __transaction_state.
 *
 * Thread: the shard's. */
#pragma once

#include "broker/coordinator/coordinator.h"

/* Add the transaction coordinator to a shard; coordinator_close() frees it. 0 or -ENOMEM. */
MUST_USE int transaction_coordinator_open(struct node *node);

/* Of one shard. */
struct transaction_stats {
    uint64_t ids, ongoing, completing; /* Now, in its active partitions. */
    uint64_t committed, aborted;       /* Since startup. */
    uint64_t timed_out;                /* Counted in `aborted` too, once they complete. */
    uint64_t marker_retries;
    int64_t oldest_age_ms; /* Of the ongoing and completing ones; 0: none. */
};

/* O(partitions of __transaction_state + open transactions). */
struct transaction_stats transaction_coordinator_stats(const struct node *node);

/* The transactional id and start time of a producer's ongoing transaction, if this shard
 * coordinates it; else the null view. Valid until control returns to the event loop. O(ongoing
 * transactions). */
struct view transaction_coordinator_owner(const struct node *node,
                                          int64_t producer_id,
                                          int64_t *start_wall_ms);

/* For tests: abort the id's ongoing transaction as its timeout would. After NONE, `*part` is its
 * active partition. Fails as coordinator_find() or transaction_force_timeout(), or with
 * TRANSACTIONAL_ID_NOT_FOUND. */
MUST_USE enum kafka_error transaction_coordinator_force_timeout(struct node *node,
                                                                struct view id,
                                                                struct coordinator_part **part);

/* CONCURRENT_TRANSACTIONS while the id's abort markers are being written; else as
 * coordinator_find(). */
MUST_USE enum kafka_error transaction_coordinator_check_abort(struct node *node,
                                                              struct view id,
                                                              struct coordinator_part **part);
