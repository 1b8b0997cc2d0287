/* followers.h - replicates the partitions that other brokers lead.
 *
 * A fetcher has one connection to one leader, and one request in flight. Each shard has its part of
 * num.replica.fetchers for each leader, at least one, and spreads the partitions evenly over them.
 * Memory: the node's; none until a replica follows. Thread: the shard's. */
#pragma once

#include "broker/replica/replica.h"

/* Start and stop following, and send requests. Call after logs_turn() and replicas_turn(). Returns
 * when to be called next, on the monotonic clock. */
int64_t followers_turn(struct node *node);

/* Stop all fetching and free everything, before the shard closes. */
void followers_close(struct node *node);

/* The texts are valid until the event loop runs again. */
struct follower_status {
    const char *activity;
    const char *problem; /* Why the last attempt failed; NULL if it did not. */
    int64_t lag;         /* Offsets behind the leader's high watermark; -1: unknown. */
};

/* False: the replica does not follow. */
bool follower_status(const struct replica *replica, struct follower_status *out);

struct followers_figures {
    uint32_t fetchers, partitions;
    uint32_t failing; /* Partitions whose last attempt failed. */
    int64_t max_lag;
    uint64_t fetched_bytes, truncations; /* Since startup. */
};

/* Of this shard. O(followed partitions). */
struct followers_figures followers_figures(const struct node *node);
