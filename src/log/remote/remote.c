/* remote.c - the offsets, epochs and segments of a tiered log; see log_remote.h. */
#include "log/log_remote.h"
#include "log/partition/loss/loss.h"
#include "log/partition/read.h"
#include "log/partition/segment_list.h"
#include "log/partition/time_query.h"
#include "log/partition/update.h"
#include "log/retention/retention.h"

bool log_is_tiered(const struct log *log)
{
    return log->config.remote_storage;
}

bool log_holds_remote(const struct log *log)
{
    return log->config.remote_held;
}

int64_t log_local_start(const struct log *log)
{
    return log->local_start;
}

void log_set_remote_end(struct log *log, int64_t end)
{
    /* Records that the log receives later may belong to other epochs than the remote ones. */
    if (log_is_tiered(log) && log_is_readable(log) && log_lost_snapshot(log) == 0)
        log->remote_end = MIN(MAX(end, 0), log->end);
}

int64_t log_recheck_offset(const struct log *log)
{
    int64_t offset = MAX(log->recheck.passed_end, log->local_start);
    return offset < MIN(log->recheck.wanted_end, log->remote_end) ? offset : -1;
}

void log_recheck_passed(struct log *log, int64_t first, int64_t end)
{
    int64_t offset = log_recheck_offset(log);
    if (offset < first || offset >= end) return;
    log->recheck.passed_end = MIN(end, log->remote_end);
    log_retention_schedule(log);
}

void log_recheck_failed(struct log *log)
{
    log->recheck.passed_end = 0;
}

int64_t log_lost_snapshot(const struct log *log)
{
    return log_lost_snapshot_at(log);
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

int log_adopt_gap_epochs(struct log *log,
                         const struct log_epoch *epochs,
                         uint32_t count,
                         int64_t end)
{
    assert(count > 0 && epochs[count - 1].start < end);
    int64_t from = epochs[0].start;
    struct log_range range;
    int result = log_open_for_change(log);
    if (result == LOG_OK)
        result = log_read(log, &(struct log_read){from, log->watermark, 1, true}, &range);
    if (result != LOG_OK) return result;
    int64_t next = range.offset_first;
    bool is_gap = range.size_bytes > 0 && next >= end;
    log_range_release(&range);
    if (!is_gap || log_epoch_at(log, from - 1) > epochs[0].epoch ||
        log_epoch_at(log, next) < epochs[count - 1].epoch)
        return LOG_NOT_FOUND;
    return log_replace_epochs(log, epochs, count, end) ? LOG_OK : LOG_E_MEMORY;
}

int log_has_other_aborts(struct log *log,
                         int64_t first,
                         int64_t end,
                         const struct index *listed,
                         bool *found)
{
    int result = log_open(log);
    uint32_t at = result == LOG_OK ? log_segment_floor(log, first) : 0;
    uint32_t next = 0; /* In `listed`. Both are in the order of their markers. */
    *found = false;
    for (at = at == UINT32_MAX ? 0 : at;
         result == LOG_OK && at < log->segment_count && log->segments[at]->base < end; at++) {
        const struct index *txns = &log->segments[at]->txns;
        result = log_txn_index_verify(log, log->segments[at]);
        for (uint32_t i = 0; result == LOG_OK && i < txns->count; i++) {
            struct index_txn txn = index_get_txn(txns, i);
            if (txn.offset_last < first || txn.offset_last >= end || txn.offset_first < log->start)
                continue;
            while (next < listed->count &&
                   index_get_txn(listed, next).offset_last < txn.offset_last)
                next++;
            *found |= next == listed->count ||
                      index_get_txn(listed, next).offset_last != txn.offset_last ||
                      index_get_txn(listed, next).producer_id != txn.producer_id;
        }
    }
    return result;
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
        .has_timestamps = segment->max_time.max_timestamp_ms >= 0,
        .active = segment == log_active(log),
        .sealed = segment->sealed && !segment->sealing,
    };
    return LOG_OK;
}
