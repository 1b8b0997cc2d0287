/* remote.c - the offsets, epochs and segments of a tiered log; see log_remote.h. */
#include "log/log_remote.h"
#include "log/partition/segment_list.h"
#include "log/partition/time_query.h"

bool log_is_tiered(const struct log *log)
{
    return log->config.remote_storage;
}

int64_t log_local_start(const struct log *log)
{
    return log->local_start;
}

void log_set_remote_end(struct log *log, int64_t end)
{
    /* Records that the log receives later may belong to other epochs than the remote ones. */
    if (log_is_tiered(log) && log_is_readable(log)) log->remote_end = MIN(MAX(end, 0), log->end);
}

int64_t log_remote_end(const struct log *log)
{
    return log->remote_end;
}

uint32_t log_epoch_count(const struct log *log)
{
    return log->epochs.count;
}

struct log_epoch log_epoch_get(const struct log *log, uint32_t index)
{
    assert(index < log->epochs.count);
    return (struct log_epoch){log->epochs.entries[index].epoch, log->epochs.entries[index].start};
}

int log_segment_describe(struct log *log, uint32_t index, struct log_segment_info *out)
{
    int result = log_open(log);
    if (result != LOG_OK) return result;
    if (index >= log->segment_count) return LOG_NOT_FOUND;
    const struct segment *segment = log->segments[index];
    if (index == 0 || !segment->times_known) result = log_times_load(log);
    if (result != LOG_OK) return result;
    *out = (struct log_segment_info){
        .base = segment->base,
        .end = log_segment_end(log, index),
        .largest_ms = segment_largest_ms(segment),
        .size_bytes = segment->size_bytes,
        .active = segment == log_active(log),
        .sealed = segment->sealed && !segment->sealing,
    };
    return LOG_OK;
}
