/* disk_report.h - the conditions of a broker's directories, as a tagged field of DescribeLogDirs.
 *
 * A request of version 2 or later with the empty tagged field 10000 asks for them. The response
 * then has that field too, with one entry after the other:
 *
 *   uuid directory id, int8 condition, int8 symptom, int8 flags (1: has replicas, 2: has the
 *   metadata log, 4: at the limit, 8: probing, 16: untested), int32 latency in ms, int16 length,
 * path
 *
 * Apache Kafka ignores the field, and other clients never get it. Pure. */
#pragma once

#include "base/reader.h"
#include "core/disk/disk_health.h"

/* The `tags` of a request that asks for the report. */
#define DISK_REPORT_REQUEST VIEW("\x90\x4e\x00")

#define DISK_LATENCY_UNKNOWN (-1)

struct disk_report {
    struct uuid id;
    struct view path;
    enum disk_condition condition, symptom; /* See disk_health.h. */
    int32_t latency_ms;                     /* Of its syncs, or DISK_LATENCY_UNKNOWN. */
    bool at_limit;                          /* Only dohle.disk.max.bytes makes it full. */
    bool probing;                           /* No sync has ended since a report was requested. */
    bool has_replicas, has_metadata;        /* It is in log.dirs; it is metadata.log.dir. */
    bool untested; /* No sync has ended lately, or one is overdue, so it may be worse than it seems.
                    */
};

/* Whether the `tags` of a request or response have the field. `*entries` then reads its value. */
bool disk_report_find(struct view tags, struct reader *entries);

/* False: at the end, or the entry is malformed. `out->path` is a view of the tags. */
bool disk_report_next(struct reader *entries, struct disk_report *out);

/* The `tags` of a response are so many bytes, which disk_report_write() puts at `out`. */
uint32_t disk_report_size(const struct disk_report *reports, uint32_t count);
void disk_report_write(const struct disk_report *reports, uint32_t count, uint8_t *out);
