/* takeover.h - which of two clusters has taken over from the other, and what a demotion may remove.
 *
 * A promotion stores its source and its time. A drill does the same, so nothing here shows where
 * the applications run. In doubt, only the operator decides, with --force. */
#pragma once

#include "copy/mirror/mirror.h"

struct takeover {
    enum { TAKEOVER_UNKNOWN, TAKEOVER_BY_SOURCE, TAKEOVER_BY_LOCAL } by;
    int64_t promoted_ms; /* Wall clock. 0: it is not stored. */
};

/* Both are for after a survey. A cluster's is the latest of the topics that both clusters have. */
struct takeover takeover_of_topic(const struct mirror *mirror, const struct backup_topic *source);
struct takeover takeover_of_cluster(const struct mirror *mirror);

/* After a survey: whether the source has a selected topic that mirrors this cluster. */
bool takeover_is_mirrored_by_source(const struct mirror *mirror);

/* After a survey for a mirror without --topic. Fails if it would begin to copy from a standby of
 * this cluster. */
MUST_USE enum copy_result takeover_check_mirror(struct mirror *mirror);

/* Part of a step, before the topics of a demotion are compared: sets each `promoted_ms`, and fails
 * if this cluster has taken over. Named topics pass, because a stopped one is saved that way. */
MUST_USE enum copy_result takeover_check_demotion(struct mirror *mirror);

/* After the comparison: fails for such a topic if it has not diverged. */
MUST_USE enum copy_result takeover_check_stopped(struct mirror *mirror);

/* A step for a struct mirror. Fails if a local record from `checked_end` on may be newer than the
 * promotion, and otherwise advances that offset. */
MUST_USE enum copy_result takeover_check_records(void *context);
