/* tier.h - tiered storage on one shard: which remote segments each replica has, and the background
 * work that copies and expires them.
 *
 * node->tier is NULL on a node without tiered storage; every function here accepts that. Segments
 * that these functions return are borrowed until the caller returns to the event loop.
 *
 * Memory: the node's. Thread: the shard's. */
#pragma once

#include "broker/replica/replica.h"
#include "core/tier/remote_removal.h"

enum tier_lookup {
    TIER_FOUND,
    TIER_NOT_FOUND,
    TIER_LOADING, /* The remote metadata is not loaded yet. The replica's waits are woken later. */
};

struct tier_found {
    const struct remote_segment *segment; /* Its copy is finished. */
    /* Exclusive, at a batch boundary. Records from here on belong to an abandoned branch and must
     * not be served. Usually segment->offset_end. */
    int64_t offset_end;
};

/* The remote segment that contains `offset` in the replica's own history, or else the next one
 * above it. Continue a scan from out->offset_end. The log must be open. O(log segments). */
MUST_USE enum tier_lookup tier_find(struct replica *replica,
                                    int64_t offset,
                                    struct tier_found *out);

/* A read of what a lookup has found for `offset` shows that it is missing or corrupt. True: lookups
 * now find another copy of the same records. */
bool tier_fail_over(struct replica *replica, const struct tier_found *found, int64_t offset);

/* The first such segment from `offset` on whose largest timestamp is at least `timestamp_ms`. For
 * LOG_MAX_TIMESTAMP, the first one with the largest timestamp of all. O(segments). */
MUST_USE enum tier_lookup tier_find_time(struct replica *replica,
                                         int64_t offset,
                                         int64_t timestamp_ms,
                                         struct tier_found *out);

/* For a follower that rebuilds its state: the segment that has `epoch` at `offset`, whatever the
 * follower's own log holds. Unless it is found, the metadata is refreshed: try again shortly. */
MUST_USE enum tier_lookup tier_find_epoch(struct replica *replica,
                                          int32_t epoch,
                                          int64_t offset,
                                          struct tier_found *out);

/* The same for the leader's last tiered offset: a segment that ends with it is preferred. */
MUST_USE enum tier_lookup tier_find_last_tiered(struct replica *replica,
                                                int32_t epoch,
                                                int64_t offset,
                                                struct tier_found *out);

/* A new follower starts at the end of a copy that has `offset`. TIER_NOT_FOUND: it might then skip
 * local records that the copy is not yet known to have. */
MUST_USE enum tier_lookup tier_find_start(struct replica *replica, int64_t offset);

/* The highest offset in remote storage, for ListOffsets. TIER_NOT_FOUND sets it to -1. */
MUST_USE enum tier_lookup tier_highest_offset(struct replica *replica, int64_t *out);

struct tier_status {
    uint64_t remote_bytes; /* Of the finished segments. */
    uint32_t remote_segments;
    int64_t copied_end; /* Local records below this offset are in remote storage; -1: unknown. */
    uint64_t lag_bytes; /* Of the sealed segments that are not copied yet; 0 on a follower. */
    uint32_t lag_segments;
    const char *blocked; /* Why the leader does not copy them; NULL: nothing is in the way. */
    int64_t blocked_ms;  /* For how long that has been an error; -1: it is only a delay. */
    const char *delete_failure; /* Why the last deletion failed, or NULL. */
    bool failing;               /* One of the two is an error, and not just a delay. */
};

/* False: the replica is not tiered. The texts are borrowed like a segment. */
bool tier_status(struct replica *replica, struct tier_status *out);

/* Counters of one shard since startup, for the metrics of the same names. */
struct tier_totals {
    uint64_t copy_bytes, copy_requests, copy_errors;
    uint64_t fetch_bytes, fetch_requests, fetch_errors;
    uint64_t delete_requests, delete_errors;
    uint64_t rebuild_requests, rebuild_errors;
    uint64_t metadata_invalid_records;
    uint64_t removals[REMOTE_REASONS];
};

/* Whoever does the work adds to them. NULL without tiered storage. */
struct tier_totals *tier_totals(const struct node *node);

/* The rest is called by node/. */

/* Create node->tier if the node has tiered storage. 0, or -errno after logging the reason. */
MUST_USE int tier_open(struct node *node);

/* The image has changed. */
void tier_follow(struct node *node, const struct image_change *change);

/* The broker is registered and its replicas are loaded: begin the background work. */
void tier_start(struct node *node);

/* Start the copies that have waited for another shard's. Needs node->tier. */
void tier_turn(struct node *node);

/* Cancel all work. Run the event loop until tier_idle(), then call tier_close(). */
void tier_stop(struct node *node);
bool tier_idle(const struct node *node);
void tier_close(struct node *node);
