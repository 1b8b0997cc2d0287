/* selection.h - the options that choose what is backed up or restored. */
#pragma once

#include "copy/backup_model.h"
#include "copy/job.h"

#define SELECTION_NEVER_COPIED                                                                     \
    "passwords, delegation tokens, transactional ids, and the configs of brokers, groups and client metrics"

/* Whether any pattern is this name, or a PREFIX* of it. */
bool selection_matches(const copy_strings *patterns, struct view name);

bool selection_has_topic(const struct copy_job *job, struct view name);
bool selection_has_group(const struct copy_job *job, struct view id);
bool selection_skips(const struct copy_job *job, const char *what);

/* The options as a state stores them. The list is in the arena, and borrows the job's texts. */
backup_pairs selection_describe(const struct copy_job *job, struct arena *arena);

/* Whether such a list selects the topic. */
bool selection_covers(const backup_pairs *selection, struct view topic);

/* Removes the topics that are not selected. */
void selection_apply(const struct copy_job *job, struct backup_state *state);

/* The first --topic or --group that matches nothing in the state, or NULL. */
const char *selection_unmatched_topic(const struct copy_job *job, const struct backup_state *state);
const char *selection_unmatched_group(const struct copy_job *job, const struct backup_state *state);

/* Whether the topic holds a cluster's own state, and so is never copied. */
bool selection_is_internal(struct view topic);
