/* shared_ids.h - tells the batches of two producers with the same id apart.
 *
 * The ids that a cluster has issued before its first mirror or restore may also belong to producers
 * that arrive from the source (base/copy_ranges.h). */
#pragma once

#include "log/log.h"

/* Call it right after log_append() has returned LOG_DUPLICATE for `in`, which has `prepared`.
 *
 * - LOG_DUPLICATE: the log has this very batch. If the stored one has been deleted or compacted, it
 *   is enough that the producer is transactional.
 * - LOG_E_SEQUENCE: it may be another producer's.
 * - LOG_LATER, LOG_E_MEMORY, -errno: as for log_read(). Repeat the append.
 *
 * O(size). */
MUST_USE int log_confirm_duplicate(struct log *log, const struct log_append *in);
