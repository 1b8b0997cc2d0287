/* sick_disk.h - log directories that stay full, hung or slow.
 *
 * With FEATURE_SICK_DISKS the nodes' thresholds are scaled down, so that replicas step aside and
 * return among all other faults. With FEATURE_LASTING_SICK_DISK, one directory also stays bad, and
 * nothing else fails, until these hold:
 * - its replicas have left every ISR that has two other members;
 * - every partition of the data topic has committed new records since;
 * - if it has the metadata log, its node does not lead the quorum, and has current metadata. */
#pragma once

#include "sim/cluster/world.h"

void sick_disk_configure(const struct world *world, struct cluster *base);

/* Make one of the server's directories hang or be slow until sim_node_heal(). */
void sick_disk_stall(struct world *world, struct server *server);

/* The phase with a lasting fault. It begins once `started` holds. Does nothing with under three
 * brokers. */
void sick_disk_phase(struct world *world, bool (*started)(struct world *world, bool required));
