/* repairs.h - the operator who recovers from a mistake, by docs/troubleshooting.md. */
#pragma once

#include <stdbool.h>

struct server;
struct world;

/* Run until every node is ready, every ISR is full and every topic has taken a write. Whenever that
 * takes long, do the next thing that the manual says. It is a violation if none helps. */
void repairs_await(struct world *world);

/* One step of `dohle repair --accept-loss` for an offline partition. False: there is none. Only in
 * a seed with mistakes does that excuse a loss. */
bool repairs_offline_partition(struct world *world);

/* Whether the node has an offline log directory, or has exited and waits for the operator. */
bool repairs_has_failed(const struct server *server);

/* `dohle repair --accept-loss` for a replica that finds no copy of a range, or none that fits its
 * compacted log. False: there is none. It excuses no loss. */
bool repairs_damaged_range(struct world *world);
