/* replica_limit.c - see replica_limit.h. */
#include "core/disk/replica_limit.h"

#include "base/limits.h"

#define BALLAST_MIN_BYTES (INT64_C(1) << 20)

/* The spare room, the margin and the largest ballast are those of log/retention/disk_limit.c. */
int64_t replica_limit_bytes(int64_t disk_max_bytes, uint32_t directories, int64_t other_bytes)
{
    int64_t spare = disk_max_bytes / 16;
    int64_t margin = disk_max_bytes / 32;
    int64_t ballast = MIN(MAX(spare, BALLAST_MIN_BYTES), directories * (int64_t)LOG_UNSYNCED_MAX);
    return MAX(disk_max_bytes - spare - margin - ballast - other_bytes, 0);
}
