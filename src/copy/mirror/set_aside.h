/* set_aside.h - saves diverged topics to an archive, and replaces them by mirror topics.
 *
 * Kafka's protocol cannot truncate a log. So a topic is made read-only, saved, verified and
 * deleted. Its successor gets the common records from the archive, and `dohle mirror run` copies
 * whatever is missing, also after an interruption. */
#pragma once

#include "copy/archive/archive.h"
#include "copy/mirror/mirror.h"

/* After mirror_find_common(): replaces the MIRROR_DEMOTING topics. Returns an enum job_result. */
MUST_USE int set_aside_topics(struct mirror *mirror, struct archive *archive);
