/* faults.h - injects faults into the cluster world, and repairs them.
 *
 * Any number of nodes may fail at once. Only faults that destroy acknowledged data on a disk wait
 * until other replicas have taken over, because no protocol survives the loss of the last copy. */
#pragma once

#include "sim/cluster/world.h"

/* Arrange the faults that belong to the seed's features. */
void faults_begin(struct world *world);

/* Inject, repair and restart what is due. */
void faults_tick(struct world *world);

/* Inject no more, and repair everything now. */
void faults_end(struct world *world);

/* Cut the power of all nodes; kill them if they do not promise to survive that. */
void faults_blackout(struct world *world);

/* The server has reached the disk call in which it was to crash. */
void faults_crash_point(struct world *world, struct server *server);

/* Cut the server off from all others until then, or until the faults end. */
void faults_isolate(struct world *world, struct server *server, int64_t until_us);
