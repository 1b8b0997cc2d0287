/* workload.h - chooses the data topics of a seed and their clients. */
#pragma once

#include "sim/cluster/world.h"

/* Call once, after the nodes are configured and before they start. */
void workload_add(struct world *world);
