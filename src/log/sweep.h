/* sweep.h - a pass over a hash map, spread over event-loop iterations.
 *
 * The map may change between steps. An element that stays in it is visited at least once, and
 * exactly once if the map does not grow. */
#pragma once

#include "base/map.h"

/* Buckets per step. A map has at most one element per bucket on average. */
#define LOG_SWEEP_BUCKETS 1024u

struct log_sweep {
    uint32_t bucket; /* The next one. */
    bool active;
};

#define LOG_SWEEP_START ((struct log_sweep){.active = true})

/* Visit the next buckets of an active sweep. `visit` may remove the node it is given and must not
 * insert. Returns whether the sweep is still active. */
bool log_sweep_step(struct log_sweep *sweep,
                    const struct map *map,
                    void (*visit)(void *context, struct map_node *node),
                    void *context);
