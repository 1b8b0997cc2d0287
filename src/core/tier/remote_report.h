/* remote_report.h - a replica's state in tiered storage, as a tagged field of DescribeLogDirs.
 *
 * A request of version 2 or later with the empty tagged field 10003 asks for it. Each tiered
 * partition of the response then has that field:
 *
 *   int64 remote bytes, int64 copy lag in bytes, int8 flags (1: loaded, 2: failing),
 *   int16 length and the copy problem, int16 length and the deletion problem
 *
 * Apache Kafka ignores the field. web/console/figures.js reads it too. Pure. */
#pragma once

#include "base/arena.h"

/* The `tags` of a request that asks for the report. */
#define REMOTE_REPORT_REQUEST VIEW("\x93\x4e\x00")

struct remote_report {
    uint64_t remote_bytes, lag_bytes;
    bool loaded;                              /* False: the two sizes are not known yet. */
    bool failing;                             /* A problem is an error, and not just a delay. */
    struct view copy_problem, delete_problem; /* Empty: none. */
};

bool remote_report_requested(struct view request_tags);

/* The `tags` of a partition, in `arena`. Null: out of memory. */
MUST_USE struct view remote_report_encode(struct arena *arena, const struct remote_report *report);

/* False: `tags` have no valid report. The texts are views of `tags`. */
MUST_USE bool remote_report_decode(struct view tags, struct remote_report *out);
