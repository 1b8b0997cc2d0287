/* fetch_wait.h - whether a Fetch or ShareFetch request responds now or waits.
 *
 * Every version of both APIs decides here, from the sum of what all shards have found. Pure. */
#pragma once

#include "base/base.h"

/* A sync delays the records of other log directories only until it has run for so long. Without any
 * delay, a client of two healthy disks would often miss a record that it has just written. */
#define FETCH_SLOW_SYNC_MS 50

/* A leadership barrier delays other partitions only until a follower has kept it pending for so
 * long. Without any delay, a consumer with other busy partitions would never get its error. */
#define FETCH_SLOW_BARRIER_MS 500

/* What some partitions offer to a request. Zero: nothing. */
struct fetch_findings {
    /* Bytes in the log that the request may read, as stored. Each partition counts up to its own
     * limit. This can exceed the response, which has only whole batches. */
    uint64_t available_bytes;
    bool has_records; /* The response would have some. */
    bool backlog;     /* A partition has more records in a later segment. */
    bool urgent;      /* The client must act, for example on an error. */
    bool opening;     /* A log or an index is being loaded. */
    bool downloading; /* Records in remote storage are. */
    bool confirming;  /* An error waits for a leadership barrier (core/replication/partition.h). */
    int64_t barrier_since_ms; /* The latest partition_barrier_since_ms() of those partitions. */

    /* Sets of log directories, with one bit for each index. */
    uint32_t readable_directories; /* They have records that the request may read. */
    uint32_t unsynced_directories; /* Acknowledged records for the response wait for their sync. */
    int64_t sync_started_ms; /* Of the latest such sync, or the request's arrival if earlier. */
};

/* What the request waits for. Times are on the monotonic clock. */
struct fetch_wait {
    uint64_t min_bytes;
    int64_t until_ms;        /* End of the wait for min_bytes. */
    int64_t disk_until_ms;   /* End of the wait for this node's disk, or for a barrier. */
    int64_t remote_until_ms; /* End of the wait for remote storage. */
};

void fetch_findings_add(struct fetch_findings *sum, const struct fetch_findings *findings);

/* When to respond if the findings do not change. At most `now_ms`: respond now. */
int64_t fetch_respond_at_ms(const struct fetch_wait *wait,
                            const struct fetch_findings *findings,
                            int64_t now_ms);
