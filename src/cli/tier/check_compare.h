/* check_compare.h - compares the batches of an unrecorded segment with those of recorded ones. */
#pragma once

#include "cli/tier/session.h"
#include "core/tier/remote_orphan.h"

/* remote_orphan_needed_offset() for the unrecorded segment whose batches are in the object `key`.
 * The query needs no `compare`. What cannot be read counts as needed. */
int64_t check_compare_segment(struct session *session,
                              const struct remote_partition *partition,
                              const char *key,
                              const struct remote_orphan_query *query);
