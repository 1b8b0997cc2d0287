/* damage.h - removes files of a replica on a node that is down, as a careless clean-up does. */
#pragma once

#include "sim/cluster/world.h"

enum damage {
    DAMAGE_OLDEST_SEGMENT,
    DAMAGE_MIDDLE_SEGMENT,
    DAMAGE_NEWEST_SEGMENT,
    DAMAGE_SHORT_SEGMENT, /* The newest one loses its second half. */
    DAMAGE_DIRECTORY,
    DAMAGE_KINDS,
};

/* `name` is that of the partition's directory. Does nothing if the node has no such segment.
 * `crashes_again`: the node may crash before it has noticed the damage. */
void damage_partition(struct world *world,
                      struct server *server,
                      const char *name,
                      enum damage kind,
                      bool crashes_again);
