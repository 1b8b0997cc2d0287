/* index_search.h - searches a segment's offset and time index through the page cache.
 *
 * The summary in memory (format/index.h) says which page of the file has an entry. If that page is
 * missing, unreadable or invalid, the summary's own entry serves, and the reader passes over more
 * batches. Thread: the shard's. */
#pragma once

#include "log/partition/partition.h"

/* Find the entries among which index_floor_*() finds the best one for `value`. The segment's
 * indexes are loaded. LOG_OK: `*out` is borrowed until the next call. Otherwise as lookup_start().
 */
MUST_USE int index_search(struct segment *segment,
                          enum index_key key,
                          int64_t value,
                          const struct index **out);
