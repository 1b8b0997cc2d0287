/* cleanup.h - once the faults have ended, compaction and retention reach what each log's settings
 * promise. The checker reads the segment files, not the timestamps that a log has in memory.
 *
 * - No log stays above min.cleanable.dirty.ratio or past max.compaction.lag.ms, and none is
 *   uncleanable.
 * - Between the log start offset and the cleaner's checkpoint, no key occurs twice.
 * - No segment stays below the log start offset, past retention.ms or beyond retention.bytes.
 *
 * Deadlines of the next few seconds are waited for. A task whose interval is too long for a seed is
 * not required to run. */
#pragma once

#include "sim/cluster/world.h"

/* Run the world until the rules hold on every node, or report a violation. */
void cleanup_await(struct world *world);
