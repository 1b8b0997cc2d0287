/* deletions.h - what replication must know and decide about the expiry of tombstones and
 * transaction markers. Thread: the shard's. */
#pragma once

#include "log/log.h"

/* The log's settings. Valid until the next log_configure(). */
const struct log_config *log_config_of(const struct log *log);

/* A compaction that starts before `until_ms` (monotonic) removes no tombstones or markers, because
 * a follower is copying the log. Replaces the previous value; 0 ends it. */
void log_keep_deletions(struct log *log, int64_t until_ms);

/* A wall-clock time at or before which the log's last record was written; -1: unknown, also if a
 * timestamp was more than `skew_ms` (not negative) in the future. The log must be open. LOG_OK,
 * LOG_LATER (ask again), LOG_E_MEMORY or -errno. */
MUST_USE int log_last_write(struct log *log, int64_t skew_ms, int64_t *wall_ms);
