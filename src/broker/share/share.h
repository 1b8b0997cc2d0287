/* share.h - share groups (KIP-932), as the rest of the broker sees them. Thread: the shard's. */
#pragma once

#include "broker/coordinator/coordinator.h"

#define SHARE_STATE_TOPIC "__share_group_state"

/* Add the share coordinator and the share partitions to a shard. They stop and close with the
 * coordinator runtime. 0 or -ENOMEM. */
MUST_USE int share_open(struct node *node);

/* Whether a key of FindCoordinator has the form GROUP:TOPIC_ID:PARTITION. */
bool share_coordinator_key_valid(struct view key);

/* A ShareFetch request that names, without acknowledgements, all partitions that this one concerns:
 * also those of its share session. In the request's arena; the original if it is invalid, has no
 * session, or there is no memory. Changes nothing. */
struct share_fetch_request;
const struct share_fetch_request *share_fetch_with_session(struct request *request);

/* Of one shard. */
struct share_stats {
    uint64_t sessions;   /* Now. The first shard reports those of the node. */
    uint64_t partitions; /* Loaded now. */
    /* Records since startup. */
    uint64_t acquired, lock_timeouts, delivery_limit_reached, dead_letters, dead_letters_failed;
    uint64_t write_failures; /* Of share state, since startup. */
};

/* Call `each` for the loaded share partitions that this shard leads. `lag` counts the records below
 * the high watermark that are not finished. O(in-flight ranges). */
void share_each_lag(
    const struct node *node,
    void (*each)(void *context, struct view group, struct uuid topic_id, int64_t lag),
    void *context);

/* O(share partitions). */
struct share_stats share_stats(const struct node *node);
