/* sweep.c - see sweep.h. A map only doubles, so an element never moves to a lower bucket. */
#include "log/sweep.h"

bool log_sweep_step(struct log_sweep *sweep,
                    const struct map *map,
                    void (*visit)(void *context, struct map_node *node),
                    void *context)
{
    if (!sweep->active) return false;
    uint32_t end = MIN(map->bucket_count, sweep->bucket + LOG_SWEEP_BUCKETS);
    for (; sweep->bucket < end; sweep->bucket++) {
        struct map_node *next;
        for (struct map_node *node = map->buckets[sweep->bucket]; node != NULL; node = next) {
            next = node->next;
            visit(context, node);
        }
    }
    sweep->active = sweep->bucket < map->bucket_count;
    return sweep->active;
}
