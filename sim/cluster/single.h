/* single.h - what is different when the world has one node.
 *
 * The node runs with the default timeouts, so faults last longer and so does the run. Nobody can
 * take over its work, which makes the clients' checks stricter: acks=1 survives a kill, and a
 * valid request fails only while the node starts, stops or has a failing disk or memory. */
#pragma once

#include "sim/cluster/world.h"

#define SINGLE_STORM_US      12000000
#define SINGLE_REST_US       5000000 /* Before an audit. Longer than the session of a member. */
#define SINGLE_RECOVERY_US   120000000
#define SINGLE_WALL_ERROR_MS 1800000 /* At most. A leader rejects records an hour ahead. */

/* Choose the network and the disk. */
void single_options(struct chance *chance, struct sim_options *options);

/* Set the node's settings that differ from a cluster's. Call first: the first value counts. */
void single_configure(const struct world *world, struct cluster *base);

/* Whether a setting of shape.c applies: the timeouts between nodes keep their defaults. */
bool single_uses_setting(const char *name);

/* Transactions time out by the wall clock, as in Kafka. If that has jumped, set it to the latest
 * time that it can have shown. */
void single_end_faults(struct world *world);

/* Turn off the faults that need other nodes. */
void single_choose_faults(struct world *world, struct chance *chance);
