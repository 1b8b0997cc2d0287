/* log_checked_read.h - reads whose bytes are sent without passing through the caller's memory.
 *
 * Thread: the shard that owns the partition. */
#pragma once

#include "log/log.h"

/* A read of up to this size may return a copy. */
#define LOG_COPY_BYTES_MAX (120U * 1024U)

struct log_checked_read {
    /* Set by the caller. */
    bool may_copy;
    bool starts_no_job; /* No LOG_EVENT_READY need follow a LOG_LATER. */

    /* Begins with the bytes of the range, if they had to be read anyway; otherwise NULL. The caller
     * releases it. */
    struct buf *copy;
    uint32_t checked_bytes; /* What the shard itself has checked in this call. */
    uint32_t awaited_bytes; /* With LOG_LATER: what must be checked by a job. */
};

/* As log_read(), but each batch of the range has been written or checked within the last second:
 * its CRC, its offsets and its leader epoch. The range ends before a damaged batch, and healing
 * starts. A read that begins there fails with LOG_E_DAMAGED, or with -EBADMSG for a wrong leader
 * epoch.
 *
 * The shard checks up to 4 MiB that are in the page cache. For more, and for pages that are
 * missing, the result is LOG_LATER. A range of over 4 MiB may be shorter than `max_bytes` allows.
 */
MUST_USE int log_read_checked(struct log *log,
                              const struct log_read *in,
                              struct log_range *out,
                              struct log_checked_read *checked);
