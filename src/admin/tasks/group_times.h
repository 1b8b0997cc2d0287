/* group_times.h - the timestamps of the records that groups read next; private to group*.c. */
#pragma once

#include "admin/tasks/group.h"

/* One offset, which any number of groups may have reached. */
struct group_time {
    const struct offset_row *log; /* Its partition, with `leader`, `start` and `end`. */
    int64_t offset;
    int64_t timestamp_ms; /* As in core/record_times.h. */

    /* For group_fetch_times(). */
    bool to_fetch;    /* Its leader does not know RecordTimes. */
    bool is_unstable; /* `next` has reached the last stable offset. */
    uint8_t misses;   /* Fetches that have returned nothing. */
    int64_t next;
};

/* Reads the records of those with `to_fetch`, as a consumer. `times` is sorted by `log`. What
 * cannot be read within the limits of `detail` stays unknown. */
void group_fetch_times(struct talk *talk,
                       struct group_time *times,
                       size_t count,
                       enum group_detail detail);
