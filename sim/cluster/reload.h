/* reload.h - checks that a replica's log holds in memory what a restart would load.
 *
 * The check (log/check/reload_check.h) runs when the log is next synced after every move,
 * truncation, restart at a new offset and jump beyond 2^31 offsets. It copies the whole disk, so of
 * the frequent changes (recovery, retention, DeleteRecords, compaction) it samples each replica's
 * first, second, fourth and so on. */
#pragma once

#include "log/log.h"

struct server;
struct world;

/* What was last seen of a replica. Zeroed when its process starts. */
struct reload_state {
    bool seen;
    bool due;
    uint32_t directory;
    uint32_t changes; /* Frequent ones. */
    int64_t start, end, first_base, cleaned;
};

/* Call after each event-loop iteration in which the log is open. */
void reload_inspect(struct world *world,
                    const struct server *server,
                    const struct log *log,
                    struct reload_state *state);
