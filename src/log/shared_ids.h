/* shared_ids.h - tells the batches of two producers with the same id apart.
 *
 * The ids that a cluster has issued before its first mirror or restore may also belong to producers
 * that arrive from the source (base/copy_ranges.h). */
#pragma once

#include "log/log.h"

/* Right after log_append() has returned LOG_DUPLICATE for `in`, which has `prepared`: whether the
 * batch only shares its sequences with the stored one, and must not be acknowledged. O(size). */
bool log_is_of_other_producer(const struct log *log, const struct log_append *in);
