/* balance_disks.h - chooses the disks of one broker for its new replicas. Pure. */
#pragma once

#include "base/view.h"

#define BALANCE_DISK_ANY  (-1) /* The broker may choose, because all replicas fit on each disk. */
#define BALANCE_DISK_NONE (-2) /* No disk has room for it. */

struct balance_disk {
    struct view path; /* Of a log directory on it. */
    int64_t room_bytes;
};

struct balance_new_replica {
    int64_t bytes;
    int32_t disk; /* The result: an index, or one of the values above. */
};

/* Places the largest replicas first, each on the disk with the most room, and uses that room up. */
void balance_disks_choose(struct balance_disk *disks,
                          int32_t disk_count,
                          struct balance_new_replica *replicas,
                          int32_t count);
