/* demote.h - turns writable topics into mirrors, to mirror back. */
#pragma once

#include "copy/archive/archive.h"
#include "copy/mirror/mirror.h"

/* Leaves the topics to demote in `mirror->topics`; diverged ones are MIRROR_DEMOTING. It changes
 * neither cluster. Returns an enum job_result. */
MUST_USE int demote_plan(struct mirror *mirror);

/* After the plan: the offset from which the source may lack the local records. */
int64_t demote_first_diverged(const struct mirror_topic *topic, uint32_t index);

/* After the plan: fails if it would remove records that need --force. Returns an enum job_result.
 */
MUST_USE int demote_check(struct mirror *mirror);

/* `archive` takes the diverged topics, and is NULL if there are none. Returns an enum job_result.
 */
MUST_USE int demote_execute(struct mirror *mirror, struct archive *archive);
