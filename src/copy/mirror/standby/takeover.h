/* takeover.h - which of two clusters has taken over from the other.
 *
 * A promotion moves a topic to a range of leader epochs above its source's (base/copy_ranges.h). So
 * of two writable topics, the one in the higher range was promoted last. A recreated topic starts
 * in range 0 again, and can contradict the others. So a topic with that range counts only if there
 * is no other, and then the one that was a mirror last decides, also among the topics whose
 * demotion is complete.
 */
#pragma once

#include "copy/mirror/mirror.h"

enum takeover { TAKEOVER_UNKNOWN, TAKEOVER_BY_LOCAL, TAKEOVER_BY_SOURCE };

/* Both are for after a survey. Only a topic that is writable in both clusters shows anything. */
enum takeover takeover_of_topic(const struct mirror *mirror, const struct mirror_topic *topic);
enum takeover takeover_of_cluster(const struct mirror *mirror);

/* After a survey: whether the source has a selected topic that mirrors this cluster. */
bool takeover_is_mirrored_by_source(const struct mirror *mirror);

/* After a survey for a mirror without --topic. Fails if it would begin to copy from a standby of
 * this cluster. */
MUST_USE enum copy_result takeover_check_mirror(struct mirror *mirror);

/* Part of a step, after a survey for a demotion. Fails if the local cluster is the one in use. */
MUST_USE enum copy_result takeover_check_demotion(struct mirror *mirror);

/* After that has let TAKEOVER_BY_LOCAL pass, and the topics were compared. Fails for a promoted
 * topic that had not stopped, because applications may use it although it has no new record. */
MUST_USE enum copy_result takeover_check_stopped(struct mirror *mirror);
