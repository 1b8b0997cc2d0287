/* fetches.h - one shard's state for Fetch.
 *
 * Memory: the node's. Thread: the shard's. */
#pragma once

#include "broker/broker.h"
#include "broker/fetch/fetch_cache.h"

#define FETCHES_RACK_SELECTOR "org.apache.kafka.common.replica.RackAwareReplicaSelector"

#define FETCHES_FOLLOWER_SLOTS 251U

struct fetches {
    struct fetch_cache cache;        /* Only the first shard's is used. */
    struct list slices;              /* This shard's struct fetch_session_slice. */
    struct setting_number max_bytes; /* fetch.max.bytes */
    bool rack_aware;                 /* replica.selector.class */
    struct list due;                 /* Parked fetches whose partitions have changed. */
    struct time_cache *times;        /* Both are NULL until they are needed. */
    struct throttled *throttled;
    /* When each follower last sent this shard a Fetch, on the monotonic clock; 0: never. The index
     * is its id modulo the size. The first shard reads those of all shards. */
    _Atomic int64_t follower_fetch_ms[FETCHES_FOLLOWER_SLOTS];
};

/* Needs node->image. The caller owns the result and stores it in node->fetches. NULL: no memory. */
MUST_USE struct fetches *fetches_new(struct node *node);

/* All requests must have ended, and the shards be quiet after fetches_stop(). Accepts NULL. */
void fetches_free(struct node *node, struct fetches *fetches);

/* At shutdown: close all sessions of the node. */
void fetches_stop(struct node *node);

/* An ACL has changed: the next read of each session authorizes all its partitions again. */
void fetches_reauthorize(struct node *node);

/* Whether fetches_resume() has work; the event loop must not sleep then. */
bool fetches_due(const struct node *node);

/* Read again for the parked fetches that were woken. Call at the end of an event-loop iteration. */
void fetches_resume(struct node *node);
