/* remote_policy.h - what the leader of a tiered partition copies and expires.
 *
 * Retention only raises the log start offset. Deletion (remote_removal.h) follows once the other
 * replicas have that offset too, so that no replica offers records whose objects are gone.
 *
 * Pure, and without state of its own. */
#pragma once

#include "core/tier/remote_index.h"

/* The leader's log. */
struct remote_log {
    const struct remote_index *index;
    struct remote_lineage lineage;
    int32_t leader_epoch;
    int32_t fence_epoch; /* remote_fence_epoch() */
    int64_t removed_end; /* The highest end of a finished segment whose deletion is recorded. */
    int64_t log_start, local_start;
    int64_t copied_end;             /* remote_index_covered_end() from local_start. */
    struct remote_limits retention; /* Of both tiers together. */
    int64_t wall_ms;
};

/* The local segment that contains copied_end. It is not the active one. */
struct remote_candidate {
    int64_t offset_end;
    int64_t max_timestamp_ms;
    uint64_t later_bytes; /* Of all segments after it. */
    int64_t last_stable;  /* Of the log. */
};

enum remote_copy {
    REMOTE_COPY_NOW,
    REMOTE_COPY_UNSTABLE, /* It has records at or above the last stable offset. */
    REMOTE_COPY_DELAYED,  /* Neither copy lag is reached. */
};

enum remote_copy remote_policy_copy(const struct remote_candidate *candidate,
                                    struct remote_limits lag,
                                    int64_t wall_ms);

/* The part of `size_bytes`, spread evenly over [first, end), that lies at or above `from`. */
uint64_t remote_policy_bytes_from(uint64_t size_bytes, int64_t first, int64_t end, int64_t from);

/* The log start offset after applying the total retention; at least the present one. It also skips
 * leading offsets whose deletion is recorded, but not those that are merely unknown.
 * `uncopied_bytes` is the size of the local records from copied_end on. No offset counts twice,
 * however many segments have it. O(n). */
int64_t remote_policy_log_start(const struct remote_log *log, uint64_t uncopied_bytes);

/* The first offset that either tier has; at least the log start offset. */
int64_t remote_policy_first_offset(const struct remote_log *log);

/* Whether its largest timestamp is older than retention.ms. */
bool remote_policy_expired(const struct remote_log *log, const struct remote_segment *segment);
