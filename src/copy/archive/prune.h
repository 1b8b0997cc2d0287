/* prune.h - deletes old restore points, and the objects that only they need. */
#pragma once

#include "copy/archive/archive.h"

struct prune {
    struct archive *archive;
    struct arena arena, scratch;
    const struct archive_entry *oldest; /* That remains. */
    BACKUP_LIST(struct view) needed;    /* Names. */
    struct archive_listing unneeded;
    uint64_t size_bytes;
    uint32_t point_count; /* To delete. */
};

/* Plans to keep this wall-clock time restorable, and changes nothing. `out` must not move, and
 * needs prune_free() in any case. Returns an enum job_result. */
MUST_USE int prune_plan(struct archive *archive, int64_t time_ms, struct prune *out);
void prune_free(struct prune *prune);

/* Returns an enum job_result. */
enum prune_check { PRUNE_VERIFY, PRUNE_NO_VERIFY };
MUST_USE int prune_execute(struct prune *prune, enum prune_check check);
