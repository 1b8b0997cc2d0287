/* remote_policy.h - what the leader of a tiered partition copies, expires and deletes.
 *
 * Retention only raises the log start offset. Deletion follows separately, once the other replicas
 * have that offset too, so that no replica offers records whose objects are gone.
 *
 * Pure, and without state of its own. */
#pragma once

#include "core/tier/remote_index.h"

/* A limit by age and one by size. Negative: unlimited. */
struct remote_limits {
    int64_t ms, bytes;
};

/* The leader's log. */
struct remote_log {
    const struct remote_index *index;
    struct remote_lineage lineage;
    int32_t leader_epoch;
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
 * leading offsets that neither tier has. `uncopied_bytes` is the size of the local records from
 * copied_end on. No offset counts twice, however many segments have it. O(n). */
int64_t remote_policy_log_start(const struct remote_log *log, uint64_t uncopied_bytes);

/* The first offset that either tier has; at least the log start offset. */
int64_t remote_policy_first_offset(const struct remote_log *log);

/* A segment to delete, or NULL. No copy of this leader may be running. `common_start` is the lowest
 * log start offset in the ISR. O(n). */
const struct remote_segment *remote_policy_garbage(const struct remote_log *log,
                                                   int64_t common_start);

/* The same after tiering was switched off with remote.log.delete.on.disable. */
const struct remote_segment *remote_policy_discard(const struct remote_log *log);
