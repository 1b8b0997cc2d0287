/* batch_search.h - finds a batch in a segment file by offset or by position. Any thread. */
#pragma once

#include "log/format/scan.h"

/* Results of batch_search_run(), if it starts at an index entry. */
enum {
    BATCH_SEARCH_BAD_INDEX = 1000, /* The first batch contradicts the entry. */
    /* The first batch is the wanted one, but only a search from an earlier entry can prove its
     * offsets. */
    BATCH_SEARCH_UNCONFIRMED,
};

struct batch_search {
    bool by_position;    /* Find by `position` instead of by `offset`. */
    uint32_t position;   /* The first batch that ends after this byte is wanted. */
    int64_t offset;      /* The first batch whose last offset is at least this is wanted. */
    int64_t expect_last; /* The offset of the index entry at the start, or -1. */
    int64_t least;       /* No base offset is lower. */
    int64_t end;         /* All batches end below this offset; 0: not known. */
    bool verify;         /* Check the CRC of the batch with `offset`. */

    /* The batch that was found. */
    uint32_t at_bytes;
    uint32_t batch_bytes;
    int64_t base_offset;
    int64_t last_offset;
};

/* Scan from the current position. LOG_OK, LOG_NOT_FOUND, BATCH_SEARCH_*, LOG_E_DAMAGED, or
 * a result of scan_failure(). */
MUST_USE int batch_search_run(struct scan *scan, struct batch_search *find);
