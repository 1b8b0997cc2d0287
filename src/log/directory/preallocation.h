/* preallocation.h - reserves disk blocks beyond the end of one log's active segment.
 *
 * Any process can take the space that the ballast releases. These blocks belong to the segment, so
 * only its appends can use them. They are for the metadata log, which must record the changes that
 * end a shortage of space. Safety does not depend on them: a write that finds no block waits like
 * any other. Thread: the log's shard. */
#pragma once

#include "log/format/disk.h"
#include "log/log.h"

/* Zeroed by its owner, who keeps it and the log while `op.in_flight`. */
struct log_preallocation {
    struct io_op op;
    struct log *log;
    struct disk_path path; /* Of the segment, while the job runs. */
    int64_t base;          /* The segment's base offset. */
    uint64_t from_bytes;   /* Its size when the last job began. */
    uint64_t end_bytes;    /* Blocks are allocated up to here. */
    int64_t next_ms;       /* No job starts earlier; monotonic. */
    bool outdated;         /* `end_bytes` is no longer valid. */
};

/* Reserve more blocks in the background, at most once a second. That also detects a full disk,
 * which these appends do not. Call after appends; the log must be open. */
void log_preallocate(struct log *log, struct log_preallocation *blocks);

/* May an append of this size set log_append.preallocated? */
bool log_preallocation_covers(const struct log *log,
                              const struct log_preallocation *blocks,
                              uint32_t size_bytes);

/* The log was truncated, which has freed the blocks. */
void log_preallocation_forget(struct log_preallocation *blocks);

/* The caller got ENOSPC for a file of its own in the log's directory: release the ballast. */
void log_out_of_space(struct log *log);
