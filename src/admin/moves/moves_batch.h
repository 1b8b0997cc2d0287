/* moves_batch.h - starts some reassignments and watches them until each has ended. For moves.c. */
#pragma once

#include "admin/moves/moves.h"
#include "core/balance/balance_batch.h"
#include "core/balance/balance_growth.h"

#define MOVES_BATCH_MAX BALANCE_BATCH_MAX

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
    int64_t blocked_ms;    /* Since when a broker that it needs is down; 0: none is. */
    int64_t unlisted_ms;   /* Since when it is neither in progress nor complete; or 0. */
    int64_t copied_bytes;  /* Of the planned bytes; new records that it lacks are deducted. */
    int64_t damaged_ms;    /* Since when its leader is damaged and its copies have had */
    int64_t damaged_bytes; /* this size; or 0. */
    bool cancelled;
    struct balance_growth growth;
};

struct moves_batch {
    struct moves *moves;
    struct move *items; /* Those of one topic are adjacent. */
    int32_t count;
    bool may_start_empty;
    int64_t progress_ms;                 /* When it last made progress, or was found stalled, */
    int64_t remaining;                   /* and the bytes and moves that were left then. */
    int64_t period_ms, period_remaining; /* The same at the start of this stall timeout. */
    bool stalled;
    bool impatient; /* A broker has been waited for in vain, so no further move waits. */
    struct moves_progress before; /* The earlier batches. */
};

/* False: it was interrupted or cannot go on, and moves may still be running. */
MUST_USE bool moves_batch_run(struct moves_batch *batch);

/* Cancels the moves that have not ended. */
void moves_batch_cancel(struct moves_batch *batch);

struct moves_progress moves_batch_progress(const struct moves_batch *batch);
