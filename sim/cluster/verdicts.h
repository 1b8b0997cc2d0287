/* verdicts.h - one fault in a settled cluster, and a check of the controller's verdict on it.
 *
 * A broker that is killed or wholly cut off is fenced early, unless that risks an unclean election.
 * One that is paused, that one node still reaches or hears, or that is cut off while it takes
 * acks=1 writes, is not. */
#pragma once

#include "sim/cluster/world.h"

/* Injects the fault for this broker, runs the world for longer than a session, and repairs it. */
void verdicts_try(struct world *world, struct server *broker, struct chance *chance);
