/* drill_features.c - see drill_features.h. */
#include "sim/commands/drill_features.h"

#include "base/map.h"
#include "sim/harness/chance.h"

#define BACKUP (1U << RUN_BACKUP)
#define MIRROR (1U << RUN_MIRROR)
#define MOVES  (1U << RUN_MOVES)
#define COPIES (BACKUP | MIRROR)
#define ALL    (COPIES | MOVES)

static const struct {
    const char *name;
    uint32_t worlds;
    uint32_t percent; /* Of their seeds. 0: only with --with. */
} table[DRILL_FEATURES] = {
    [DRILL_NODE_FAULTS] = {"node-faults",            ALL,    70},
    [DRILL_STALE_BROKER] = {"stale-broker",           ALL,    20},
    [DRILL_COMMAND_FAULTS] = {"command-faults",         ALL,    75},
    [DRILL_STORE_FAULTS] = {"store-faults",           COPIES, 50},
    [DRILL_REPLICATED_SOURCE] = {"replicated-source",      COPIES, 25},
    [DRILL_REPLICATED_DESTINATION] = {"replicated-destination", COPIES, 25},
    [DRILL_DISK_LIMIT] = {"disk-limit",             ALL,    10},
    [DRILL_FULL_DESTINATION] = {"full-destination",       BACKUP, 8 },
    [DRILL_TRANSACTIONS] = {"transactions",           ALL,    55},
    [DRILL_GROUP_OFFSETS] = {"group-offsets",          ALL,    60},
    [DRILL_COMPACTION] = {"compaction",             ALL,    35},
    [DRILL_PURGES] = {"purges",                 ALL,    30},
    [DRILL_PURGED_TRANSACTIONS] = {"purged-transactions",    BACKUP, 12},
    [DRILL_RECREATED_TOPIC] = {"recreated-topic",        COPIES, 20},
    [DRILL_BACKLOG] = {"backlog",                ALL,    8 },
    [DRILL_FOLLOW] = {"follow",                 COPIES, 35},
    [DRILL_MANY_POINTS] = {"many-points",            BACKUP, 2 },
    [DRILL_PRUNES] = {"prunes",                 BACKUP, 50},
    [DRILL_EVERY_POINT] = {"every-point",            BACKUP, 30},
    [DRILL_DAMAGED_OBJECTS] = {"damaged-objects",        BACKUP, 35},
    [DRILL_LOST_SOURCE] = {"lost-source",            MIRROR, 50},
    [DRILL_FORGOTTEN_MIRROR] = {"forgotten-mirror",       MIRROR, 20},
    [DRILL_MIRROR_BACK] = {"mirror-back",            MIRROR, 35},
    [DRILL_EARLY_CONSUMER] = {"early-consumer",         MIRROR, 20},
    [DRILL_THROTTLED_BACKLOG] = {"throttled-backlog",      MIRROR, 6 },
    [DRILL_RUNNING_PRODUCERS] = {"running-producers",      MIRROR, 30},
    [DRILL_RUNNING_CONSUMERS] = {"running-consumers",      MIRROR, 50},
    [DRILL_CONFIG_TOOL] = {"config-tool",            MIRROR, 20},
    [DRILL_STATUS] = {"status",                 MIRROR, 35},
    [DRILL_EMPTY_TOPIC] = {"empty-topic",            MIRROR, 15},
    [DRILL_DECOMMISSION] = {"decommission",           MOVES,  40},
    [DRILL_CANCEL] = {"cancel",                 MOVES,  20},
    [DRILL_OWN_THROTTLES] = {"own-throttles",          MOVES,  40},
    [DRILL_RIVAL] = {"rival",                  MOVES,  15},
    [DRILL_OTHER_HOSTS] = {"other-hosts",            MOVES,  3 },
};

static bool belongs_to(uint32_t feature, enum run_world world)
{
    return (table[feature].worlds & 1U << world) != 0;
}

/* False: the list has an unknown name. */
static bool force(enum run_world world, const char *list, bool on, bool out[DRILL_FEATURES])
{
    while (list != NULL) {
        struct view name = view_of(list, (uint32_t)strcspn(list, ","));
        uint32_t i = 0;
        while (i < DRILL_FEATURES && !view_is(name, table[i].name))
            i++;
        if (i == DRILL_FEATURES || !belongs_to(i, world)) return false;
        out[i] = on;
        list = list[name.size] == ',' ? list + name.size + 1 : NULL;
    }
    return true;
}

static bool apply_options(const struct run_options *options, bool out[DRILL_FEATURES])
{
    return force(options->world, options->with, true, out) &&
           force(options->world, options->without, false, out);
}

void drill_features_draw(const struct run_options *options, bool out[DRILL_FEATURES])
{
    for (uint32_t i = 0; i < DRILL_FEATURES; i++) {
        struct chance chance =
            chance_of(options->seed, map_hash(options->world, view_of_string(table[i].name)));
        out[i] = belongs_to(i, options->world) && chance_percent(&chance, table[i].percent);
    }
    (void)apply_options(options, out);
    if (out[DRILL_FULL_DESTINATION]) out[DRILL_DISK_LIMIT] = true;
    if (out[DRILL_DISK_LIMIT]) out[DRILL_BACKLOG] = true;
    if (out[DRILL_PURGED_TRANSACTIONS]) out[DRILL_PURGES] = out[DRILL_TRANSACTIONS] = true;
    if (out[DRILL_THROTTLED_BACKLOG]) out[DRILL_BACKLOG] = out[DRILL_GROUP_OFFSETS] = true;
    if (out[DRILL_EARLY_CONSUMER]) out[DRILL_GROUP_OFFSETS] = true;
    for (uint32_t i = 0; i < DRILL_FEATURES && options->trace; i++)
        if (out[i]) printf("%10d us feature: %s\n", 0, table[i].name);
}

bool drill_features_valid(const struct run_options *options)
{
    bool unused[DRILL_FEATURES];
    return apply_options(options, unused);
}

void drill_features_print(enum run_world world, FILE *out)
{
    for (uint32_t i = 0; i < DRILL_FEATURES; i++)
        if (belongs_to(i, world)) (void)fprintf(out, " %s", table[i].name);
}
