/* survey.h - asks the source what a backup needs to know besides its records and metadata.
 *
 * These are parts of a step of brokers_retry(). */
#pragma once

#include "copy/cluster/brokers.h"

/* Raises each partition's `start` to the log start offset, but not above its `end`. A partition
 * whose request fails stays as it is. */
void survey_starts(struct brokers *brokers, struct backup_state *state);

/* Sets `source.size_bytes` for the compacted topics; to 0 if the leader does not tell. */
void survey_sizes(struct brokers *brokers, struct backup_state *state);

/* Sets `source.unbroken_epoch` for compacted topics whose leader epoch has changed. */
MUST_USE enum copy_result survey_epochs(struct brokers *brokers, struct backup_state *state);
