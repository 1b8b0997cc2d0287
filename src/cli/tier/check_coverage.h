/* check_coverage.h - finds the offsets that a partition's leader has neither locally nor in a
 * finished remote segment of its own history. */
#pragma once

#include "cli/tier/catalog.h"

/* In the catalog's arena. */
struct check_gap {
    struct check_gap *next;
    struct view topic;
    int32_t partition;
    int64_t offset_first, offset_end;
};

struct check_coverage {
    struct check_gap *gaps;
    bool incomplete; /* A tiered partition's leader could not be asked, which was printed. */
};

/* Brings the catalog up to date and sets the `log_start` of its partitions. Warns of segments that
 * no leader serves. `topic` may be NULL for all. False: an error was printed. */
MUST_USE bool check_coverage_read(struct check_coverage *out,
                                  struct catalog *catalog,
                                  struct talk *talk,
                                  const char *topic);
