/* replica_limit.c - see replica_limit.h. */
#include "core/disk/replica_limit.h"

#include "base/limits.h"
#include "base/reader.h"
#include "core/join.h"
#include "core/tagged_field.h"

#define TAG               10012U
#define BALLAST_MIN_BYTES (INT64_C(1) << 20)

/* The spare room, the margin and the largest ballast are those of log/retention/disk_limit.c. */
int64_t replica_limit_bytes(int64_t disk_max_bytes, uint32_t directories, int64_t other_bytes)
{
    int64_t spare = disk_max_bytes / 16;
    int64_t margin = disk_max_bytes / 32;
    int64_t ballast = MIN(MAX(spare, BALLAST_MIN_BYTES), (int64_t)LOG_UNSYNCED_MAX);
    return MAX(disk_max_bytes - spare - margin - directories * ballast - other_bytes, 0);
}

struct view replica_limit_append(struct arena *arena, struct view tags, int64_t bytes)
{
    uint8_t value[8];
    store_be64(value, (uint64_t)bytes);
    struct view field = tagged_field_encode(arena, TAG, view_of(value, sizeof(value)));
    return field.null ? VIEW_NULL : JOIN(arena, tags, field);
}

bool replica_limit_decode(struct view tags, int64_t *bytes)
{
    struct reader in;
    if (!reader_find_tag(tags, TAG, &in)) return false;
    *bytes = (int64_t)reader_be64(&in);
    return in.fault == READER_OK && *bytes >= 0;
}
