/* missing_head.h - keeps what log/log_missing_head.h knows across restarts and moves.
 *
 * Loading finds the former log start offset in the stored leader epochs, but their next write drops
 * it. So it is first written to a file of its own (format/missing_segments.h).
 * Thread: the shard's. */
#pragma once

#include "log/format/missing_segments.h"
#include "log/partition/partition.h"

/* What the file should hold. */
struct missing_segments log_missing_head_range(const struct log *log);

/* Queue a job that brings the file up to date, if one is needed and may start. A periodic call
 * makes up for one that could not start or has failed. */
void log_missing_head_store(struct log *log);

/* The same at shutdown, where it blocks. 0 or -errno. */
MUST_USE int log_missing_head_store_now(struct log *log);

/* Whether the leader epochs must not be stored yet, because the file lacks the former start. */
bool log_missing_head_is_unstored(const struct log *log);

/* A restart has emptied the log, and has written `range` to the file unless it has failed. The
 * caller has reserved the entry with log_losses_reserve(). */
void log_missing_head_restarted(struct log *log, struct missing_segments range, bool written);

/* The records below `offset` are deleted on request, so they are no longer missing. */
void log_missing_head_delete(struct log *log, int64_t offset);
