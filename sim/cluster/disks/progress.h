/* progress.h - checks that the partitions of the data topic take writes while faults last.
 *
 * The caller keeps a quorum of controllers working and connected, and describes its faults in
 * `struct progress`. A broker is *up* if it runs and reaches the others. A partition must
 * acknowledge a write with acks=all within PROGRESS_BOUND_US if:
 * - a member of its ISR or ELR is up, whatever its disk does; and
 * - min.insync.replicas of its replicas are up, on disks that are healthy or slow.
 *
 * A client of this module sends the writes, because the others wait for unavailable partitions. */
#pragma once

#include "core/disk/disk_health.h"
#include "sim/cluster/world.h"

#define PROGRESS_BOUND_US      20000000
#define PROGRESS_SEGMENT_BYTES 4096U /* See progress_find_unavailable(). */

struct replica;

/* The present faults, by the index of the server. All zero: none. */
struct progress {
    struct progress_server {
        bool cut_off; /* Down, paused or isolated. */
        enum disk_condition condition;
        uint32_t directories; /* Bit i: log directory i has that condition. */
        int64_t since_us;
    } servers[WORLD_SERVERS_MAX];
    struct prober *prober; /* Private. */
};

/* A broker's replica of a data partition, or NULL. Borrowed until a node runs. */
const struct replica *progress_replica(const struct world *world,
                                       uint32_t server,
                                       uint32_t partition);

/* The condition that the faults give the disk of a replica that has a log, or the disk of its
 * former log while that blocks it. */
enum disk_condition progress_condition(const struct progress *progress,
                                       const struct replica *replica);

/* While the caller runs the world, write to these data partitions until each has acknowledged a
 * batch. Bit i is partition i. It replaces the earlier call, so 0 ends the writes. */
void progress_write_to(struct world *world, struct progress *progress, uint32_t partitions);

/* Run until every partition that must take writes has acknowledged a new one, or report a
 * violation. The data topic must exist. */
void progress_require_writes(struct world *world, struct progress *progress);

/* Run until all data partitions have acknowledged a new write, but at most for `limit_us`. Returns
 * those that have not, with bit i for partition i.
 *
 * With dohle.ack.durability=replicated, a hung disk acknowledges until its segment is full. So each
 * partition must then take more than a segment, and log.segment.bytes must be
 * PROGRESS_SEGMENT_BYTES. */
uint32_t progress_find_unavailable(struct world *world,
                                   struct progress *progress,
                                   int64_t limit_us);
