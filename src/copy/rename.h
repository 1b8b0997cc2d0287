/* rename.h - the names of topics in the destination. The first --rename that matches applies. */
#pragma once

#include "copy/backup_model.h"
#include "copy/job.h"

/* Checks the form of each option. The other functions need that. */
MUST_USE int rename_check(struct copy_job *job);

/* Sets each topic's `target`, in the arena. JOB_INVALID: a name is invalid or taken, as printed. */
MUST_USE int rename_apply(struct copy_job *job, struct arena *arena, struct backup_state *state);

/* The first option that applies to no topic of the state, or NULL. */
const char *rename_unmatched(const struct copy_job *job, const struct backup_state *state);

/* The name of the selected topic that would get the name `target`, or the null view. It is either
 * `target` itself or in the arena. */
struct view rename_source(const struct copy_job *job, struct view target, struct arena *arena);
