/* moves_batch.h - starts some reassignments and watches them until each has ended. For moves.c. */
#pragma once

#include "admin/moves/moves.h"

#define MOVES_BATCH_MAX 100

enum move_state {
    MOVE_PLANNED,
    MOVE_STARTING, /* The controller has not confirmed it. */
    MOVE_RUNNING,
    MOVE_DONE,
    MOVE_FAILED,
};

struct move {
    const struct balance_partition *partition;
    enum move_state state;
    int64_t blocked_ms;  /* Since when a broker that it needs is down; 0: none is. */
    int64_t unlisted_ms; /* Since when it is neither in progress nor complete; or 0. */
    int64_t copied_bytes;
};

struct moves_batch {
    struct moves *moves;
    struct move *items; /* Those of one topic are adjacent. */
    int32_t count;
    bool may_start_empty;
    bool disks_chosen;
    int64_t seen_bytes;  /* Copied, at the last poll. */
    int64_t progress_ms; /* When that last changed; INT64_MAX after a warning. */
    bool impatient;      /* A broker has been waited for in vain, so no further move waits. */
    struct moves_progress before; /* The earlier batches. */
};

/* False: it was interrupted or cannot go on, and moves may still be running. */
MUST_USE bool moves_batch_run(struct moves_batch *batch);

/* Cancels the moves that have not ended. */
void moves_batch_cancel(struct moves_batch *batch);

struct moves_progress moves_batch_progress(const struct moves_batch *batch);
