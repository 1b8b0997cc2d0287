/* drill_features.h - what one seed of a drill includes. sim/commands/README.md describes each. */
#pragma once

#include <stdio.h>

#include "sim/run.h"

enum drill_feature {
    DRILL_NODE_FAULTS,
    DRILL_STALE_BROKER,
    DRILL_COMMAND_FAULTS,
    DRILL_STORE_FAULTS,
    DRILL_REPLICATED_SOURCE,
    DRILL_REPLICATED_DESTINATION,
    DRILL_DISK_LIMIT,
    DRILL_FULL_DESTINATION,

    DRILL_TRANSACTIONS,
    DRILL_GROUP_OFFSETS,
    DRILL_COMPACTION,
    DRILL_PURGES,
    DRILL_PURGED_TRANSACTIONS,
    DRILL_RECREATED_TOPIC,
    DRILL_BACKLOG,

    DRILL_FOLLOW,
    DRILL_MANY_POINTS,
    DRILL_PRUNES,
    DRILL_EVERY_POINT,
    DRILL_DAMAGED_OBJECTS,

    DRILL_LOST_SOURCE,
    DRILL_FORGOTTEN_MIRROR,
    DRILL_MIRROR_BACK,
    DRILL_RUNNING_PRODUCERS,
    DRILL_RUNNING_CONSUMERS,
    DRILL_EARLY_CONSUMER,
    DRILL_THROTTLED_BACKLOG,
    DRILL_CONFIG_TOOL,
    DRILL_STATUS,
    DRILL_EMPTY_TOPIC,

    DRILL_DECOMMISSION,
    DRILL_CANCEL,
    DRILL_OWN_THROTTLES,
    DRILL_RIVAL,
    DRILL_OTHER_HOSTS,

    DRILL_FEATURES
};

/* Each feature has a random stream of its own. `with` and `without` override the seed. */
void drill_features_draw(const struct run_options *options, bool out[DRILL_FEATURES]);

/* Whether `with` and `without` name only features of the options' world. */
bool drill_features_valid(const struct run_options *options);

/* Prints the names of the world's features, each after a space. */
void drill_features_print(enum run_world world, FILE *out);
