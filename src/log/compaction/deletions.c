/* deletions.c - see deletions.h. */
#include "log/compaction/deletions.h"

#include "log/state.h"

const struct log_config *log_config_of(const struct log *log)
{
    return &log->config;
}

void log_keep_deletions(struct log *log, int64_t until_ms)
{
    log->keep_deletions_ms = until_ms;
}

/* A follower's file is newer than the records that it copied, and a producer's clock may be ahead,
 * so the earlier of the two counts. */
int log_last_write(struct log *log, int64_t *wall_ms)
{
    *wall_ms = -1;
    for (uint32_t i = log->segment_count; i > 0; i--) {
        const struct segment *segment = log->segments[i - 1];
        if (segment->size_bytes == 0) continue;
        int result = segment->times_known ? LOG_OK : log_times_load(log);
        if (result == LOG_OK)
            *wall_ms = MAX(MIN(segment->most.max_timestamp_ms, segment->modified_wall_ms), -1);
        return result;
    }
    return LOG_OK;
}
