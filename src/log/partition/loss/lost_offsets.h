/* lost_offsets.h - keeps new records from getting the offsets of a lost tail.
 *
 * Consumers may have committed those offsets, and would skip such records. So an empty batch covers
 * them, as after healing (log/log_heal.h). It is written only before a producer's first batch:
 * until then, the lost files can be put back. Thread: the shard's. */
#pragma once

#include "log/partition/partition.h"

/* Call before the open log assigns offsets to a producer's batch. Results as of log_append(). */
MUST_USE int log_lost_offsets_cover(struct log *log, const struct log_append *next);
