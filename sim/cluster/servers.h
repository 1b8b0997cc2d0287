/* servers.h - starts, runs and stops the nodes of the cluster world, as a service manager does.
 * A node that fails without a disk or memory fault, or leaks memory, is a violation. */
#pragma once

#include "sim/cluster/world.h"

/* Format the disk if it is new, and start the process. */
void servers_start(struct world *world, struct server *server);

/* One event-loop iteration of the shard with this handle, followed by the checkers. */
void servers_turn(struct world *world, struct server *server, const struct io *io);

/* Begin a controlled shutdown if the process runs. */
void servers_stop(struct world *world, struct server *server);

void servers_crash(struct world *world, struct server *server, enum sim_crash kind);

/* Replace the disk of a server that is down by an empty one. */
void servers_wipe(struct server *server);

/* Remove a partition directory of a server that is down, or cut its last segment in half. False:
 * there was nothing to damage. */
bool servers_damage(struct world *world, struct server *server);

/* Delete the offset or time indexes of a partition on a server that is down. False: it has none. */
bool servers_lose_indexes(struct world *world, struct server *server);

/* The id in its meta.properties. False: it has none. */
bool servers_directory_id(const struct server *server, struct uuid *out);

/* Change num.replica.fetchers on all nodes, as a dynamic config does. */
void servers_set_fetchers(struct world *world, uint32_t count);

/* Whether a start of the server, which is down, would refuse one of its journals. */
bool servers_journal_is_refused(struct server *server);
