/* sick_disk.h - log directories that stay full, hung or slow.
 *
 * With FEATURE_SICK_DISKS the nodes' thresholds are scaled down, so that replicas step aside and
 * return among all other faults. With FEATURE_LASTING_SICK_DISK, one directory also stays bad, and
 * nothing else fails, until these hold:
 * - its replicas have left every ISR that has two other members;
 * - every partition of the data topic has committed new records since;
 * - if it has the metadata log, its node does not lead the quorum, and has current metadata.
 *
 * With FEATURE_SEVERAL_SICK_DISKS, the brokers' disks go bad and recover in any order, and with
 * FEATURE_LASTING_OUTAGES brokers also stay down or isolated. A quorum keeps working. Meanwhile:
 * - partitions take writes as progress.h requires;
 * - a replica stays aside only while the ISR has one on a better disk;
 * - a partition whose disks are all slow, or all healthy, fills its ISR;
 * - no replica steps aside for others whose disks hung before its own went bad. */
#pragma once

#include "core/disk/disk_health.h"
#include "sim/cluster/world.h"

void sick_disk_configure(const struct world *world, struct cluster *base);

/* Make one of the server's directories hang or be slow until sim_node_heal(). */
void sick_disk_stall(struct world *world, struct server *server);

/* Give one of its directories that condition until sim_node_heal(). */
void sick_disk_begin(struct world *world,
                     struct server *server,
                     uint32_t disk,
                     enum disk_condition condition,
                     uint32_t slow_ms);

/* Heal all disks of the server. */
void sick_disk_end(struct server *server);

/* The phase with several lasting faults. It begins once `started` holds, and sets
 * world->unavailable: bit i if data partition i takes no write at its end. */
void sick_disk_series(struct world *world, bool (*started)(struct world *world, bool required));

/* The phase with one lasting fault. It begins once `started` holds. Does nothing with under three
 * brokers. */
void sick_disk_phase(struct world *world, bool (*started)(struct world *world, bool required));
