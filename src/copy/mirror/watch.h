/* watch.h - finds the source's partitions that have new records.
 *
 * It keeps a fetch session (KIP-227) with each leader, so that an idle partition appears in neither
 * requests nor responses. A leader that grants no session gets all its partitions each time. */
#pragma once

#include "copy/cluster/brokers.h"

struct watch {
    struct offset_rows changed; /* Sorted, with `start` and `end`. Valid until the next call. */

    /* Private. */
    struct brokers *brokers;
    const struct backup_state *state;
    struct arena arena, poll_arena;
    BACKUP_LIST(struct watch_session) sessions;
    BACKUP_LIST(struct watch_topic) topics; /* By id. */
    int16_t version;
};

void watch_init(struct brokers *brokers, struct watch *out);
void watch_free(struct watch *watch);

/* Watches the state's running partitions from their `end` on. Borrows the state for the polls. */
void watch_reset(struct watch *watch, const struct backup_state *state);

/* Sets `changed`. Copy those records before the next poll. False: a leader, topic or session is no
 * longer as it was, so the watch needs a reset. Prints nothing. */
MUST_USE bool watch_poll(struct watch *watch);
