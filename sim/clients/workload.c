/* workload.c - see workload.h. */
#include "sim/clients/workload.h"

#include "sim/clients/group.h"

static void set_everywhere(struct world *world, const char *name, uint32_t value)
{
    for (uint32_t i = 0; i < world->server_count; i++)
        cluster_set(&world->servers[i].base, name, value);
    world_trace(world, "%s=%u", name, value);
}

static void add_groups(struct world *world, struct chance *chance)
{
    bool classic = world->features[FEATURE_CLASSIC_GROUPS];
    bool consumer = world->features[FEATURE_CONSUMER_GROUPS];
    uint32_t unit_ms = group_unit_ms(world);
    if (!classic && !consumer) return;
    set_everywhere(world, "group.min.session.timeout.ms", unit_ms);
    set_everywhere(world, "group.initial.rebalance.delay.ms",
                   chance_below(chance, 2) * unit_ms / 3);
    set_everywhere(world, "group.consumer.min.session.timeout.ms", unit_ms);
    set_everywhere(world, "group.consumer.session.timeout.ms",
                   GROUP_CONSUMER_SESSION_UNITS * unit_ms);
    set_everywhere(world, "group.consumer.min.heartbeat.interval.ms", 100);
    set_everywhere(world, "group.consumer.heartbeat.interval.ms", unit_ms / 2);
    set_everywhere(world, "group.consumer.assignment.interval.ms",
                   chance_below(chance, 2) * unit_ms / 5);
    set_everywhere(world, "group.consumer.regex.refresh.interval.ms", 10000);
    uint32_t groups = world_is_single(world) ? 1 + chance_below(chance, HISTORY_GROUPS_MAX) : 1;
    for (uint32_t i = 0; i < groups; i++) {
        struct group *group = actor_describer_add(world, i);
        group->membership.mixed = classic && consumer;
        for (uint32_t members = 1 + chance_below(chance, 4); members > 0; members--)
            if (classic && (!consumer || chance_percent(chance, 50)))
                actor_classic_add(group);
            else
                actor_consumer_add(group);
    }
}

void workload_add(struct world *world)
{
    struct chance chance = chance_of(world->seed, 10);
    add_groups(world, &chance);
}
