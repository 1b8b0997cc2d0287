/* coverage.h - which topics a new restore point has, and why it lacks others.
 *
 * A run copies the topics that it selects. The point keeps the other topics as they were, and lists
 * those that have departed since the previous point. */
#pragma once

#include "copy/archive/archive_destination.h"

struct coverage {
    struct backup_state kept;  /* The topics that are not selected, and their groups' offsets. */
    struct backup_state point; /* The previous restore point; empty without one. */
    int64_t sequence, time_ms; /* Of that point, or 0. */
};

/* Moves the topics that are not selected from the newly opened destination's state to `out`, which
 * must not move. The arena is the state's. False: the failure was reported. */
MUST_USE bool coverage_begin(struct archive_destination *to,
                             struct arena *arena,
                             struct coverage *out);

/* Sets `covered_ms` of the state's topics. Call it after each change of them. */
void coverage_update(const struct coverage *coverage, struct backup_state *state);

/* Completes the destination's state for a restore point. */
void coverage_finish(const struct coverage *coverage,
                     struct archive_destination *to,
                     struct arena *arena);
