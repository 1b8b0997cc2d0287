/* single.c - see single.h. */
#include "sim/cluster/single.h"

void single_options(struct chance *chance, struct sim_options *options)
{
    options->break_after_ms = 5000;
    options->net_whole_percent = 0;
    options->cache_miss_percent = 25;
    if (chance_percent(chance, 50)) options->disk_stall_per_million = 3000;
    if (chance_percent(chance, 50)) options->net_stall_per_million = 3000;
    if (chance_percent(chance, 50)) options->net_reset_per_million = 1000;
}

void single_configure(const struct world *world, struct cluster *base)
{
    struct chance chance = chance_of(world->seed, 11);
    cluster_set(base, "log.segment.bytes", 4096U << chance_below(&chance, 5));
    cluster_set(base, "log.index.interval.bytes", 64U << chance_below(&chance, 7));
    cluster_set(base, "offsets.topic.num.partitions", 1 + chance_below(&chance, 4));
}

bool single_uses_setting(const char *name)
{
    static const char *const defaults[] = {
        "broker.",  "controller.", "min.insync.replicas", "offsets.commit.timeout.ms", "replica.",
        "request.", "socket."};
    for (uint32_t i = 0; i < ARRAY_SIZE(defaults); i++)
        if (strncmp(name, defaults[i], strlen(defaults[i])) == 0) return false;
    return true;
}

void single_end_faults(struct world *world)
{
    struct server *server = &world->servers[0];
    if (world->counts[FAULT_WALL_JUMP] == 0) return;
    sim_node_wall_jump(server->base.machine, SINGLE_WALL_ERROR_MS - server->wall_error_ms);
}

void single_choose_faults(struct world *world, struct chance *chance)
{
    static const enum count impossible[] = {FAULT_BLACKOUT, FAULT_WIPE, FAULT_DAMAGE, FAULT_ONE_WAY,
                                            FAULT_ISOLATION};
    for (uint32_t i = 0; i < ARRAY_SIZE(impossible); i++)
        world->enabled[impossible[i]] = false;
    world->fault_interval_ms = 400 + chance_below(chance, 800);
}
