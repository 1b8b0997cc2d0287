/* storm.h - a short time in which the nodes, the commands and the object store have faults. */
#pragma once

#include "sim/commands/shell.h"
#include "sim/harness/chance.h"

struct storm {
    struct chance chance;
    int64_t end_us;  /* 0: there is no storm. */
    int64_t calm_us; /* From then on, no earlier fault excuses a command's failure. */
};

/* It ends by itself, at the latest after 1.5 simulated seconds. */
void storm_begin(struct drill *drill);

/* Cuts a node off from the others of its cluster, in a storm that lasts until a second after it can
 * be fenced. False: no running cluster has several nodes. */
bool storm_isolate_node(struct drill *drill);

/* Repairs everything. Pauses and late calls to the store can last a few seconds longer. */
void storm_end(struct drill *drill);

/* For the driver. */
void storm_tick(struct drill *drill);

/* Injects a fault when a command has waited `waits_to_fault` times. Counting its waits instead of
 * the time puts the faults between its requests, and not into its pauses. */
void storm_strike(struct shell *shell);
