/* set_aside.h - saves diverged records to an archive, and makes their topics mirrors.
 *
 * A topic is made read-only, saved and verified. If it can be truncated (tails.h), only its
 * diverged records are saved. Otherwise it is saved whole and deleted. `dohle mirror run` fills its
 * successor, and also creates that after an interruption. */
#pragma once

#include "copy/archive/archive.h"
#include "copy/mirror/mirror.h"

/* After mirror_find_common(): replaces the MIRROR_DEMOTING topics. Calls `begin` once the archive
 * is accepted. Both return an enum job_result. */
MUST_USE int set_aside_topics(struct mirror *mirror,
                              struct archive *archive,
                              int (*begin)(struct mirror *));
