/* catch_up.h - whether a follower that is behind may have missed a deletion.
 *
 * Compaction removes a tombstone or a transaction marker delete.retention.ms after it has removed
 * the records that these cancel. A follower that holds such a record and finds a gap in the
 * leader's offsets cannot see what was there. It is safe in two cases:
 *
 *   - Too little time has passed since its newest record was written, or since its log was empty.
 *   - It has copied from one leader without a long pause since its log was empty. A Dohle leader
 *     removes no tombstones or markers meanwhile, so a slow copy still ends.
 *
 * Half of each period is left as a margin for clock differences. Pure. */
#pragma once

#include "base/base.h"

/* The topic's and the broker's settings, in milliseconds. */
struct catch_up_limits {
    int64_t delete_retention_ms;
    int64_t replica_lag_ms;
};

/* All zero: the log was not empty in this process. Times are monotonic. */
struct catch_up {
    bool empty;         /* The log has no records and no producer state. */
    bool was_empty;     /* `empty_ms` is set. */
    bool continuous;    /* The leader keeps tombstones for this copy. */
    int64_t empty_ms;   /* When the first records of the log were requested. */
    int64_t request_ms; /* When the last answered request was sent. */
};

/* How long after the last fetch of a copy the leader still keeps tombstones and markers. */
int64_t catch_up_pause_ms(struct catch_up_limits limits);

/* A response to a request sent at `request_ms` has arrived. Its records, if any, are not appended
 * yet. */
void catch_up_received(struct catch_up *catch_up,
                       struct catch_up_limits limits,
                       int64_t request_ms,
                       int64_t now_ms);

/* When a throttled copy must fetch anyway to stay continuous. INT64_MAX: never. */
int64_t catch_up_fetch_by_ms(const struct catch_up *catch_up, struct catch_up_limits limits);

/* Whether a gap in those records cannot hide a deletion, whatever the age of the log. */
bool catch_up_is_recent(const struct catch_up *catch_up,
                        struct catch_up_limits limits,
                        int64_t now_ms);

/* Whether nothing that was written in the last `age_ms` can have expired. */
bool catch_up_age_is_safe(struct catch_up_limits limits, int64_t age_ms);
