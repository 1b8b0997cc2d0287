/* read_check.h - checks the batches of a read unless they are trusted (segment/trust.h), and reads
 * ahead of cold readers. Thread: the shard's. */
#pragma once

#include "log/partition/partition.h"
#include "log/segment/trust.h"

struct read_check {
    /* Set by the caller. */
    uint32_t from_bytes; /* The position of the read's first batch, */
    int64_t base_offset; /* and its base offset. */
    uint32_t to_bytes;   /* Each batch that begins below this position is needed. */
    uint32_t end_bytes;  /* The reader may later read up to here. */
    bool starts_no_job;

    /* The batches from `from_bytes` to here are intact. Unless it is below `to_bytes`, `offset_end`
     * means nothing. */
    uint32_t intact_bytes;
    int64_t offset_end;
    uint32_t checked_bytes; /* By the shard itself. */
};

/* The segment's file must be open.
 *
 * - LOG_OK: at least the first batch is intact.
 * - LOG_LATER: a job must check them. Except with `starts_no_job`, LOG_EVENT_READY follows.
 * - LOG_E_DAMAGED, LOG_E_MEMORY, -errno: about the batch at `intact_bytes`. */
MUST_USE int read_check(struct segment *segment, struct read_check *check);

/* The caller has checked these batches itself. */
void read_check_note(struct log_file *file, struct trust_range range);

/* The leader epochs that the segment's batches in [start, end) must have; zero: any. */
struct log_range_epochs read_check_epochs(const struct segment *segment,
                                          int64_t start,
                                          int64_t end);
