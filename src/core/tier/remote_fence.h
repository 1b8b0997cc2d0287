/* remote_fence.h - who may delete the remote segments of one partition.
 *
 * Each record that Dohle writes to __remote_log_metadata has a stamp, in a tagged field that Kafka
 * ignores. A leader stamps a record before it relies on any copy. From then on, a deletion by an
 * earlier leader epoch has no effect. The order of the records decides that, not a clock.
 *
 * A stamp also has the topic's retention. So a leader can tell that the cluster's metadata has lost
 * a change of it, as after the restore of a controller.
 *
 * Pure. Thread: any. */
#pragma once

#include "core/tier/remote_segment.h"

#define REMOTE_RETENTION_UNSET (-2) /* The topic has no config of its own. */

enum remote_stamp_flag {
    REMOTE_STAMP_PRESENT = 1,
    REMOTE_STAMP_STORE_MARKED = 2,   /* The writer has seen the cluster's marker in the store. */
    REMOTE_STAMP_TOPIC_DELETED = 4,  /* The deletion of the topic is committed. */
    REMOTE_STAMP_RETENTION_LOST = 8, /* The cluster's metadata has lost `retention`. */
    REMOTE_STAMP_RESET = 16,         /* The operator has declared earlier stamps void. */
};

struct remote_stamp {
    uint8_t flags;           /* A set of enum remote_stamp_flag; 0: the record has no stamp. */
    int32_t leader_epoch;    /* Of the writer; -1: it does not lead the partition. */
    int64_t metadata_offset; /* The writer had applied __cluster_metadata below this offset. */
    /* The topic's own configs at that offset. Both are 0 while tiering is off and
     * remote.log.delete.on.disable is true. */
    struct remote_limits retention;
    /* The cluster-wide dynamic defaults, where the topic uses them. 0: it does not, or there is
     * none. */
    struct remote_limits defaults;
};

/* The stamps of one partition so far. All zero: none. */
struct remote_fence {
    struct remote_stamp latest; /* Of the highest leader epoch. */
    bool topic_deleted;
};

/* The highest leader epoch that has written a record, or -1. */
int32_t remote_fence_epoch(const struct remote_fence *fence);

/* Whether a record takes effect. `known` is its segment before the record, or NULL. */
bool remote_fence_admits(const struct remote_fence *fence,
                         const struct remote_stamp *stamp,
                         enum remote_state state,
                         const struct remote_segment *known);

void remote_fence_apply(struct remote_fence *fence, const struct remote_stamp *stamp);

/* Whether `retention`, the topic's own configs now, may be shorter than the stamped one without
 * anyone having changed it. `changed_offset` is the last offset of __cluster_metadata at which the
 * topic's own retention is known to have changed. */
bool remote_fence_retention_lost(const struct remote_fence *fence,
                                 struct remote_limits retention,
                                 int64_t changed_offset);

/* The same for the cluster-wide defaults. In `defaults`, a missing one is REMOTE_RETENTION_UNSET,
 * and one that the topic overrides is -1. */
bool remote_fence_defaults_lost(const struct remote_fence *fence,
                                struct remote_limits defaults,
                                int64_t changed_offset);

/* Whether a leader that would write `stamp` has to write a record only to update the fence. */
bool remote_fence_outdated(const struct remote_fence *fence, const struct remote_stamp *stamp);
