/* copy_room.c - see copy_room.h. */
#include "log/replica/copy_room.h"

#include "log/log_room.h"
#include "log/replica/replica.h"

void copy_room_reserve(struct logs *logs, uint64_t *reserved_bytes, uint64_t bytes)
{
    if (bytes == *reserved_bytes) return;
    assert(logs->limits->copy_bytes >= *reserved_bytes);
    if (bytes > *reserved_bytes)
        logs->limits->copy_bytes += bytes - *reserved_bytes;
    else
        logs->limits->copy_bytes -= *reserved_bytes - bytes;
    *reserved_bytes = bytes;
}

bool copy_room_on_disk(const struct log *log, uint64_t spare_bytes)
{
    struct io_space space;
    if (log->directory->full) return false;
    return io_disk_space(log->logs->io, log->directory->path, &space) != 0 ||
           space.total_bytes == 0 ||
           space.free_bytes >= log->logs->limits->copy_bytes + spare_bytes;
}

/* The other copies count twice, because their old files may not be listed as set aside yet. */
bool copy_room_below_limit(struct logs *logs, uint64_t own_bytes)
{
    uint64_t other_bytes = logs->limits->copy_bytes - own_bytes;
    return logs_have_room(logs, own_bytes + 2 * other_bytes + logs->limits->set_aside_bytes);
}

bool copy_room_has_limit(const struct logs *logs)
{
    return logs_counts_space(logs);
}
