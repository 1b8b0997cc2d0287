/* workload.h - chooses the transaction version and the groups of a seed. */
#pragma once

#include "sim/cluster/world.h"

/* Call once, after the nodes are configured and before they start. */
void workload_add(struct world *world);
