/* balance_disks.c - see balance_disks.h. */
#include "core/balance/balance_disks.h"

static struct balance_new_replica *largest_unplaced(struct balance_new_replica *replicas,
                                                    int32_t count)
{
    struct balance_new_replica *largest = NULL;
    for (struct balance_new_replica *replica = replicas; replica < replicas + count; replica++)
        if (replica->disk == BALANCE_DISK_ANY &&
            (largest == NULL || replica->bytes > largest->bytes))
            largest = replica;
    return largest;
}

void balance_disks_choose(struct balance_disk *disks,
                          int32_t disk_count,
                          struct balance_new_replica *replicas,
                          int32_t count)
{
    int64_t total_bytes = 0, least_room_bytes = INT64_MAX;
    for (int32_t i = 0; i < count; i++) {
        replicas[i].disk = BALANCE_DISK_ANY;
        total_bytes += replicas[i].bytes;
    }
    for (int32_t i = 0; i < disk_count; i++)
        least_room_bytes = MIN(least_room_bytes, disks[i].room_bytes);
    if (total_bytes <= least_room_bytes) return;
    for (struct balance_new_replica *replica;
         (replica = largest_unplaced(replicas, count)) != NULL;) {
        int32_t best = 0;
        for (int32_t i = 1; i < disk_count; i++)
            if (disks[i].room_bytes > disks[best].room_bytes) best = i;
        replica->disk = replica->bytes <= disks[best].room_bytes ? best : BALANCE_DISK_NONE;
        if (replica->disk == best) disks[best].room_bytes -= replica->bytes;
    }
}
