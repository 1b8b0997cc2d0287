/* workload.c - see workload.h. */
#include "sim/clients/workload.h"

#include <stdio.h>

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
        group->membership.limited = world->features[FEATURE_QUOTAS];
        group->membership.mixed = classic && consumer;
        group->membership.cooperative = group->membership.mixed && chance_percent(chance, 70);
        for (uint32_t members = 1 + chance_below(chance, 4); members > 0; members--)
            if (classic && (!consumer || chance_percent(chance, 50)))
                actor_classic_add(group);
            else
                actor_consumer_add(group);
    }
}

static void add_topics(struct world *world, struct chance *chance)
{
    struct history *history = &world->history;
    uint32_t partitions_max = world_is_single(world) ? HISTORY_PARTITIONS_MAX : 3;
    int32_t partitions = 1 + (int32_t)chance_below(chance, partitions_max);
    history->topic_count = world->features[FEATURE_SCRATCH_TOPIC] ? WORLD_TOPICS : 1;
    history->topics[WORLD_DATA_TOPIC] = (struct history_topic){
        .name = HISTORY_TOPIC_PREFIX,
        .partitions = world->features[FEATURE_TRANSACTIONS] ? 2 : partitions};
    history->topics[WORLD_SCRATCH_TOPIC] =
        (struct history_topic){.name = "scratch", .partitions = 1};
    if (!world->features[FEATURE_SEVERAL_TOPICS]) return;
    uint32_t last = world_is_single(world) ? WORLD_TOPICS + chance_below(chance, 2) : WORLD_TOPICS;
    for (uint32_t t = WORLD_TOPICS; t <= last; t++) {
        (void)snprintf(history->topics[t].name, sizeof(history->topics[t].name),
                       HISTORY_TOPIC_PREFIX "%u", t);
        history->topics[t].partitions = 1 + (int32_t)chance_below(chance, partitions_max);
    }
}

static void add_producers_and_readers(struct world *world, struct chance *chance)
{
    bool transactions = world->features[FEATURE_TRANSACTIONS];
    actor_reader_add(world, transactions);
    if (!transactions || chance_percent(chance, 30)) actor_producer_add(world, ACTOR_IDEMPOTENT);
    if (world->features[FEATURE_SCRATCH_TOPIC]) actor_producer_add(world, ACTOR_ACKS_1);
    if (transactions) actor_transactor_add(world, 0);
    if (transactions && chance_percent(chance, 50))
        actor_transactor_add(world, chance_below(chance, 2));
    if (!world_is_single(world)) return;
    for (uint32_t more = chance_below(chance, 4); more > 0; more--)
        actor_producer_add(world, (enum actor_producer)chance_below(chance, 3));
    for (uint32_t more = chance_below(chance, 3); more > 0; more--)
        actor_reader_add(world, chance_percent(chance, 50));
}

void workload_add(struct world *world)
{
    /* Each response to a member is followed by a throttle time of a second, or of less. */
    static const double request_percentages[] = {1e-6, 1e-3, 4e-3};
    struct chance chance = chance_of(world->seed, 10);
    const bool *features = world->features;
    bool quota = features[FEATURE_QUOTAS] &&
                 (features[FEATURE_CLASSIC_GROUPS] || features[FEATURE_CONSUMER_GROUPS]);
    add_topics(world, &chance);
    actor_admin_add(world);
    if (world_is_single(world) || quota || features[FEATURE_SEVERAL_TOPICS])
        actor_catalog_add(world, quota ? request_percentages[chance_below(&chance, 3)] : 0);
    add_producers_and_readers(world, &chance);
    if (features[FEATURE_OFFSET_COMMITS]) actor_committer_add(world);
    if (features[FEATURE_OFFSET_LOOKUPS]) actor_lister_add(world);
    if (features[FEATURE_RECREATED_TOPIC]) actor_recreator_add(world);
    if (features[FEATURE_SHARE_GROUPS]) actor_sharer_add(world);
    if (world->dynamic_quorum && world->controller_count > 1) actor_voters_add(world);
    add_groups(world, &chance);
    if (features[FEATURE_ACTIVITY_REPORTS]) actor_watcher_add(world);
}
