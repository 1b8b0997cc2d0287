/* ballast.h - a shard's jobs on the reserve for a full disk (shard/reserve.h).
 *
 * When an operation fails with ENOSPC, the directory becomes full, a job releases some of the
 * reserve, and the shard's writes are submitted again. While it is full, a job tries to refill the
 * reserve once a second. Thread: the shard's. */
#pragma once

#include "log/shard/space_claims.h"

struct log_ballast {
    struct log_directory *directory;
    struct io_op op;
    uint64_t job_bytes;     /* What the running job is to release, or to find free. */
    uint64_t step_bytes;    /* What the last release added to the unwritten bytes. */
    int64_t released_ms;    /* Monotonic: this shard's last release. */
    int64_t next_ms;        /* Monotonic: the next attempt to refill. */
    bool exhausted;         /* Until then, there is nothing to release. */
    uint32_t stop_attempts; /* Attempts during shutdown. */
    struct reserve reserve; /* On the first shard. */
};

/* On the first shard, before the startup's first write and after the shutdown's last. Both block.
 */
void log_ballast_open(struct log_directory *directory);
void log_ballast_close(struct log_directory *directory);

/* At startup: fill the reserve, and limit the shard's unsynced bytes to its share. 0 or -errno.
 * Blocks. */
MUST_USE int log_ballast_take(struct log_directory *directory);

/* An operation has failed with ENOSPC. */
void log_directory_full(struct log_directory *directory);

/* While log_directory_is_full(). Returns the next deadline, in monotonic milliseconds. */
int64_t log_ballast_turn(struct log_directory *directory, int64_t now_ms);
