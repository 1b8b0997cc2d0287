/* replica_limit.h - how many bytes of replicas a broker with dohle.disk.max.bytes can hold before
 * it stops copying new ones.
 *
 * Such a broker sends the number as an int64 in tagged field 10012 of each DescribeLogDirs response
 * that has a disk_report.h. The standard fields describe the file system. Pure. */
#pragma once

#include "base/arena.h"

/* `other_bytes`: of the journals and the metadata log, which DescribeLogDirs does not list. */
int64_t replica_limit_bytes(int64_t disk_max_bytes, uint32_t directories, int64_t other_bytes);

/* The `tags` of a response with the field appended, in `arena`. Null: out of memory. */
MUST_USE struct view replica_limit_append(struct arena *arena, struct view tags, int64_t bytes);

/* False: the broker reports no limit. */
bool replica_limit_decode(struct view tags, int64_t *bytes);
