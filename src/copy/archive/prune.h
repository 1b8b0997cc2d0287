/* prune.h - deletes old restore points, and the objects that only they need. */
#pragma once

#include "copy/archive/chain.h"

struct prune {
    struct archive *archive;
    const struct archive_entry *oldest; /* That remains. */
    BACKUP_LIST(struct view) unneeded;  /* Names. */
    uint64_t size_bytes;                /* Of these. */
    uint32_t point_count, kept_count;   /* To delete, and to keep. */

    /* Private. */
    struct arena arena;
    struct backup_state state; /* Of `oldest`. */
    struct chain chain;
    BACKUP_LIST(struct view) needed;
};

/* Plans to keep this wall-clock time restorable, and changes nothing. `out` must not move, and
 * needs prune_free() in any case. Returns an enum job_result. */
MUST_USE int prune_plan(struct archive *archive, int64_t time_ms, struct prune *out);
void prune_free(struct prune *prune);

/* Returns an enum job_result. */
enum prune_check { PRUNE_VERIFY, PRUNE_NO_VERIFY };
MUST_USE int prune_execute(struct prune *prune, enum prune_check check);
