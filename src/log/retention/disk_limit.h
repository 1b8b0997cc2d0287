/* disk_limit.h - enforces dohle.disk.max.bytes, a limit on the segments of all logs together.
 *
 * Above 15/16 of the limit, the least recently modified sealed segments of topics with the delete
 * policy are deleted and unlinked at once. No segment grows beyond 1/16, so that there are sealed
 * ones. Active segments, records above the high watermark and compacted topics stay. An append that
 * does not fit waits (LOG_E_BUSY). If nothing can be deleted for a second, clients' appends are
 * rejected (LOG_E_FULL); coordinators and the controller continue.
 *
 * Segment files and the ballast count; indexes add about 1%. Every log is opened at startup and
 * stays open, so that it is counted. Incoming logs do not count (log_room.h).
 *
 * The limit is the node's. While space is short, each shard reports its oldest deletable segment,
 * and only the shard with the oldest of all deletes. Thread: the shard's. */
#pragma once

#include "log/partition/partition.h"

struct disk_limit {
    struct budget_account incoming; /* Tells the other shards of logs->space.incoming. */

    uint64_t ballast_bytes; /* The part of logs->space.used that is ballast. */
    struct log_sweep sweep; /* Looks for the oldest deletable segment. */
    struct log *oldest;     /* The log with the oldest one so far, or NULL. */
    uint64_t oldest_rank;   /* Of that segment. */
    int64_t next_ms;        /* Monotonic: the next check. */
    int64_t stuck_ms;       /* Monotonic: since when nothing could be deleted, or 0. */

    struct {                           /* For logs_request_room(). */
        _Atomic uint64_t requests;     /* On the first shard: counts those of all shards. */
        _Atomic uint64_t wanted_bytes; /* On the first shard: of the latest request. */
        uint64_t served;               /* `requests` when this shard's sweep began. */
        int64_t next_request_ms;       /* Monotonic. */
        struct log_sweep sweep;
    } eviction;
};

void disk_limit_init(struct logs *logs);

/* At startup: count the segment files of a log that was found, until it is loaded. Blocks. */
void disk_limit_measure(struct log *log);

/* Returns the next deadline, in monotonic milliseconds. */
int64_t disk_limit_turn(struct logs *logs, int64_t now_ms);

/* The log is being deleted. */
void disk_limit_forget(const struct log *log);
