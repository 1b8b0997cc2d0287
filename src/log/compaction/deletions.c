/* deletions.c - see deletions.h. */
#include "log/compaction/deletions.h"

#include "log/partition/time_query.h"

const struct log_config *log_config_of(const struct log *log)
{
    return &log->config;
}

void log_keep_deletions(struct log *log, int64_t until_ms)
{
    log->cleaner.keep_deletions_ms = until_ms;
}

/* A follower's file is newer than the records that it copied, and a producer's clock may be ahead,
 * so the earlier of the two counts. If the timestamp is plainly wrong, neither tells the age. */
int log_last_write(struct log *log, int64_t skew_ms, int64_t *wall_ms)
{
    *wall_ms = -1;
    for (uint32_t i = log->segment_count; i > 0; i--) {
        const struct segment *segment = log->segments[i - 1];
        if (segment->size_bytes == 0) continue;
        int result = segment->times_known ? LOG_OK : log_times_load(log);
        int64_t timestamp_ms = MAX(segment->max_time.max_timestamp_ms, -1);
        if (result == LOG_OK && timestamp_ms - skew_ms <= segment->modified_wall_ms)
            *wall_ms = MAX(MIN(timestamp_ms, segment->modified_wall_ms), -1);
        return result;
    }
    return LOG_OK;
}
