/* crash_evidence.h - faults that mislead a controller about whether a broker has crashed. */
#pragma once

#include "sim/cluster/world.h"

/* Begins one of the faults from FAULT_REFUSALS on, for a server that runs. It lasts until the world
 * time `until_us`. False: it does not apply to this server. */
bool crash_evidence_inject(struct world *world,
                           struct server *server,
                           enum count fault,
                           int64_t until_us);

void crash_evidence_tick(struct world *world);
void crash_evidence_end(struct world *world);

/* One turn of `world->clone`. */
void crash_evidence_turn_clone(struct world *world);

/* After a server's turn: a clone that registers early must not be left with the only copy. */
void crash_evidence_check(struct world *world, const struct server *server);

/* Whether the server's process has failed because its clone took its id. */
bool crash_evidence_explains_exit(const struct world *world, const struct server *server);
